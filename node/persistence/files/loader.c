#include "node/persistence/files/loader.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "replication/copy_disk.h"

#include <assert.h>
#include <stdlib.h>

#define LOCK_LOOK_NS 100000

struct load {
    struct loader *loader;
    struct worker *helper;
    struct folder_source files;
    struct disk_target *targets; /* by slot */
    bool is_too_big;
};

/* A node that is full is a little over its limit, and must be able to restart with the same limit.
 */
static bool is_over_limit(const struct node *node)
{
    const uint64_t limit = atomic_load(&node->config.memory_bytes_max);
    return limit != 0 && node_kept_memory(node) > (int64_t)(limit + limit / 10);
}

static bool goes_on(void *context, size_t size)
{
    struct load *load = context;
    const struct node *node = load->loader->node;
    activity_advance(&load->helper->activity);
    atomic_fetch_add(&load->loader->read_bytes, size);
    load->is_too_big = load->targets != NULL &&
                       atomic_load(&node->config.eviction) == EVICTION_NONE && is_over_limit(node);
    return !atomic_load(&node->stopping) && !load->is_too_big;
}

static void load_init(struct load *load, struct loader *loader, struct worker *helper)
{
    assert(loader_is_busy(loader));
    *load = (struct load){.loader = loader, .helper = helper};
    folder_source_init(&load->files, loader->node->config.data_dir);
    load->files.goes_on = goes_on;
    load->files.context = load;
}

/* ---- what the files hold ---- */

static void scan(struct task *task, struct worker *helper, bool stopping)
{
    struct loader *loader = (struct loader *)task;
    const struct manifest *manifest = &loader->manifest;
    struct load load;
    load_init(&load, loader, helper);
    load.files.syncs = true;
    loader->result = stopping ? TORC_ECLOSED
                              : disk_index_create(&load.files.source, manifest->first,
                                                  manifest->last, manifest->synced, &loader->index);
    if (loader->result == TORC_OK && manifest_cut(manifest) != 0) {
        disk_index_assume_cut(loader->index, manifest_cut(manifest));
    }
    if (loader->result == TORC_OK) {
        holdings_read_index(&loader->files, loader->index);
    }
    folder_source_deinit(&load.files);
}

bool loader_finds_keys(const struct node *node, const struct manifest *manifest)
{
    struct folder_source files;
    struct disk_index *index = NULL;
    folder_source_init(&files, node->config.data_dir);
    const bool finds = disk_index_create(&files.source, manifest->first, manifest->last,
                                         manifest->synced, &index) != TORC_OK ||
                       index->key_count + index->effect_count + buf_size(&index->damages) > 0;
    disk_index_destroy(index);
    folder_source_deinit(&files);
    return finds;
}

/* ---- loading ---- */

/* NULL: the node stops. */
static struct slot *lock_slot(const struct load *load, uint16_t index)
{
    struct node *node = load->loader->node;
    while (!slot_try_lock(&node->slots[index])) {
        if (atomic_load(&node->stopping)) {
            return NULL;
        }
        helpers_sleep(load->helper, LOCK_LOOK_NS);
    }
    return &node->slots[index];
}

static void begin_slot(struct load *load, uint16_t index)
{
    struct loader *loader = load->loader;
    const enum load_kind kind = (enum load_kind)loader->plan.loads[index];
    struct slot *slot = kind == LOAD_NOTHING ? NULL : lock_slot(load, index);
    if (slot == NULL) {
        return;
    }
    const bool is_free = slot->copy.epoch == loader->epoch && !slot->copy.receiving;
    if (is_free && kind == LOAD_MEMORY) {
        copy_offer_memory(&slot->copy);
    } else if (is_free && copy_begin_load(&slot->copy, &load->helper->adapter->copies) &&
               !slot_set_has(&loader->unfit, index)) {
        load->targets[index] = recovery_target(&loader->recovery, loader->index, index, kind);
    }
    slot_unlock(slot);
}

static void load_op(void *context, const struct op *op)
{
    const struct load *load = context;
    struct slot *slot = lock_slot(load, op->slot);
    if (slot == NULL) {
        return;
    }
    /* An effect may take long, however short it is. */
    const bool is_long = op->kind == OP_EFFECT || op->payload.size >= REQUEST_LARGE;
    if (is_long) {
        slot_is_long(slot);
    }
    if (slot->copy.is_loading && !copy_load(&slot->copy, &load->helper->adapter->copies, op)) {
        slot_set_put(&load->loader->unfit, op->slot, true);
    }
    is_long ? slot_unlock_long(slot) : slot_unlock(slot);
}

/* Logs that the slot's chain continues from the loaded state. Slot lock held. */
static void log_loaded(const struct load *load, uint16_t index)
{
    struct loader *loader = load->loader;
    struct disk *disk = &loader->node->disk;
    const struct disk_target target = load->targets[index];
    struct op op = {.slot = index,
                    .view_epoch = slot_set_has(&loader->plan.decided, index)
                                      ? loader->recovery.result - 1
                                      : cuts_now(&loader->node->cuts)};
    slot_set_put(target.place == 0 ? &loader->emptied : &loader->loaded, index, true);
    if (target.place == 0) {
        op.kind = OP_REFILL_BEGIN;
        (void)disk_add(disk, &op, DISK_CHANGE);
        op.kind = OP_REFILL_END;
        (void)disk_add(disk, &op, DISK_CHANGE);
        return;
    }
    const uint32_t base_segment = disk_index_needs(loader->index, index, target);
    op.kind = OP_STORED_RESUME;
    op.epoch = target.place;
    op.sequence = target.limit;
    spin_lock(&disk->lock);
    disk_log_resume(disk->log, &op, base_segment);
    disk_unlock(disk);
}

static void end_slot(const struct load *load, uint16_t index)
{
    struct loader *loader = load->loader;
    struct slot *slot = loader->plan.loads[index] == LOAD_NOTHING ? NULL : lock_slot(load, index);
    if (slot == NULL) {
        return;
    }
    if (slot->copy.is_loading && loader->result == TORC_OK) {
        log_loaded(load, index);
    } else if (load->targets[index].place != 0 && loader->result != TORC_ETOOBIG &&
               segment_error_is_damage(loader->result)) {
        slot_set_put(&loader->unfit, index, true);
    }
    copy_end_load(&slot->copy, &load->helper->adapter->copies, loader->result == TORC_OK);
    node_note_transaction(loader->node, slot);
    slot_unlock(slot);
}

/* What a recovery has loaded is a cut too: the nodes come back to this cut if they all fail again.
 */
static void claim_result(struct loader *loader)
{
    struct disk *disk = &loader->node->disk;
    struct disk_claim claim = {.cut = loader->recovery.result, .wall_ms = clock_wall_ms()};
    for (size_t i = 0; i < sizeof(claim.slots.bits); i++) {
        claim.slots.bits[i] =
            (loader->loaded.bits[i] | loader->emptied.bits[i]) & loader->plan.decided.bits[i];
    }
    if (slot_set_count(&claim.slots) > 0 && loader->recovery.cut == RECOVER_WHOLE) {
        loader->whole_cut = claim.cut;
    }
    spin_lock(&disk->lock);
    if (slot_set_count(&claim.slots) > 0 &&
        disk_log_can_claim(disk->log, &claim.slots, claim.cut)) {
        disk_log_claim(disk->log, &claim);
    }
    disk_unlock(disk);
}

static void load_slots(struct task *task, struct worker *helper, bool stopping)
{
    struct loader *loader = (struct loader *)task;
    struct load load;
    load_init(&load, loader, helper);
    helper->headroom.loads = true;
    load.targets = stopping ? NULL : calloc(SLOT_COUNT, sizeof(*load.targets));
    loader->loaded = loader->emptied = (struct slot_set){0};
    loader->result = stopping ? TORC_ECLOSED : load.targets == NULL ? TORC_ENOMEM : TORC_OK;
    if (load.targets == NULL) {
        return;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        begin_slot(&load, (uint16_t)slot);
    }
    if (loader->index != NULL) {
        loader->result =
            disk_index_visit(loader->index, &load.files.source, load.targets, load_op, &load);
    }
    if (load.is_too_big || (!node_may_evict(loader->node) && is_over_limit(loader->node))) {
        loader->result = TORC_ETOOBIG;
    } else if (atomic_load(&loader->node->stopping)) {
        loader->result = TORC_ECLOSED;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        end_slot(&load, (uint16_t)slot);
    }
    claim_result(loader);
    folder_source_deinit(&load.files);
    free(load.targets);
}

/* ---- the control thread ---- */

static void done(struct task *task)
{
    struct loader *loader = (struct loader *)task;
    atomic_store(&loader->is_busy, false);
    disk_wake_control(&loader->node->disk);
}

static void begin(struct loader *loader, void (*run)(struct task *, struct worker *, bool))
{
    assert(!loader_is_busy(loader));
    loader->task = (struct task){.slot = SLOT_COUNT, .run = run, .done = done};
    atomic_store(&loader->read_bytes, 0);
    atomic_store(&loader->is_busy, true);
    atomic_store(&loader->node->disk.job, &loader->task);
    worker_wake(loader->node->workers[0]);
}

void loader_begin_scan(struct loader *loader)
{
    begin(loader, scan);
}

void loader_begin_load(struct loader *loader)
{
    begin(loader, load_slots);
}
