/*
 * Ordinary machines, for one random run in ten. Their syncs take up to 1 s, also in the state
 * directory, or their disks have a limited bandwidth. The nodes have the default lease and time
 * limits. Such a disk is no fault: it explains no error and no lost lease, unless the clients alone
 * outrun it (log_queues.h).
 */
#ifndef TORC_TESTS_SIM_REAL_MACHINES_H
#define TORC_TESTS_SIM_REAL_MACHINES_H

#include "tests/sim/real/client.h"

#define SYNCS_OF_A_VIEW 4 /* two writes of the state file, with two syncs each */

/* For a random run. May change what the seed has chosen for `scenario`. */
void machines_choose(void);
bool machines_are_ordinary(void);
bool machines_have_slow_syncs(void);
/* Call it when the workloads have started. The disks are slow from then on. */
void machines_slow_down(struct client *client);
bool machines_have_slowed_down(void);

/* What each sync at the host takes beyond the usual time. */
uint64_t machines_sync_time(const struct host *host);
/* Converts a time that was chosen for LEASE to the lease of ordinary machines. */
uint64_t machines_stretch(uint64_t time);
/* How much later than on other machines a view may follow its reason. */
uint64_t machines_view_delay(void);

#endif
