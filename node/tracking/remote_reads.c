#include "node/tracking/remote_reads.h"

#include "node/bus/broadcast.h"
#include "node/core/peers.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/requests/machine/request.h"
#include "node/tracking/tracking.h"

#include <stdlib.h>

struct remote_reads_peer {
    struct recipient recipient; /* of the PINGs */
    uint64_t ask_at_ms;         /* monotonic */
    struct tracked *keys;
};

static struct remote_reads_peer *peer_at(const struct remote_reads *remote_reads, size_t index)
{
    return remote_reads->peers == NULL
               ? NULL
               : (struct remote_reads_peer *)remote_reads->peers->by_peer[index];
}

/* All peers are below this index. */
static size_t peer_count(const struct worker *worker)
{
    return worker->tracking.remote_reads->peers == NULL
               ? 0
               : atomic_load_explicit(&worker->node->peers->count, memory_order_acquire);
}

void remote_reads_deinit(struct remote_reads *remote_reads)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        struct remote_reads_peer *peer = peer_at(remote_reads, i);
        struct tracked_key *key;
        while (peer != NULL && (key = tracked_take_any(&peer->keys, 0)) != NULL) {
            tracked_key_free(key);
        }
    }
    broadcast_destroy(remote_reads->peers);
}

static bool write_ping(struct recipient *recipient, struct reply_writer *writer, uint64_t now_ms)
{
    struct remote_reads_peer *peer = (struct remote_reads_peer *)recipient;
    if (peer->keys == NULL || now_ms < peer->ask_at_ms) {
        return false;
    }
    peer->ask_at_ms = now_ms + REMOTE_ASK_PERIOD_MS;
    buf_append_text(writer->out, "*1\r\n$4\r\nPING\r\n");
    return true;
}

static void take_pong(struct recipient *recipient, const struct bytes *reply)
{
    if (reply == NULL) {
        remote_reads_lost(recipient->broadcast->owner, recipient->peer);
    }
}

static const struct broadcast_type ping_broadcast = {.recipient_size =
                                                         sizeof(struct remote_reads_peer),
                                                     .timeout_ms = REMOTE_ANSWER_LIMIT_MS,
                                                     .write = write_ping,
                                                     .take_reply = take_pong};

/* NULL without memory. */
static struct remote_reads_peer *peer_reads_of(struct worker *worker, uint16_t peer)
{
    struct broadcast **peers = &worker->tracking.remote_reads->peers;
    if (*peers == NULL) {
        *peers = broadcast_create(&ping_broadcast, worker->links, worker);
    }
    return *peers == NULL ? NULL : (struct remote_reads_peer *)broadcast_add(*peers, peer);
}

void remote_reads_sent(struct request *request)
{
    request->invalidation_stamp =
        remote_reads_stamp(request->worker->tracking.remote_reads, request->slot);
}

void remote_reads_answered(const struct request *request, const struct session *session, bool noted)
{
    struct worker *worker = request->worker;
    uint64_t term = atomic_load(&worker->node->term);
    /* Without a lease, this node may not learn of a view that gives the slot to another node. */
    bool kept = noted &&
                remote_reads_stamp(worker->tracking.remote_reads, request->slot) ==
                    request->invalidation_stamp &&
                worker_may_answer(worker, term);
    if (kept && tracking_hears_everything(session)) {
        return;
    }
    /* A BCAST client of the direct port hears only of changes at this node, not at the peer. */
    bool notes = kept && !tracking_is_broadcast(session);
    struct remote_reads_peer *peer = notes ? peer_reads_of(worker, request->target_sent) : NULL;
    if (!read_keys_are_known(&request_rare(request)->reads)) {
        tracking_forget_at_once(worker, session, (struct bytes){NULL, 0});
        return;
    }
    struct bytes key;
    for (size_t at = 0; read_keys_next(&request_rare(request)->reads, &at, &key);) {
        peer == NULL ? tracking_forget_at_once(worker, session, key)
                     : tracking_note_key(worker, &peer->keys, session, key);
    }
}

void remote_reads_invalidate(struct worker *worker, uint16_t index, const struct frame *frame)
{
    if (frame->slot == FRAME_NO_SLOT) {
        remote_reads_lost(worker, index);
        return;
    }
    struct remote_reads_peer *peer = peer_at(worker->tracking.remote_reads, index);
    worker->tracking.remote_reads->invalidations[frame->slot]++;
    if (peer != NULL) {
        tracking_tell_taken(
            worker, tracked_take(&peer->keys, frame->payload, key_hash(frame->payload)), frame->id);
    }
}

void remote_reads_overtaken(struct worker *worker, uint16_t slot)
{
    if (slot == FRAME_NO_SLOT) {
        worker->tracking.remote_reads->all_invalidations++;
    } else {
        worker->tracking.remote_reads->invalidations[slot]++;
    }
}

void remote_reads_lost(struct worker *worker, uint16_t index)
{
    struct remote_reads_peer *peer = peer_at(worker->tracking.remote_reads, index);
    struct tracked_key *taken = NULL;
    struct tracked_key *key;
    worker->tracking.remote_reads->all_invalidations++;
    while (peer != NULL && (key = tracked_take_any(&peer->keys, 0)) != NULL) {
        key->next = taken;
        taken = key;
    }
    tracking_tell_taken(worker, taken, 0);
}

struct misplacing {
    struct worker *worker;
    uint16_t peer;
};

/* True if, by the present view, the peer does not lead the key's slot. */
static bool is_misplaced(void *context, const struct tracked_key *key)
{
    const struct misplacing *misplacing = context;
    const struct worker *worker = misplacing->worker;
    uint16_t owners[COPIES_MAX];
    uint16_t slot = key_groups_slot(worker->groups.now, tracked_key_bytes(key));
    const struct peer *peer = peers_at(worker->node->peers, misplacing->peer);
    return view_owners(worker->view, slot, owners) == 0 ||
           !node_id_equal(&worker->view->nodes[owners[0]].id, &peer->id);
}

void remote_reads_follow_view(struct worker *worker)
{
    const size_t count = worker->view == NULL ? 0 : peer_count(worker);
    for (size_t i = 0; i < count; i++) {
        struct remote_reads_peer *peer = peer_at(worker->tracking.remote_reads, i);
        if (peer != NULL) {
            struct misplacing misplacing = {worker, (uint16_t)i};
            tracking_tell_taken(worker, tracked_take_where(&peer->keys, is_misplaced, &misplacing),
                                0);
        }
    }
}

void remote_reads_tick(struct worker *worker, uint64_t now_ms)
{
    if (worker->tracking.remote_reads->peers != NULL) {
        broadcast_send(worker->tracking.remote_reads->peers, now_ms);
    }
}

bool remote_reads_forget_any(struct worker *worker)
{
    const size_t count = peer_count(worker);
    uint64_t seed = prng_next(&worker->prng);
    for (size_t i = 0; i < count; i++) {
        struct remote_reads_peer *peer = peer_at(worker->tracking.remote_reads, (i + seed) % count);
        if (peer != NULL && peer->keys != NULL) {
            tracking_tell_taken(worker, tracked_take_any(&peer->keys, seed >> 16), 0);
            return true;
        }
    }
    return false;
}
