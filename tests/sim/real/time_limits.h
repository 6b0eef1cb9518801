/* Scripted scenarios of how long things may take: a failover, an orderly stop, a timeout. Tests of
 * real processes check only that these end. */
#ifndef TORC_TESTS_SIM_REAL_TIME_LIMITS_H
#define TORC_TESTS_SIM_REAL_TIME_LIMITS_H

#include "tests/sim/real/client.h"

void time_limit_of_a_failover(struct client *client);
void time_limit_of_commands_on_all_nodes(struct client *client);
void time_limit_of_a_flush(struct client *client);
void time_limit_of_a_cut_off_node(struct client *client);
void time_limit_of_a_stuck_worker(struct client *client);
void time_limit_of_an_orderly_stop(struct client *client);
void time_limit_of_a_setting(struct client *client);
void time_limit_of_a_short_pause(struct client *client);
void time_limit_behind_a_script(struct client *client);
void time_limit_of_a_long_pipeline(struct client *client);

#endif
