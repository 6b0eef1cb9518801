/* Thread stacks, names and scheduling hints. A hint that the kernel refuses is ignored. */
#ifndef TORC_NODE_OS_THREAD_H
#define TORC_NODE_OS_THREAD_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The stack of every thread and of a script's fiber. Only the part that was used takes memory. */
#define THREAD_STACK_SIZE ((size_t)8 * 1024 * 1024)

/* For main. Gives all later threads THREAD_STACK_SIZE, also those of libraries, and runs the
 * function in one of them: `ulimit -s` may have made the caller's stack too small. The caller
 * waits, and takes no signals from now on. Returns 0 or an errno. */
int thread_run_main(void *(*run)(void *), void *context) TORC_MUST_USE;

/* For top and perf; at most 15 characters. */
void thread_set_name(const char *name);
/* For a thread that computes for long: threads that wake up get its core first. In the `background`
 * it also gets a smaller part of a busy core, but still a part, since it may hold a lock. */
void thread_set_computing(bool background);
/* For a thread that does little, but has deadlines: it gets a larger part of a busy core, if the
 * system allows that. Threads that it starts do not. */
void thread_set_urgent(void);
/* Short sleeps of the calling thread end on time. By default Linux may add 50 us to each. */
void thread_set_punctual(void);

/* The CPU time that the calling thread has used. It takes a system call. */
uint64_t thread_cpu_ns(void);
/* The clock by which other threads read the CPU time of the calling one; 0 = none. */
int thread_cpu_clock(void);
/* False, and *ns is unchanged, if the thread has ended. It takes a system call. */
bool thread_read_cpu_clock(int clock, uint64_t *ns) TORC_MUST_USE;

#endif
