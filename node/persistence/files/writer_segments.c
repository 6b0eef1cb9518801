/* The files of the writer: appends to the open segment, and checks that none has gone. */
#include "base/error.h"
#include "node/core/node.h"
#include "node/memory/memory.h"
#include "node/os/clock.h"
#include "node/os/data_file.h"
#include "node/persistence/files/loan.h"
#include "node/persistence/files/writer_state.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define SYNC_POINT_PERIOD_MS 100 /* with `always`, since each is one more block to write */
#define SOUND_BYTES_PER_US 32    /* what any sound disk syncs, so that load makes no disk slow */

/* A listed segment that is no longer written, and that the writer expects to find in the folder. */
struct closed_segment {
    uint64_t number;
    uint64_t size; /* SIZE_UNKNOWN after a write error */
};
#define SIZE_UNKNOWN UINT64_MAX

static bool follows_failure(const struct writer *writer)
{
    return writer->state == WRITER_FAILED || writer->state == WRITER_TRYING;
}

void writer_enter(struct writer *writer, enum writer_state next)
{
    assert(pthread_equal(writer->self, pthread_self()));
    assert((writer->open.fd >= 0) == (next == WRITER_WRITING || next == WRITER_TRYING));
    assert(next != WRITER_TRYING || writer->state == WRITER_FAILED ||
           writer->state == WRITER_NO_SEGMENT);
    assert(next != WRITER_WRITING || writer->state == WRITER_NO_SEGMENT ||
           writer->state == WRITER_TRYING);
    writer->state = next;
}

const char *writer_folder(const struct writer *writer)
{
    return writer->node->config.data_dir;
}

int writer_change_manifest(struct writer *writer, struct manifest next)
{
    if (writer->open.fd >= 0) {
        next.synced = disk_place(writer->open.number, writer->open.synced);
    }
    const int result = manifest_write(&writer->node->config, &next);
    if (result == TORC_OK) {
        writer->draft.manifest = next;
        writer->has_written_manifest = true;
    }
    return result;
}

bool writer_knows_damage(const struct writer *writer, uint32_t segment)
{
    return segment >= writer->following.damaged_first && segment <= writer->following.damaged_last;
}

void writer_watch_closed(struct writer *writer, uint32_t segment, uint64_t size)
{
    buf_append(&writer->closed, &(struct closed_segment){segment, size},
               sizeof(struct closed_segment));
}

/* ---- the open segment ---- */

static int write_sync_point(struct open_segment *open, uint64_t now_ms)
{
    char sync_point[SEGMENT_SYNC_POINT_SIZE];
    const uint64_t at =
        segment_sync_point_encode(open->seed, open->synced, open->sync_point_count++, sync_point);
    open->stated = open->synced;
    open->stated_ms = now_ms;
    return data_file_write(open->fd, at, (struct bytes){sync_point, sizeof(sync_point)});
}

static void note_sync(struct writer_report *report, uint64_t began_us, uint64_t bytes)
{
    report->sync_ended_us = clock_monotonic_us();
    const uint64_t took_us = report->sync_ended_us - began_us;
    const uint64_t allowed_us = bytes / SOUND_BYTES_PER_US;
    report->sync_wait_us = took_us > allowed_us ? took_us - allowed_us : 0;
    report->sync_count++;
    report->sync_us += took_us;
}

int writer_sync_segment(struct writer *writer, bool must_state)
{
    struct open_segment *open = &writer->open;
    if (open->fd < 0) {
        return TORC_OK;
    }
    const uint64_t began_us = clock_monotonic_us();
    if (open->synced < open->size || writer->measures) {
        if (data_file_sync(open->fd) != TORC_OK) {
            return TORC_EIO;
        }
        note_sync(&writer->draft, began_us, open->size - open->synced);
        open->synced = open->size;
    }
    if (open->synced >= open->uncached + DISK_SYNC_BYTES) {
        data_file_uncache(open->fd);
        open->uncached = open->synced;
    }
    const bool is_due = must_state || began_us / 1000 >= open->stated_ms + SYNC_POINT_PERIOD_MS;
    /* A measurement leaves a sync point to the next one, which then has something to write. */
    if ((is_due && open->stated < open->synced) || writer->measures) {
        return write_sync_point(open, began_us / 1000);
    }
    return TORC_OK;
}

void writer_drop_segment(struct writer *writer)
{
    if (writer->open.fd >= 0) {
        data_file_close(writer->open.fd);
        segment_room_release(&writer->room, writer->open.number);
    }
    writer->open = (struct open_segment){.fd = -1};
    writer_enter(writer, follows_failure(writer) ? WRITER_FAILED : WRITER_NO_SEGMENT);
}

int writer_close_segment(struct writer *writer)
{
    if (writer->open.fd >= 0 && (writer_sync_segment(writer, true) != TORC_OK ||
                                 data_file_sync(writer->open.fd) != TORC_OK)) {
        return TORC_EIO;
    }
    if (writer->open.fd >= 0) {
        writer_watch_closed(writer, writer->open.number, writer->open.size);
    }
    writer_drop_segment(writer);
    return TORC_OK;
}

static int take_room(struct writer *writer, uint64_t size)
{
    return segment_room_take(&writer->room, writer->open.fd, writer->open.size, size,
                             disk_is_awaited(&writer->node->disk));
}

/* After a failure all keys are written again: do not begin unless they will fit. */
static int check_room(struct writer *writer, uint32_t segment)
{
    const int64_t keys = follows_failure(writer) ? memory_plain_size(writer->node) : 0;
    /* A run that has crashed leaves its reserve. */
    segment_room_release(&writer->room, segment - 1);
    if ((int64_t)segment_room_look(&writer->room) <= keys) {
        errno = ENOSPC;
        return TORC_EIO;
    }
    return TORC_OK;
}

static int append(struct writer *writer, struct bytes bytes)
{
    struct open_segment *open = &writer->open;
    if (take_room(writer, bytes.size) != TORC_OK) {
        return TORC_EIO;
    }
    const int result = data_file_write(open->fd, open->size, bytes);
    open->size += bytes.size;
    writer->draft.file_bytes += bytes.size;
    atomic_fetch_add_explicit(&writer->node->disk.written, bytes.size, memory_order_relaxed);
    return result;
}

/* A manifest write that has failed may have reached the disk and listed the segment. So the
 * manifest is written in any case. */
static int remove_stray(struct writer *writer)
{
    struct manifest next = writer->draft.manifest;
    next.last = writer->stray - 1;
    next.synced = disk_place(writer->stray, 0); /* a power cut may bring the file back */
    if (writer_change_manifest(writer, next) != TORC_OK ||
        segment_retire(writer_folder(writer), writer->stray, false) != TORC_OK) {
        return TORC_EIO;
    }
    writer->stray = 0;
    return TORC_OK;
}

static int begin_segment(struct writer *writer)
{
    if (writer->stray != 0 && remove_stray(writer) != TORC_OK) {
        return TORC_EIO;
    }
    struct manifest next = writer->draft.manifest;
    const struct segment_header header = {writer->following.cluster_id, writer->node->id,
                                          next.on_epoch, ++next.last, SEGMENT_PACKED};
    char path[SEGMENT_PATH_SIZE];
    int fd = -1;
    segment_path(writer_folder(writer), header.number, path);
    if (writer_close_segment(writer) != TORC_OK ||
        data_folder_make(writer_folder(writer)) != TORC_OK ||
        check_room(writer, header.number) != TORC_OK || data_file_create(path, &fd) != TORC_OK) {
        return TORC_EIO;
    }
    if (data_folder_is_in_memory(writer_folder(writer))) {
        log_rare(&writer->node->log, LOG_WARNING,
                 "%s (--data-dir) is on a file system in RAM, such as tmpfs: the files take memory "
                 "beside --memory, and a reboot loses them",
                 writer_folder(writer));
    }
    writer->open = (struct open_segment){.fd = fd,
                                         .number = header.number,
                                         .seed = segment_seed(&header),
                                         .stated = SEGMENT_BATCHES_AT};
    writer_enter(writer, follows_failure(writer) || header.number == writer->following.snapshot
                             ? WRITER_TRYING
                             : WRITER_WRITING);
    struct buf bytes = {0};
    segment_header_encode(&header, &bytes);
    const bool is_there = !bytes.failed && append(writer, buf_bytes(&bytes)) == TORC_OK &&
                          writer_sync_segment(writer, false) == TORC_OK &&
                          data_folder_sync(writer_folder(writer)) == TORC_OK;
    buf_deinit(&bytes);
    return is_there ? writer_change_manifest(writer, next) : TORC_EIO;
}

void writer_rely_on_segment(struct writer *writer)
{
    if (follows_failure(writer)) {
        writer_enter(writer, writer->state == WRITER_TRYING ? WRITER_WRITING : WRITER_NO_SEGMENT);
    }
}

/* TORC_ECLOSED: the log has broken, and the file is as it was before. */
static int append_lent(struct writer *writer, const struct disk_batch *batch)
{
    struct open_segment *open = &writer->open;
    const uint64_t size = disk_batch_size(batch);
    int result = take_room(writer, size);
    if (result == TORC_OK) {
        result = loan_write(&writer->node->disk, batch,
                            (struct loan_target){open->fd, open->size, open->seed});
    }
    if (result == TORC_OK) {
        open->size += size;
        writer->draft.file_bytes += size;
    }
    return result;
}

int writer_write_batch(struct writer *writer, struct disk_batch *batch)
{
    struct open_segment *open = &writer->open;
    while (writer->draft.manifest.last < batch->segment) {
        if (begin_segment(writer) != TORC_OK) {
            return TORC_EIO;
        }
    }
    assert(open->fd >= 0 && open->number == batch->segment);
    const bool is_lent = disk_batch_size(batch) > buf_size(&batch->bytes);
    if (!is_lent) {
        batch_seal(buf_head(&batch->bytes), buf_size(&batch->bytes), (enum batch_kind)batch->kind,
                   open->seed, open->size);
    }
    if (batch->kind == BATCH_CLAIM) {
        writer_rely_on_segment(writer);
    }
    const int result =
        is_lent ? append_lent(writer, batch) : append(writer, buf_bytes(&batch->bytes));
    if (result == TORC_OK && open->size >= open->synced + DISK_SYNC_BYTES) {
        return writer_sync_segment(writer, false);
    }
    return result;
}

/* ---- are the files still there? ---- */

/* TORC_ENOTFOUND: the segment is lost, and that is logged. TORC_EIO: the disk does not say. */
static int check_segment(struct writer *writer, uint32_t segment, int fd, uint64_t size)
{
    char path[SEGMENT_PATH_SIZE];
    uint64_t found = 0;
    segment_path(writer_folder(writer), segment, path);
    const int result = data_file_size(path, fd, &found);
    if (result == TORC_EIO || (result == TORC_OK && (found == size || size == SIZE_UNKNOWN))) {
        return result;
    }
    log_error(&writer->node->log,
              "%s was removed or replaced while this node was running. The node writes all its "
              "keys again",
              path);
    /* At the next start an older copy could pass for the whole segment, so it is set aside. A
     * damaged segment stays: the operator was asked to put a sound copy in its place. */
    if (!writer_knows_damage(writer, segment) &&
        segment_retire(writer_folder(writer), segment, true) != TORC_OK && errno != ENOTDIR) {
        log_error(&writer->node->log, "cannot set %s aside: %s", path, strerror(errno));
    }
    writer->unsound = segment > writer->unsound ? segment : writer->unsound;
    writer->draft.file_bytes -= size <= writer->draft.file_bytes ? size : 0;
    writer->draft.loss_count++;
    errno = ENOENT;
    return TORC_ENOTFOUND;
}

int writer_check_open_segment(struct writer *writer)
{
    const struct open_segment *open = &writer->open;
    const int result =
        open->fd < 0 ? TORC_OK : check_segment(writer, open->number, open->fd, open->size);
    if (result == TORC_ENOTFOUND) {
        writer_drop_segment(writer);
    }
    return result;
}

int writer_check_closed_segments(struct writer *writer)
{
    struct closed_segment *all = (struct closed_segment *)(void *)buf_head(&writer->closed);
    const size_t count = buf_size(&writer->closed) / sizeof(*all);
    size_t kept = 0;
    int worst = TORC_OK;
    for (size_t i = 0; i < count; i++) {
        if (all[i].number < writer->draft.manifest.first) {
            continue;
        }
        const int result = check_segment(writer, (uint32_t)all[i].number, -1, all[i].size);
        worst = result != TORC_OK ? result : worst;
        if (result != TORC_ENOTFOUND) {
            all[kept++] = all[i];
        }
    }
    writer->closed.end -= (count - kept) * sizeof(*all);
    return worst;
}

/* The manifest only lists the segments, so writing it again repairs its loss. */
static int check_manifest(struct writer *writer)
{
    const char *state_dir = writer->node->config.state_dir;
    struct manifest found;
    if (!writer->has_written_manifest || writer->draft.manifest.on_epoch == 0 ||
        (manifest_read(state_dir, &found) == TORC_OK &&
         memcmp(&found, &writer->draft.manifest, sizeof(found)) == 0)) {
        return TORC_OK;
    }
    const int result = writer_change_manifest(writer, writer->draft.manifest);
    if (result == TORC_OK) {
        log_error(&writer->node->log,
                  "%s/manifest was removed or replaced while this node was running. The node has "
                  "written it again",
                  state_dir);
    }
    return result;
}

int writer_check_files(struct writer *writer)
{
    const int closed = writer_check_closed_segments(writer);
    if (writer_check_open_segment(writer) != TORC_OK || closed != TORC_OK) {
        return TORC_EIO;
    }
    return check_manifest(writer);
}

/* ---- failures ---- */

void writer_give_segment_up(struct writer *writer)
{
    const struct open_segment open = writer->open;
    const bool is_relied_on = writer->state == WRITER_WRITING;
    if (open.fd < 0) {
        return;
    }
    segment_room_release(&writer->room, open.number);
    const bool is_cut = data_file_truncate(open.fd, open.synced) == TORC_OK;
    writer->draft.file_bytes -= is_cut ? open.size - open.synced : 0;
    writer_drop_segment(writer);
    if (open.number <= writer->draft.manifest.last && is_relied_on) {
        writer->given_up_at = disk_place(open.number, open.synced);
        writer_watch_closed(writer, open.number, is_cut ? open.synced : SIZE_UNKNOWN);
        return;
    }
    writer->stray = open.number;
    if (remove_stray(writer) == TORC_OK) {
        writer->draft.file_bytes -= is_cut ? open.synced : open.size;
    } else if (writer->stray <= writer->draft.manifest.last) {
        writer->stray = 0; /* the manifest still lists the segment, so it stays */
    }
}
