/* PUBSUB: who listens. On the client port each node answers for its own clients, and the replies
 * are put together: see requests/fanout/gather.c. */
#include "node/commands/call.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/name_filter.h"
#include "node/core/node.h"
#include "node/pubsub/pubsub.h"
#include "node/resp/reply.h"

static void list_one(void *names, struct bytes name, size_t count)
{
    (void)count;
    name_filter_add(names, name);
}

static void list(struct call *call, enum listen_kind kind)
{
    struct channels *channels = worker_node(call->worker)->pubsub->channels;
    struct name_filter names = {.pattern = call->argc > 2 ? &call->argv[2] : NULL,
                                .writer = call->reply};
    const size_t savepoint = reply_savepoint(call);
    if (call_defer(call, channels_total(channels, kind))) {
        return;
    }
    channels_visit(channels, kind, list_one, &names);
    if (name_filter_settle(&names, call)) {
        reply_array_before(call, savepoint, names.count);
    }
}

static void count(struct call *call, enum listen_kind kind)
{
    struct channels *channels = worker_node(call->worker)->pubsub->channels;
    reply_array(call->reply, 2 * (call->argc - 2));
    for (size_t i = 2; i < call->argc; i++) {
        reply_bulk(call->reply, call->argv[i]);
        reply_integer(call->reply, (int64_t)channels_count(channels, kind, call->argv[i]));
    }
}

void pubsub_channels_command(struct call *call)
{
    list(call, LISTEN_CHANNEL);
}

void pubsub_shardchannels_command(struct call *call)
{
    list(call, LISTEN_SHARD);
}

void pubsub_numsub_command(struct call *call)
{
    count(call, LISTEN_CHANNEL);
}

void pubsub_shardnumsub_command(struct call *call)
{
    count(call, LISTEN_SHARD);
}

void pubsub_numpat_command(struct call *call)
{
    reply_integer(call->reply, (int64_t)channels_total(worker_node(call->worker)->pubsub->channels,
                                                       LISTEN_PATTERN));
}
