/* add, drain, weight, remove, rebalance, copies, move, unpin: propose, and wait until the cluster
 * has begun. */
#include "base/error.h"
#include "client/engine/clock.h"
#include "client/ring/model/holdup.h"
#include "client/ring/render/render_json.h"
#include "client/ring/render/render_plan.h"
#include "client/ring/verbs/verb.h"

#include <stdlib.h>
#include <string.h>

/* The node repeats the proposal for 5 s, and a view takes its time. */
#define BEGIN_TIMEOUT_MS 8000
#define POLL_MS 50

/* How a proposal came out. */
struct outcome {
    enum exit_code code;
    const char *name; /* in JSON */
    char reason[SESSION_ANSWER_SIZE];
};

static struct outcome outcome_of(enum exit_code code, const char *name, const char *reason)
{
    struct outcome outcome = {.code = code, .name = name};
    (void)snprintf(outcome.reason, sizeof(outcome.reason), "%s", reason);
    return outcome;
}

static int send_proposal(struct session *session, const struct proposal *proposal,
                         char answer[SESSION_ANSWER_SIZE])
{
    struct buf words = {0};
    size_t count;
    proposal_encode(proposal, &words, &count);
    struct bytes *argv = calloc(count + 1, sizeof(*argv));
    int result = TORC_ENOMEM;
    if (argv != NULL && !words.failed) {
        const char *word = buf_head(&words);
        argv[0] = BYTES_LITERAL("TORC.RING");
        for (size_t i = 1; i <= count; i++) {
            argv[i] = bytes_of(word);
            word += argv[i].size + 1;
        }
        result = session_tell(session, argv, count + 1, TELL_TIMEOUT_MS, answer);
    }
    free(argv);
    buf_deinit(&words);
    return result;
}

static struct outcome explain_delay(struct session *session)
{
    struct summary summary;
    char why[HOLDUP_SIZE] = "";
    char reason[SESSION_ANSWER_SIZE];
    if (summary_init(&summary, session_view(session)) == TORC_OK) {
        if (session_ask_info(session, &summary) == TORC_OK && summary_judge(&summary) == TORC_OK) {
            holdup_describe(&summary, why);
        }
        summary_deinit(&summary);
    }
    (void)snprintf(reason, sizeof(reason), "proposed, but the cluster has not begun: %s",
                   why[0] == '\0' ? "look at `status`, and propose it again" : why);
    return outcome_of(EXIT_NOT_BEGUN, "not begun", reason);
}

static struct outcome await_beginning(struct session *session, const struct proposal *proposal)
{
    struct view_wait wait = {.deadline_ms = clock_now_ms() + BEGIN_TIMEOUT_MS};
    for (;;) {
        const bool answered = session_refresh(session);
        switch (change_look(&proposal->change, proposal->view, session_view(session))) {
        case CHANGE_BEGUN: return outcome_of(EXIT_WELL, "begun", "");
        case CHANGE_DONE: return outcome_of(EXIT_WELL, "done", "");
        case CHANGE_FOREIGN:
            return outcome_of(EXIT_REFUSED, "foreign",
                              "not what was asked for: somebody else's change came first");
        case CHANGE_WAITING: break;
        }
        if (session_wait_is_over(session, &wait)) {
            return answered ? explain_delay(session)
                            : outcome_of(EXIT_UNREACHABLE, "unknown",
                                         "proposed, but no node answers any more");
        }
        session_sleep(POLL_MS);
    }
}

static struct outcome carry_out(struct session *session, const struct proposal *proposal)
{
    char answer[SESSION_ANSWER_SIZE];
    int result = send_proposal(session, proposal, answer);
    if (result == TORC_ENOMEM) {
        return outcome_of(EXIT_PROBLEM, "unknown", torc_strerror(result));
    }
    if (result != TORC_OK) {
        return outcome_of(EXIT_UNREACHABLE, "unknown", "no node takes the proposal");
    }
    if (strncmp(answer, "BUSY", 4) == 0) {
        /* A node that was asked before this one, and did not answer, may have passed it on. */
        (void)session_refresh(session);
        return change_look(&proposal->change, proposal->view, session_view(session)) == CHANGE_BEGUN
                   ? outcome_of(EXIT_WELL, "begun", "")
                   : outcome_of(EXIT_REFUSED, "refused",
                                "somebody else's ring change is under way; one at a time: `watch` "
                                "follows it");
    }
    if (strncmp(answer, "STALE", 5) == 0) {
        return outcome_of(EXIT_REFUSED, "refused",
                          "the ring has changed since this was planned: plan it again");
    }
    return answer[0] == '\0' ? await_beginning(session, proposal)
                             : outcome_of(EXIT_REFUSED, "refused", session_without_code(answer));
}

static enum exit_code tell(struct session *session, const struct proposal *proposal,
                           const struct outcome *outcome)
{
    struct buf text = {0};
    int result;
    if (session->options->json) {
        result =
            session_print_json(render_plan_json(proposal, outcome->name), session->options->watch);
    } else {
        if (outcome->code == EXIT_WELL) {
            buf_append_text(&text, strcmp(outcome->name, "done") == 0
                                       ? "The change is made.\n"
                                       : "The change has begun; it goes on by itself.\n");
        }
        result = session_print(&text);
        buf_deinit(&text);
    }
    if (outcome->code != EXIT_WELL) {
        (void)session_refuse(outcome->code, "%s", outcome->reason);
    }
    return result == TORC_OK ? outcome->code : session_fail(result);
}

/* Reports a change that does not fit, without proposing it. The voters check the memory too, but by
 * the figures in each node's last request for a lease. Those are older than the plan's figures, so
 * the voters could begin a change that overfills a node. */
static enum exit_code hold_back(struct session *session, const struct proposal *proposal)
{
    char shortage[SHORTAGE_TEXT_SIZE];
    char reason[SESSION_ANSWER_SIZE];
    proposal_describe_shortage(&proposal->shortage, shortage);
    (void)snprintf(reason, sizeof(reason), "not proposed: %s", shortage);
    const struct outcome outcome = outcome_of(EXIT_NOT_BEGUN, "not begun", reason);
    return tell(session, proposal, &outcome);
}

static enum exit_code watch_it(struct session *session, const struct proposal *proposal)
{
    bool turned_back;
    const enum exit_code code = watch_to_the_end(session, &turned_back);
    if (code != EXIT_WELL) {
        return code;
    }
    return change_look(&proposal->change, proposal->view, session_view(session)) == CHANGE_DONE
               ? EXIT_WELL
               : session_refuse(EXIT_REFUSED, "the ring is not what was asked for: the change was "
                                              "turned back, or another one has followed");
}

static enum exit_code change(struct session *session, const struct proposal *proposal)
{
    struct buf text = {0};
    if (proposal->next == NULL) {
        const struct outcome nothing = {.code = EXIT_WELL, .name = "nothing to do"};
        if (session->options->json) {
            return tell(session, proposal, &nothing);
        }
        render_plan(&text, proposal, session->look);
        int result = session_print(&text);
        buf_deinit(&text);
        return result == TORC_OK ? EXIT_WELL : session_fail(result);
    }
    if (!session->options->json) {
        render_plan(&text, proposal, session->look);
        buf_append_text(&text, "\n");
        int result = session_print(&text);
        buf_deinit(&text);
        if (result != TORC_OK) {
            return session_fail(result);
        }
    }
    if (proposal->shortage.bytes > 0) {
        return hold_back(session, proposal);
    }
    enum exit_code code = confirm(session, "Make this change?");
    if (code != EXIT_WELL) {
        return code;
    }
    const struct outcome outcome = carry_out(session, proposal);
    code = tell(session, proposal, &outcome);
    const bool going_on = session_view(session)->changing;
    return code == EXIT_WELL && session->options->watch && going_on ? watch_it(session, proposal)
                                                                    : code;
}

enum exit_code verb_change(struct session *session)
{
    struct proposal proposal;
    enum exit_code code = refuse_if_mute(session);
    if (code == EXIT_WELL) {
        code = propose(session, &proposal);
        if (code == EXIT_WELL) {
            code = change(session, &proposal);
            proposal_deinit(&proposal);
        }
    }
    return code;
}
