#include "node/requests/peer/bus_prefetch.h"

#include "base/error.h"
#include "node/core/slots/prefetch.h"
#include "node/core/worker.h"
#include "node/requests/peer/request_head.h"

size_t bus_prefetch_frames(const struct worker *worker, struct bytes input, size_t at)
{
    const struct node *node = worker->node;
    struct prefetch keys;
    keys.count = 0;
    for (size_t i = 0; i < CONNECTION_BATCH_MAX; i++) {
        struct frame frame;
        struct request_head head;
        size_t size = 0;
        if (frame_decode(bytes_after(input, at), &frame, &size) != TORC_OK) {
            break;
        }
        at += size;
        __builtin_prefetch(&worker->routes[frame.slot % SLOT_COUNT]);
        if (request_head_take(&frame, &head)) {
            prefetch_add_command(&keys, node, frame.slot, frame.payload,
                                 (frame.flags & FRAME_FLAG_NAMED) != 0);
        }
    }
    prefetch_finish(&keys, node);
    return at;
}

bool bus_prefetch_bundle(const struct node *node, const struct bundle_table *table,
                         const struct command *command, const struct argument_list *words)
{
    struct prefetch keys;
    keys.count = 0;
    size_t at = 1;
    for (size_t i = 0; i < table->count; at += table->parts[i++].argc) {
        if (at >= words->count || table->parts[i].argc % (unsigned)command->key_step != 0) {
            return false;
        }
        if (keys.count < CONNECTION_BATCH_MAX) {
            prefetch_add(&keys, node, table->parts[i].slot, key_hash(words->items[at]));
        }
    }
    prefetch_finish(&keys, node);
    return at == words->count;
}
