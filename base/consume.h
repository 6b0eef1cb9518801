/*
 * Moves large data without needing its memory twice: during the copy, the pages of the source that
 * are done are given back to the kernel. The source cannot be read afterwards. Any thread.
 */
#ifndef TORC_BASE_CONSUME_H
#define TORC_BASE_CONSUME_H

#include <stddef.h>

#define CONSUME_SIZE_MIN (1024u * 1024) /* smaller data is simply copied */
#define BLOCK_HUGE (16u * 1024 * 1024)  /* freeing this at once takes a millisecond */

/* Like memcpy. If `size` is at least CONSUME_SIZE_MIN, `from` must lie in a heap block that the
 * caller owns, and the source bytes are destroyed. */
void bytes_consume(void *to, const void *from, size_t size);
/* Gives back the pages of a heap block that is consumed from its front. The first `used` bytes were
 * done with before, and the next `more` bytes are now. Each completed mebibyte goes back at once,
 * because freeing 500 MiB in one call would stall the thread for 30 ms. */
void block_consume(void *block, size_t used, size_t more);
/* Gives back the whole pages among these bytes, which lie in a heap block that the caller owns.
 * Returns how many of the bytes, from the first on, need not be passed again. */
size_t bytes_discard(const void *data, size_t size);

#endif
