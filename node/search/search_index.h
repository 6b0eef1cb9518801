/*
 * One search index at this node: the definition, the entries, and the changes that the entries
 * lack. catalog.h creates and finds indexes, and catch_up.h locks them for a query.
 *
 *      marks ──► feed ──► entries ◄── queries
 *   search.lock  `lock`              `readers`
 */
#ifndef TORC_NODE_SEARCH_SEARCH_INDEX_H
#define TORC_NODE_SEARCH_SEARCH_INDEX_H

#include "base/buf.h"
#include "base/chains.h"
#include "node/index/entries/index.h"
#include "node/index/schema/document.h"
#include "node/os/spinlock.h"
#include "node/search/prefix_table.h"
#include "ring/slot_set.h"

struct mark;
struct mark_trace;
struct search;

enum mark_queue {
    MARKS_DELETED, /* keys of primary slots that were deleted; eviction may be waiting for these */
    MARKS_PRIMARY, /* other keys of primary slots */
    MARKS_COPIED,  /* keys of replicas, for which a query need not wait */
    STAMP_QUEUES
};

/* The keys and slots that must be indexed again: see marks.h. */
struct marks {
    struct mark *queues[STAMP_QUEUES]; /* each by number, so the oldest mark first */
    size_t counts[STAMP_QUEUES];
    struct chains by_key;
    size_t bytes;
    uint64_t next_number;
    struct slot_set copied_slots; /* with a mark in MARKS_COPIED, since that queue was empty */
    struct slot_set slots;        /* marked as a whole */
    unsigned slot_count;
    size_t count_max; /* with more marks, a queue of primary slots is crowded */
    bool is_crowded[STAMP_QUEUES];
    struct mark_trace *traces;
};

enum rebuild_stage {
    REBUILD_NONE,
    REBUILD_CLEARING, /* the slot's old entries are being removed */
    REBUILD_SCANNING, /* the slot's keys are being collected, and indexed */
    REBUILD_ENDING,   /* the last collected keys are being indexed */
};

/* The slot whose entries are being replaced. */
struct index_rebuild {
    enum rebuild_stage stage;
    uint16_t slot;
    uint64_t cursor;  /* of keyspace_scan */
    struct buf found; /* keys that the scan has collected; bytes32 each */
    size_t awaited;   /* bytes for the first of them, for which keys are being evicted */
};

/* The wait of large keys for memory: see index_room_may_read. Monotonic clock; zeroed = none. */
struct read_wait {
    uint64_t since_ms;
    uint64_t forget_at_ms; /* unless another key lacks memory before then */
};

struct search_index {
    /* constant */
    struct search *search;
    const struct schema *schema;
    uint64_t version;      /* a hash of the definition, and so equal at all nodes */
    struct buf setting;    /* the name of the definition's setting */
    bool has_graph;        /* a field has HNSW, so only helpers change the entries */
    struct index *entries; /* read them only after search_index_enter */
    struct index_prefixes prefixes;
    struct digest_key digest_key;
    size_t bare_size; /* bytes that the definition costs, whatever keys there are */

    /* The feed changes `entries` and what follows while it holds the lock and there are no readers.
     * A query holds the lock only to check the marks, and to count itself among the readers. */
    struct spinlock lock;
    struct index_rebuild rebuild;
    struct read_wait read_wait;
    struct index_compaction compaction;
    bool keys_go_first;         /* in this step of the feed */
    size_t accounted, excess;   /* bytes: see index_room.h */
    _Atomic bool is_refused;    /* a key has found no room; the next query clears this */
    _Atomic bool is_compacting; /* worker 0 sets it, and the feed clears it */
    _Atomic unsigned readers;
    _Atomic unsigned waiting;                      /* queries that wait on helpers */
    _Atomic size_t memory, entry_count;            /* of `entries`; any thread may read them */
    _Atomic size_t primary_keys, primary_failures; /* likewise, but only as of feed_count_primary */
    _Atomic bool wants_count;                      /* the feed is to call that after its step */

    /* search.lock */
    struct marks marks;
    unsigned references;
    bool is_due;
    struct search_index *next, *previous;         /* in search.observed or search.unused */
    struct search_index *next_due, *previous_due; /* in search.due */
};

#endif
