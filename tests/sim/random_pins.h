/* The pins that an operator of either simulator asks for. */
#ifndef TORC_TESTS_SIM_RANDOM_PINS_H
#define TORC_TESTS_SIM_RANDOM_PINS_H

#include "base/prng.h"
#include "ring/view/view_pins.h"

/* The pins of a sealed view, with some added, changed and removed. No new one is idle. */
static inline void random_pins(struct pins *out, const struct view *view, struct prng *prng)
{
    *out = view->pins_target;
    for (uint64_t left = 1 + prng_below(prng, SLOT_COUNT / 2); left > 0; left--) {
        const uint16_t slot = (uint16_t)prng_below(prng, SLOT_COUNT);
        uint16_t owners[COPIES_MAX];
        size_t count = 0;
        while (count < view->copies && count < view->node_count) {
            owners[count] = (uint16_t)prng_below(prng, view->node_count);
            count += !view_list_has(owners, count, owners[count]);
        }
        const struct pin pin = view_pins_make(view, slot, owners, count);
        if (prng_below(prng, 5) == 0 || view_pins_state(view, &pin) != PIN_APPLIES ||
            !pins_put(out, &pin)) {
            pins_remove(out, slot);
        }
    }
}

#endif
