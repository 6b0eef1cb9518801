/* The question with which a large MGET over several slots begins: see fanout/gather.h. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"

/* torc.sizes key ...: precedes the real read, so it counts no hit and raises no event. */
void torc_sizes_command(struct call *call)
{
    size_t sum = 0;
    if (call_defer(call, call->argc)) {
        return;
    }
    for (size_t i = 1; i < call->argc; i++) {
        const uint64_t hash = key_argument_hash(call, i, 1);
        const struct object *object = call_find(call, call->argv[i], hash);
        if (object != NULL && object_type(object) == OBJECT_STRING) {
            sum += object_string_size(object);
            sized_keys_add(&call->worker->node->sized_keys, hash, call->worker->now_monotonic_ms);
        }
    }
    reply_integer(call->reply, (int64_t)sum);
}
