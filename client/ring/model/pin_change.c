#include "client/ring/model/pin_change.h"

#include "base/error.h"
#include "client/ring/shared/node_name.h"
#include "ring/view/naming.h"
#include "ring/view/view_pins.h"
#include "ring/view/view_places.h"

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

/* The rank that the node has, or else that of the owner in its zone, so that the slot keeps as many
 * zones as it has. Or else that of an owner that is down, or the primary's. */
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
    for (size_t rank = 0; rank < count; rank++) {
        if (view->nodes[owners[rank]].status == NODE_DOWN) {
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

void pin_change_make_primary(const struct view *view, uint16_t *owners, size_t count, size_t node)
{
    assert(count > 0);
    owners[find_rank_to_take(view, owners, count, node)] = owners[0];
    owners[0] = (uint16_t)node;
}

/* An owner that keeps its role may be in any state, since it gets no data. But a node that is named
 * alone is to lead the slot. */
static int check_fitness(const struct view *view, uint16_t slot, size_t rank, size_t node,
                         bool is_named_alone, char error[RING_ERROR_SIZE])
{
    uint16_t present[COPIES_MAX];
    const size_t count = places_of_ring(places_current_ring(view), slot, present);
    const char *why = pin_change_why_unfit(&view->nodes[node]);
    const bool keeps_role = rank > 0 ? view_list_has(present, count, (int)node)
                                     : !is_named_alone && count > 0 && present[0] == node;
    if (why == NULL || keeps_role) {
        return TORC_OK;
    }
    (void)snprintf(error, RING_ERROR_SIZE, "move: node %s %s, so it cannot be %s",
                   naming_short_id(&view->nodes[node].id).text, why,
                   rank == 0 ? "the primary" : "a new replica");
    return TORC_EAGAIN;
}

/* `out` gets request->node_count indexes into view->nodes. */
static int find_named_nodes(uint16_t out[COPIES_MAX], const struct view *view, uint16_t slot,
                            const struct change_request *request, char error[RING_ERROR_SIZE])
{
    assert(request->node_count >= 1);
    assert(request->node_count <= COPIES_MAX);
    for (size_t rank = 0; rank < request->node_count; rank++) {
        const struct node_id answers =
            request->answers != NULL ? request->answers[rank] : (struct node_id){{0}};
        size_t node = 0;
        int result = node_name_find(view, request->nodes[rank], &answers, &node, error);
        if (result == TORC_OK) {
            result = check_fitness(view, slot, rank, node, request->node_count == 1, error);
        }
        if (result != TORC_OK) {
            return result;
        }
        if (view_list_has(out, rank, (int)node)) {
            (void)snprintf(error, RING_ERROR_SIZE, "move: node %s is named twice",
                           naming_short_id(&view->nodes[node].id).text);
            return TORC_EINVAL;
        }
        out[rank] = (uint16_t)node;
    }
    return TORC_OK;
}

/* `preferred` is from find_preferred_replica. */
static int put_pin(struct pins *pins, const struct view *view, const struct pin *pin,
                   const struct view_node *preferred, char error[RING_ERROR_SIZE])
{
    if (!pins_put(pins, pin)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "move: the ring has %d pins, and can have no more; unpin a slot first",
                       PINS_MAX);
        return TORC_EAGAIN;
    }
    if (preferred != NULL && pins_equal(pins, &view->pins_current)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "move: slot %u is pinned to that node already, but the preferred node %s "
                       "leads it until the next ring change or CLUSTER FAILOVER",
                       pin->slot, naming_short_id(&preferred->id).text);
        return TORC_EAGAIN;
    }
    return TORC_OK;
}

static int pin_to_primary(struct pins *pins, const struct view *view, uint16_t slot, size_t node,
                          char error[RING_ERROR_SIZE])
{
    uint16_t owners[COPIES_MAX];
    const size_t count = places_of_ring(places_current_ring(view), slot, owners);
    pin_change_make_primary(view, owners, count, node);
    const struct pin pin = view_pins_make(view, slot, owners, count);
    const struct view_node *preferred = find_preferred_replica(view, owners, count);
    /* A pin that holds the slot where the ring has it stays, since the slot does not move. */
    if (preferred == NULL && view_pins_is_new(view, &pin) && view_pins_is_needless(view, &pin)) {
        pins_remove(pins, slot);
        return TORC_OK;
    }
    return put_pin(pins, view, &pin, preferred, error);
}

static int pin_to_owners(struct pins *pins, const struct view *view, uint16_t slot,
                         const uint16_t *owners, size_t count, char error[RING_ERROR_SIZE])
{
    uint16_t present[COPIES_MAX];
    const size_t copies = places_of_ring(places_current_ring(view), slot, present);
    if (count != copies) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "move: %zu nodes are named, but slot %u has %zu %s; name a node for each "
                       "copy, or only the primary",
                       count, slot, copies, copies == 1 ? "copy" : "copies");
        return TORC_EINVAL;
    }
    const struct pin pin = view_pins_make(view, slot, owners, count);
    return put_pin(pins, view, &pin, find_preferred_replica(view, owners, count), error);
}

static int move(struct pins *pins, const struct view *view, uint16_t slot,
                const struct change_request *request, char error[RING_ERROR_SIZE])
{
    uint16_t named[COPIES_MAX] = {0};
    const int result = find_named_nodes(named, view, slot, request, error);
    if (result != TORC_OK) {
        return result;
    }
    return request->node_count == 1
               ? pin_to_primary(pins, view, slot, named[0], error)
               : pin_to_owners(pins, view, slot, named, request->node_count, error);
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
