/*
 * This node's part of an export: the slots that it leads, as they were at a cut
 * (replication/cut.h), as records of an RDB file. One at a time. Any thread. Why it is one moment:
 * docs/internals/proof.md.
 *
 *      snapshot_begin ──► the counter reaches the cut ──► snapshot_read ... ──► done, or failed
 *
 *      a slot passes the cut ─┬─► a key is about to change ─┬─► queue ──► the reader
 *                             └─► the reader's scan ────────┘
 *
 * It fails rather than delay a client or cost it a key: for lack of memory, and if a slot leaves
 * before it is saved.
 */
#ifndef TORC_NODE_REPLICAS_SNAPSHOT_H
#define TORC_NODE_REPLICAS_SNAPSHOT_H

#include "node/core/answer.h"
#include "node/core/worker.h"
#include "node/store/rdb/rdb_record.h"

#define SNAPSHOT_IDLE_MS 10000 /* without a read: the reader is taken for dead */

struct call;

/* 0 or TORC_ENOMEM. */
int snapshot_create(struct node *node) TORC_MUST_USE;
/* Before the stores are destroyed. */
void snapshot_destroy(struct node *node);

/* ---- for the reader ---- */

struct snapshot_terms {
    uint64_t id; /* not 0 */
    uint64_t cut;
    uint64_t epoch;  /* of the view that says which slots belong to it */
    uint64_t reader; /* the node that collects it: its index in that view */
    enum rdb_family family;
};
/* NULL, or why it cannot begin now. */
const char *snapshot_begin(struct node *node, const struct snapshot_terms *terms) TORC_MUST_USE;

/* The numbers travel between nodes. */
enum snapshot_progress {
    SNAPSHOT_MORE = 0,
    SNAPSHOT_WITHIN_RECORD = 1, /* the next bytes must follow these directly */
    SNAPSHOT_DONE = 2,
    SNAPSHOT_FAILED = 3,
};
struct snapshot_read {
    uint64_t id;
    uint64_t offset; /* bytes that the reader has got so far */
    size_t size_max; /* 0 only says that the reader is alive */
    struct buf bytes;
    const char *error; /* with SNAPSHOT_FAILED; static */
};
/* Passes the cut, scans on for a moment, and appends records to read->bytes. They are committed
 * once *answer may leave. */
enum snapshot_progress snapshot_read(struct worker *worker, struct snapshot_read *read,
                                     struct answer *answer);
void snapshot_end(struct node *node, uint64_t id);
/* One worker, regularly: ends a snapshot that cannot go on, and frees what it has left. */
void snapshot_tick(struct node *node, uint64_t now_ms);

/* ---- for whoever changes keys; the slot's lock is held ---- */

static inline bool snapshot_is_on(const struct node *node)
{
    return TORC_UNLIKELY(atomic_load(&node->snapshot_cut) != 0);
}

/* Call it once before changes that belong together: a command, an eviction. If the counter has
 * reached the cut, the slot passes it now, unless a transaction has written in it. */
void snapshot_before_changes(const struct worker *thread, struct slot *slot);
/* The same when a transaction gets the slot, in which nothing uncommitted is left. */
void snapshot_before_transaction(struct node *node, struct slot *slot);
/* True if the call is deferred (call_defer), because it would have to save much. */
bool snapshot_defers(struct call *call) TORC_MUST_USE;
/* The same for a call that changes all keys of its slot. */
bool snapshot_defers_flush(struct call *call) TORC_MUST_USE;
/* snapshot_before_changes and snapshot_defers. False: the call is deferred. */
bool snapshot_admits(struct slot *slot, struct call *call) TORC_MUST_USE;

#endif
