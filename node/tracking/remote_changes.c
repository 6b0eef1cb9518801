#include "node/tracking/remote_changes.h"

#include "node/bus/broadcast.h"
#include "node/bus/links.h"
#include "node/commands/call.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/replies/async_reply.h"
#include "node/tracking/remote_reads.h"
#include "node/tracking/tracking.h"

#include <stdlib.h>
#include <string.h>

#define BEGIN_LIMIT_MS 2000 /* a client waits so long for its reply, if a node does not answer */

/* Another node. */
struct source {
    struct recipient recipient;
    bool reports;     /* it reports changes to keys with the first `confirmed` prefixes */
    bool is_complete; /* false: we may have missed some of its changes */
    size_t asked_for, confirmed; /* prefixes */
    uint64_t ask_at_ms;          /* monotonic */
};

/* A client that waits for the reply to CLIENT TRACKING ON. */
struct waiter {
    struct async_reply *reply;
    size_t prefix_count; /* which all nodes must have confirmed */
    uint64_t deadline_ms;
    struct waiter *next;
};

struct remote_changes {
    struct worker *worker;
    struct links links;
    struct broadcast *sources;
    struct bytes *prefixes; /* of all clients since the first one; owned */
    size_t prefix_count;
    struct waiter *waiters;
};

/* ---- what is heard ---- */

/* The links stay open after the last BCAST client has left, until remote_changes_tick. Meanwhile
 * their reports, and their closing, must not invalidate the reads of other clients. */
static void tell(const struct remote_changes *changes, uint16_t slot, struct bytes key,
                 uint64_t writer)
{
    if (changes->worker->tracking.bcast_clients > 0) {
        remote_reads_overtaken(changes->worker, slot);
        tracking_tell_everywhere(changes->worker, key, writer);
    }
}

/* Any key may have changed. */
static void invalidate_all(struct remote_changes *changes)
{
    tell(changes, FRAME_NO_SLOT, (struct bytes){NULL, 0}, 0);
}

static void on_invalidation(struct link *link, const struct frame *frame)
{
    struct remote_changes *changes = link->context;
    if (frame->slot == FRAME_NO_SLOT) {
        invalidate_all(changes);
        return;
    }
    struct bytes key = {frame->payload.size == 0 ? "" : frame->payload.data, frame->payload.size};
    tell(changes, frame->slot, key, frame->id);
}

/* The link is lost, and with it any changes that the node had yet to report. */
static void lose(struct recipient *recipient)
{
    struct source *source = (struct source *)recipient;
    const bool reported = source->reports;
    source->reports = false;
    source->is_complete = false;
    source->confirmed = 0;
    source->ask_at_ms = 0;
    if (reported) {
        invalidate_all(recipient->broadcast->owner);
    }
}

static void on_lost(struct link *link)
{
    const struct remote_changes *changes = link->context;
    lose(changes->sources->by_peer[link->peer->index]);
}

/* ---- clients that wait for their reply ---- */

/* True if every node has confirmed `prefix_count` prefixes. With `gives_up`, each node that has not
 * will cause an invalidation of all keys when it does. */
static bool all_report(const struct remote_changes *changes, size_t prefix_count, bool gives_up)
{
    bool all = true;
    for (struct recipient *at = changes->sources->all; at != NULL; at = at->next) {
        struct source *source = (struct source *)at;
        if (at->is_member && source->confirmed < prefix_count) {
            source->is_complete = source->is_complete && !gives_up;
            all = false;
        }
    }
    return all;
}

/* After its deadline a client gets its reply anyway. */
static void reply_to_waiters(struct remote_changes *changes, uint64_t now_ms)
{
    struct waiter **at = &changes->waiters;
    while (*at != NULL) {
        struct waiter *waiter = *at;
        const bool overdue = now_ms >= waiter->deadline_ms;
        if (!all_report(changes, waiter->prefix_count, overdue) && !overdue) {
            at = &waiter->next;
            continue;
        }
        *at = waiter->next;
        buf_append_text(&waiter->reply->bytes, "+OK\r\n");
        async_reply_give(waiter->reply);
        free(waiter);
    }
}

/* ---- asking ---- */

/* Sends the node the prefixes that it has not confirmed yet. Without any, the request serves as a
 * ping. */
static bool write_prefixes(struct recipient *recipient, struct reply_writer *writer,
                           uint64_t now_ms)
{
    struct source *source = (struct source *)recipient;
    const struct remote_changes *changes = recipient->broadcast->owner;
    const bool has_new_prefixes = source->reports && source->confirmed < changes->prefix_count;
    if (!has_new_prefixes && now_ms < source->ask_at_ms) {
        return false;
    }
    reply_array(writer, 1 + changes->prefix_count - source->confirmed);
    reply_bulk_text(writer, "torc.changes");
    for (size_t i = source->confirmed; i < changes->prefix_count; i++) {
        reply_bulk(writer, changes->prefixes[i]);
    }
    source->asked_for = changes->prefix_count;
    source->ask_at_ms = now_ms + REMOTE_ASK_PERIOD_MS;
    return true;
}

static void take_confirmation(struct recipient *recipient, const struct bytes *reply)
{
    struct source *source = (struct source *)recipient;
    struct remote_changes *changes = recipient->broadcast->owner;
    if (reply == NULL || reply->size == 0 || reply->data[0] != '+') {
        lose(recipient);
        return;
    }
    source->reports = true;
    source->confirmed = source->asked_for;
    if (!source->is_complete) {
        source->is_complete = true;
        invalidate_all(changes);
    }
    reply_to_waiters(changes, clock_monotonic_ms());
}

static const struct broadcast_type prefix_broadcast = {.recipient_size = sizeof(struct source),
                                                       .timeout_ms = REMOTE_ANSWER_LIMIT_MS,
                                                       .write = write_prefixes,
                                                       .take_reply = take_confirmation,
                                                       .left = lose};

static void ask_all(struct remote_changes *changes, uint64_t now_ms)
{
    broadcast_follow_view(changes->sources, changes->worker->view, TO_OTHERS_UP);
    broadcast_send(changes->sources, now_ms);
}

/* ---- the worker ---- */

static bool add_prefix(struct remote_changes *changes, struct bytes prefix)
{
    if (tracking_has_prefix(changes->prefixes, changes->prefix_count, prefix)) {
        return true;
    }
    struct bytes *prefixes =
        realloc(changes->prefixes, (changes->prefix_count + 1) * sizeof(*prefixes));
    if (prefixes == NULL) {
        return false;
    }
    changes->prefixes = prefixes;
    char *copy = malloc(prefix.size + 1);
    if (copy == NULL) {
        return false;
    }
    if (prefix.size > 0) {
        memcpy(copy, prefix.data, prefix.size);
    }
    prefixes[changes->prefix_count++] = (struct bytes){copy, prefix.size};
    return true;
}

/* NULL without memory. */
static struct remote_changes *changes_create(struct worker *worker)
{
    struct remote_changes *changes = calloc(1, sizeof(*changes));
    if (changes == NULL || (changes->sources = broadcast_create(&prefix_broadcast, &changes->links,
                                                                changes)) == NULL) {
        free(changes);
        return NULL;
    }
    changes->worker = worker;
    changes->links =
        (struct links){.trunks = {.node = worker->node, .transports = &worker->transports},
                       .invalidate = on_invalidation,
                       .lost = on_lost,
                       .context = changes};
    broadcast_follow_view(changes->sources, worker->view, TO_OTHERS_UP);
    for (struct recipient *at = changes->sources->all; at != NULL; at = at->next) {
        ((struct source *)at)->is_complete = true; /* no client has got its reply yet */
    }
    return changes;
}

bool remote_changes_begin(struct call *call, const struct bytes *prefixes, size_t count)
{
    if (call->worker->tracking.remote_changes == NULL) {
        call->worker->tracking.remote_changes = changes_create(call->worker);
    }
    struct remote_changes *changes = call->worker->tracking.remote_changes;
    const struct bytes any = {"", 0};
    uint64_t now_ms = clock_monotonic_ms();
    bool added = changes != NULL;
    for (size_t i = 0; added && i < (count == 0 ? 1 : count); i++) {
        added = add_prefix(changes, count == 0 ? any : prefixes[i]);
    }
    struct waiter *waiter = added ? calloc(1, sizeof(*waiter)) : NULL;
    if (waiter == NULL) {
        log_error(&worker_node(call->worker)->log, "out of memory for tracking: stopping");
        abort(); /* otherwise the client would never hear of some changes */
    }
    ask_all(changes, now_ms);
    if (all_report(changes, changes->prefix_count, false)) {
        free(waiter);
        return false;
    }
    *waiter = (struct waiter){.reply = async_reply_begin(call),
                              .prefix_count = changes->prefix_count,
                              .deadline_ms = now_ms + BEGIN_LIMIT_MS,
                              .next = changes->waiters};
    if (waiter->reply == NULL) {
        log_error(&worker_node(call->worker)->log, "out of memory for tracking: stopping");
        abort();
    }
    changes->waiters = waiter;
    return true;
}

void remote_changes_tick(struct worker *worker, uint64_t now_ms)
{
    struct remote_changes *changes = worker->tracking.remote_changes;
    if (TORC_LIKELY(changes == NULL)) {
        return;
    }
    links_expire(&changes->links, now_ms);
    if (worker->tracking.bcast_clients == 0 && changes->waiters == NULL) {
        worker->tracking.remote_changes = NULL;
        remote_changes_destroy(changes);
        return;
    }
    ask_all(changes, now_ms);
    reply_to_waiters(changes, now_ms);
}

const struct links *remote_changes_links(const struct worker *worker)
{
    const struct remote_changes *changes = worker->tracking.remote_changes;
    return changes == NULL ? NULL : &changes->links;
}

void remote_changes_destroy(struct remote_changes *changes)
{
    if (changes == NULL) {
        return;
    }
    reply_to_waiters(changes, UINT64_MAX);
    links_close(&changes->links);
    broadcast_destroy(changes->sources);
    for (size_t i = 0; i < changes->prefix_count; i++) {
        free((void *)(uintptr_t)changes->prefixes[i].data);
    }
    free(changes->prefixes);
    free(changes);
}
