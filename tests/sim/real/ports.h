/*
 * Clients that choose their node: cluster-aware clients follow MOVED on the direct port, and
 * Sentinel clients ask for the master and follow +switch-master. Both write to ledgers.h. Their
 * workloads are declared in scenario.h, and these are their scripted scenarios.
 */
#ifndef TORC_TESTS_SIM_REAL_PORTS_H
#define TORC_TESTS_SIM_REAL_PORTS_H

#include "tests/sim/real/client.h"

/* For three nodes and no fault. */
void ports_redirect_during_hand_overs(struct client *client);
void ports_pipeline_during_hand_overs(struct client *client);
void ports_overlap_hand_overs(struct client *client);
void ports_redirect_beside_a_busy_copy(struct client *client);

void ports_set_up_sentinels(void);
void ports_cut_off_the_master(struct client *client);

#endif
