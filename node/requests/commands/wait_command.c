/* WAIT: how many replicas have all earlier writes. */
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/client/late_commands.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/async_reply.h"
#include "node/resp/number.h"

/* The smallest number of replicas among the slots that this node leads. */
static int64_t count_replicas(struct node *node)
{
    int64_t least = COPIES_MAX;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        int64_t owners = 0;
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            continue; /* the other slots have as many replicas */
        }
        for (unsigned j = 0; j < slot->copy.member_count; j++) {
            owners += slot->copy.members[j].owner;
        }
        bool leads = slot->copy.role == COPY_PRIMARY;
        slot_unlock(slot);
        least = leads && owners < least ? owners : least;
    }
    return least == COPIES_MAX ? 0 : least;
}

/* Adds everything that this node has sent to its replicas so far. */
static void collect_streams(struct worker *worker, struct ack_set *acks)
{
    struct node *node = worker->node;
    size_t count = atomic_load_explicit(&node->peers->count, memory_order_acquire);
    for (size_t i = 0; i < count; i++) {
        for (unsigned shard = 0; shard < node->worker_count; shard++) {
            struct replica_stream *stream =
                atomic_load(&peers_at(node->peers, (uint16_t)i)->streams[shard]);
            if (stream == NULL) {
                continue;
            }
            replica_stream_lock_whole(stream);
            uint64_t appended = stream_end_position(&stream->stream);
            bool pending = stream->stream.acked < stream->stream.appended;
            spin_unlock(&stream->lock);
            if (pending) {
                ack_set_add(acks, stream, appended, appended);
            }
        }
    }
}

/* With --acks in-sync, no write is answered before the replicas have it, so there is nothing to
 * wait for. Otherwise it waits for everything that this node has sent to its replicas, also for
 * other clients' writes. That is more than asked, but connections need not remember what they
 * wrote. It does not wait for writes to other nodes' slots. */
void wait_command(struct call *call)
{
    int64_t wanted = 0;
    int64_t timeout_ms = 0;
    struct worker *worker = call->worker;
    if (!call_argument_int64(call, 1, &wanted)) {
        return;
    }
    if (!parse_int64(call->argv[2], &timeout_ms)) {
        reply_error(call->reply, "ERR timeout is not an integer or out of range");
        return;
    }
    if (wanted < 0 || timeout_ms < 0) {
        reply_error(call->reply, wanted < 0 ? "ERR numreplicas must not be negative"
                                            : "ERR timeout is negative");
        return;
    }
    if (wanted == 0 || worker->node->config.acks != ACKS_PRIMARY) {
        reply_integer(call->reply, count_replicas(worker->node));
        return;
    }
    if (call_is_nested(call)) { /* it does not wait in a transaction or a script */
        struct ack_set pending = {0};
        collect_streams(worker, &pending);
        reply_integer(call->reply, pending.count == 0 ? count_replicas(worker->node) : 0);
        ack_set_deinit(&pending);
        return;
    }
    struct request *request = async_request_begin(call);
    if (request == NULL) {
        call_reply_no_memory(call);
        return;
    }
    struct reply_writer writer = {.out = &request->answer.bytes, .protocol = request->protocol};
    reply_integer(&writer, count_replicas(worker->node));
    collect_streams(worker, &request->answer.acks);
    request->command = call->command;
    request->times_out_as_zero = true;
    request->deadline_ms =
        timeout_ms == 0 ? UINT64_MAX : clock_monotonic_ms() + (uint64_t)timeout_ms;
}
