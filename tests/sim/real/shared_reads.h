/* Scripted scenarios of equal reads that share one forwarded request: each sees every write that
 * was answered before it began, its own client's earlier writes, and never goes back in time. */
#ifndef TORC_TESTS_SIM_REAL_SHARED_READS_H
#define TORC_TESTS_SIM_REAL_SHARED_READS_H

#include "tests/sim/real/client.h"

void shared_reads_set_up(void);
void shared_reads_of_a_hot_key(struct client *client);

#endif
