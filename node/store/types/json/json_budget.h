/* What the paths of one command or of one indexed key may spend. */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_BUDGET_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_BUDGET_H

#include "base/meter.h"

/* A step of a path is about the work of visiting one value. */
struct json_budget {
    uint64_t steps_left; /* a fixed limit: the same path is too costly on every node and thread */
    struct meter *meter; /* also gets each step; may be NULL */
};

/* False: the meter has stopped the work, or the limit is reached and steps_left is 0. */
static inline bool json_budget_spend(struct json_budget *budget, uint64_t steps)
{
    if (TORC_UNLIKELY(steps > budget->steps_left)) {
        budget->steps_left = 0;
        return false;
    }
    budget->steps_left -= steps;
    return budget->meter == NULL || meter_spend(budget->meter, steps * METER_MEMBER_STEPS);
}

#endif
