#include "base/error.h"
#include "base/min_max.h"
#include "client/engine/clock.h"
#include "client/ring/render/render.h"
#include "client/ring/render/render_json.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"
#include "ring/view/naming.h"

#include <stdio.h>

#define SEEDS_ASKED_MAX 8
#define SEED_TIMEOUT_MS 1000
#define PINS_TIMEOUT_MS 1500 /* for all pins together; what is not known by then is left out */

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

/* The questions about the pinned slots. */
struct pin_survey {
    struct session *session;
    uint64_t deadline_ms;
    /* A node logs each command that it denies, so that command is not sent again. */
    bool is_size_denied, is_listing_denied;
};

/* The caller frees the reply. NULL if there is none. */
static redisReply *ask_node(const struct pin_survey *survey, const struct view_node *node,
                            const struct bytes *argv, size_t argc, bool *is_denied)
{
    struct torc *handle = survey->session->handle;
    const uint64_t now_ms = clock_now_ms();
    struct endpoint endpoint;
    redisReply *reply = NULL;
    if (*is_denied || now_ms >= survey->deadline_ms) {
        return NULL;
    }
    endpoint_set(&endpoint, view_node_client_host(node),
                 view_node_direct_port(node, handle->tls != NULL));
    if (query_node(handle, &endpoint, argv, argc, (unsigned)(survey->deadline_ms - now_ms),
                   &reply) != TORC_OK) {
        return NULL;
    }
    *is_denied = reply_is_error(reply, "NOPERM");
    return reply;
}

static void ask_pin(struct pin_survey *survey, const struct summary *summary, uint16_t slot,
                    struct pin_contents *out)
{
    const struct view *view = summary->view;
    uint16_t owners[COPIES_MAX];
    if (view_owners(view, slot, owners) == 0 || !summary->nodes[owners[0]].info.answers) {
        return;
    }
    const struct view_node *primary = &view->nodes[owners[0]];
    char number[CELL_SIZE], key_count[CELL_SIZE];
    (void)snprintf(number, sizeof(number), "%u", slot);
    (void)snprintf(key_count, sizeof(key_count), "%d", PIN_SAMPLE_KEYS);

    const struct bytes stats[] = {BYTES_LITERAL("CLUSTER"), BYTES_LITERAL("SLOT-STATS"),
                                  BYTES_LITERAL("SLOTSRANGE"), bytes_of(number), bytes_of(number)};
    redisReply *reply = ask_node(survey, primary, stats, 5, &survey->is_size_denied);
    if (reply != NULL) {
        pin_contents_read_size(out, reply);
        torc_reply_free(reply);
    }
    /* A list of keys would wait for a busy slot, whose size is unknown. */
    if (!out->has_size || naming_group_in(view, slot) != NULL) {
        return;
    }
    const struct bytes keys[] = {BYTES_LITERAL("CLUSTER"), BYTES_LITERAL("GETKEYSINSLOT"),
                                 bytes_of(number), bytes_of(key_count)};
    reply = ask_node(survey, primary, keys, 4, &survey->is_listing_denied);
    if (reply != NULL) {
        pin_contents_read_keys(out, reply);
        torc_reply_free(reply);
    }
}

static void ask_pins(struct session *session, const struct summary *summary,
                     struct pin_contents out[PINS_MAX])
{
    const struct pins *pins = &summary->view->pins_target;
    struct pin_survey survey = {.session = session,
                                .deadline_ms = clock_now_ms() + PINS_TIMEOUT_MS};
    for (size_t i = 0; i < pins->count; i++) {
        ask_pin(&survey, summary, pins->items[i].slot, &out[i]);
    }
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
    if (result == TORC_OK) {
        ask_pins(session, &summary, contents);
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
