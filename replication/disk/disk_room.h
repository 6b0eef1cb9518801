/*
 * Decides how a node uses the free room of its disk. Old files can be deleted only after all keys
 * have been written again. So a log must never take the room for that, or the disk would stay full
 * for good. Pure.
 *
 *      free room:   0 ─── RESERVE ─────── 3/4 keys ───── keys + RESERVE ───── 2 keys + 4 RESERVE
 *                    short       too little        short               tight                ample
 *                                to keep
 *
 * When the room is *tight*, a new generation begins early. When it is *short*, the log must stop
 * growing. A node with far less room than its keys need has nothing to keep, and uses what is
 * there.
 */
#ifndef TORC_REPLICATION_DISK_DISK_ROOM_H
#define TORC_REPLICATION_DISK_DISK_ROOM_H

#include <stdbool.h>
#include <stdint.h>

/* For the writes that are under way when the room becomes short, and for deletions. */
#ifndef DISK_RESERVE
#define DISK_RESERVE (UINT64_C(8) * 1024 * 1024)
#endif

/* All in bytes. */
struct disk_room {
    uint64_t free;    /* that the log may use */
    uint64_t files;   /* the size of all segments */
    uint64_t keys;    /* the estimated size of a checkpoint */
    uint64_t garbage; /* the most that a new generation could save */
};

/* The estimated size of a checkpoint of keys that take `memory` bytes. */
uint64_t disk_room_of_keys(uint64_t memory);
bool disk_room_is_tight(const struct disk_room *room);
/* True if the log is about to take the room for a new generation. `was_short`: the last answer,
 * so that the answer does not flap. */
bool disk_room_is_short(const struct disk_room *room, bool was_short);
/* True if all keys can be written again. */
bool disk_room_has_checkpoint(const struct disk_room *room);
/* As disk_room_has_checkpoint, for a node that goes on taking writes meanwhile. */
bool disk_room_has_generation(const struct disk_room *room);
/* True if a new generation should begin before the files have outgrown the keys. */
bool disk_room_wants_generation(const struct disk_room *room);
/* For a log that was closed because the room was short. True if the room would no longer be short
 * after a new generation. */
bool disk_room_is_mendable(const struct disk_room *room);

#endif
