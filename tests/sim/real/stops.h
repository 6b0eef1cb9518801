/* Scripted scenarios of the clients of a node that is stopped in order. */
#ifndef TORC_TESTS_SIM_REAL_STOPS_H
#define TORC_TESTS_SIM_REAL_STOPS_H

#include "tests/sim/real/client.h"

void stops_answer_all_writes(struct client *client);
void stops_set_up_one_node(void);
void stops_beside_stubborn_clients(struct client *client);

#endif
