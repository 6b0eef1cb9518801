#include "base/error.h"
#include "client/ring/render/render_json.h"
#include "client/ring/render/render_plan.h"
#include "client/ring/verbs/verb.h"

#include <stdlib.h>
#include <string.h>

/* What is wrong with the operator's words, before time is spent on measuring. *nothing: all is as
 * it is wanted. */
static int check_words(const struct view *view, const struct change_request *request, bool *nothing,
                       char error[RING_ERROR_SIZE])
{
    struct change change;
    *nothing = false;
    if (request->kind == CHANGE_REBALANCE) {
        return request->with_pins
                   ? change_check_pins(view, &view->pins_current, request->kind, error)
                   : TORC_OK;
    }
    int result = change_create(&change, view, request, error);
    if (result == TORC_OK) {
        *nothing = change_is_empty(&change);
        change_deinit(&change);
    }
    return result;
}

/* For how long operations are counted: longer when a rebalance follows from them, and not at all
 * when nobody is there to read how many there are. */
static unsigned ops_interval_ms(const struct ring_options *options)
{
    if (options->change.kind == CHANGE_REBALANCE && options->change.by == BALANCE_OPS) {
        return 2000;
    }
    return options->yes ? 0 : 500;
}

static enum exit_code make(struct session *session, const struct change_request *request,
                           struct summary *summary, struct measure *measure, struct proposal *out)
{
    const struct proposal_input input = {
        .view = session_view(session), .request = request, .measure = measure, .summary = summary};
    char error[RING_ERROR_SIZE];
    bool nothing;
    int result = check_words(input.view, request, &nothing, error);
    if (result == TORC_OK && !nothing) {
        result = session_ask_info(session, summary);
        if (result == TORC_OK) {
            result = session_ask_slots(session, measure, ops_interval_ms(session->options));
        }
        if (result != TORC_OK) {
            return session_fail(result);
        }
    }
    if (result == TORC_OK && request->kind == CHANGE_REBALANCE && request->by != BALANCE_SLOTS &&
        measure_unknown(measure) > 0) {
        return session_refuse(
            EXIT_PROBLEM,
            "no node reports the contents of %u slots: no rebalance by %s without that",
            measure_unknown(measure), ring_balance_name(request->by));
    }
    if (result == TORC_OK) {
        result = proposal_create(out, &input, error);
    }
    if (result != TORC_OK) {
        const enum exit_code code =
            request->kind == CHANGE_COPIES || result == TORC_EAGAIN ? EXIT_REFUSED : EXIT_USAGE;
        return session_refuse(result == TORC_ENOMEM ? EXIT_PROBLEM : code, "%s", error);
    }
    return EXIT_WELL;
}

enum exit_code propose(struct session *session, struct proposal *out)
{
    struct change_request request = session->options->change;
    struct node_id answers[NODES_MAX] = {0};
    for (size_t i = 0; i < request.node_count; i++) {
        if (strchr(request.nodes[i], ':') != NULL) {
            session_identify(session, request.nodes[i], &answers[i]);
        }
    }
    request.answers = answers;
    const struct view *view = session_view(session);
    struct summary summary;
    if (view->changing) {
        const struct change_progress progress = summary_progress(view);
        return session_refuse(EXIT_REFUSED,
                              "a ring change is %s (%u of %u slots have moved); one at a time: "
                              "`watch` follows it%s",
                              view->turned_back ? "being turned back" : "under way",
                              progress.slots_moved, progress.slots_total,
                              view->turned_back ? "" : ", `cancel` turns it back");
    }
    int result = summary_init(&summary, view);
    if (result != TORC_OK) {
        return session_fail(result);
    }
    struct measure *measure = calloc(1, sizeof(*measure));
    const enum exit_code code = measure == NULL ? session_fail(TORC_ENOMEM)
                                                : make(session, &request, &summary, measure, out);
    free(measure);
    summary_deinit(&summary);
    return code;
}

enum exit_code verb_plan(struct session *session)
{
    struct proposal proposal;
    struct buf text = {0};
    int result;
    const enum exit_code code = propose(session, &proposal);
    if (code != EXIT_WELL) {
        return code;
    }
    if (session->options->json) {
        result = session_print_json(render_plan_json(&proposal, "planned"), false);
    } else {
        render_plan(&text, &proposal, session->look);
        result = session_print(&text);
        buf_deinit(&text);
    }
    proposal_deinit(&proposal);
    return result == TORC_OK ? EXIT_WELL : session_fail(result);
}
