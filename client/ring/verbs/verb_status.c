#include "base/error.h"
#include "base/min_max.h"
#include "client/engine/clock.h"
#include "client/ring/render/render.h"
#include "client/ring/render/render_json.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"

#define SEEDS_ASKED_MAX 8
#define SEED_TIMEOUT_MS 1000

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

enum exit_code verb_status(struct session *session)
{
    struct summary summary;
    struct buf text = {0};
    int result = summary_init(&summary, session_view(session));
    if (result != TORC_OK) {
        return session_fail(result);
    }
    result = session_ask_info(session, &summary);
    if (result == TORC_OK) {
        result = ask_seeds(session, &summary);
    }
    if (result == TORC_OK) {
        result = summary_judge(&summary);
    }
    if (result == TORC_OK && session->options->json) {
        result = session_print_json(render_status_json(&summary), false);
    } else if (result == TORC_OK) {
        render_status(&text, &summary, session->look);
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
