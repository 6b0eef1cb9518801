/* Scripted scenarios of a node that has too much to do, and must not add to that: work is not
 * repeated in vain, queues cause no errors, and refills get their share. */
#ifndef TORC_TESTS_SIM_REAL_BUSY_NODES_H
#define TORC_TESTS_SIM_REAL_BUSY_NODES_H

#include "tests/sim/real/client.h"

void busy_set_up(void);
void busy_set_up_many_workers(void);
void busy_with_preempted_scripts(struct client *client);
void busy_with_overruns(struct client *client);
void busy_with_queues(struct client *client);
void busy_with_reset_readers(struct client *client);
void busy_with_many_helpers(struct client *client);
void busy_set_up_one_worker(void);
void busy_during_a_refill(struct client *client);

#endif
