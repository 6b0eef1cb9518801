#include "node/replicas/copy_audit.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>
#include <string.h>

#define RESUME_US 250            /* of a worker's time, when reads from flash have ended */
#define RANGE_BYTES (16u * 1024) /* of a slot, under its lock: some hundred small keys */
#define ACKS_LIMIT_MS 10000      /* a replica that no reply waits for may be out of reach */
#define BUSY_LIMIT_MS 5000       /* for a slot that a long command or a transaction holds */
#define RUN_SHIFT 24             /* low bits of a run's number; the incarnation is above them */
#define LOGGED_MAX 16 /* differing slots logged in each run; TORC.CHECK STATUS shows all */

/* With flash, a range may hold up a replica's stream for its reads. So ranges are few and large. */
#define FLASH_RANGE_KEYS 128
#define FLASH_RANGE_BYTES (256u * 1024)
#define FLASH_STEP_BYTES (512u * 1024)   /* the credit of a step */
#define FLASH_ATTEMPT_BYTES (32u * 1024) /* what each attempt at a range costs of that credit */
#define FLASH_ACKS_MS 1000               /* so long a step waits for the checks of the one before */

struct copy_audit *copy_audit_create(void)
{
    struct copy_audit *check = calloc(1, sizeof(*check));
    if (check == NULL) {
        return NULL;
    }
    pthread_mutex_init(&check->lock, NULL);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        check->differing_from[slot] = CHECK_PEER_NONE;
    }
    return check;
}

void copy_audit_destroy(struct copy_audit *check)
{
    if (check != NULL) {
        pthread_mutex_destroy(&check->lock);
        free(check);
    }
}

bool copy_audit_is_running(const struct copy_audit *check)
{
    return atomic_load(&check->workers_left) > 0;
}

/* ---- beginning ---- */

/* True if the view makes this node the primary. For a slot that is too busy to be locked. */
static bool should_lead(const struct view *view, const struct node_id *self, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    return view != NULL && view_owners(view, slot, owners) > 0 &&
           node_id_equal(&view->nodes[owners[0]].id, self);
}

static uint64_t note_primary_slots(struct node *node)
{
    struct copy_audit *check = node->copy_audit;
    const struct view *view = node_view(node);
    uint64_t count = 0;
    memset(check->primary_slots, 0, sizeof(check->primary_slots));
    for (uint32_t i = 0; i < SLOT_COUNT; i++) {
        bool is_primary = false;
        if (slot_try_lock(&node->slots[i])) {
            is_primary = node->slots[i].copy.role == COPY_PRIMARY;
            slot_unlock(&node->slots[i]);
        } else {
            is_primary = should_lead(view, &node->id, (uint16_t)i);
        }
        check->primary_slots[i / 8] |= (uint8_t)(is_primary << (i % 8));
        count += is_primary;
    }
    view_release(view);
    return count;
}

int copy_audit_start(struct node *node, uint64_t *run)
{
    struct copy_audit *check = node->copy_audit;
    int result = TORC_EAGAIN;
    pthread_mutex_lock(&check->lock);
    if (!copy_audit_is_running(check)) {
        result = TORC_OK;
        atomic_store(&check->slots_to_check, note_primary_slots(node));
        check->busy = (struct slot_set){0};
        atomic_store(&check->slots_checked, 0);
        atomic_store(&check->slots_gone, 0);
        atomic_store(&check->ranges_sent, 0);
        atomic_store(&check->ranges_unsent, 0);
        atomic_store(&check->workers_left, node->worker_count);
        atomic_store(&check->run, node->incarnation << RUN_SHIFT | ++check->run_count);
    }
    *run = atomic_load(&check->run);
    pthread_mutex_unlock(&check->lock);
    for (unsigned i = 0; i < node->worker_count && result == TORC_OK; i++) {
        worker_wake(node->workers[i]); /* so that it ticks more often */
    }
    return result;
}

/* ---- a worker's part ---- */

bool copy_audit_is_due(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->copy_audit->run, memory_order_acquire) !=
           worker->audit_walk->ended;
}

/* As copy_check, on a node with flash. Sets *is_busy if the disk hangs. Slot lock held. */
static enum copy_check_result check_with_flash(struct worker *worker, struct slot *slot,
                                               uint64_t now_ms, bool *is_busy)
{
    struct copy_audit_walk *walk = worker->audit_walk;
    const uint64_t absent = flash_absent_in(worker->node, slot->copy.index);
    const uint64_t count = databases_count(slot_keys(slot));
    const uint64_t bytes = databases_memory(slot_keys(slot)) + absent;
    const uint64_t wanted = count == 0 ? 0 : bytes / count * FLASH_RANGE_KEYS;
    const uint64_t range = wanted < RANGE_BYTES ? RANGE_BYTES : min_u64(wanted, FLASH_RANGE_BYTES);
    *is_busy = absent > 0 && flash_wait_ms(worker->node, now_ms) >= BUSY_LIMIT_MS;
    if (*is_busy || walk->credit <= 0) {
        return COPY_CHECK_LATER;
    }
    const enum copy_check_result result =
        copy_check(&slot->copy, &worker->adapter->copies, &walk->copy, range);
    if (count > 0 && slot->copy.member_count > 0) {
        walk->credit -=
            FLASH_ATTEMPT_BYTES + (result == COPY_CHECK_LATER ? 0 : (int64_t)min_u64(bytes, range));
    }
    return result;
}

/* Sets *is_busy if a long command, a transaction or the disk holds the slot up. */
static enum copy_check_result step_slot(struct worker *worker, uint64_t now_ms, bool *is_busy)
{
    struct copy_audit *check = worker->node->copy_audit;
    struct copy_audit_walk *walk = worker->audit_walk;
    struct slot *slot = &worker->node->slots[walk->slot];
    struct copy_check before = walk->copy;
    if (!slot_try_lock(slot)) {
        *is_busy = true;
        return COPY_CHECK_LATER;
    }
    enum copy_check_result result =
        worker->node->flash != NULL
            ? check_with_flash(worker, slot, now_ms, is_busy)
            : copy_check(&slot->copy, &worker->adapter->copies, &walk->copy, RANGE_BYTES);
    *is_busy = *is_busy || (result == COPY_CHECK_LATER && slot->copy.hold != NULL);
    slot_unlock(slot);
    uint64_t sent = walk->copy.sent - before.sent;
    atomic_fetch_add(&check->ranges_sent, sent);
    atomic_fetch_add(&check->ranges_unsent, walk->copy.unsent - before.unsent);
    stat_add(&worker->stats.check_ranges_sent, sent);
    return result;
}

/* False while the walk should wait for its busy slot. One script may hold thousands of slots, so
 * the walk waits in vain only once. */
static bool leave_out(struct worker *worker, uint64_t now_ms)
{
    struct copy_audit *check = worker->node->copy_audit;
    struct copy_audit_walk *walk = worker->audit_walk;
    if (walk->busy_until_ms == 0) {
        walk->busy_until_ms = now_ms + BUSY_LIMIT_MS;
    }
    if (!walk->has_left_out && now_ms < walk->busy_until_ms) {
        return false;
    }
    walk->has_left_out = true;
    pthread_mutex_lock(&check->lock);
    slot_set_put(&check->busy, walk->slot, true);
    pthread_mutex_unlock(&check->lock);
    return true;
}

/* True if all slots are done. */
static bool walk_slots(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    struct copy_audit *check = worker->node->copy_audit;
    struct copy_audit_walk *walk = worker->audit_walk;
    while (walk->slot < SLOT_COUNT) {
        bool is_primary = (check->primary_slots[walk->slot / 8] >> (walk->slot % 8) & 1) != 0;
        bool is_busy = false;
        enum copy_check_result result =
            is_primary ? step_slot(worker, now_ms, &is_busy) : COPY_CHECK_DONE;
        if (result == COPY_CHECK_LATER && !(is_busy && leave_out(worker, now_ms))) {
            return false;
        }
        walk->busy_until_ms = 0;
        if (result != COPY_CHECK_MORE) {
            atomic_fetch_add(&check->slots_checked, is_primary && result == COPY_CHECK_DONE);
            atomic_fetch_add(&check->slots_gone, result == COPY_CHECK_GONE);
            walk->slot += worker->node->worker_count;
            walk->copy.place = (struct op_place){0};
        }
        if (is_primary && clock_monotonic_us() >= deadline_us) {
            break;
        }
    }
    return walk->slot >= SLOT_COUNT;
}

/* True if all replicas have acknowledged the last check. Nothing waits for a closed stream. */
static bool all_acknowledged(const struct worker *worker)
{
    struct peers *peers = worker->node->peers;
    size_t count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (size_t i = 0; i < count; i++) {
        const struct replica_stream *stream =
            atomic_load(&peers_at(peers, (uint16_t)i)->streams[worker->index]);
        if (stream != NULL && !atomic_load(&stream->closing) &&
            atomic_load_explicit(&stream->acked, memory_order_acquire) < stream->checked) {
            return false;
        }
    }
    return true;
}

void copy_audit_step(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    struct copy_audit *check = worker->node->copy_audit;
    struct copy_audit_walk *walk = worker->audit_walk;
    if (!copy_audit_is_due(worker)) {
        return;
    }
    uint64_t run = atomic_load(&check->run);
    if (walk->begun != run) {
        *walk = (struct copy_audit_walk){
            .begun = run, .ended = walk->ended, .slot = worker->index, .copy = {.run = run}};
    }
    if (worker->node->flash != NULL) {
        walk->acked_ms = all_acknowledged(worker) ? now_ms : walk->acked_ms;
        const bool waits = walk->acked_ms < now_ms && now_ms < walk->acked_ms + FLASH_ACKS_MS;
        walk->credit = waits ? 0 : FLASH_STEP_BYTES;
    }
    if (walk->acks_until_ms == 0 && walk_slots(worker, now_ms, deadline_us)) {
        walk->acks_until_ms = now_ms + ACKS_LIMIT_MS;
    }
    if (walk->acks_until_ms != 0 && (all_acknowledged(worker) || now_ms >= walk->acks_until_ms)) {
        walk->ended = run;
        atomic_fetch_sub(&check->workers_left, 1);
    }
}

void copy_audit_resume(struct worker *worker)
{
    if (worker->audit_walk->credit > 0 && copy_audit_is_due(worker)) {
        const uint64_t now_us = clock_monotonic_us();
        /* The next step notices the end. */
        (void)walk_slots(worker, now_us / 1000, now_us + RESUME_US);
    }
}

/* ---- a replica's part ---- */

/* Lock held. The peer has begun a new run: forget the results of the old one. */
static void begin_received(struct copy_audit *check, uint16_t peer, uint64_t run)
{
    check->received[peer] = (struct copy_audit_received){.run = run};
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        if (check->differing_from[slot] == peer) {
            check->differing_from[slot] = CHECK_PEER_NONE;
        }
    }
}

void copy_audit_forget_peer(struct copy_audit *check, uint16_t peer)
{
    pthread_mutex_lock(&check->lock);
    if (check->received[peer].run != 0) {
        begin_received(check, peer, 0);
    }
    pthread_mutex_unlock(&check->lock);
}

/* Lock held. True if the difference should be logged. */
static bool note_difference(struct copy_audit *check, uint16_t peer, uint16_t slot)
{
    check->received[peer].differing++;
    if (check->differing_from[slot] == peer) {
        return false;
    }
    check->differing_from[slot] = peer;
    return check->received[peer].logged++ < LOGGED_MAX;
}

void copy_audit_note(struct worker *worker, const struct peer *peer, const struct op *op,
                     enum copy_verdict verdict)
{
    struct copy_audit *check = worker->node->copy_audit;
    struct copy_audit_received *received = &check->received[peer->index];
    uint64_t run;
    struct op_range range;
    bool log = false;
    if (op_decode_check(op->payload, &run, &range) != TORC_OK) {
        return; /* cannot happen: there is no verdict on an invalid check */
    }
    pthread_mutex_lock(&check->lock);
    if (run > received->run) {
        begin_received(check, peer->index, run);
    }
    if (run == received->run) {
        received->compared += verdict != COPY_PASSED;
        received->passed += verdict == COPY_PASSED;
        log = verdict == COPY_DIFFERS && note_difference(check, peer->index, op->slot);
    }
    pthread_mutex_unlock(&check->lock);
    stat_add(&worker->stats.check_ranges_compared, verdict != COPY_PASSED);
    stat_add(&worker->stats.check_ranges_differing, verdict == COPY_DIFFERS);
    if (log) {
        char id[NODE_ID_TEXT_SIZE];
        node_id_format(&peer->id, id);
        log_error(&worker->node->log,
                  "the copy of slot %u differs from that of its primary %.8s (check %llu)",
                  op->slot, id, (unsigned long long)run);
    }
}
