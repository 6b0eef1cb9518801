#include "tests/sim/real/scripted.h"

const struct script scripts[] = {{NULL}};
