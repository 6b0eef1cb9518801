#include "node/persistence/files/loader.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/persistence/files/load.h"
#include "node/replicas/copy_adapter.h"
#include "replication/copy_disk.h"

#include <assert.h>
#include <stdlib.h>

/* A scan, a recheck or a load, while it runs. */
struct load_job {
    struct loader *loader;
    struct worker *helper;
    struct disk_target *targets; /* of a load, by slot */
};

bool loader_note_read(struct loader *loader, struct worker *helper, size_t size)
{
    activity_advance(&helper->activity);
    atomic_fetch_add(&loader->read_bytes, size);
    return !atomic_load(&loader->node->stopping);
}

/* ---- what the files hold ---- */

static bool before_read(void *context, size_t size)
{
    const struct load_job *job = context;
    return loader_note_read(job->loader, job->helper, size);
}

static void scan(struct task *task, struct worker *helper, bool stopping)
{
    struct loader *loader = (struct loader *)task;
    const struct manifest *manifest = &loader->manifest;
    struct load_job job = {.loader = loader, .helper = helper};
    struct folder_source files;
    assert(loader_is_busy(loader));
    folder_source_init(&files, loader->node->config.data_dir);
    files.goes_on = before_read;
    files.context = &job;
    files.sync_error = loader->may_scan_again ? TORC_EAGAIN : TORC_EIO;
    loader->result = stopping ? TORC_ECLOSED
                              : disk_index_create(&files.source, manifest->first, manifest->last,
                                                  manifest->synced, &loader->index);
    loader->cause = files.cause;
    if (loader->result == TORC_OK && manifest_cut(manifest) != 0) {
        disk_index_assume_cut(loader->index, manifest_cut(manifest));
    }
    if (loader->result == TORC_OK) {
        holdings_read_index(&loader->files, loader->index);
        ledger_enter(loader->node, ACCOUNT_LOADING, (int64_t)disk_index_memory(loader->index));
    }
    folder_source_deinit(&files);
}

static void recheck(struct task *task, struct worker *helper, bool stopping)
{
    struct loader *loader = (struct loader *)task;
    struct load_job job = {.loader = loader, .helper = helper};
    struct folder_source files;
    size_t count;
    const struct disk_damage *damages = disk_index_damages(loader->index, &count);
    folder_source_init(&files, loader->node->config.data_dir);
    files.goes_on = before_read;
    files.context = &job;
    files.sync_error = TORC_EIO; /* as it would be for the scan after a restart */
    loader->result = stopping ? TORC_ECLOSED : TORC_OK;
    loader->returned_segment = 0;
    for (size_t i = 0; i < count && loader->result == TORC_OK; i++) {
        bool is_gone;
        loader->result = disk_damage_recheck(&damages[i], &files.source, &is_gone);
        if (loader->result == TORC_OK && is_gone) {
            loader->returned_segment = disk_place_segment(damages[i].place);
            break;
        }
    }
    folder_source_deinit(&files);
}

void loader_drop_index(struct loader *loader)
{
    if (loader->index != NULL) {
        ledger_enter(loader->node, ACCOUNT_LOADING, -(int64_t)disk_index_memory(loader->index));
        disk_index_destroy(loader->index);
        loader->index = NULL;
    }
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

static void begin_slot(struct load_job *job, uint16_t index)
{
    struct loader *loader = job->loader;
    const enum load_kind kind = (enum load_kind)loader->plan.loads[index];
    if (kind == LOAD_NOTHING) {
        return;
    }
    struct slot *slot = load_lock_slot(job->helper, index);
    const bool is_free = slot->copy.epoch == loader->epoch && !slot->copy.receiving;
    if (is_free && kind == LOAD_MEMORY) {
        copy_offer_memory(&slot->copy);
    } else if (is_free && !copy_begin_load(&slot->copy, &job->helper->adapter->copies)) {
        slot_set_put(&loader->filled, index, true);
    } else if (is_free && !slot_set_has(&loader->unfit, index)) {
        job->targets[index] = recovery_target(&loader->recovery, loader->index, index, kind);
    }
    slot_unlock(slot);
}

/* Logs that the slot's chain continues from the loaded state. Slot lock held. */
static void log_loaded(const struct load_job *job, uint16_t index)
{
    struct loader *loader = job->loader;
    struct disk *disk = &loader->node->disk;
    const struct disk_target target = job->targets[index];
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
    disk_lock(disk);
    disk_log_resume(disk->log, &op, base_segment);
    disk_unlock(disk);
}

static void end_slot(const struct load_job *job, uint16_t index)
{
    struct loader *loader = job->loader;
    if (loader->plan.loads[index] == LOAD_NOTHING) {
        return;
    }
    struct slot *slot = load_lock_slot(job->helper, index);
    if (slot->copy.is_loading && loader->result == TORC_OK) {
        log_loaded(job, index);
    } else if (job->targets[index].place != 0 && loader->result != TORC_ETOOBIG &&
               segment_error_is_damage(loader->result)) {
        slot_set_put(&loader->unfit, index, true);
    }
    if (!slot->copy.is_loading || loader->result != TORC_OK) {
        slot_set_put(&loader->thinned, index, false);
    }
    copy_end_load(&slot->copy, &job->helper->adapter->copies, loader->result == TORC_OK);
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
    disk_lock(disk);
    if (slot_set_count(&claim.slots) > 0 &&
        disk_log_can_claim(disk->log, &claim.slots, claim.cut)) {
        disk_log_claim(disk->log, &claim);
    }
    disk_unlock(disk);
}

/* The chain of a thinned slot leads to the slot with all its keys. That state is sound, but no
 * effect may be added to it: the slot needs a new full copy first. */
static void end_chains_of_thinned(struct loader *loader)
{
    struct disk *disk = &loader->node->disk;
    disk_lock(disk);
    disk_log_end_chains(disk->log, &loader->thinned);
    disk_unlock(disk);
}

static void load_slots(struct task *task, struct worker *helper, bool stopping)
{
    struct loader *loader = (struct loader *)task;
    struct load_job job = {.loader = loader, .helper = helper};
    assert(loader_is_busy(loader));
    helper->headroom.loads = true;
    job.targets = stopping ? NULL : calloc(SLOT_COUNT, sizeof(*job.targets));
    loader->loaded = loader->emptied = loader->thinned = (struct slot_set){0};
    loader->evicted_keys = loader->needed_bytes = 0;
    loader->result = stopping ? TORC_ECLOSED : job.targets == NULL ? TORC_ENOMEM : TORC_OK;
    if (job.targets == NULL) {
        return;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        begin_slot(&job, (uint16_t)slot);
    }
    if (loader->index != NULL) {
        loader->result = load_targets(loader, helper, job.targets);
    }
    if (loader->result == TORC_OK && atomic_load(&loader->node->stopping)) {
        loader->result = TORC_ECLOSED;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        end_slot(&job, (uint16_t)slot);
    }
    claim_result(loader);
    end_chains_of_thinned(loader);
    eviction_cause_count(EVICTED_FOR_MEMORY, &helper->stats,
                         loader->result == TORC_OK ? loader->evicted_keys : 0);
    free(job.targets);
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
    atomic_store(&loader->pass, 0);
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

void loader_begin_recheck(struct loader *loader)
{
    assert(loader->index != NULL);
    begin(loader, recheck);
}
