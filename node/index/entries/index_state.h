/*
 * The inside of an index. Each entry has a number, and there are several *ways* to that number:
 *
 *      names       slot, hash of the key ─┐
 *      expiries    time ──────────────────┤
 *      a field     number or point ───────┼─► entry number ──► entries ──► struct entry
 *                  term ──► postings ─────┤
 *                  vector ────────────────┘
 *
 * Internal to node/index/entries.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_INDEX_STATE_H
#define TORC_NODE_INDEX_ENTRIES_INDEX_STATE_H

#include "node/index/entries/entry.h"
#include "node/index/entries/lexicon.h"
#include "node/index/entries/numbering.h"
#include "node/index/entries/pair_tree.h"
#include "node/index/entries/tallies.h"

#define NAME_HASH_BITS 48 /* in a key of `names`, below the slot */

struct field_index {
    struct pair_tree values;      /* NUMERIC, GEO: by code */
    struct lexicon lexicon;       /* TAG, TEXT */
    struct vector_index *vectors; /* VECTOR */
    bool has_changed; /* in the last change, and so probably in the next: index_prefetch.c */
};

/* A number or point that index_settle has yet to insert. */
struct late_value {
    struct pair_tree *tree;
    struct pair pair;
};

struct index {
    const struct schema *schema;
    uint64_t seed;
    struct numbering entries;
    size_t entry_memory;    /* bytes of all struct entry */
    size_t credit;          /* of all entries */
    size_t large_count;     /* entries with many values */
    struct meter *progress; /* may be NULL */
    struct pair_tree names;
    struct pair_tree expiries; /* of the entries that have an expire_at_ms */
    struct pair_tree stale;    /* the same for stale_at_ms */
    struct pair_tree failures; /* the entries of keys that could not be indexed */
    struct tallies tallies;
    struct late_value late[PAIR_SEEKS_MAX];
    size_t late_count;
    struct field_index fields[];
};

static inline const struct entry *index_entry(const struct index *index, uint32_t number)
{
    return *numbering_place(&index->entries, number);
}

/* The key in `names`. Several names may have the same key. */
uint64_t index_name_key(const struct index *index, unsigned slot, struct bytes name);

/* Pulls into the cache what index_settle will need. In index_prefetch.c. */
void index_prefetch_late(const struct index *index);

/* NULL if the key has none. */
const struct entry *index_find_entry(const struct index *index, const struct index_key *key);

/* The keys in `names` of the slots from `first` to `last`. */
static inline struct key_range names_of_slots(unsigned first, unsigned last)
{
    return (struct key_range){(uint64_t)first << NAME_HASH_BITS,
                              (((uint64_t)last + 1) << NAME_HASH_BITS) - 1};
}

/* The keys in `expiries` or `stale` whose time has come. */
static inline struct key_range times_until(uint64_t now_ms)
{
    return (struct key_range){0, now_ms < PAIR_KEY_MAX ? now_ms : PAIR_KEY_MAX};
}

/* The counts of a scope's entries. 0 or TORC_ETOOBIG. */
int index_tally(const struct index *index, struct index_scope scope, struct meter *meter,
                struct tally *out) TORC_MUST_USE;

#endif
