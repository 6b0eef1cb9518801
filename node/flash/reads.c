#include "node/flash/reads.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/thread.h"

#include <assert.h>
#include <errno.h>
#include <stddef.h>
#include <stdlib.h>

#ifndef TAKEN_BYTES_MIN
#define TAKEN_BYTES_MIN (512u * 1024) /* also a tiny --memory keeps the disk busy */
#endif

static struct flash_read **bucket_of(struct flash_reads *reads, uint64_t address)
{
    return &reads->shared[address * UINT64_C(0x9e3779b97f4a7c15) >> 32 & (READS_BUCKETS - 1)];
}

/* ---- the readers ---- */

/* Results wait for their workers in memory, so their sum is bounded. While the node is too large,
 * it reads one value at a time, or values would come in faster than they move out. Lock held. */
static bool may_take(const struct flash_reads *reads)
{
    const struct node *node = reads->file->node;
    const int64_t limit = (int64_t)ledger_watermark(node, WATERMARK_LIMIT);
    const uint64_t most = ledger_is_under_pressure(&node->ledger)
                              ? 0
                              : TAKEN_BYTES_MIN + (uint64_t)budget_tolerance(limit);
    return reads->first != NULL && reads->taken_bytes <= most;
}

/* Lock held. */
static struct flash_read *take(struct flash_reads *reads)
{
    struct flash_read *read = reads->first;
    reads->first = read->next;
    reads->last = reads->first == NULL ? &reads->first : reads->last;
    reads->taken_bytes += read->stub.record_size;
    ledger_enter(reads->file->node, ACCOUNT_FLASH, read->stub.record_size);
    return read;
}

static void perform(struct flash_file *file, struct flash_read *read)
{
    const struct stub *stub = &read->stub;
    struct bytes bytes = {NULL, stub->record_size};
    struct record record;
    read->block = flash_file_read(file, stub->address, bytes.size, &bytes.data);
    read->error = read->block == NULL ? errno : 0;
    if (read->block != NULL && record_read(bytes, flash_file_seed(file, stub->address), &record) &&
        bytes_equal(record.key, read->key) && record.value.size == stub->value_size) {
        read->value = record.value;
    } else {
        free(read->block);
        read->block = NULL;
    }
}

static void *run_reader(void *context)
{
    struct flash_reader *reader = context;
    struct flash_reads *reads = reader->reads;
    thread_set_name("torc-flash-in");
    pthread_mutex_lock(&reads->lock);
    while (!reads->stopping) {
        if (!may_take(reads)) {
            pthread_cond_wait(&reads->has_work, &reads->lock);
            continue;
        }
        struct flash_read *read = take(reads);
        const bool has_more = reads->was_stopped && may_take(reads);
        reads->was_stopped = has_more;
        pthread_mutex_unlock(&reads->lock);
        if (has_more) { /* the end of a large read has made way for several */
            pthread_cond_signal(&reads->has_work);
        }
        atomic_store(&reader->began_ms, clock_monotonic_ms());
        perform(reads->file, read);
        atomic_store(&reader->began_ms, 0);
        pthread_mutex_lock(&reads->lock);
        struct worker *worker = read->worker;
        read->is_done = true;
        if (read->block == NULL) { /* it may stay open for long, and must not stop the others */
            reads->taken_bytes -= read->stub.record_size;
            reads->was_stopped = true;
            ledger_enter(reads->file->node, ACCOUNT_FLASH, -(int64_t)read->stub.record_size);
        }
        if (worker == NULL) {
            pthread_cond_broadcast(&reads->has_result);
            continue;
        }
        pthread_mutex_unlock(&reads->lock);
        mailbox_post(&reads->done[worker->index], &read->mail);
        worker_wake(worker);
        pthread_mutex_lock(&reads->lock);
    }
    pthread_mutex_unlock(&reads->lock);
    return NULL;
}

/* ---- the owners of reads ---- */

void reads_post(struct flash_reads *reads, struct flash_read *read)
{
    assert(read->worker == NULL || !read->worker->is_helper);
    read->stub.state = STUB_LOADED; /* this copy adds no absent bytes */
    stub_count(&read->stub, 1);
    read->value = (struct bytes){NULL, 0};
    read->block = NULL;
    read->is_done = false;
    read->next = NULL;
    atomic_fetch_add(&reads->count, 1);
    atomic_fetch_add(&reads->open_count, 1);
    pthread_mutex_lock(&reads->lock);
    *reads->last = read;
    reads->last = &read->next;
    if (read->waiters != 0) {
        struct flash_read **bucket = bucket_of(reads, read->stub.address);
        read->next_in_bucket = *bucket;
        *bucket = read;
    }
    const bool may_begin = may_take(reads);
    pthread_mutex_unlock(&reads->lock);
    if (may_begin) {
        pthread_cond_signal(&reads->has_work);
    }
}

bool reads_join(struct flash_reads *reads, uint64_t address, uint64_t waiters)
{
    pthread_mutex_lock(&reads->lock);
    struct flash_read *read = *bucket_of(reads, address);
    while (read != NULL && read->stub.address != address) {
        read = read->next_in_bucket;
    }
    if (read != NULL) {
        read->waiters |= waiters;
    }
    pthread_mutex_unlock(&reads->lock);
    return read != NULL;
}

bool reads_await(struct flash_reads *reads, struct flash_read *read, uint64_t until_ms,
                 struct worker *worker)
{
    const struct timespec until = {(time_t)(until_ms / 1000), (long)(until_ms % 1000) * 1000000};
    pthread_mutex_lock(&reads->lock);
    while (!read->is_done && clock_monotonic_ms() < until_ms) {
        (void)pthread_cond_timedwait(&reads->has_result, &reads->lock, &until);
    }
    const bool is_done = read->is_done;
    read->worker = is_done ? NULL : worker;
    pthread_mutex_unlock(&reads->lock);
    return is_done;
}

uint64_t reads_end(struct flash_reads *reads, struct flash_read *read)
{
    const uint32_t size = read->is_done && read->block == NULL ? 0 : read->stub.record_size;
    pthread_mutex_lock(&reads->lock);
    const uint64_t waiters = read->waiters;
    if (waiters != 0) {
        struct flash_read **at = bucket_of(reads, read->stub.address);
        while (*at != read) {
            at = &(*at)->next_in_bucket;
        }
        *at = read->next_in_bucket;
    }
    const bool were_stopped = reads->first != NULL; /* perhaps by a bound that has since risen */
    reads->taken_bytes -= size;
    reads->was_stopped = reads->was_stopped || were_stopped;
    pthread_mutex_unlock(&reads->lock);
    if (were_stopped) {
        pthread_cond_signal(&reads->has_work);
    }
    free(read->block);
    ledger_enter(reads->file->node, ACCOUNT_FLASH, -(int64_t)size);
    atomic_fetch_sub(&reads->open_count, 1);
    stub_count(&read->stub, -1);
    return waiters;
}

static void end_all(struct mailbox *box, struct worker *worker)
{
    for (struct mail *mail = mailbox_take(box); mail != NULL;) {
        struct flash_read *read = (void *)((char *)mail - offsetof(struct flash_read, mail));
        mail = mail->next;
        read->done(read, worker);
    }
}

void reads_collect(struct flash_reads *reads, struct worker *worker)
{
    end_all(&reads->done[worker->index], worker);
}

uint64_t reads_wait_ms(const struct flash_reads *reads, uint64_t now_ms)
{
    uint64_t since_ms = now_ms;
    for (unsigned i = 0; i < FLASH_READERS; i++) {
        const uint64_t began_ms = atomic_load(&reads->readers[i].began_ms);
        since_ms = began_ms != 0 && began_ms < since_ms ? began_ms : since_ms;
    }
    return now_ms - since_ms;
}

/* ---- start and stop ---- */

int reads_start(struct flash_reads *reads, struct flash_file *file)
{
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&reads->has_result, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_cond_init(&reads->has_work, NULL);
    pthread_mutex_init(&reads->lock, NULL);
    reads->file = file;
    reads->last = &reads->first;
    for (; reads->reader_count < FLASH_READERS; reads->reader_count++) {
        struct flash_reader *reader = &reads->readers[reads->reader_count];
        reader->reads = reads;
        if (pthread_create(&reader->thread, NULL, run_reader, reader) != 0) {
            return TORC_ENOMEM;
        }
    }
    return TORC_OK;
}

void reads_stop_threads(struct flash_reads *reads)
{
    pthread_mutex_lock(&reads->lock);
    reads->stopping = true;
    pthread_cond_broadcast(&reads->has_work);
    pthread_mutex_unlock(&reads->lock);
    for (; reads->reader_count > 0; reads->reader_count--) {
        pthread_join(reads->readers[reads->reader_count - 1].thread, NULL);
    }
}

void reads_stop(struct flash_reads *reads)
{
    while (reads->first != NULL) {
        struct flash_read *read = take(reads);
        read->done(read, NULL);
    }
    for (size_t i = 0; i < WORKERS_MAX; i++) {
        end_all(&reads->done[i], NULL);
    }
    pthread_cond_destroy(&reads->has_work);
    pthread_cond_destroy(&reads->has_result);
    pthread_mutex_destroy(&reads->lock);
}
