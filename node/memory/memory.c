#include "node/memory/memory.h"

#include "node/core/excess.h"
#include "node/core/headroom.h"
#include "node/core/worker.h"
#include "node/memory/deferred_free.h"
#include "node/memory/evict.h"
#include "node/memory/replica_room.h"
#include "node/memory/stock.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/resp/request_text.h"
#include "node/store/keys/databases.h"

/* Limits for each write, so that its client notices no delay: evictions, and steps of some hundred
 * nanoseconds each. */
#define EVICTIONS_PER_WRITE 64
#define STEPS_PER_WRITE 1024
#define EVICT_US 400 /* of each tick of 0.75 ms */
#define WATCH_MS 100
#define PURGE_MS 10 /* while somebody waits for room */

/* The overhead is an average over about so long. Within that time freed memory returns to the
 * system. It must not count as overhead, which would cause more evictions. */
#define OVERHEAD_MS 1600
#define OVERHEAD_FULL_MS 400 /* the window while the process is above MARK_FULL */
#define LASTING_MS 60000   /* the lasting overhead falls at once, and rises within about so long */
#define UNDER_SHARE_MAX 16 /* of --memory: the overhead may be below 0 by so much */
#define NEAR_PERCENT 90    /* of --memory: measure more closely from there on */
#define SINGLE_PERCENT 80  /* of the led slots' part: limit for one request or allocation */

/* With less --memory, the allowed overshoot is too small for the buffers of threads and peers. */
#define MEMORY_BYTES_LEAST (64u * 1024 * 1024)

#define LACKING_AGAIN_MS 150 /* primaries are asked again when their deletions have arrived */
#define TIGHT_PERCENT 4      /* of --memory: with less free, memory_is_tight is true */

/* Compaction starts when so many percent of the used bytes are unused in the allocator's pages, and
 * not for fewer bytes than COMPACT_BYTES_MIN. */
#define COMPACT_PERCENT 8
#define COMPACT_SHORT_PERCENT 3 /* while the node is above --memory */
#define COMPACT_BYTES_MIN (8u * 1024 * 1024)
#define COMPACT_LOOKS 10          /* measurements between two reads of the allocator's statistics */
#define COMPACT_PAUSE 300         /* measurements to pause after a round that did not help */
#define COMPACT_BUDGET_US 500     /* of each tick of 10 ms */
#define COMPACT_URGENT_PERCENT 20 /* unused: from there on compaction gets more time */
#define COMPACT_URGENT_US 900
#define COMPACT_PRESSED_US 350 /* of each tick of 0.75 ms, while --memory is exceeded */

/* ---- the budget ---- */

static uint64_t limit_of(const struct node *node)
{
    return atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed);
}

static bool is_lenient(const struct node *node)
{
    return atomic_load_explicit(&node->ledger.is_lenient, memory_order_relaxed);
}

static uint64_t data_limit(const struct node *node, uint64_t limit)
{
    return ledger_data_part(limit, &node->ledger.overhead);
}

static uint64_t led_permille(const struct node *node)
{
    return atomic_load_explicit(&node->ledger.led_permille, memory_order_relaxed);
}

/* The share to use for values that may only pass through this node, however few slots it leads. */
static uint64_t passing_permille(const struct node *node)
{
    const uint64_t even = atomic_load_explicit(&node->ledger.even_permille, memory_order_relaxed);
    return even > led_permille(node) ? even : led_permille(node);
}

/* A limit on the resident size, and the led slots' share of it. */
struct budget {
    uint64_t limit, led_permille;
};

/* The budget for writes and reservations. */
static struct budget strict_budget(const struct node *node)
{
    return (struct budget){limit_of(node), led_permille(node)};
}

/* The budget for keys that the node has already. It is larger while ledger.is_lenient. */
static struct budget standing_budget(const struct node *node)
{
    const struct ledger *ledger = &node->ledger;
    if (!is_lenient(node)) {
        return strict_budget(node);
    }
    const enum memory_mark mark = atomic_load(&ledger->awaited) > 0 ? MARK_PLANNED : MARK_FULL;
    const uint64_t final = atomic_load(&ledger->final_permille);
    return (struct budget){ledger_mark(node, mark),
                           final > led_permille(node) ? final : led_permille(node)};
}

/* The bytes of the budget that the led slots may use. Evicting for a large value raises the
 * overhead for some seconds, and that must not get the value itself evicted. */
static int64_t led_part(const struct node *node, struct budget budget)
{
    const uint64_t part = data_limit(node, budget.limit) / 1000 * budget.led_permille;
    const uint64_t large = atomic_load_explicit(&node->ledger.newest_large, memory_order_relaxed);
    if (TORC_LIKELY(large == 0) ||
        large > ledger_data_part(budget.limit, &node->ledger.lasting_overhead) / 1000 *
                    budget.led_permille) {
        return (int64_t)part;
    }
    const uint64_t least = large + large / 16 + store_eviction_memory(node->store);
    return (int64_t)(part > least ? part : least);
}

/* led_part, minus the reservations. */
static int64_t led_limit(const struct node *node, struct budget budget)
{
    const struct ledger *ledger = &node->ledger;
    const int64_t part = led_part(node, budget);
    const int64_t replies = (int64_t)ledger_balance(ledger, ACCOUNT_REPLIES);
    /* Do not evict the values that unread replies came from. The allocator may count them a quarter
     * larger. */
    const int64_t read =
        (int64_t)atomic_load_explicit(&ledger->replies_whole, memory_order_relaxed);
    const int64_t spare = part > read + read / 4 ? part - read - read / 4 : 0;
    int64_t left = part - (int64_t)ledger_requests(ledger) - excess_of_buffers(node) -
                   (int64_t)ledger_balance(ledger, ACCOUNT_READ_AHEAD) -
                   (replies < spare ? replies : spare);
    const int64_t ceiling = atomic_load_explicit(&ledger->led_ceiling, memory_order_relaxed);
    left = ceiling != 0 && ceiling < left ? ceiling : left;
    return left > 0 ? left : 0;
}

/* By how many bytes the slots that the node leads exceed their part. */
static int64_t above_share(const struct node *node, struct budget budget)
{
    return node_led_memory(node) - led_limit(node, budget);
}

bool memory_is_short(const struct node *node)
{
    const uint64_t limit = limit_of(node);
    return limit != 0 &&
           node_memory(node) + (uint64_t)excess_passing(node) > data_limit(node, limit);
}

bool memory_is_tight(const struct node *node)
{
    const uint64_t limit = limit_of(node);
    return limit != 0 && excess_of_all(node, limit) > -(int64_t)(limit / 100 * TIGHT_PERCENT);
}

bool memory_is_above(const struct node *node)
{
    return limit_of(node) != 0 && above_share(node, strict_budget(node)) >= 0;
}

/* True if the led slots would fit into their part with `size` more bytes, ignoring the requests and
 * replies in transit. */
static bool would_hold(const struct node *node, uint64_t size)
{
    return node_led_memory(node) + (int64_t)size <=
           (int64_t)(data_limit(node, limit_of(node)) / 1000 * led_permille(node));
}

bool memory_is_only_crowded(const struct node *node)
{
    return node_may_evict(node) && (would_hold(node, 0) || node_has_busy_slots(node));
}

bool memory_never_holds(const struct node *node, uint64_t size, bool may_pass)
{
    const uint64_t limit = limit_of(node);
    const uint64_t permille = may_pass ? passing_permille(node) : led_permille(node);
    const uint64_t lasting =
        ledger_data_part(limit, &node->ledger.lasting_overhead) / 1000 * permille;
    return limit != 0 && (size > limit / 1000 * permille / 100 * SINGLE_PERCENT ||
                          (node_may_evict(node) && allocator_block_size(size) > lasting));
}

static size_t allocation_max(const struct node *node, uint64_t permille)
{
    const uint64_t part = limit_of(node) / 1000 * permille / 100 * SINGLE_PERCENT;
    return limit_of(node) == 0 ? SIZE_MAX : part > REQUEST_LARGE ? part : REQUEST_LARGE;
}

size_t memory_allocation_max(const struct node *node)
{
    return allocation_max(node, passing_permille(node));
}

/* A syncing node may have been full when it went down, and must still get back all its slots. So it
 * may go a little beyond MARK_FULL, or beyond the size of its old copies if that is larger. */
uint64_t memory_credit(const struct node *node)
{
    const struct ledger *ledger = &node->ledger;
    const bool is_syncing = atomic_load(&ledger->missing) > 0;
    if (limit_of(node) == 0 || (atomic_load(&ledger->awaited) == 0 && !is_syncing)) {
        return UINT64_MAX;
    }
    int64_t free = -excess_of_all(node, ledger_mark(node, MARK_FULL));
    if (is_syncing) {
        const int64_t least = (int64_t)atomic_load(&ledger->full_bytes);
        const int64_t measured =
            (int64_t)ledger_mark(node, MARK_FULL) - (int64_t)atomic_load(&ledger->resident);
        free = measured < free ? measured : free; /* the overhead lags behind a refill */
        free = (least == 0 ? free : least - node_kept_memory(node)) + excess_noise(node);
    }
    return free <= 0 ? 0 : (uint64_t)free;
}

uint64_t memory_shortage(const struct node *node)
{
    const struct ledger *ledger = &node->ledger;
    return memory_credit(node) == 0 ? atomic_load(&ledger->awaited) + atomic_load(&ledger->missing)
                                    : atomic_load(&ledger->refused);
}

struct capacity memory_capacity(const struct node *node)
{
    const struct ledger *ledger = &node->ledger;
    if (limit_of(node) == 0) {
        return (struct capacity){.unevictable_bytes = node_memory(node)};
    }
    return (struct capacity){.unevictable_bytes = atomic_load(&ledger->unevictable),
                             .bytes_max = data_limit(node, ledger_mark(node, MARK_PLANNED)),
                             .holds_moved_slots =
                                 atomic_load(&ledger->has_moved_slots) &&
                                 (memory_credit(node) < atomic_load(&ledger->awaited) ||
                                  atomic_load(&ledger->refused) > 0)};
}

/* ---- making room ---- */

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
        /* The loader compacts its own slots, and knows when the limit leaves room for that. */
        struct keyspace *keys = slot->copy.is_loading
                                    ? NULL
                                    : databases_at(slot_keys(slot), worker->compact_cursor, &place);
        worker->compact_cursor =
            keys == NULL ? 0 : databases_cursor(keys, keyspace_compact(keys, place, counter));
        slot_unlock(slot);
    } else {
        worker->compact_cursor = 0; /* skip a busy slot */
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

/* As memory_make_room, within that budget. */
static bool make_room(struct worker *worker, struct budget budget)
{
    struct node *node = worker->node;
    const struct config *config = &node->config;
    int64_t above = above_share(node, budget);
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
            if (above_share(node, budget) < 0) {
                break;
            }
            evictor_begin(evictor, policy);
        }
    }
    /* Refuse writes only if nothing can be evicted; otherwise the node will get back below its
     * limit. One pass over protected keys takes the steps of several writes. */
    return evicted > 0 || !evictor->is_dry;
}

bool memory_make_room(struct worker *worker)
{
    struct node *node = worker->node;
    if (TORC_LIKELY(limit_of(node) == 0)) {
        return true;
    }
    const struct budget budget = strict_budget(node);
    if (TORC_UNLIKELY(is_lenient(node)) && above_share(node, budget) >= 0) {
        atomic_store_explicit(&node->ledger.is_lenient, false, memory_order_relaxed);
    }
    const bool has_room = make_room(worker, budget);
    (void)ledger_is_full(node);
    return has_room;
}

static __attribute__((noinline)) bool admit_within_limits(struct worker *worker, uint16_t slot,
                                                          const struct bytes *argv, size_t argc,
                                                          uint64_t reserved)
{
    const struct node *node = worker->node;
    if (TORC_UNLIKELY(reserved > 0) && memory_never_holds(node, reserved, false)) {
        return false;
    }
    /* The write may fit once the large requests and replies in transit are gone. A large write is
     * itself one of those requests. */
    if (!memory_make_room(worker) &&
        !(reserved > 0 ? would_hold(node, reserved) : memory_is_only_crowded(node))) {
        return false;
    }
    return TORC_LIKELY(!ledger_any_is_full(&node->ledger)) ||
           replica_room_admit(worker, slot, arguments_size(argv, argc));
}

bool memory_admit(struct worker *worker, uint16_t slot, const struct bytes *argv, size_t argc,
                  uint64_t reserved)
{
    const struct node *node = worker->node;
    return (limit_of(node) == 0 && !ledger_any_is_full(&node->ledger)) ||
           admit_within_limits(worker, slot, argv, argc, reserved);
}

/* True if the node has to evict although nobody writes. The led slots may exceed their part as long
 * as all slots together fit: slots that were taken over were sized by another node's limit. */
static bool must_shrink(const struct node *node, struct budget budget)
{
    const struct ledger *ledger = &node->ledger;
    return above_share(node, budget) >= 0 &&
           (excess_of_all(node, budget.limit) >= 0 || ledger_has_waiters(ledger) ||
            atomic_load(&ledger->awaited) > 0);
}

/* True if more is to be evicted. */
static bool evict_for_a_while(struct worker *worker)
{
    struct node *node = worker->node;
    const struct budget budget = standing_budget(node);
    const uint64_t evicted = stat_read(&worker->stats.evicted);
    uint64_t until_us = 0;
    while (budget.limit != 0 && must_shrink(node, budget) && make_room(worker, budget)) {
        const uint64_t now_us = clock_monotonic_us();
        until_us = until_us == 0 ? now_us + EVICT_US : until_us;
        if (now_us >= until_us) {
            /* A search that finds nothing must not hold up refills. */
            return stat_read(&worker->stats.evicted) > evicted;
        }
    }
    return false;
}

/* ---- the process ---- */

/* So many percent of the used bytes may be unused in the allocator's pages. Moving keys costs time,
 * but evicting for those pages would cost keys. */
static uint64_t unused_percent_max(const struct node *node)
{
    const bool saves_keys = atomic_load_explicit(&node->compact_pressed, memory_order_relaxed) ||
                            (is_lenient(node) && memory_is_short(node));
    return saves_keys ? COMPACT_SHORT_PERCENT : COMPACT_PERCENT;
}

/* Unused pages that compaction will free. */
static int64_t compactable(const struct node *node, const struct allocator_stats *stats)
{
    const int64_t unused = (int64_t)stats->active - (int64_t)stats->allocated;
    const int64_t stays = (int64_t)(stats->allocated / 100 * unused_percent_max(node));
    return unused > stays && node->memory_watch.pause == 0 ? unused - stays : 0;
}

/* Updates the average overhead. `stats` is NULL if the process is far from its limit. True if the
 * average has yet to catch up. */
static bool watch_overhead(struct node *node, int64_t resident, int64_t limit,
                           const struct allocator_stats *stats)
{
    struct ledger *ledger = &node->ledger;
    int64_t above =
        resident - (int64_t)node_memory(node) -
        (int64_t)(atomic_load(&ledger->filled) + ledger_balance(ledger, ACCOUNT_REPLIES) +
                  ledger_balance(ledger, ACCOUNT_READ_AHEAD) +
                  ledger_balance(ledger, ACCOUNT_SNAPSHOT) + ledger_balance(ledger, ACCOUNT_LOG) +
                  ledger_balance(ledger, ACCOUNT_BACKLOG));
    int64_t overhead = atomic_load_explicit(&ledger->overhead, memory_order_relaxed);
    if (stats != NULL) {
        /* Do not count unused pages as overhead, because more evictions would only create more of
         * them. Compaction frees them. */
        above -= compactable(node, stats);
    }
    /* The allocator counts large values as up to a quarter larger than what they take. */
    int64_t least = -limit / UNDER_SHARE_MAX;
    above = above < least ? least : above;
    uint64_t now_ms = clock_monotonic_ms();
    int64_t since_ms = (int64_t)(now_ms - node->memory_watch.looked_ms);
    int64_t window_ms = limit != 0 && resident > (int64_t)ledger_mark(node, MARK_FULL)
                            ? OVERHEAD_FULL_MS
                            : OVERHEAD_MS;
    since_ms = since_ms < window_ms ? since_ms : window_ms;
    node->memory_watch.looked_ms = now_ms;
    const bool copies_linger = atomic_load(&ledger->copies_linger_ms) > 0 &&
                               atomic_fetch_sub(&ledger->copies_linger_ms, (int32_t)since_ms) > 0;
    if (above > overhead && (copies_linger || atomic_load(&ledger->copiers) > 0)) {
        /* Copies of a large value have their own reservation, and are too brief to average. */
        return false;
    }
    if (overhead != 0 && is_lenient(node) &&
        (atomic_load(&ledger->awaited) > 0 || memory_is_tight(node))) {
        /* Moving slots takes buffers for a while. They may use the room up to MARK_FULL. */
        const int64_t excess = resident - (stats != NULL ? compactable(node, stats) : 0) -
                               (int64_t)ledger_mark(node, MARK_FULL);
        const int64_t most = overhead + (excess > 0 ? excess : 0);
        above = above < most ? above : most;
    }
    overhead += overhead == 0 ? above : (above - overhead) * since_ms / window_ms;
    atomic_store_explicit(&ledger->overhead, overhead, memory_order_relaxed);
    int64_t lasting = atomic_load_explicit(&ledger->lasting_overhead, memory_order_relaxed);
    lasting = lasting == 0 || overhead < lasting
                  ? overhead
                  : lasting + (overhead - lasting) * since_ms / LASTING_MS;
    atomic_store_explicit(&ledger->lasting_overhead, lasting, memory_order_relaxed);
    return above > overhead + excess_noise(node);
}

/* Asks the primaries to evict if this node will exceed --memory although its led slots are within
 * their part. The counted and the resident size must both say so, since each is wrong at times. */
static void watch_copies(struct node *node, int64_t resident)
{
    const struct ledger *ledger = &node->ledger;
    const struct budget budget = standing_budget(node);
    const uint64_t limit = budget.limit;
    const int64_t refused = (int64_t)atomic_load(&ledger->refused);
    const int64_t effects = excess_arriving(ledger) + refused;
    const int64_t coming =
        (int64_t)ledger_requests(ledger) + effects - (int64_t)atomic_load(&ledger->filled);
    const int64_t measured = resident - (int64_t)node_freeing(node) + coming - (int64_t)limit;
    const int64_t counted = excess_of_all(node, limit) + refused;
    const int64_t own = above_share(node, budget);
    const int64_t lacking =
        (measured < counted && refused == 0 ? measured : counted) - (own > 0 ? own : 0);
    /* Slots that are moving away will be freed anyway. While there are writes, they may use the
     * room up to MARK_FULL. Without writes, credits keep the node below that mark. */
    const int64_t spare =
        is_lenient(node) ? INT64_MAX : (int64_t)(ledger_mark(node, MARK_FULL) - limit);
    const int64_t leaving = (int64_t)atomic_load(&ledger->leaving);
    const uint64_t asked_ms = atomic_load(&node->room_request) / 1000;
    /* A syncing node needs more room until it has all of its slots. */
    const bool is_stuck =
        atomic_load(&ledger->missing) > 0 &&
        (refused > 0 || (atomic_load(&ledger->full_bytes) > 0 && memory_credit(node) == 0));
    const int64_t margin = (int64_t)(ledger_mark(node, MARK_FULL) - limit_of(node));
    if ((is_stuck || lacking > excess_noise(node) + (leaving < spare ? leaving : spare)) &&
        clock_monotonic_ms() >= asked_ms + LACKING_AGAIN_MS) {
        (void)headroom_shrink_copies(node, node_kept_memory(node) - node_led_memory(node) + effects,
                                     is_stuck && lacking < margin ? margin : lacking);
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

/* The hash tables of all slots grow together, and leave the pages of their former sizes nearly
 * empty. So tables are compacted once the data has grown by a quarter, and has stopped growing. */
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
    if (pressed && unused > watch->unused_paused + (uint64_t)excess_noise(node)) {
        watch->pause = 0; /* new unused pages, on which compaction has not failed */
    }
    bool urgent = unused * 100 > stats->allocated * COMPACT_URGENT_PERCENT;
    atomic_store_explicit(&node->compact_pressed, pressed, memory_order_relaxed);
    atomic_store_explicit(&node->compact_budget_us,
                          pressed  ? COMPACT_PRESSED_US
                          : urgent ? COMPACT_URGENT_US
                                   : COMPACT_BUDGET_US,
                          memory_order_relaxed);
    const bool is_needed = pressed || ledger_has_waiters(&node->ledger) ||
                           ledger_balance(&node->ledger, ACCOUNT_COPIES) > 0;
    const bool wanted = (unused > COMPACT_BYTES_MIN || is_needed) &&
                        unused * 100 > stats->allocated * unused_percent_max(node);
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
        watch->unused_paused = unused;
        watch->rounds = 0;
        return;
    }
    start_compaction(node, false);
}

/* Updates ledger.settled, so that senders wait only while the node can still free memory.
 * `may_fall`: the resident size may fall even without eviction or compaction. */
static void watch_pressure(struct node *node, uint64_t resident, bool may_fall)
{
    struct ledger *ledger = &node->ledger;
    const uint64_t with_noise = resident + (uint64_t)excess_noise(node);
    const bool gives_back = may_fall || compaction_goes_on(node) || node_freeing(node) > 0 ||
                            atomic_load(&ledger->is_shrinking);
    if (!gives_back || with_noise < atomic_load(&ledger->settled)) {
        atomic_store(&ledger->settled, with_noise);
    }
}

/* Measures how much memory the process uses beyond the ledger, so that --memory holds for the whole
 * process. Starts compaction when too much of the allocator's pages is unused. */
static void watch_process(struct node *node, bool purged)
{
    if (!allocator_is_known()) {
        return;
    }
    int64_t resident = (int64_t)ledger_measure(node);
    int64_t limit = (int64_t)limit_of(node);
    int64_t needed = resident + (int64_t)(ledger_balance(&node->ledger, ACCOUNT_COPIES) +
                                          atomic_load(&node->ledger.refused));
    bool near = limit != 0 && needed > limit / 100 * NEAR_PERCENT;
    bool pressed = limit != 0 && needed > (int64_t)ledger_mark(node, MARK_OVER);
    bool due = ++node->memory_watch.looks >= COMPACT_LOOKS || pressed;
    struct allocator_stats stats;
    bool known = (near || due) && allocator_stats(&stats);
    if (known) {
        atomic_store_explicit(&node->allocator_allocated, stats.allocated, memory_order_relaxed);
        atomic_store_explicit(&node->allocator_active, stats.active, memory_order_relaxed);
    }
    const bool lags = watch_overhead(node, resident, limit, near && known ? &stats : NULL);
    if (near && known) {
        watch_copies(node, resident - compactable(node, &stats));
    }
    if (due && known) {
        watch_fragmentation(node, pressed, &stats);
        watch_tables(node);
    }
    watch_pressure(node, (uint64_t)resident, lags || !purged);
}

void memory_compact(struct worker *worker)
{
    uint64_t started = clock_monotonic_us();
    uint64_t budget_us =
        atomic_load_explicit(&worker->node->compact_budget_us, memory_order_relaxed);
    while (compact_some(worker) && clock_monotonic_us() - started < budget_us) {
    }
}

static void take_new_limit(struct node *node, uint64_t limit)
{
    const uint64_t resident = ledger_measure(node);
    /* After a lower limit is set, nobody should have to wait until all the excess is evicted. */
    atomic_store(&node->ledger.settled, resident + (uint64_t)excess_noise(node));
    if (limit != 0 && limit < MEMORY_BYTES_LEAST) {
        log_warning(&node->log,
                    "--memory is below %u MiB: the process may exceed it by more than %u %%",
                    MEMORY_BYTES_LEAST >> 20, OVERSHOOT_PERCENT);
    }
}

void memory_follow_policy(struct node *node)
{
    const int policy = atomic_load_explicit(&node->config.eviction, memory_order_relaxed);
    store_set_eviction(node->store, (enum eviction_policy)policy, limit_of(node) != 0);
}

void memory_follow_config(struct node *node)
{
    const uint64_t limit = limit_of(node);
    memory_follow_policy(node);
    store_set_allocation_max(node->store, allocation_max(node, led_permille(node)));
    store_set_allocation_max(node->incoming_store, allocation_max(node, led_permille(node)));
    if (limit < node->memory_watch.limit || node->memory_watch.limit == 0) {
        atomic_store(&node->ledger.is_lenient, false); /* the operator wants memory back */
    }
    if (limit != node->memory_watch.limit) {
        take_new_limit(node, limit);
    }
    node->memory_watch.limit = limit;
}

/* Worker 0. */
static void watch(struct node *node, uint64_t now_ms)
{
    struct memory_watch *watch = &node->memory_watch;
    struct ledger *ledger = &node->ledger;
    const bool is_due = now_ms >= watch->stock_at_ms;
    /* Pages that were freed a moment ago would count as overhead, and cause more evictions. */
    const bool moves = atomic_load(&ledger->awaited) + atomic_load(&ledger->leaving) +
                           atomic_load(&ledger->missing) >
                       0;
    const bool is_over = atomic_load(&ledger->resident) > ledger_mark(node, MARK_OVER);
    const bool is_awaited = ledger_has_waiters(ledger) || ledger_is_reclaiming(ledger);
    const bool purges = is_awaited ? now_ms >= watch->purge_at_ms
                                   : is_due && (moves || is_over) && limit_of(node) != 0;
    if (purges) {
        watch->purge_at_ms = now_ms + PURGE_MS;
        allocator_purge();
    }
    if (is_due) {
        atomic_store(&ledger->refused, atomic_exchange(&ledger->refusing, 0));
    }
    if (is_due || atomic_load(&ledger->stock_is_due)) {
        watch->stock_at_ms = now_ms + WATCH_MS;
        if (atomic_load(&ledger->stock_is_due)) {
            atomic_store(&ledger->is_shrinking, true); /* until this tick has shown otherwise */
            atomic_store(&ledger->stock_is_due, false);
        }
        if (limit_of(node) != 0) {
            memory_take_stock(node);
        }
    }
    if (is_due || purges) {
        watch_process(node, purges);
    }
}

void memory_tick(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    if (worker->index == 0) {
        memory_follow_config(node);
        watch(node, now_ms);
    }
    const bool is_behind = evict_for_a_while(worker);
    if (worker->index == 0) {
        (void)ledger_is_full(node);
        atomic_store_explicit(&node->ledger.is_shrinking, is_behind, memory_order_relaxed);
    }
}

bool memory_needs_haste(const struct worker *worker)
{
    const struct node *node = worker->node;
    return ledger_has_waiters(&node->ledger) || ledger_is_behind(&node->ledger) ||
           ledger_is_reclaiming(&node->ledger) ||
           (worker->index == 0 &&
            atomic_load_explicit(&node->evicts_for_replica, memory_order_relaxed)) ||
           (atomic_load_explicit(&worker->compacting, memory_order_relaxed) &&
            atomic_load_explicit(&node->compact_pressed, memory_order_relaxed));
}
