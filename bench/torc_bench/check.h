/*
 * --check: shows the operations of all workers to the rule in ledger.h. All threads draw from all
 * keys, so the keys are shared, and locked. The main thread creates and destroys it; the other
 * functions run in a worker's thread.
 */
#ifndef TORC_BENCH_CHECK_H
#define TORC_BENCH_CHECK_H

#include "base/buf.h"
#include "bench/torc_bench/worker.h"

#include <stdbool.h>
#include <stdint.h>

/* NULL without memory. */
struct check *check_create(uint64_t key_count);
void check_destroy(struct check *check);
/* After the workers have ended: adds the unread and the unjudged keys. */
void check_count_keys(const struct check *check, struct ledger_counts *counts);

/* Before an operation's first attempt. A write of a key that is being written becomes a read. */
void check_begin(struct worker *worker, struct operation *operation);
/* Appends an attempt of a write, which also asks for the value that it covers. */
void check_append_write(const struct run *run, struct buf *out, const struct operation *operation);
/* For connection_events.item: notes what the operation has found. */
const char *check_take_item(struct connection *connection, const struct operation *operation,
                            const struct reply_item *item);
/* The operation was answered without an error. NULL, or why it has failed all the same; borrowed
 * until the next call. */
const char *check_end(struct worker *worker, const struct operation *operation);

/* An attempt of a write has failed, but the server may still apply it. */
void check_doubt_write(struct worker *worker, const struct operation *operation);
/* The time since the write's first attempt. */
uint64_t check_write_age_ns(const struct worker *worker, const struct operation *operation);
/* The write is not sent again. */
void check_abandon_write(struct worker *worker, const struct operation *operation);
/* An attempt that has failed was answered after all, without an error. */
void check_take_late_reply(struct worker *worker, const struct operation *operation);
/* True while the operation's key is unjudged. */
bool check_is_unjudged(const struct worker *worker, const struct operation *operation);
/* Only after all writes have ended. */
bool check_needs_last_read(const struct check *check, uint64_t key);

#endif
