/*
 * All slots of a node must fit its room. That is one *bound*. In a cluster that cannot borrow yet
 * there is a second: the slots that the node leads must fit their share of that room
 * (node/memory/README.md). A key that is evicted for one bound leaves all its owners, and so
 * relieves their bounds too. Adding up each node's excess would count it twice.
 *
 * So the bound that must lose the largest part goes first, and all its slots lose that part. Those
 * slots are then *settled*, and the next bound can shrink only its other slots.
 */
#include "client/ring/model/fullness.h"

#include "base/error.h"
#include "ring/feature_level.h"

#include <math.h>
#include <stdlib.h>

#define SLOT_BOUNDS_MAX (COPIES_MAX + 1)

struct bound {
    double slots;
    double bytes;
    double evictable; /* of `bytes`, in slots that are not settled */
    double limit;     /* eviction begins beyond it; 0 = never */
    double target;    /* and ends here */
    double key_bias;  /* see key_bias */
};

struct node_bounds {
    struct bound held, primary;
};

struct work {
    const struct forecast_input *input;
    const struct sizes *sizes;
    struct node_bounds before[NODES_MAX], after[NODES_MAX];
    bool is_settled[SLOT_COUNT];
};

/* Lists the bounds that a slot counts in, once the ring change of `view`, if any, has ended. */
static size_t list_bounds(struct node_bounds *nodes, const struct view *view, uint16_t slot,
                          struct bound *out[SLOT_BOUNDS_MAX])
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view->changing ? view_owners_target(view, slot, owners)
                                        : view_owners_placed(view, slot, owners);
    if (count == 0) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        out[i] = &nodes[owners[i]].held;
    }
    out[count] = &nodes[owners[0]].primary;
    return count + 1;
}

/* What a node keeps of `bytes`, if it begins to evict at `room`. While its flash file has space, it
 * evicts only values that cannot move there. So the more it gets, the more it keeps on flash. */
static double grown_room(const struct sizes *sizes, size_t node, double room, double bytes)
{
    const double at_room = fmin(sizes->files[node], sizes->movable * room);
    const double at_bytes = fmin(sizes->files[node], sizes->movable * bytes);
    return room + fmax(at_bytes - at_room, 0);
}

/* By how much the evicted part of the keys may exceed that of the bytes. Only large values move to
 * flash, so the growth of the room may save very few keys. */
static double key_bias(const struct bound *bound, double ungrown_target)
{
    const double evicted = bound->bytes - bound->target;
    return evicted > 0 ? (bound->target - ungrown_target) / evicted : 0;
}

static void fill_bounds(struct node_bounds *nodes, const struct view *view,
                        const struct sizes *sizes)
{
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        struct bound *bounds[SLOT_BOUNDS_MAX];
        const size_t count = list_bounds(nodes, view, slot, bounds);
        for (size_t i = 0; i < count; i++) {
            bounds[i]->slots++;
            bounds[i]->bytes += sizes->slots[slot];
            bounds[i]->evictable += sizes->slots[slot] - sizes->kept[slot];
        }
    }
    for (size_t i = 0; i < view->node_count; i++) {
        struct node_bounds *node = &nodes[i];
        const double primary_share =
            node->held.slots > 0 ? node->primary.slots / node->held.slots : 0;
        node->held.limit = grown_room(sizes, i, sizes->rooms[i], node->held.bytes);
        node->held.target = grown_room(sizes, i, sizes->targets[i], node->held.bytes);
        node->held.key_bias = key_bias(&node->held, sizes->targets[i]);
        if (!level_has(view->level, FEATURE_BORROWING)) {
            node->primary.limit = primary_share * node->held.limit;
            node->primary.target = primary_share * node->held.target;
            node->primary.key_bias = node->held.key_bias;
        }
    }
}

/* An excess that is there already is no effect of the change. */
static void allow_present_excess(struct bound *after, const struct bound *before)
{
    if (before->limit > 0 && before->bytes > before->limit) {
        after->limit = ceil(after->limit * before->bytes / before->limit);
    }
}

/* The part of its evictable bytes that the bound must lose. Above 1 if those are not enough. */
static double part_to_evict(const struct bound *bound)
{
    if (bound->limit == 0 || bound->bytes <= bound->limit || bound->evictable < 1) {
        return 0;
    }
    return (bound->bytes - bound->target) / bound->evictable;
}

/* NULL if nothing more is evicted. */
static struct bound *find_tightest(struct work *work)
{
    struct bound *tightest = NULL;
    double most = 0;
    for (size_t i = 0; i < work->input->next->node_count; i++) {
        struct node_bounds *node = &work->after[i];
        struct bound *bound = part_to_evict(&node->primary) > part_to_evict(&node->held)
                                  ? &node->primary
                                  : &node->held;
        if (part_to_evict(bound) > most) {
            most = part_to_evict(bound);
            tightest = bound;
        }
    }
    return tightest;
}

static void settle(struct work *work, struct bound *tightest, struct fullness *out)
{
    const struct sizes *sizes = work->sizes;
    const double part = fmin(part_to_evict(tightest), 1);
    const double part_of_keys = fmin(part * (1 + tightest->key_bias), 1);
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        const double evictable = sizes->slots[slot] - sizes->kept[slot];
        if (work->is_settled[slot] || evictable <= 0) {
            continue;
        }
        struct bound *bounds[SLOT_BOUNDS_MAX];
        const size_t count = list_bounds(work->after, work->input->next, slot, bounds);
        bool is_in_tightest = false;
        for (size_t i = 0; i < count; i++) {
            is_in_tightest = is_in_tightest || bounds[i] == tightest;
        }
        if (!is_in_tightest) {
            continue;
        }
        const double evicted = part * evictable;
        for (size_t i = 0; i < count; i++) {
            bounds[i]->bytes -= evicted;
            bounds[i]->evictable -= evictable;
        }
        work->is_settled[slot] = true;
        out->bytes_evicted += evicted;
        out->keys_evicted += (double)work->input->measure->slots[slot].keys * part_of_keys *
                             evictable / sizes->slots[slot];
    }
    tightest->evictable = 0; /* a rounding error must not make it the tightest again */
}

static void predict(struct work *work, struct fullness *out)
{
    const size_t count = work->input->now->node_count;
    fill_bounds(work->before, work->input->now, work->sizes);
    fill_bounds(work->after, work->input->next, work->sizes);
    for (size_t i = 0; i < count; i++) {
        out->nodes[i] = (struct node_fullness){.room = work->after[i].held.limit,
                                               .room_before = work->before[i].held.limit,
                                               .before = work->before[i].held.bytes,
                                               .needed = work->after[i].held.bytes};
        allow_present_excess(&work->after[i].held, &work->before[i].held);
        allow_present_excess(&work->after[i].primary, &work->before[i].primary);
        out->has_limits = out->has_limits || out->nodes[i].room > 0;
        out->bytes += work->before[i].primary.bytes;
    }
    for (struct bound *bound = find_tightest(work); bound != NULL; bound = find_tightest(work)) {
        settle(work, bound, out);
    }
    for (size_t i = 0; i < count; i++) {
        out->nodes[i].after = fmax(work->after[i].held.bytes, 0);
        out->most_evicted = fmax(out->most_evicted, out->nodes[i].needed - out->nodes[i].after);
    }
}

int fullness_create(struct fullness *out, const struct forecast_input *input,
                    const struct sizes *sizes)
{
    *out = (struct fullness){.nodes = calloc(input->now->node_count + 1, sizeof(*out->nodes))};
    struct work *work = calloc(1, sizeof(*work));
    if (work == NULL || out->nodes == NULL) {
        free(work);
        fullness_deinit(out);
        return TORC_ENOMEM;
    }
    work->input = input;
    work->sizes = sizes;
    predict(work, out);
    free(work);
    return TORC_OK;
}

void fullness_deinit(struct fullness *fullness)
{
    free(fullness->nodes);
    *fullness = (struct fullness){.nodes = NULL};
}
