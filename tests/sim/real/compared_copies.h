/*
 * In every run, a copy that has kept old keys must equal its source at the end of its refill. So
 * must a copy that was found equal by its position. Here are also the planted faults of compared
 * refills (replication/copy_compare.h).
 */
#ifndef TORC_TESTS_SIM_REAL_COMPARED_COPIES_H
#define TORC_TESTS_SIM_REAL_COMPARED_COPIES_H

#include <stdint.h>

/* For this run: no copy catches up from a history, and this share of the answers gets lost. The
 * same share of the ends has a wrong number of keys. */
void compared_copies_force(double lost_answers);
/* How many compared refills have been checked. */
unsigned compared_copies_count(void);

/* What other nodes have sent to new primaries of a slot. */
struct fetch_counts {
    unsigned begun, ended;
    uint64_t bytes;
};
struct fetch_counts compared_copies_fetches(uint16_t slot);

#endif
