#include "node/admin/settle_visit.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/commands/handlers.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/pubsub/pubsub.h"
#include "node/requests/machine/abandon.h"
#include "node/tracking/remote_changes.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_SIZE 160
/* After this time the visit goes back, to name the silent peer. A view may take that peer out. */
#define PING_LIMIT_MS 3000
#define LINKS_PER_PEER 2 /* for requests, and for the invalidations of prefixes */

struct settle_visit {
    struct task task;            /* must be first */
    struct worker *worker;       /* constant */
    _Atomic unsigned references; /* the client's worker has one, and `worker` while it is there */

    /* the client's worker */
    char last_found[TEXT_SIZE];

    /* whichever of the two has the visit */
    bool has_marks;
    uint64_t last_sequence; /* of the requests that it waits for */
    struct ack_set acks;    /* the ends of the streams of the worker's slots */
    size_t next_link;       /* to be pinged: see link_at */
    struct link_request ping;
    char found[TEXT_SIZE]; /* what is pending; "" = nothing */
};

void settle_visit_release(struct settle_visit *visit)
{
    if (visit != NULL && atomic_fetch_sub(&visit->references, 1) == 1) {
        ack_set_deinit(&visit->acks);
        free(visit);
    }
}

bool settle_is_request(const struct request *request)
{
    return request->wait == WAIT_NODE && request->command != NULL &&
           request->command->handler == debug_settle_command;
}

/* ---- the queues of the visited worker ---- */

static void take_marks(struct settle_visit *visit)
{
    struct worker *worker = visit->worker;
    struct peers *peers = worker->node->peers;
    visit->has_marks = true;
    visit->last_sequence = worker->last_sequence;
    ack_set_deinit(&visit->acks);
    for (size_t i = 0; i < atomic_load(&peers->count); i++) {
        struct replica_stream *stream =
            atomic_load(&peers_at(peers, (uint16_t)i)->streams[worker->index]);
        if (stream != NULL && atomic_load(&stream->backlog_size) > 0) {
            replica_stream_lock_whole(stream);
            const uint64_t end = stream_end_position(&stream->stream);
            spin_unlock(&stream->lock);
            ack_set_add(&visit->acks, stream, end, end);
            worker_note_stream(worker, worker->node, stream); /* lazy data would wait for a tick */
        }
    }
}

static bool find_stream(struct settle_visit *visit)
{
    const struct ack_set *acks = &visit->acks;
    for (size_t i = 0; i < acks->count; i++) {
        const struct ack_range *range = acks->many != NULL ? &acks->many[i] : &acks->few[i];
        const struct replica_stream *stream = range->stream;
        if (atomic_load(&stream->acked) < range->last && !atomic_load(&stream->closed)) {
            const struct peer *peer = peers_at(visit->worker->node->peers, stream->peer);
            snprintf(visit->found, TEXT_SIZE, "has writes that node %s has not acknowledged",
                     naming_short_id(&peer->id).text);
            return true;
        }
    }
    return false;
}

/* A blocking command has been handled once it waits for a value. Two of DEBUG SETTLE must not wait
 * for each other. */
static bool is_awaited(const struct settle_visit *visit, const struct request *request)
{
    const bool blocks = request->state == STATE_UNDER_WAY && request->wait != WAIT_HELPER &&
                        request->blocked != NULL && !request_is_abandoned(request);
    return request->sequence <= visit->last_sequence && !blocks && !settle_is_request(request);
}

static bool find_request(struct settle_visit *visit, const struct request *list)
{
    for (const struct request *at = list; at != NULL; at = at->wait_next) {
        if (is_awaited(visit, at)) {
            snprintf(visit->found, TEXT_SIZE, "has a request with wait=%s (see DEBUG REQUESTS)",
                     wait_reason_name(at->wait));
            return true;
        }
    }
    return false;
}

/* The mailboxes need no look: the worker empties them in each round, so before the next visit. */
static bool find_pending(struct settle_visit *visit)
{
    const struct wait_lists *waits = &visit->worker->waits;
    if (find_stream(visit) || find_request(visit, waits->held) ||
        find_request(visit, waits->others) || find_request(visit, waits->unacknowledged)) {
        return true;
    }
    if (pubsub_waits(visit->worker)) {
        snprintf(visit->found, TEXT_SIZE, "has messages for subscribers");
        return true;
    }
    return false;
}

/* ---- its peers ---- */

/* Numbers the worker's links. NULL if nothing can be on its way there, or if the peer is down. */
static struct link *link_at(struct worker *worker, size_t number)
{
    const struct links *sets[LINKS_PER_PEER] = {worker->links, remote_changes_links(worker)};
    const struct links *links = sets[number % LINKS_PER_PEER];
    struct link *link = links == NULL ? NULL : links->by_peer[number / LINKS_PER_PEER];
    if (link == NULL || link->state == LINK_IDLE || worker->view == NULL) {
        return NULL;
    }
    const int index = view_find(worker->view, &link->peer->id);
    return index >= 0 && worker->view->nodes[index].status != NODE_DOWN ? link : NULL;
}

/* Some frames get no response: a cancel, and a peer's invalidation. A PING and its answer follow
 * them on the same link. After the last link, or a failure, the visit goes back. */
static void ping_next(struct settle_visit *visit)
{
    const size_t count = LINKS_PER_PEER * atomic_load(&visit->worker->node->peers->count);
    for (; visit->next_link < count; visit->next_link++) {
        struct link *link = link_at(visit->worker, visit->next_link);
        if (link == NULL) {
            continue;
        }
        snprintf(visit->found, TEXT_SIZE, "has no answer from node %s",
                 naming_short_id(&link->peer->id).text);
        visit->ping.deadline_ms = clock_monotonic_ms() + PING_LIMIT_MS;
        if (link_send(link, &visit->ping, FRAME_NO_SLOT, 0, (struct bytes){NULL, 0},
                      BYTES_LITERAL("*1\r\n$4\r\nPING\r\n")) != TORC_OK) {
            settle_visit_release(visit);
        }
        return;
    }
    visit->found[0] = '\0';
    settle_visit_release(visit);
}

static void on_pong(struct link_request *ping, int result, const struct frame *frame)
{
    (void)frame;
    struct settle_visit *visit =
        (struct settle_visit *)(void *)((char *)ping - offsetof(struct settle_visit, ping));
    if (result == TORC_OK) {
        visit->next_link++;
        ping_next(visit);
    } else {
        settle_visit_release(visit);
    }
}

static void on_arrival(struct task *task)
{
    struct settle_visit *visit = (struct settle_visit *)task;
    if (atomic_load(&visit->worker->node->stopping)) { /* its links and streams may be gone */
        snprintf(visit->found, TEXT_SIZE, "is stopping");
        settle_visit_release(visit);
        return;
    }
    if (!visit->has_marks) {
        take_marks(visit);
    }
    if (find_pending(visit)) {
        settle_visit_release(visit);
    } else {
        ping_next(visit);
    }
}

/* ---- the client's worker ---- */

struct settle_visit *settle_visit_create(struct worker *worker)
{
    struct settle_visit *visit = malloc(sizeof(*visit));
    if (visit != NULL) {
        *visit = (struct settle_visit){
            .task.done = on_arrival, .worker = worker, .references = 1, .ping.done = on_pong};
    }
    return visit;
}

static bool is_back(const struct settle_visit *visit)
{
    return atomic_load(&visit->references) == 1;
}

static void send_out(struct settle_visit *visit)
{
    atomic_fetch_add(&visit->references, 1);
    helpers_yield(visit->worker, &visit->task);
    worker_wake(visit->worker);
}

void settle_visit_begin(struct settle_visit *visit)
{
    assert(is_back(visit));
    visit->has_marks = false;
    visit->next_link = 0;
    snprintf(visit->last_found, TEXT_SIZE, "does not answer");
    send_out(visit);
}

void settle_visit_poll(struct settle_visit *visit, struct buf *pending)
{
    if (is_back(visit)) {
        if (visit->found[0] == '\0') {
            return;
        }
        memcpy(visit->last_found, visit->found, TEXT_SIZE);
        send_out(visit);
    }
    buf_append_format(pending, "; worker %u %s", visit->worker->index, visit->last_found);
}
