#include "tests/sim/real/fiber.h"

#include "tests/sim/real/causes.h"

#include <assert.h>
#include <errno.h>
#include <sys/mman.h>

#define STACK_BYTES (4u * 1024 * 1024)
#define GUARD_BYTES (64u * 1024)
#define TIME_SLICE 200
#define WAKE_DELAY_MAX 40 /* the order of threads that wake together follows from it */

/* AddressSanitizer must know which stack is in use. Without it both are NULL. */
extern void __sanitizer_start_switch_fiber(void **saved, const void *stack, size_t size)
    __attribute__((weak));
extern void __sanitizer_finish_switch_fiber(void *saved, const void **left, size_t *left_size)
    __attribute__((weak));

static struct {
    struct fiber *running;
    uint64_t entered_at;
    jmp_buf scheduler;
    const void *scheduler_stack;
    size_t scheduler_stack_size;
    unsigned preempt_every, until_preemption;
    bool showing; /* the running fiber is only to print its stack */
} fibers;

void fibers_init(unsigned every)
{
    fibers.preempt_every = fibers.until_preemption = every;
}

struct fiber *fiber_self(void)
{
    return fibers.running;
}

struct process *process_self(void)
{
    return fibers.running == NULL ? NULL : fibers.running->process;
}

/* ---- switching ---- */

/* Only the first switch to a fiber is by its context: swapcontext makes a system call. */
static void switch_stacks(jmp_buf from, struct fiber *to)
{
    const int error = errno; /* each thread has its own */
    void *saved = NULL;
    if (_setjmp(from) == 0) {
        if (__sanitizer_start_switch_fiber != NULL) {
            __sanitizer_start_switch_fiber(&saved, to == NULL ? fibers.scheduler_stack : to->stack,
                                           to == NULL ? fibers.scheduler_stack_size
                                                      : to->stack_size);
        }
        if (to != NULL && !to->has_begun) {
            setcontext(&to->beginning);
        }
        _longjmp(to == NULL ? fibers.scheduler : to->place, 1);
    }
    if (__sanitizer_finish_switch_fiber != NULL) {
        __sanitizer_finish_switch_fiber(saved, to == NULL ? NULL : &to->stack,
                                        to == NULL ? NULL : &to->stack_size);
    }
    errno = error;
}

static void enter(struct fiber *fiber)
{
    assert(fibers.running == NULL);
    fibers.running = fiber;
    fibers.entered_at = world_now();
    switch_stacks(fibers.scheduler, fiber);
    fibers.running = NULL;
}

static void leave(void)
{
    for (;;) {
        switch_stacks(fibers.running->place, NULL);
        if (!fibers.showing) {
            return;
        }
        print_stack();
    }
}

static void resume(void *context, uint64_t turn)
{
    struct fiber *fiber = context;
    if (turn != fiber->turn || (fiber->process != NULL && fiber->process->ended)) {
        return;
    }
    if (fiber->frozen_until > world_now()) {
        fiber->kept_off += fiber->frozen_until - world_now();
        world_after(fiber->frozen_until - world_now() + draw(1, WAKE_DELAY_MAX), resume, fiber,
                    turn);
        return;
    }
    fiber->turn++;
    fiber->is_wakeable = false;
    enter(fiber);
}

void fiber_show(struct fiber *fiber)
{
    fibers.showing = true;
    enter(fiber);
    fibers.showing = false;
}

/* ---- life ---- */

static void begin(void)
{
    struct fiber *self = fibers.running;
    if (__sanitizer_finish_switch_fiber != NULL) {
        __sanitizer_finish_switch_fiber(NULL, &fibers.scheduler_stack,
                                        &fibers.scheduler_stack_size);
    }
    self->has_begun = true;
    self->run(self->argument);
    self->finished = true;
    fiber_wake(self->joiner);
    leave();
    fail("simulator", "a fiber that has finished runs again");
}

struct fiber *fiber_start(struct process *process, const char *name, void *(*run)(void *argument),
                          void *argument)
{
    struct fiber *fiber = world_allocate(sizeof(*fiber));
    char *memory = mmap(NULL, GUARD_BYTES + STACK_BYTES, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    assert(memory != MAP_FAILED);
    mprotect(memory, GUARD_BYTES, PROT_NONE);
    *fiber = (struct fiber){.name = name,
                            .process = process,
                            .run = run,
                            .argument = argument,
                            .stack = memory + GUARD_BYTES,
                            .stack_size = STACK_BYTES};
    getcontext(&fiber->beginning);
    fiber->beginning.uc_stack = (stack_t){.ss_sp = memory + GUARD_BYTES, .ss_size = STACK_BYTES};
    makecontext(&fiber->beginning, begin, 0);
    if (process != NULL) {
        fiber->next_thread = process->threads;
        process->threads = fiber;
    }
    world_after(draw(1, WAKE_DELAY_MAX), resume, fiber, 0);
    return fiber;
}

void fiber_join(struct fiber *fiber)
{
    fiber->joiner = fibers.running;
    while (!fiber->finished) {
        fiber_wait(NEVER);
    }
}

/* ---- waiting ---- */

void fiber_wait(uint64_t timeout)
{
    struct fiber *self = fibers.running;
    self->is_wakeable = true;
    self->polls_since = 0;
    if (timeout != NEVER) {
        world_after(timeout, resume, self, self->turn);
    }
    leave();
}

void fiber_wake(struct fiber *fiber)
{
    if (fiber != NULL && fiber->is_wakeable) {
        fiber->is_wakeable = false;
        world_after(draw(1, WAKE_DELAY_MAX), resume, fiber, fiber->turn);
    }
}

void fiber_sleep(uint64_t time)
{
    world_after(time, resume, fibers.running, fibers.running->turn);
    leave();
}

void fiber_preempt(void)
{
    if (process_self() != NULL && world_now() > fibers.entered_at + TIME_SLICE) {
        fiber_sleep(1);
    }
    if (fibers.preempt_every == 0 || process_self() == NULL || --fibers.until_preemption > 0) {
        return;
    }
    fibers.until_preemption = (unsigned)draw(1, 2 * fibers.preempt_every);
    /* Long ones take the same share of the time, however frequent preemption is. */
    const double is_long = fibers.preempt_every / 1000.0;
    if (fibers.running->is_background && chance(5 * is_long)) {
        fiber_sleep(draw(1, 20 * MS));
    } else {
        fiber_sleep(draw(1, chance(is_long) ? 2 * MS : WAKE_DELAY_MAX));
    }
}

void fiber_freeze(struct fiber *fiber, uint64_t time)
{
    const uint64_t until = world_now() + time;
    struct process *process = fiber->process;
    causes_note(CAUSE_FREEZE, process->host, time);
    fiber->frozen_until = until > fiber->frozen_until ? until : fiber->frozen_until;
    process->frozen_until = until > process->frozen_until ? until : process->frozen_until;
}
