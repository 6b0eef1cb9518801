/* Scripted scenarios of blocked clients. Most wait for so many keys that each node has several. */
#ifndef TORC_TESTS_SIM_REAL_WAITS_H
#define TORC_TESTS_SIM_REAL_WAITS_H

#include "tests/sim/real/client.h"

void waits_beside_transactions(struct client *client);
void waits_while_slots_move(struct client *client);
void waits_for_a_burst_of_jobs(struct client *client);
void waits_beside_a_stalled_waiter(struct client *client);
void waits_of_a_crowd(struct client *client);
void waits_unblocked_after_a_lost_reply(struct client *client);
void waits_ended_over_a_slow_link(struct client *client);

#endif
