#include "node/persistence/files/segment_room.h"

#include "base/error.h"
#include "node/os/data_file.h"
#include "node/persistence/files/folder.h"
#include "replication/disk/disk_room.h"

#include <errno.h>

#define ROOM_MAX (UINT64_C(1) << 60) /* stands for "not known", and can be added to */

static uint64_t least(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

static uint64_t beyond(uint64_t value, uint64_t limit)
{
    return value - least(value, limit);
}

uint64_t segment_room_look(struct segment_room *room)
{
    const uint64_t free_bytes = least(data_folder_room(room->folder), ROOM_MAX);
    const uint64_t usual = beyond(free_bytes, DISK_ROOM_KEPT);
    /* A little stays free in any case, because the manifest may be on the same disk. */
    const uint64_t own = least(room->released, beyond(free_bytes, ROOM_LOOK_BYTES));
    room->usable = room->allocated + (usual > own ? usual : own);
    room->unchecked = least(room->unchecked, room->usable);
    return room->usable;
}

int segment_room_take(struct segment_room *room, int fd, uint64_t offset, uint64_t size,
                      bool reserves)
{
    if (size > room->unchecked) {
        if (segment_room_look(room) < size) {
            errno = ENOSPC;
            return TORC_EIO;
        }
        const uint64_t wanted = least(room->usable, size + DISK_RESERVE);
        /* Some file systems cannot allocate ahead. The log then breaks when the disk is full. */
        if (reserves && wanted > room->allocated &&
            data_file_allocate(fd, offset, wanted) == TORC_OK) {
            room->released = beyond(room->released, wanted - room->allocated);
            room->allocated = wanted;
        }
        room->unchecked = least(room->usable, size + ROOM_LOOK_BYTES);
    }
    room->released = beyond(room->released, beyond(size, room->allocated));
    room->allocated = beyond(room->allocated, size);
    room->usable -= size;
    room->unchecked -= size;
    return TORC_OK;
}

void segment_room_release(struct segment_room *room, uint32_t segment)
{
    char path[SEGMENT_PATH_SIZE];
    segment_path(room->folder, segment, path);
    room->released = least(room->released + data_file_trim(path), DISK_RESERVE);
    room->allocated = room->unchecked = 0;
}
