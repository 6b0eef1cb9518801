#include "node/memory/intake.h"

#include "node/core/worker.h"
#include "node/memory/deferred_free.h"
#include "node/memory/memory.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"

#define TOTAL_PERCENT 30     /* of --memory, for all requests together; but one always may arrive */
#define RESIDENT_PERCENT 103 /* of --memory: nothing more is read from there on */
#define PATIENCE_MS 30000    /* a client that has waited so long gets an error */
#define PEER_PATIENCE_MS 2000 /* then the node reads on: others wait behind it; */
#define EFFECT_PATIENCE_MS 20 /* that is for each step, and many may wait for a replica */
#define URGENT_PERCENT 106    /* of --memory: from there on an effect waits longer for each step */
#define URGENT_PATIENCE_MS 200
#define LOOK_SHARE 256   /* measure again after so small a part of --memory was read, */
#define LOOK_US 2000     /* or after so long */
#define MAKE_ROOM_US 400 /* of each tick of 0.75 ms */
#define PURGE_MS 10
#define FREED_MS 300  /* what was freed has gone back to the system by then */
#define ASKED_MS 5000 /* primaries that were asked for room have evicted by then */

static uint64_t limit_of(const struct node *node)
{
    return atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
}

/* Takes the request out of the total. False if others have used that up. */
static bool reserve(struct node *node, struct intake_share *share, uint64_t size, uint64_t total)
{
    _Atomic uint64_t *all = &node->intake_bytes[share->source];
    uint64_t more = size - share->bytes;
    uint64_t before = atomic_fetch_add(all, more);
    /* One that has begun may exceed the total: so requests never wait for one another. */
    bool may_exceed = share->bytes > 0 || before == 0;
    if (before + more > total && !share->first) {
        bool none = false;
        share->first = may_exceed && atomic_compare_exchange_strong(
                                         &node->intake_first[share->source], &none, true);
        if (!share->first) {
            atomic_fetch_sub(all, more);
            return false;
        }
    }
    share->bytes = size;
    return true;
}

/* The resident size, which is measured now and then. What was read since is added. */
static uint64_t resident(struct node *node, uint64_t limit)
{
    uint64_t now_us = clock_monotonic_us();
    uint64_t read = atomic_load(&node->intake_read);
    bool old = read > limit / LOOK_SHARE || now_us > atomic_load(&node->resident_at_us) + LOOK_US;
    if (old) {
        atomic_store(&node->intake_read, 0);
        atomic_store(&node->resident_bytes, allocator_resident_bytes());
        atomic_store(&node->resident_at_us, now_us);
        read = 0;
    }
    return atomic_load(&node->resident_bytes) + read;
}

/* True if nothing can be evicted, and nothing will be free soon. */
static bool is_empty(struct worker *worker)
{
    const struct node *node = worker->node;
    return !memory_make_room(worker) && node_freeing(node) == 0 && !node_has_busy_slots(node);
}

static bool is_alone(const struct node *node, const struct intake_share *share)
{
    return atomic_load(&node->intake_bytes[INTAKE_FROM_CLIENT]) +
               atomic_load(&node->intake_bytes[INTAKE_FROM_PEER]) <=
           share->bytes;
}

/* True if the next step may be read without taking the process over its limit. */
static bool step_fits(struct node *node, uint64_t percent)
{
    return resident(node, 100 * percent) + INTAKE_STEP <= percent * RESIDENT_PERCENT;
}

static void note_waiting(struct node *node, struct intake_share *share, uint64_t now_ms)
{
    share->since_ms = share->since_ms == 0 ? now_ms : share->since_ms;
    atomic_store(&node->intake_waits_until_ms, now_ms + INTAKE_WAITING_MS);
}

enum intake_answer intake_ask(struct worker *worker, struct intake_share *share,
                              enum intake_source source, uint64_t size)
{
    struct node *node = worker->node;
    const uint64_t percent = limit_of(node) / 100;
    if (percent == 0) {
        return INTAKE_READ;
    }
    if (size > memory_led_part(node, percent * MEMORY_SINGLE_PERCENT) ||
        (size > share->bytes && memory_never_holds(node, size))) {
        return INTAKE_REFUSE;
    }
    share->source = source;
    const bool reserved =
        size <= share->bytes || reserve(node, share, size, percent * TOTAL_PERCENT);
    const bool fits = reserved && step_fits(node, percent);
    /* Room among the node's own keys is also room among the copies that others have of them. */
    if (fits && !memory_is_above(node)) {
        share->since_ms = 0;
        return INTAKE_READ;
    }
    uint64_t now_ms = clock_monotonic_ms();
    note_waiting(node, share, now_ms);
    const bool empty = reserved && is_empty(worker);
    if (fits && empty) {
        return INTAKE_READ; /* what else passes through the node takes the room */
    }
    const uint64_t hope_ms = atomic_load(&node->room_request) != 0 ? ASKED_MS : FREED_MS;
    const bool hopeless = empty && is_alone(node, share) && now_ms > share->since_ms + hope_ms;
    return hopeless || now_ms > share->since_ms + PATIENCE_MS ? INTAKE_REFUSE : INTAKE_WAIT;
}

/* True if the peer's message has waited so long that it must be read. */
static bool is_due(struct intake_share *share, uint64_t patience_ms)
{
    if (clock_monotonic_ms() <= share->since_ms + patience_ms) {
        return false;
    }
    share->since_ms = 0;
    return true;
}

bool intake_ask_for_peer(struct worker *worker, struct intake_share *share, uint64_t size)
{
    enum intake_answer answer = intake_ask(worker, share, INTAKE_FROM_PEER, size);
    return answer == INTAKE_READ || answer == INTAKE_REFUSE || is_due(share, PEER_PATIENCE_MS);
}

bool intake_ask_for_effect(struct worker *worker, struct intake_share *share, uint64_t size)
{
    struct node *node = worker->node;
    const uint64_t percent = limit_of(node) / 100;
    if (percent == 0) {
        return true;
    }
    share->source = INTAKE_FROM_PRIMARY;
    atomic_fetch_add(&node->intake_bytes[INTAKE_FROM_PRIMARY], size - share->bytes);
    share->bytes = size;
    if (step_fits(node, percent)) {
        share->since_ms = 0;
        return true;
    }
    note_waiting(node, share, clock_monotonic_ms());
    const bool is_urgent = resident(node, 100 * percent) > percent * URGENT_PERCENT;
    return is_due(share, is_urgent ? URGENT_PATIENCE_MS : EFFECT_PATIENCE_MS);
}

void intake_note(struct node *node, struct intake_share *share, size_t size)
{
    if (share->bytes > 0) {
        share->got += size;
        atomic_fetch_add(&node->intake_got, size);
        atomic_fetch_add(&node->intake_read, size);
    }
}

void intake_adopt(struct node *node, struct intake_share *share, uint64_t size)
{
    if (share->bytes == 0 && limit_of(node) != 0) {
        *share = (struct intake_share){.source = INTAKE_FROM_CLIENT, .bytes = size, .got = size};
        atomic_fetch_add(&node->intake_bytes[share->source], size);
        atomic_fetch_add(&node->intake_got, size);
    }
}

struct intake_share intake_part(struct intake_share *share, uint64_t size)
{
    struct intake_share part = *share;
    part.bytes = size < share->bytes ? size : share->bytes;
    part.got = size < share->got ? size : share->got;
    share->bytes -= part.bytes;
    share->got -= part.got;
    share->first = false;
    return part;
}

void intake_end(struct node *node, struct intake_share *share)
{
    if (share->bytes > 0) {
        atomic_fetch_sub(&node->intake_bytes[share->source], share->bytes);
        atomic_fetch_sub(&node->intake_got, share->got);
    }
    if (share->first) {
        atomic_store(&node->intake_first[share->source], false);
    }
    *share = (struct intake_share){0};
}

bool intake_waits(const struct node *node)
{
    uint64_t until_ms = atomic_load_explicit(&node->intake_waits_until_ms, memory_order_relaxed);
    return TORC_UNLIKELY(until_ms != 0) && clock_monotonic_ms() < until_ms;
}

void intake_tick(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    if (!intake_waits(node)) {
        return;
    }
    uint64_t started_us = clock_monotonic_us();
    while (memory_is_above(node) && memory_make_room(worker) &&
           clock_monotonic_us() - started_us < MAKE_ROOM_US) {
    }
    if (worker->index == 0 && now_ms >= node->purge_at_ms) {
        node->purge_at_ms = now_ms + PURGE_MS;
        allocator_purge();
        memory_watch(node);
    }
}
