/* Scripted scenarios of clients beside transactions that have locked their slots. */
#ifndef TORC_TESTS_SIM_REAL_LOCKS_H
#define TORC_TESTS_SIM_REAL_LOCKS_H

#include "tests/sim/real/client.h"

/* Starts a client whose scripts keep keys from expiring, and one that looks at those keys. */
void locks_add_rescuers(void);

/* A reader sees a key expire while a script that will keep it alive has the slot. */
void read_before_a_script_writes(struct client *client);
/* Transactions follow each other on the same keys without a gap. Writes, commands on all keys and
 * refills get their turn. */
void write_between_transactions(struct client *client);

#endif
