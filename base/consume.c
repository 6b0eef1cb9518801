#include "base/consume.h"

#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static size_t bytes_to_next_page(const void *address)
{
    return (size_t)(-(uintptr_t)address % (uintptr_t)sysconf(_SC_PAGESIZE));
}

void block_consume(void *block, size_t used, size_t more)
{
    const size_t to_page = bytes_to_next_page(block);
    const size_t from = used < to_page ? 0 : (used - to_page) / CONSUME_SIZE_MIN;
    const size_t to = used + more < to_page ? 0 : (used + more - to_page) / CONSUME_SIZE_MIN;
    if (to > from) {
        /* After a failure the pages stay until the block is freed. */
        (void)madvise((char *)block + to_page + from * CONSUME_SIZE_MIN,
                      (to - from) * CONSUME_SIZE_MIN, MADV_DONTNEED);
    }
}

size_t bytes_discard(const void *data, size_t size)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t to_page = bytes_to_next_page(data);
    if (size < to_page + page) {
        return 0;
    }
    const size_t whole = (size - to_page) / page * page;
    /* After a failure the pages stay until the block is freed. */
    (void)madvise((char *)(uintptr_t)data + to_page, whole, MADV_DONTNEED);
    return to_page + whole;
}

void bytes_consume(void *to, const void *from, size_t size)
{
    char *source = (char *)(uintptr_t)from; /* the caller's own memory */
    size_t copied = 0;
    /* The first step ends at a page, so that each step completes a mebibyte. */
    size_t step = size <= CONSUME_SIZE_MIN ? size : CONSUME_SIZE_MIN + bytes_to_next_page(source);
    for (; size - copied > step; step = CONSUME_SIZE_MIN) {
        memcpy((char *)to + copied, source + copied, step);
        block_consume(source, copied, step);
        copied += step;
    }
    if (size > copied) {
        memcpy((char *)to + copied, source + copied, size - copied);
    }
}
