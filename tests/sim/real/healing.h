/* When the faults have ended, the cluster must become whole by itself. */
#ifndef TORC_TESTS_SIM_REAL_HEALING_H
#define TORC_TESTS_SIM_REAL_HEALING_H

#include "tests/sim/real/client.h"
#include "tests/sim/real/machines.h"

/* How long each step of the healing may take. */
#define HEALING_STEP_LIMIT machines_stretch(15 * SECOND)

/* Waits until every node says that all nodes are up and all slots are served. */
void healing_await(struct client *client);
/* The same, but only for so long. */
bool healing_succeeds(struct client *client, uint64_t time);
/* Waits until no node has a request. A write may be executed long after its client gave up. */
void healing_await_requests(struct client *client);
/* Checks that no slot is left locked, and that the digests of all copies are equal. */
void healing_check(struct client *client);

#endif
