/*
 * --compress auto: a node that nears --memory compresses values before it evicts any. Each node
 * decides alone, and nothing outside its store sees a compressed value (store/keys/compress.h).
 *
 * What happens depends on the *fill*: the size of the keys, in percent of their room.
 *
 *      below 50    the node drops its dictionaries, and expands all values
 *      from 60     it samples the values that are written, and trains dictionaries
 *      from 80     it compresses the slots of which it is a replica
 *      from 90     it compresses the slots that it leads
 *      at 100      it evicts, once nothing is left to compress
 *
 * A new value is compressed right after its write (compressor.h). A walk through all keys finds the
 * older values, the cold ones first (walks.h). A value that is read often becomes plain again.
 */
#ifndef TORC_NODE_COMPRESSION_COMPRESSION_H
#define TORC_NODE_COMPRESSION_COMPRESSION_H

#include "base/attributes.h"
#include "node/store/compression/dictionary.h"

#include <stdbool.h>
#include <stdint.h>

struct buf;
struct node;
struct slot;
struct worker;

/* 0 or TORC_ENOMEM. */
int compression_create(struct node *node) TORC_MUST_USE;
/* After the stores and the workers were destroyed. */
void compression_destroy(struct node *node);
/* Frees the thread's part. */
void compression_end_thread(struct worker *thread);

/* ---- workers; no slot lock may be held ---- */

/* Acts on worker->compression->notes. Call it before the worker sleeps, if there are any. */
void compression_step(struct worker *worker);
/* A job of each worker: tries its late notes again. Worker 0 also decides which walks are needed.
 */
void compression_tick(struct worker *worker, uint64_t now_ms);
enum compression_pace { COMPRESSION_IDLE, COMPRESSION_BUSY, COMPRESSION_HURRIED };
/* How much the walks are needed. */
enum compression_pace compression_pace(const struct node *node);
/* A job of worker 0: goes on with the walks that are needed. */
void compression_walk(struct worker *worker, uint64_t now_ms, uint64_t deadline_us);
/* Compresses for a moment, until the primary slots have shrunk by `wanted` bytes. Returns by how
 * many they have. Call it before evicting. */
int64_t compression_make_room(struct worker *thread, int64_t wanted);
/* True while compression is about to shrink the primary slots, or the copied ones. Eviction should
 * wait for that. Any thread. */
bool compression_will_make_room(const struct node *node, bool in_primary);
/* True while a helper makes a dictionary. Any thread. */
bool compression_is_training(const struct node *node);

/* ---- the loader's helpers ---- */

/* True if the node compresses once it is nearly full. */
bool compression_is_on(const struct node *node);
/* From begin to end, the node counts as full. A load empties and fills slots several times, and
 * they must have the same size each time. No other helper may be loading at the end. */
void compression_begin_load(struct node *node);
void compression_end_load(struct node *node);
/* Compresses the values of a loading slot: those that were noted, or all. Slot lock held. */
void compression_take_loaded(struct worker *helper, struct slot *slot, bool all);
/* Trains the dictionaries for which there are samples, on this thread. */
void compression_train_here(struct worker *helper);

/* ---- any thread ---- */

struct compression_figures {
    struct compressed_sizes values;
    uint64_t dictionaries, dictionary_bytes;
    /* With `off`: how many keys would fit with `auto`, in percent of now. 0 = not measured. */
    uint64_t estimate_percent;
};
struct compression_figures compression_figures(const struct node *node);
/* Appends its lines of INFO memory. */
void compression_write_info(struct buf *out, struct node *node);
/* For tests: compresses every value that can be, at once, whatever the options say. */
void compression_force(struct node *node, bool is_forced);

#endif
