/*
 * Finds out which seeds are nodes of a topology, whether these are up or down. A seed and a node
 * may name one machine in different ways, so it compares their addresses too. It looks up one host
 * name at a time, and never waits. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_LISTED_SEEDS_H
#define TORC_CLIENT_ENGINE_LISTED_SEEDS_H

#include "client/engine/resolver.h"
#include "client/rules/options.h"
#include "client/rules/topology.h"

/* Zeroed = the search has not begun. */
struct listed_seeds {
    uint64_t found;                        /* a set of seeds: see rules/seed_choice.h */
    size_t seed_index;                     /* of the next seed to be looked up */
    size_t host_index;                     /* of the next host of the topology, after the seeds */
    struct resolution *resolution;         /* owned; the lookup that is under way, or NULL */
    struct addrinfo *addresses[SEEDS_MAX]; /* owned; of each seed, or NULL */
};

/* Adds to listed->found those of the `wanted` seeds that it can find without waiting. Call it again
 * with the same topology after a lookup has written to event_fd. A name that cannot be resolved is
 * only compared as text. */
void listed_seeds_search(struct listed_seeds *listed, const struct client_options *options,
                         const struct topology *topology, uint64_t wanted, int event_fd);
/* Ends the search, and leaves the struct zeroed. */
void listed_seeds_deinit(struct listed_seeds *listed);
/* In the child of a fork, which lacks the lookup's thread. listed_seeds_deinit frees the rest. */
void listed_seeds_abandon(struct listed_seeds *listed);

#endif
