#include "client/ring/model/proposal.h"

#include "base/error.h"
#include "client/ring/model/pin_rebalance.h"
#include "client/ring/model/pin_room.h"
#include "client/ring/model/primary_room.h"
#include "client/ring/model/reports.h"
#include "client/ring/shared/cells.h"
#include "ring/view/naming.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static double measured(const struct slot_measure *slot, size_t rank, enum balance by)
{
    switch (by) {
    case BALANCE_SLOTS: return rank == 0 ? 1 : 0;
    case BALANCE_MEMORY: return 1;
    case BALANCE_BYTES: return measure_all_bytes(slot);
    case BALANCE_OPS: return measure_ops_at(slot, rank);
    }
    return 0;
}

static bool all_have_limits(const struct summary *summary, const struct sizes *sizes,
                            char error[RING_ERROR_SIZE])
{
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct view_node *node = &summary->view->nodes[i];
        if (node->weight_current > 0 && node->status != NODE_DOWN && sizes->nominal[i] == 0) {
            (void)snprintf(error, RING_ERROR_SIZE, "rebalance by memory: node %s %s",
                           naming_short_id(&node->id).text,
                           summary->nodes[i].info.answers ? "has no limit; set its --memory"
                                                          : "does not answer");
            return false;
        }
    }
    return true;
}

static int find_weights(struct proposal *out, const struct rebalance_input *input)
{
    const int result = rebalance_find(&out->rebalance, input);
    return result == TORC_OK && out->rebalance.worthwhile
               ? change_of_weights(&out->change, input->view, out->rebalance.weights)
               : result;
}

static int find_pins(struct proposal *out, const struct rebalance_input *input,
                     const struct sizes *sizes)
{
    struct pins pins;
    const int result = pin_rebalance_find(&out->rebalance, &pins, input, sizes);
    return result == TORC_OK ? change_of_pins(&out->change, input->view, &pins) : result;
}

static int find_balance(struct proposal *out, const struct proposal_input *input,
                        const struct sizes *sizes, char error[RING_ERROR_SIZE])
{
    const enum balance by = input->request->by;
    if (by == BALANCE_MEMORY && !all_have_limits(input->summary, sizes, error)) {
        return TORC_EAGAIN;
    }
    struct slot_loads *loads = malloc(sizeof(*loads));
    if (loads == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t rank = 0; rank < COPIES_MAX; rank++) {
        for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
            loads->by_rank[rank][slot] = measured(&input->measure->slots[slot], rank, by);
        }
    }
    loads->of_one_event = by == BALANCE_OPS ? input->measure->ops_of_one : 0;
    struct rebalance_input rebalance = {.view = input->view,
                                        .loads = loads,
                                        .copies = by == BALANCE_BYTES || by == BALANCE_MEMORY,
                                        .sizes = sizes->slots,
                                        .limits = sizes->targets};
    if (by == BALANCE_MEMORY) {
        rebalance.proportions = sizes->nominal;
        /* In a full cache all nodes are at their targets, and none could relieve a small one. */
        rebalance.limits = sizes->rooms;
    }
    const int result = input->request->with_pins ? find_pins(out, &rebalance, sizes)
                                                 : find_weights(out, &rebalance);
    free(loads);
    return result;
}

/* New pins or more copies are refused if they overfill a primary's share. Any other change only
 * gets a warning, since it may be what restores the copies. */
static void judge_primaries(struct proposal *out, const struct forecast_input *forecast,
                            const struct sizes *sizes)
{
    const bool has_pins = out->change.pins != NULL;
    out->primary_shortage =
        primary_room_find_shortage(forecast, sizes, has_pins ? sizes->kept_most : sizes->kept);
    if ((has_pins || out->change.copies > out->view->copies) &&
        out->primary_shortage.bytes > out->shortage.bytes) {
        out->shortage = out->primary_shortage;
        out->lacks_primary_room = true;
    }
}

static int foretell(struct proposal *out, const struct proposal_input *input,
                    const struct sizes *sizes)
{
    struct member_state *states = reports_create(input->summary, sizes);
    if (states != NULL) {
        out->next = change_apply(&out->change, input->view, states, &out->shortage);
    }
    free(states);
    if (out->next == NULL) {
        return TORC_ENOMEM;
    }
    const struct forecast_input forecast = {
        .now = input->view,
        .next = out->next,
        .measure = input->measure,
        .summary = input->summary,
        .intended = out->rebalance.intended,
    };
    int result = forecast_create(&out->forecast, &forecast);
    if (result == TORC_OK) {
        result = fullness_create(&out->fullness, &forecast, sizes);
    }
    if (result == TORC_OK && out->change.pins != NULL) {
        pin_room_find_shortage(&forecast, sizes, &out->fullness, &out->shortage);
    }
    if (result == TORC_OK) {
        judge_primaries(out, &forecast, sizes);
    }
    return result;
}

void proposal_describe_shortage(const struct shortage *shortage, char out[SHORTAGE_TEXT_SIZE])
{
    char bytes[CELL_SIZE];
    cells_number(bytes, (double)shortage->bytes, 1024);
    (void)snprintf(out, SHORTAGE_TEXT_SIZE,
                   "node %s lacks %s bytes of memory for keys that it may not evict; "
                   "raise --memory, or add nodes",
                   naming_short_id(&shortage->node).text, bytes);
}

static int check_copies(const struct proposal *out, char error[RING_ERROR_SIZE])
{
    if (out->shortage.bytes > 0) {
        char text[SHORTAGE_TEXT_SIZE];
        proposal_describe_shortage(&out->shortage, text);
        (void)snprintf(error, RING_ERROR_SIZE, "copies: %s", text);
        return TORC_EINVAL;
    }
    return TORC_OK;
}

/* Other changes move thousands of slots, and one unknown slot hardly matters there. */
static int check_sizes_are_known(const struct proposal *out, const struct measure *measure,
                                 char error[RING_ERROR_SIZE])
{
    for (uint16_t slot = 0; slot < SLOT_COUNT && out->fullness.has_limits; slot++) {
        uint16_t from[COPIES_MAX];
        uint16_t to[COPIES_MAX];
        const size_t count = view_owners_placed(out->view, slot, from);
        const bool stays = view_owners_target(out->next, slot, to) == count &&
                           memcmp(from, to, count * sizeof(*from)) == 0;
        if (!stays && !measure->slots[slot].known) {
            (void)snprintf(error, RING_ERROR_SIZE,
                           "%s: slot %u may not fit: %s, so its size is unknown; try again",
                           ring_change_name(out->request.kind), slot,
                           measure->slots[slot].is_busy ? "a long command holds it"
                                                        : "its primary does not answer");
            return TORC_EAGAIN;
        }
    }
    return TORC_OK;
}

static int check_replicas(const struct proposal *out, const struct summary *summary,
                          char error[RING_ERROR_SIZE])
{
    struct ring_proposal asked;
    int result = change_to_ring_proposal(&out->change, out->view, &asked);
    const uint64_t replicas = summary_policy(summary).min_replicas;
    if (result == TORC_OK && ring_proposal_stops_writes(&asked, out->view, replicas)) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: " PROPOSAL_STOPS_WRITES,
                       ring_change_name(out->request.kind), replicas);
        result = TORC_EAGAIN;
    }
    ring_proposal_deinit(&asked);
    return result;
}

int proposal_create(struct proposal *out, const struct proposal_input *input,
                    char error[RING_ERROR_SIZE])
{
    *out = (struct proposal){.request = *input->request, .view = view_retain(input->view)};
    (void)snprintf(error, RING_ERROR_SIZE, "%s", torc_strerror(TORC_ENOMEM));
    out->request.answers = NULL; /* borrowed only for the call */
    struct sizes *sizes = sizes_create(input->summary, input->measure);
    if (sizes == NULL) {
        proposal_deinit(out);
        return TORC_ENOMEM;
    }
    int result = input->request->kind == CHANGE_REBALANCE
                     ? find_balance(out, input, sizes, error)
                     : change_create(&out->change, input->view, input->request, error);
    if (result == TORC_OK) {
        result = check_replicas(out, input->summary, error);
    }
    if (result == TORC_OK && !change_is_empty(&out->change)) {
        result = foretell(out, input, sizes);
    }
    free(sizes);
    if (result == TORC_OK && out->change.copies != 0) {
        result = check_copies(out, error);
    }
    if (result == TORC_OK && out->change.pins != NULL) {
        result = check_sizes_are_known(out, input->measure, error);
    }
    if (result != TORC_OK) {
        proposal_deinit(out);
    }
    return result;
}

void proposal_deinit(struct proposal *proposal)
{
    fullness_deinit(&proposal->fullness);
    forecast_deinit(&proposal->forecast);
    rebalance_deinit(&proposal->rebalance);
    change_deinit(&proposal->change);
    view_release(proposal->next);
    view_release(proposal->view);
    *proposal = (struct proposal){.view = NULL};
}

static void encode_pins(const struct pins *pins, struct buf *out)
{
    for (size_t i = 0; i < pins->count; i++) {
        const struct pin *pin = &pins->items[i];
        buf_append_format(out, "%u%c", pin->slot, '\0');
        for (size_t rank = 0; rank < pin->owner_count; rank++) {
            buf_append_format(out, "%s%c", naming_id(&pin->owners[rank]).text,
                              rank + 1 < pin->owner_count ? ',' : '\0');
        }
    }
}

void proposal_encode(const struct proposal *proposal, struct buf *out, size_t *count)
{
    const struct change *change = &proposal->change;
    const char *name = change->pins != NULL ? "PIN" : change->copies != 0 ? "COPIES" : "CHANGE";
    buf_append_format(out, "%s%c%016" PRIx64 "%c", name, '\0', view_ring_tag(proposal->view), '\0');
    if (change->pins != NULL) {
        encode_pins(change->pins, out);
        *count = 2 + 2 * change->pins->count;
        return;
    }
    if (change->copies != 0) {
        buf_append_format(out, "%u%c", change->copies, '\0');
    }
    for (size_t i = 0; i < change->step_count; i++) {
        char id[NODE_ID_TEXT_SIZE];
        node_id_format(&change->steps[i].id, id);
        buf_append(out, id, sizeof(id));
        if (change->steps[i].remove) {
            buf_append(out, "remove", sizeof("remove"));
        } else {
            buf_append_format(out, "%u%c", change->steps[i].weight, '\0');
        }
    }
    *count = (change->copies != 0 ? 3 : 2) + 2 * change->step_count;
}
