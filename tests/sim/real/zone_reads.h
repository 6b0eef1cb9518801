/* Reads at a replica in the client's zone, for scripted.h: see node/requests/machine/zone_read.h.
 */
#ifndef TORC_TESTS_SIM_REAL_ZONE_READS_H
#define TORC_TESTS_SIM_REAL_ZONE_READS_H

#include "tests/sim/real/client.h"

void zone_reads_set_up(void);
void zone_reads_set_up_long_lease(void);
void zone_reads_set_up_faults(void);
void zone_reads_keep_order(struct client *client);
void zone_reads_leave_a_silent_replica(struct client *client);

#endif
