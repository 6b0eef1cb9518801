#include "node/requests/execute/write_backlog.h"

#include "node/flash/flash.h"

#include <stdio.h>

enum backlog_verdict backlog_judge(struct node *node, const struct slot *slot)
{
    for (unsigned i = 0; i < slot->copy.member_count; i++) {
        struct replica_stream *stream = slot->copy.members[i].stream;
        if (slot->copy.members[i].stage != MEMBER_ATTACHED) {
            continue;
        }
        if (atomic_load(&stream->backlog_size) > STREAM_BACKLOG_SIZE_MAX) {
            return BACKLOG_REFUSES;
        }
        if (replica_stream_is_crowded(node, stream, 1)) {
            atomic_store(&stream->wakes_held, UINT64_MAX);
            /* The last acknowledgement may have arrived before wakes_held was set. */
            if (replica_stream_is_crowded(node, stream, 1)) {
                return BACKLOG_OF_REPLICA;
            }
        }
    }
    return disk_holds_writes(&node->disk) || flash_holds_writes(node) ? BACKLOG_OF_DISK
                                                                      : BACKLOG_ADMITS;
}

bool backlog_holds_call(struct node *node, enum backlog_verdict verdict, const struct call *call)
{
    return backlog_holds(verdict) ||
           (backlog_of_any_index(node) && node_index_backlog(node)->holds_write(node, call));
}

bool backlog_write_error(const struct node *node, enum backlog_verdict verdict, uint16_t slot,
                         bool is_served, char *out, size_t size)
{
    if (verdict == BACKLOG_OF_DISK) {
        snprintf(out, size, "TRYAGAIN the disk is too far behind");
    } else if (verdict != BACKLOG_ADMITS) {
        snprintf(out, size, REPLICA_BEHIND_ERROR, slot);
    } else if (is_served && backlog_of_any_index(node)) {
        snprintf(out, size, "TRYAGAIN a search index is too far behind");
    } else {
        return false;
    }
    return true;
}
