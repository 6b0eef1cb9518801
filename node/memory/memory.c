#include "node/memory/memory.h"

#include "node/compression/compression.h"
#include "node/core/worker.h"
#include "node/memory/compaction.h"
#include "node/memory/deferred_free.h"
#include "node/memory/evict.h"
#include "node/memory/replica_room.h"
#include "node/memory/stock.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/resp/request_text.h"

#define STOCK_MS 100  /* between two looks at the slots and at the process */
#define HURRIED_MS 10 /* between two looks at the process, while room is being made */
#define CLAIM_BYTES (1024 * 1024)
#define ASK_AGAIN_MS 150 /* primaries are asked again when their deletions have arrived */

/* With less --memory, the allowed overshoot is too small for the buffers of threads and peers. */
#define MEMORY_BYTES_LEAST (64u * 1024 * 1024)

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

static uint64_t limit_of(const struct node *node)
{
    return LOAD(node->config.memory_bytes_max);
}

/* ---- questions ---- */

bool memory_is_short(const struct node *node)
{
    return limit_of(node) != 0 && ledger_free(node) < (int64_t)node_freeing(node);
}

bool memory_never_holds(struct node *node, uint64_t size, bool may_pass)
{
    const struct books books = ledger_books(node);
    return budget_never_holds(&books, (int64_t)size, (int64_t)allocator_block_size(size), may_pass);
}

static size_t allocation_max(struct node *node, bool may_pass)
{
    if (limit_of(node) == 0) {
        return SIZE_MAX;
    }
    const struct books books = ledger_books(node);
    const size_t most = (size_t)budget_request_max(&books, may_pass);
    return most > REQUEST_LARGE ? most : REQUEST_LARGE;
}

size_t memory_allocation_max(struct node *node)
{
    return allocation_max(node, true);
}

int64_t memory_plain_size(const struct node *node)
{
    const struct compressed_sizes values = compression_figures(node).values;
    const int64_t saved = (int64_t)values.plain_bytes - (int64_t)values.stored_bytes;
    const int64_t memory = node_kept_memory(node) + saved;
    return memory > 0 ? memory : 0; /* its parts are read at different times */
}

uint64_t memory_shortage(struct node *node)
{
    if (compression_will_make_room(node, false) || compression_will_make_room(node, true)) {
        return 0;
    }
    const struct books books = ledger_books(node);
    if (budget_credit(&books) == 0) {
        return (uint64_t)(books.stock.awaited + books.stock.missing);
    }
    /* After a failover, slots that have arrived must be sent again, and a full node gets none. */
    if (books.stock.gains_slots && books.kept > budget_key_limits(&books).full) {
        return (uint64_t)(books.kept - budget_data_part(&books, WATERMARK_LIMIT));
    }
    return (uint64_t)books.refused;
}

struct capacity memory_capacity(struct node *node)
{
    const struct books books = ledger_books(node);
    if (books.limit == 0) {
        return (struct capacity){.unevictable_bytes = node_memory(node)};
    }
    const bool lacks_room = budget_credit(&books) < books.stock.awaited || books.refused > 0;
    return (struct capacity){.unevictable_bytes = (uint64_t)books.stock.unevictable,
                             .bytes_max = (uint64_t)budget_data_part(&books, WATERMARK_BUSY),
                             .holds_moved_slots = books.stock.has_moved_slots && lacks_room};
}

/* ---- evicting ---- */

/* What was so before a lack was computed. It tells whether others have made the room since. */
struct outset {
    bool was_compressing;
    int64_t large_gone;
};

struct room_wish {
    int64_t lack;         /* of the node */
    int64_t bytes;        /* the part of it to free now */
    int64_t urgent_bytes; /* the part that cannot wait for compression */
    int64_t victim_max;
    bool lowers_plan;
};

static bool compresses(const struct node *node)
{
    return TORC_UNLIKELY(LOAD(node->uses_compression)) && compression_will_make_room(node, true);
}

static struct outset outset_of(const struct node *node)
{
    return (struct outset){compresses(node), atomic_load(&node->ledger.large_gone)};
}

/* Compresses or evicts some values. The result counts the bytes of both. */
static struct eviction evict(struct worker *worker, struct outset outset, struct room_wish wish)
{
    if (LOAD(worker->node->compact_pressed)) {
        /* Evicting helps only if pages become empty. When each write has to evict several keys,
         * ticks are too rare for that, so writes take part in compaction too. */
        (void)compaction_step(worker);
    }
    int64_t freed = 0;
    if (TORC_UNLIKELY(LOAD(worker->node->uses_compression))) {
        freed = compression_make_room(worker, wish.bytes);
        if (wish.lowers_plan) {
            atomic_fetch_sub(&worker->node->ledger.evict, freed);
        }
        if ((outset.was_compressing || compresses(worker->node)) &&
            wish.urgent_bytes < wish.bytes) {
            wish.bytes = wish.urgent_bytes;
        }
    }
    const struct evict_scope scope = {.replica = COPY_PEER_NONE,
                                      .slot_bytes_max = UINT64_MAX,
                                      .value_bytes_max = (uint64_t)wish.victim_max,
                                      .large_until = outset.large_gone + wish.lack,
                                      .lowers_plan = wish.lowers_plan};
    struct eviction done = {0};
    if (freed < wish.bytes) {
        done = evict_some(worker, &worker->evictor, &scope, (uint64_t)(wish.bytes - freed));
    }
    done.bytes += (uint64_t)freed;
    return done;
}

/* Its admission point has evicted for a large write. False: the keys that may not be evicted leave
 * no room. */
static bool holds_large(struct node *node, uint64_t size)
{
    const int64_t kept =
        node_may_evict(node) ? ledger_books(node).stock.protected_led : node_led_memory(node);
    return !memory_never_holds(node, size, false) &&
           (kept == 0 || kept + (int64_t)size <= LOAD(node->ledger.led_max));
}

/* For a write of `size` bytes, while the led slots are crowded. False: refuse the write. */
static bool make_room(struct worker *worker, int64_t size)
{
    struct node *node = worker->node;
    struct ledger *ledger = &node->ledger;
    if (node_freeing(node) > 0) {
        deferred_free_make_room(worker);
    }
    const struct outset outset = outset_of(node);
    /* Do not evict for memory that is waiting to be freed: that would not free it any sooner. */
    const int64_t led = node_led_memory(node);
    const int64_t crowd = led - LOAD(ledger->crowded_max);
    const int64_t above = led - LOAD(ledger->led_max);
    if (LOAD(ledger->led_max) <= 0 && ledger_books(node).stock.led_permille == 0 &&
        !ledger_is_full(node)) {
        return true; /* the node is getting its first slots to lead, and they have no part yet */
    }
    if (crowd < 0 || !node_may_evict(node)) {
        return crowd < 0;
    }
    if (above < 0) {
        /* The crowd will be gone soon, so the write only must not add to it. */
        (void)evict(worker, outset,
                    (struct room_wish){.lack = crowd + 1,
                                       .bytes = size < crowd ? size : crowd + 1,
                                       .victim_max = BUDGET_LARGE});
        return true;
    }
    if (LOAD(ledger->is_lenient)) {
        atomic_store(&ledger->is_lenient, false);
    }
    /* Refuse only if nothing can be evicted; otherwise the node will get back below its limit. One
     * pass over protected keys takes the steps of several writes. */
    const int64_t margin = (int64_t)(ledger_watermark(node, WATERMARK_OVER) - limit_of(node));
    const bool waits = evict_should_wait(node);
    if (waits && above < (int64_t)(ledger_watermark(node, WATERMARK_BUSY) - limit_of(node))) {
        return true; /* only writes that cannot be held get further: see evict_holds_writes */
    }
    const struct room_wish wish = {.lack = above + 1,
                                   .bytes = waits && size <= above ? size : above + 1,
                                   .urgent_bytes = above > margin ? size : 0,
                                   .victim_max = INT64_MAX};
    const struct eviction done = evict(worker, outset, wish);
    /* After a failover or a lapse of the lease, the keys to evict may be in slots that are not
     * served yet. Such a slot may wait for long, so that is no excuse beyond the overshoot. */
    return done.bytes > 0 || done.is_needless || !(done.found_none || done.is_dry) ||
           node_has_busy_slots(node) ||
           (worker->evictor.doubtful_rounds > 0 && !ledger_is_full(node));
}

static __attribute__((noinline)) bool admit_within_limits(struct worker *worker, uint16_t slot,
                                                          const struct bytes *argv, size_t argc,
                                                          uint64_t reserved)
{
    struct node *node = worker->node;
    const bool has_room = TORC_UNLIKELY(reserved > 0)
                              ? holds_large(node, reserved)
                              : node_led_memory(node) + (int64_t)node_freeing(node) <
                                        LOAD(node->ledger.crowded_max) ||
                                    make_room(worker, (int64_t)arguments_size(argv, argc));
    (void)ledger_is_full(node);
    return has_room && (TORC_LIKELY(!ledger_any_is_full(&node->ledger)) ||
                        replica_room_admit(worker, slot, arguments_size(argv, argc)));
}

bool memory_admit(struct worker *worker, uint16_t slot, const struct bytes *argv, size_t argc,
                  uint64_t reserved)
{
    const struct node *node = worker->node;
    return (limit_of(node) == 0 && !ledger_any_is_full(&node->ledger)) ||
           admit_within_limits(worker, slot, argv, argc, reserved);
}

/* Evicts a part of what the ledger's plan asks for. Other workers leave that part out meanwhile,
 * or it would be evicted twice. */
static struct eviction evict_planned(struct worker *worker, struct outset outset)
{
    struct ledger *ledger = &worker->node->ledger;
    const int64_t left = LOAD(ledger->evict) - atomic_fetch_add(&ledger->claimed, CLAIM_BYTES);
    const struct room_wish wish = {.lack = left,
                                   .bytes = left < CLAIM_BYTES ? left : CLAIM_BYTES,
                                   .victim_max = LOAD(ledger->victim_max),
                                   .lowers_plan = true};
    const struct eviction done = left > 0 ? evict(worker, outset, wish) : (struct eviction){0};
    atomic_fetch_sub(&ledger->claimed, CLAIM_BYTES);
    return done;
}

/* Evicts down to the limit, and what the ledger's plan asks for. True if more is to be evicted. */
static bool evict_for_a_while(struct worker *worker)
{
    struct node *node = worker->node;
    struct ledger *ledger = &node->ledger;
    uint64_t until_us = 0;
    uint64_t bytes = 0;
    bool is_behind = false;
    while (limit_of(node) != 0 && node_may_evict(node)) {
        const struct outset outset = outset_of(node);
        const int64_t above = node_led_memory(node) - LOAD(ledger->idle_max);
        if (above <= 0 && LOAD(ledger->evict) <= LOAD(ledger->claimed)) {
            break;
        }
        if (evict_should_wait(node)) {
            return true;
        }
        const uint64_t now_us = clock_monotonic_us();
        until_us = until_us == 0 ? now_us + MEMORY_SLICE_US : until_us;
        if (now_us >= until_us) {
            is_behind = bytes > 0 || compression_will_make_room(node, true);
            break;
        }
        const struct room_wish excess = {
            .lack = above, .bytes = above, .victim_max = INT64_MAX, .lowers_plan = true};
        const struct eviction done =
            above > 0 ? evict(worker, outset, excess) : evict_planned(worker, outset);
        if (done.is_needless) {
            return true;
        }
        bytes += done.bytes;
        if (done.found_none) {
            break;
        }
    }
    /* A search that finds nothing must not hold up refills, nor take a core until the next plan. */
    if (until_us != 0 && bytes == 0) {
        atomic_store(&ledger->evict, 0);
    }
    return is_behind;
}

/* ---- settings ---- */

void memory_follow_policy(struct node *node)
{
    const int policy = LOAD(node->config.eviction);
    store_set_eviction(node->store, (enum eviction_policy)policy, limit_of(node) != 0);
    ledger_review(node);
}

void memory_follow_config(struct node *node)
{
    const uint64_t limit = limit_of(node);
    struct memory_watch *watch = &node->memory_watch;
    if (limit < watch->limit || watch->limit == 0) {
        atomic_store(&node->ledger.is_lenient, false); /* the operator wants memory back */
    }
    if (limit != watch->limit) {
        watch->limit = limit;
        watch->stock_at_ms = 0;
        ledger_measure(node);
        if (limit != 0 && limit < MEMORY_BYTES_LEAST) {
            log_warning(&node->log,
                        "--memory is below %u MiB: the process may exceed it by more than %u %%",
                        MEMORY_BYTES_LEAST >> 20, OVERSHOOT_PERCENT);
        }
    }
    memory_follow_policy(node);
    const size_t most = allocation_max(node, false);
    store_set_allocation_max(node->store, most);
    store_set_allocation_max(node->incoming_store, most);
}

/* ---- watching; worker 0 ---- */

/* The size that the process is about to have. */
static int64_t needed_size(const struct ledger *ledger)
{
    return LOAD(ledger->resident) + LOAD(ledger->unfilled) + LOAD(ledger->wanted) +
           LOAD(ledger->refused);
}

static bool is_hurried(const struct ledger *ledger)
{
    return ledger_has_waiters(ledger) || LOAD(ledger->evict) > 0 || LOAD(ledger->plan_is_due);
}

/* Corrects the overhead by the resident size, and has the ledger plan with the exact figures. True
 * if keys are to be evicted. */
static bool look_at_process(struct node *node, uint64_t now_ms, bool is_stuck)
{
    struct memory_watch *watch = &node->memory_watch;
    struct ledger *ledger = &node->ledger;
    struct books books = ledger_books(node);
    ledger_measure(node);
    /* Pages that were freed a moment ago would count as overhead, and cause more evictions. */
    const bool moves = books.stock.awaited + books.stock.leaving + books.stock.missing > 0;
    if (books.limit != 0 && (moves || ledger_has_waiters(ledger) ||
                             needed_size(ledger) > budget_watermark(books.limit, WATERMARK_OVER))) {
        allocator_purge();
        ledger_measure(node);
    }
    atomic_store(&ledger->unused, compaction_watch(node, needed_size(ledger)));
    books = ledger_books(node);
    atomic_store(&ledger->overhead,
                 budget_average_overhead(&books, (int64_t)(now_ms - watch->looked_ms)));
    watch->looked_ms = now_ms;
    const struct room_plan plan = ledger_plan(node, is_stuck);
    if (plan.copied_permille < 1000 && !compression_will_make_room(node, false) &&
        now_ms >= atomic_load(&node->room_request) / 1000 + ASK_AGAIN_MS) {
        atomic_store(&node->room_request, now_ms * 1000 + (uint64_t)plan.copied_permille);
    }
    return plan.evict > 0;
}

static void watch(struct node *node, uint64_t now_ms)
{
    struct memory_watch *watch = &node->memory_watch;
    struct ledger *ledger = &node->ledger;
    const bool is_due = now_ms >= watch->stock_at_ms;
    if (atomic_load(&ledger->stock_is_due)) {
        atomic_store(&ledger->is_shrinking, true); /* until this tick has shown otherwise */
    }
    if ((atomic_exchange(&ledger->stock_is_due, false) || is_due) && limit_of(node) != 0) {
        memory_take_stock(node);
        store_fit_clock(node->store, node_led_keys(node));
    }
    if (is_due) {
        const uint64_t evicted = NODE_STAT(node, evicted) + NODE_STAT(node, compressed);
        watch->stock_at_ms = now_ms + STOCK_MS;
        atomic_store(&ledger->refused, atomic_exchange(&ledger->refusing, 0));
        const bool is_stuck = watch->was_evicting && evicted == watch->evicted &&
                              !compression_will_make_room(node, true) && !evict_should_wait(node);
        watch->was_evicting = look_at_process(node, now_ms, is_stuck);
        watch->evicted = evicted;
    } else if (LOAD(ledger->plan_is_urgent) ||
               (is_hurried(ledger) && now_ms >= watch->looked_ms + HURRIED_MS)) {
        watch->was_evicting &= look_at_process(node, now_ms, false);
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
    return is_hurried(&node->ledger) || ledger_is_behind(&node->ledger) ||
           (worker->index == 0 && LOAD(node->evicts_for_replica)) ||
           (LOAD(worker->compacting) && LOAD(node->compact_pressed));
}
