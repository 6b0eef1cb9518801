#include "tests/sim/real/scripted.h"

static void with_failing_allocations(void)
{
    scenario.node_count = 3;
    scenario.copies = 2;
    scenario.is_calm = false;
    scenario.allocations_fail = true;
}

const struct script scripts[] = {{"failing-allocations", with_failing_allocations, NULL}, {NULL}};
