/* Scripted scenarios for EXECs over slots that travel as one: see node/transactions/merge/. */
#ifndef TORC_TESTS_SIM_REAL_MERGES_H
#define TORC_TESTS_SIM_REAL_MERGES_H

#include "tests/sim/real/client.h"

void merges_set_up(void);
/* No node loses its lease for being frozen or far away. */
void merges_set_up_long_leases(void);

/* These check strict serializability, and the order on each connection. */
void merges_on_a_hot_key(struct client *client);
void merges_with_lost_replies(struct client *client);
void merges_beside_key_groups(struct client *client);
void merges_during_a_crash(struct client *client);

/* These check the limits of waiting. */
void merges_beside_a_stuck_member(struct client *client);
void merges_on_slow_links(struct client *client);

#endif
