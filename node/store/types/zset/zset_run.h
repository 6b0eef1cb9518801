/*
 * The packed run of a small sorted set: its entries by rank, each one value of the run. A score
 * that is an integer, or an integer divided by 10, 100 or 1000, is stored as that integer in as few
 * bytes as possible (1 to 6). Any other score is the 8 bytes of the double. Searches go through all
 * entries: there are at most 128. Internal to the store.
 *
 *      value    head                                  score     member
 *               size of the score, scale in bit 4-5   1 to 8    up to 64
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_RUN_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_RUN_H

#include "node/store/types/small.h"
#include "node/store/types/zset/zset.h"

/* The largest size of an entry, and of a whole run. */
#define ZSET_VALUE_SIZE_MAX (1 + sizeof(double) + SMALL_MEMBER_SIZE_MAX)
#define ZSET_PAIR_SIZE_MAX (ZSET_VALUE_SIZE_MAX + 2)
#define ZSET_RUN_SIZE_MAX (SMALL_MEMBERS_MAX * ZSET_PAIR_SIZE_MAX)

static_assert(ZSET_VALUE_SIZE_MAX <= PACKED_SHORT_MAX, "an entry's size is one byte");

/* An entry in a run. */
struct zset_pair {
    struct bytes score; /* with its head */
    struct bytes member;
};

/* A place in a run. */
struct zset_spot {
    uint32_t offset;
    size_t rank;
    double score; /* of the entry there */
};

/* Converts a score from its form in a run, or from the 8 bytes that it has in a large set. */
double zset_score_unpack(struct bytes packed);
/* Writes an entry, which takes at most ZSET_PAIR_SIZE_MAX bytes. Returns where the next one
 * goes. */
char *zset_pair_write(char *at, struct zset_entry entry);
/* Reads the entry at `at`. Returns where the next one begins. */
const char *zset_pair_read(const char *at, struct zset_pair *pair);
/* Reads the entry that ends at `end`. Returns where it begins. */
const char *zset_pair_read_back(const char *end, struct zset_pair *pair);
static inline struct zset_entry zset_pair_entry(const struct zset_pair *pair)
{
    return (struct zset_entry){pair->member, zset_score_unpack(pair->score)};
}

/* False if the member is absent. */
bool zset_run_find(const struct packed *run, struct bytes member, struct zset_spot *spot);
/* The place of a bound. */
struct zset_spot zset_run_seek(const struct packed *run, const struct zset_bound *bound);
/* Inserts a new member at its right place. The run must have room for ZSET_PAIR_SIZE_MAX bytes. */
void zset_run_insert(struct packed *run, struct zset_entry entry);
/* Removes the entry at that offset. */
void zset_run_remove(struct packed *run, uint32_t offset);

#endif
