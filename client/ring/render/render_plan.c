#include "client/ring/render/render_plan.h"

#include "base/text.h"
#include "client/ring/render/render_pins.h"
#include "client/ring/shared/node_order.h"
#include "ring/membership/trouble.h"
#include "ring/view/naming.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAIR_WIDTH 11 /* "12.3k>456.7" of two numbers of 5 columns */
#define COLUMNS 4

static_assert(ADDRESS_WIDTH_MAX + 1 + PAIR_WIDTH - 2 + COLUMNS * (1 + PAIR_WIDTH) <= RENDER_WIDTH,
              "the columns of the table fill a line");

static const char *arrow(struct look look)
{
    return look.unicode ? "→" : ">";
}

/* "before→after", the arrow at the same place in every line; only one of them if they are the same.
 */
static void append_pair(struct buf *out, const char *before, const char *after, int width,
                        struct look look)
{
    const bool same = strcmp(before, after) == 0;
    buf_append_format(out, " %*s%s%-*s", width, before, same ? " " : arrow(look), width,
                      same ? "" : after);
}

static void append_numbers(struct buf *out, double before, double after, unsigned step,
                           struct look look)
{
    char before_text[CELL_SIZE];
    char after_text[CELL_SIZE];
    cells_number(before_text, before, step);
    cells_number(after_text, after, step);
    append_pair(out, before_text, after_text, 5, look);
}

static void append_slots(struct buf *out, double before, double after, struct look look)
{
    char before_text[CELL_SIZE];
    char after_text[CELL_SIZE];
    (void)snprintf(before_text, sizeof(before_text), "%.0f", before);
    (void)snprintf(after_text, sizeof(after_text), "%.0f", after);
    append_pair(out, before_text, after_text, 5, look);
}

static void append_excess(struct buf *out, double before, double after, struct look look)
{
    char before_text[CELL_SIZE];
    char after_text[CELL_SIZE];
    cells_excess(before_text, before);
    cells_excess(after_text, after);
    append_pair(out, before_text, after_text, 5, look);
}

static void format_step(char out[CELL_SIZE], uint32_t weight)
{
    const int digits = weight < WEIGHT_UNIT ? 2 : 3; /* the column has 4 characters */
    (void)snprintf(out, CELL_SIZE, "%.*g", digits, (double)weight / WEIGHT_UNIT);
}

/* Lines end where their text does. */
static void end_line(struct buf *out)
{
    while (buf_size(out) > 0 && *(buf_tail(out) - 1) == ' ') {
        out->end--;
    }
    buf_append_text(out, "\n");
}

static void render_node(struct buf *out, const struct proposal *proposal, size_t index,
                        int address_width, struct look look)
{
    const struct view_node *node = &proposal->view->nodes[index];
    const struct load *before = &proposal->forecast.before[index];
    const struct load *after = &proposal->forecast.after[index];
    char address[CELL_SIZE];
    char weight_before[CELL_SIZE];
    char weight_after[CELL_SIZE];
    cells_address(address, proposal->view, index);
    format_step(weight_before, node->weight_current);
    format_step(weight_after, proposal->next->nodes[index].weight_target);
    buf_append_format(out, "%-*s", address_width, address);
    append_pair(out, weight_before, weight_after, 4, look);
    append_slots(out, before->slots, after->slots, look);
    append_numbers(out, before->keys, after->keys, 1000, look);
    append_numbers(out, before->bytes, after->bytes, 1024, look);
    if (proposal->forecast.has_ops) {
        append_numbers(out, before->ops, after->ops, 1000, look);
    }
    end_line(out);
}

static void render_table(struct buf *out, const struct proposal *proposal, struct look look)
{
    const struct forecast *forecast = &proposal->forecast;
    const int width = cells_address_width(proposal->view, "largest imbalance");
    size_t *order = node_order(proposal->view);
    if (order == NULL) {
        out->failed = true;
        return;
    }
    buf_append_format(out, "\n%s%-*s %-9s %-11s %-11s %s%s\n", cells_colour(look, COLOUR_BOLD),
                      width, "node", "   weight", "   slots", "   keys",
                      forecast->has_ops ? "   bytes        ops/s" : "   bytes",
                      cells_colour(look, COLOUR_NONE));
    for (size_t i = 0; i < proposal->view->node_count; i++) {
        render_node(out, proposal, order[i], width, look);
    }
    free(order);
    buf_append_format(out, "%s%-*s           ", cells_colour(look, COLOUR_BOLD), width,
                      "largest imbalance");
    append_excess(out, forecast->imbalance_before.slots, forecast->imbalance_after.slots, look);
    append_excess(out, forecast->imbalance_before.keys, forecast->imbalance_after.keys, look);
    append_excess(out, forecast->imbalance_before.bytes, forecast->imbalance_after.bytes, look);
    if (forecast->has_ops) {
        append_excess(out, forecast->imbalance_before.ops, forecast->imbalance_after.ops, look);
    }
    buf_append_text(out, cells_colour(look, COLOUR_NONE));
    end_line(out);
}

static void format_percent(char out[CELL_SIZE], double part)
{
    (void)snprintf(out, CELL_SIZE, "%.0f%%", 100 * part);
}

static void render_node_fullness(struct buf *out, const struct node_fullness *node,
                                 struct look look)
{
    char room[CELL_SIZE] = "-";
    char before[CELL_SIZE] = "-";
    char after[CELL_SIZE] = "-";
    char needed[CELL_SIZE] = "-";
    if (node->room > 0) {
        cells_number(room, node->room, 1024);
        format_percent(before, node->before / node->room_before);
        format_percent(after, node->after / node->room);
        format_percent(needed, node->needed / node->room);
    }
    buf_append_format(out, " %9s ", room);
    append_pair(out, before, after, 5, look);
    buf_append_format(out, " %16s\n", needed);
}

static void render_fullness(struct buf *out, const struct proposal *proposal, struct look look)
{
    const int width = cells_address_width(proposal->view, "largest imbalance");
    size_t *order = node_order(proposal->view);
    if (order == NULL) {
        out->failed = true;
        return;
    }
    buf_append_format(out, "\n%s%-*s %9s  %-11s %16s%s\n", cells_colour(look, COLOUR_BOLD), width,
                      "node", "room", "   full", "without eviction",
                      cells_colour(look, COLOUR_NONE));
    for (size_t i = 0; i < proposal->view->node_count; i++) {
        char address[CELL_SIZE];
        cells_address(address, proposal->view, order[i]);
        buf_append_format(out, "%-*s", width, address);
        render_node_fullness(out, &proposal->fullness.nodes[order[i]], look);
    }
    free(order);
}

static void render_evicted(struct buf *out, const struct fullness *fullness)
{
    if (fullness->bytes_evicted == 0) {
        buf_append_format(out, "evicted    nothing%s\n",
                          fullness->has_limits ? "" : ": no node reports a --memory limit");
        return;
    }
    char keys[CELL_SIZE];
    char bytes[CELL_SIZE];
    cells_number(keys, ceil(fullness->keys_evicted), 1000);
    cells_number(bytes, fullness->bytes_evicted, 1024);
    buf_append_format(out, "evicted    about %s bytes: %s keys, or fewer if large keys go first\n",
                      bytes, keys);
}

static void render_sums(struct buf *out, const struct proposal *proposal)
{
    const struct forecast *forecast = &proposal->forecast;
    const struct plan *plan = forecast->plan;
    char keys[CELL_SIZE];
    char bytes[CELL_SIZE];
    char rate[CELL_SIZE];
    char duration[CELL_SIZE];
    cells_number(keys, forecast->keys_moved, 1000);
    cells_number(bytes, forecast->bytes_moved, 1024);
    cells_number(rate, forecast->rate, 1024);
    cells_duration(duration, forecast->seconds);
    buf_append_format(out, "\nprimaries  %u change (least possible: %u)\n", plan->primaries_moved,
                      forecast->primaries_least);
    buf_append_format(out, "copies     %u to be sent (least possible: %u)\n", plan->copies_moved,
                      forecast->copies_least);
    buf_append_format(out, "data       %s keys, %s bytes to be sent\n", keys, bytes);
    render_evicted(out, &proposal->fullness);
    buf_append_format(out, "time       about %s at %s bytes/s a node%s\n", duration, rate,
                      forecast->rate_assumed ? " (assumed: there is no limit)" : " (its limit)");
}

static void render_slot_that_does_not_fit(struct buf *out, const struct proposal *proposal)
{
    const struct shortage *shortage = &proposal->shortage;
    buf_append_format(out, "         It would get %s.\n",
                      naming_slot(proposal->view, shortage->slot).text);
    if (shortage->cure.owner_count == 0 || proposal->change.pins != NULL) {
        return;
    }
    buf_append_format(out, "         That slot fits after `move slot %u", shortage->slot);
    for (size_t rank = 0; rank < shortage->cure.owner_count; rank++) {
        buf_append_format(out, " %s", naming_short_id(&shortage->cure.owners[rank]).text);
    }
    buf_append_text(out, "`.\n");
}

static void render_shortage(struct buf *out, const struct proposal *proposal, const char *warning)
{
    char bytes[CELL_SIZE];
    cells_number(bytes, (double)proposal->shortage.bytes, 1024);
    buf_append_format(out, "%s node %s lacks %s bytes for keys that it may not evict.\n", warning,
                      naming_short_id(&proposal->shortage.node).text, bytes);
    if (proposal->shortage.has_slot) {
        render_slot_that_does_not_fit(out, proposal);
    }
    if (proposal->lacks_primary_room) {
        buf_append_format(out, "         The kept keys of one slot get only 1/%u of its memory.\n",
                          proposal->view->copies);
    }
    buf_append_format(out, "         %s: raise --memory, or add nodes\n",
                      proposal->change.pins != NULL ? "This change is refused"
                                                    : "The cluster will not begin this change");
}

static void render_primary_shortage(struct buf *out, const struct shortage *shortage,
                                    const char *warning)
{
    char bytes[CELL_SIZE];
    cells_number(bytes, (double)shortage->bytes, 1024);
    buf_append_format(
        out,
        "%s node %s will be the primary of a slot with more kept keys than\n"
        "         its share holds, so writes to them may get OOM. Raise its --memory\n"
        "         by %s, or `move` that slot to a larger node\n",
        warning, naming_short_id(&shortage->node).text, bytes);
}

static void render_memory_warning(struct buf *out, const struct proposal *proposal,
                                  const char *warning)
{
    const struct fullness *fullness = &proposal->fullness;
    if (proposal->shortage.bytes > 0) {
        render_shortage(out, proposal, warning);
        return;
    }
    if (proposal->primary_shortage.bytes > 0) {
        render_primary_shortage(out, &proposal->primary_shortage, warning);
    }
    if (fullness->bytes_evicted > 0) {
        buf_append_format(out, "%s keys will be evicted: about %.0f%% of all data\n", warning,
                          ceil(100 * fullness->bytes_evicted / fullness->bytes));
    }
    /* The voters know only the largest slots of each node. */
    for (size_t i = 0; i < proposal->view->node_count; i++) {
        const struct node_fullness *node = &fullness->nodes[i];
        if (node->room > 0 && node->after > fmax(node->room, ceil(node->before))) {
            buf_append_format(out, "%s kept keys will fill node %s, and the change may stall\n",
                              warning, naming_short_id(&proposal->view->nodes[i].id).text);
        }
    }
}

static void render_copies_warnings(struct buf *out, const struct proposal *proposal,
                                   const char *warning)
{
    const unsigned copies = proposal->change.copies;
    if (copies == 1) {
        buf_append_format(out, "%s with one copy, a node that fails takes its keys with it\n",
                          warning);
    } else if (copies > 2 && proposal->view->voter_count < VOTERS_MAX) {
        buf_append_format(out,
                          "%s serving through two failures also needs %d voters; there are %zu\n",
                          warning, VOTERS_MAX, proposal->view->voter_count);
    }
}

static void render_warnings(struct buf *out, const struct proposal *proposal, struct look look)
{
    const struct view *next = proposal->next;
    const char *warning = look.colour ? COLOUR_YELLOW "warning:" COLOUR_NONE : "warning:";
    size_t with_weight = 0;
    for (size_t i = 0; i < next->node_count; i++) {
        with_weight += next->nodes[i].weight_target > 0;
        if (next->nodes[i].status == NODE_DOWN && proposal->change.pins == NULL) {
            buf_append_format(out, "%s node %s is %s: what only it has cannot be sent\n", warning,
                              naming_short_id(&next->nodes[i].id).text,
                              trouble_down_name(&next->nodes[i]));
        }
        if (next->nodes[i].preferred) {
            buf_append_format(out, "%s node %s stops being preferred: other slots change primary\n",
                              warning, naming_short_id(&next->nodes[i].id).text);
        }
    }
    if (with_weight < view_target_copies(next)) {
        buf_append_format(out, "%s %zu %s left with weight: slots will have fewer than %u copies\n",
                          warning, with_weight, with_weight == 1 ? "node is" : "nodes are",
                          view_target_copies(next));
    }
    if (proposal->forecast.one_zone_after > proposal->forecast.one_zone_before) {
        buf_append_format(out, "%s %u slots will have all their copies in one zone\n", warning,
                          proposal->forecast.one_zone_after);
    }
    render_memory_warning(out, proposal, warning);
    render_pin_warnings(out, proposal, warning);
    if (proposal->change.copies != 0) {
        render_copies_warnings(out, proposal, warning);
    }
    if (proposal->forecast.slots_unknown > 0) {
        buf_append_format(out, "%s no node reports the contents of %u slots: they count as empty\n",
                          warning, proposal->forecast.slots_unknown);
    }
}

static void render_way_back(struct buf *out, const struct proposal *proposal)
{
    struct buf moves = {0};
    render_moves_back(&moves, proposal);
    if (buf_size(&moves) > 0) {
        buf_append_text(out, "\nAfter a later `add`, these commands bring the pins back:\n");
    }
    for (struct bytes rest = buf_bytes(&moves); rest.size > 0;) {
        const struct bytes move = text_take_line(&rest);
        buf_append_format(out, "    %.*s\n", (int)move.size, move.data);
    }
    out->failed = out->failed || moves.failed;
    buf_deinit(&moves);
}

static void render_rebalance_title(struct buf *out, const struct proposal *proposal)
{
    const struct rebalance *rebalance = &proposal->rebalance;
    const char *by = ring_balance_name(proposal->request.by);
    char now[CELL_SIZE];
    char best[CELL_SIZE];
    cells_excess(now, rebalance->imbalance_now);
    cells_excess(best, rebalance->imbalance_best);
    if (!change_is_empty(&proposal->change)) {
        buf_append_format(out, "rebalance by %s: the largest imbalance from %s to %s\n", by, now,
                          best);
    } else if (rebalance->imbalance_now < IMBALANCE_MAX) {
        buf_append_format(
            out, "rebalance by %s: already even: no node is more than %s above its share\n", by,
            now);
    } else {
        buf_append_format(out, "rebalance by %s: %s cannot even out the imbalance of %s\n", by,
                          proposal->request.with_pins ? "pins" : "weights", now);
    }
}

static void render_step(struct buf *out, const struct proposal *proposal,
                        const struct change_step *step)
{
    char address[CELL_SIZE];
    char before[CELL_SIZE];
    char after[CELL_SIZE];
    cells_address(address, proposal->view, (size_t)view_find(proposal->view, &step->id));
    cells_weight(before, step->weight_before);
    cells_weight(after, step->weight);
    buf_append_format(out, "%s %s (%s): weight from %s to %s%s\n",
                      ring_change_name(proposal->request.kind), naming_short_id(&step->id).text,
                      address, before, after, step->remove ? ", then out of the cluster" : "");
}

static void render_pin_title(struct buf *out, const struct proposal *proposal)
{
    const struct change_request *request = &proposal->request;
    buf_append_format(out, "%s %s", ring_change_name(request->kind),
                      ring_slot_naming_name(request->named_by));
    if (request->name != NULL) {
        buf_append_text(out, " ");
        cells_key(out, bytes_of(request->name));
    }
    if (change_is_empty(&proposal->change)) {
        buf_append_format(out, ": nothing to do, %s",
                          request->kind == CHANGE_UNPIN ? "there is no pin"
                          : request->node_count == 1    ? "that node is its primary already"
                                                        : "it has that pin already");
    }
    buf_append_text(out, "\n");
}

/* What is to be done, or why there is nothing to do. */
static void render_title(struct buf *out, const struct proposal *proposal)
{
    const struct change *change = &proposal->change;
    const char *name = ring_change_name(proposal->request.kind);
    if (proposal->request.kind == CHANGE_REBALANCE) {
        render_rebalance_title(out, proposal);
        return;
    }
    if (proposal->request.kind == CHANGE_MOVE || proposal->request.kind == CHANGE_UNPIN) {
        render_pin_title(out, proposal);
        return;
    }
    if (proposal->request.kind == CHANGE_COPIES) {
        buf_append_format(out, "copies: from %u to %u%s\n", proposal->view->copies,
                          proposal->request.copies, change->copies == 0 ? ": nothing to do" : "");
        return;
    }
    for (size_t i = 0; i < proposal->request.node_count; i++) {
        if (change_is_empty(change)) {
            buf_append_format(out, "%s %s: nothing to do, its weight is that already\n", name,
                              proposal->request.nodes[i]);
        } else {
            render_step(out, proposal, &change->steps[i]);
        }
    }
}

static void render_heavy_slots(struct buf *out, const struct proposal *proposal)
{
    const struct heavy_slots *heavy = &proposal->rebalance.heavy;
    buf_append_text(out,
                    proposal->request.with_pins
                        ? "\nA pin cannot split these slots:\n"
                        : "\nA weight can neither split these slots, nor choose their nodes:\n");
    for (size_t i = 0; i < heavy->listed_count; i++) {
        const struct heavy_slot *slot = &heavy->listed[i];
        char address[CELL_SIZE];
        cells_address(address, proposal->view, slot->primary);
        buf_append_format(out, "  slot %5u at %s has %.0f%% of all %s\n", slot->slot, address,
                          100 * slot->part, ring_balance_name(proposal->request.by));
        if (slot->group != NULL) {
            buf_append_format(out, "    key group %s\n", slot->group);
        }
    }
    if (heavy->count > heavy->listed_count) {
        buf_append_format(out, "  and %zu more\n", heavy->count - heavy->listed_count);
    }
    buf_append_text(out, "If one slot is too much for a node, spread its keys over more slots.\n"
                         "See \"Hot keys and big keys\" in docs/monitoring.md.\n");
}

/* Why a rebalance leaves an imbalance. */
static void render_obstacles(struct buf *out, const struct proposal *proposal)
{
    const struct rebalance *rebalance = &proposal->rebalance;
    if (rebalance->heavy.count > 0) {
        render_heavy_slots(out, proposal);
    }
    if (rebalance->full_node >= 0) {
        const struct view_node *node = &proposal->view->nodes[rebalance->full_node];
        char address[CELL_SIZE];
        cells_address(address, proposal->view, (size_t)rebalance->full_node);
        buf_append_format(
            out, "\nNode %s (%s) has no room for its whole share.\n%s\n",
            naming_short_id(&node->id).text, address,
            proposal->request.by == BALANCE_MEMORY
                ? "Run this again once new writes have made room, or let `weight` evict keys."
                : "Raise its --memory, or see `plan rebalance --by memory`.");
    }
    const enum balance by = proposal->request.by;
    if (rebalance->lacks_pins) {
        buf_append_format(
            out,
            "\nMore pins would help, but a ring has at most %d, and idle ones count.\n"
            "Unpin slots that no longer need it, or `unpin all`, and run this again.\n",
            PINS_MAX);
    } else if (!proposal->request.with_pins && (by == BALANCE_BYTES || by == BALANCE_OPS) &&
               rebalance->imbalance_best >= IMBALANCE_MAX) {
        buf_append_format(out,
                          "\nPins can move single slots: see `plan rebalance --by %s --pin`.\n",
                          ring_balance_name(by));
    }
}

void render_plan(struct buf *out, const struct proposal *proposal, struct look look)
{
    render_title(out, proposal);
    if (proposal->next != NULL) {
        render_pin_changes(out, proposal->next);
        render_table(out, proposal, look);
        if (proposal->fullness.has_limits) {
            render_fullness(out, proposal, look);
        }
        render_sums(out, proposal);
        render_warnings(out, proposal, look);
        render_way_back(out, proposal);
    }
    if (proposal->request.kind == CHANGE_REBALANCE) {
        render_obstacles(out, proposal);
    }
}
