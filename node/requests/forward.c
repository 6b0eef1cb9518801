#include "node/requests/forward.h"

#include "base/error.h"
#include "base/list.h"
#include "node/bus/links.h"
#include "node/commands/messages.h"
#include "node/core/listener.h"
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/blocking.h"
#include "node/requests/fingerprint.h"
#include "ring/slot.h"

#include <string.h>
#include <xxhash.h>

#define LEVEL_EPOCH_OF_PARTS 2 /* feature level of FRAME_FLAG_EPOCH */

/* ---- names of writes ---- */

static uint64_t make_origin(const struct operation *operation)
{
    const struct worker *worker = operation->worker;
    struct {
        struct node_id id;
        uint32_t worker;
        uint64_t incarnation;
    } origin;
    memset(&origin, 0, sizeof(origin));
    origin.id = worker->node->id;
    origin.worker = worker->index + (operation->blocked != NULL ? 1u << 31 : 0);
    origin.incarnation = worker->node->incarnation;
    return XXH3_64bits(&origin, sizeof(origin)) & ~WRITE_NAME_OF_CLIENT;
}

static bool needs_name(const struct operation *operation)
{
    return operation->write_name.id == 0 && !asker_is_peer(operation->asker) &&
           operation->slot != FRAME_NO_SLOT && (operation->command->flags & COMMAND_WRITE) != 0;
}

/* Gives a write its name if it has none, and notes in the name which others are settled. */
static void name_write(struct operation *operation)
{
    struct worker *worker = operation->worker;
    struct names *names = operation->blocked != NULL ? &worker->wait_names : &worker->names;
    if (needs_name(operation)) {
        if (names->origin == 0) {
            names->origin = make_origin(operation);
        }
        operation->write_name =
            (struct write_name){.origin = names->origin, .id = ++names->last_id};
        operation->named_ms = clock_monotonic_ms();
        operation->listed = true;
        LIST_APPEND(names->first, operation, named_next, named_previous);
    }
    if (operation->listed) {
        operation->write_name.settled = names->first->write_name.id;
    }
}

void operation_set_name(struct operation *operation, const struct write_name *write_name,
                        uint64_t age_ms)
{
    const uint64_t now_ms = clock_monotonic_ms();
    operation->write_name = *write_name;
    operation->origin = (struct request_origin){.id = fingerprint_of_name(write_name)};
    operation->named_ms = now_ms > age_ms ? now_ms - age_ms : 0;
}

/* ---- there ---- */

/* Writes what precedes the command in the frame. Returns the frame's flags. */
static uint8_t write_head(struct operation *operation, struct buf *before)
{
    struct worker *worker = operation->worker;
    uint8_t flags = operation->protocol == 3 ? FRAME_FLAG_RESP3 : 0;
    name_write(operation);
    if (operation->write_name.id != 0) {
        write_name_encode(before, &operation->write_name);
        flags |= FRAME_FLAG_NAMED;
    }
    if (operation->blocked != NULL) {
        struct wait_terms terms =
            blocking_terms(operation, clock_monotonic_ms(), &operation->link_request.deadline_ms);
        wait_terms_encode(before, &terms);
        flags |= FRAME_FLAG_WAIT;
    } else if (operation->slot != FRAME_NO_SLOT && worker->routes[operation->slot].sent == 0) {
        flags |= FRAME_FLAG_FIRST;
    }
    if (TORC_UNLIKELY(operation->writer != 0) && node_feature_level(worker->node) >= 1) {
        frame_number_encode(before, operation->writer);
        flags |= FRAME_FLAG_WRITER;
    }
    if (TORC_UNLIKELY(operation->database != 0)) {
        database_encode(before, operation->database);
        flags |= FRAME_FLAG_DATABASE;
    }
    if (operation->slot == FRAME_NO_SLOT && command_is_node_wide(operation->command) &&
        node_feature_level(worker->node) >= LEVEL_EPOCH_OF_PARTS) {
        frame_number_encode(before, worker->view_epoch);
        flags |= FRAME_FLAG_EPOCH;
    }
    if (TORC_UNLIKELY(operation->tracked) &&
        ((operation->command->flags & COMMAND_TOGETHER) == 0 ||
         node_feature_level(worker->node) >= LEVEL_READ_KEYS)) {
        flags |= FRAME_FLAG_TRACKED;
        listeners_read_sent(operation, worker->node);
    }
    return flags;
}

bool forward_send(struct operation *operation, struct peer *peer)
{
    struct worker *worker = operation->worker;
    struct link *link = peer == NULL ? NULL : links_get(worker->links, peer->index);
    struct buf *before = &worker->frame_head;
    /* The peer is told how long a blocking command has waited already. That must be right when it
     * arrives: others may wait there for the same value. */
    if (link == NULL || (operation->blocked != NULL && !link_is_open(link))) {
        return false;
    }
    operation->link_request.deadline_ms = operation->deadline_ms;
    operation->target_sent = peer->index;
    const uint8_t flags = write_head(operation, before);
    const bool sent =
        !before->failed && link_send(link, &operation->link_request, operation->slot, flags,
                                     buf_bytes(before), buf_bytes(&operation->request)) == TORC_OK;
    buf_reset(before, SIZE_MAX);
    if (sent) {
        stat_add(&worker->stats.commands_proxied, 1);
    }
    if (sent && operation->blocked != NULL) {
        operation->blocked->again = true;
    }
    return sent;
}

/* ---- and back ---- */

static void take_keys_for_reads(struct operation *operation)
{
    size_t argc = 0;
    const struct bytes *argv = operation_parse(operation, operation->worker, &argc);
    const struct command *command = operation->command;
    if ((command->flags & COMMAND_TOGETHER) != 0) {
        argv += 2; /* the command follows the name and the key of the home slot */
        argc -= 2;
        command =
            command_resolve(command_find(operation->worker->node->commands, *argv), argv, argc);
    }
    read_keys_reset(&operation->reads, true);
    read_keys_add_command(&operation->reads, command, argv, argc);
}

void forward_settle_read(struct operation *operation, bool noted)
{
    const struct node *node = operation->worker->node;
    const struct buf *reply = &operation->answer.bytes;
    if (!read_keys_are_known(&operation->reads)) {
        if (!command_hides_reads(operation->command) ||
            node_feature_level(node) < LEVEL_READ_KEYS) {
            take_keys_for_reads(operation);
        } else if (buf_size(reply) > 0 && *buf_head(reply) == '-') {
            return; /* it was refused */
        }
    }
    listeners_read_answered(node, operation, operation_session(operation), noted);
}

/* Responses mostly come in the order of their requests. */
static void prefetch_next_answered(const struct operation *operation)
{
    const struct link_request *next =
        operation->worker->links->by_peer[operation->target_sent]->first;
    if (next != NULL && next->done == operation->link_request.done) {
        __builtin_prefetch(operation_of_link_request(next)->answer.bytes.data, 1);
        __builtin_prefetch(
            &operation->worker->routes[operation_of_link_request(next)->slot % SLOT_COUNT].sent, 1);
        operation_prefetch(next->next == NULL ? NULL : operation_of_link_request(next->next));
    }
}

bool forward_take_reply(struct operation *operation, const struct frame *frame, bool noted)
{
    prefetch_next_answered(operation);
    frame_take_payload(frame, &operation->answer.bytes);
    operation->reads.complete = false; /* an earlier attempt here does not count */
    if (TORC_UNLIKELY((frame->flags & RESPONSE_WITH_READS) != 0) &&
        read_keys_decode(&operation->answer.bytes, &operation->reads) != TORC_OK) {
        return false;
    }
    if (TORC_UNLIKELY(messages_are_attached(&operation->answer.bytes))) {
        messages_detach(&operation->answer.bytes, &operation->answer.messages);
    }
    if (TORC_UNLIKELY(operation->tracked)) {
        forward_settle_read(operation, noted);
    }
    return true;
}
