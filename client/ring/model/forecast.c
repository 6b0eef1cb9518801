#include "client/ring/model/forecast.h"

#include "base/error.h"
#include "ring/diagnosis/due.h"

#include <stdlib.h>
#include <string.h>

/* Of one computation. The two views have the same nodes, so an index into one is good for all. */
struct work {
    struct forecast *forecast;
    const struct forecast_input *input;
    double *sent;   /* bytes, by each node */
    double *due[2]; /* before and after: the part of all primaries */
    double *due_copies[2];
    double *has;       /* scratch */
    uint32_t *weights; /* scratch */
};

static void add_slot(struct load *loads, const uint16_t *owners, size_t count,
                     const struct slot_measure *slot)
{
    for (size_t rank = 0; rank < count; rank++) {
        struct load *load = &loads[owners[rank]];
        load->slots += rank == 0;
        load->ops += measure_ops_at(slot, rank);
        load->keys += (double)slot->keys;
        load->bytes += measure_all_bytes(slot);
    }
}

static bool share_one_zone(const struct view *view, const uint16_t *owners, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (strcmp(view->nodes[owners[i]].zone, view->nodes[owners[0]].zone) != 0) {
            return false;
        }
    }
    return count > 1 && view->nodes[owners[0]].zone[0] != '\0';
}

static void count_slot(struct work *work, uint16_t slot, const struct slot_measure *has)
{
    struct forecast *out = work->forecast;
    uint16_t before[COPIES_MAX];
    uint16_t after[COPIES_MAX];
    uint16_t serving[COPIES_MAX];
    const size_t before_count = view_owners_placed(work->input->now, slot, before);
    const size_t after_count = view_owners_target(work->input->next, slot, after);
    const size_t serving_count = view_owners(work->input->now, slot, serving);
    add_slot(out->before, before, before_count, has);
    add_slot(out->after, after, after_count, has);
    out->one_zone_before += share_one_zone(work->input->now, before, before_count);
    out->one_zone_after += share_one_zone(work->input->next, after, after_count);
    for (size_t i = 0; i < after_count; i++) {
        if (!view_list_has(before, before_count, after[i])) {
            out->keys_moved += (double)has->keys;
            out->bytes_moved += measure_all_bytes(has);
            /* Its primary sends it. */
            if (serving_count > 0) {
                work->sent[serving[0]] += measure_all_bytes(has);
            }
        }
    }
}

static void set_due(struct work *work, bool after)
{
    const struct view *view = after ? work->input->next : work->input->now;
    for (size_t i = 0; i < view->node_count; i++) {
        const uint32_t *intended = work->input->intended;
        work->weights[i] = intended != NULL ? intended[i] : view->nodes[i].weight_target;
    }
    due_shares(work->weights, view->node_count, 1, work->due[after]);
    due_shares(work->weights, view->node_count, view_target_copies(view), work->due_copies[after]);
}

/* The fewest moves that take each node from its present number of slots to its future number. */
static void count_least(struct forecast *out)
{
    for (size_t i = 0; i < out->plan->node_count; i++) {
        const struct plan_node *node = &out->plan->nodes[i];
        uint32_t before = 0;
        uint32_t after = 0;
        for (size_t rank = 0; rank < COPIES_MAX; rank++) {
            before += node->slots_from[rank];
            after += node->slots_to[rank];
        }
        out->copies_least += after > before ? after - before : 0;
        if (node->slots_to[0] > node->slots_from[0]) {
            out->primaries_least += node->slots_to[0] - node->slots_from[0];
        }
    }
}

static void judge(struct work *work, bool after)
{
    const struct load *loads = after ? work->forecast->after : work->forecast->before;
    struct imbalance *out =
        after ? &work->forecast->imbalance_after : &work->forecast->imbalance_before;
    const size_t count = work->input->now->node_count;
    const struct due_by as_primary = {work->due[after], NULL};
    const struct due_by held = {work->due_copies[after], NULL};
    for (size_t i = 0; i < count; i++) {
        work->has[i] = loads[i].slots;
    }
    out->slots = due_excess(work->has, &as_primary, count);
    for (size_t i = 0; i < count; i++) {
        work->has[i] = loads[i].keys;
    }
    out->keys = due_excess(work->has, &held, count);
    for (size_t i = 0; i < count; i++) {
        work->has[i] = loads[i].bytes;
    }
    out->bytes = due_excess(work->has, &held, count);
    for (size_t i = 0; i < count; i++) {
        work->has[i] = loads[i].ops;
    }
    out->ops = due_excess(work->has, &as_primary, count);
}

/* All nodes send at the same time: the one that takes longest decides. */
static void estimate_time(struct work *work)
{
    struct forecast *out = work->forecast;
    out->rate = RATE_ASSUMED;
    out->rate_assumed = true;
    for (size_t i = 0; i < work->input->now->node_count; i++) {
        const uint64_t limit = work->input->summary->nodes[i].info.rate_limit;
        const bool assumed = limit == 0 || limit == INFO_UNKNOWN;
        const double rate = assumed ? RATE_ASSUMED : (double)limit;
        if (work->sent[i] / rate > out->seconds) {
            out->seconds = work->sent[i] / rate;
            out->rate = rate;
            out->rate_assumed = assumed;
        }
    }
}

static void compute(struct work *work)
{
    const struct measure *measure = work->input->measure;
    struct forecast *out = work->forecast;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        count_slot(work, (uint16_t)slot, &measure->slots[slot]);
    }
    set_due(work, false);
    set_due(work, true);
    count_least(out);
    judge(work, false);
    judge(work, true);
    estimate_time(work);
    out->slots_unknown = measure_unknown(measure);
    out->has_ops = measure->has_ops;
}

int forecast_create(struct forecast *out, const struct forecast_input *input)
{
    const size_t count = input->now->node_count + 1; /* so that none is no special case */
    *out = (struct forecast){.plan = plan_create(input->now, input->next),
                             .before = calloc(count, sizeof(*out->before)),
                             .after = calloc(count, sizeof(*out->after))};
    double *numbers = calloc(6 * count, sizeof(*numbers));
    uint32_t *weights = calloc(count, sizeof(*weights));
    int result = TORC_ENOMEM;
    if (out->plan != NULL && out->before != NULL && out->after != NULL && numbers != NULL &&
        weights != NULL) {
        struct work work = {
            .forecast = out,
            .input = input,
            .sent = numbers,
            .due = {numbers + count, numbers + 2 * count},
            .due_copies = {numbers + 3 * count, numbers + 4 * count},
            .has = numbers + 5 * count,
            .weights = weights,
        };
        compute(&work);
        result = TORC_OK;
    }
    free(weights);
    free(numbers);
    if (result != TORC_OK) {
        forecast_deinit(out);
    }
    return result;
}

void forecast_deinit(struct forecast *forecast)
{
    plan_destroy(forecast->plan);
    free(forecast->before);
    free(forecast->after);
    *forecast = (struct forecast){.plan = NULL};
}
