/*
 * Flash in the simulator. In a part of the random runs, most nodes have a tiny flash file and move
 * every string to it, so that all checkers see whether anything shows. flash_faults.h has the
 * scripted scenarios.
 */
#ifndef TORC_TESTS_SIM_REAL_FLASH_H
#define TORC_TESTS_SIM_REAL_FLASH_H

#include "tests/sim/real/scenario.h"

#define FLASH_OPTIONS " --flash-dir /flash --flash-size 4mb"

/* Its clients edit, copy and move strings, and know what each must be. */
extern const struct workload flash_workload;

void flash_force_in_all_runs(void);
/* Decides whether this run has flash, unless its script has. It cannot with --persist. A run with
 * --memory has flash only with a mixed cache: see mixed_cache.h. */
void flash_choose(bool is_random_run);
/* Decides it for a node that starts. */
bool flash_is_given(void);

#endif
