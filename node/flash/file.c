#include "node/flash/file.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/flash/folder.h"
#include "node/flash/key_list.h"
#include "node/os/clock.h"
#include "node/os/data_file.h"
#include "node/os/thread.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifndef BUFFER_SIZE
#define BUFFER_SIZE (256u * 1024) /* a larger record gets a buffer of its own size */
#endif
#define SECTOR_SIZE 512u
#define COPIES_FIRST_MS 20
#define STALLED_MS 200 /* neither writes nor eviction wait for a disk that takes longer */
#define BUFFERED_BYTES_MAX (16 * 1024 * 1024)
#define BACKLOG_SHARE 4 /* see flash_file_has_backlog */
#define BURST_MS 1000   /* unused allowance of the write rate is saved up for so long */

struct flash_buffer {
    struct flash_buffer *next, *previous;
    uint64_t address;
    size_t size, capacity;
    char *data;
    uint64_t since_ms;        /* when it was begun, and then when it was sealed */
    _Atomic unsigned copying; /* threads that still write their record into it */
    enum { BUFFER_OPEN, BUFFER_SEALED, BUFFER_TAKEN } state;
};

static size_t round_up(size_t size, size_t unit)
{
    return (size + unit - 1) / unit * unit;
}

static uint32_t page_of(const struct flash_file *file, uint64_t address)
{
    return (uint32_t)(address >> file->counts.page_shift);
}

static void pin(struct flash_file *file, uint32_t page, int change)
{
    atomic_fetch_add(&file->counts.pages[page], (uint64_t)(change * (int64_t)FLASH_PIN));
}

uint64_t flash_file_seed(const struct flash_file *file, uint64_t address)
{
    return file->pages[page_of(file, address)].seed + address;
}

/* ---- pages; lock held ---- */

static struct space survey(const struct flash_file *file)
{
    const uint64_t now_ms = clock_monotonic_ms();
    struct space space = space_survey(flash_page_size(file));
    for (uint32_t page = 0; page < file->page_count; page++) {
        const uint64_t count = atomic_load(&file->counts.pages[page]);
        space_add_page(&space, count % FLASH_PIN, count == 0,
                       count >= FLASH_PIN || now_ms < file->pages[page].collect_at_ms);
    }
    return space;
}

/* A free page, if more than `spared` are free. Pages take turns, so that the wear is even. */
static uint32_t open_page(struct flash_file *file, unsigned spared)
{
    uint32_t first = FLASH_NO_PAGE;
    for (uint32_t i = 0, found = 0; i < file->page_count; i++) {
        const uint32_t page = (file->next_page + i) % file->page_count;
        if (atomic_load(&file->counts.pages[page]) != 0) {
            continue;
        }
        first = found == 0 ? page : first;
        if (++found > spared) {
            file->next_page = first + 1;
            file->last_seed += UINT64_C(0x9e3779b97f4a7c15);
            file->pages[first] = (struct flash_page){.seed = file->last_seed};
            pin(file, first, 1);
            pthread_cond_signal(&file->has_new_page);
            return first;
        }
    }
    return FLASH_NO_PAGE;
}

/* ---- buffers; lock held ---- */

static void seal(struct flash_file *file, struct flash_head *head)
{
    struct flash_buffer *buffer = head->buffer;
    if (buffer != NULL) {
        const size_t padding = round_up(buffer->size, FLASH_BLOCK_SIZE) - buffer->size;
        memset(buffer->data + buffer->size, 0, padding);
        buffer->size += padding;
        file->pages[head->page].end += (uint32_t)padding;
        file->allowance -= (int64_t)padding;
        buffer->state = BUFFER_SEALED;
        buffer->since_ms = clock_monotonic_ms();
        head->buffer = NULL;
        pthread_cond_signal(&file->has_buffer);
    }
}

static uint64_t write_wait_ms(const struct flash_file *file, uint64_t now_ms)
{
    uint64_t since_ms = now_ms;
    for (const struct flash_buffer *at = file->buffers; at != NULL; at = at->next) {
        since_ms = at->state != BUFFER_OPEN && at->since_ms < since_ms ? at->since_ms : since_ms;
    }
    return now_ms - since_ms;
}

/* See flash_holds_writes. */
static void set_crowded(struct flash_file *file, bool is_crowded)
{
    if (is_crowded != atomic_load(&file->is_crowded)) {
        atomic_store(&file->is_crowded, is_crowded);
        atomic_fetch_add(&file->node->crowded_queues, is_crowded ? 1 : UINT32_MAX);
        if (!is_crowded) {
            workers_retry_held(file->node);
        }
    }
}

/* No buffer is free, or a tick has come. */
static void review_backlog(struct flash_file *file, bool lacks_buffer)
{
    const bool is_stalled = write_wait_ms(file, clock_monotonic_ms()) >= STALLED_MS;
    atomic_store(&file->is_stalled, is_stalled);
    set_crowded(file,
                lacks_buffer && !is_stalled &&
                    node_stored_memory(file->node) > atomic_load(&file->node->ledger.all_max));
}

static void free_buffer(struct flash_file *file, struct flash_buffer *buffer)
{
    LIST_REMOVE(file->buffers, buffer, next, previous);
    file->buffered_bytes -= buffer->capacity;
    ledger_enter(file->node, ACCOUNT_FLASH, -(int64_t)buffer->capacity);
    pin(file, page_of(file, buffer->address), -1);
    free(buffer->data);
    free(buffer);
    set_crowded(file, false);
}

/* The bytes of buffers that may wait for the disk: what a full node can spare. */
static uint64_t backlog_max(const struct flash_file *file)
{
    const int64_t spare = budget_allowance((int64_t)ledger_watermark(file->node, WATERMARK_LIMIT));
    return (uint64_t)(spare < BUFFERED_BYTES_MAX ? spare : BUFFERED_BYTES_MAX);
}

/* Each stream may fill one buffer beside the backlog. The last buffer is for values that cannot be
 * evicted here instead. */
static bool has_buffers(const struct flash_file *file, enum flash_stream stream)
{
    return file->buffered_bytes + (stream == STREAM_PRIMARY ? BUFFER_SIZE : 0) <
           FLASH_STREAMS * BUFFER_SIZE + backlog_max(file);
}

/* Gives the stream an empty buffer for a record of that size. */
static enum append_result begin_buffer(struct flash_file *file, enum flash_stream stream,
                                       size_t size)
{
    struct flash_head *head = &file->heads[stream];
    seal(file, head);
    if (!has_buffers(file, stream)) {
        review_backlog(file, true);
        return APPEND_BUSY;
    }
    if (head->page != FLASH_NO_PAGE && file->pages[head->page].end + size > flash_page_size(file)) {
        pin(file, head->page, -1);
        head->page = FLASH_NO_PAGE;
    }
    if (head->page == FLASH_NO_PAGE) {
        head->page = open_page(file, stream == STREAM_REWRITTEN ? 0 : FLASH_PAGES_FOR_COLLECTOR);
    }
    if (head->page == FLASH_NO_PAGE) {
        return APPEND_REFUSED;
    }
    const size_t left = flash_page_size(file) - file->pages[head->page].end;
    const size_t wanted = size > BUFFER_SIZE ? round_up(size, FLASH_BLOCK_SIZE) : BUFFER_SIZE;
    const size_t capacity = wanted < left ? wanted : left;
    struct flash_buffer *buffer = malloc(sizeof(*buffer));
    char *data = buffer == NULL ? NULL : aligned_alloc(FLASH_BLOCK_SIZE, capacity);
    if (data == NULL) {
        free(buffer);
        return APPEND_BUSY;
    }
    *buffer = (struct flash_buffer){.address = ((uint64_t)head->page << file->counts.page_shift) +
                                               file->pages[head->page].end,
                                    .capacity = capacity,
                                    .data = data,
                                    .since_ms = clock_monotonic_ms()};
    LIST_APPEND(file->buffers, buffer, next, previous);
    file->buffered_bytes += capacity;
    ledger_enter(file->node, ACCOUNT_FLASH, (int64_t)capacity);
    pin(file, head->page, 1);
    head->buffer = buffer;
    return APPENDED;
}

/* A replica's values go first, since it cannot evict them. The collector may overdraw the rate; new
 * values then wait for longer. */
static bool is_within_rate(struct flash_file *file, enum flash_stream stream)
{
    const int64_t rate = (int64_t)stat_read(&file->node->config.flash_write_rate);
    if (rate == 0 || clock_coarse_ms() < atomic_load(&file->hurried_until_ms)) {
        file->allowance = 0;
        return true;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t passed_ms = now_ms - file->allowed_ms;
    const int64_t earned = rate * (int64_t)(passed_ms < BURST_MS ? passed_ms : BURST_MS) / 1000;
    if (file->allowance <= 0 && earned > 0) {
        file->allowance += earned;
        file->allowed_ms = now_ms;
    }
    if (stream == STREAM_COPIED && file->allowance <= 0) {
        file->copies_first_until_ms = now_ms + COPIES_FIRST_MS;
    }
    return stream == STREAM_REWRITTEN ||
           (file->allowance > 0 &&
            (stream == STREAM_COPIED || now_ms >= file->copies_first_until_ms));
}

/* ---- appending ---- */

static enum append_result reserve(struct flash_file *file, enum flash_stream stream, size_t size)
{
    const struct flash_buffer *buffer = file->heads[stream].buffer;
    if (atomic_load(&file->write_error) != 0 || file->stopping) {
        return APPEND_REFUSED;
    }
    if (!is_within_rate(file, stream)) {
        return APPEND_LATER;
    }
    return buffer != NULL && buffer->size + size <= buffer->capacity
               ? APPENDED
               : begin_buffer(file, stream, size);
}

enum append_result flash_file_append(struct flash_file *file, enum flash_stream stream,
                                     const struct record *record, struct stub *stub)
{
    const size_t size = record_size(record->key.size, record->value.size);
    assert(size <= flash_page_size(file));
    pthread_mutex_lock(&file->lock);
    const enum append_result result = reserve(file, stream, size);
    if (result != APPENDED) {
        pthread_mutex_unlock(&file->lock);
        return result;
    }
    struct flash_buffer *buffer = file->heads[stream].buffer;
    char *out = buffer->data + buffer->size;
    *stub = (struct stub){.address = buffer->address + buffer->size,
                          .record_size = (uint32_t)size,
                          .value_size = (uint32_t)record->value.size,
                          .slot = record->slot,
                          .state = STUB_LOADED,
                          .file = file->counts.file};
    buffer->size += size;
    file->pages[file->heads[stream].page].end += (uint32_t)size;
    file->allowance -= (int64_t)size;
    atomic_fetch_add(&buffer->copying, 1);
    pthread_mutex_unlock(&file->lock);

    stub_count(stub, 1);
    record_write(record, flash_file_seed(file, stub->address), out);
    atomic_fetch_sub(&buffer->copying, 1);
    atomic_fetch_add(stream == STREAM_REWRITTEN ? &file->rewritten_bytes : &file->admitted_bytes,
                     size);
    return APPENDED;
}

void flash_file_flush(struct flash_file *file, uint64_t before_ms)
{
    pthread_mutex_lock(&file->lock);
    for (struct flash_head *head = file->heads; head < file->heads + FLASH_STREAMS; head++) {
        if (head->buffer != NULL && head->buffer->since_ms < before_ms) {
            seal(file, head);
        }
    }
    review_backlog(file, atomic_load(&file->is_crowded));
    pthread_mutex_unlock(&file->lock);
}

uint64_t flash_file_write_wait_ms(struct flash_file *file, uint64_t now_ms)
{
    pthread_mutex_lock(&file->lock);
    const uint64_t wait_ms = write_wait_ms(file, now_ms);
    pthread_mutex_unlock(&file->lock);
    /* After a failure, buffers stay for good. */
    return atomic_load(&file->write_error) != 0 ? 0 : wait_ms;
}

bool flash_file_has_backlog(struct flash_file *file)
{
    uint64_t waiting = 0;
    pthread_mutex_lock(&file->lock);
    for (const struct flash_buffer *at = file->buffers; at != NULL; at = at->next) {
        waiting += at->state == BUFFER_OPEN ? 0 : at->capacity;
    }
    pthread_mutex_unlock(&file->lock);
    return waiting > backlog_max(file) / BACKLOG_SHARE && atomic_load(&file->write_error) == 0;
}

/* ---- the writers ---- */

/* NULL: the file stops. Lock held. */
static struct flash_buffer *take_buffer(struct flash_file *file)
{
    while (!file->stopping) {
        for (struct flash_buffer *at = file->buffers; at != NULL; at = at->next) {
            if (at->state == BUFFER_SEALED) {
                at->state = BUFFER_TAKEN;
                return at;
            }
        }
        pthread_cond_wait(&file->has_buffer, &file->lock);
    }
    return NULL;
}

static bool write_buffer(struct flash_file *file, const struct flash_buffer *buffer)
{
    while (atomic_load(&buffer->copying) > 0) {
        nanosleep(&(struct timespec){.tv_nsec = 20000}, NULL);
    }
    const struct bytes data = {buffer->data, buffer->size};
    if (data_file_write(file->fd, buffer->address, data) == TORC_OK) {
        atomic_fetch_add(&file->written_bytes, buffer->size);
        return true;
    }
    int none = 0;
    if (atomic_compare_exchange_strong(&file->write_error, &none, errno)) {
        log_own_event(&file->node->log, LOG_EVENT_NODE, LOG_ERROR,
                      "cannot write to the flash file in %s (--flash-dir): %s. No more values "
                      "move to flash until the node is restarted",
                      file->node->config.flash_dir, strerror(atomic_load(&file->write_error)));
    }
    return false;
}

/* A buffer that could not be written stays, and serves the reads of its records. */
static void *run_writer(void *context)
{
    struct flash_file *file = context;
    thread_set_name("torc-flash-out");
    pthread_mutex_lock(&file->lock);
    for (struct flash_buffer *buffer; (buffer = take_buffer(file)) != NULL;) {
        pthread_mutex_unlock(&file->lock);
        const bool is_written = write_buffer(file, buffer);
        pthread_mutex_lock(&file->lock);
        if (is_written) {
            free_buffer(file, buffer);
        }
    }
    pthread_mutex_unlock(&file->lock);
    return NULL;
}

/* ---- reading ---- */

/* As data_file_read, for aligned blocks. It first touches each page of `out`, because btrfs reads
 * through the page cache if the memory is not resident yet. */
static int read_direct(const struct flash_file *file, uint64_t address, char *out, size_t size)
{
    for (size_t at = 0; at < size; at += FLASH_BLOCK_SIZE) {
        out[at] = 0;
    }
    return data_file_read(file->fd, address, out, size);
}

static bool copy_from_buffer(struct flash_file *file, uint64_t address, size_t size, char *out)
{
    pthread_mutex_lock(&file->lock);
    const struct flash_buffer *at = file->buffers;
    while (at != NULL && (address < at->address || address + size > at->address + at->size)) {
        at = at->next;
    }
    if (at != NULL) {
        memcpy(out, at->data + (address - at->address), size);
    }
    pthread_mutex_unlock(&file->lock);
    return at != NULL;
}

char *flash_file_read(struct flash_file *file, uint64_t address, size_t size, const char **data)
{
    const size_t before = address % file->alignment;
    const size_t span = round_up(before + size, file->alignment);
    char *block =
        malloc(span + file->alignment); /* aligned_alloc would bypass the thread's cache */
    if (block == NULL) {
        log_error(&file->node->log, "out of memory to read from flash: stopping");
        abort(); /* a failure would cost keys, though the disk is well */
    }
    char *aligned = block + (round_up((uintptr_t)block, file->alignment) - (uintptr_t)block);
    *data = aligned + before;
    if (copy_from_buffer(file, address, size, aligned + before)) {
        return block;
    }
    atomic_fetch_add(&file->read_bytes, span);
    if (read_direct(file, address - before, aligned, span) != TORC_OK) {
        const int error = errno;
        free(block);
        errno = error;
        return NULL;
    }
    return block;
}

/* ---- for the collector ---- */

struct space flash_file_survey(struct flash_file *file)
{
    pthread_mutex_lock(&file->lock);
    const struct space space = survey(file);
    if (space_wants_collection(&space)) {
        pthread_cond_signal(&file->has_new_page);
    }
    pthread_mutex_unlock(&file->lock);
    return space;
}

uint32_t flash_file_await_garbage(struct flash_file *file, size_t *size)
{
    uint32_t page = FLASH_NO_PAGE;
    pthread_mutex_lock(&file->lock);
    while (!file->stopping && page == FLASH_NO_PAGE) {
        const struct space space = survey(file);
        if (space_wants_collection(&space) && atomic_load(&file->write_error) == 0) {
            page = space.emptiest;
            *size = file->pages[page].end;
            pin(file, page, 1);
        } else {
            pthread_cond_wait(&file->has_new_page, &file->lock);
        }
    }
    pthread_mutex_unlock(&file->lock);
    return page;
}

void flash_file_end_collection(struct flash_file *file, uint32_t page, uint64_t pause_ms)
{
    pthread_mutex_lock(&file->lock);
    file->pages[page].collect_at_ms = clock_monotonic_ms() + pause_ms;
    pin(file, page, -1);
    pthread_mutex_unlock(&file->lock);
}

/* ---- opening and closing ---- */

static uint64_t size_of_pages(const struct flash_file *file)
{
    return file->page_count * flash_page_size(file);
}

static void remove_file(const struct flash_file *file, const char *path)
{
    if (data_file_remove(path) != TORC_OK) {
        log_warning(&file->node->log, "cannot delete %s: %s", path, strerror(errno));
    }
}

/* Finds out whether the disk can read single sectors of 512 bytes. The block at that address must
 * have been written: the kernel answers a read of unwritten space by itself, whatever its
 * alignment.
 *
 * A read that succeeds may have ignored O_DIRECT. btrfs reads less than a block through the page
 * cache, and ext4 with data=journal reads everything that way. */
static void probe_reads(struct flash_file *file, uint64_t address)
{
    alignas(FLASH_BLOCK_SIZE) char block[FLASH_BLOCK_SIZE];
    file->alignment = FLASH_BLOCK_SIZE;
    if (read_direct(file, address + SECTOR_SIZE, block + SECTOR_SIZE, SECTOR_SIZE) != TORC_OK) {
        return;
    }
    if (!file->is_direct || !data_file_is_cached(file->fd, address)) {
        file->alignment = SECTOR_SIZE;
        return;
    }
    data_file_uncache(file->fd);
    if (read_direct(file, address, block, sizeof(block)) == TORC_OK &&
        data_file_is_cached(file->fd, address)) {
        file->is_direct = false;
    }
}

/* For a file without records. */
static int find_alignment(struct flash_file *file)
{
    alignas(FLASH_BLOCK_SIZE) char block[FLASH_BLOCK_SIZE];
    memset(block, 0xff, sizeof(block)); /* a file system may store zeros as a hole */
    const int written = data_file_write(file->fd, 0, (struct bytes){block, sizeof(block)});
    if (written != TORC_OK && errno == EINVAL) {
        log_error(&file->node->log,
                  "the disk of %s (--flash-dir) cannot write blocks of %u bytes: use a disk whose "
                  "sectors are no larger than that",
                  file->node->config.flash_dir, FLASH_BLOCK_SIZE);
        return written;
    }
    /* Other errors are those of a bad disk, which the writers and the readers report. */
    file->alignment = FLASH_BLOCK_SIZE;
    if (written == TORC_OK) {
        probe_reads(file, 0);
    }
    return TORC_OK;
}

static int fail_to_create(const struct flash_file *file)
{
    log_error(&file->node->log, "cannot create %s (--flash-dir): %s", file->path, strerror(errno));
    return TORC_EIO;
}

static int open_and_lock(struct flash_file *file)
{
    struct log *log = &file->node->log;
    const char *folder = file->node->config.flash_dir;
    snprintf(file->path, PATH_MAX, "%s/" FLASH_FILE_NAME, folder);
    snprintf(file->list_path, PATH_MAX, "%s/" KEY_LIST_NAME, folder);
    int result = data_folder_make(folder);
    if (result == TORC_OK) {
        result = data_file_open_locked(file->path, &file->fd, &file->is_direct);
    }
    if (result == TORC_EEXIST) {
        log_error(log, "another node uses %s (--flash-dir): give each node its own folder", folder);
        return result;
    }
    if (result != TORC_OK) {
        return fail_to_create(file);
    }
    file->is_in_memory = data_folder_is_in_memory(folder);
    return TORC_OK;
}

static void warn_of_memory(const struct flash_file *file)
{
    struct log *log = &file->node->log;
    const char *folder = file->node->config.flash_dir;
    if (file->is_in_memory) {
        log_warning(log,
                    "%s (--flash-dir) is on a file system in RAM, such as tmpfs: the file takes "
                    "%llu MiB of memory beside --memory. Use a folder on a disk",
                    folder, (unsigned long long)(size_of_pages(file) >> 20));
    } else if (!file->is_direct) {
        log_warning(log,
                    "the file system of %s (--flash-dir) refuses or ignores O_DIRECT: the kernel's "
                    "cache of the file may take up to %llu MiB of memory beside --memory. Use XFS, "
                    "or ext4 without data=journal",
                    folder, (unsigned long long)(size_of_pages(file) >> 20));
    }
}

static int make_empty(struct flash_file *file)
{
    const char *folder = file->node->config.flash_dir;
    const uint64_t size = size_of_pages(file);
    remove_file(file, file->list_path);
    if (data_file_truncate(file->fd, 0) != TORC_OK) {
        return fail_to_create(file);
    }
    if (data_folder_room(folder) < size) {
        data_folder_reclaim(folder); /* the space of the previous file may not be free yet */
    }
    const uint64_t free = data_folder_room(folder);
    if (flash_folder_check_room(&file->node->config, &file->node->log, free) != TORC_OK) {
        return TORC_EIO;
    }
    /* Space that is allocated now cannot run out later. Not all file systems can do that. */
    if ((data_file_allocate(file->fd, 0, size) != TORC_OK && errno != EOPNOTSUPP) ||
        data_file_truncate(file->fd, size) != TORC_OK) {
        return fail_to_create(file);
    }
    return find_alignment(file);
}

int flash_file_open(struct flash_file *file, struct node *node)
{
    file->node = node;
    file->fd = -1;
    pthread_mutex_init(&file->lock, NULL);
    pthread_cond_init(&file->has_buffer, NULL);
    pthread_cond_init(&file->has_new_page, NULL);
    for (size_t i = 0; i < FLASH_STREAMS; i++) {
        file->heads[i].page = FLASH_NO_PAGE;
    }
    file->last_seed = clock_wall_us(); /* the disk may still have the records of an earlier run */
    file->counts.page_shift = space_page_shift(node->config.flash_size);
    file->page_count = (uint32_t)(node->config.flash_size >> file->counts.page_shift);
    file->pages = calloc(file->page_count, sizeof(*file->pages));
    file->counts.pages = calloc(file->page_count, sizeof(*file->counts.pages));
    if (file->pages == NULL || file->counts.pages == NULL || !stub_counts_register(&file->counts)) {
        free((void *)file->counts.pages);
        file->counts.pages = NULL;
        return TORC_ENOMEM;
    }
    return open_and_lock(file);
}

bool flash_file_has_mark(const struct flash_file *file, uint64_t mark)
{
    alignas(FLASH_BLOCK_SIZE) char block[FLASH_BLOCK_SIZE];
    return read_direct(file, size_of_pages(file), block, sizeof(block)) == TORC_OK &&
           memcmp(block, &mark, sizeof(mark)) == 0;
}

int flash_file_take_over(struct flash_file *file)
{
    probe_reads(file, size_of_pages(file));
    remove_file(file, file->list_path);
    const int result = data_file_truncate(file->fd, size_of_pages(file));
    return result == TORC_OK ? data_file_sync(file->fd) : result;
}

int flash_file_start(struct flash_file *file, bool is_taken_over)
{
    const int result = is_taken_over ? TORC_OK : make_empty(file);
    if (result == TORC_OK) {
        warn_of_memory(file);
    }
    for (; result == TORC_OK && file->writer_count < FLASH_WRITERS; file->writer_count++) {
        if (pthread_create(&file->writers[file->writer_count], NULL, run_writer, file) != 0) {
            return TORC_ENOMEM;
        }
    }
    return result;
}

void flash_file_stop(struct flash_file *file)
{
    pthread_mutex_lock(&file->lock);
    file->stopping = true;
    pthread_cond_broadcast(&file->has_buffer);
    pthread_cond_broadcast(&file->has_new_page);
    pthread_mutex_unlock(&file->lock);
    for (; file->writer_count > 0; file->writer_count--) {
        pthread_join(file->writers[file->writer_count - 1], NULL);
    }
}

int flash_file_mark(struct flash_file *file, uint64_t mark)
{
    assert(file->writer_count == 0);
    flash_file_flush(file, UINT64_MAX);
    for (const struct flash_buffer *at = file->buffers; at != NULL; at = at->next) {
        if (data_file_write(file->fd, at->address, (struct bytes){at->data, at->size}) != TORC_OK) {
            return TORC_EIO;
        }
    }
    if (data_file_sync(file->fd) != TORC_OK) {
        return TORC_EIO;
    }
    alignas(FLASH_BLOCK_SIZE) char block[FLASH_BLOCK_SIZE];
    memset(block, 0xff, sizeof(block));
    memcpy(block, &mark, sizeof(mark));
    return data_file_write(file->fd, size_of_pages(file), (struct bytes){block, sizeof(block)});
}

void flash_file_close(struct flash_file *file)
{
    while (file->buffers != NULL) {
        free_buffer(file, file->buffers);
    }
    if (file->fd >= 0) {
        if (!file->is_kept) {
            remove_file(file, file->list_path);
            remove_file(file, file->path);
        }
        data_file_close(file->fd);
    }
    if (file->counts.pages != NULL) {
        stub_counts_unregister(&file->counts);
    }
    free((void *)file->counts.pages);
    free(file->pages);
    pthread_cond_destroy(&file->has_new_page);
    pthread_cond_destroy(&file->has_buffer);
    pthread_mutex_destroy(&file->lock);
}
