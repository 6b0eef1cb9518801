/* PUBSUB: who listens. On the client port each node answers for its own clients, and the replies
 * are put together: see requests/fanout/gather.c. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/pubsub/pubsub.h"
#include "node/resp/glob.h"
#include "node/resp/reply.h"

struct listing {
    struct bytes pattern; /* data NULL: all */
    struct buf text;
    struct reply_writer writer;
    size_t count;
};

static void list_one(void *context, struct bytes name, size_t count)
{
    struct listing *listing = context;
    (void)count;
    if (listing->pattern.data == NULL || glob_match(listing->pattern, name, false)) {
        reply_bulk(&listing->writer, name);
        listing->count++;
    }
}

static void list(struct call *call, enum listen_kind kind)
{
    struct listing listing = {.writer = {.protocol = call->reply->protocol}};
    listing.writer.out = &listing.text;
    if (call->argc > 2) {
        listing.pattern = call->argv[2];
    }
    channels_visit(worker_node(call->worker)->pubsub->channels, kind, list_one, &listing);
    reply_array(call->reply, listing.count);
    buf_append(call->reply->out, buf_head(&listing.text), buf_size(&listing.text));
    call->reply->out->failed = call->reply->out->failed || listing.text.failed;
    buf_deinit(&listing.text);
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
