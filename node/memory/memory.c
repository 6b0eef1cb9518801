#include "node/memory/memory.h"

#include "node/core/headroom.h"
#include "node/core/worker.h"
#include "node/memory/deferred_free.h"
#include "node/memory/evict.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/store/databases.h"

/* Limits for each write, so that its client notices no delay: evictions, and steps of some hundred
 * nanoseconds each. */
#define EVICTIONS_PER_WRITE 64
#define STEPS_PER_WRITE 1024

/* Keys and values get at least this part of --memory, whatever the rest of the process uses. */
#define DATA_SHARE_MIN 8 /* an eighth */
/* The overhead is an average over about so long. Within that time freed memory returns to the
 * system. It must not count as overhead, which would cause more evictions. */
#define OVERHEAD_MS 1600
#define OVERHEAD_OVER_MS 400 /* while the process uses more than OVER_PERCENT of --memory */
#define OVER_PERCENT 104
#define LASTING_MS 60000 /* the lasting overhead falls at once, and rises within about so long */
#define LARGE_IS_NEW_MS (4 * OVERHEAD_MS)
#define UNDER_SHARE_MAX 16  /* of --memory: the overhead may be below 0 by so much */
#define NEAR_PERCENT 90     /* of --memory: measure more closely from there on */
#define PRESSED_PERCENT 101 /* of --memory: compact as fast as possible from there on */

/* Of --memory: the primaries are asked to shrink the node's copies when it lacks so much, */
#define LACKING_PERCENT 1
#define LACKING_AGAIN_MS 150 /* again when their deletions have arrived, */
#define TIGHT_PERCENT 4      /* and to keep them so while less than this is free */
/* While slots move, and for a moment afterwards, nodes hold copies that are about to go. */
#define MOVING_PERCENT 7
#define MOVED_MS 3000

/* Compaction starts when so many percent of the used bytes are unused in the allocator's pages, and
 * not for fewer bytes than COMPACT_BYTES_MIN. */
#define COMPACT_PERCENT 8
#define COMPACT_BYTES_MIN (8u * 1024 * 1024)
#define COMPACT_LOOKS 10          /* measurements between two reads of the allocator's statistics */
#define COMPACT_PAUSE 300         /* measurements to pause after a round that did not help */
#define COMPACT_BUDGET_US 500     /* of each tick of 10 ms */
#define COMPACT_URGENT_PERCENT 20 /* unused: from there on compaction gets more time */
#define COMPACT_URGENT_US 900
#define COMPACT_PRESSED_US 350 /* of each tick of 0.75 ms, while --memory is exceeded */

static uint64_t unread(const struct node *node)
{
    return atomic_load_explicit(&node->unread_bytes, memory_order_relaxed);
}

/* `now`, or the most that one client has left unread in the last seconds. */
static int64_t largest_unread(const struct node *node, int64_t now)
{
    const int64_t recent = (int64_t)node_unread_peak(node);
    return recent > now ? recent : now;
}

static uint64_t headroom(const struct node *node)
{
    return atomic_load_explicit(&node->headroom_bytes, memory_order_relaxed);
}

/* Bytes of requests that are on their way in, and above of replies on their way out. They come and
 * go too quickly for an average. */
static uint64_t passing(const struct node *node)
{
    return atomic_load_explicit(&node->intake_bytes[INTAKE_FROM_CLIENT], memory_order_relaxed) +
           atomic_load_explicit(&node->intake_bytes[INTAKE_FROM_PEER], memory_order_relaxed);
}

/* The part of --memory that is left for keys and values. */
static uint64_t data_part(uint64_t limit, int64_t overhead)
{
    int64_t left = (int64_t)limit - overhead;
    int64_t least = (int64_t)(limit / DATA_SHARE_MIN);
    return (uint64_t)(left > least ? left : least);
}

static uint64_t data_limit(const struct node *node, uint64_t limit)
{
    return data_part(limit, atomic_load_explicit(&node->memory_overhead, memory_order_relaxed));
}

uint64_t memory_led_part(const struct node *node, uint64_t bytes)
{
    return bytes / 1000 * atomic_load_explicit(&node->led_share_permille, memory_order_relaxed);
}

static uint64_t lasting_led_part(const struct node *node, uint64_t limit)
{
    const int64_t overhead = atomic_load_explicit(&node->lasting_overhead, memory_order_relaxed);
    return memory_led_part(node, data_part(limit, overhead));
}

/* The part of --memory for the slots that the node leads. Evicting for a large value raises the
 * overhead for some seconds, and that must not cost the value itself. */
static int64_t led_part(const struct node *node, uint64_t limit)
{
    const uint64_t part = memory_led_part(node, data_limit(node, limit));
    const uint64_t large = atomic_load_explicit(&node->large_write_bytes, memory_order_relaxed);
    if (TORC_LIKELY(large == 0) || large > lasting_led_part(node, limit)) {
        return (int64_t)part;
    }
    const uint64_t least = large + large / 16 + store_eviction_memory(node->store);
    return (int64_t)(part > least ? part : least);
}

/* What passes comes off that part first. */
static int64_t led_limit(const struct node *node, uint64_t limit)
{
    const int64_t part = led_part(node, limit);
    const int64_t replies = (int64_t)unread(node);
    /* What was read must stay: as much as the replies had before they began to leave, and the
     * quarter that the allocator may count on top. */
    const int64_t read = replies > 0 ? largest_unread(node, replies) : 0;
    const int64_t spare = part > read + read / 4 ? part - read - read / 4 : 0;
    int64_t left = part - (int64_t)passing(node) - (replies < spare ? replies : spare);
    const int64_t ceiling = atomic_load_explicit(&node->headroom_ceiling, memory_order_relaxed);
    left = ceiling != 0 && ceiling < left ? ceiling : left;
    return left > 0 ? left : 0;
}

bool memory_is_short(const struct node *node)
{
    uint64_t limit = atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    return limit != 0 && node_memory(node) + passing(node) + unread(node) > data_limit(node, limit);
}

/* By how many bytes they exceed their share of --memory. */
static int64_t above_share(const struct node *node, uint64_t limit)
{
    return node_led_memory(node) - led_limit(node, limit);
}

bool memory_would_hold(const struct node *node, uint64_t size)
{
    uint64_t limit = atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    return node_led_memory(node) + (int64_t)size <=
           (int64_t)memory_led_part(node, data_limit(node, limit));
}

bool memory_is_only_crowded(const struct node *node)
{
    return node_may_evict(node) && (memory_would_hold(node, 0) || node_has_busy_slots(node));
}

bool memory_never_holds(const struct node *node, uint64_t size)
{
    uint64_t limit = atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    return node_may_evict(node) && allocator_block_size(size) > lasting_led_part(node, limit);
}

/* Moves keys out of sparse pages, among about a thousand keys. False if there is nothing to do. */
static bool compact_some(struct worker *worker)
{
    struct node *node = worker->node;
    if (!atomic_load_explicit(&worker->compacting, memory_order_relaxed)) {
        return false;
    }
    if (worker->compact_slot == worker->index && worker->compact_cursor == 0) {
        allocator_flush_thread();
    }
    struct slot *slot = &node->slots[worker->compact_slot];
    size_t moved = 0;
    size_t *counter =
        atomic_load_explicit(&node->compact_tables, memory_order_relaxed) ? NULL : &moved;
    if (slot_try_lock(slot)) {
        uint64_t place;
        struct keyspace *keys = databases_at(slot_keys(slot), worker->compact_cursor, &place);
        worker->compact_cursor =
            keys == NULL ? 0 : databases_cursor(keys, keyspace_compact(keys, place, counter));
        slot_unlock(slot);
    } else {
        worker->compact_cursor = 0; /* the next one */
    }
    stat_add(&worker->stats.compacted, moved);
    if (worker->compact_cursor == 0) {
        worker->compact_slot += node->worker_count;
    }
    if (worker->compact_slot >= SLOT_COUNT) {
        worker->compact_slot = worker->index;
        atomic_store_explicit(&worker->compacting, false, memory_order_relaxed);
    }
    return true;
}

bool memory_is_above(const struct node *node)
{
    uint64_t limit = atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    return limit != 0 && above_share(node, limit) >= 0;
}

bool memory_make_room(struct worker *worker)
{
    struct node *node = worker->node;
    const struct config *config = &node->config;
    uint64_t limit = atomic_load_explicit(&config->memory_bytes_max, memory_order_relaxed);
    if (TORC_LIKELY(limit == 0)) {
        return true;
    }
    int64_t above = above_share(node, limit);
    size_t freeing = node_freeing(node);
    if (above + (int64_t)freeing < 0) {
        return true;
    }
    if (freeing > 0) {
        deferred_free_make_room(worker);
    }
    /* Do not evict for memory that is already waiting to be freed: that would not free it any
     * sooner. */
    if (above < 0) {
        return true;
    }
    enum eviction_policy policy =
        (enum eviction_policy)atomic_load_explicit(&config->eviction, memory_order_relaxed);
    if (!node_may_evict(node)) {
        return false;
    }
    if (atomic_load_explicit(&node->compact_pressed, memory_order_relaxed)) {
        /* Evicting helps only if pages become empty. When each write has to evict several keys,
         * ticks are too rare for that, so writes take part in compaction too. */
        (void)compact_some(worker);
    }
    struct evictor *evictor = &worker->evictor;
    evictor_begin(evictor, policy);
    unsigned evicted = 0;
    uint64_t bytes = 0;
    for (unsigned i = 0; i < STEPS_PER_WRITE && evicted < EVICTIONS_PER_WRITE; i++) {
        const enum evict_progress progress = evict_step(worker, evictor, NULL, &bytes);
        if (progress == EVICT_NONE) {
            return false;
        }
        if (progress == EVICT_DONE) {
            evicted++;
            if (above_share(node, limit) < 0) {
                break;
            }
            evictor_begin(evictor, policy);
        }
    }
    /* Refuse writes only if nothing can be evicted. Otherwise the node gets back below its
     * limit. */
    return true;
}

void memory_keep_within(struct worker *worker)
{
    (void)!memory_make_room(worker); /* if nothing may be evicted, writes are refused */
}

static uint64_t share_permille(size_t led_slots, size_t copied_slots)
{
    size_t all = led_slots + copied_slots;
    return all == 0 ? 1000 : led_slots * 1000 / all;
}

void memory_slots_assigned(struct node *node, size_t led_slots, size_t copied_slots, bool moving)
{
    atomic_store(&node->slots_move_until_ms, moving ? UINT64_MAX : clock_monotonic_ms() + MOVED_MS);
    uint64_t share = share_permille(led_slots, copied_slots);
    if (share > atomic_load_explicit(&node->led_share_permille, memory_order_relaxed)) {
        atomic_store_explicit(&node->led_share_permille, share, memory_order_relaxed);
    }
}

void memory_take_stock(struct node *node)
{
    uint64_t led = store_eviction_memory(node->store); /* marks exist only for keys that it leads */
    size_t led_slots = 0;
    size_t copied_slots = 0;
    int64_t kept = node_kept_memory(node);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            return; /* the last figures are good until the long command ends */
        }
        led += slot->copy.role == COPY_PRIMARY ? databases_memory(slot_keys(slot)) : 0;
        led_slots += slot->copy.role == COPY_PRIMARY;
        copied_slots += slot->copy.role == COPY_FOLLOWER;
        slot_unlock(slot);
    }
    atomic_store_explicit(&node->led_share_permille, share_permille(led_slots, copied_slots),
                          memory_order_relaxed);
    atomic_store_explicit(&node->led_bytes, led, memory_order_relaxed);
    atomic_store_explicit(&node->copied_since_bytes, 0, memory_order_relaxed);
    atomic_store_explicit(&node->led_seen_at_bytes, (uint64_t)kept, memory_order_relaxed);
}

/* Unused pages that compaction will free. */
static int64_t compactable(const struct allocator_stats *stats)
{
    const int64_t unused = (int64_t)stats->active - (int64_t)stats->allocated;
    const int64_t stays = (int64_t)stats->allocated / 100 * COMPACT_PERCENT;
    return unused > stays ? unused - stays : 0;
}

/* `stats` is NULL if the process is far from its limit. */
static void watch_overhead(struct node *node, int64_t resident, int64_t limit,
                           const struct allocator_stats *stats)
{
    int64_t above = resident - (int64_t)node_memory(node) -
                    (int64_t)(atomic_load_explicit(&node->intake_got, memory_order_relaxed) +
                              atomic_load_explicit(&node->unread_bytes, memory_order_relaxed));
    int64_t overhead = atomic_load_explicit(&node->memory_overhead, memory_order_relaxed);
    if (stats != NULL) {
        /* Do not count unused pages as overhead, because more evictions would only create more of
         * them. Compaction frees them. */
        above -= compactable(stats);
    }
    /* The allocator counts large values as up to a quarter larger than what they take. */
    int64_t least = -limit / UNDER_SHARE_MAX;
    above = above < least ? least : above;
    uint64_t now_ms = clock_monotonic_ms();
    int64_t since_ms = (int64_t)(now_ms - node->memory_watch.looked_ms);
    int64_t window_ms =
        limit != 0 && resident > limit / 100 * OVER_PERCENT ? OVERHEAD_OVER_MS : OVERHEAD_MS;
    since_ms = since_ms < window_ms ? since_ms : window_ms;
    node->memory_watch.looked_ms = now_ms;
    if (above > overhead && now_ms < atomic_load(&node->headroom_until_ms)) {
        return; /* copies of a large value: they have their room, and go before an average would */
    }
    overhead += overhead == 0 ? above : (above - overhead) * since_ms / window_ms;
    atomic_store_explicit(&node->memory_overhead, overhead, memory_order_relaxed);
    int64_t lasting = atomic_load_explicit(&node->lasting_overhead, memory_order_relaxed);
    lasting = lasting == 0 || overhead < lasting
                  ? overhead
                  : lasting + (overhead - lasting) * since_ms / LASTING_MS;
    atomic_store_explicit(&node->lasting_overhead, lasting, memory_order_relaxed);
}

static int64_t arriving_effects(const struct node *node)
{
    return (int64_t)atomic_load_explicit(&node->intake_bytes[INTAKE_FROM_PRIMARY],
                                         memory_order_relaxed);
}

/* By how many bytes all keys and values, requests and replies exceed their part of --memory. */
static int64_t above_all(const struct node *node, uint64_t limit)
{
    return node_kept_memory(node) + (int64_t)(passing(node) + unread(node)) +
           arriving_effects(node) - (int64_t)data_limit(node, limit);
}

bool memory_is_tight(const struct node *node)
{
    const uint64_t limit =
        atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    return limit != 0 && above_all(node, limit) > -(int64_t)(limit / 100 * TIGHT_PERCENT);
}

/* Asks the primaries for room if the node will exceed --memory although its own keys keep to their
 * part. Counted and resident bytes must agree on that: each of them errs at times. */
static void watch_copies(struct node *node, int64_t resident, int64_t limit)
{
    const int64_t own = above_share(node, (uint64_t)limit);
    const int64_t coming =
        (int64_t)passing(node) + arriving_effects(node) - (int64_t)atomic_load(&node->intake_got);
    const bool moving = clock_monotonic_ms() < atomic_load(&node->slots_move_until_ms);
    const int64_t allowed = limit + (moving ? limit / 100 * MOVING_PERCENT : 0);
    const int64_t measured = resident - (int64_t)node_freeing(node) + coming - allowed;
    const int64_t counted = above_all(node, (uint64_t)limit);
    const int64_t lacking = (measured < counted ? measured : counted) - (own > 0 ? own : 0);
    const uint64_t asked_ms = atomic_load(&node->room_request) / 1000;
    if (lacking > limit / 100 * LACKING_PERCENT &&
        clock_monotonic_ms() >= asked_ms + LACKING_AGAIN_MS) {
        (void)headroom_shrink_copies(
            node, node_kept_memory(node) - node_led_memory(node) + arriving_effects(node), lacking);
    }
}

static bool compaction_goes_on(const struct node *node)
{
    bool any = false;
    for (unsigned i = 0; i < node->worker_count; i++) {
        any = any || atomic_load_explicit(&node->workers[i]->compacting, memory_order_relaxed);
    }
    return any;
}

static void start_compaction(struct node *node, bool only_tables)
{
    atomic_store_explicit(&node->compact_tables, only_tables, memory_order_relaxed);
    for (unsigned i = 0; i < node->worker_count; i++) {
        atomic_store_explicit(&node->workers[i]->compacting, true, memory_order_relaxed);
    }
}

/* The tables of all slots grow together, and leave the pages of their former sizes nearly empty. So
 * tables are compacted once the data has grown by a quarter, and then stays. */
static void watch_tables(struct node *node)
{
    struct memory_watch *watch = &node->memory_watch;
    const uint64_t bytes = node_memory(node);
    const bool steady = bytes <= watch->bytes_before + watch->bytes_before / 1000;
    watch->bytes_before = bytes;
    watch->bytes_tidied = bytes < watch->bytes_tidied ? bytes : watch->bytes_tidied;
    if (steady && bytes > watch->bytes_tidied + watch->bytes_tidied / 4 + COMPACT_BYTES_MIN &&
        !compaction_goes_on(node)) {
        watch->bytes_tidied = bytes;
        start_compaction(node, true);
    }
}

/* Starts a round of compaction if that may help and the last round did. */
static void watch_fragmentation(struct node *node, bool pressed,
                                const struct allocator_stats *stats)
{
    struct memory_watch *watch = &node->memory_watch;
    watch->pause = watch->pause > watch->looks ? watch->pause - watch->looks : 0;
    watch->looks = 0;
    uint64_t unused = stats->active > stats->allocated ? stats->active - stats->allocated : 0;
    bool urgent = unused * 100 > stats->allocated * COMPACT_URGENT_PERCENT;
    atomic_store_explicit(&node->compact_pressed, pressed, memory_order_relaxed);
    atomic_store_explicit(&node->compact_budget_us,
                          pressed  ? COMPACT_PRESSED_US
                          : urgent ? COMPACT_URGENT_US
                                   : COMPACT_BUDGET_US,
                          memory_order_relaxed);
    bool wanted = (unused > COMPACT_BYTES_MIN || headroom(node) > 0) &&
                  unused * 100 > stats->allocated * COMPACT_PERCENT;
    if (!wanted || watch->pause > 0 || compaction_goes_on(node)) {
        return;
    }
    /* Unused memory also grows for other reasons while keys are moved. So the number of keys that
     * had to be moved shows whether compaction helps. */
    uint64_t moved = NODE_STAT(node, compacted);
    bool useful =
        watch->rounds++ == 0 || (moved - watch->moved_before) * 100 > node_key_count(node);
    watch->moved_before = moved;
    if (!useful) {
        watch->pause = COMPACT_PAUSE;
        watch->rounds = 0;
        return;
    }
    start_compaction(node, false);
}

void memory_watch(struct node *node)
{
    if (clock_monotonic_ms() > atomic_load(&node->large_write_ms) + LARGE_IS_NEW_MS) {
        atomic_store(&node->large_write_bytes, 0);
    }
    if (!allocator_is_known()) {
        return;
    }
    int64_t resident = (int64_t)allocator_resident_bytes();
    int64_t limit =
        (int64_t)atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    int64_t needed = resident + (int64_t)headroom(node);
    bool near = limit != 0 && needed > limit / 100 * NEAR_PERCENT;
    bool pressed = limit != 0 && needed > limit / 100 * PRESSED_PERCENT;
    bool due = ++node->memory_watch.looks >= COMPACT_LOOKS || pressed;
    struct allocator_stats stats;
    bool known = (near || due) && allocator_stats(&stats);
    if (known) {
        atomic_store_explicit(&node->allocator_allocated, stats.allocated, memory_order_relaxed);
        atomic_store_explicit(&node->allocator_active, stats.active, memory_order_relaxed);
    }
    watch_overhead(node, resident, limit, near && known ? &stats : NULL);
    if (near && known) {
        watch_copies(node, resident - compactable(&stats), limit);
    }
    if (due && known) {
        watch_fragmentation(node, pressed, &stats);
        watch_tables(node);
    }
}

void memory_compact(struct worker *worker)
{
    uint64_t started = clock_monotonic_us();
    uint64_t budget_us =
        atomic_load_explicit(&worker->node->compact_budget_us, memory_order_relaxed);
    while (compact_some(worker) && clock_monotonic_us() - started < budget_us) {
    }
}

size_t memory_allocation_max(const struct node *node)
{
    const uint64_t limit =
        atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
    const uint64_t part = memory_led_part(node, limit) / 100 * MEMORY_SINGLE_PERCENT;
    return limit == 0 ? SIZE_MAX : part > REQUEST_LARGE ? part : REQUEST_LARGE;
}

void memory_follow_config(struct node *node)
{
    const struct config *config = &node->config;
    bool limited = atomic_load_explicit(&config->memory_bytes_max, memory_order_relaxed) != 0;
    int policy = atomic_load_explicit(&config->eviction, memory_order_relaxed);
    store_set_eviction(node->store, (enum eviction_policy)policy, limited);
    store_set_allocation_max(node->store, memory_allocation_max(node));
    store_set_allocation_max(node->incoming_store, memory_allocation_max(node));
}
