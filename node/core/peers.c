#include "node/core/peers.h"

#include "base/error.h"
#include "node/os/clock.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct peers *peers_create(void)
{
    struct peers *peers = calloc(1, sizeof(*peers));
    if (peers != NULL) {
        pthread_mutex_init(&peers->lock, NULL);
    }
    return peers;
}

void peers_destroy(struct peers *peers)
{
    if (peers == NULL) {
        return;
    }
    for (size_t i = 0; i < peers->count; i++) {
        struct peer *peer = peers->items[i];
        for (unsigned shard = 0; shard < WORKERS_MAX; shard++) {
            replica_stream_destroy(peer->streams[shard]);
        }
        pthread_mutex_destroy(&peer->lock);
        free(peer);
    }
    while (peers->closed != NULL) {
        struct replica_stream *stream = peers->closed;
        peers->closed = stream->next_closed;
        replica_stream_destroy(stream);
    }
    pthread_mutex_destroy(&peers->lock);
    free(peers);
}

struct peer *peers_at(struct peers *peers, uint16_t index)
{
    assert(index < atomic_load(&peers->count));
    return atomic_load_explicit(&peers->items[index], memory_order_acquire);
}

struct peer *peers_find(struct peers *peers, const struct node_id *id)
{
    size_t count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (size_t i = 0; i < count; i++) {
        struct peer *peer = peers_at(peers, (uint16_t)i);
        if (peer_is_known(peer) && node_id_equal(&peer->id, id)) {
            return peer;
        }
    }
    return NULL;
}

/* The free entry with the lowest index, so that loops over the entries stay short. NULL: the table
 * is full, or there is no memory. */
static struct peer *find_free_locked(struct peers *peers)
{
    const size_t count = atomic_load(&peers->count);
    for (size_t i = 0; peers->taken < count && i < count; i++) {
        struct peer *peer = peers_at(peers, (uint16_t)i);
        if (atomic_load(&peer->state) == PEER_FREE) {
            return peer;
        }
    }
    struct peer *peer = count < NODES_MAX ? calloc(1, sizeof(*peer)) : NULL;
    if (peer != NULL) {
        peer->index = (uint16_t)count;
        pthread_mutex_init(&peer->lock, NULL);
        atomic_store_explicit(&peers->items[count], peer, memory_order_release);
        atomic_store_explicit(&peers->count, count + 1, memory_order_release);
    }
    return peer;
}

static struct peer *get_locked(struct peers *peers, const struct node_id *id, bool may_add)
{
    struct peer *peer = peers_find(peers, id);
    if (peer == NULL && may_add && (peer = find_free_locked(peers)) != NULL) {
        assert(atomic_load(&peer->references) == 0);
        peer->id = *id;
        atomic_store(&peer->was_used, true);
        atomic_store(&peer->state, PEER_KNOWN);
        peers->taken++;
    }
    return peer;
}

struct peer *peers_get(struct peers *peers, const struct node_id *id)
{
    struct peer *peer = peers_find(peers, id);
    if (peer == NULL) {
        pthread_mutex_lock(&peers->lock);
        peer = get_locked(peers, id, true);
        pthread_mutex_unlock(&peers->lock);
    }
    return peer;
}

static bool is_crowded_locked(const struct peers *peers, const struct view *view)
{
    return peers->taken >= view->node_count + STRANGERS_MAX || peers->taken == NODES_MAX;
}

struct peer *peers_meet(struct peers *peers, const struct view *view, const struct node_id *id)
{
    pthread_mutex_lock(&peers->lock);
    const bool may_add = !is_crowded_locked(peers, view) || view_find(view, id) >= 0;
    struct peer *peer = get_locked(peers, id, may_add);
    if (peer != NULL) {
        peer_retain(peer);
    }
    pthread_mutex_unlock(&peers->lock);
    return peer;
}

/* ---- forgetting ---- */

void peer_retain(struct peer *peer)
{
    assert(atomic_load(&peer->state) != PEER_FREE);
    atomic_fetch_add(&peer->references, 1);
}

void peer_release(struct peer *peer)
{
    if (peer != NULL) {
        atomic_store(&peer->was_used, true); /* first: see take_use */
        const unsigned before = atomic_fetch_sub(&peer->references, 1);
        assert(before > 0);
    }
}

void peers_note_tick(struct peers *peers, unsigned worker)
{
    const uint64_t round = atomic_load(&peers->round);
    if (atomic_load(&peers->ticks[worker].before) != round) {
        atomic_store(&peers->ticks[worker].before, peers->ticks[worker].last);
        peers->ticks[worker].last = round;
    }
}

/* True if the peer was in use at any time since the last call. */
static bool take_use(struct peer *peer)
{
    const bool is_held = atomic_load(&peer->references) > 0 || atomic_load(&peer->long_effects) > 0;
    return atomic_exchange(&peer->was_used, false) || is_held;
}

/* Not memset: loops over all entries read the atomic fields meanwhile. */
static void clear(struct peer *peer)
{
    pthread_mutex_lock(&peer->lock);
    peer->address = (struct gossip_address){0};
    memset(peer->receive, 0, sizeof(peer->receive));
    pthread_mutex_unlock(&peer->lock);
    peer->opened_ms = peer->incarnation = peer->zone = 0;
    peer->asked_epoch = peer->crashed_request = peer->moved_ms = 0;
    peer->is_in_other_zone = false;
    peer->acks_incarnation = 0;
    peer->has_acks_in_sync = false;
    peer->disk_takes = 0;
    struct replica_room *room = &peer->room;
    room->request = room->until_ms = room->credit_until_ms = room->refused_ms = 0;
    room->short_searches_until_ms = 0;
    room->credit = 0;
    room->is_paced = false;
    for (unsigned shard = 0; shard < WORKERS_MAX; shard++) {
        assert(atomic_load(&peer->streams[shard]) == NULL);
        peer->disk_positions[shard] = 0;
    }
}

/* A stranger may be a member by a view that this node lacks, and rely on what it has told this
 * node. A lease that began after its last message proves that there was no such view. A full table
 * cannot wait for that proof: it may be what keeps this node from getting a lease. */
static bool forget_if_unused(struct peers *peers, struct peer *peer,
                             const struct peers_sweep *sweep)
{
    pthread_mutex_lock(&peers->lock); /* keeps peers_meet out */
    if (take_use(peer) || view_find(sweep->installed, &peer->id) >= 0 ||
        view_find(sweep->newest, &peer->id) >= 0) {
        peer->used_ms = sweep->now_ms;
    }
    const bool forgets = sweep->now_ms > peer->used_ms + sweep->installed->lease_ms &&
                         (sweep->has_lease || is_crowded_locked(peers, sweep->installed));
    if (forgets) {
        atomic_store(&peer->state, PEER_FORGOTTEN);
    }
    pthread_mutex_unlock(&peers->lock);
    return forgets;
}

/* Between two ticks a worker has taken a view without the peer, and has done all that follows. */
static bool all_have_ticked(const struct peers *peers, unsigned workers, uint64_t round)
{
    for (unsigned i = 0; i < workers; i++) {
        if (atomic_load(&peers->ticks[i].before) < round) {
            return false;
        }
    }
    return true;
}

static void free_entry(struct peers *peers, struct peer *peer)
{
    assert(atomic_load(&peer->state) == PEER_FORGOTTEN);
    clear(peer); /* again: a worker may have found it just before it was forgotten */
    peer->room.served = 0;
    peer->room.has_failed = false;
    pthread_mutex_lock(&peers->lock);
    atomic_store(&peer->state, PEER_FREE);
    peers->taken--;
    pthread_mutex_unlock(&peers->lock);
}

void peers_sweep(struct peers *peers, const struct peers_sweep *sweep)
{
    const size_t count = atomic_load(&peers->count);
    for (size_t i = 0; i < count; i++) {
        struct peer *peer = peers_at(peers, (uint16_t)i);
        const enum peer_state state = atomic_load(&peer->state);
        if (state == PEER_KNOWN && forget_if_unused(peers, peer, sweep)) {
            clear(peer);
            sweep->forget(sweep->context, peer->index);
            peer->round = ++peers->round;
        } else if (state == PEER_FORGOTTEN) {
            /* In this order: a worker that has ticked twice begins no new use. */
            const bool have_ticked = all_have_ticked(peers, sweep->workers, peer->round);
            if (take_use(peer)) {
                peer->round = ++peers->round;
            } else if (have_ticked) {
                free_entry(peers, peer);
            }
        }
    }
}

/* ---- one peer ---- */

bool peer_address(struct peer *peer, struct gossip_address *out)
{
    pthread_mutex_lock(&peer->lock);
    *out = peer->address;
    pthread_mutex_unlock(&peer->lock);
    return out->port != 0;
}

void peer_set_address(struct peer *peer, const struct gossip_address *address)
{
    pthread_mutex_lock(&peer->lock);
    const bool moves =
        peer->address.port != 0 && memcmp(&peer->address, address, sizeof(*address)) != 0;
    peer->address = *address;
    pthread_mutex_unlock(&peer->lock);
    if (moves) {
        atomic_store(&peer->moved_ms, clock_monotonic_ms());
    }
}

void peers_note_own_move(struct peers *peers)
{
    const uint64_t now_ms = clock_monotonic_ms();
    for (size_t i = 0; i < atomic_load(&peers->count); i++) {
        atomic_store(&peers_at(peers, (uint16_t)i)->moved_ms, now_ms);
    }
}

bool peer_backlog(const struct peer *peer, unsigned shards, uint64_t *bytes)
{
    bool open = false;
    *bytes = 0;
    for (unsigned shard = 0; shard < shards; shard++) {
        const struct replica_stream *stream = atomic_load(&peer->streams[shard]);
        if (stream != NULL && !atomic_load(&stream->closing)) {
            open = true;
            *bytes += atomic_load_explicit(&stream->backlog_size, memory_order_relaxed);
        }
    }
    return open;
}

int peer_open_streams(struct peers *peers, struct peer *peer, unsigned shards)
{
    for (unsigned shard = 0; shard < shards; shard++) {
        if (atomic_load(&peer->streams[shard]) != NULL) {
            continue;
        }
        pthread_mutex_lock(&peers->lock);
        uint64_t generation = ++peers->last_generation;
        pthread_mutex_unlock(&peers->lock);
        struct replica_stream *stream =
            replica_stream_create(peer->index, shard, generation, &peers->stream_context, shards);
        if (stream == NULL) {
            return TORC_ENOMEM;
        }
        atomic_store(&peer->opened_ms, clock_wall_ms());
        atomic_store_explicit(&peer->streams[shard], stream, memory_order_release);
    }
    return TORC_OK;
}

void peers_note_owned(struct peers *peers, const struct view *view, int self)
{
    for (uint32_t first = 0; first < SLOT_COUNT; first += 64) {
        uint64_t word = 0;
        for (uint32_t i = 0; i < 64; i++) {
            uint16_t owners[COPIES_MAX];
            size_t count = view_owners(view, (uint16_t)(first + i), owners);
            for (size_t j = 0; j < count; j++) {
                word |= (uint64_t)(owners[j] == self) << i;
            }
        }
        atomic_store_explicit(&peers->stream_context.owned[first / 64], word, memory_order_relaxed);
    }
}

void peer_close_streams(struct peers *peers, struct peer *peer, unsigned shards)
{
    for (unsigned shard = 0; shard < shards; shard++) {
        struct replica_stream *stream = atomic_exchange(&peer->streams[shard], NULL);
        if (stream == NULL) {
            continue;
        }
        replica_stream_close(stream);
        pthread_mutex_lock(&peers->lock);
        stream->next_closed = peers->closed;
        peers->closed = stream;
        pthread_mutex_unlock(&peers->lock);
    }
}

void peers_shrink_closed_streams(struct peers *peers)
{
    pthread_mutex_lock(&peers->lock);
    for (struct replica_stream *at = peers->closed; at != NULL && at->tables != NULL;
         at = at->next_closed) {
        replica_stream_shrink(at);
    }
    pthread_mutex_unlock(&peers->lock);
}

enum receive_start peer_receive_begin(struct peer *peer, unsigned shard, uint64_t incarnation,
                                      uint64_t generation, uint64_t connection,
                                      struct receive_state *out)
{
    assert(shard < WORKERS_MAX);
    enum receive_start result = RECEIVE_STARTED;
    pthread_mutex_lock(&peer->lock);
    struct receive_state *state = &peer->receive[shard];
    bool begins = incarnation != state->incarnation || generation != state->generation;
    if (incarnation < state->incarnation ||
        (incarnation == state->incarnation && generation < state->generation)) {
        result = RECEIVE_OUTDATED;
    } else if (state->applying) {
        result = RECEIVE_BUSY;
    } else {
        if (begins) {
            *state = (struct receive_state){.incarnation = incarnation, .generation = generation};
        }
        state->connection = connection;
    }
    *out = *state;
    pthread_mutex_unlock(&peer->lock);
    return result;
}

bool peer_receive_apply_begin(struct peer *peer, unsigned shard, uint64_t connection)
{
    pthread_mutex_lock(&peer->lock);
    bool ours = peer->receive[shard].connection == connection;
    if (ours) {
        assert(!peer->receive[shard].applying);
        peer->receive[shard].applying = true;
    }
    pthread_mutex_unlock(&peer->lock);
    return ours;
}

void peer_receive_apply_end(struct peer *peer, unsigned shard, uint64_t position, uint64_t skipped)
{
    pthread_mutex_lock(&peer->lock);
    struct receive_state *state = &peer->receive[shard];
    state->applying = false;
    state->position = position;
    if (skipped != 0) {
        state->skipped = skipped;
    }
    pthread_mutex_unlock(&peer->lock);
}
