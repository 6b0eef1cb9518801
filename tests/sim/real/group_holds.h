/*
 * Scripted scenarios that time a change of the key groups. It may hold its keys only for as long as
 * moving them takes, whatever the disks do, and it holds none if it cannot succeed.
 */
#ifndef TORC_TESTS_SIM_REAL_GROUP_HOLDS_H
#define TORC_TESTS_SIM_REAL_GROUP_HOLDS_H

#include "tests/sim/real/client.h"

void group_holds_set_up_disks(void);
void group_holds_beside_bad_disks(struct client *client);
void group_holds_before_an_outage(struct client *client);

void group_holds_set_up_snapshots(void);
void group_holds_beside_a_snapshot(struct client *client);

/* For three nodes with three copies. */
void group_holds_nothing_if_refused(struct client *client);
void group_holds_until_a_replica_dies(struct client *client);

void group_holds_set_up_long_leases(void);
void group_holds_a_script_twice(struct client *client);

#endif
