/*
 * Ordinary events on disks whose syncs take 300 ms or 1 s, with the default lease and time limits.
 * The seed chooses the event and the cluster: any 192 seeds in a row have each event with three and
 * five nodes, both delays, with and without `everysec`, and with all nodes or one node slow.
 */
#ifndef TORC_TESTS_SIM_REAL_SLOW_DISKS_H
#define TORC_TESTS_SIM_REAL_SLOW_DISKS_H

#include "tests/sim/real/scenario.h"

void slow_disks_set_up(void);
void slow_disks_play(struct client *client);

/* All nodes lose power as soon as a change of the settings is answered. The change must be there
 * afterwards. */
void slow_disks_set_up_power_cut(void);
void slow_disks_before_a_power_cut(struct client *client);

#endif
