/*
 * Clients and streams that move between workers. Work takes no simulated time, so the workers' CPU
 * clocks are made up. In most runs of the workloads the decisions are made up too, and change in
 * each round. A script that plays by itself gets no moves, unless it is one of these.
 */
#ifndef TORC_TESTS_SIM_REAL_BALANCING_H
#define TORC_TESTS_SIM_REAL_BALANCING_H

#include "tests/sim/real/client.h"

/* Before a run of the workloads. */
void balancing_choose(void);

void balancing_set_up(void);
void balancing_set_up_copies_everywhere(void);
/* Pipelines, large values, kills and redirected invalidations, while everything keeps moving. */
void balancing_moves_everything(struct client *client);
void balancing_beside_a_full_replica(struct client *client);
/* All workers write the same few keys at once. */
void balancing_shares_streams(struct client *client);
/* Requests that cost only their slot's node: the clients' node must spread them, and gather again.
 */
void balancing_follows_a_peer(struct client *client);

#endif
