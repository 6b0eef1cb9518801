/* Transactions over slots beside a node that is frozen, but still has its lease. */
#ifndef TORC_TESTS_SIM_REAL_SILENCES_H
#define TORC_TESTS_SIM_REAL_SILENCES_H

#include "tests/sim/real/client.h"

void silences_set_up(void);
/* A transaction that needs the frozen node holds up the writers of its other slot only once. */
void silences_free_other_slots(struct client *client);
/* A transaction that only reads waits for the writes of its keys, and for no others. */
void silences_hold_up_only_needed_reads(struct client *client);

#endif
