#include "ring/membership/rebuild_room.h"

#include "base/min_max.h"
#include "ring/membership/estimate.h"

#include <string.h>

#define UNREPORTED_ROOM_PERCENT 90

static bool depends_on_machine(const struct capacity *capacity)
{
    return capacity->bytes_max == 0 && capacity->room_bytes != 0;
}

bool rebuild_room_depends_on_machines(const struct view *view, const struct member_state *states)
{
    bool any = false;
    for (size_t i = 0; i < view->node_count && !any; i++) {
        any = view->nodes[i].status == NODE_UP && depends_on_machine(&states[i].report.capacity);
    }
    return any;
}

/* Below level 10 there is only bytes_max, which lies above the point at which a node evicts. */
static uint64_t room_of(const struct capacity *capacity)
{
    return capacity->room_bytes != 0 ? capacity->room_bytes
                                     : capacity->bytes_max / 100 * UNREPORTED_ROOM_PERCENT;
}

static uint64_t growth_of(const struct node_load *node)
{
    return beyond(node->bytes, node->capacity->stored_bytes);
}

/* Nodes on one machine have each reported all of its available memory. */
static uint64_t growth_of_machine(const struct estimate *estimate, size_t node)
{
    const struct view *planned = estimate->planned;
    uint64_t growth = 0;
    for (size_t i = 0; i < planned->node_count; i++) {
        if (strcmp(planned->nodes[i].host, planned->nodes[node].host) == 0) {
            growth += growth_of(&estimate->nodes[i]);
        }
    }
    return growth;
}

static void note_lack(struct lack *lack, const struct view_node *node, uint64_t bytes,
                      uint64_t room_bytes)
{
    const uint64_t lacking = beyond(bytes, room_bytes / 100 * REBUILD_FILL_PERCENT);
    if (lacking > lack->bytes) {
        *lack = (struct lack){.node = node->id, .bytes = lacking};
    }
}

static void check_node(const struct estimate *estimate, size_t index, struct rebuild_room *room)
{
    const struct view_node *node = &estimate->planned->nodes[index];
    const struct node_load *load = &estimate->nodes[index];
    const struct capacity *capacity = load->capacity;
    const uint64_t room_bytes = room_of(capacity);
    if (!capacity->has_sizes || room_bytes == 0) {
        room->is_unknown = true;
    } else if (!depends_on_machine(capacity)) {
        note_lack(&room->of_limit, node, load->bytes, room_bytes);
    } else if (growth_of(load) > 0) {
        note_lack(&room->of_machine, node,
                  capacity->stored_bytes + growth_of_machine(estimate, index), room_bytes);
    }
}

struct rebuild_room rebuild_room_check(const struct view *view, const struct member_state *states,
                                       const struct view *next)
{
    struct estimate *estimate = estimate_create(view, states, next);
    struct rebuild_room room = {.is_unknown = estimate == NULL};
    for (size_t i = 0; estimate != NULL && i < estimate->planned->node_count; i++) {
        if (estimate->nodes[i].slots > 0) {
            check_node(estimate, i, &room);
        }
    }
    estimate_destroy(estimate);
    return room;
}
