#include "client/ring/model/primary_room.h"

#include <math.h>

/* Weights and pins move a share by a few percent. More copies shrink it below this part. */
#define SHRUNK 0.9

/* One node in one ring. */
struct share {
    uint32_t slots, primary_slots;
    double kept; /* bytes, in its primary slots */
};

/* Counts the slot at its owners that are not down. Returns the first of those, or -1. */
static int count_slot(struct share *shares, const struct view *view, const uint16_t *owners,
                      size_t count)
{
    int primary = -1;
    for (size_t rank = 0; rank < count; rank++) {
        if (view->nodes[owners[rank]].status != NODE_DOWN) {
            shares[owners[rank]].slots++;
            shares[owners[rank]].primary_slots += primary < 0;
            primary = primary < 0 ? owners[rank] : primary;
        }
    }
    return primary;
}

static double part_of(const struct share *share)
{
    return share->slots == 0 ? 0 : (double)share->primary_slots / share->slots;
}

/* A node that is too full already does not hold up a change that leaves it no fuller. */
static double lacking_bytes(const struct share *before, const struct share *after, double room)
{
    const bool gets_fuller =
        after->kept > before->kept || part_of(after) < SHRUNK * part_of(before);
    /* The primary slots get only their part of any memory that is added. */
    return gets_fuller && part_of(after) > 0 ? after->kept / part_of(after) - room : 0;
}

struct shortage primary_room_find_shortage(const struct forecast_input *input,
                                           const struct sizes *sizes,
                                           const double arriving[SLOT_COUNT])
{
    struct share before[NODES_MAX] = {0};
    struct share after[NODES_MAX] = {0};
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        const int from =
            count_slot(before, input->now, owners, view_owners_placed(input->now, slot, owners));
        const int to =
            count_slot(after, input->next, owners, view_owners_target(input->next, slot, owners));
        if (from >= 0) {
            before[from].kept += sizes->kept[slot];
        }
        if (to >= 0) {
            after[to].kept += to == from ? sizes->kept[slot] : arriving[slot];
        }
    }
    struct shortage shortage = {0};
    for (size_t i = 0; i < input->now->node_count; i++) {
        /* With flash, the primary slots borrow what the others do not use. */
        const bool has_share =
            sizes->rooms[i] > 0 && info_or_zero(input->summary->nodes[i].info.flash_size) == 0;
        const double bytes = has_share ? lacking_bytes(&before[i], &after[i], sizes->rooms[i]) : 0;
        if (bytes > (double)shortage.bytes) {
            shortage =
                (struct shortage){.node = input->now->nodes[i].id, .bytes = (uint64_t)ceil(bytes)};
        }
    }
    return shortage;
}
