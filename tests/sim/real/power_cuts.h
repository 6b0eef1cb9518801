/* Power cuts after which a node cannot load all its slots, and gives way to the other nodes. */
#ifndef TORC_TESTS_SIM_REAL_POWER_CUTS_H
#define TORC_TESTS_SIM_REAL_POWER_CUTS_H

#include "tests/sim/real/client.h"

/* One owner of a large, busy slot has lost its files, has older ones, or had a disk that hung.
 * Other nodes may start late. The other nodes must serve long before that owner has its share. */
void power_cuts_set_up(void);
void power_cuts_beside_a_large_slot(struct client *client);

/* The node that gives way has saved writes that the new primary lacks. */
void power_cuts_set_up_two_zones(void);
void power_cuts_with_a_longer_marked_copy(struct client *client);

#endif
