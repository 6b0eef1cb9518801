#include "client/ring/model/pin_change.h"

#include "base/error.h"
#include "client/ring/shared/node_name.h"
#include "ring/view/naming.h"
#include "ring/view/view_pins.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

const char *pin_change_why_unfit(const struct view_node *node)
{
    if (node->status == NODE_DOWN) {
        return "is down";
    }
    if (node->removing || node->leaving) {
        return node->removing ? "is being removed" : "is leaving";
    }
    if (node->trouble.set_aside) {
        return "is set aside";
    }
    return node->weight_current == 0 ? "has no weight" : NULL;
}

static int find_slot(uint16_t *out, const struct view *view, const struct change_request *request,
                     char error[RING_ERROR_SIZE])
{
    if (request->named_by == SLOT_BY_NUMBER) {
        *out = request->slot;
        return TORC_OK;
    }
    if (request->named_by == SLOT_BY_KEY) {
        *out = key_groups_slot(view->groups, bytes_of(request->name));
        return TORC_OK;
    }
    const struct group_prefix *group = key_groups_named(view->groups, bytes_of(request->name));
    if (group == NULL) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "%s: there is no key group '%.100s'; see `group list`",
                       ring_change_name(request->kind), request->name);
        return TORC_ENOTFOUND;
    }
    *out = group->slot;
    return TORC_OK;
}

/* The rank that the node has, or else that of the owner in its zone, or else the primary's. So the
 * slot keeps as many zones as it has. */
static size_t find_rank_to_take(const struct view *view, const uint16_t *owners, size_t count,
                                size_t node)
{
    const char *zone = view->nodes[node].zone;
    for (size_t rank = 0; rank < count; rank++) {
        if (owners[rank] == node) {
            return rank;
        }
    }
    for (size_t rank = 0; rank < count && zone[0] != '\0'; rank++) {
        if (strcmp(view->nodes[owners[rank]].zone, zone) == 0) {
            return rank;
        }
    }
    return 0;
}

/* Such a replica leads the slot until the next ring change. NULL if there is none. */
static const struct view_node *find_preferred_replica(const struct view *view,
                                                      const uint16_t *owners, size_t count)
{
    for (size_t rank = 1; rank < count; rank++) {
        if (view->nodes[owners[rank]].preferred) {
            return &view->nodes[owners[rank]];
        }
    }
    return NULL;
}

static int pin_to(struct pins *pins, const struct view *view, uint16_t slot, size_t node,
                  char error[RING_ERROR_SIZE])
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners_placed(view, slot, owners);
    assert(count > 0); /* the node has a weight */
    owners[find_rank_to_take(view, owners, count, node)] = owners[0];
    owners[0] = (uint16_t)node;
    const struct pin pin = view_pins_make(view, slot, owners, count);
    const struct view_node *preferred = find_preferred_replica(view, owners, count);
    if (preferred == NULL && view_pins_is_needless(view, &pin)) {
        pins_remove(pins, slot);
        return TORC_OK;
    }
    if (!pins_put(pins, &pin)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "move: the ring has %d pins, and can have no more; unpin a slot first",
                       PINS_MAX);
        return TORC_EAGAIN;
    }
    if (preferred != NULL && pins_equal(pins, &view->pins_current)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "move: slot %u is pinned to that node already, but the preferred node %s "
                       "leads it until the next ring change or CLUSTER FAILOVER",
                       slot, naming_short_id(&preferred->id).text);
        return TORC_EAGAIN;
    }
    return TORC_OK;
}

static int move(struct pins *pins, const struct view *view, uint16_t slot,
                const struct change_request *request, char error[RING_ERROR_SIZE])
{
    const struct node_id answers =
        request->answers != NULL ? request->answers[0] : (struct node_id){{0}};
    size_t node = 0;
    const int result = node_name_find(view, request->nodes[0], &answers, &node, error);
    if (result != TORC_OK) {
        return result;
    }
    const char *why = pin_change_why_unfit(&view->nodes[node]);
    if (why != NULL) {
        (void)snprintf(error, RING_ERROR_SIZE, "move: node %s %s, so it cannot be the primary",
                       naming_short_id(&view->nodes[node].id).text, why);
        return TORC_EAGAIN;
    }
    return pin_to(pins, view, slot, node, error);
}

int pin_change_create(struct pins *out, const struct view *view,
                      const struct change_request *request, char error[RING_ERROR_SIZE])
{
    assert(!view->changing);
    *out = view->pins_current;
    if (request->named_by == SLOTS_ALL) {
        out->count = 0;
        return TORC_OK;
    }
    uint16_t slot = 0;
    const int result = find_slot(&slot, view, request, error);
    if (result != TORC_OK) {
        return result;
    }
    if (request->kind == CHANGE_UNPIN) {
        pins_remove(out, slot);
        return TORC_OK;
    }
    return move(out, view, slot, request, error);
}
