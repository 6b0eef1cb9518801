#include "node/control/views/held_writes.h"

#include "node/control/health/prober.h"
#include "node/control/slots/takeover_driver.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/persistence/persistence.h"
#include "ring/quorum/quorum.h"

#define LOOK_PERIOD_MS 100
#define MUTE_LEASES 2     /* leases without an acknowledgement; under loss TCP may need over one */
#define AWAITED_MS 2000   /* for so long, one reply that has waited counts as writes that wait */
#define BEHIND_MS_MIN 200 /* a peer that is so far behind is probed closely */

/* One position at a time is timed, in the stream with the longest backlog. So this takes one lock
 * for each peer, not one for each stream. */
static void follow_mark(struct peer_progress *progress, struct replica_stream *longest,
                        uint64_t now_ms)
{
    const struct replica_stream *marked = progress->marked;
    if (marked != NULL && !atomic_load(&marked->closed) &&
        atomic_load(&marked->acked) < progress->mark) {
        return;
    }
    progress->marked = longest;
    progress->marked_ms = now_ms;
    if (longest != NULL) {
        spin_lock(&longest->lock);
        progress->mark = stream_position(&longest->stream, longest->stream.appended);
        spin_unlock(&longest->lock);
    }
}

static void follow_streams(struct held_writes *held, struct peer *peer, uint64_t now_ms)
{
    struct peer_progress *progress = &held->progress[peer->index];
    const bool takeover_waits = takeover_driver_waits_for(held->takeover, peer->index);
    uint64_t heard = takeover_driver_answers(held->takeover, peer->index);
    struct replica_stream *longest = NULL;
    uint64_t longest_size = 0;
    bool is_awaited = takeover_waits;
    for (unsigned shard = 0; shard < held->thread->node->worker_count; shard++) {
        struct replica_stream *stream = atomic_load(&peer->streams[shard]);
        if (stream == NULL) {
            continue;
        }
        const uint64_t size = atomic_load_explicit(&stream->backlog_size, memory_order_relaxed);
        heard += atomic_load_explicit(&stream->acked, memory_order_relaxed) +
                 atomic_load_explicit(&stream->heard, memory_order_relaxed);
        is_awaited = is_awaited || (size > 0 && atomic_load(&stream->waiting) != 0);
        longest = size > longest_size ? stream : longest;
        longest_size = size > longest_size ? size : longest_size;
    }
    if ((longest == NULL && !takeover_waits) || heard != progress->heard ||
        progress->since_ms == 0) {
        progress->since_ms = now_ms;
    }
    progress->heard = heard;
    progress->awaited_ms = is_awaited ? now_ms : progress->awaited_ms;
    follow_mark(progress, longest, now_ms);
}

/* True if the peer has refused refills for lack of memory for a whole lease, so that a slot is not
 * served. Once the voters mark the peer as down, it may drop its old copies and use their
 * memory. */
static bool keeps_refusing(struct held_writes *held, const struct peer *peer, uint64_t now_ms)
{
    struct peer_progress *progress = &held->progress[peer->index];
    const uint64_t lease_ms = quorum_view(held->thread->quorum)->lease_ms;
    const uint64_t refused_ms = atomic_load(&peer->room.refused_ms);
    if (refused_ms == 0 || now_ms > refused_ms + lease_ms / 2) {
        progress->refuses_since_ms = 0;
    } else if (progress->refuses_since_ms == 0) {
        progress->refuses_since_ms = refused_ms;
    }
    return progress->refuses_since_ms != 0 && refused_ms >= progress->refuses_since_ms + lease_ms;
}

/* True if writes can wait for the peer: always if the peer is up, and once it has caught up in some
 * slot if it is syncing. */
static bool is_waited_for(struct node *node, enum node_status status, uint16_t peer)
{
    bool waited_for = status == NODE_UP;
    for (unsigned i = 0; i < SLOT_COUNT && !waited_for && status == NODE_SYNCING; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            continue;
        }
        for (unsigned j = 0; j < slot->copy.member_count; j++) {
            const struct copy_member *member = &slot->copy.members[j];
            waited_for = waited_for || (member->peer == peer && member->stage == MEMBER_ATTACHED);
        }
        slot_unlock(slot);
    }
    return waited_for;
}

/* Accusations that need no witness come first. */
static void accuse(struct held_writes *held, const struct node_id *id, bool is_certain)
{
    if (held->accused_count < ACCUSED_MAX) {
        const size_t at = is_certain ? held->certain_count++ : held->accused_count;
        held->accused[held->accused_count++] = held->accused[at];
        held->accused[at] = *id;
    }
}

static void look_at_peer(struct held_writes *held, struct peer *peer,
                         const struct view_node *member, uint64_t now_ms)
{
    struct node *node = held->thread->node;
    const struct peer_progress *progress = &held->progress[peer->index];
    const uint64_t lease_ms = quorum_view(held->thread->quorum)->lease_ms;
    follow_streams(held, peer, now_ms);
    if (keeps_refusing(held, peer, now_ms)) {
        accuse(held, &peer->id, true);
    } else if (now_ms >= progress->since_ms + MUTE_LEASES * lease_ms &&
               !persistence_excuses(node->persistence, &peer->id) &&
               is_waited_for(node, member->status, peer->index)) {
        accuse(held, &peer->id, persistence_blames_disk(node->persistence, &peer->id));
    }
    const uint64_t behind_ms = now_ms - progress->marked_ms;
    if (behind_ms >= BEHIND_MS_MIN) {
        probes_watch_closely(&held->prober->probes);
    }
    const uint8_t flags =
        (member->status == NODE_UP && member->trouble.set_aside ? FINDING_WRITES_WAIT : 0) |
        (member->status == NODE_SYNCING && behind_ms >= SLOW_AFTER_MS ? FINDING_BACKLOG : 0);
    if (flags != 0 && progress->awaited_ms != 0 && now_ms < progress->awaited_ms + AWAITED_MS &&
        held->finding_count < FINDINGS_MAX) {
        held->findings[held->finding_count++] =
            (struct probe_finding){.id = peer->id, .flags = flags};
    }
}

void held_writes_update(struct held_writes *held, uint64_t now_ms)
{
    struct node *node = held->thread->node;
    if (now_ms < held->look_at_ms) {
        return;
    }
    held->look_at_ms = now_ms + LOOK_PERIOD_MS;
    held->accused_count = held->certain_count = 0;
    held->finding_count = prober_findings(held->prober, held->findings);
    if (held->thread->steps_down || persistence_steps_down(node->persistence)) {
        accuse(held, &node->id, true);
    }
    const struct view *view = quorum_view(held->thread->quorum);
    const size_t peer_count = atomic_load(&node->peers->count);
    for (size_t i = 0; i < peer_count; i++) {
        struct peer *peer = peers_at(node->peers, (uint16_t)i);
        const int index = peer_is_known(peer) ? view_find(view, &peer->id) : -1;
        if (index >= 0 && !node_id_equal(&peer->id, &node->id)) {
            look_at_peer(held, peer, &view->nodes[index], now_ms);
        }
    }
}
