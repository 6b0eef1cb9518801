/*
 * The writer's account of the free room on its disk. The writer leaves DISK_ROOM_KEPT free for the
 * state file. With --persist always it also allocates DISK_RESERVE beyond the end of the open
 * segment. So the log can still take the writes under way, and deletions, after another program has
 * filled the disk. The writer's thread.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_SEGMENT_ROOM_H
#define TORC_NODE_PERSISTENCE_FILES_SEGMENT_ROOM_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

#ifndef DISK_ROOM_KEPT
#define DISK_ROOM_KEPT (8u * 1024 * 1024)
#endif
#define ROOM_LOOK_BYTES (DISK_ROOM_KEPT / 8) /* are written between two looks at the disk */

/* All in bytes. */
struct segment_room {
    const char *folder; /* borrowed */
    uint64_t usable;    /* what the log may still take */
    uint64_t allocated; /* beyond the end of the open segment */
    uint64_t released;  /* by an earlier segment; may be taken again, even from DISK_ROOM_KEPT */
    uint64_t unchecked; /* so much may be written before the next look */
};

/* Asks the file system, and returns `usable`. */
uint64_t segment_room_look(struct segment_room *room);
/* Call it before `size` bytes are appended at `offset`. TORC_EIO, with ENOSPC. */
int segment_room_take(struct segment_room *room, int fd, uint64_t offset, uint64_t size,
                      bool reserves) TORC_MUST_USE;
/* Frees what is allocated beyond the end of a segment that will not grow any more. */
void segment_room_release(struct segment_room *room, uint32_t segment);

#endif
