/* Many short-lived clients, for one random run in ten. */
#ifndef TORC_TESTS_SIM_REAL_VISITORS_H
#define TORC_TESTS_SIM_REAL_VISITORS_H

#include "tests/sim/real/scenario.h"

extern const struct workload visitors_workload;

/* For a random run. */
void visitors_choose(void);
bool visitors_are_chosen(void);

#endif
