#include "node/admin/dashboard.h"

#include "base/error.h"
#include "node/admin/figures.h"
#include "node/admin/view_json.h"
#include "node/control/control.h"
#include "node/control/health/troubles.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "node/resp/number.h"
#include "ring/diagnosis/json.h"
#include "ring/view/naming.h"

#include <inttypes.h>
#include <stdlib.h>

static void drop_summaries(struct dashboard *dashboard, size_t from)
{
    for (size_t i = from; i < DASHBOARD_SUMMARIES; i++) {
        const struct view *view = dashboard->summaries[i].view;
        summary_deinit(&dashboard->summaries[i]);
        view_release(view);
    }
}

void dashboard_deinit(struct dashboard *dashboard)
{
    drop_summaries(dashboard, 0);
    buf_deinit(&dashboard->diagnosis);
    buf_deinit(&dashboard->ring);
    buf_deinit(&dashboard->own_figures);
}

static void append_cached(struct buf *out, const struct buf *cached)
{
    buf_append(out, buf_head(cached), buf_size(cached));
    out->failed = out->failed || cached->failed;
}

/* ---- the ring ---- */

struct node_list {
    size_t count;
    uint16_t nodes[COPIES_MAX];
};

struct places {
    struct node_list owners;
    struct node_list targets; /* empty unless the slot has yet to move */
};

static struct places places_of(const struct view *view, unsigned slot)
{
    struct places places = {0};
    places.owners.count = view_owners(view, (uint16_t)slot, places.owners.nodes);
    if (view->changing && !view_slot_moved(view, (uint16_t)slot)) {
        places.targets.count = view_owners_target(view, (uint16_t)slot, places.targets.nodes);
    }
    return places;
}

static bool lists_equal(const struct node_list *a, const struct node_list *b)
{
    return a->count == b->count && memcmp(a->nodes, b->nodes, a->count * sizeof(a->nodes[0])) == 0;
}

static void write_number(struct buf *out, const char *before, uint64_t number)
{
    char digits[NUMBER_INT64_SIZE];
    buf_append_text(out, before);
    buf_append(out, digits, format_uint64(digits, number));
}

static void write_list(struct buf *out, const struct node_list *list)
{
    buf_append_text(out, ",[");
    for (size_t i = 0; i < list->count; i++) {
        write_number(out, i == 0 ? "" : ",", list->nodes[i]);
    }
    buf_append_text(out, "]");
}

/* Written directly: jansson would allocate for each of up to 100 000 numbers. */
static void write_runs(struct buf *out, const struct view *view)
{
    for (unsigned first = 0, end = 0; first < SLOT_COUNT; first = end) {
        const struct places run = places_of(view, first);
        for (end = first + 1; end < SLOT_COUNT; end++) {
            const struct places next = places_of(view, end);
            if (!lists_equal(&run.owners, &next.owners) ||
                !lists_equal(&run.targets, &next.targets)) {
                break;
            }
        }
        write_number(out, first == 0 ? "[" : ",[", end - first);
        write_list(out, &run.owners);
        write_list(out, &run.targets);
        buf_append_text(out, "]");
    }
}

/* As numbers, because a prefix need not be UTF-8. */
static void write_prefixes(struct buf *out, const struct key_groups *groups)
{
    for (size_t i = 0; groups != NULL && i < groups->in_force; i++) {
        const struct group_prefix *prefix = &groups->prefixes[i];
        write_number(out, i == 0 ? "[" : ",[", prefix->slot);
        for (size_t at = 0; at < prefix->size; at++) {
            write_number(out, ",", (uint8_t)prefix->text[at]);
        }
        buf_append_text(out, "]");
    }
}

static void write_hex(struct buf *out, const char *before, struct bytes text)
{
    buf_append_format(out, "%s\"", before);
    for (size_t i = 0; i < text.size; i++) {
        buf_append_format(out, "%02x", (uint8_t)text.data[i]);
    }
    buf_append_text(out, "\"");
}

static void write_groups(struct buf *out, const struct key_groups *groups)
{
    const struct group_prefix *first = key_groups_after(groups, NULL);
    for (const struct group_prefix *at = first; at != NULL; at = key_groups_after(groups, at)) {
        write_hex(out, at == first ? "{\"name\":" : ",{\"name\":", bytes_of(at->name));
        buf_append_format(out, ",\"slot\":%u,\"keep\":%s,\"prefixes\":[", at->slot,
                          at->keep ? "true" : "false");
        for (size_t i = 0, written = 0; i < groups->in_force; i++) {
            if (strcmp(groups->prefixes[i].name, at->name) == 0) {
                write_hex(out, written++ == 0 ? "" : ",", group_prefix_text(&groups->prefixes[i]));
            }
        }
        buf_append_text(out, "]}");
    }
}

void dashboard_write_ring(struct dashboard *dashboard, const struct node *node,
                          const struct view *view, struct buf *out)
{
    struct buf *ring = &dashboard->ring;
    if (dashboard->ring_epoch != view->epoch || ring->failed) {
        dashboard->ring_epoch = view->epoch;
        buf_reset(ring, 0);
        buf_append_text(ring, "{\"view\":");
        view_json_write(view, troubles_policy(node, view), ring);
        buf_append_text(ring, ",\"runs\":[");
        write_runs(ring, view);
        buf_append_text(ring, "],\"prefixes\":[");
        write_prefixes(ring, view->groups);
        buf_append_text(ring, "],\"groups\":[");
        write_groups(ring, view->groups);
        buf_append_text(ring, "]}");
    }
    append_cached(out, ring);
}

/* ---- the diagnosis ---- */

static void write_diagnosis(const struct summary *summary, struct buf *out)
{
    json_t *states = json_object();
    for (size_t i = 0; i < summary->view->node_count; i++) {
        json_object_set_new(states, naming_id(&summary->view->nodes[i].id).text,
                            json_string(summary_state_name(summary, i)));
    }
    json_t *progress = json_pack("{s:i, s:i, s:I}", "total", (int)summary->progress.slots_total,
                                 "moved", (int)summary->progress.slots_moved, "seconds_left",
                                 (json_int_t)summary->refill_seconds);
    json_t *json =
        json_pack("{s:o, s:o, s:i, s:o}", "findings", findings_json(summary), "states", states,
                  "slots_served", (int)summary->slots_served, "progress", progress);
    char *text = json_dumps(json, JSON_COMPACT | JSON_ENSURE_ASCII);
    out->failed = out->failed || text == NULL;
    buf_append_format(out, "diagnosis:%s\r\n", text == NULL ? "" : text);
    free(text);
    json_decref(json);
}

static void diagnose(struct dashboard *dashboard, struct node *node, const struct view *view)
{
    struct summary *summaries = dashboard->summaries;
    drop_summaries(dashboard, DASHBOARD_SUMMARIES - 1);
    memmove(summaries + 1, summaries, (DASHBOARD_SUMMARIES - 1) * sizeof(*summaries));
    buf_reset(&dashboard->diagnosis, SIZE_MAX);
    if (summary_init(summaries, view) != TORC_OK) {
        *summaries = (struct summary){.view = NULL};
        dashboard->diagnosis.failed = true;
        return;
    }
    view_retain(view);
    for (size_t i = 1; i < DASHBOARD_SUMMARIES && summaries[i].view != NULL; i++) {
        summaries->earlier = &summaries[i];
    }
    cluster_probe_gather(&node->control->cluster_probe, true, summaries);
    const int self = view_find(view, &node->id);
    if (self >= 0) {
        summary_read_info(summaries, (size_t)self, buf_bytes(&dashboard->own_figures));
    } else {
        const struct node_label address =
            naming_host_port(node->own_host, node->config.announce_port);
        summary_read_seed(summaries, address.text, buf_bytes(&dashboard->own_figures));
    }
    dashboard->diagnosis.failed = summary_judge(summaries) != TORC_OK;
    summaries->earlier = NULL;
    write_diagnosis(summaries, &dashboard->diagnosis);
}

/* ---- the figures ---- */

static void write_id(struct buf *out, const char *field, const struct node_id *id)
{
    buf_append_format(out, "%s:%s\r\n", field, naming_id(id).text);
}

void dashboard_write_figures(struct dashboard *dashboard, struct node *node,
                             const struct view *view, struct buf *out)
{
    static const char *const state_names[] = {
        [FIGURES_FRESH] = "fresh", [FIGURES_AWAITED] = "awaited", [FIGURES_SILENT] = "silent"};
    const uint64_t period_ms = peer_figures_period_ms(view);
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms > dashboard->refresh_at_ms + peer_figures_age_max_ms(view)) {
        drop_summaries(dashboard, 0); /* no page was open, and rates over that time say nothing */
    }
    if (now_ms >= dashboard->refresh_at_ms) {
        dashboard->refresh_at_ms = now_ms + period_ms * 9 / 10; /* a poll may come a little early */
        peer_figures_refresh(&node->control->figures);
        buf_reset(&dashboard->own_figures, SIZE_MAX);
        figures_write(&dashboard->own_figures, node, false);
        diagnose(dashboard, node, view);
    }
    buf_append_format(out, "epoch:%" PRIu64 "\r\nperiod_ms:%" PRIu64 "\r\n", view->epoch,
                      period_ms);
    write_id(out, "served_by", &node->id);
    append_cached(out, &dashboard->diagnosis);
    for (size_t i = 0; i < view->node_count; i++) {
        const struct node_id *id = &view->nodes[i].id;
        enum figures_state state = FIGURES_SILENT;
        write_id(out, "dashboard_node", id);
        if (node_id_equal(id, &node->id)) {
            append_cached(out, &dashboard->own_figures);
            state = FIGURES_FRESH;
        } else if (view->nodes[i].status != NODE_DOWN) {
            state = peer_figures_read(&node->control->figures, view, id, out);
        }
        buf_append_format(out, "dashboard_state:%s\r\n", state_names[state]);
    }
}
