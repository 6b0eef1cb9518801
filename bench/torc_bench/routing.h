/*
 * What direct mode must learn from the servers: who owns which slot, and which words of a --command
 * are keys. Main thread only; the functions block.
 */
#ifndef TORC_BENCH_ROUTING_H
#define TORC_BENCH_ROUTING_H

#include "base/attributes.h"
#include "bench/torc_bench/run.h"
#include "bench/torc_bench/topology.h"

/* Fills `map` from the first server that answers. 0, or TORC_ECONNECT with a sentence about the
 * last server in `error`. */
int routing_fetch_map(const struct run *run, struct slot_map *map,
                      char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;
/* Sets the routing word of each entry of run->mix. 0, or with a sentence in `error`: TORC_EINVAL
 * (the keys of an entry are in different slots), TORC_ECONNECT, TORC_ENOMEM. */
int routing_find_keys(struct run *run, char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

#endif
