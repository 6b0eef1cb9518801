/* Scripted scenarios of a node that is stopped in order: of its clients, and of its last copies. */
#ifndef TORC_TESTS_SIM_REAL_STOPS_H
#define TORC_TESTS_SIM_REAL_STOPS_H

#include "tests/sim/real/client.h"

void stops_answer_all_writes(struct client *client);
void stops_set_up_one_node(void);
void stops_beside_stubborn_clients(struct client *client);
void stops_set_up_slow_moves(void);
void stops_finish_a_long_move(struct client *client);
void stops_give_up_a_stalled_move(struct client *client);

#endif
