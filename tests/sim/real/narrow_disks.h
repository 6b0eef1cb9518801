/*
 * Scenarios in which a node gets its slots faster than its disk can write them. The refill must
 * wait for that disk, unless waiting cannot help. The writes of clients must not wait.
 */
#ifndef TORC_TESTS_SIM_REAL_NARROW_DISKS_H
#define TORC_TESTS_SIM_REAL_NARROW_DISKS_H

#include "tests/sim/real/client.h"

void narrow_disks_set_up_arrival(void);
/* Six seeds in a row have a restart, a return with old keys and a join, each with many slots and
 * with one. */
void narrow_disks_pace_a_refill(struct client *client);
void narrow_disks_set_up(void);
/* The receiver cannot reach one node, and so lacks the cluster's settings during the refill. */
void narrow_disks_pace_without_settings(struct client *client);
/* Three seeds in a row have a disk that fails, one that hangs, and one that clients outrun. */
void narrow_disks_hold_up_no_refill(struct client *client);

#endif
