#include "ring/view/view_pins.h"

#include "ring/feature_level.h"
#include "ring/view/naming.h"
#include "ring/view/view_placement.h"

#include <assert.h>
#include <stdio.h>

struct pin view_pins_make(const struct view *view, uint16_t slot, const uint16_t *owners,
                          size_t count)
{
    assert(count <= COPIES_MAX);
    struct pin pin = {.slot = slot, .owner_count = (uint8_t)count};
    for (size_t rank = 0; rank < count; rank++) {
        pin.owners[rank] = view->nodes[owners[rank]].id;
    }
    return pin;
}

bool view_pins_is_needless(const struct view *view, const struct pin *pin)
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_placement_unpinned(view, true, pin->slot, owners);
    const struct pin of_ring = view_pins_make(view, pin->slot, owners, count);
    return pin_equal(pin, &of_ring);
}

bool view_pins_is_new(const struct view *view, const struct pin *pin)
{
    const struct pin *present = pins_find(&view->pins_current, pin->slot);
    return present == NULL || !pin_equal(present, pin);
}

enum pin_state view_pins_state(const struct view *view, const struct pin *pin)
{
    uint16_t owners[COPIES_MAX];
    struct slot_members placed = {.count = view_placement_unpinned(view, true, pin->slot, owners)};
    for (size_t rank = 0; rank < placed.count; rank++) {
        placed.items[rank] = view_placement_member(view, true, owners[rank]);
    }
    struct slot_members pinned = {.count = pin->owner_count};
    for (size_t rank = 0; rank < pinned.count; rank++) {
        const int node = view_find(view, &pin->owners[rank]);
        assert(node >= 0);
        pinned.items[rank] = view_placement_member(view, true, (size_t)node);
    }
    return pin_judge(&pinned, &placed);
}

const char *view_pins_why_idle(enum pin_state state)
{
    switch (state) {
    case PIN_LACKS_WEIGHT: return "one of its nodes has no weight";
    case PIN_OTHER_COPIES: return "it names another number of copies than the ring has";
    case PIN_LOSES_ZONE: return "the slot would lose a zone";
    case PIN_APPLIES: break;
    }
    return NULL;
}

static bool allow_pin(const struct view *view, const struct pin *pin, char why[PINS_WHY_SIZE])
{
    for (size_t rank = 0; rank < pin->owner_count; rank++) {
        if (view_find(view, &pin->owners[rank]) < 0) {
            (void)snprintf(why, PINS_WHY_SIZE, "node %s is not in the cluster",
                           naming_short_id(&pin->owners[rank]).text);
            return false;
        }
    }
    const enum pin_state state = view_pins_state(view, pin);
    if (state != PIN_APPLIES && view_pins_is_new(view, pin)) {
        (void)snprintf(why, PINS_WHY_SIZE, "the pin of slot %u cannot apply: %s", pin->slot,
                       view_pins_why_idle(state));
        return false;
    }
    return true;
}

bool view_pins_allow(const struct view *view, const struct pins *pins, char why[PINS_WHY_SIZE])
{
    if (!level_has(view->level, FEATURE_PINS)) {
        (void)snprintf(
            why, PINS_WHY_SIZE,
            "pins need feature level %u, and the cluster has %u; upgrade all nodes first",
            feature_levels[FEATURE_PINS], view->level);
        return false;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        if (node->status == NODE_DOWN && node->weight_target > 0) {
            (void)snprintf(why, PINS_WHY_SIZE,
                           "node %s is down, and a ring change would take its share; bring it "
                           "back, or remove it",
                           naming_short_id(&node->id).text);
            return false;
        }
    }
    for (size_t i = 0; i < pins->count; i++) {
        if (!allow_pin(view, &pins->items[i], why)) {
            return false;
        }
    }
    return true;
}
