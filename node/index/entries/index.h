/*
 * The index of one definition at one node: it finds the keys that match a query. It has an *entry*
 * for each key of all the node's copies, primaries and replicas alike. A search names the slots
 * whose entries count.
 *
 * Pure. The caller guards an index with a lock: one thread changes it, or any number of threads
 * call the functions that take it as const. A change takes logarithmic time for each value of the
 * key, and never rebuilds or copies a large structure.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_INDEX_H
#define TORC_NODE_INDEX_ENTRIES_INDEX_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/meter.h"
#include "node/index/entries/hits.h"
#include "node/index/entries/statistics.h"
#include "ring/slot_set.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct document;
struct index;
struct query;
struct schema;

/* Borrows the schema until the index is destroyed. `seed` is for graphs of vectors. NULL if there
 * is no memory. */
struct index *index_create(const struct schema *schema, uint64_t seed);
void index_destroy(struct index *index); /* NULL is allowed */
/* Removes at most `most` entries, so that a large index can be freed in steps. Do not put
 * or search afterwards. False if no entry is
 * left. */
bool index_clear_some(struct index *index, size_t most);

/* Bytes allocated, without the schema. Takes a few steps for each field. */
size_t index_memory(const struct index *index);
/* Entries of all slots, also expired entries and those of keys that could not be indexed. */
size_t index_count(const struct index *index);
/* Keys of these slots that are indexed, and that could not be; expired ones too. It looks at no
 * entry. */
struct index_keys {
    size_t indexed, failed;
};
struct index_keys index_count_keys(const struct index *index, const struct slot_set *slots);

/* The sum of the entries' credits: see struct index_key. */
size_t index_credit(const struct index *index);
/* True if an entry has so many values that removing it may take milliseconds. */
bool index_has_large_entries(const struct index *index);

/* ---- changing ---- */

/* Changes spend their steps from `meter` from now on, to show their progress. A refusal does not
 * stop them. Borrowed until the next call; may be NULL. */
void index_show_progress(struct index *index, struct meter *meter);
/* Makes all vector fields FLAT, in constant time. */
void index_abandon_graphs(struct index *index);

struct index_key {
    unsigned slot;
    struct bytes name;
    uint64_t expire_at_ms; /* when the key expires; 0 = never */
    uint64_t stale_at_ms;  /* when the first of its indexed hash fields expires; 0 = never */
    uint32_t credit;       /* the index only adds these up */
    uint32_t hint;         /* where the entry may be; 0 = unknown. A wrong hint only costs time */
};

/* Sets is_unchanged in the fields that the key's entry has already, by their digests, and sets the
 * key's hint. Returns how many fields are left to analyze. The index must then not change until the
 * document is put. */
unsigned index_compare(const struct index *index, struct index_key *key, struct document *document);

/* About the most bytes by which index_put would let the index grow. It looks up every word. */
size_t index_growth(const struct index *index, const struct index_key *key,
                    const struct document *document);
/* At least as many, in constant time. */
size_t index_growth_bound(const struct index_key *key, const struct document *document);

/* Adds the key's entry, or replaces it. The document has been analyzed, and is borrowed until
 * return. If the analysis has failed, the entry only records the reason and is never a hit. An
 * unchanged field is only copied: its words are not looked up, and its vectors stay in their graph.
 * 0, or TORC_ENOMEM: the key then has no entry. */
int index_put(struct index *index, const struct index_key *key,
              const struct document *document) TORC_MUST_USE;
/* An index keeps some new numbers and points aside, and inserts them here, so that their cache
 * misses overlap. Call this between index_put and a search, until it returns true. False: there was
 * no memory, and a key of *lost_slot has lost its entry. */
bool index_settle(struct index *index, unsigned *lost_slot) TORC_MUST_USE;
/* Frees the key's entry. False if the key has none. */
bool index_remove(struct index *index, unsigned slot, struct bytes name);
/* Removes at most `most` entries of a slot. False if the slot has no entry left. */
bool index_clear_slot_some(struct index *index, unsigned slot, size_t most);
bool index_has_slot(const struct index *index, unsigned slot); /* in constant time */

/* Must not change the index. The name is borrowed until return. */
typedef void index_visitor(void *context, unsigned slot, struct bytes name);

/* Visits at most `most` entries whose stale_at_ms has come, the oldest first, and returns how many.
 * Those keys must be put again before a search. */
size_t index_scan_stale(const struct index *index, uint64_t now_ms, size_t most,
                        index_visitor *visit, void *context);

/* Where index_compact goes on. Zeroed = at the start. */
struct index_compaction {
    size_t part;
    uint64_t key;
    uint32_t number;
};

/* Moves a few blocks out of nearly empty pages, and adds their number to *moved. The index may
 * change between the calls. False at the end of the index. */
bool index_compact(struct index *index, struct index_compaction *at, size_t *moved);

/* ---- searching: each function returns 0, TORC_ENOMEM, or TORC_ETOOBIG if `meter` stops it ---- */

/* The entries that count: those of these slots that have not expired by that time. */
struct index_scope {
    const struct slot_set *slots;
    uint64_t now_ms;
    /* For index_search with a limit above 0. Unless share_count is 0, the keys are divided into so
     * many shares by their hashes, and only one share counts. */
    uint32_t share, share_count;
};

#define INDEX_ALL_HITS SIZE_MAX

struct index_search {
    const struct query *query; /* parsed with the index's schema */
    struct index_scope scope;
    struct hit_order order;
    size_t limit; /* the first so many hits in that order; 0 = only count; or INDEX_ALL_HITS */
    /* The sum over all nodes. NULL: words add nothing, and a hit has its document's own score. */
    const struct word_statistics *statistics;
    struct meter *meter;
};

/* Fills `out`, which the caller frees with hits_deinit, also after a failure. The hits are not
 * sorted: the merge does that. TORC_ECORRUPT if the statistics are those of another query.
 *
 * A query with a KNN clause gives its k nearest matches, by distance and then by key, whatever
 * `limit` and `order` are. The caller takes the k nearest of all nodes, and then sorts them:
 * `order` only chooses the hits' sort values. */
int index_search(const struct index *index, const struct index_search *search,
                 struct hits *out) TORC_MUST_USE;

/* Counts this node's share of the statistics, which are of use if the query ranks_by_text. The
 * caller frees `out` with word_statistics_deinit, also after a failure. */
int index_count_words(const struct index *index, const struct query *query,
                      struct index_scope scope, struct meter *meter,
                      struct word_statistics *out) TORC_MUST_USE;

/* Appends each distinct value of a TAG field with write_bytes32, in bytewise order. `field` is a
 * position in the schema. */
int index_tag_values(const struct index *index, size_t field, struct index_scope scope,
                     struct meter *meter, struct buf *out) TORC_MUST_USE;

/* The figures of a scope. They can be added up over nodes. */
struct index_counts {
    uint64_t documents; /* keys that a search can find */
    uint64_t records;   /* their tags, numbers, points, vectors and distinct words */
    uint64_t failures;  /* keys that could not be indexed */
    /* Of the failures, the bytewise first key and its reason. Borrowed until the index changes. */
    struct bytes failed_key, failure;
};

int index_count_scope(const struct index *index, struct index_scope scope, struct meter *meter,
                      struct index_counts *out) TORC_MUST_USE;

/* The figures of this node's index, over all slots. */
struct index_sizes {
    size_t words;         /* distinct */
    size_t entry_memory;  /* keys, their values, and the tables that find them */
    size_t value_memory;  /* from tags, words, numbers and points to entries */
    size_t vector_memory; /* these three add up to index_memory */
};

struct index_sizes index_sizes(const struct index *index);

#endif
