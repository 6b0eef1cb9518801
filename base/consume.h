/*
 * Copies bytes that nobody needs afterwards. Large ones never take memory twice: while they are
 * copied, the pages behind are given back to the system.
 */
#ifndef TORC_BASE_CONSUME_H
#define TORC_BASE_CONSUME_H

#include <stddef.h>

#define CONSUME_SIZE_MIN (1024u * 1024) /* what is smaller is only copied */
#define BLOCK_HUGE (16u * 1024 * 1024)  /* freeing this at once takes a millisecond */

/* From that size on, `from` must lie in a block of the heap that the caller owns and does not read
 * again: its contents are lost. */
void bytes_consume(void *to, const void *from, size_t size);
/* For a block that is used up from its front, under the same conditions: the first `used` bytes
 * were not needed any more, and now `more` are not. Gives back each mebibyte that this completes.
 * Freeing 500 MiB at once would stall the thread for 30 ms. */
void block_consume(void *block, size_t used, size_t more);

#endif
