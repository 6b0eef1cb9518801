#include "client/ring/model/primary_room.h"

#include "client/ring/model/primary_share.h"

#include <math.h>

/* Weights and pins move a share by a few percent. More copies shrink it below this part. */
#define SHRUNK 0.9

/* One node in one ring. */
struct primary_load {
    struct primary_share share;
    double kept; /* bytes, in its primary slots */
};

static struct primary_load begin_load(const struct summary *summary, size_t node)
{
    const struct node_info *info = &summary->nodes[node].info;
    return (struct primary_load){
        .share = {.has_flash = info_or_zero(info->flash_size) > 0,
                  .never_evicts = info->has_eviction_none && summary->tenant_count == 0}};
}

/* Counts the slot at its owners that are not down. Returns the first of those, or -1. */
static int count_slot(struct primary_load *loads, const struct view *view, uint16_t slot,
                      const uint16_t *owners, size_t count)
{
    int primary = -1;
    for (size_t rank = 0; rank < count; rank++) {
        if (view->nodes[owners[rank]].status != NODE_DOWN) {
            loads[owners[rank]].share.slots++;
            primary = primary < 0 ? owners[rank] : primary;
        }
    }
    if (primary >= 0) {
        loads[primary].share.primary_slots++;
        loads[primary].share.primary_groups += key_groups_use_slot(view->groups, slot, false);
    }
    return primary;
}

/* A node that is too full already does not hold up a change that leaves it no fuller. */
static double lacking_bytes(const struct primary_load *before, const struct primary_load *after,
                            double room)
{
    const double part = primary_share_part(&after->share);
    const bool gets_fuller =
        after->kept > before->kept || part < SHRUNK * primary_share_part(&before->share);
    /* The primary slots get only their part of any memory that is added. */
    return gets_fuller && room > 0 && part < 1 ? after->kept / part - room : 0;
}

struct shortage primary_room_find_shortage(const struct forecast_input *input,
                                           const struct sizes *sizes,
                                           const double arriving[SLOT_COUNT])
{
    struct primary_load before[NODES_MAX] = {0};
    struct primary_load after[NODES_MAX] = {0};
    for (size_t i = 0; i < input->now->node_count; i++) {
        before[i] = after[i] = begin_load(input->summary, i);
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        const int from = count_slot(before, input->now, slot, owners,
                                    view_owners_placed(input->now, slot, owners));
        const int to = count_slot(after, input->next, slot, owners,
                                  view_owners_target(input->next, slot, owners));
        if (from >= 0) {
            before[from].kept += sizes->kept[slot];
        }
        if (to >= 0) {
            after[to].kept += to == from ? sizes->kept[slot] : arriving[slot];
        }
    }
    struct shortage shortage = {0};
    for (size_t i = 0; i < input->now->node_count; i++) {
        const double bytes = lacking_bytes(&before[i], &after[i], sizes->rooms[i]);
        if (bytes > (double)shortage.bytes) {
            shortage =
                (struct shortage){.node = input->now->nodes[i].id, .bytes = (uint64_t)ceil(bytes)};
        }
    }
    return shortage;
}
