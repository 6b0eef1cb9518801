#include "base/error.h"
#include "base/min_max.h"
#include "client/engine/clock.h"
#include "client/ring/render/render.h"
#include "client/ring/render/render_json.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"

#define SEEDS_ASKED_MAX 8
#define SEED_TIMEOUT_MS 1000
#define PINS_TIMEOUT_MS 1500 /* what is not known by then is left out */

/* The nodes of -s may not be where the view has them, or may have failed to join. */
static int ask_seeds(struct session *session, struct summary *summary)
{
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("default")};
    const struct endpoint *seeds = session->handle->options.seeds;
    const size_t count = min_u64(session->handle->options.seed_count, SEEDS_ASKED_MAX);
    const uint64_t begun_ms = clock_now_ms();
    redisReply *replies[SEEDS_ASKED_MAX];
    struct query_failure failures[SEEDS_ASKED_MAX];
    const int result =
        query_nodes(session->handle, seeds, count, argv, 2, SEED_TIMEOUT_MS, replies, failures);
    for (size_t i = 0; result == TORC_OK && i < count; i++) {
        if (replies[i] != NULL) {
            char address[ENDPOINT_TEXT_SIZE];
            endpoint_format(&seeds[i], address);
            summary_read_seed(summary, address, reply_bytes(replies[i]));
            torc_reply_free(replies[i]);
        }
    }
    summary->asked_ms += clock_now_ms() - begun_ms;
    return result;
}

/* Asks the primaries of the pinned slots, unless they have just failed to answer. */
static int ask_pins(struct session *session, const struct summary *summary,
                    struct pin_contents out[PINS_MAX])
{
    const struct view *view = summary->view;
    const struct pins *pins = &view->pins_target;
    bool wanted[NODES_MAX] = {0};
    uint16_t owners[COPIES_MAX];
    for (size_t i = 0; i < pins->count; i++) {
        if (view_owners(view, pins->items[i].slot, owners) > 0) {
            wanted[owners[0]] = summary->nodes[owners[0]].info.answers;
        }
    }
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("pins")};
    const struct question question = {
        .view = view, .wanted = wanted, .argv = argv, .argc = 2, .timeout_ms = PINS_TIMEOUT_MS};
    struct answers answers;
    const int result = session_ask(session, &question, &answers);
    if (result != TORC_OK) {
        return result;
    }
    for (size_t i = 0; i < pins->count; i++) {
        const uint16_t slot = pins->items[i].slot;
        if (view_owners(view, slot, owners) > 0 && answers.replies[owners[0]] != NULL) {
            pin_contents_read(&out[i], slot, reply_bytes(answers.replies[owners[0]]));
        }
    }
    answers_deinit(&answers);
    return TORC_OK;
}

enum exit_code verb_status(struct session *session)
{
    struct summary summary;
    struct pin_contents contents[PINS_MAX] = {0};
    struct buf text = {0};
    int result = summary_init(&summary, session_view(session));
    if (result != TORC_OK) {
        return session_fail(result);
    }
    result = session_ask_info(session, &summary);
    if (result == TORC_OK) {
        result = ask_seeds(session, &summary);
    }
    if (result == TORC_OK && summary.view->pins_target.count > 0) {
        result = ask_pins(session, &summary, contents);
    }
    if (result == TORC_OK) {
        result = summary_judge(&summary);
    }
    if (result == TORC_OK && session->options->json) {
        result = session_print_json(render_status_json(&summary, contents), false);
    } else if (result == TORC_OK) {
        render_status(&text, &summary, contents, session->look);
        result = session_print(&text);
    }
    const bool problem = summary.findings.gravest >= SEVERITY_WARNING;
    buf_deinit(&text);
    summary_deinit(&summary);
    if (result != TORC_OK) {
        return session_fail(result);
    }
    return problem ? EXIT_PROBLEM : EXIT_WELL;
}
