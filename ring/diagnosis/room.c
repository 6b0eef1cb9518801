#include "ring/diagnosis/room.h"

#include "ring/diagnosis/rules.h"

#include <math.h>

/* A node is small if it is full when the cluster has used only this part of its room. */
#define USABLE_MIN 0.8

static bool has_limit(const struct node_info *info)
{
    return info->answers && info_is_above(info->memory_limit, 0);
}

static double room_beside(const struct node_info *info, uint64_t overhead)
{
    const double limit = has_limit(info) ? (double)info->memory_limit : 0;
    return fmax(limit - (double)info_or_zero(overhead), limit / CAPACITY_KEYS_SHARE_MIN);
}

double room_in_memory(const struct node_info *info)
{
    return room_beside(info, info->memory_overhead);
}

double room_nominal(const struct summary *summary, size_t index)
{
    uint64_t least = INFO_UNKNOWN;
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (has_limit(info) && info->memory_overhead < least) {
            least = info->memory_overhead;
        }
    }
    return room_beside(&summary->nodes[index].info, least);
}

double room_with_flash(double memory, const struct node_info *info, double immovable)
{
    if (memory == 0) {
        return 0;
    }
    const bool takes_values = info->flash_failed == 0 && info->flash_write_failed == 0;
    const double file = takes_values
                            ? (double)info_or_zero(info->flash_size) * CAPACITY_FLASH_PERCENT / 100
                            : (double)info_or_zero(info->flash_bytes);
    return (memory + file) * immovable > memory ? memory / immovable : memory + file;
}

struct holding {
    double room, slots;
};

/* Zeros if the node has no limit, or no slots. */
static struct holding holding_of(const struct summary *summary, size_t index)
{
    const struct node_summary *node = &summary->nodes[index];
    const uint32_t slots = node->primaries + node->replicas;
    if (slots == 0 || !has_limit(&node->info)) {
        return (struct holding){0};
    }
    return (struct holding){room_with_flash(room_nominal(summary, index), &node->info, 0), slots};
}

void room_find_small_nodes(const struct summary *summary, struct findings *out)
{
    if (summary->view->changing || out->gravest == SEVERITY_BLOCKING) {
        return;
    }
    struct holding all = {0};
    double largest = 0;
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct holding node = holding_of(summary, i);
        all.room += node.room;
        all.slots += node.slots;
        largest = fmax(largest, node.room);
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct holding node = holding_of(summary, i);
        /* Among nodes of one size, uneven shares are the operator's choice. */
        if (node.room < largest && node.room * all.slots < USABLE_MIN * node.slots * all.room) {
            findings_add_node(out, summary, i,
                              "holds %.0f%% of the slots' copies, but has only %.0f%% of the room "
                              "for keys, so it limits the whole cluster",
                              100 * node.slots / all.slots, 100 * node.room / all.room);
        }
    }
}
