/*
 * Scenarios in which data may rightly be lost. Each tells ledgers.h which slots may lose writes,
 * and when. All other writes must be there, and the cluster must heal all the same.
 */
#ifndef TORC_TESTS_SIM_REAL_LOSSES_H
#define TORC_TESTS_SIM_REAL_LOSSES_H

#include "tests/sim/real/client.h"

/* Nodes crash, stop, join, change their weights and are replaced, whatever else is going wrong. A
 * slot may lose writes only when no process with an in-sync copy of it is left. */
void losses_set_up_overlapping_faults(void);
void losses_under_overlapping_faults(struct client *client);

/* For three nodes with one copy. The slots of a lost machine wait until CLUSTER FORGET. */
void losses_after_forget(struct client *client);

/* A write that was made elsewhere reaches its first primary after the slot has begun empty. */
void losses_set_up_late_write(void);
void losses_before_a_late_write(struct client *client);

/* The slots of a damaged file wait until TORC.RECOVER ACCEPT-LOSS. */
void losses_set_up_damage(void);
void losses_after_damage(struct client *client);

/* The machine loses its power, its state directory and its data files. */
void losses_lose_machine(struct host *host);
/* Sends the command, followed by the id, until that node is no member any more. */
void losses_forget(const char *command, const char *id);

#endif
