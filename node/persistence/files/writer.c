#include "node/persistence/files/writer.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/os/clock.h"
#include "node/os/thread.h"
#include "node/persistence/files/checkpoint.h"
#include "node/persistence/files/writer_state.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

static void fail(struct writer *writer)
{
    struct disk *disk = &writer->node->disk;
    writer->draft.error = errno != 0 ? errno : EIO;
    writer->draft.error_count++;
    pthread_mutex_lock(&disk->mutex); /* whoever sees the log broken must find the cause */
    writer->report.error = writer->draft.error;
    writer->report.is_failing = true;
    pthread_mutex_unlock(&disk->mutex);
    spin_lock(&disk->lock);
    disk_log_break(disk->log);
    disk_unlock(disk);
    writer_give_segment_up(writer);
    writer_enter(writer, WRITER_FAILED);
    writer->read_back.keep_from = 0;
}

/* ---- the queue ---- */

static void acknowledge(struct writer *writer)
{
    struct disk *disk = &writer->node->disk;
    spin_lock(&disk->lock);
    const bool grows =
        disk_is_awaited(disk) && !disk->holds_acks && !disk_has_synced(disk, writer->draft.synced);
    if (grows) {
        atomic_store(&disk->stream->acked, writer->draft.synced);
        atomic_fetch_add(&disk->stream->heard, 1);
    }
    spin_unlock(&disk->lock);
    if (grows) {
        disk_wake_waiting(disk, disk->stream);
    }
}

/* Writes the batches up to the position `end`. TORC_ECLOSED: a break has dropped some of them. */
static int write_batches(struct writer *writer, uint64_t end)
{
    struct disk *disk = &writer->node->disk;
    /* A write would make a segment that was cut short as long as expected, and hide the loss. */
    int result = writer_check_open_segment(writer);
    if (result == TORC_ENOTFOUND) {
        (void)writer_check_closed_segments(
            writer); /* so that one failure covers all that is lost */
    }
    for (uint64_t written = 0; result == TORC_OK && written < end;) {
        spin_lock(&disk->lock);
        struct disk_batch *batch = disk->log->done < end ? disk_log_take(disk->log) : NULL;
        spin_unlock(&disk->lock);
        if (batch == NULL) {
            return TORC_ECLOSED;
        }
        result = writer_write_batch(writer, batch);
        written = batch->end;
        const int error = errno;
        spin_lock(&disk->lock);
        const bool has_paused = checkpoint_room(disk, checkpoint_backlog(disk->log)) == 0;
        batch = disk_log_give_back(disk->log, batch);
        const bool resumes = has_paused && checkpoint_room(disk, checkpoint_backlog(disk->log)) > 0;
        disk_unlock(disk);
        disk_batch_destroy(batch);
        if (resumes) {
            checkpoint_resume(writer->node);
        }
        errno = error;
    }
    return result;
}

static int write_queue(struct writer *writer, bool wants_sync)
{
    struct disk *disk = &writer->node->disk;
    disk_lock_and_take(disk);
    const uint64_t end = disk->log->first == NULL ? 0 : disk->log->end;
    const uint64_t position = disk->taken;
    uint32_t opening = disk->log->state == DISK_LOG_BROKEN ? 0 : disk->log->opening;
    disk_unlock(disk);
    int result = end == 0 ? TORC_OK : write_batches(writer, end);
    if (result == TORC_ECLOSED) {
        result = TORC_OK;
        opening = 0;
    }
    if (result != TORC_OK || !(wants_sync || disk_is_awaited(disk))) {
        return result;
    }
    result =
        writer_sync_segment(writer, wants_sync) == TORC_OK ? writer_check_files(writer) : TORC_EIO;
    if (result == TORC_OK && opening != 0) {
        writer->draft.synced = position;
        writer->draft.synced_opening = opening;
        acknowledge(writer);
    }
    return result;
}

/* ---- orders ---- */

static int update_manifest(struct writer *writer)
{
    const struct manifest_update *update = &writer->following.update;
    const bool needs_log = update->opening != 0;
    struct disk *disk = &writer->node->disk;
    struct manifest next = writer->draft.manifest;
    if (update->number == writer->draft.updated) {
        return TORC_OK;
    }
    /* This step has synced all that came before the update, so waiting longer would not help. */
    writer->draft.updated = update->number;
    if (needs_log && (update->opening != writer->draft.synced_opening ||
                      writer->draft.synced < update->position)) {
        return TORC_OK;
    }
    next.whole = update->whole;
    if (needs_log) {
        writer_rely_on_segment(writer);
    }
    if ((next.whole != writer->draft.manifest.whole || next.whole == WHOLE_BY_STOP) &&
        writer_change_manifest(writer, next) != TORC_OK) {
        return TORC_EIO;
    }
    spin_lock(&disk->lock);
    disk->holds_acks = disk->holds_acks && !(needs_log && disk->log->opening == update->opening);
    disk_unlock(disk);
    acknowledge(writer);
    return TORC_OK;
}

/* Deletes the segments that the manifest no longer lists. */
static int retire_segments(struct writer *writer)
{
    for (; writer->oldest < writer->draft.manifest.first; writer->oldest++) {
        const uint32_t segment = writer->oldest;
        const uint64_t size = segment_size(writer_folder(writer), segment);
        if (segment_retire(writer_folder(writer), segment, writer_knows_damage(writer, segment)) !=
            TORC_OK) {
            return TORC_EIO;
        }
        writer->draft.file_bytes -=
            size < writer->draft.file_bytes ? size : writer->draft.file_bytes;
    }
    return TORC_OK;
}

static int follow_on_epoch(struct writer *writer)
{
    const struct manifest *now = &writer->draft.manifest;
    if (writer->following.on_epoch == now->on_epoch) {
        return TORC_OK;
    }
    writer_drop_segment(writer);
    writer->read_back.keep_from = 0;
    writer_enter(writer, WRITER_NO_SEGMENT);
    return writer_change_manifest(writer, (struct manifest){.on_epoch = writer->following.on_epoch,
                                                            .first = now->last + 1,
                                                            .last = now->last});
}

/* Old segments are dropped only when the new generation has been read back from the disk. */
static int read_back(struct writer *writer)
{
    struct read_back *back = &writer->read_back;
    struct manifest next = writer->draft.manifest;
    const uint32_t keep_from = writer->following.keep_from;
    int result = TORC_OK;
    if (back->keep_from == 0) {
        const uint64_t end = writer->open.fd >= 0
                                 ? disk_place(writer->open.number, writer->open.synced)
                                 : writer->given_up_at;
        if (keep_from <= next.first || keep_from <= writer->unsound ||
            keep_from > disk_place_segment(end)) {
            read_back_end(back);
            return TORC_OK;
        }
        result = read_back_begin(back, keep_from, end);
    }
    if (read_back_go_on(back, &result)) {
        next.first = back->keep_from;
        read_back_end(back);
        return writer_change_manifest(writer, next);
    }
    if (segment_error_is_damage(result)) {
        char path[SEGMENT_PATH_SIZE];
        segment_path(writer_folder(writer), back->segment, path);
        log_error(&writer->node->log, "%s %s, although this node has written it: check the disk",
                  path, file_trouble(result, back->files.cause).text);
        writer->unsound = back->segment;
    }
    errno = result == TORC_ENOMEM ? ENOMEM : EIO;
    return result;
}

/* ---- the thread ---- */

/* Waits for work. True: this is the last step. */
static bool begin_step(struct writer *writer)
{
    struct disk *disk = &writer->node->disk;
    pthread_mutex_lock(&disk->mutex);
    while (!disk->is_kicked && writer->read_back.keep_from == 0) {
        pthread_cond_wait(&disk->kicked, &disk->mutex);
    }
    const bool stops = writer->wants_stop;
    writer->following = writer->orders;
    writer->measures = writer->wants_measure;
    writer->wants_measure = false;
    disk->is_kicked = writer->report.is_idle = false;
    writer->report.busy_since_ms = clock_monotonic_ms();
    pthread_mutex_unlock(&disk->mutex);
    return stops;
}

/* With `always` there is a step for each group of writes. Such a step wakes only the workers. */
static bool matters_to_control(const struct writer_report *before, const struct writer_report *now)
{
    return now->followed != before->followed || now->error_count != before->error_count ||
           now->synced_opening != before->synced_opening ||
           now->manifest.first != before->manifest.first ||
           now->written_bytes / DISK_SYNC_BYTES != before->written_bytes / DISK_SYNC_BYTES;
}

static void end_step(struct writer *writer)
{
    struct disk *disk = &writer->node->disk;
    const bool looks = writer->draft.followed != writer->following.number ||
                       writer->draft.manifest.first != writer->report.manifest.first;
    writer->draft.room = looks ? segment_room_look(&writer->room) : writer->room.usable;
    writer->draft.followed = writer->following.number;
    writer->draft.written_bytes = atomic_load(&disk->written);
    writer->draft.is_idle = writer->read_back.keep_from == 0;
    pthread_mutex_lock(&disk->mutex);
    const bool matters = matters_to_control(&writer->report, &writer->draft);
    writer->report = writer->draft;
    pthread_mutex_unlock(&disk->mutex);
    pthread_cond_signal(&writer->reported);
    spin_lock(&disk->lock);
    disk_limit_queue(disk);
    const bool may_open = writer->draft.is_idle && !disk_log_is_open(disk->log);
    spin_unlock(&disk->lock);
    if ((matters || may_open) && !atomic_load(&writer->node->stopping)) {
        disk_wake_control(disk);
    }
}

static void *run(void *context)
{
    struct writer *writer = context;
    writer->self = pthread_self();
    thread_set_name("torc-writer");
    for (bool stops = false; !stops; end_step(writer)) {
        stops = begin_step(writer);
        const bool must_sync = stops || writer->following.number != writer->draft.followed;
        if (follow_on_epoch(writer) != TORC_OK || write_queue(writer, must_sync) != TORC_OK ||
            update_manifest(writer) != TORC_OK || (!stops && read_back(writer) != TORC_OK) ||
            retire_segments(writer) != TORC_OK ||
            (stops && writer_close_segment(writer) != TORC_OK)) {
            writer->draft.updated = writer->following.update.number;
            fail(writer);
        }
    }
    return NULL;
}

void writer_order(struct node *node, struct writer_orders *orders)
{
    struct disk *disk = &node->disk;
    struct writer *writer = disk->writer;
    orders->number++;
    pthread_mutex_lock(&disk->mutex);
    writer->orders = *orders;
    pthread_mutex_unlock(&disk->mutex);
    disk_kick(disk);
    if (!writer->is_started) {
        writer->is_started = pthread_create(&writer->thread, NULL, run, writer) == 0;
    }
}

struct writer_report writer_report(struct node *node)
{
    struct disk *disk = &node->disk;
    pthread_mutex_lock(&disk->mutex);
    struct writer_report report = disk->writer->report;
    report.is_idle = report.is_idle && !disk->is_kicked;
    pthread_mutex_unlock(&disk->mutex);
    return report;
}

void writer_measure(struct node *node)
{
    pthread_mutex_lock(&node->disk.mutex);
    node->disk.writer->wants_measure = true;
    pthread_mutex_unlock(&node->disk.mutex);
    disk_kick(&node->disk);
}

void writer_await(struct node *node)
{
    struct disk *disk = &node->disk;
    pthread_mutex_lock(&disk->mutex);
    while (!disk->writer->report.is_idle || disk->is_kicked) {
        pthread_cond_wait(&disk->writer->reported, &disk->mutex);
    }
    pthread_mutex_unlock(&disk->mutex);
}

void writer_stop(struct node *node)
{
    struct writer *writer = node->disk.writer;
    if (writer->is_started) {
        pthread_mutex_lock(&node->disk.mutex);
        writer->wants_stop = true;
        pthread_mutex_unlock(&node->disk.mutex);
        disk_kick(&node->disk);
        pthread_join(writer->thread, NULL);
        writer->is_started = false;
    }
}

/* ---- life ---- */

int disk_create(struct node *node)
{
    struct disk *disk = &node->disk;
    const int result = disk_init(disk, node);
    disk->stream = replica_stream_create(PEER_NONE, 0, 0, NULL, 0);
    disk->snapshots = replica_stream_create(PEER_NONE, 0, 0, NULL, 0);
    disk->log = calloc(1, sizeof(*disk->log));
    disk->checkpoints = calloc(node->config.threads, sizeof(*disk->checkpoints));
    disk->writer = calloc(1, sizeof(*disk->writer));
    if (disk->writer != NULL) {
        disk->writer->node = node;
        disk->writer->open.fd = -1;
        disk->writer->room.folder = node->config.data_dir;
        pthread_cond_init(&disk->writer->reported, NULL);
        folder_source_init(&disk->writer->read_back.files, node->config.data_dir);
    }
    if (result != TORC_OK || disk->stream == NULL || disk->snapshots == NULL || disk->log == NULL ||
        disk->checkpoints == NULL || disk->writer == NULL) {
        return TORC_ENOMEM;
    }
    atomic_store(&disk->stream->acked, UINT64_MAX);
    return TORC_OK;
}

int disk_open(struct node *node)
{
    struct writer *writer = node->disk.writer;
    const int result = folder_examine(&node->config, &node->id, &node->log, &writer->draft.manifest,
                                      &writer->oldest);
    for (uint32_t segment = writer->oldest;
         result == TORC_OK && segment <= writer->draft.manifest.last; segment++) {
        const uint64_t size = segment_size(writer_folder(writer), segment);
        writer->draft.file_bytes += size;
        if (size > 0) {
            writer_watch_closed(writer, segment, size);
        }
    }
    writer->draft.room = segment_room_look(&writer->room);
    writer->report = writer->draft;
    writer->report.is_idle = true;
    return result;
}

void disk_destroy(struct node *node)
{
    struct disk *disk = &node->disk;
    if (disk->writer != NULL) {
        writer_stop(node);
        assert(disk->writer->open.fd < 0); /* the last step closes the segment, or gives it up */
        read_back_end(&disk->writer->read_back);
        buf_deinit(&disk->writer->closed);
    }
    if (disk->log != NULL) {
        disk_log_deinit(disk->log);
    }
    replica_stream_destroy(disk->stream);
    replica_stream_destroy(disk->snapshots);
    free(disk->log);
    free(disk->checkpoints);
    free(disk->writer);
    disk_deinit(disk);
}
