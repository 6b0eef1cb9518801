#include "node/admin/figures.h"

#include "base/histogram.h"
#include "node/admin/info_commands.h"
#include "node/commands/handlers.h"
#include "node/control/commands/cluster_commands.h"
#include "node/control/control.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/hotkeys/key_stats.h"
#include "node/os/clock.h"
#include "node/resp/info_text.h"
#include "node/search/search.h"
#include "node/store/keys/databases.h"
#include "node/tenants/tenants.h"
#include "node/usage/usage.h"

#include <inttypes.h>

#define HOT_KEYS_SHOWN 10
#define EVENTS_SHOWN 20

/* INFO as a client of the direct port sees it: about this node alone. */
static void write_info(struct buf *out, struct node *node, bool keyspace)
{
    const struct bytes argv[] = {BYTES_LITERAL("info"), BYTES_LITERAL("default"),
                                 BYTES_LITERAL("commandstats")};
    struct session session = {.access = ACCESS_DIRECT};
    const struct call call = {.argv = argv,
                              .argc = sizeof(argv) / sizeof(argv[0]),
                              .now_ms = clock_wall_ms(),
                              .session = &session,
                              .worker = node->workers[0]}; /* only to find the node */
    info_write_sections(out, &call, keyspace);
}

static void write_times(struct buf *out, struct node *node)
{
    uint64_t calls[LATENCY_BUCKETS];
    node_key_latencies(node, calls);
    const char *separator = "";
    buf_append_text(out, "calls_by_time_ns:");
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        if (calls[i] > 0) {
            buf_append_format(out, "%s%" PRIu64 "=%" PRIu64, separator,
                              histogram_bucket_top(i, LATENCY_SUB_BITS), calls[i]);
            separator = ",";
        }
    }
    buf_append_text(out, "\r\n");
}

/* So that the busiest worker is measured over the same time as all workers together. */
static void write_workers(struct buf *out, const struct node *node)
{
    buf_append_text(out, "busy_usec_by_worker:");
    for (unsigned i = 0; i < node->worker_count; i++) {
        buf_append_format(out, "%s%u=%" PRIu64, i == 0 ? "" : ",", i,
                          stat_read(&node->workers[i]->stats.busy_us));
    }
    buf_append_text(out, "\r\n");
}

static void write_hot_keys(struct buf *out, struct node *node)
{
    struct key_ranking hot;
    hot_keys_rank(&node->key_stats->hot, clock_monotonic_ms(), &hot);
    buf_append_format(out, "hottest_key_calls_per_sec:%" PRIu64 "\r\n",
                      hot.count == 0 ? 0 : hot.keys[0].weight);
    for (size_t i = 0; i < hot.count && i < HOT_KEYS_SHOWN; i++) {
        buf_append_format(out, "hot_key%zu:db=%u,calls_per_sec=%" PRIu64, i,
                          hot.keys[i].name.database, hot.keys[i].weight);
        info_text_end_with_name(out, key_name_bytes(&hot.keys[i].name));
    }
}

static void write_big_keys(struct buf *out, struct node *node)
{
    struct big_key_list big;
    big_keys_report(&node->key_stats->big, node->slots, node_groups(node), &big);
    buf_append_format(out, "biggest_key_bytes:%" PRIu64 "\r\n",
                      big.count == 0 ? 0 : big.keys[0].bytes);
    for (size_t i = 0; i < big.count; i++) {
        const struct big_key *key = &big.keys[i];
        buf_append_format(out, "big_key%zu:db=%u,type=%s,bytes=%" PRIu64, i, key->database,
                          key->type, key->bytes);
        info_text_end_with_name(out, (struct bytes){key->name, key->name_size});
    }
}

/* The slots of key groups that this node leads. A slot that a long command holds is left out. */
static void write_group_slots(struct buf *out, struct node *node)
{
    const struct view *view = node_view(node);
    const struct key_groups *groups = view == NULL ? NULL : view->groups;
    size_t count = 0;
    for (const struct group_prefix *at = key_groups_after(groups, NULL); at != NULL;
         at = key_groups_after(groups, at)) {
        struct slot *slot = &node->slots[at->slot];
        if (!slot_lock_for_report(slot, true)) {
            continue;
        }
        const bool leads = slot->copy.role == COPY_PRIMARY;
        const size_t keys = databases_count(slot_keys(slot));
        const size_t bytes = databases_memory(slot_keys(slot));
        slot_unlock(slot);
        if (leads) {
            buf_append_format(out, "group_slot%zu:slot=%u,keys=%zu,bytes=%zu\r\n", count++,
                              at->slot, keys, bytes);
        }
    }
    view_release(view);
}

void figures_write(struct buf *out, struct node *node, bool keyspace)
{
    write_info(out, node, keyspace);
    buf_append_format(out, "\r\n# Figures\r\nkeys_primary:%zu\r\n", node_primary_keys(node));
    cluster_info_write(out, node);
    write_times(out, node);
    write_workers(out, node);
    write_hot_keys(out, node);
    write_big_keys(out, node);
    write_group_slots(out, node);
    search_write_figures(out, node);
    usage_write_curve(out, node);
    (keyspace ? usage_write_named_prefixes : usage_write_prefixes_so_far)(out, node);
    group_advice_write(&node->key_stats->advice, clock_monotonic_ms(), out);
    usage_write_advice(out, node);
    tenants_write_room(out, node);
    if (!keyspace) {
        history_write(&node->control->history, out);
        log_list_events(&node->log, EVENTS_SHOWN, out);
    }
}

void torc_figures_command(struct call *call)
{
    struct buf text = {0};
    figures_write(&text, worker_node(call->worker), false);
    call_reply_text(call, &text);
}
