/* Memcached's items: compare-and-swap is exact, and at most one client wins a recache. */
#ifndef TORC_TESTS_SIM_REAL_ITEMS_H
#define TORC_TESTS_SIM_REAL_ITEMS_H

#include "tests/sim/real/scenario.h"

extern const struct workload items_workload;

/* A scripted scenario: a node dies while a replica lacks its last effects. */
void items_set_up(void);
void items_during_a_crash(struct client *client);
/* Another one: a flush_all with a delay meets a slot that a script holds. */
void items_set_up_port(void);
void items_flush_beside_a_script(struct client *client);

#endif
