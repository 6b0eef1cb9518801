#include "node/tracking/invalidation.h"

#include "base/limits.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/os/mailbox.h"
#include "node/requests/client/client_index.h"
#include "node/requests/client/client_socket.h"
#include "node/requests/machine/connection.h"
#include "node/requests/peer/bus_output.h"
#include "node/requests/replies/replies.h"
#include "node/resp/reply.h"

#include <stdlib.h>
#include <string.h>

#define TARGETS_MAX 64 /* clients for one message; memory for all of them is allocated at once */
/* A message to a BCAST client takes no further keys beyond this size. */
#define BATCH_BYTES_MAX 16384

enum kind {
    KIND_KEY,
    KIND_ALL,
    KIND_BROKEN, /* the client that should get the invalidations is gone */
};

struct target {
    client_place to, from;
    size_t prefix; /* see posting_add */
    bool is_sent;  /* already sent, in the batch of an earlier message */
};

struct invalidation {
    struct mail mail; /* must be first */
    enum kind kind;
    uint32_t count, capacity;
    size_t key_size;
    uint64_t writer;
    struct target targets[]; /* followed by the key */
};

static char *message_key(struct invalidation *message)
{
    return (char *)(message->targets + message->capacity);
}

/* ---- posting ---- */

static struct invalidation *make(struct node *node, enum kind kind, uint32_t capacity,
                                 struct bytes key)
{
    struct invalidation *message =
        malloc(sizeof(*message) + capacity * sizeof(struct target) + key.size);
    if (message == NULL) {
        log_error(&node->log, "out of memory for invalidation messages: stopping");
        abort();
    }
    *message = (struct invalidation){.kind = kind, .capacity = capacity, .key_size = key.size};
    if (key.size > 0) {
        memcpy(message_key(message), key.data, key.size);
    }
    return message;
}

static void post(struct worker *worker, const struct worker *self, struct invalidation *message)
{
    mailbox_post(&worker->invalidations, &message->mail);
    if (worker != self) {
        worker_wake(worker);
    }
}

void posting_init(struct posting *posting, struct node *node, const struct worker *self,
                  struct bytes key)
{
    *posting = (struct posting){.node = node, .self = self, .key = key};
}

/* True if the unfinished message already has this target. Only for "everything has changed", which
 * many keys of a client may cause. Two clients with one receiver are two targets: the receiver may
 * be told for only one of them, and each must learn if the receiver is gone. */
static bool has_target(const struct invalidation *message, client_place to, client_place from)
{
    for (uint32_t i = 0; i < message->count; i++) {
        if (message->targets[i].to == to && message->targets[i].from == from) {
            return true;
        }
    }
    return false;
}

void posting_add(struct posting *posting, client_place to, client_place from, size_t prefix)
{
    struct node *node = posting->node;
    unsigned index = client_place_worker(to);
    struct invalidation *message = posting->by[index];
    bool all = posting->key.data == NULL;
    if (all && message != NULL && has_target(message, to, from)) {
        return;
    }
    if (message != NULL && message->count == message->capacity) {
        post(node->workers[index], posting->self, message);
        message = NULL;
    }
    if (message == NULL) {
        /* Most keys are cached by one or two clients. */
        uint32_t capacity = posting->by[index] == NULL ? 2 : TARGETS_MAX;
        message = make(node, all ? KIND_ALL : KIND_KEY, capacity, posting->key);
        message->writer = posting->writer;
        posting->by[index] = message;
    }
    message->targets[message->count++] = (struct target){.to = to, .from = from, .prefix = prefix};
}

void posting_send(struct posting *posting)
{
    for (unsigned i = 0; i < posting->node->worker_count; i++) {
        if (posting->by[i] != NULL) {
            post(posting->node->workers[i], posting->self, posting->by[i]);
            posting->by[i] = NULL;
        }
    }
}

/* ---- telling ---- */

/* Closes the connection if the client does not read its invalidations. It then knows that it has
 * missed some. */
static void check_room(struct connection *connection)
{
    struct worker *worker = connection->worker;
    if (buf_size(&connection->out) > CONNECTION_INVALIDATIONS_MAX &&
        !atomic_exchange(&connection->session.kill_wanted, true)) {
        connection->is_closed_for_output = true;
        log_rare(&worker->node->log, LOG_WARNING,
                 "%s does not read its invalidation messages: closing the connection",
                 connection->session.address);
        node_wake_worker(worker->node, worker->index);
    }
}

/* All bytes appended so far, sent or not. */
static uint64_t appended(const struct connection *connection)
{
    return stat_read(&connection->session.bytes_out) + buf_size(&connection->out);
}

/* True if the last thing in the output is the same message, "everything has changed", not sent
 * yet. */
static bool all_is_invalidated(const struct connection *connection)
{
    return connection->first == NULL && buf_size(&connection->out) > 0 &&
           appended(connection) == connection->invalidated_all_at;
}

static struct invalidation *next_message(const struct invalidation *message)
{
    return (struct invalidation *)message->mail.next;
}

/* True if the next message has the same BCAST client and prefix at `index`. */
static bool batch_continues(const struct invalidation *message, uint32_t index)
{
    const struct invalidation *next = next_message(message);
    const struct target *target = &message->targets[index];
    if (target->prefix == 0 || next == NULL || index >= next->count) {
        return false;
    }
    const struct target *other = &next->targets[index];
    return other->to == target->to && other->from == target->from &&
           other->prefix == target->prefix;
}

/* Writes the key of the message, and those of the next messages that belong to its batch. */
static void write_keys(struct reply_writer *writer, struct invalidation *message, uint32_t index)
{
    size_t count = 1;
    size_t size = message->key_size;
    for (const struct invalidation *last = message;
         size < BATCH_BYTES_MAX && batch_continues(last, index); count++) {
        last = next_message(last);
        size += last->key_size;
    }
    reply_array(writer, count);
    for (; count > 0; count--, message = next_message(message)) {
        reply_bulk(writer, (struct bytes){message_key(message), message->key_size});
        message->targets[index].is_sent = true;
    }
}

/* True if the tracking client has named `receiver` with REDIRECT. It may have named itself. */
static bool is_redirected(const struct target *target, const struct session *receiver)
{
    return target->to != target->from ||
           atomic_load_explicit(&receiver->redirect, memory_order_relaxed) == receiver->id;
}

static void tell_change(struct connection *connection, struct invalidation *message, uint32_t index)
{
    const struct session *session = &connection->session;
    struct buf text = {0};
    struct reply_writer writer = {.out = &text, .protocol = session->protocol};
    bool all = message->kind == KIND_ALL;
    if (all && all_is_invalidated(connection)) {
        return;
    }
    if (session->protocol == 3) {
        reply_push(&writer, 2);
        reply_bulk_text(&writer, "invalidate");
    } else if (is_redirected(&message->targets[index], session) && session_is_subscribed(session)) {
        reply_array(&writer, 3);
        reply_bulk_text(&writer, "message");
        reply_bulk_text(&writer, INVALIDATION_CHANNEL);
    } else {
        return; /* as in Redis: this client cannot be told */
    }
    if (all) {
        reply_null(&writer);
    } else {
        write_keys(&writer, message, index);
    }
    replies_tell(connection, &text);
    if (all && connection->first == NULL) {
        connection->invalidated_all_at = appended(connection);
    }
    check_room(connection);
}

/* Tells a client that its redirect target is gone, because the client may still cache keys. */
static void tell_broken(struct connection *connection, client_place gone)
{
    struct session *session = &connection->session;
    uint64_t redirect = atomic_load_explicit(&session->redirect, memory_order_relaxed);
    if (redirect != client_place_id(gone)) {
        return; /* it redirects to another client by now */
    }
    atomic_fetch_or(&session->modes, SESSION_REDIRECT_BROKEN);
    if (session->protocol == 3) {
        struct buf text = {0};
        struct reply_writer writer = {.out = &text, .protocol = 3};
        reply_push(&writer, 2);
        reply_bulk_text(&writer, "tracking-redir-broken");
        reply_integer(&writer, (int64_t)redirect);
        replies_tell(connection, &text);
    }
}

static void tell(struct worker *worker, struct invalidation *message, uint32_t index)
{
    const struct target *target = &message->targets[index];
    struct connection *connection =
        client_index_find(worker->client_index, client_place_id(target->to));
    bool redirected = target->to != target->from;
    if (connection != NULL && message->kind == KIND_BROKEN) {
        tell_broken(connection, target->from);
    } else if (connection != NULL) {
        tell_change(connection, message, index);
    } else if (!redirected) {
        struct bytes key = {message_key(message), message->key_size};
        bool all = message->kind == KIND_ALL;
        (void)bus_tell(worker, client_place_id(target->to), all ? NULL : &key,
                       message->writer); /* or it is gone */
    } else if (message->kind != KIND_BROKEN) {
        struct invalidation *broken = make(worker->node, KIND_BROKEN, 1, (struct bytes){NULL, 0});
        broken->targets[broken->count++] = (struct target){.to = target->from, .from = target->to};
        post(worker->node->workers[client_place_worker(target->from)], worker, broken);
    }
}

void invalidation_collect(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->invalidations);
    connections_collect_moved(worker); /* a client may have become a receiver on its way here */
    while (mail != NULL) {
        struct invalidation *message = (struct invalidation *)mail;
        mail = mail->next;
        for (uint32_t i = 0; i < message->count; i++) {
            if (!message->targets[i].is_sent) {
                tell(worker, message, i);
            }
        }
        free(message);
    }
}

void invalidation_discard(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->invalidations);
    while (mail != NULL) {
        struct mail *next = mail->next;
        free(mail);
        mail = next;
    }
}
