#include "ring/view/view_placement.h"

#include "base/error.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

struct shared_placement {
    struct placement placement;              /* first, so that one is the other */
    uint16_t unpinned[PINS_MAX][COPIES_MAX]; /* [pin]: what placement_build gave its slot */
    uint64_t signature;                      /* of what it was computed from */
    _Atomic unsigned references;
};

static unsigned copies_of_ring(const struct view *view, bool target)
{
    return target ? view_target_copies(view) : view->copies;
}

static const struct pins *pins_of_ring(const struct view *view, bool target)
{
    return target ? &view->pins_target : &view->pins_current;
}

struct placement_member view_placement_member(const struct view *view, bool target, size_t node)
{
    const struct view_node *member = &view->nodes[node];
    return (struct placement_member){
        .id = member->id,
        .weight = target ? member->weight_target : member->weight_current,
        .zone = member->zone,
    };
}

/* Of all that compute_placement looks at. */
static uint64_t placement_signature(const struct view *view, bool target)
{
    XXH3_state_t *state = XXH3_createState();
    if (state == NULL) {
        return 0; /* like nothing else: it is computed */
    }
    XXH3_64bits_reset_withSeed(state, copies_of_ring(view, target));
    for (size_t i = 0; i < view->node_count; i++) {
        const struct placement_member member = view_placement_member(view, target, i);
        XXH3_64bits_update(state, member.id.bytes, NODE_ID_SIZE);
        XXH3_64bits_update(state, &member.weight, sizeof(member.weight));
        XXH3_64bits_update(state, member.zone, strlen(member.zone) + 1);
    }
    const uint64_t signature = XXH3_64bits_digest(state);
    XXH3_freeState(state);
    return pins_hash(pins_of_ring(view, target), signature);
}

static void note_unpinned(struct shared_placement *shared, const struct pins *pins)
{
    for (size_t i = 0; i < pins->count; i++) {
        for (size_t rank = 0; rank < COPIES_MAX; rank++) {
            shared->unpinned[i][rank] = shared->placement.owners[rank][pins->items[i].slot];
        }
    }
}

static int compute_placement(const struct view *view, bool target, struct shared_placement *shared)
{
    struct placement_member *members = malloc((view->node_count + 1) * sizeof(*members));
    if (members == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        members[i] = view_placement_member(view, target, i);
    }
    const int error = placement_build(&shared->placement, members, view->node_count,
                                      copies_of_ring(view, target));
    if (error == 0) {
        note_unpinned(shared, pins_of_ring(view, target));
        pins_apply(pins_of_ring(view, target), members, view->node_count, &shared->placement);
    }
    free(members);
    return error;
}

int view_placement_create(struct placement **out, const struct view *view, bool target)
{
    const uint64_t signature = placement_signature(view, target);
    for (size_t i = 0; i < 2 && view->like != NULL; i++) {
        struct shared_placement *known =
            (struct shared_placement *)(i == 0 ? view->like->current : view->like->target);
        if (known != NULL && signature != 0 && known->signature == signature) {
            atomic_fetch_add_explicit(&known->references, 1, memory_order_relaxed);
            *out = &known->placement;
            return 0;
        }
    }
    struct shared_placement *shared = malloc(sizeof(*shared));
    if (shared == NULL) {
        return TORC_ENOMEM;
    }
    const int error = compute_placement(view, target, shared);
    if (error != 0) {
        free(shared);
        return error;
    }
    shared->signature = signature;
    atomic_init(&shared->references, 1);
    *out = &shared->placement;
    return 0;
}

void view_placement_release(struct placement *placement)
{
    struct shared_placement *shared = (struct shared_placement *)placement;
    if (shared != NULL &&
        atomic_fetch_sub_explicit(&shared->references, 1, memory_order_acq_rel) == 1) {
        free(shared);
    }
}

size_t view_placement_unpinned(const struct view *view, bool target, uint16_t slot,
                               uint16_t out[COPIES_MAX])
{
    const struct shared_placement *shared =
        (const struct shared_placement *)(target && view->changing ? view->target : view->current);
    const struct pins *pins = pins_of_ring(view, target);
    const struct pin *pin = pins_find(pins, slot);
    size_t count = 0;
    for (size_t rank = 0; rank < COPIES_MAX; rank++) {
        out[rank] = pin != NULL ? shared->unpinned[pin - pins->items][rank]
                                : shared->placement.owners[rank][slot];
        count += out[rank] != PLACEMENT_NONE;
    }
    return count;
}
