/* The count that WAIT gives is true: see node/core/write_safety.h. */
#ifndef TORC_TESTS_SIM_REAL_WAIT_COUNTS_H
#define TORC_TESTS_SIM_REAL_WAIT_COUNTS_H

#include "tests/sim/real/client.h"

void wait_counts_set_up_acks_primary(void);
void wait_counts_set_up_acks_in_sync(void);
/* Clients write in all ways and send WAIT, while links are slow, and one node after the other dies,
 * is cut off, stops or takes slots over. So many copies as WAIT says must have the writes at once,
 * and the writes must still be there at the end. */
void wait_counts_through_failovers(struct client *client);

#endif
