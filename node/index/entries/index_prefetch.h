/*
 * Pulls into the CPU's cache what putting or removing some keys will need. In a large index a
 * change waits for some ten cache misses, one after the other. Here the misses of all keys overlap.
 * It changes nothing in the index. Pure; the caller guards the index as for a search.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_INDEX_PREFETCH_H
#define TORC_NODE_INDEX_ENTRIES_INDEX_PREFETCH_H

#include "node/index/entries/index.h"

#define INDEX_PREFETCH_MAX 32u /* keys; what more keys need would not stay in the cache */

/* Looks only at the keys' slots and names, and may set their hints. */
void index_prefetch(const struct index *index, struct index_key *keys, size_t count);

#endif
