/*
 * Judges pins by a sealed view: which are idle, and which an operator may propose. All of this is
 * about the target ring, which is the current one unless the view is changing. Pure.
 */
#ifndef TORC_RING_VIEW_PINS_H
#define TORC_RING_VIEW_PINS_H

#include "ring/view/view.h"

#define PINS_WHY_SIZE 160

/* The pin that gives the slot these owners, which are indexes into view->nodes. */
struct pin view_pins_make(const struct view *view, uint16_t slot, const uint16_t *owners,
                          size_t count);
/* True if the ring would give the pin's slot these very owners without a pin. */
bool view_pins_is_needless(const struct view *view, const struct pin *pin);
/* The pin need not be one of the view's, but the view must have its nodes. */
enum pin_state view_pins_state(const struct view *view, const struct pin *pin);
/* True if the current ring has no pin for that slot, or another one. */
bool view_pins_is_new(const struct view *view, const struct pin *pin);
/* True if the ring change under way has yet to move the pin's slot. */
static inline bool view_pins_is_moving(const struct view *view, const struct pin *pin)
{
    return view->changing && !view_slot_moved(view, pin->slot);
}
/* Why a pin is idle, such as "one of its nodes has no weight"; NULL for PIN_APPLIES. Static. */
const char *view_pins_why_idle(enum pin_state state);

/* True if the change of this view, which need not be sealed, leaves the weights and the number of
 * copies alone, also the weights of nodes that are down. */
bool view_pins_change_alone(const struct view *view);
/* Lists the nodes that are down or given up, and without which the slot cannot move to the owners
 * of `pin`: some of those, or else its present owners if no node leads it. A NULL `pin` stands for
 * the ring's own owners. Returns how many; 0 also if the current ring gives the slot these owners.
 */
size_t view_pins_list_absent(const struct view *view, uint16_t slot, const struct pin *pin,
                             uint16_t out[COPIES_MAX]);

/* True if a ring change may give the view these pins. Those that the view has already may be idle,
 * but no new one. No slot that moves may need a node that is down. After false, `why` has one
 * line. */
bool view_pins_allow(const struct view *view, const struct pins *pins, char why[PINS_WHY_SIZE]);

#endif
