/*
 * Sends no faster than the nodes can move values to flash, since a node evicts what its disk cannot
 * take in time. Each node says in INFO how much it can take now. All keys may go to one node, so
 * the least answer counts. When that much has been sent, the nodes are asked again.
 */
#include "client/import/target_state.h"

#include "client/engine/clock.h"
#include "rdb/aof.h"

#define ASK_AGAIN_MS 2
#define STILL_MS 30000 /* if no room comes for so long, other clients take it, or a disk hangs */
#define UNPACED_BYTES (1024 * 1024) /* between two questions after that */

void target_note_room(struct target *target, const redisReply *info)
{
    uint64_t bytes = 0;
    if (aof_parse_number(link_info_field(info, "flash_room_bytes"), &bytes) &&
        bytes < target->room_bytes) {
        target->room_bytes = bytes;
    }
}

void target_use_room(struct target *target, uint64_t bytes)
{
    target->room_bytes -= bytes < target->room_bytes ? bytes : target->room_bytes;
}

static int ask_for_room(struct target *target)
{
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("flash")};
    int result = target_drain(target); /* the answers must count all that was sent */
    target->room_bytes = UINT64_MAX;
    for (size_t i = 0; i < target->topology->node_count && result == TORC_OK; i++) {
        struct lane *lane = &target->lanes[i];
        struct note note = {.kind = NOTE_ROOM, .database = lane->database};
        if (lane_is_open(lane)) {
            result = target_put_command(target, lane, argv, 2, &note);
        }
    }
    return result == TORC_OK ? target_drain(target) : result;
}

static int wait_for_room(struct target *target)
{
    const uint64_t until_ms = clock_now_ms() + STILL_MS;
    int result = ask_for_room(target);
    while (result == TORC_OK && target->room_bytes == 0 && !target->has_waited_in_vain &&
           clock_now_ms() < until_ms) {
        (void)poll(NULL, 0, ASK_AGAIN_MS);
        result = ask_for_room(target);
    }
    return result;
}

int target_await_room(struct target *target, uint64_t bytes)
{
    if (target->room_bytes > bytes) {
        return TORC_OK;
    }
    /* An answer to INFO does not show that writes work again, so a doubt keeps its deadline. */
    const uint64_t doubted_ms = target->doubted_ms;
    const int result = wait_for_room(target);
    target->doubted_ms = doubted_ms;
    target->has_waited_in_vain = target->room_bytes == 0;
    if (target->has_waited_in_vain) {
        target->room_bytes = UNPACED_BYTES;
    }
    return result;
}
