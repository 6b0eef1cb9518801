/*
 * Compression in the simulator. In a quarter of the random runs, the nodes compress every value
 * that can be, so that all checkers see whether anything shows. The scripted scenarios (scripted.h)
 * use
 * --compress auto.
 */
#ifndef TORC_TESTS_SIM_REAL_COMPRESSION_H
#define TORC_TESTS_SIM_REAL_COMPRESSION_H

#include "tests/sim/real/scenario.h"

void compression_force_in_all_runs(void);
/* Decides it for this run. A run with --memory keeps its values plain, so that its nodes fill. */
bool compression_is_forced(bool is_random_run);

void compression_set_up(void);
void compression_of_a_full_cache(struct client *client);
void compression_at_a_lower_limit(struct client *client);

void compression_set_up_kills(void);
void compression_through_kills(struct client *client);

void compression_set_up_change(void);
void compression_in_a_ring_change(struct client *client);

#endif
