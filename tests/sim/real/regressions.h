/* Scenarios of scripted.h that belong to no feature's own file. */
#ifndef TORC_TESTS_SIM_REAL_REGRESSIONS_H
#define TORC_TESTS_SIM_REAL_REGRESSIONS_H

#include "tests/sim/real/client.h"

void scripts_beside_long_commands(struct client *client);
void pop_at_a_node_that_was_deposed(struct client *client);
void time_out_beside_a_lost_pop(struct client *client);
void lose_responses(struct client *client);
void lose_a_large_reply(struct client *client);
void refuse_a_second_attempt(struct client *client);
void skip_before_a_sync(struct client *client);
void fail_a_disk_under_a_script(struct client *client);
void fail_syncs_at_a_start(struct client *client);
void lose_the_home_slot(struct client *client);
void many_keys_under_faults(struct client *client);
void scan_during_a_restart(struct client *client);
void lose_a_write(struct client *client);
void count_keys_during_hand_overs(struct client *client);
void publish_and_hang_up(struct client *client);
void catch_up_after_a_pause(struct client *client);

#endif
