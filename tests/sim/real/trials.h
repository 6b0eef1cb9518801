/*
 * Scripted scenarios in which a node turns bad (bad_nodes.h), with the default lease. Each trial is
 * a row of a table. The seed chooses the row, and whether there are three nodes or five: any
 * 84 seeds in a row have all of them.
 */
#ifndef TORC_TESTS_SIM_REAL_TRIALS_H
#define TORC_TESTS_SIM_REAL_TRIALS_H

#include "tests/sim/real/client.h"

void trials_set_up(void);
void trials_play(struct client *client);

#endif
