#include "base/error.h"
#include "client/engine/clock.h"
#include "client/ring/model/change.h"
#include "client/ring/render/render.h"
#include "client/ring/render/render_json.h"
#include "client/ring/render/render_watch.h"
#include "client/ring/verbs/verb.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <stdlib.h>

#define SHOW_MS 1000 /* between two lines */
#define POLL_MS 200  /* so that the end is seen soon */
#define SILENCE_MS 30000
#define STANDSTILL_MS 15000 /* a node that restarts is back by then */

/* One look at all nodes. 0 or TORC_ENOMEM. */
static int look(struct session *session, struct progress *progress)
{
    struct summary summary;
    int result = summary_init(&summary, session_view(session));
    if (result != TORC_OK) {
        return result;
    }
    result = session_ask_info(session, &summary);
    if (result == TORC_OK) {
        const struct progress_look seen = {
            .view = summary.view, .summary = &summary, .now_ms = clock_now_ms()};
        progress_step(progress, &seen);
    }
    summary_deinit(&summary);
    return result;
}

static int show(struct session *session, const struct progress *progress)
{
    struct buf text = {0};
    if (session->options->json) {
        return session_print_json(render_progress_json(progress), true);
    }
    buf_append_text(&text, session->terminal ? "\r" : "");
    render_progress(&text, progress, session->look);
    buf_append_text(&text, session->terminal ? "\033[K" : "\n");
    int result = session_print(&text);
    buf_deinit(&text);
    return result;
}

static int show_end(struct session *session, struct progress *progress, uint64_t begun_ms)
{
    struct buf text = {0};
    if (session->options->json) {
        return session_print_json(render_progress_json(progress), true);
    }
    buf_append_text(&text, session->terminal ? "\r\033[K" : "");
    render_end(&text, progress, (double)(clock_now_ms() - begun_ms) / 1000);
    int result = session_print(&text);
    buf_deinit(&text);
    return result;
}

/* Waits until the next line is due, or the change is over. *heard_ms: when somebody answered last.
 */
static void await_next(struct session *session, uint64_t *heard_ms)
{
    const uint64_t until_ms = clock_now_ms() + SHOW_MS;
    do {
        session_sleep(POLL_MS);
        *heard_ms = session_refresh(session) ? clock_now_ms() : *heard_ms;
    } while (session_view(session)->changing && clock_now_ms() < until_ms);
}

/* Prints the findings of `status` to standard error, if one is at least so grave. Returns false if
 * some nodes answer, but no majority. */
static bool diagnose(struct session *session, enum severity least)
{
    struct summary summary;
    struct buf text = {0};
    bool has_majority = true;
    if (summary_init(&summary, session_view(session)) != TORC_OK) {
        return true;
    }
    if (session_ask_info(session, &summary) == TORC_OK && summary_judge(&summary) == TORC_OK &&
        summary.findings.gravest >= least) {
        for (size_t i = 0; i < summary.view->node_count; i++) {
            has_majority = has_majority && (summary.has_majority || !summary_runs(&summary, i));
        }
        render_findings(&text, &summary.findings, false, (struct look){.colour = false});
        (void)fprintf(stderr, "%s%.*s", session->terminal ? "\n" : "", (int)buf_size(&text),
                      text.failed ? "" : buf_head(&text));
    }
    buf_deinit(&text);
    summary_deinit(&summary);
    return has_majority;
}

/* Says why nothing moves. Returns EXIT_WAITS if that lasts until a node is back. */
static enum exit_code explain_standstill(struct session *session, const struct progress *progress)
{
    if (!diagnose(session, SEVERITY_WARNING)) {
        return session_refuse(EXIT_WAITS, "the change waits for a majority of the voters; it "
                                          "continues by itself when they are back");
    }
    if (!progress->waits || progress->waits_for.status != NODE_DOWN) {
        return EXIT_WELL;
    }
    return session_refuse(EXIT_WAITS,
                          "the change waits for %s, which is %s; it continues by itself when that "
                          "node is back, replaced or forgotten",
                          naming_label(&progress->waits_for).text,
                          trouble_down_name(&progress->waits_for));
}

static enum exit_code follow(struct session *session, struct progress *progress,
                             const struct view *first)
{
    const uint64_t begun_ms = clock_now_ms();
    uint64_t heard_ms = begun_ms;
    uint64_t explained_ms = 0;
    int result = TORC_OK;
    while (result == TORC_OK && session_view(session)->changing) {
        result = look(session, progress);
        if (result == TORC_OK) {
            result = show(session, progress);
        }
        if (clock_now_ms() - heard_ms > SILENCE_MS) {
            return session_refuse(EXIT_UNREACHABLE, "%sno node answers any more",
                                  session->terminal ? "\n" : "");
        }
        if (result == TORC_OK && clock_now_ms() > progress->moved_at_ms + STANDSTILL_MS &&
            clock_now_ms() > explained_ms + STANDSTILL_MS) {
            explained_ms = clock_now_ms();
            if (explain_standstill(session, progress) == EXIT_WAITS) {
                return EXIT_WAITS;
            }
        }
        await_next(session, &heard_ms);
    }
    if (result == TORC_OK) {
        result = look(session, progress);
    }
    if (result == TORC_OK) {
        /* It may have been turned back, and have ended, since it was looked at last. */
        const bool as_seen = change_came_to_its_end(first, session_view(session));
        progress->turned_back = as_seen ? first->turned_back : !first->turned_back;
        result = show_end(session, progress, begun_ms);
    }
    return result == TORC_OK ? EXIT_WELL : session_fail(result);
}

enum exit_code watch_to_the_end(struct session *session, bool *turned_back)
{
    const struct view *first = view_retain(session_view(session));
    struct measure *measure = calloc(1, sizeof(*measure));
    struct progress *progress = calloc(1, sizeof(*progress));
    enum exit_code code = EXIT_WELL;
    int result = TORC_ENOMEM;
    if (measure != NULL && progress != NULL) {
        result = session_ask_slots(session, measure, 0);
    }
    if (result == TORC_OK) {
        progress_begin(progress, measure);
        code = follow(session, progress, first);
        *turned_back = progress->turned_back;
    } else {
        code = session_fail(result);
    }
    free(progress);
    free(measure);
    view_release(first);
    return code;
}

enum exit_code verb_watch(struct session *session)
{
    struct buf text = {0};
    bool turned_back = false;
    if (session_view(session)->changing) {
        const enum exit_code code = watch_to_the_end(session, &turned_back);
        return code == EXIT_WELL && turned_back ? EXIT_REFUSED : code;
    }
    (void)diagnose(session, SEVERITY_BLOCKING); /* a change may be unable to begin */
    if (session->options->json) {
        int result =
            session_print_json(json_pack("{s:I, s:b}", "epoch",
                                         (json_int_t)session_view(session)->epoch, "changing", 0),
                               true);
        return result == TORC_OK ? EXIT_WELL : session_fail(result);
    }
    buf_append_text(&text, "No ring change is under way.\n");
    int result = session_print(&text);
    buf_deinit(&text);
    return result == TORC_OK ? EXIT_WELL : session_fail(result);
}
