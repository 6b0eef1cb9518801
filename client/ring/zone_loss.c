#include "client/ring/zone_loss.h"

#include <string.h>

static const char *next_zone(const struct view *view, const char *after)
{
    const char *next = NULL;
    for (size_t i = 0; i < view->node_count; i++) {
        const char *zone = view->nodes[i].zone;
        if (strcmp(zone, after) > 0 && (next == NULL || strcmp(zone, next) < 0)) {
            next = zone;
        }
    }
    return next;
}

static bool is_only_in(const struct view *view, uint16_t slot, const char *zone)
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(view, slot, owners);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(view->nodes[owners[i]].zone, zone) != 0) {
            return false;
        }
    }
    return count > 0;
}

bool zone_loss_next(const struct view *view, struct zone_loss *loss)
{
    const char *zone = next_zone(view, loss->zone);
    if (zone == NULL) {
        return false;
    }
    *loss = (struct zone_loss){.zone = zone};
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        loss->voters_left += node->status != NODE_DOWN && strcmp(node->zone, zone) != 0 &&
                             view_is_voter(view, &node->id);
    }
    loss->keeps_majority = loss->voters_left > view->voter_count / 2;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        loss->slots_lost += is_only_in(view, (uint16_t)slot, zone);
    }
    return true;
}
