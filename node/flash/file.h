/*
 * The flash file: pages that are filled with records, through buffers that writer threads put on
 * the disk. It knows no keys. Any thread; only flash_file_read blocks on the disk.
 *
 * A page is free when its count (stub_counts.pages) is 0. Stubs add their records' sizes to that
 * count. Whoever else needs the page to stay adds a pin: a stream that fills it, a buffer that is
 * not written yet, and the collector.
 *
 * Between an orderly stop and the next start, one more block follows the pages. It has a random
 * *mark*, which the list of keys (key_list.h) has too. No page changes while the mark is there.
 */
#ifndef TORC_NODE_FLASH_FILE_H
#define TORC_NODE_FLASH_FILE_H

#include "base/attributes.h"
#include "node/flash/record.h"
#include "node/flash/space.h"
#include "node/store/compression/stub.h"

#include <limits.h>
#include <pthread.h>

#define FLASH_FILE_NAME "torc.flash"
/* Buffers are padded to it, so a disk must not have larger sectors. */
#define FLASH_BLOCK_SIZE 4096u
#define FLASH_WRITERS 2
#define FLASH_PIN (UINT64_C(1) << 40) /* in a page's count, above the live bytes */

struct node;

/* Values of one kind tend to die together, so each kind has its own pages. */
enum flash_stream { STREAM_PRIMARY, STREAM_COPIED, STREAM_REWRITTEN, FLASH_STREAMS };

struct flash_buffer;

struct flash_page {
    uint64_t seed;          /* of this use; constant while the page's count is not 0 */
    uint32_t end;           /* lock; of its records */
    uint64_t collect_at_ms; /* lock; it is not collected before; monotonic clock */
};

struct flash_file {
    /* constant */
    struct node *node;
    char path[PATH_MAX], list_path[PATH_MAX];
    int fd;
    bool is_in_memory; /* as on tmpfs */
    bool is_direct;    /* transfers bypass the kernel's cache */
    size_t alignment;  /* of reads */
    uint32_t page_count;
    struct flash_page *pages;
    pthread_t writers[FLASH_WRITERS];
    unsigned writer_count;

    bool is_kept; /* for the next start; set when all other threads have ended */

    pthread_mutex_t lock; /* may be taken under a slot's lock */
    pthread_cond_t has_buffer;
    pthread_cond_t has_new_page; /* for the collector */
    struct flash_head {
        uint32_t page;               /* FLASH_NO_PAGE = none */
        struct flash_buffer *buffer; /* that is being filled; or NULL */
    } heads[FLASH_STREAMS];
    struct flash_buffer *buffers; /* all that are not on the disk yet, the oldest first */
    uint64_t buffered_bytes;
    uint32_t next_page; /* where the search for a free page goes on */
    uint64_t last_seed;
    int64_t allowance;                          /* bytes that --flash-write-rate allows now */
    uint64_t allowed_ms, copies_first_until_ms; /* monotonic clock */
    bool stopping;

    /* any thread */
    _Atomic bool is_crowded, is_stalled; /* see flash_holds_writes; changed under the lock */
    _Atomic uint64_t hurried_until_ms;   /* see flash_hurry; monotonic clock */
    _Atomic int write_error; /* the errno of the first write that has failed; it ends admission */
    _Atomic uint64_t admitted_bytes, rewritten_bytes, written_bytes, read_bytes;
    struct stub_counts counts;
};

/* Opens the file of --flash-dir as it is, and locks it. The struct must be zeroed. Logs why it
 * fails; the file must be closed even then. */
int flash_file_open(struct flash_file *file, struct node *node) TORC_MUST_USE;
bool flash_file_has_mark(const struct flash_file *file, uint64_t mark);
/* Removes the list, and the mark durably, so that the pages may change. 0 or TORC_EIO. */
int flash_file_take_over(struct flash_file *file) TORC_MUST_USE;
/* Starts the writers. Unless the file `is_taken_over`, it is emptied, and gets --flash-size. Logs
 * why it fails. */
int flash_file_start(struct flash_file *file, bool is_taken_over) TORC_MUST_USE;
/* Ends the writers, and wakes the collector. */
void flash_file_stop(struct flash_file *file);
/* After that: makes all records durable, and then appends the mark. TORC_EIO, with errno set. */
int flash_file_mark(struct flash_file *file, uint64_t mark) TORC_MUST_USE;
/* Deletes the file and the list, unless they are kept. No stub may be left. */
void flash_file_close(struct flash_file *file);

static inline uint64_t flash_page_size(const struct flash_file *file)
{
    return UINT64_C(1) << file->counts.page_shift;
}

enum append_result {
    APPENDED,
    APPEND_BUSY,    /* all buffers are in use: the disk is behind */
    APPEND_LATER,   /* the rate is used up */
    APPEND_REFUSED, /* no page is free, or a write has failed */
};

/* Copies the record into a buffer. After APPENDED, *stub counts as stored once: the caller ends
 * that with stub_count, after it has stored its own copy. */
enum append_result flash_file_append(struct flash_file *file, enum flash_stream stream,
                                     const struct record *record, struct stub *stub) TORC_MUST_USE;

/* Has the buffers written that were begun before that time. Call it regularly. */
void flash_file_flush(struct flash_file *file, uint64_t before_ms);
/* For how long the oldest full buffer has been waiting for the disk. */
uint64_t flash_file_write_wait_ms(struct flash_file *file, uint64_t now_ms);
/* True while over a quarter of the buffers that may wait for the disk are waiting for it. False
 * after a write has failed, since those buffers stay for good. */
bool flash_file_has_backlog(struct flash_file *file);

/* Reads from a page that cannot be reused meanwhile. Returns a block for the caller to free, with
 * the bytes at *data; or NULL, with errno set. A record that is still in a buffer comes from there.
 */
char *flash_file_read(struct flash_file *file, uint64_t address, size_t size, const char **data);
/* The seed of the record at that address. */
uint64_t flash_file_seed(const struct flash_file *file, uint64_t address);

struct space flash_file_survey(struct flash_file *file);

/* Waits until a page should be collected, and pins it. FLASH_NO_PAGE: the file stops. *size is
 * where its records end. */
uint32_t flash_file_await_garbage(struct flash_file *file, size_t *size);
/* Ends that. Stubs that are left in the page make it wait so long for the next attempt. */
void flash_file_end_collection(struct flash_file *file, uint32_t page, uint64_t pause_ms);

#endif
