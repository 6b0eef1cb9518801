#include "node/tracking/remote_changes.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/commands/call.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/late_reply.h"
#include "node/resp/request_text.h"
#include "node/tracking/remote_reads.h"
#include "node/tracking/tracking.h"

#include <stdlib.h>
#include <string.h>

#define BEGIN_LIMIT_MS 2000 /* a client waits so long for its reply, if a node does not answer */

/* Another node. */
struct source {
    struct link_request request;
    struct remote_changes *changes;
    uint16_t peer;
    bool is_up;  /* by the view */
    bool asking; /* a request is under way */
    bool tells;  /* it tells of changes to keys with the first `confirmed` prefixes */
    bool missed; /* it may have changed keys unheard */
    size_t asked_for, confirmed; /* prefixes */
    uint64_t ask_at_ms;          /* monotonic */
    struct buf command;          /* what was sent last: a large one leaves in parts, from here */
};

/* A client that waits for its reply. */
struct beginner {
    struct late_reply *reply;
    size_t prefix_count; /* which all nodes must have confirmed */
    uint64_t deadline_ms;
    struct beginner *next;
};

struct remote_changes {
    struct worker *worker;
    struct links links;
    struct source *sources[NODES_MAX]; /* by peer; NULL until needed */
    struct bytes *prefixes;            /* of all clients since the first one; owned */
    size_t prefix_count;
    struct beginner *beginners;
};

static size_t peer_count(const struct remote_changes *changes)
{
    return atomic_load_explicit(&changes->worker->node->peers->count, memory_order_acquire);
}

/* ---- what is heard ---- */

/* Any key may have changed. */
static void tell_all(struct remote_changes *changes)
{
    remote_reads_overtaken(changes->worker, FRAME_NO_SLOT);
    tracking_tell_everywhere(changes->worker, (struct bytes){NULL, 0}, 0);
}

static void on_told(struct link *link, const struct frame *frame)
{
    struct remote_changes *changes = link->context;
    if (frame->slot == FRAME_NO_SLOT) {
        tell_all(changes);
        return;
    }
    struct bytes key = {frame->payload.size == 0 ? "" : frame->payload.data, frame->payload.size};
    remote_reads_overtaken(changes->worker, frame->slot);
    tracking_tell_everywhere(changes->worker, key, frame->id);
}

static void lose(struct source *source)
{
    bool told = source->tells;
    source->tells = false;
    source->missed = true;
    source->confirmed = 0;
    source->ask_at_ms = 0; /* at the next tick */
    if (told) {
        tell_all(source->changes);
    }
}

static void on_lost(struct link *link)
{
    const struct remote_changes *changes = link->context;
    struct source *source = changes->sources[link->peer->index];
    if (source != NULL) {
        lose(source);
    }
}

/* ---- clients that wait for their reply ---- */

static bool all_tell(const struct remote_changes *changes, size_t prefix_count)
{
    for (size_t i = 0; i < peer_count(changes); i++) {
        const struct source *source = changes->sources[i];
        if (source != NULL && source->is_up &&
            !(source->tells && source->confirmed >= prefix_count)) {
            return false;
        }
    }
    return true;
}

/* Replies to the clients for which every node tells of changes. After its deadline a client gets
 * its reply anyway, and is told more when the last node answers. */
static void reply_to_beginners(struct remote_changes *changes, uint64_t now_ms)
{
    struct beginner **at = &changes->beginners;
    while (*at != NULL) {
        struct beginner *beginner = *at;
        bool late = now_ms >= beginner->deadline_ms;
        if (!late && !all_tell(changes, beginner->prefix_count)) {
            at = &beginner->next;
            continue;
        }
        for (size_t i = 0; late && i < peer_count(changes); i++) {
            struct source *source = changes->sources[i];
            if (source != NULL && source->confirmed < beginner->prefix_count) {
                source->missed = true;
            }
        }
        *at = beginner->next;
        buf_append_text(&beginner->reply->bytes, "+OK\r\n");
        late_reply_give(beginner->reply);
        free(beginner);
    }
}

/* ---- asking ---- */

static void on_answer(struct link_request *request, int result, const struct frame *frame)
{
    struct source *source = (struct source *)((char *)request - offsetof(struct source, request));
    struct remote_changes *changes = source->changes;
    source->asking = false;
    if (result != TORC_OK || frame->payload.size == 0 || frame->payload.data[0] != '+') {
        lose(source);
        return;
    }
    source->tells = true;
    source->confirmed = source->asked_for;
    if (source->missed) {
        source->missed = false;
        tell_all(changes);
    }
    reply_to_beginners(changes, clock_monotonic_ms());
}

/* Asks the node for changes to keys with the prefixes that it has not confirmed yet. Without any it
 * only shows that it is there. */
static void ask(struct source *source, uint64_t now_ms)
{
    struct remote_changes *changes = source->changes;
    struct link *link = links_get(&changes->links, source->peer);
    struct reply_writer writer = {.out = &source->command, .protocol = 2};
    buf_reset(&source->command, 0);
    reply_array(&writer, 1 + changes->prefix_count - source->confirmed);
    reply_bulk_text(&writer, "torc.changes");
    for (size_t i = source->confirmed; i < changes->prefix_count; i++) {
        reply_bulk(&writer, changes->prefixes[i]);
    }
    source->asked_for = changes->prefix_count;
    source->ask_at_ms = now_ms + REMOTE_ASK_PERIOD_MS;
    source->request.deadline_ms = now_ms + REMOTE_ANSWER_LIMIT_MS;
    source->request.done = on_answer;
    source->asking = link != NULL && !source->command.failed &&
                     link_send(link, &source->request, FRAME_NO_SLOT, 0, (struct bytes){NULL, 0},
                               buf_bytes(&source->command)) == TORC_OK;
    if (!source->asking) {
        lose(source);
    }
}

/* Sets `is_up` of every source, and adds one for each node that has come up. `missed`: it may have
 * changed keys since then. */
static void follow_view(struct remote_changes *changes, bool missed)
{
    const struct worker *worker = changes->worker;
    const struct view *view = worker->view;
    for (size_t i = 0; i < peer_count(changes); i++) {
        if (changes->sources[i] != NULL) {
            changes->sources[i]->is_up = false;
        }
    }
    for (size_t i = 0; view != NULL && i < view->node_count; i++) {
        const struct node_id *id = &view->nodes[i].id;
        const struct peer *peer =
            view->nodes[i].status != NODE_UP || node_id_equal(id, &worker->node->id)
                ? NULL
                : peers_get(worker->node->peers, id);
        if (peer == NULL) {
            continue;
        }
        struct source *source = changes->sources[peer->index];
        if (source == NULL) {
            source = calloc(1, sizeof(*source));
            if (source == NULL) {
                continue; /* it is tried again at the next tick */
            }
            *source = (struct source){.changes = changes, .peer = peer->index, .missed = missed};
            changes->sources[peer->index] = source;
        }
        source->is_up = true;
    }
}

/* Asks those nodes that must be asked now. */
static void ask_all(struct remote_changes *changes, uint64_t now_ms, bool missed)
{
    follow_view(changes, missed);
    for (size_t i = 0; i < peer_count(changes); i++) {
        struct source *source = changes->sources[i];
        if (source == NULL) {
            continue;
        }
        bool wanted = source->tells && source->confirmed < changes->prefix_count;
        if (source->is_up && !source->asking && (wanted || now_ms >= source->ask_at_ms)) {
            ask(source, now_ms);
        } else if (!source->is_up && source->tells) {
            lose(source); /* what it had yet to tell may never come */
        }
    }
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

static struct remote_changes *changes_of(struct worker *worker)
{
    if (worker->remote_changes == NULL) {
        struct remote_changes *changes = calloc(1, sizeof(*changes));
        if (changes != NULL) {
            changes->worker = worker;
            changes->links =
                (struct links){.trunks = {.node = worker->node, .transports = &worker->transports},
                               .told = on_told,
                               .lost = on_lost,
                               .context = changes};
        }
        worker->remote_changes = changes;
    }
    return worker->remote_changes;
}

bool remote_changes_begin(struct call *call, const struct bytes *prefixes, size_t count)
{
    struct remote_changes *changes = changes_of(call->worker);
    const struct bytes any = {"", 0};
    uint64_t now_ms = clock_monotonic_ms();
    bool added = changes != NULL;
    for (size_t i = 0; added && i < (count == 0 ? 1 : count); i++) {
        added = add_prefix(changes, count == 0 ? any : prefixes[i]);
    }
    struct beginner *beginner = added ? calloc(1, sizeof(*beginner)) : NULL;
    if (beginner == NULL) {
        log_error(&worker_node(call->worker)->log, "out of memory for tracking: stopping");
        abort(); /* otherwise the client would never hear of some changes */
    }
    ask_all(changes, now_ms, false);
    if (all_tell(changes, changes->prefix_count)) {
        free(beginner);
        return false;
    }
    *beginner = (struct beginner){.reply = late_reply_begin(call),
                                  .prefix_count = changes->prefix_count,
                                  .deadline_ms = now_ms + BEGIN_LIMIT_MS,
                                  .next = changes->beginners};
    if (beginner->reply == NULL) {
        log_error(&worker_node(call->worker)->log, "out of memory for tracking: stopping");
        abort();
    }
    changes->beginners = beginner;
    return true;
}

void remote_changes_tick(struct worker *worker, uint64_t now_ms)
{
    struct remote_changes *changes = worker->remote_changes;
    if (TORC_LIKELY(changes == NULL)) {
        return;
    }
    links_expire(&changes->links, now_ms);
    if (worker->told_everywhere == 0 && changes->beginners == NULL) {
        worker->remote_changes = NULL;
        remote_changes_destroy(changes);
        return;
    }
    ask_all(changes, now_ms, true);
    reply_to_beginners(changes, now_ms);
}

void remote_changes_destroy(struct remote_changes *changes)
{
    if (changes == NULL) {
        return;
    }
    reply_to_beginners(changes, UINT64_MAX);
    links_close(&changes->links);
    for (size_t i = 0; i < NODES_MAX; i++) {
        if (changes->sources[i] != NULL) {
            buf_deinit(&changes->sources[i]->command);
        }
        free(changes->sources[i]);
    }
    for (size_t i = 0; i < changes->prefix_count; i++) {
        free((void *)(uintptr_t)changes->prefixes[i].data);
    }
    free(changes->prefixes);
    free(changes);
}
