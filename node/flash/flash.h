/*
 * --flash-dir: a node that nears --memory moves cold strings to a file, before it evicts any key.
 * Keys stay in memory, each with a stub (store/keys/on_flash.h). Each node decides alone, and no
 * other node sees a stub. node/flash/README.md has the rules.
 *
 * node->flash is NULL without flash. Only the functions that say so may be called then.
 */
#ifndef TORC_NODE_FLASH_FLASH_H
#define TORC_NODE_FLASH_FLASH_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/core/stats/eviction_cause.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct evictor;
struct flash_read;
struct flash_reads;
struct keyspace;
struct node;
struct object;
struct slot;
struct view;
struct worker;

#define FLASH_LOST_ERROR "ERR the value cannot be read from this node's flash file"
#define FLASH_FAILED_ERROR "TRYAGAIN a read from flash has failed or takes too long"

/* ---- start and stop; these also without flash ---- */

/* Evicts a key of a primary slot. False: not now. Slot lock held. */
typedef bool flash_evictor(struct worker *worker, struct slot *slot, struct keyspace *keys,
                           const struct object *object, enum eviction_cause cause);

/* Creates the file, or loads the spare keys of a kept one, and starts its threads. `remembered` is
 * the view of the state file, or NULL. Call it before the workers start. Logs why it fails. */
int flash_start(struct node *node, const struct view *remembered,
                flash_evictor *evict) TORC_MUST_USE;
/* After the workers and helpers have ended. It waits for the disk. */
void flash_stop_threads(struct node *node);
/* After that: keeps the file for the next start, if that can shorten the refill. `view` is the last
 * one that the node knows, or NULL. Unless the disk hangs, it takes at most --leave-timeout. */
void flash_keep(struct node *node, const struct view *view);
/* After the workers and helpers have ended, and before they are destroyed. */
void flash_stop(struct node *node);
/* After the stores were destroyed. */
void flash_destroy(struct node *node);

/* ---- reading values; slot lock held ---- */

enum flash_fetched {
    FLASH_AT_HAND,
    FLASH_LOST,  /* all values are at hand, except for some that are lost */
    FLASH_LATER, /* try again: a worker is woken, as for a slot that is free again */
};

/* Loads the values of the slot for which the thread has called object_want. A helper waits for
 * them, and other threads do not. `thread` is NULL on the control thread. Also without flash. */
enum flash_fetched flash_fetch(struct node *node, struct worker *thread,
                               struct slot *slot) TORC_MUST_USE;

/* Takes a loaded value out of the memory again. Returns the bytes that this has freed. */
int64_t flash_unload(struct node *node, struct keyspace *keys, const struct object *object);

/* True if a rename of the key must get OOM. A value loses its place on flash with its name, and a
 * kept one cannot go there again. Also without flash. */
bool flash_refuses_rename(const struct call *call, struct bytes key);

/* How many reads the thread has begun, and how many absent bytes its calls have met. Both only
 * grow. Also without flash. */
uint64_t flash_loads_begun(const struct worker *thread);
uint64_t flash_bytes_lacked(const struct worker *thread);

/* For reads of stubs that are in no keyspace: see reads.h. */
struct flash_reads *flash_reads_of(struct node *node);
/* Counts such a read that has failed. If its key still has that stub, and a second read fails too,
 * the value is lost. Call it before reads_end. */
void flash_read_failed(struct worker *worker, const struct flash_read *read);

/* ---- workers; no slot lock may be held ---- */

/* Takes in the values that have been read. True: those who wait for values should look again. */
bool flash_collect(struct worker *worker);
/* Moves values out while the node is nearly full. Call it before the worker sleeps. */
void flash_step(struct worker *worker);
void flash_tick(struct worker *worker, uint64_t now_ms);

/* ---- the memory limit ---- */

/* True while room is made by moving values alone. False if few values can move, or the file takes
 * none: the policy then chooses among all values in memory. Any thread. */
bool flash_moves_first(const struct node *node);
/* Moves values out, until the primary slots have shrunk by `wanted` bytes. Returns by how many they
 * have. If it `is_urgent`, it searches for longer. A worker or a helper, without a slot's lock. */
int64_t flash_make_room(struct worker *thread, int64_t wanted, bool is_urgent);

enum flash_move {
    FLASH_MOVED,
    FLASH_IN_USE,    /* a request or a transaction needs the value; it can move afterwards */
    FLASH_BUSY,      /* the disk is a little behind */
    FLASH_REFUSED,   /* the disk is far behind or has failed, or --flash-write-rate is used up */
    FLASH_FULL,      /* no page is free */
    FLASH_IMMOVABLE, /* such a value never moves */
};

/* Moves a value that the policy has chosen in a primary slot, and adds the bytes that this frees to
 * *freed. Slot lock held. */
enum flash_move flash_move_chosen(struct worker *thread, struct slot *slot, struct keyspace *keys,
                                  const struct object *object, uint64_t *freed);
/* True if keys that are on flash take half of the memory for evictable keys of the primary slots.
 * Only then are they worth evicting for memory. Any thread. */
bool flash_stubs_take_half(const struct node *node);
/* True if this node would gain next to no memory if its primaries evicted keys that are on flash.
 * Any thread; also without flash. */
bool flash_relieves_copies(const struct node *node);
/* Suspends --flash-write-rate for a moment, for a refill that must not wait. Any thread. */
void flash_hurry(struct node *node);

/* True while flash is about to shrink the primary slots, or the copied ones. Eviction should wait
 * for that. Any thread; also without flash. */
bool flash_will_make_room(const struct node *node, bool in_primary);

/* True while writes and streams should wait, because the memory is full and no buffer is free. A
 * disk that is only a little behind then costs no keys. One that is far behind is *stalled*, and
 * nobody waits for it. Any thread; also without flash. */
bool flash_holds_writes(const struct node *node);

/* True if the slot has spare keys, and no refill relies on them yet. Slot lock held. */
bool flash_can_drop_spare_keys(const struct slot *slot);
/* Tells flash whether that is so for any slot. */
void flash_note_spare_keys(struct node *node, bool can_drop);

/* The bytes of values on flash that must be evicted, because the file is full. Moves ask for more
 * than they add, so this is never more than the file has too much. */
int64_t flash_debt(const struct node *node);
/* The worker's evictor for that, which has only such keys as candidates. */
struct evictor *flash_debt_evictor(struct worker *worker);
/* For each evicted key that had a stub. */
void flash_note_evicted(struct node *node, uint32_t value_size);
/* How many values have been written to flash. Also without flash. */
uint64_t flash_moved_count(const struct node *node);

/* The bytes of the slot's values that are only on flash, and of all slots'. Any thread; also
 * without flash. */
uint64_t flash_absent_in(const struct node *node, uint16_t slot);
uint64_t flash_absent(const struct node *node);
/* Tells flash how many of those bytes are in primary slots, and how many may no longer be evicted.
 * Between two counts, moves and evictions correct the former. */
void flash_count_slots(struct node *node, uint64_t primary_bytes, uint64_t kept_bytes);
/* The latter. Any thread; also without flash. */
uint64_t flash_kept_bytes(const struct node *node);
/* The bytes that the file could still take. Any thread; also without flash. */
uint64_t flash_free_bytes(const struct node *node);
/* About what flash_absent will be once the node evicts. Any thread; also without flash. */
uint64_t flash_capacity(const struct node *node);

/* ---- any thread; also without flash ---- */

/* Why this node's copies can no longer be trusted to have their values; NULL = they can. */
const char *flash_failure(const struct node *node);
/* Sets that, unless it is set. `reason` is static. */
void flash_fail(struct node *node, const char *reason);
/* Since the process began. */
uint64_t flash_failed_reads(const struct node *node);
/* Says whether the node stays after that, because it has the last copy of some slot. */
void flash_set_stays(struct node *node, bool stays);
/* True after a failure, unless the node stays. Its losses must then not reach the other copies. */
bool flash_steps_down(const struct node *node);
/* For how long the oldest read has been waiting for the disk; or a write, if that is very long. */
uint64_t flash_wait_ms(const struct node *node, uint64_t now_ms);

/* Appends the lines of INFO flash. */
void flash_write_info(struct buf *out, struct node *node, const struct call *call);

/* For tests: moves every string out at once, whatever its size and the node's memory. Only with
 * flash. */
void flash_force(struct node *node, bool is_forced);

#endif
