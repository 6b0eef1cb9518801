/* What INFO, LASTSAVE, the metrics and /readyz learn about persistence. */
#include "node/core/peers.h"
#include "node/os/clock.h"
#include "node/persistence/persistence_state.h"

#include <errno.h>

void persistence_count_changes(struct persistence_driver *driver)
{
    const uint64_t changes = NODE_STAT(driver->node, changes); /* before the counter is read */
    save_history_count(&driver->history, changes, cuts_now(&driver->node->cuts),
                       driver->cuts.progress.saved);
}

static void follow_history(struct persistence_driver *driver, struct persistence_status *status)
{
    struct save_history *history = &driver->history;
    const uint64_t wall_ms = clock_wall_ms();
    persistence_count_changes(driver);
    history->saved_changes = status->saved_time.wall_ms != 0 ? history->saved_changes : 0;
    stopwatch_follow(&history->saves, status->is_saving, wall_ms);
    stopwatch_follow(
        &history->rewrites,
        status->is_rewriting || (status->is_writing && status->mode > PERSIST_SNAPSHOT), wall_ms);
    status->history = *history;
}

static void follow_times(const struct persistence_driver *driver, struct persistence_status *status)
{
    const struct cut_progress *progress = &driver->cuts.progress;
    const uint64_t now_ms = clock_monotonic_ms();
    status->covered_time = driver->status.covered_time;
    status->saved_time = driver->status.saved_time;
    cut_time_follow(&status->covered_time,
                    (struct cut_time){progress->covered, progress->covered_ms, now_ms});
    /* LASTSAVE speaks of all slots. So it stands still while cuts leave some slots out. */
    if (status->saved_time.wall_ms == 0 || of_all_slots(driver, progress->saved) != 0) {
        cut_time_follow(&status->saved_time,
                        (struct cut_time){progress->saved, progress->saved_ms, now_ms});
    }
}

void persistence_publish(struct persistence_driver *driver)
{
    const struct log_driver *log = &driver->log;
    const struct recovery_driver *recovery = &driver->recovery;
    const struct cut_progress *progress = &driver->cuts.progress;
    const enum persist_mode mode = mode_of(driver);
    const bool is_on = mode != PERSIST_OFF;
    const bool has_cut =
        is_on && progress->covered >= persistence_first_count(driver->view->persistence.on_epoch);
    const uint64_t awaited = mode == PERSIST_SNAPSHOT ? progress->wanted : driver->bgsave_count;
    struct persistence_status status = {
        .mode = (uint8_t)mode,
        .is_pinned = driver->view != NULL && driver->view->persistence.pinned,
        .is_failing = disk_fails(driver) || driver->health.is_short,
        .error = log_driver_is_failing(log) ? log->error
                 : driver->health.is_short  ? ENOSPC
                                            : 0,
        .has_last_copy =
            driver->view != NULL && driver->self >= 0 && driver->has_last_copy[driver->self],
        .hangs = driver->health.hangs,
        .is_behind = driver->health.own.is_behind,
        .is_whole = mode == PERSIST_ALWAYS && log_driver_is_established(driver),
        .is_writing = log_driver_writes_checkpoint(driver) || log_driver_syncs_checkpoint(log),
        .is_saving =
            is_on && awaited != 0 && awaited >= progress->saved && awaited >= progress->failed,
        .is_rewriting = is_on && progress->rewrite > progress->rewritten,
        .save_has_failed =
            (is_on && progress->failed > progress->covered) || disk_health_blocks_slots(driver),
        .files_are_needed = persistence_files_are_needed(driver),
        .covered = progress->covered,
        .everywhere = progress->everywhere,
        .failure_count = log->failure_count,
        .generation_count = log->generations.count,
        .damaged_files = recovery->damaged_files,
        .stage = (uint8_t)recovery->stage,
        .stage_ms = recovery->began_wall_ms,
        .total_bytes = recovery->total_bytes,
        .waiting_slots = recovery->waiting_slots,
        .awaited = recovery->awaited};
    if (has_cut) {
        follow_times(driver, &status);
    }
    follow_history(driver, &status);
    pthread_mutex_lock(&driver->status_lock);
    driver->status = status;
    pthread_mutex_unlock(&driver->status_lock);
}

static void show_times(const struct node *node, struct persistence_status *status)
{
    const struct clock_pair now = {clock_wall_ms(), clock_monotonic_ms()};
    const struct cut_time start = {.wall_ms = node->started_ms,
                                   .heard_ms = node->started_monotonic_ms};
    status->covered_ms = cut_time_shown_ms(&status->covered_time, now);
    status->saved_ms =
        cut_time_shown_ms(status->saved_time.wall_ms != 0 ? &status->saved_time : &start, now);
}

/* The clock, and the figures of the writer and the loader, change without an event, so they are
 * read here. */
void persistence_status(struct node *node, struct persistence_status *out)
{
    struct persistence_driver *driver = node->persistence;
    pthread_mutex_lock(&driver->status_lock);
    *out = driver->status;
    pthread_mutex_unlock(&driver->status_lock);
    show_times(node, out);
    if (!atomic_load(&node->disk.is_used)) {
        return;
    }
    const struct writer_report report = writer_report(node);
    out->file_bytes = report.file_bytes;
    out->written_bytes = atomic_load(&node->disk.written);
    out->sync_count = report.sync_count;
    out->sync_us = report.sync_us;
    out->busy_ms = report.busy_since_ms == 0 ? 0 : clock_monotonic_ms() - report.busy_since_ms;
    out->queued_bytes = atomic_load(&node->disk.stream->backlog_size);
    out->read_bytes = atomic_load(&driver->recovery.loader.read_bytes);
}

bool persistence_is_behind(struct node *node, const struct node_id *id)
{
    if (node_id_equal(id, &node->id)) {
        struct persistence_status status;
        persistence_status(node, &status);
        return status.is_behind;
    }
    const struct peer *peer = peers_find(node->peers, id);
    return peer != NULL && atomic_load(&node->persistence->health.peers[peer->index].is_behind);
}

uint64_t persistence_progress(struct node *node)
{
    struct persistence_status status;
    persistence_status(node, &status);
    const uint64_t busy_since_ms = writer_report(node).busy_since_ms;
    const bool loads = status.stage == RECOVERY_READING || status.stage == RECOVERY_LOADING;
    return busy_since_ms == 0 && !loads
               ? 0
               : 1 + busy_since_ms + status.written_bytes + status.read_bytes;
}
