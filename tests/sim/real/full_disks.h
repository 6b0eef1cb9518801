/*
 * Scenarios in which several disks fill, fail or hang together. Reads must go on, every request
 * must end, the nodes must heal by themselves, and no acknowledged write may be lost.
 */
#ifndef TORC_TESTS_SIM_REAL_FULL_DISKS_H
#define TORC_TESTS_SIM_REAL_FULL_DISKS_H

#include "tests/sim/real/client.h"

/* A fault of the random runs: two disks or more misbehave for the same time. `is_alone`: the
 * cluster is whole and no other fault begins meanwhile, so reads are checked too. */
void full_disks_happen(bool is_alone);

void full_disks_set_up_always(void);
void full_disks_of_other_programs(struct client *client);
void full_disks_that_break(struct client *client);
void full_disks_fail_once(struct client *client);
void full_disks_set_up_logs(void);
void full_disks_of_too_many_keys(struct client *client);
void full_disks_of_overwrites(struct client *client);
void full_disks_set_up_any_mode(void);
void full_disks_that_save_nothing(struct client *client);
void full_disks_hang_under_waiters(struct client *client);
void full_disks_set_up_snapshots(void);
void full_disks_set_up_cuts(void);
void full_disks_of_a_snapshot(struct client *client);

#endif
