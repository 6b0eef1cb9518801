#include "node/requests/execute/write_backlog.h"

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
            atomic_store(&stream->wakes_held, true);
            /* The last acknowledgement may have arrived before wakes_held was set. */
            if (replica_stream_is_crowded(node, stream, 1)) {
                return BACKLOG_OF_REPLICA;
            }
        }
    }
    return disk_holds_writes(&node->disk) ? BACKLOG_OF_DISK : BACKLOG_ADMITS;
}
