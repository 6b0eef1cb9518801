/*
 * --sentinel: finds the master, and makes it the owner of all slots of the map. The seeds are the
 * sentinels. A deposed master still answers, and so does a sentinel that was cut off with it. So
 * the sentinel with the highest epoch counts. The functions block.
 */
#ifndef TORC_BENCH_SENTINELS_H
#define TORC_BENCH_SENTINELS_H

#include "base/attributes.h"
#include "bench/torc_bench/run.h"
#include "bench/torc_bench/topology.h"

/* Main thread: asks all sentinels, and fills `map`. 0, or with a sentence in `error`:
 * TORC_ECONNECT, TORC_EREPLY, TORC_ENOMEM, TORC_ETOOBIG. */
int sentinels_fetch_map(struct run *run, struct slot_map *map,
                        char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;
/* Main thread: asks one sentinel, the next one at each turn. True if it names another master than
 * the map has. */
bool sentinels_name_other_master(struct run *run, uint64_t turn);
/* A worker, after the measured part: waits until the main thread has found the master anew. False
 * if it finds none within ten seconds. */
bool sentinels_await_master(struct run *run);

#endif
