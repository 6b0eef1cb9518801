#include "node/disk/writer.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/disk/checkpoint.h"
#include "node/os/clock.h"
#include "node/os/data_file.h"
#include "node/os/thread.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#ifndef DISK_SYNC_BYTES
#define DISK_SYNC_BYTES                                                                            \
    (4u * 1024 * 1024) /* at most so much is unsynced, so each sync is short                       \
                        */
#endif
#ifndef DISK_ROOM_KEPT
#define DISK_ROOM_KEPT (8u * 1024 * 1024) /* for the node's votes and settings */
#endif
#define ROOM_LOOK_BYTES (DISK_ROOM_KEPT / 8)
#define READ_BACK_BYTES (DISK_SYNC_BYTES / 4) /* between two looks at the queue */
#define MARK_PERIOD_MS 100 /* while every write is synced: a mark is one more block to write */

/* The segment that is being written. */
struct open_segment {
    int fd; /* -1 = none */
    uint32_t number;
    uint64_t seed;
    uint64_t size, synced, marked; /* bytes */
    uint64_t uncached, room_until; /* sizes at which that was done, and is due */
    uint64_t marked_ms;
    unsigned mark_count;
    bool is_attempt; /* it follows a failure, and nothing relies on it yet */
};

/* A listed segment that is no longer written, and that the writer expects to find in the folder. */
struct closed_segment {
    uint64_t number;
    uint64_t size; /* SIZE_UNKNOWN after a write error */
};
#define SIZE_UNKNOWN UINT64_MAX

struct read_back {
    uint32_t keep_from; /* the order that it is for; 0 = none is under way */
    uint32_t segment;   /* that is being read */
    uint64_t end;       /* place */
    struct folder_source files;
    struct segment_reader reader;
};

struct disk_files {
    /* control thread */
    pthread_t thread;
    bool is_started;

    /* disk.mutex */
    struct disk_orders orders;
    bool wants_sync, wants_stop;
    struct disk_report report;

    /* the writer */
    struct node *node;
    struct disk_orders following;
    struct disk_report state;
    struct open_segment open;
    struct buf closed; /* of struct closed_segment, the oldest first */
    bool has_written_manifest;
    struct read_back read_back;
    uint32_t oldest;  /* segment that may still be in the folder */
    uint32_t unsound; /* one that has failed when it was read back; 0 = none */
    uint32_t stray;   /* one that was given up, and could not be removed yet; 0 = none */
    bool has_failed;  /* and no later segment is relied on yet */
};

static const char *folder_of(const struct disk_files *files)
{
    return files->node->config.data_dir;
}

static int change_manifest(struct disk_files *files, struct manifest next)
{
    if (files->open.fd >= 0) {
        next.synced = disk_place(files->open.number, files->open.synced);
    }
    const int result = manifest_write(&files->node->config, &next);
    if (result == TORC_OK) {
        files->state.manifest = next;
        files->has_written_manifest = true;
    }
    return result;
}

static bool is_known_damaged(const struct disk_files *files, uint32_t segment)
{
    return segment >= files->following.damaged_first && segment <= files->following.damaged_last;
}

static void watch_closed(struct disk_files *files, uint32_t segment, uint64_t size)
{
    buf_append(&files->closed, &(struct closed_segment){segment, size},
               sizeof(struct closed_segment));
}

/* ---- the open segment ---- */

static int write_mark(struct open_segment *open, uint64_t now_ms)
{
    char mark[SEGMENT_MARK_SIZE];
    const uint64_t at = segment_mark_encode(open->seed, open->synced, open->mark_count++, mark);
    open->marked = open->synced;
    open->marked_ms = now_ms;
    return data_file_write(open->fd, at, (struct bytes){mark, sizeof(mark)});
}

/* The mark follows the sync, and becomes durable with the next one. */
static int sync_segment(struct disk_files *files, bool must_mark)
{
    struct open_segment *open = &files->open;
    if (open->fd < 0) {
        return TORC_OK;
    }
    const uint64_t began_us = clock_monotonic_us();
    if (open->synced < open->size) {
        if (data_file_sync(open->fd) != TORC_OK) {
            return TORC_EIO;
        }
        open->synced = open->size;
        files->state.sync_count++;
        files->state.sync_us += clock_monotonic_us() - began_us;
    }
    if (open->synced >= open->uncached + DISK_SYNC_BYTES) {
        data_file_uncache(open->fd);
        open->uncached = open->synced;
    }
    const bool is_due = must_mark || began_us / 1000 >= open->marked_ms + MARK_PERIOD_MS;
    return is_due && open->marked < open->synced ? write_mark(open, began_us / 1000) : TORC_OK;
}

static void drop_segment(struct disk_files *files)
{
    if (files->open.fd >= 0) {
        data_file_close(files->open.fd);
    }
    files->open = (struct open_segment){.fd = -1};
}

static int close_segment(struct disk_files *files)
{
    if (files->open.fd >= 0 &&
        (sync_segment(files, true) != TORC_OK || data_file_sync(files->open.fd) != TORC_OK)) {
        return TORC_EIO;
    }
    if (files->open.fd >= 0) {
        watch_closed(files, files->open.number, files->open.size);
    }
    drop_segment(files);
    return TORC_OK;
}

static int check_room(const struct disk_files *files, uint64_t size)
{
    if (data_folder_room(folder_of(files)) < DISK_ROOM_KEPT + size) {
        errno = ENOSPC;
        return TORC_EIO;
    }
    return TORC_OK;
}

static int append(struct disk_files *files, struct bytes bytes)
{
    struct open_segment *open = &files->open;
    if (open->size + bytes.size > open->room_until) {
        if (check_room(files, bytes.size) != TORC_OK) {
            return TORC_EIO;
        }
        open->room_until = open->size + bytes.size + ROOM_LOOK_BYTES;
    }
    const int result = data_file_write(open->fd, open->size, bytes);
    open->size += bytes.size;
    files->state.file_bytes += bytes.size;
    files->state.written_bytes += bytes.size;
    return result;
}

/* A manifest that has failed may be on the disk all the same, so it is written in any case. */
static int remove_stray(struct disk_files *files)
{
    struct manifest next = files->state.manifest;
    next.last = files->stray - 1;
    next.synced = disk_place(files->stray, 0); /* a power cut may bring the file back */
    if (change_manifest(files, next) != TORC_OK ||
        segment_retire(folder_of(files), files->stray, false) != TORC_OK) {
        return TORC_EIO;
    }
    files->stray = 0;
    return TORC_OK;
}

static int begin_segment(struct disk_files *files)
{
    if (files->stray != 0 && remove_stray(files) != TORC_OK) {
        return TORC_EIO;
    }
    struct manifest next = files->state.manifest;
    const struct segment_header header = {files->following.cluster_id, files->node->id,
                                          next.on_epoch, ++next.last};
    char path[SEGMENT_PATH_SIZE];
    int fd = -1;
    segment_path(folder_of(files), header.number, path);
    /* After a failure all is written again, so a disk that is still full is not filled once more.
     */
    if (close_segment(files) != TORC_OK || data_folder_make(folder_of(files)) != TORC_OK ||
        check_room(files, files->has_failed ? node_memory(files->node) : 0) != TORC_OK ||
        data_file_create(path, &fd) != TORC_OK) {
        return TORC_EIO;
    }
    files->open = (struct open_segment){.fd = fd,
                                        .number = header.number,
                                        .seed = segment_seed(&header),
                                        .marked = SEGMENT_BATCHES_AT,
                                        .is_attempt = files->has_failed};
    struct buf bytes = {0};
    segment_header_encode(&header, &bytes);
    const bool is_there = !bytes.failed && append(files, buf_bytes(&bytes)) == TORC_OK &&
                          sync_segment(files, false) == TORC_OK &&
                          data_folder_sync(folder_of(files)) == TORC_OK;
    buf_deinit(&bytes);
    return is_there ? change_manifest(files, next) : TORC_EIO;
}

static void rely_on_segment(struct disk_files *files)
{
    files->open.is_attempt = files->has_failed = false;
}

static int write_batch(struct disk_files *files, struct disk_batch *batch)
{
    struct open_segment *open = &files->open;
    while (files->state.manifest.last < batch->segment) {
        if (begin_segment(files) != TORC_OK) {
            return TORC_EIO;
        }
    }
    assert(open->fd >= 0 && open->number == batch->segment);
    batch_seal(buf_head(&batch->bytes), buf_size(&batch->bytes), (enum batch_kind)batch->kind,
               open->seed, open->size);
    if (batch->kind == BATCH_CLAIM) {
        rely_on_segment(files);
    }
    const int result = append(files, buf_bytes(&batch->bytes));
    return result == TORC_OK && open->size >= open->synced + DISK_SYNC_BYTES
               ? sync_segment(files, false)
               : result;
}

/* ---- are the files still there? ---- */

/* TORC_ENOTFOUND: the segment is lost, and that is logged. TORC_EIO: the disk does not say. */
static int check_segment(struct disk_files *files, uint32_t segment, int fd, uint64_t size)
{
    char path[SEGMENT_PATH_SIZE];
    uint64_t found = 0;
    segment_path(folder_of(files), segment, path);
    const int result = data_file_size(path, fd, &found);
    if (result == TORC_EIO || (result == TORC_OK && (found == size || size == SIZE_UNKNOWN))) {
        return result;
    }
    log_error(&files->node->log,
              "%s was removed or replaced while this node was running. The node writes all its "
              "keys again",
              path);
    /* At the next start an older copy could pass for the whole segment, so it is set aside. A
     * damaged segment stays: the operator was asked to put a sound copy in its place. */
    if (!is_known_damaged(files, segment) &&
        segment_retire(folder_of(files), segment, true) != TORC_OK && errno != ENOTDIR) {
        log_error(&files->node->log, "cannot set %s aside: %s", path, strerror(errno));
    }
    files->unsound = segment > files->unsound ? segment : files->unsound;
    files->state.file_bytes -= size <= files->state.file_bytes ? size : 0;
    files->state.loss_count++;
    errno = ENOENT;
    return TORC_ENOTFOUND;
}

static int check_open_segment(struct disk_files *files)
{
    const struct open_segment *open = &files->open;
    const int result =
        open->fd < 0 ? TORC_OK : check_segment(files, open->number, open->fd, open->size);
    if (result == TORC_ENOTFOUND) {
        drop_segment(files);
    }
    return result;
}

/* Each lost segment is reported once, and is not watched after that. */
static int check_closed_segments(struct disk_files *files)
{
    struct closed_segment *all = (struct closed_segment *)(void *)buf_head(&files->closed);
    const size_t count = buf_size(&files->closed) / sizeof(*all);
    size_t kept = 0;
    int worst = TORC_OK;
    for (size_t i = 0; i < count; i++) {
        if (all[i].number < files->state.manifest.first) {
            continue;
        }
        const int result = check_segment(files, (uint32_t)all[i].number, -1, all[i].size);
        worst = result != TORC_OK ? result : worst;
        if (result != TORC_ENOTFOUND) {
            all[kept++] = all[i];
        }
    }
    files->closed.end -= (count - kept) * sizeof(*all);
    return worst;
}

/* The manifest only lists the segments, so writing it again repairs its loss. */
static int check_manifest(struct disk_files *files)
{
    const char *state_dir = files->node->config.state_dir;
    struct manifest found;
    if (!files->has_written_manifest || files->state.manifest.on_epoch == 0 ||
        (manifest_read(state_dir, &found) == TORC_OK &&
         memcmp(&found, &files->state.manifest, sizeof(found)) == 0)) {
        return TORC_OK;
    }
    const int result = change_manifest(files, files->state.manifest);
    if (result == TORC_OK) {
        log_error(&files->node->log,
                  "%s/manifest was removed or replaced while this node was running. The node has "
                  "written it again",
                  state_dir);
    }
    return result;
}

static int check_files(struct disk_files *files)
{
    const int closed = check_closed_segments(files);
    return check_open_segment(files) == TORC_OK && closed == TORC_OK ? check_manifest(files)
                                                                     : TORC_EIO;
}

/* ---- failures ---- */

/* Gives the room back that nobody relies on. */
static void give_segment_up(struct disk_files *files)
{
    const struct open_segment open = files->open;
    if (open.fd < 0) {
        return;
    }
    const bool is_cut = data_file_truncate(open.fd, open.synced) == TORC_OK;
    files->state.file_bytes -= is_cut ? open.size - open.synced : 0;
    drop_segment(files);
    if (open.number <= files->state.manifest.last && !open.is_attempt) {
        watch_closed(files, open.number, is_cut ? open.synced : SIZE_UNKNOWN);
        return;
    }
    files->stray = open.number;
    if (remove_stray(files) == TORC_OK) {
        files->state.file_bytes -= is_cut ? open.synced : open.size;
    } else if (files->stray <= files->state.manifest.last) {
        files->stray = 0; /* it stays, as any other */
    }
}

static void fail(struct disk_files *files)
{
    struct disk *disk = &files->node->disk;
    files->state.error = errno != 0 ? errno : EIO;
    files->state.error_count++;
    spin_lock(&disk->lock);
    disk_log_break(disk->log);
    disk_unlock(disk);
    give_segment_up(files);
    files->has_failed = true;
    files->read_back.keep_from = 0;
}

/* ---- the queue ---- */

static void wake_workers(struct node *node, uint64_t bits)
{
    for (unsigned i = 0; i < node->worker_count && !atomic_load(&node->stopping); i++) {
        if ((bits >> i & 1) != 0) {
            worker_wake(node->workers[i]);
        }
    }
}

static void acknowledge(struct disk_files *files)
{
    struct disk *disk = &files->node->disk;
    spin_lock(&disk->lock);
    const bool grows =
        disk_gates(disk) && !disk->withholds && !disk_has_synced(disk, files->state.synced);
    if (grows) {
        atomic_store(&disk->stream->acked, files->state.synced);
        atomic_fetch_add(&disk->stream->heard, 1);
    }
    spin_unlock(&disk->lock);
    wake_workers(files->node, grows ? atomic_exchange(&disk->stream->waiting, 0) : 0);
}

static int write_queue(struct disk_files *files, bool wants_sync)
{
    struct disk *disk = &files->node->disk;
    spin_lock(&disk->lock);
    struct disk_batch *batch = disk_log_take(disk->log);
    const uint64_t position = disk->taken = disk->log->position;
    const uint32_t era = disk->log->is_broken ? 0 : disk->log->era;
    spin_unlock(&disk->lock);
    /* A write would make a segment that was cut short as long as expected, and hide the loss. */
    int result = batch == NULL ? TORC_OK : check_open_segment(files);
    if (result == TORC_ENOTFOUND) {
        (void)check_closed_segments(files); /* so that one failure covers all that is lost */
    }
    int error = errno;
    bool was_crowded = false;
    while (batch != NULL) {
        struct disk_batch *next = batch->next;
        if (result == TORC_OK) {
            result = write_batch(files, batch);
            error = errno;
        }
        spin_lock(&disk->lock);
        was_crowded = was_crowded || disk->log->queued >= CHECKPOINT_QUEUE_BYTES;
        batch = disk_log_give_back(disk->log, batch);
        disk_unlock(disk);
        disk_batch_destroy(batch);
        batch = next;
    }
    errno = error;
    wake_workers(files->node, was_crowded ? UINT64_MAX : 0);
    if (result != TORC_OK || !(wants_sync || disk_gates(disk))) {
        return result;
    }
    result = sync_segment(files, wants_sync) == TORC_OK ? check_files(files) : TORC_EIO;
    if (result == TORC_OK && era != 0) {
        files->state.synced = position;
        files->state.synced_era = era;
        acknowledge(files);
    }
    return result;
}

/* ---- orders ---- */

static int keep_promise(struct disk_files *files)
{
    const struct disk_promise *promise = &files->following.promise;
    struct disk *disk = &files->node->disk;
    struct manifest next = files->state.manifest;
    if (promise->number == files->state.promise) {
        return TORC_OK;
    }
    files->state.promise =
        promise->number; /* it came with an order to sync, so it is now or never */
    if (promise->era != 0 &&
        (promise->era != files->state.synced_era || files->state.synced < promise->position)) {
        return TORC_OK;
    }
    next.whole = promise->whole;
    if (promise->era != 0) {
        rely_on_segment(files);
    }
    if ((next.whole != files->state.manifest.whole || next.whole == WHOLE_BY_STOP) &&
        change_manifest(files, next) != TORC_OK) {
        return TORC_EIO;
    }
    spin_lock(&disk->lock);
    disk->withholds = disk->withholds && !(promise->releases && disk->log->era == promise->era);
    disk_unlock(disk);
    acknowledge(files);
    return TORC_OK;
}

/* Those that the manifest no longer lists. */
static int retire_segments(struct disk_files *files)
{
    for (; files->oldest < files->state.manifest.first; files->oldest++) {
        const uint32_t segment = files->oldest;
        const uint64_t size = segment_size(folder_of(files), segment);
        if (segment_retire(folder_of(files), segment, is_known_damaged(files, segment)) !=
            TORC_OK) {
            return TORC_EIO;
        }
        files->state.file_bytes -= size < files->state.file_bytes ? size : files->state.file_bytes;
    }
    return TORC_OK;
}

static int follow_on_epoch(struct disk_files *files)
{
    const struct manifest *now = &files->state.manifest;
    if (files->following.on_epoch == now->on_epoch) {
        return TORC_OK;
    }
    drop_segment(files);
    files->read_back.keep_from = 0;
    files->has_failed = false;
    return change_manifest(files, (struct manifest){.on_epoch = files->following.on_epoch,
                                                    .first = now->last + 1,
                                                    .last = now->last});
}

/* True: all is read. */
static bool read_on(struct read_back *back, int *result)
{
    for (uint64_t read = 0; *result == TORC_OK && read < READ_BACK_BYTES;) {
        struct read_batch batch;
        if (disk_place(back->segment, back->reader.offset) >= back->end) {
            return true;
        }
        *result = segment_reader_next(&back->reader, &batch);
        read += BATCH_HEADER_SIZE + batch.content.size;
        if (*result == TORC_OK && batch.kind == 0) {
            *result =
                back->segment == disk_place_segment(back->end)
                    ? TORC_ECORRUPT
                    : segment_reader_open(&back->reader, &back->files.source, ++back->segment);
        }
    }
    return false;
}

static void end_read_back(struct read_back *back)
{
    segment_reader_deinit(&back->reader);
    folder_source_deinit(&back->files);
    back->keep_from = 0;
}

/* An old generation goes only when the disk has shown that it has the new one. */
static int read_back(struct disk_files *files)
{
    struct read_back *back = &files->read_back;
    struct manifest next = files->state.manifest;
    const uint32_t keep_from = files->following.keep_from;
    int result = TORC_OK;
    if (back->keep_from == 0) {
        if (keep_from <= next.first || keep_from <= files->unsound || files->open.fd < 0) {
            end_read_back(back);
            return TORC_OK;
        }
        back->keep_from = back->segment = keep_from;
        back->end = disk_place(files->open.number, files->open.synced);
        result = segment_reader_open(&back->reader, &back->files.source, keep_from);
    }
    if (read_on(back, &result)) {
        next.first = back->keep_from;
        end_read_back(back);
        return change_manifest(files, next);
    }
    if (segment_error_is_damage(result)) {
        char path[SEGMENT_PATH_SIZE];
        segment_path(folder_of(files), back->segment, path);
        log_error(&files->node->log, "%s %s, although this node has written it: check the disk",
                  path, segment_error_text(result));
        files->unsound = back->segment;
    }
    errno = result == TORC_ENOMEM ? ENOMEM : EIO;
    return result;
}

/* ---- the thread ---- */

static void *run(void *context)
{
    struct disk_files *files = context;
    struct disk *disk = &files->node->disk;
    thread_set_name("torc-writer");
    for (bool stops = false; !stops;) {
        pthread_mutex_lock(&disk->mutex);
        files->report = files->state;
        while (!disk->is_kicked && files->read_back.keep_from == 0) {
            files->report.is_idle = true;
            pthread_cond_wait(&disk->kicked, &disk->mutex);
        }
        const bool is_ordered = files->wants_sync;
        files->following = files->orders;
        stops = files->wants_stop;
        disk->is_kicked = files->wants_sync = files->report.is_idle = false;
        files->report.busy_since_ms = clock_monotonic_ms();
        pthread_mutex_unlock(&disk->mutex);
        if (follow_on_epoch(files) != TORC_OK || write_queue(files, is_ordered) != TORC_OK ||
            keep_promise(files) != TORC_OK || (!stops && read_back(files) != TORC_OK) ||
            retire_segments(files) != TORC_OK || (stops && close_segment(files) != TORC_OK)) {
            files->state.promise = files->following.promise.number;
            fail(files);
        }
        files->state.followed = files->following.number;
    }
    pthread_mutex_lock(&disk->mutex);
    files->report = files->state;
    pthread_mutex_unlock(&disk->mutex);
    return NULL;
}

void writer_order(struct node *node, struct disk_orders *orders)
{
    struct disk *disk = &node->disk;
    struct disk_files *files = disk->files;
    orders->number++;
    pthread_mutex_lock(&disk->mutex);
    files->orders = *orders;
    files->wants_sync = true;
    pthread_mutex_unlock(&disk->mutex);
    disk_kick(disk);
    if (!files->is_started) {
        files->is_started = pthread_create(&files->thread, NULL, run, files) == 0;
    }
}

struct disk_report writer_report(struct node *node)
{
    struct disk *disk = &node->disk;
    pthread_mutex_lock(&disk->mutex);
    struct disk_report report = disk->files->report;
    report.is_idle = report.is_idle && !disk->is_kicked;
    pthread_mutex_unlock(&disk->mutex);
    return report;
}

void writer_stop(struct node *node)
{
    struct disk_files *files = node->disk.files;
    if (files->is_started) {
        pthread_mutex_lock(&node->disk.mutex);
        files->wants_sync = files->wants_stop = true;
        pthread_mutex_unlock(&node->disk.mutex);
        disk_kick(&node->disk);
        pthread_join(files->thread, NULL);
        files->is_started = false;
    }
}

/* ---- life ---- */

int disk_create(struct node *node)
{
    struct disk *disk = &node->disk;
    pthread_mutex_init(&disk->mutex, NULL);
    pthread_cond_init(&disk->kicked, NULL);
    disk->stream = replica_stream_create(PEER_NONE, 0, 0, NULL);
    disk->log = calloc(1, sizeof(*disk->log));
    disk->checkpoints = calloc(node->config.threads, sizeof(*disk->checkpoints));
    disk->files = calloc(1, sizeof(*disk->files));
    if (disk->files != NULL) {
        disk->files->node = node;
        disk->files->open.fd = -1;
        folder_source_init(&disk->files->read_back.files, node->config.data_dir);
    }
    if (disk->stream == NULL || disk->log == NULL || disk->checkpoints == NULL ||
        disk->files == NULL) {
        return TORC_ENOMEM;
    }
    atomic_store(&disk->stream->acked, UINT64_MAX);
    return TORC_OK;
}

int disk_open(struct node *node)
{
    struct disk_files *files = node->disk.files;
    const int result = folder_examine(&node->config, &node->id, &node->log, &files->state.manifest,
                                      &files->oldest);
    for (uint32_t segment = files->oldest;
         result == TORC_OK && segment <= files->state.manifest.last; segment++) {
        const uint64_t size = segment_size(folder_of(files), segment);
        files->state.file_bytes += size;
        if (size > 0) {
            watch_closed(files, segment, size);
        }
    }
    files->report = files->state;
    files->report.is_idle = true;
    return result;
}

void disk_destroy(struct node *node)
{
    struct disk *disk = &node->disk;
    if (disk->files != NULL) {
        writer_stop(node);
        drop_segment(disk->files);
        end_read_back(&disk->files->read_back);
        buf_deinit(&disk->files->closed);
    }
    if (disk->log != NULL) {
        disk_log_deinit(disk->log);
    }
    replica_stream_destroy(disk->stream);
    free(disk->log);
    free(disk->checkpoints);
    free(disk->files);
}
