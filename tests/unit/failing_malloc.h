/*
 * Replaces malloc, calloc and realloc with functions that fail once the thread's allocations_left
 * is 0. A sanitizer has an allocator of its own: then CAN_FAIL is 0, and nothing fails. Include
 * this header in one file of a test program.
 */
#ifndef TORC_TESTS_UNIT_FAILING_MALLOC_H
#define TORC_TESTS_UNIT_FAILING_MALLOC_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define CAN_FAIL 0
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define CAN_FAIL 0
#else
#define CAN_FAIL 1
#endif
#else
#define CAN_FAIL 1
#endif

static _Thread_local size_t allocations_left = SIZE_MAX;
static _Thread_local bool has_failed __attribute__((unused));

#if CAN_FAIL
/* glibc's allocator, under the names that a program may not take. */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *block, size_t size);

static bool spend(void)
{
    if (allocations_left == 0) {
        has_failed = true;
        return false;
    }
    allocations_left -= allocations_left == SIZE_MAX ? 0 : 1;
    return true;
}

/* NOLINTBEGIN(misc-definitions-in-headers): one file of a program includes them */
void *malloc(size_t size)
{
    return spend() ? __libc_malloc(size) : NULL;
}

void *calloc(size_t count, size_t size)
{
    return spend() ? __libc_calloc(count, size) : NULL;
}

void *realloc(void *block, size_t size)
{
    return spend() ? __libc_realloc(block, size) : NULL;
}
/* NOLINTEND(misc-definitions-in-headers) */
#endif

#endif
