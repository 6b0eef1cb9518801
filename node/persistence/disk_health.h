/*
 * Judges this node's disk, tells the other nodes if it is unwell, and decides which writes the
 * cluster still takes. With --persist always a write needs the disks of all owners of its slot.
 * Control thread.
 *
 *      the disk                                 with `always`              with `everysec`
 *      needs its room for a rewrite under way   writes wait, for a moment  the same
 *      is short of room (disk_room.h)           only deletions are taken   the log is closed
 *      has used half of the reserve too         only FLUSHALL and FLUSHDB
 *      fails or hangs                           no write is taken          the files fall behind
 *
 * With `always` a node whose disk refuses writes steps down, if that lets its slots take writes
 * again. A node that has the last copy of a slot stays up, and the other nodes do not accuse it of
 * holding up their writes.
 *
 * With `snapshot` and `everysec`, the other copies make up for a disk that is full, fails or hangs.
 * If they cannot, no cut becomes durable, so no slot is saved. Then all nodes take only deletions.
 *
 * In every mode, the other nodes hear when this node's files are *behind*: they lack keys or writes
 * that the mode should have saved. Then no node is safe to stop.
 */
#ifndef TORC_NODE_PERSISTENCE_DISK_HEALTH_H
#define TORC_NODE_PERSISTENCE_DISK_HEALTH_H

#include "base/bytes.h"
#include "base/limits.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct persistence_driver;

/* What a node tells the others. Zeroed = all is well. */
struct disk_condition {
    uint8_t takes;  /* enum disk_takes */
    bool stalls;    /* with `always`: the node's acknowledgements wait for a slow sync */
    bool is_tight;  /* with `always`: see disk_room.h */
    bool is_behind; /* its files */
};

/* Times are of the monotonic clock. */
struct disk_health {
    struct disk_condition own;
    bool hangs;             /* the writer has made no progress for long */
    bool is_short;          /* of room */
    uint64_t written;       /* disk.written at the last step */
    uint64_t progress_ms;   /* when the writer was last seen to make progress */
    uint64_t crowded_ms;    /* since when a rewrite needs all the room; 0 = it does not */
    uint64_t lags_until_ms; /* until then the files count as behind, after a long write */
    uint64_t tell_at_ms;
    struct {
        struct disk_condition condition;
        uint64_t heard_ms;
        _Atomic bool is_behind; /* any thread may read this copy */
    } peers[NODES_MAX];         /* by peer index */
};

void disk_health_step(struct persistence_driver *driver, uint64_t now_ms);
void disk_health_receive(struct persistence_driver *driver, size_t sender, struct bytes content);
/* See persistence_steps_down, persistence_blames_disk and persistence_disk_wait_us. `node` is an
 * index in view->nodes. */
bool disk_health_steps_down(const struct persistence_driver *driver);
bool disk_health_holds_up_writes(const struct persistence_driver *driver, size_t node);
uint32_t disk_health_wait_us(const struct persistence_driver *driver);
/* True if, with `always`, the last copy of some slot is on a disk that refuses writes. */
bool disk_health_blocks_slots(const struct persistence_driver *driver);

#endif
