#include "node/tracking/remote_changes.h"

#include "base/error.h"
#include "node/bus/broadcast.h"
#include "node/bus/links.h"
#include "node/commands/call.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/replies/async_reply.h"
#include "node/resp/element.h"
#include "node/tracking/remote_reads.h"
#include "node/tracking/tracking.h"

#include <stdlib.h>

#define BEGIN_LIMIT_MS 2000 /* a client waits so long for its reply, if a node does not answer */
#define PRUNE_PERIOD_MS                                                                            \
    1000 /* pruning sends all prefixes again, so it is not done for each client */

/* Another node. */
struct source {
    struct recipient recipient;
    bool reports;                  /* it reports changes to keys with the prefixes of `confirmed` */
    bool is_complete;              /* false: we may have missed some of its changes */
    uint64_t asked_for, confirmed; /* versions of the prefixes; 0 = none */
    uint64_t ask_at_ms;            /* monotonic */
};

/* A client that waits for the reply to CLIENT TRACKING ON. */
struct waiter {
    struct async_reply *reply;
    uint64_t version; /* of the prefixes, which all nodes must have confirmed */
    uint64_t deadline_ms;
    struct waiter *next;
};

/*
 * The prefixes have a version, which grows with each byte of `added`. A node whose version is at
 * least `pruned_version` needs only the rest of `added`. Any other node gets all prefixes.
 *
 *      pruned_version         a node's `confirmed`        version_of
 *            | added: the node has these | it lacks these |
 */
struct remote_changes {
    struct worker *worker;
    struct links links;
    struct broadcast *sources;
    struct prefix_set prefixes; /* cover those of all clients */
    struct buf added;           /* a bulk for each prefix that is new since the last pruning */
    uint64_t pruned_version;
    bool has_lost_client; /* since the last pruning */
    uint64_t prune_at_ms; /* monotonic; not earlier */
    struct waiter *waiters;
};

static uint64_t version_of(const struct remote_changes *changes)
{
    return changes->pruned_version + buf_size(&changes->added);
}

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

/* True if every node has confirmed this version. With `gives_up`, each node that has not
 * will cause an invalidation of all keys when it does. */
static bool all_report(const struct remote_changes *changes, uint64_t version, bool gives_up)
{
    bool all = true;
    for (struct recipient *at = changes->sources->all; at != NULL; at = at->next) {
        struct source *source = (struct source *)at;
        if (at->is_member && source->confirmed < version) {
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
        if (!all_report(changes, waiter->version, overdue) && !overdue) {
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

static void write_all(const struct remote_changes *changes, struct reply_writer *writer)
{
    reply_array(writer, 1 + changes->prefixes.count);
    reply_bulk_text(writer, "torc.changes.only");
    for (size_t i = 0; i < changes->prefixes.count; i++) {
        reply_bulk(writer, changes->prefixes.items[i]);
    }
}

static void write_added_since(const struct remote_changes *changes, uint64_t version,
                              struct reply_writer *writer)
{
    const size_t size = version_of(changes) - version;
    const struct bytes bulks = {size == 0 ? "" : buf_tail(&changes->added) - size, size};
    size_t count = 0;
    for (struct bytes rest = bulks; element_take(&rest).size > 0;) {
        count++;
    }
    reply_array(writer, 1 + count);
    reply_bulk_text(writer, "torc.changes");
    buf_append(writer->out, bulks.data, bulks.size);
}

/* Sends the node the prefixes that it has not confirmed yet. Without any, the request serves as a
 * ping. */
static bool write_prefixes(struct recipient *recipient, struct reply_writer *writer,
                           uint64_t now_ms)
{
    struct source *source = (struct source *)recipient;
    const struct remote_changes *changes = recipient->broadcast->owner;
    const bool has_new_prefixes = source->reports && source->confirmed < version_of(changes);
    if (!has_new_prefixes && now_ms < source->ask_at_ms) {
        return false;
    }
    if (source->confirmed < changes->pruned_version) {
        write_all(changes, writer);
    } else {
        write_added_since(changes, source->confirmed, writer);
    }
    source->asked_for = version_of(changes);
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

/* False without memory. */
static bool add_prefixes(struct remote_changes *changes, const struct bytes *prefixes, size_t count)
{
    struct reply_writer added = {.out = &changes->added, .protocol = 2};
    const uint64_t before = version_of(changes);
    for (size_t i = 0; i < count; i++) {
        if (prefix_set_find(&changes->prefixes, prefixes[i]) == 0) {
            reply_bulk(&added, prefixes[i]);
        }
    }
    if (version_of(changes) != before) {
        struct prefix_set joined;
        if (prefix_set_join(&joined, &changes->prefixes, prefixes, count) != TORC_OK) {
            return false;
        }
        free(changes->prefixes.items);
        changes->prefixes = joined;
    }
    return !changes->added.failed;
}

static bool covers(const struct prefix_set *set, const struct prefix_set *other)
{
    for (size_t i = 0; i < other->count; i++) {
        if (prefix_set_find(set, other->items[i]) == 0) {
            return false;
        }
    }
    return true;
}

/* Keeps only the prefixes of the present clients. False without memory. */
static bool prune(struct remote_changes *changes)
{
    struct buf list = {0};
    struct prefix_set needed = {0};
    tracking_list_prefixes(changes->worker, &list);
    const bool has_memory =
        !list.failed && prefix_set_join(&needed, &(struct prefix_set){0},
                                        (const struct bytes *)(const void *)buf_head(&list),
                                        buf_size(&list) / sizeof(struct bytes)) == TORC_OK;
    buf_deinit(&list);
    if (!has_memory) {
        return false;
    }
    if (!covers(&needed, &changes->prefixes)) {
        changes->pruned_version = version_of(changes) + 1;
        buf_deinit(&changes->added);
    }
    prefix_set_deinit(&changes->prefixes);
    changes->prefixes = needed;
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
    changes->pruned_version = 1;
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
    uint64_t now_ms = clock_monotonic_ms();
    const bool added = changes != NULL && add_prefixes(changes, prefixes, count);
    struct waiter *waiter = added ? calloc(1, sizeof(*waiter)) : NULL;
    if (waiter == NULL) {
        log_error(&worker_node(call->worker)->log, "out of memory for tracking: stopping");
        abort(); /* otherwise the client would never hear of some changes */
    }
    ask_all(changes, now_ms);
    if (all_report(changes, version_of(changes), false)) {
        free(waiter);
        return false;
    }
    *waiter = (struct waiter){.reply = async_reply_begin(call),
                              .version = version_of(changes),
                              .deadline_ms = now_ms + BEGIN_LIMIT_MS,
                              .next = changes->waiters};
    if (waiter->reply == NULL) {
        log_error(&worker_node(call->worker)->log, "out of memory for tracking: stopping");
        abort();
    }
    changes->waiters = waiter;
    return true;
}

void remote_changes_end(struct worker *worker)
{
    if (worker->tracking.remote_changes != NULL) {
        worker->tracking.remote_changes->has_lost_client = true;
    }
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
    if (changes->has_lost_client && now_ms >= changes->prune_at_ms &&
        worker->tracking.bcast_clients > 0) {
        changes->has_lost_client = !prune(changes);
        changes->prune_at_ms = now_ms + PRUNE_PERIOD_MS;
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
    prefix_set_deinit(&changes->prefixes);
    buf_deinit(&changes->added);
    free(changes);
}
