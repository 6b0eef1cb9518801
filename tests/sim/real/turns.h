/* Scripted scenarios of fairness: which waiting client gets a value, and whether other clients are
 * served beside long work. With real processes, the scheduler would decide the outcome. */
#ifndef TORC_TESTS_SIM_REAL_TURNS_H
#define TORC_TESTS_SIM_REAL_TURNS_H

#include "tests/sim/real/client.h"

/* Three nodes with one worker each and no fault, so that a worker that stalls stops its node. */
void turns_set_up(void);
void turns_set_up_one_copy(void);
void turns_set_up_five_nodes(void);
void turns_set_up_many_workers(void);

void turns_of_list_waiters(struct client *client);
void turns_of_group_readers(struct client *client);
void turns_after_a_hand_over(struct client *client);
void turns_at_a_busy_node(struct client *client);
void turns_beside_long_commands(struct client *client);
void turns_behind_a_long_command(struct client *client);
void turns_behind_a_held_write(struct client *client);
void turns_of_refills_beside_a_transaction(struct client *client);
void turns_on_hot_keys(struct client *client);
void turns_on_overlapping_keys(struct client *client);
void turns_at_a_release(struct client *client);

#endif
