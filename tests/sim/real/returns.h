/*
 * Scripted scenarios in which a node returns with its old keys. compared_copies.h checks each of
 * its slots.
 */
#ifndef TORC_TESTS_SIM_REAL_RETURNS_H
#define TORC_TESTS_SIM_REAL_RETURNS_H

#include "tests/sim/real/client.h"

/* The usual workloads and faults, and no copy catches up from a history. */
void returns_set_up_faults(void);

void returns_set_up(void);
void returns_set_up_files(void);
/* Keys change in every way while a node is away, and while it is refilled. With files, all nodes
 * then crash and load them. */
void returns_beside_changes(struct client *client);

#endif
