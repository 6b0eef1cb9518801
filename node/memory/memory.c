#include "node/memory/memory.h"

#include "base/min_max.h"
#include "node/compression/compression.h"
#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/memory/compaction.h"
#include "node/memory/deferred_free.h"
#include "node/memory/evict.h"
#include "node/memory/replica_room.h"
#include "node/memory/slot_counts.h"
#include "node/memory/slot_share.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/resp/request_text.h"

#include <assert.h>

#define COUNT_MS 100       /* between two looks at the slots and at the process */
#define HURRIED_MS 10      /* between two looks at the process, while room is being made */
#define ASK_AGAIN_MS 150   /* primaries are asked again when their deletions have arrived */
#define FLASH_SLICE_US 450 /* of eviction for the flash file, in one round of the loop */
#define SPARED_LOOKS 4     /* between two purges: the overhead needs two samples a second */

/* Bytes that a write may leave for the worker's next writes to evict: see due_for_write. */
#define UNPAID_BYTES_MAX (64 * 1024)

/* With less --memory, the allowed overshoot is too small for the buffers of threads and peers. */
#define MEMORY_BYTES_LEAST (64u * 1024 * 1024)

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

static uint64_t limit_of(const struct node *node)
{
    return LOAD(node->config.memory_bytes_max);
}

/* True while compression or flash is about to shrink the primary slots, or the copied ones. */
static bool will_shrink(const struct node *node, bool in_primary)
{
    return (TORC_UNLIKELY(LOAD(node->uses_compression)) &&
            compression_will_make_room(node, in_primary)) ||
           (TORC_UNLIKELY(node->flash != NULL) && flash_will_make_room(node, in_primary));
}

/* ---- questions ---- */

bool memory_is_short(const struct node *node)
{
    return limit_of(node) != 0 && ledger_free(node) < (int64_t)node_freeing(node);
}

bool memory_is_beyond_limit(const struct node *node)
{
    return limit_of(node) != 0 && LOAD(node->ledger.resident) > (int64_t)limit_of(node);
}

bool memory_never_holds(struct node *node, uint64_t size, bool may_pass)
{
    const struct budget budget = ledger_budget(node);
    return budget_never_holds(&budget, (int64_t)size, (int64_t)allocator_block_size(size),
                              may_pass);
}

static size_t allocation_max(struct node *node, bool may_pass)
{
    if (limit_of(node) == 0) {
        return SIZE_MAX;
    }
    const struct budget budget = ledger_budget(node);
    const size_t most = (size_t)budget_request_max(&budget, may_pass);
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
    const int64_t memory = node_stored_memory(node) + saved + (int64_t)flash_absent(node);
    return memory > 0 ? memory : 0; /* its parts are read at different times */
}

uint64_t memory_shortage(struct node *node)
{
    if (will_shrink(node, false) || will_shrink(node, true)) {
        return 0;
    }
    const struct budget budget = ledger_budget(node);
    if (budget_paces_refills(&budget) && budget.refused == 0) {
        return 0;
    }
    if (budget_credit(&budget) > 0) {
        return (uint64_t)budget.refused;
    }
    /* Even if all slots have arrived, a full node cannot take one that is sent again. */
    const int64_t excess = budget.stored - budget_room_for_keys(budget.limit, budget.overhead);
    const int64_t to_come = budget.slots.awaited + budget.slots.missing;
    return (uint64_t)max_i64(max_i64(to_come, budget.refused), excess);
}

/* See capacity.room_bytes. New copies bring values for flash too, in the same proportion. */
static uint64_t room_without_evicting(const struct node *node, const struct budget *budget,
                                      uint64_t stored_bytes)
{
    const uint64_t in_memory = (uint64_t)budget_target(budget);
    const uint64_t on_flash = beyond(flash_absent(node), flash_kept_bytes(node));
    if (on_flash == 0) {
        return in_memory;
    }
    const double growth_max =
        (double)(in_memory + flash_capacity(node)) / (double)(stored_bytes + on_flash);
    return min_u64(in_memory, (uint64_t)((double)stored_bytes * growth_max));
}

struct capacity memory_capacity(struct node *node)
{
    const struct budget budget = ledger_budget(node);
    if (budget.limit == 0) {
        return (struct capacity){.unevictable_bytes = node_memory(node),
                                 .has_sizes = true,
                                 .stored_bytes = node_memory(node)};
    }
    const bool lacks_room = budget_credit(&budget) < budget.slots.awaited || budget.refused > 0;
    const int64_t most =
        budget_watermark(budget.limit, WATERMARK_CEILING) - budget_allowance(budget.limit);
    /* Kept values never move to flash. So those that are there already need memory in a new copy,
     * and free space on flash adds nothing. */
    struct capacity capacity = {
        .unevictable_bytes = (uint64_t)budget.slots.unevictable + flash_kept_bytes(node),
        .bytes_max = (uint64_t)budget_room_for_keys(most, budget.overhead),
        .holds_moved_slots = budget.slots.has_moved_slots && lacks_room,
        .has_sizes = true,
        .stored_bytes = (uint64_t)max_i64(budget.stored, 0) + flash_kept_bytes(node),
        .large = memory_large_slots(node)};
    capacity.room_bytes = room_without_evicting(node, &budget, capacity.stored_bytes);
    return capacity;
}

struct kept_fill memory_kept_fill(struct node *node)
{
    const struct budget budget = ledger_budget(node);
    if (budget.limit == 0) {
        return (struct kept_fill){.slot = -1};
    }
    const int64_t room = budget_room_for_keys(budget.limit, budget.overhead);
    const int64_t share = LOAD(node->ledger.share_max);
    const int64_t of_node =
        100 * max_i64(room - budget_room_for_kept(&budget), 0) / max_i64(room, 1);
    const int64_t of_slot = share > 0 ? 100 * budget.slots.fullest_bytes / share : 0;
    return of_slot > of_node ? (struct kept_fill){(uint64_t)of_slot, budget.slots.fullest_slot}
                             : (struct kept_fill){(uint64_t)of_node, -1};
}

/* ---- evicting ---- */

struct room_wish {
    enum eviction_cause cause;
    const _Atomic int64_t *primary_max; /* the limit that the primary slots exceed */
    int64_t bytes;                      /* to free now */
    int64_t urgent_bytes;               /* the part that cannot wait for compression or flash */
    int64_t victim_max;
    int64_t last_resorts_excess; /* see struct evict_scope */
    bool was_shrinking;          /* before the excess was computed, which may be gone by now */
};

/* Compresses some values, moves them to flash, or evicts them. The result counts all those bytes.
 */
static struct eviction evict(struct worker *worker, struct room_wish wish)
{
    assert(wish.bytes > 0);
    int64_t freed = 0;
    if (TORC_UNLIKELY(LOAD(worker->node->uses_compression))) {
        freed = compression_make_room(worker, wish.bytes);
    }
    if (TORC_UNLIKELY(worker->node->flash != NULL) && freed < wish.bytes &&
        flash_moves_first(worker->node)) {
        const int64_t moved =
            flash_make_room(worker, wish.bytes - freed, freed < wish.urgent_bytes);
        wish.urgent_bytes = moved > 0 ? 0 : wish.urgent_bytes; /* the next write goes on */
        freed += moved;
    }
    if ((wish.was_shrinking || will_shrink(worker->node, true)) && wish.urgent_bytes < wish.bytes) {
        wish.bytes = wish.urgent_bytes;
    }
    const struct evict_scope scope = {.cause = wish.cause,
                                      .replica = COPY_PEER_NONE,
                                      .value_bytes_max = (uint64_t)wish.victim_max,
                                      .primary_max = wish.primary_max,
                                      .last_resorts_excess = wish.last_resorts_excess,
                                      .waits_for_disk = freed >= wish.urgent_bytes};
    struct eviction done = {0};
    if (freed < wish.bytes) {
        done = evict_some(worker, &worker->evictor, &scope, (uint64_t)(wish.bytes - freed));
    }
    done.bytes += (uint64_t)freed;
    compaction_follow_eviction(worker, done.bytes);
    return done;
}

/* Its admission point has evicted for a large write. False: the keys that may not be evicted leave
 * no room. */
static bool holds_large(struct node *node, uint64_t size)
{
    const struct budget budget = ledger_budget(node);
    const int64_t kept = budget.may_evict ? budget.slots.protected_primary : budget.primary;
    return !memory_never_holds(node, size, false) &&
           (kept == 0 || kept + (int64_t)size <= LOAD(node->ledger.share_max) ||
            (int64_t)size <= budget_room_for_kept(&budget));
}

/* False if nothing can be evicted. One pass over kept keys takes several writes. After a failover
 * or a lapse of the lease, the keys to evict may be in slots that are not served yet. Such a slot
 * may wait for long, so that is no excuse beyond the overshoot. */
static bool may_have_victims(const struct worker *worker, struct eviction last)
{
    return last.bytes > 0 || last.is_needless || !(last.found_none || last.lacks_victims) ||
           node_has_busy_slots(worker->node) ||
           (worker->evictor.doubtful_rounds > 0 && !ledger_is_full(worker->node));
}

/* The most that a write of `size` bytes evicts. Its arguments do not tell what it will add, so it
 * pays for what the last writes have added. It evicts its own size too, so that an older excess
 * shrinks. What exceeds the limit meanwhile is left to the ticks. So is more growth than a small
 * write can cause: that comes from slots that the node has begun to lead. */
static int64_t due_for_write(const struct worker *worker, int64_t primary_bytes, int64_t size)
{
    const int64_t goal = worker->primary_after_eviction;
    const int64_t growth = goal != 0 && primary_bytes > goal ? primary_bytes - goal : 0;
    return size + (growth < BUDGET_LARGE ? growth : BUDGET_LARGE);
}

/* One eviction takes only so many keys. Writes that each add more than those would outrun it. */
static struct eviction evict_for_write(struct worker *worker, struct room_wish wish)
{
    struct eviction done = evict(worker, wish);
    for (int64_t last = (int64_t)done.bytes; last > 0 && wish.bytes - last > UNPAID_BYTES_MAX;) {
        wish.bytes -= last;
        wish.urgent_bytes = wish.urgent_bytes > last ? wish.urgent_bytes - last : 0;
        last = (int64_t)evict(worker, wish).bytes;
        done.bytes += (uint64_t)last;
    }
    return done;
}

/* Growth shows in lumps, and a write need not pay a whole lump. So the next writes go on towards
 * the size that this one should have reached. */
static void note_eviction_goal(struct worker *worker, int64_t goal)
{
    const int64_t least = node_primary_memory(worker->node) - UNPAID_BYTES_MAX;
    worker->primary_after_eviction = goal > least ? goal : least;
}

static bool is_full_of_kept(struct node *node)
{
    const struct budget budget = ledger_budget(node);
    return budget_is_full_of_kept(&budget);
}

/* Evicts for a write of `size` bytes, while the primary slots are at their limit. False: they have
 * no room for more kept keys. */
static __attribute__((noinline)) bool make_room(struct worker *worker, int64_t size)
{
    struct node *node = worker->node;
    struct ledger *ledger = &node->ledger;
    if (node_freeing(node) > 0) {
        deferred_free_make_room(worker);
    }
    const bool was_shrinking = will_shrink(node, true);
    /* Do not evict for memory that is waiting to be freed: that would not free it any sooner. */
    const int64_t primary_bytes = node_primary_memory(node);
    const int64_t above = primary_bytes - LOAD(ledger->primary_max);
    if (LOAD(ledger->primary_max) <= 0 && ledger_budget(node).slots.primary_permille == 0 &&
        !ledger_is_full(node)) {
        return true; /* the node is getting its first slots to lead, and they have no part yet */
    }
    if (above < 0 || !node_may_evict(node)) {
        return above < 0;
    }
    /* The gap is there for what eviction cannot do at once, or not at all. */
    const bool fits_gap = primary_bytes < LOAD(ledger->gap_end);
    const bool waits = evict_should_wait(node);
    if (waits && fits_gap) {
        return true; /* only writes that cannot be held get further: see evict_holds_writes */
    }
    /* Beside kept keys that fill the node, the other keys get the gap too. */
    const bool is_filled = !fits_gap && is_full_of_kept(node);
    const _Atomic int64_t *most = is_filled ? &ledger->idle_max : &ledger->primary_max;
    const int64_t excess = primary_bytes - LOAD(*most);
    const int64_t due = waits ? size : due_for_write(worker, primary_bytes, size);
    const struct room_wish wish = {.cause = EVICTED_FOR_MEMORY,
                                   .primary_max = most,
                                   .bytes = (due < excess ? due : excess) + 1,
                                   .urgent_bytes = fits_gap ? 0 : size,
                                   .victim_max = INT64_MAX,
                                   .was_shrinking = was_shrinking};
    const struct eviction done = excess >= 0 ? evict_for_write(worker, wish) : (struct eviction){0};
    note_eviction_goal(worker, primary_bytes - wish.bytes);
    return fits_gap || (!is_filled && may_have_victims(worker, done));
}

/* For a write that has found no victim. A key that may be evicted needs none, because it is
 * the victim of the next write. A kept key needs none at this node if the copies give way. */
static __attribute__((noinline)) enum admission admit_without_victim(struct node *node,
                                                                     bool replica_is_full)
{
    tenancy_want_census(node); /* the budget needs a recent count of the kept keys */
    const struct budget budget = ledger_budget(node);
    if (!replica_is_full && budget_copies_give_way(&budget)) {
        return ADMITS_ALL;
    }
    if (budget.limit == 0 || !node_may_evict_lasting_keys(node)) {
        return ADMITS_NONE;
    }
    const int64_t ceiling = budget_watermark(budget.limit, WATERMARK_CEILING);
    return budget.stored < budget_room_for_keys(ceiling, budget.overhead) ? ADMITS_EVICTABLE
                                                                          : ADMITS_NONE;
}

/* Evicts for the write at each full node that has its slot. */
static __attribute__((noinline)) enum admission
admit_beside_full_node(struct worker *worker, uint16_t slot, uint64_t size, bool is_large)
{
    if (!replica_room_admit(worker, slot, size)) {
        return admit_without_victim(worker->node, true);
    }
    if (replica_room_admit_here(worker, slot)) {
        return ADMITS_ALL;
    }
    return is_large ? ADMITS_NONE : admit_without_victim(worker->node, false);
}

static enum admission stricter(enum admission one, enum admission other)
{
    return one > other ? one : other;
}

static __attribute__((noinline)) enum admission admit_within_limits(struct worker *worker,
                                                                    uint16_t slot,
                                                                    const struct bytes *argv,
                                                                    size_t argc, uint64_t reserved)
{
    struct node *node = worker->node;
    const int64_t primary_bytes = node_primary_memory(node);
    enum admission admission = ADMITS_ALL;
    if (TORC_UNLIKELY(reserved > 0)) {
        admission = holds_large(node, reserved) ? ADMITS_ALL : ADMITS_NONE;
    } else if (primary_bytes + (int64_t)node_freeing(node) >= LOAD(node->ledger.primary_max) &&
               !make_room(worker, (int64_t)arguments_size(argv, argc))) {
        admission = admit_without_victim(node, false);
    }
    if (TORC_UNLIKELY(primary_bytes + (int64_t)reserved >= LOAD(node->ledger.share_max)) &&
        admission == ADMITS_ALL && !slot_share_admits(worker, slot, argv, argc, reserved)) {
        admission = ADMITS_EVICTABLE_IN_SLOT;
    }
    (void)ledger_is_full(node);
    if (TORC_UNLIKELY(ledger_any_is_full(&node->ledger)) && admission != ADMITS_NONE) {
        const uint64_t size = arguments_size(argv, argc);
        return stricter(admission, admit_beside_full_node(worker, slot, size, reserved > 0));
    }
    return admission;
}

enum admission memory_admit(struct worker *worker, uint16_t slot, const struct bytes *argv,
                            size_t argc, uint64_t reserved)
{
    const struct node *node = worker->node;
    if (limit_of(node) == 0 && !ledger_any_is_full(&node->ledger)) {
        return ADMITS_ALL;
    }
    return admit_within_limits(worker, slot, argv, argc, reserved);
}

/* ---- evicting in the background ---- */

struct memory_goal {
    struct worker *worker;
    bool has_searched;
    bool met_lock; /* in the last step */
};

/* A step down to the limit, or to what the ledger's plan asks for. */
static bool step_to_limit(void *context, uint64_t freed, struct eviction *done)
{
    (void)freed;
    struct memory_goal *goal = context;
    struct worker *worker = goal->worker;
    struct node *node = worker->node;
    struct ledger *ledger = &node->ledger;
    const bool was_shrinking = will_shrink(node, true);
    const int64_t primary_bytes = node_primary_memory(node);
    const bool is_over = primary_bytes > LOAD(ledger->idle_max);
    const _Atomic int64_t *most = is_over ? &ledger->idle_max : &ledger->planned_max;
    const int64_t allowed = LOAD(*most);
    if (primary_bytes <= allowed) {
        return false;
    }
    if (evict_should_wait(node) || evict_awaits_cleaning(worker)) {
        *done = (struct eviction){.is_needless = true};
        return true;
    }
    /* A plan may ask for all keys but those that a request is about to read, whose size is an
     * estimate. Nobody waits for the last bytes of a plan, so they must not cost those keys. */
    const int64_t last_bytes = budget_tolerance((int64_t)limit_of(node));
    /* All workers see this excess, so each takes only its part. */
    const struct room_wish wish = {.cause = is_over ? EVICTED_FOR_MEMORY : EVICTED_FOR_REQUEST,
                                   .primary_max = most,
                                   .bytes = (primary_bytes - allowed) / node->worker_count + 1,
                                   .victim_max = is_over ? INT64_MAX : LOAD(ledger->victim_max),
                                   .last_resorts_excess = is_over ? 0 : last_bytes + 1,
                                   .was_shrinking = was_shrinking};
    goal->has_searched = true;
    *done = evict(worker, wish);
    goal->met_lock = done->met_lock;
    return true;
}

/* True if more is to be evicted. */
static bool evict_to_limit(struct worker *worker, uint64_t deadline_us)
{
    struct node *node = worker->node;
    struct memory_goal goal = {.worker = worker};
    const struct evict_result result =
        evict_until((struct evict_goal){step_to_limit, &goal}, deadline_us);
    if (result.end == EVICT_MUST_WAIT) {
        return true;
    }
    /* A search that finds nothing must not hold up refills, nor take a core until the next plan.
     * But one that a locked slot has cut short goes on at the next step of this job. */
    const bool was_cut_short = result.end == EVICT_PAUSED && goal.met_lock;
    if (goal.has_searched && result.bytes == 0 && !was_cut_short) {
        atomic_store(&node->ledger.planned_max, INT64_MAX);
    }
    return result.end == EVICT_PAUSED && (result.bytes > 0 || will_shrink(node, true));
}

void memory_evict(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    (void)now_ms;
    struct node *node = worker->node;
    assert(!worker->is_helper);
    const bool is_behind =
        limit_of(node) != 0 && node_may_evict(node) && evict_to_limit(worker, deadline_us);
    if (worker->index == 0) {
        (void)ledger_is_full(node);
        atomic_store_explicit(&node->ledger.is_shrinking, is_behind, memory_order_relaxed);
    }
}

static bool step_to_flash_limit(void *context, uint64_t freed, struct eviction *done)
{
    (void)freed;
    struct worker *worker = context;
    const struct evict_scope scope = {.cause = EVICTED_FOR_FLASH_FILE,
                                      .replica = COPY_PEER_NONE,
                                      .value_bytes_max = UINT64_MAX,
                                      .only_on_flash = true};
    const int64_t debt = flash_debt(worker->node);
    if (debt <= 0) {
        return false;
    }
    *done = evict_some(worker, flash_debt_evictor(worker), &scope, (uint64_t)debt);
    /* This runs in each round of the loop, so a long search would slow down every request. */
    done->found_none = done->bytes == 0;
    return true;
}

void memory_use_flash(struct worker *worker)
{
    flash_step(worker);
    if (flash_debt(worker->node) > 0) {
        (void)evict_until((struct evict_goal){step_to_flash_limit, worker},
                          clock_monotonic_us() + FLASH_SLICE_US);
    }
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
    if (limit != watch->limit) {
        watch->limit = limit;
        watch->count_at_ms = 0;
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

/* True if the process is larger than its keys and its overhead explain, and would have to evict. */
static bool is_pressed(const struct ledger *ledger, const struct budget *budget)
{
    const int64_t target = budget_target(budget);
    const int64_t size = budget->overhead + (budget->stored > target ? budget->stored : target);
    return budget->limit != 0 && needed_size(ledger) - budget_tolerance(budget->limit) >
                                     (size < budget->limit ? size : budget->limit);
}

/* Freed pages would count as overhead, and cause more evictions. But large values need such pages
 * again at once, and would fault each of them in. So only every few looks give them back, unless
 * somebody needs the memory. True if freed pages were left. */
static bool purge_or_spare(struct node *node, const struct budget *budget)
{
    struct memory_watch *watch = &node->memory_watch;
    const bool moves = budget_awaits_slots(budget) || budget->slots.leaving > 0;
    const bool is_needed = budget->limit != 0 && (moves || ledger_has_waiters(&node->ledger));
    if (!is_needed && !is_pressed(&node->ledger, budget)) {
        return false;
    }
    /* Without eviction, those pages would make the node refuse writes. */
    if (!is_needed && budget->may_evict && watch->spared_looks < SPARED_LOOKS) {
        watch->spared_looks++;
        return true;
    }
    watch->spared_looks = 0;
    allocator_purge();
    ledger_measure(node);
    return false;
}

/* Corrects the overhead by the resident size, and has the ledger plan with the exact figures. True
 * if keys are to be evicted. */
static bool look_at_process(struct node *node, uint64_t now_ms, bool is_stuck)
{
    struct memory_watch *watch = &node->memory_watch;
    struct ledger *ledger = &node->ledger;
    const struct budget budget = ledger_budget(node);
    ledger_measure(node);
    const bool has_freed_pages = purge_or_spare(node, &budget);
    compaction_watch(node, needed_size(ledger), is_pressed(ledger, &budget));
    if (!has_freed_pages) {
        ledger_follow_overhead(node, now_ms);
    }
    watch->looked_ms = now_ms;
    const struct room_plan plan = ledger_plan(node, is_stuck);
    assert(plan.evict == 0 || plan.victim_max >= BUDGET_LARGE);
    assert(plan.copied_permille >= 0);
    if (plan.copied_permille < 1000 && !will_shrink(node, false) &&
        now_ms >= atomic_load(&node->room_request) / 1000 + ASK_AGAIN_MS) {
        atomic_store(&node->room_request, now_ms * 1000 + (uint64_t)plan.copied_permille);
    }
    return plan.evict > 0;
}

/* Eviction needs memory of its own. If it took that when it begins, keys would be evicted for it.
 * So it takes the memory while the second half of the node fills. */
static void prepare_eviction(struct node *node)
{
    const int64_t most = LOAD(node->ledger.primary_max);
    const int64_t primary_bytes = node_primary_memory(node);
    if (node_may_evict(node) && most > 0 && primary_bytes > most / 2) {
        const double part = primary_bytes < most ? 2 * (double)primary_bytes / (double)most - 1 : 1;
        store_prepare_eviction(node->store, (size_t)(part * (double)evict_key_count(node)));
    }
}

void memory_watch(struct worker *worker, uint64_t now_ms)
{
    assert(worker->index == 0);
    struct node *node = worker->node;
    struct memory_watch *watch = &node->memory_watch;
    struct ledger *ledger = &node->ledger;
    memory_follow_config(node);
    const bool is_due = now_ms >= watch->count_at_ms;
    if (atomic_load(&ledger->count_is_due)) {
        atomic_store(&ledger->is_shrinking, true); /* until memory_evict has shown otherwise */
    }
    const bool has_new_view = atomic_exchange(&ledger->count_is_due, false);
    if (limit_of(node) != 0 && (has_new_view || (is_due && memory_count_is_wanted(node, now_ms)))) {
        memory_count_slots(node);
        store_fit_clock(node->store, node_primary_keys(node));
        prepare_eviction(node);
    }
    if (is_due) {
        const uint64_t evicted =
            NODE_STAT(node, evicted) + NODE_STAT(node, compressed) + flash_moved_count(node);
        watch->count_at_ms = now_ms + COUNT_MS;
        atomic_store(&ledger->refused, atomic_exchange(&ledger->refusing, 0));
        const bool is_stuck = watch->was_evicting && evicted == watch->evicted &&
                              !will_shrink(node, true) && !evict_should_wait(node) &&
                              !evict_awaits_cleaning(worker);
        watch->was_evicting = look_at_process(node, now_ms, is_stuck);
        watch->evicted = evicted;
    } else if (LOAD(ledger->plan_is_urgent) ||
               (ledger_is_making_room(ledger) && now_ms >= watch->looked_ms + HURRIED_MS)) {
        watch->was_evicting &= look_at_process(node, now_ms, false);
    }
}
