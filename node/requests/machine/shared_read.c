#include "node/requests/machine/shared_read.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/commands/describe/command_info.h"
#include "node/core/peers.h"
#include "node/hotkeys/key_stats.h"
#include "node/os/clock.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/forward.h"

#define LOOK_BACK_MAX 32 /* requests for other slots; a hot key's last read is not far back */
#define JOINED_MAX 128   /* reads that join one request */
#define TEXT_SIZE_MAX 1024
/* The copies of a reply wait for no room, so only reads whose last reply was small are shared. */
#define REPLY_SIZE_SMALL (16u * 1024)
#define REPLY_SIZE_MAX (4 * REPLY_SIZE_SMALL)

/* True for a client's read that was never sent, and whose reply depends only on the keys. */
static bool may_share(const struct request *request)
{
    const struct command *command = request->command;
    const unsigned barred = COMMAND_AT_PRIMARY | COMMAND_BATCH | COMMAND_BLOCKING |
                            COMMAND_INTERNAL | COMMAND_KEY_PATTERNS | COMMAND_TOGETHER;
    return (command->flags & (COMMAND_READONLY | barred)) == COMMAND_READONLY &&
           (command->info & TIP_ANY_OUTPUT) == 0 && request->connection != NULL &&
           !request->tracked && !request->was_recalled && buf_size(&request->text) <= TEXT_SIZE_MAX;
}

static bool are_equal(const struct request *a, const struct request *b)
{
    return a->database == b->database && a->protocol == b->protocol && a->no_touch == b->no_touch &&
           a->groups == b->groups && a->is_zone_read == b->is_zone_read &&
           bytes_equal(buf_bytes(&a->text), buf_bytes(&b->text));
}

/* The link's last request for the slot, if that has not left yet; else NULL. A bundle, or a request
 * without a slot, may be for this slot too. */
static struct request *last_unsent(const struct link *link, const struct request *request)
{
    const struct link_request *at = LIST_LAST(link->first, previous);
    for (unsigned i = 0; i < LOOK_BACK_MAX && at != NULL; i++) {
        if (at->done != request->link_request.done || link_may_have_sent(link, at)) {
            break;
        }
        struct request *other = request_of_link_request(at);
        if (other->slot == request->slot || other->slot == FRAME_NO_SLOT) {
            return other->slot == request->slot ? other : NULL;
        }
        at = at == link->first ? NULL : at->previous;
    }
    return NULL;
}

/* The peer keeps the order only among requests with one client number. A read may take another
 * number if its client has nothing else under way, and would not wait for that number's requests.
 */
static bool keeps_order(const struct request *request, const struct request *shared)
{
    const struct connection *client = request->connection;
    return request->client == shared->client ||
           (client->unfinished == request && client->last == request &&
            shared->connection->unfinished == shared);
}

/* Where the worker remembers a read with a small reply. Sets *hash to that of the read. */
static uint64_t *small_reply_of(const struct request *request, uint64_t *hash)
{
    *hash = key_hash(buf_bytes(&request->text)) + request->database;
    return &request->worker->small_replies[*hash % WORKER_SMALL_REPLIES];
}

/* A HOTKEYS session runs on all nodes, and counts a read where it is executed. */
static bool counts_each_read(const struct node *node)
{
    return profile_is_active(&node->key_stats->profile, clock_coarse_ms());
}

bool shared_read_try(struct request *request, const struct peer *peer)
{
    struct worker *worker = request->worker;
    const struct link *link = peer == NULL ? NULL : worker->links->by_peer[peer->index];
    struct request *shared = link != NULL && may_share(request) ? last_unsent(link, request) : NULL;
    if (shared == NULL || !may_share(shared) || !are_equal(request, shared) ||
        !keeps_order(request, shared) || shared->joined_count == JOINED_MAX ||
        ledger_is_under_pressure(&worker->node->ledger) || counts_each_read(worker->node)) {
        return false;
    }
    shared->is_shared = true; /* even if nobody joins, to learn the size of its reply */
    uint64_t hash;
    if (shared->joined == NULL && *small_reply_of(shared, &hash) != hash) {
        return false;
    }
    request->client = request->connection->borrowed_number = (uint16_t)shared->client;
    request->target_sent = shared->target_sent;
    request->link_request.id = shared->link_request.id;
    LIST_APPEND(shared->joined, request, joined_next, joined_previous);
    shared->joined_count++;
    command_stats_called(&worker->command_stats, request->command);
    stat_add(&worker->stats.commands_proxied, 1);
    stat_add(&worker->stats.shared_reads, 1);
    return true;
}

void shared_read_end(struct request *request, int result, const struct frame *frame)
{
    const size_t size = result == TORC_OK ? frame->payload.size : 0;
    const uint64_t deadline_ms = request->link_request.deadline_ms;
    struct request *next = request->joined;
    uint64_t hash;
    uint64_t *small = small_reply_of(request, &hash);
    *small =
        result == TORC_OK && frame->flags == RESPONSE_DONE && size <= REPLY_SIZE_SMALL ? hash : 0;
    const bool is_copied = size <= REPLY_SIZE_MAX && (frame == NULL || frame->whole == NULL);
    if (is_copied && size * request->joined_count >= LEDGER_SMALL) {
        ledger_grow(request->worker->node, size * request->joined_count);
    }
    request->is_shared = false;
    request->joined = NULL;
    request->joined_count = 0;
    request->link_request.done(&request->link_request, result, frame);
    while (next != NULL) {
        struct link_request *joined = &next->link_request;
        joined->deadline_ms = deadline_ms > next->deadline_ms ? deadline_ms : next->deadline_ms;
        next = next->joined_next;
        /* If the value has grown, each read is sent by itself, as after a lost reply. */
        is_copied ? joined->done(joined, result, frame) : joined->done(joined, TORC_ECLOSED, NULL);
    }
}

bool shared_read_is_awaited(const struct request *request)
{
    const struct request *at = request->joined;
    while (at != NULL && request_is_abandoned(at)) {
        at = at->joined_next;
    }
    return at != NULL;
}
