/*
 * Clients that attach request IDs with TORC.ONCE, and send a write again: because they have dropped
 * the connection, or as if they had. ledgers.h checks that each write is applied once. The workload
 * is declared in scenario.h.
 */
#ifndef TORC_TESTS_SIM_REAL_ONCE_H
#define TORC_TESTS_SIM_REAL_ONCE_H

#include "tests/sim/real/client.h"

/* Scripted, with or without faults: key groups change between the attempts of a write. */
void once_set_up_groups(void);
void once_beside_groups(struct client *client);
/* For three nodes. */
void once_overtaken_by_a_retry(struct client *client);
void once_delayed_past_two_moves(struct client *client);
void once_delayed_on_its_way(struct client *client);
/* Slots forget the IDs that their senders have settled in other slots. Each write is sent again
 * after failovers, refills and a restart from the files. */
void once_set_up_settled_elsewhere(void);
void once_settled_elsewhere(struct client *client);

#endif
