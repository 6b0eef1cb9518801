#include "node/flash/flash_state.h"

#include "base/error.h"
#include "node/core/tenancy.h"
#include "node/os/clock.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>
#include <string.h>

#define SURVEY_MS 50
#define FLUSH_MS 1000    /* a buffer that is not full is written after so long */
#define AHEAD_SHARE 50   /* of --memory: values move out so early that writes seldom have to wait */
#define AWAITED_SHARE 4  /* of --memory: the most that is kept free for slots that are to come */
#define STUB_OVERHEAD 24 /* a key with a stub takes about so much more than its record's name */
#define FAILED_READS_MAX 8 /* with more, the disk is bad, and not just one block of it */
#define HURRIED_MS 500
#define FORGOTTEN_SLOTS 16 /* at each survey: all of them in about a minute */
#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

/* ---- start and stop ---- */

int flash_start(struct node *node, const struct view *remembered, flash_evictor *evict)
{
    const size_t threads = node->worker_count + node->helper_count;
    if (node->config.flash_dir[0] == '\0') {
        return TORC_OK;
    }
    struct flash *flash = calloc(1, sizeof(*flash) + threads * sizeof(flash->threads[0]));
    if (flash == NULL) {
        log_error(&node->log, "cannot use flash: %s", torc_strerror(TORC_ENOMEM));
        return TORC_ENOMEM;
    }
    node->flash = flash;
    node->call_with_values = flash_call;
    flash->evict = evict;
    flash->memory_max = INT64_MAX;
    for (size_t i = 0; i < threads; i++) {
        struct prng *prng = &node->workers[i]->prng;
        evictor_init(&flash->threads[i].searches[SIDE_COPIED].evictor, prng_next(prng));
        evictor_init(&flash->threads[i].searches[SIDE_PRIMARY].evictor, prng_next(prng));
        evictor_init(&flash->threads[i].evictor, prng_next(prng));
    }
    int result = flash_file_open(&flash->file, node);
    result = result == TORC_OK ? spare_keys_start_file(node, remembered) : result;
    flash->is_open = result == TORC_OK;
    result = flash->is_open ? reads_start(&flash->reads, &flash->file) : result;
    if (result == TORC_OK) {
        flash->has_collector = pthread_create(&flash->collector, NULL, collector_run, node) == 0;
        result = flash->has_collector ? TORC_OK : TORC_ENOMEM;
    }
    if (result == TORC_ENOMEM) {
        log_error(&node->log, "cannot use flash: %s", torc_strerror(result));
    } else if (result == TORC_OK &&
               (LOAD(node->config.memory_bytes_max) == 0 || node_evictable(node) == EVICT_NEVER)) {
        log_warning(&node->log, "only values that may be evicted move to flash: --flash-dir needs "
                                "--memory, and an --eviction other than none");
    }
    return result;
}

void flash_stop_threads(struct node *node)
{
    struct flash *flash = node->flash;
    if (flash == NULL) {
        return;
    }
    flash_file_stop(&flash->file);
    if (flash->has_collector) {
        pthread_join(flash->collector, NULL);
        flash->has_collector = false;
    }
    if (flash->is_open) {
        reads_stop_threads(&flash->reads);
    }
}

void flash_stop(struct node *node)
{
    struct flash *flash = node->flash;
    if (flash == NULL) {
        return;
    }
    flash_stop_threads(node);
    for (size_t i = 0; i < node->worker_count + node->helper_count; i++) {
        loads_retry_failures(&flash->threads[i], NULL);
        buf_deinit(&flash->threads[i].used);
    }
    if (flash->is_open) {
        reads_stop(&flash->reads);
    }
}

void flash_destroy(struct node *node)
{
    if (node->flash != NULL) {
        flash_file_close(&node->flash->file);
        free(node->flash);
        node->flash = NULL;
    }
}

void flash_force(struct node *node, bool is_forced)
{
    atomic_store(&node->flash->is_forced, is_forced);
}

/* ---- keys ---- */

struct object *flash_find(struct slot *slot, struct bytes key, uint64_t address,
                          struct keyspace **keys)
{
    const uint64_t hash = key_hash(key);
    struct keyspace *const both[] = {slot_keys(slot), slot->incoming};
    for (size_t i = 0; i < 2; i++) {
        for (*keys = both[i]; *keys != NULL; *keys = keyspace_next(*keys)) {
            struct object *object = keyspace_find(*keys, key, hash);
            if (object != NULL && object_has_stub(object) &&
                object_stub(object).address == address) {
                return object;
            }
        }
    }
    return NULL;
}

int64_t flash_account(struct node *node, const struct slot *slot, const struct keyspace *keys,
                      size_t before)
{
    const int64_t freed = (int64_t)before - (int64_t)keyspace_memory(keys);
    if (slot->copy.role != COPY_PRIMARY) {
        atomic_fetch_sub(&node->ledger.copied, freed);
    }
    return freed;
}

bool flash_is_kept(const struct worker *thread, const struct keyspace *keys,
                   const struct object *object)
{
    const struct keep_rules rules = worker_keep_rules(thread);
    return keep_rules_keep(&rules, keyspace_number(keys), object_key(object),
                           object_expires(object));
}

/* ---- whether values will move ---- */

static struct outlook_facts facts_of(const struct node *node, enum flash_side side)
{
    const struct flash *flash = node->flash;
    const enum append_result last = (enum append_result)LOAD(flash->last_append[side]);
    const bool leads = side == SIDE_PRIMARY;
    return (struct outlook_facts){
        .has_values = leads ? !LOAD(flash->has_few_movable) : LOAD(flash->has_copies),
        .has_space = last != APPEND_REFUSED && flash_failure(node) == NULL &&
                     (leads || LOAD(flash->takes_copies)),
        .is_delayed = last == APPEND_LATER || LOAD(flash->file.is_stalled)};
}

/* As opposed to flash_moves_first, this also heeds what the last search has found. */
static enum outlook outlook(const struct node *node, enum flash_side side)
{
    const struct flash *flash = node->flash;
    if (flash == NULL || LOAD(flash->is_forced) || LOAD(flash->found_none[side])) {
        return VALUES_STAY;
    }
    return outlook_of(facts_of(node, side));
}

bool flash_moves_first(const struct node *node)
{
    return outlook_of(facts_of(node, SIDE_PRIMARY)) == VALUES_MOVE_NOW;
}

bool flash_will_make_room(const struct node *node, bool in_primary)
{
    const bool drops_spare_keys =
        !in_primary && node->flash != NULL && LOAD(node->flash->has_spare_keys);
    if (drops_spare_keys) {
        return true;
    }
    if (outlook(node, in_primary ? SIDE_PRIMARY : SIDE_COPIED) != VALUES_MOVE_NOW) {
        return false;
    }
    /* No more values move once the memory is free enough. If a slot is refused even then, only its
     * primary can help. */
    return in_primary || LOAD(node->ledger.refused) == 0 ||
           node_stored_memory(node) > LOAD(node->flash->memory_max);
}

/* True if more values will move, now or later, and no key is evicted for them. */
static bool file_will_fill(const struct node *node)
{
    return (outlook(node, SIDE_PRIMARY) != VALUES_STAY ||
            outlook(node, SIDE_COPIED) != VALUES_STAY) &&
           !LOAD(node->flash->is_full);
}

/* ---- ticks ---- */

/* Slots that are to come need free memory, since their senders see only that. */
static int64_t find_memory_max(const struct node *node, const struct budget *budget)
{
    int64_t awaited = budget->slots.awaited + budget->slots.missing;
    if (budget_awaits_slots(budget)) {
        /* As much again is for the quota, since the estimate is far too low for one huge slot. */
        awaited += 2 * budget_refill_reserve(budget->limit);
    }
    const int64_t most = budget->limit / AWAITED_SHARE;
    return budget->limit == 0 ? INT64_MAX
                              : LOAD(node->ledger.all_max) - budget->limit / AHEAD_SHARE -
                                    (awaited < most ? awaited : most);
}

static bool has_room_for_copies(const struct node *node)
{
    return LOAD(node->flash->takes_copies) && flash_free_bytes(node) > 0;
}

/* Decides whether keys on flash are worth evicting for the memory of their stubs. */
static void weigh_stubs(struct node *node, const struct budget *budget, const struct space_use *use)
{
    const int64_t primary_stubs = use->stubs * use->primary_permille / 1000;
    const int64_t primary_room = LOAD(node->ledger.primary_max) - budget->slots.protected_primary;
    const int64_t copied = budget->stored - budget->primary - budget->slots.protected_copied;
    atomic_store(&node->flash->stubs_take_half, primary_stubs > primary_room / 2);
    atomic_store(&node->flash->relieves_copies,
                 has_room_for_copies(node) && use->stubs - primary_stubs <= copied / 2);
}

static bool has_leaver(const struct view *view)
{
    for (size_t i = 0; view != NULL && i < view->node_count; i++) {
        if (view->nodes[i].status == NODE_UP && view->nodes[i].leaving) {
            return true;
        }
    }
    return false;
}

static void pace_refills(struct node *node, const struct budget *budget, uint64_t now_ms)
{
    struct flash *flash = node->flash;
    const struct pace_facts facts = {
        .has_space = has_room_for_copies(node),
        .has_free_memory = budget->stored <= LOAD(flash->memory_max),
        .copy_was_delayed = atomic_exchange(&flash->copy_was_delayed, false),
        .rate_cost_a_key = atomic_exchange(&flash->rate_cost_a_key, false),
        .write_wait_ms = flash_file_write_wait_ms(&flash->file, now_ms)};
    atomic_store(&node->ledger.copies_wait_for_flash,
                 outlook_paces_refills(&flash->pace, facts, now_ms));
}

/* Keys that have become kept while they were on flash may not fit into the memory of a new copy.
 * They then go to flash there too, while it awaits slots. Writes alone never make so many
 * kept keys, because a full node refuses them. */
static void admit_kept_copies(struct flash *flash, const struct budget *budget)
{
    const int64_t room =
        budget_room_for_keys(budget->limit + budget_allowance(budget->limit), budget->overhead);
    if (!budget_awaits_slots(budget)) {
        atomic_store(&flash->moves_kept_copies, false);
    } else if (budget->slots.unevictable - budget->slots.leaving > room &&
               !atomic_exchange(&flash->moves_kept_copies, true)) {
        mover_forget(flash, SLOT_COUNT);
    }
}

/* Spare keys go before the primaries are asked to evict real ones. */
static void limit_spare_keys(struct node *node, const struct budget *budget)
{
    if (LOAD(node->flash->has_spare_keys) && budget->limit != 0 &&
        outlook(node, SIDE_COPIED) != VALUES_MOVE_NOW) {
        spare_keys_drop(node, budget->stored + budget->refused - budget_target(budget));
    }
}

void flash_hurry(struct node *node)
{
    atomic_store(&node->flash->file.hurried_until_ms, clock_coarse_ms() + HURRIED_MS);
}

static void survey(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    struct flash *flash = node->flash;
    const struct stub_counts *counts = &flash->file.counts;
    const struct budget budget = ledger_budget(node);
    const struct space space = flash_file_survey(&flash->file);
    const struct space_use use = {.primary = LOAD(flash->primary_bytes),
                                  .copied = LOAD(counts->absent) - LOAD(flash->primary_bytes),
                                  .primary_permille = budget.slots.primary_permille,
                                  .stubs = LOAD(counts->name_bytes) +
                                           LOAD(counts->values) * STUB_OVERHEAD,
                                  .memory = budget.limit == 0 ? INT64_MAX : budget_target(&budget)};
    const bool is_forced = LOAD(flash->is_forced);
    const int64_t excess = is_forced ? 0 : space_excess(&space, &use);
    atomic_store(&flash->memory_max, find_memory_max(node, &budget));
    atomic_store(&flash->is_full, excess > 0);
    atomic_store(&flash->excess, use.primary > 0 ? excess : 0);
    atomic_store(&flash->has_copies,
                 use.primary_permille < 1000 ||
                     budget.stored - budget.primary > budget_tolerance(budget.limit));
    atomic_store(&flash->takes_copies, is_forced || space_takes_copies(&space, &use));
    atomic_store(&flash->live_bytes, space.live_bytes);
    atomic_store(&flash->capacity, (uint64_t)space_capacity(&space, &use));
    atomic_store(&flash->free_bytes, space.free_pages * space.page_size + space.collectable_bytes);
    /* A node that leads no value on flash cannot pay, as while it is refilled. Its debt would cost
     * many keys at once when it leads again. */
    atomic_store(&flash->debt, use.primary > 0 && flash->primary_values ? flash_debt(node) : 0);
    flash->primary_values = use.primary > 0;
    weigh_stubs(node, &budget, &use);
    pace_refills(node, &budget, now_ms);
    if (budget_awaits_slots(&budget) && has_leaver(worker_view(worker))) {
        flash_hurry(node); /* the leaver may have last copies, and little time to hand them over */
    }
    admit_kept_copies(flash, &budget);
    limit_spare_keys(node, &budget);
    flash_file_flush(&flash->file, is_forced ? UINT64_MAX : now_ms - FLUSH_MS);
}

void flash_tick(struct worker *worker, uint64_t now_ms)
{
    struct flash *flash = worker->node->flash;
    if (flash == NULL) {
        return;
    }
    loads_retry_failures(flash_thread_of(worker), worker);
    if (worker->index == 0 && now_ms >= flash->survey_at_ms) {
        flash->survey_at_ms = now_ms + SURVEY_MS;
        survey(worker, now_ms);
        sample_values(worker, now_ms);
        mover_forget(flash, FORGOTTEN_SLOTS);
    }
}

bool flash_collect(struct worker *worker)
{
    struct flash_reads *reads = &worker->node->flash->reads;
    struct flash_thread *own = flash_thread_of(worker);
    if (!mailbox_is_empty(&reads->done[worker->index])) {
        worker_begin(worker);
        reads_collect(reads, worker);
    }
    const bool has_results = own->has_results;
    own->has_results = false;
    return has_results;
}

/* ---- questions ---- */

struct flash_reads *flash_reads_of(struct node *node)
{
    return &node->flash->reads;
}

uint64_t flash_loads_begun(const struct worker *thread)
{
    return thread->node->flash == NULL ? 0 : flash_thread_of(thread)->loads;
}

uint64_t flash_bytes_lacked(const struct worker *thread)
{
    return thread->node->flash == NULL ? 0 : flash_thread_of(thread)->lacked_bytes;
}

bool flash_stubs_take_half(const struct node *node)
{
    return LOAD(node->flash->stubs_take_half);
}

bool flash_relieves_copies(const struct node *node)
{
    return node->flash != NULL && LOAD(node->flash->relieves_copies);
}

bool flash_holds_writes(const struct node *node)
{
    return node->flash != NULL && LOAD(node->flash->file.is_crowded);
}

int64_t flash_debt(const struct node *node)
{
    const int64_t debt = LOAD(node->flash->debt);
    const int64_t excess = LOAD(node->flash->excess);
    return debt < excess ? debt : excess;
}

struct evictor *flash_debt_evictor(struct worker *worker)
{
    return &flash_thread_of(worker)->evictor;
}

void flash_note_evicted(struct node *node, uint32_t value_size)
{
    atomic_fetch_add(&node->flash->evicted, 1);
    flash_note_primary_growth(node->flash, -(int64_t)value_size);
    if (LOAD(node->flash->debt) > 0) {
        atomic_fetch_sub(&node->flash->debt, value_size);
    }
}

uint64_t flash_moved_count(const struct node *node)
{
    return node->flash == NULL ? 0 : LOAD(node->flash->moved);
}

uint64_t flash_absent_in(const struct node *node, uint16_t slot)
{
    return node->flash == NULL ? 0 : (uint64_t)LOAD(node->flash->file.counts.absent_in[slot]);
}

uint64_t flash_absent(const struct node *node)
{
    return node->flash == NULL ? 0 : (uint64_t)LOAD(node->flash->file.counts.absent);
}

void flash_count_slots(struct node *node, uint64_t primary_bytes, uint64_t kept_bytes)
{
    atomic_store(&node->flash->primary_bytes, (int64_t)primary_bytes);
    atomic_store(&node->flash->kept_bytes, (int64_t)kept_bytes);
}

void flash_note_spare_keys(struct node *node, bool can_drop)
{
    atomic_store(&node->flash->has_spare_keys, can_drop);
}

uint64_t flash_kept_bytes(const struct node *node)
{
    return node->flash == NULL ? 0 : (uint64_t)LOAD(node->flash->kept_bytes);
}

uint64_t flash_free_bytes(const struct node *node)
{
    return node->flash == NULL || LOAD(node->flash->file.write_error) != 0 ||
                   flash_failure(node) != NULL
               ? 0
               : LOAD(node->flash->free_bytes);
}

uint64_t flash_capacity(const struct node *node)
{
    return file_will_fill(node) ? LOAD(node->flash->capacity) : flash_absent(node);
}

/* ---- a bad disk ---- */

const char *flash_failure(const struct node *node)
{
    return node->flash == NULL ? NULL : atomic_load(&node->flash->failure);
}

void flash_fail(struct node *node, const char *reason)
{
    const char *none = NULL;
    if (atomic_compare_exchange_strong(&node->flash->failure, &none, reason)) {
        node_wake_control(node);
    }
}

uint64_t flash_failed_reads(const struct node *node)
{
    return node->flash_past.failed_reads +
           (node->flash == NULL ? 0 : atomic_load(&node->flash->failed_reads));
}

void flash_set_stays(struct node *node, bool stays)
{
    atomic_store(&node->flash->stays, stays);
}

bool flash_steps_down(const struct node *node)
{
    return flash_failure(node) != NULL && !atomic_load(&node->flash->stays);
}

void flash_note_failure(struct node *node, int error)
{
    const uint64_t count = atomic_fetch_add(&node->flash->failed_reads, 1) + 1;
    if (count <= FAILED_READS_MAX) {
        log_warning(&node->log, "a read of the flash file in %s (--flash-dir) has failed: %s",
                    node->config.flash_dir, error == 0 ? "a record is corrupt" : strerror(error));
    }
    if (count >= FAILED_READS_MAX) {
        flash_fail(node, "several reads have failed");
    }
}

uint64_t flash_wait_ms(const struct node *node, uint64_t now_ms)
{
    if (node->flash == NULL) {
        return 0;
    }
    const uint64_t read_ms = reads_wait_ms(&node->flash->reads, now_ms);
    const uint64_t write_ms = flash_file_write_wait_ms(&node->flash->file, now_ms);
    return read_ms > write_ms || write_ms < OUTLOOK_WRITE_HANGS_MS ? read_ms : write_ms;
}

/* ---- INFO ---- */

/* The bytes that an import may send before it asks again; 0 = it is to wait for the disk. That is
 * half of the free memory, because the import only estimates what its keys will take. One value may
 * need more than that. Other values then move into the buffers, so those must be nearly free. */
static uint64_t import_room(const struct node *node)
{
    const int64_t limit = (int64_t)LOAD(node->config.memory_bytes_max);
    if (limit == 0) {
        return INT64_MAX;
    }
    if (flash_file_has_backlog(&node->flash->file)) {
        return 0;
    }
    const int64_t for_all = LOAD(node->ledger.all_max) - node_stored_memory(node);
    const int64_t for_primary = LOAD(node->ledger.primary_max) - node_primary_memory(node);
    const int64_t free_bytes = for_all < for_primary ? for_all : for_primary;
    const int64_t least = limit / AHEAD_SHARE / 2;
    if (free_bytes >= least) {
        return (uint64_t)free_bytes / 2;
    }
    return file_will_fill(node) ? 0 : (uint64_t)least;
}

static bool refill_waits(struct node *node)
{
    const struct budget budget = ledger_budget(node);
    return budget_awaits_slots(&budget) && budget.copies_wait_for_flash &&
           budget.stored > LOAD(node->flash->memory_max);
}

void flash_write_info(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    const struct flash *flash = node->flash;
    buf_append_format(out, "flash_enabled:%d\r\n", flash != NULL);
    const bool is_given_up = flash == NULL && node->flash_past.step_downs > 0;
    if (flash != NULL || is_given_up) {
        buf_append_format(out,
                          "flash_failed_reads:%llu\r\nflash_step_downs:%u\r\nflash_failed:%d\r\n",
                          (unsigned long long)flash_failed_reads(node), node->flash_past.step_downs,
                          is_given_up || flash_failure(node) != NULL);
    }
    if (flash == NULL) {
        return;
    }
    const struct flash_file *file = &flash->file;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"size", file->page_count * flash_page_size(file)},
        {"values", (uint64_t)LOAD(file->counts.values)},
        {"value_bytes", flash_absent(node)},
        {"live_bytes", LOAD(flash->live_bytes)},
        {"free_bytes", flash_free_bytes(node)},
        {"movable_bytes", LOAD(flash->movable_estimate)},
        {"room_bytes", import_room(node)},
        {"full", LOAD(flash->is_full)},
        {"moved_values", LOAD(flash->moved)},
        {"admitted_bytes", LOAD(file->admitted_bytes)},
        {"rewritten_bytes", LOAD(file->rewritten_bytes)},
        {"written_bytes", LOAD(file->written_bytes)},
        {"write_failed", LOAD(file->write_error) != 0},
        {"refill_rate", refill_waits(node) ? LOAD(node->config.flash_write_rate) : 0},
        {"reads", LOAD(flash->reads.count)},
        {"read_bytes", LOAD(file->read_bytes)},
        {"open_reads", LOAD(flash->reads.open_count)},
        {"in_memory", file->is_in_memory},
        {"wait_ms", flash_wait_ms(node, clock_monotonic_ms())},
        {"evicted_keys", LOAD(flash->evicted)},
    };
    for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++) {
        buf_append_format(out, "flash_%s:%llu\r\n", fields[i].name,
                          (unsigned long long)fields[i].value);
    }
}
