/* Memcached's items: compare-and-swap is exact, and at most one client wins a recache. */
#ifndef TORC_TESTS_SIM_REAL_ITEMS_H
#define TORC_TESTS_SIM_REAL_ITEMS_H

#include "tests/sim/real/scenario.h"

extern const struct workload items_workload;

/* A scripted scenario: a node dies while a replica lacks its last effects. */
void items_set_up(void);
void items_during_a_crash(struct client *client);

#endif
