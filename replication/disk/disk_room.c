#include "replication/disk/disk_room.h"

#include "replication/op.h"
#include "ring/slot.h"

#define RELIEF (DISK_RESERVE / 4) /* more than this must be gained to end a shortage */

uint64_t disk_room_of_keys(uint64_t memory)
{
    /* A value can be a little larger in a file. Each slot's copy has a beginning and an end. */
    return memory + memory / 16 + (uint64_t)SLOT_COUNT * 2 * OP_HEADER_SIZE;
}

bool disk_room_is_tight(const struct disk_room *room)
{
    return room->free < 2 * room->keys + 4 * DISK_RESERVE;
}

bool disk_room_is_short(const struct disk_room *room, bool was_short)
{
    return was_short ? room->free < room->keys + DISK_RESERVE + RELIEF
                     : room->free < room->keys + DISK_RESERVE && room->free >= room->keys / 4 * 3;
}

bool disk_room_has_checkpoint(const struct disk_room *room)
{
    return room->free >= room->keys + DISK_RESERVE / 4;
}

bool disk_room_has_generation(const struct disk_room *room)
{
    return room->free >= room->keys + room->keys / 4 + DISK_RESERVE / 2;
}

/* A node that is about to refuse writes takes even a small gain. */
bool disk_room_wants_generation(const struct disk_room *room)
{
    const uint64_t share = disk_room_is_short(room, true) ? room->keys / 32 : room->keys / 4;
    return disk_room_is_tight(room) && room->garbage >= share + DISK_RESERVE / 8;
}

bool disk_room_is_mendable(const struct disk_room *room)
{
    struct disk_room after = *room;
    after.free += room->files > room->keys ? room->files - room->keys : 0;
    return disk_room_has_checkpoint(room) && !disk_room_is_short(&after, true);
}
