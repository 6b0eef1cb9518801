/* INFO persistence: Redis's fields, of which rdb_ stands for snapshots and aof_ for the log, and
 * then Torc's own. Saves are the cluster's; bytes, changes and errors are this node's. */
#include "base/min_max.h"
#include "node/admin/info_commands.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/persistence/persistence.h"
#include "ring/view/naming.h"

#include <inttypes.h>
#include <string.h>

#define LOG_AGE_MAX_MS 2000

static void write_number(struct buf *out, const char *name, uint64_t value)
{
    buf_append_format(out, "%s:%" PRIu64 "\r\n", name, value);
}

static void write_loading(struct buf *out, const struct persistence_status *status, uint64_t now_ms)
{
    write_number(out, "loading", status->stage != RECOVERY_NONE);
    write_number(out, "async_loading", 0);
    if (status->stage == RECOVERY_NONE) {
        return;
    }
    const uint64_t percent = persistence_loaded_percent(status);
    const uint64_t seconds = beyond(now_ms, status->stage_ms) / 1000;
    write_number(out, "loading_start_time", status->stage_ms / 1000);
    write_number(out, "loading_total_bytes", status->total_bytes);
    write_number(out, "loading_loaded_bytes", status->total_bytes * percent / 100);
    write_number(out, "loading_loaded_perc", percent);
    write_number(out, "loading_eta_seconds",
                 percent == 0 ? 1 : seconds * (100 - percent) / percent);
}

/* Writes the durations of the last run and of the current run; -1 if there is no such run. */
static void write_seconds(struct buf *out, const char *last, const char *current,
                          const struct stopwatch *watch, uint64_t now_ms)
{
    buf_append_format(out, "%s:%" PRId64 "\r\n%s:%" PRId64 "\r\n", last,
                      watch->runs == 0 ? -1 : (int64_t)watch->last_ms / 1000, current,
                      watch->began_ms == 0 ? -1 : (int64_t)beyond(now_ms, watch->began_ms) / 1000);
}

static void write_saves(struct buf *out, struct node *node, const struct persistence_status *status,
                        uint64_t now_ms)
{
    write_number(out, "rdb_changes_since_last_save",
                 beyond(NODE_STAT(node, changes), status->history.saved_changes));
    write_number(out, "rdb_bgsave_in_progress", status->is_saving);
    write_number(out, "rdb_last_save_time", status->saved_ms / 1000);
    buf_append_format(out, "rdb_last_bgsave_status:%s\r\n", status->save_has_failed ? "err" : "ok");
    write_seconds(out, "rdb_last_bgsave_time_sec", "rdb_current_bgsave_time_sec",
                  &status->history.saves, now_ms);
}

static void write_log(struct buf *out, const struct persistence_status *status, uint64_t now_ms)
{
    const bool logs = status->mode > PERSIST_SNAPSHOT;
    const char *outcome = logs && status->is_failing ? "err" : "ok";
    write_number(out, "aof_enabled", logs);
    write_number(out, "aof_rewrite_in_progress", status->history.rewrites.began_ms != 0);
    write_number(out, "aof_rewrite_scheduled", 0);
    write_seconds(out, "aof_last_rewrite_time_sec", "aof_current_rewrite_time_sec",
                  &status->history.rewrites, now_ms);
    buf_append_format(out, "aof_last_bgrewrite_status:%s\r\naof_last_write_status:%s\r\n", outcome,
                      outcome);
    write_number(out, "aof_rewrites", status->generation_count);
    if (logs) {
        write_number(out, "aof_current_size", status->file_bytes);
        write_number(out, "aof_buffer_length", status->queued_bytes);
    }
}

/* A snapshot counts as overdue after twice --snapshot-every. */
static void write_age(struct buf *out, const struct node *node,
                      const struct persistence_status *status, uint64_t now_ms)
{
    const uint64_t every_ms = (uint64_t)atomic_load(&node->config.snapshot_every_s) * 1000;
    const uint64_t allowed_ms = status->mode > PERSIST_SNAPSHOT ? LOG_AGE_MAX_MS
                                : every_ms > 0                  ? 2 * every_ms
                                                                : UINT64_MAX;
    const uint64_t age_ms = status->covered_ms == 0 ? 0 : beyond(now_ms, status->covered_ms);
    buf_append_format(out, "persist_mode:%s\r\n",
                      persist_mode_name((enum persist_mode)status->mode));
    if (status->covered_ms != 0) {
        write_number(out, "persist_age_ms", age_ms);
    }
    write_number(out, "persist_overdue_ms", beyond(age_ms, allowed_ms));
}

static void write_disk(struct buf *out, const struct persistence_status *status)
{
    write_number(out, "disk_failing", status->is_failing);
    if (status->is_failing) {
        buf_append_format(out, "disk_error:%s\r\n",
                          status->hangs        ? "No answer"
                          : status->error != 0 ? strerror(status->error)
                                               : "Too slow for the writes");
    }
    write_number(out, "disk_failures", status->failure_count);
    write_number(out, "disk_damaged_files", status->damaged_files);
    write_number(out, "disk_bytes", status->file_bytes);
    write_number(out, "disk_queued_bytes", status->queued_bytes);
    write_number(out, "disk_written_bytes", status->written_bytes);
    write_number(out, "disk_syncs", status->sync_count);
    write_number(out, "disk_sync_usec", status->sync_us);
    write_number(out, "disk_busy_ms", status->busy_ms);
}

static void write_recovery(struct buf *out, const struct persistence_status *status)
{
    static const char *const stages[] = {
        [RECOVERY_NONE] = "none",       [RECOVERY_READING] = "reading",
        [RECOVERY_ASKING] = "asking",   [RECOVERY_LOADING] = "loading",
        [RECOVERY_WAITING] = "waiting", [RECOVERY_STUCK] = "stuck"};
    const bool waits = status->stage == RECOVERY_WAITING;
    buf_append_format(out, "recovery_stage:%s\r\n", stages[status->stage]);
    write_number(out, "recovery_waiting_slots", waits ? status->waiting_slots : 0);
    write_number(out, "recovery_stuck_slots",
                 status->stage == RECOVERY_STUCK ? status->waiting_slots : 0);
    if (waits) {
        buf_append_format(out, "recovery_awaited_node:%s\r\n", naming_id(&status->awaited).text);
    }
}

void info_write_persistence(struct buf *out, struct node *node, const struct call *call)
{
    struct persistence_status status;
    persistence_status(node, &status);
    write_loading(out, &status, call->now_ms);
    write_saves(out, node, &status, call->now_ms);
    write_log(out, &status, call->now_ms);
    write_age(out, node, &status, call->now_ms);
    write_disk(out, &status);
    write_recovery(out, &status);
}
