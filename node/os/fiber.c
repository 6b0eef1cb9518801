#include "node/os/fiber.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#define GUARD_SIZE (64u * 1024) /* below the stack: more than any frame, and whole pages */

/* Sanitizers must know which stack is in use. Without them these are NULL. */
/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming): not ours */
void __sanitizer_start_switch_fiber(void **saved, const void *stack, size_t size)
    __attribute__((weak));
void __sanitizer_finish_switch_fiber(void *saved, const void **left, size_t *left_size)
    __attribute__((weak));
void __asan_unpoison_memory_region(const volatile void *at, size_t size) __attribute__((weak));
void *__tsan_get_current_fiber(void) __attribute__((weak));
void *__tsan_create_fiber(unsigned flags) __attribute__((weak));
void __tsan_destroy_fiber(void *fiber) __attribute__((weak));
void __tsan_switch_to_fiber(void *fiber, unsigned flags) __attribute__((weak));
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl*, readability-identifier-naming) */

/* A saved execution context: the fiber's, or its caller's. */
struct side {
    ucontext_t context;
    const void *stack; /* for ASan */
    size_t stack_size;
    void *tsan_fiber;
};

struct fiber {
    struct side own, caller;
    char *memory;                    /* the guard, and the stack */
    void (*function)(void *context); /* NULL = it has returned */
    void *context;
    bool has_begun;
};

/* Does not use swapcontext, which ASan intercepts with a warning. `ends`: nothing will switch back
 * to `from`. */
static void switch_sides(struct side *from, struct side *to, bool ends)
{
    void *saved = NULL;
    volatile bool is_back = false;
    (void)getcontext(&from->context);
    if (!is_back) {
        is_back = true;
        if (__sanitizer_start_switch_fiber != NULL) {
            __sanitizer_start_switch_fiber(ends ? NULL : &saved, to->stack, to->stack_size);
        }
        if (__tsan_switch_to_fiber != NULL) {
            __tsan_switch_to_fiber(to->tsan_fiber, 0);
        }
        (void)setcontext(&to->context);
        abort();
    }
    if (__sanitizer_finish_switch_fiber != NULL) {
        __sanitizer_finish_switch_fiber(saved, &to->stack, &to->stack_size);
    }
}

/* makecontext passes only arguments of the size of an int. */
static void run(unsigned high, unsigned low)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): see above */
    struct fiber *fiber = (struct fiber *)(uintptr_t)((uint64_t)high << 32 | low);
    if (__sanitizer_finish_switch_fiber != NULL) {
        __sanitizer_finish_switch_fiber(NULL, &fiber->caller.stack, &fiber->caller.stack_size);
    }
    fiber->has_begun = true;
    while (fiber->function != NULL) {
        fiber->function(fiber->context);
        fiber->function = NULL;
        fiber_suspend(fiber);
    }
    switch_sides(&fiber->own, &fiber->caller, true);
}

static void enter(struct fiber *fiber)
{
    if (__tsan_get_current_fiber != NULL) {
        fiber->caller.tsan_fiber = __tsan_get_current_fiber();
    }
    switch_sides(&fiber->caller, &fiber->own, false);
}

static void make_context(struct fiber *fiber)
{
    const uint64_t address = (uintptr_t)fiber;
    (void)getcontext(&fiber->own.context);
    fiber->own.context.uc_stack =
        (stack_t){.ss_sp = fiber->memory + GUARD_SIZE, .ss_size = fiber->own.stack_size};
    makecontext(&fiber->own.context, (void (*)(void))run, 2, (unsigned)(address >> 32),
                (unsigned)address);
}

struct fiber *fiber_create(size_t stack_size)
{
    struct fiber *fiber = calloc(1, sizeof(*fiber));
    if (fiber == NULL) {
        return NULL;
    }
    fiber->memory = mmap(NULL, GUARD_SIZE + stack_size, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (fiber->memory == MAP_FAILED) {
        goto err_after_calloc;
    }
    if (mprotect(fiber->memory, GUARD_SIZE, PROT_NONE) != 0) {
        goto err_after_mmap;
    }
    (void)madvise(fiber->memory + GUARD_SIZE, stack_size, MADV_NOHUGEPAGE);
    fiber->own.stack = fiber->memory + GUARD_SIZE;
    fiber->own.stack_size = stack_size;
    if (__tsan_create_fiber != NULL) {
        fiber->own.tsan_fiber = __tsan_create_fiber(0);
    }
    make_context(fiber);
    return fiber;

err_after_mmap:
    (void)munmap(fiber->memory, GUARD_SIZE + stack_size);
err_after_calloc:
    free(fiber);
    return NULL;
}

void fiber_destroy(struct fiber *fiber)
{
    if (fiber == NULL) {
        return;
    }
    assert(fiber->function == NULL);
    if (fiber->has_begun) {
        enter(fiber); /* so that ASan frees what it keeps for the stack */
    }
    if (__asan_unpoison_memory_region != NULL) {
        __asan_unpoison_memory_region(fiber->own.stack, fiber->own.stack_size);
    }
    if (__tsan_destroy_fiber != NULL) {
        __tsan_destroy_fiber(fiber->own.tsan_fiber);
    }
    (void)munmap(fiber->memory, GUARD_SIZE + fiber->own.stack_size);
    free(fiber);
}

void fiber_prepare(struct fiber *fiber, void (*function)(void *context), void *context)
{
    assert(fiber->function == NULL);
    fiber->function = function;
    fiber->context = context;
}

bool fiber_resume(struct fiber *fiber)
{
    assert(fiber->function != NULL);
    enter(fiber);
    return fiber->function == NULL;
}

void fiber_suspend(struct fiber *fiber)
{
    switch_sides(&fiber->own, &fiber->caller, false);
}
