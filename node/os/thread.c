#include "node/os/thread.h"

#include <pthread.h>
#include <sched.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define TIMER_SLACK_NS 1000UL
#define NICE_MAX 19
#define BACKGROUND_NICE 5 /* above the process's: a quarter of a core beside a busy worker */
/* From Linux 6.12 on, a thread that wakes up preempts one with a longer time slice at once, not at
 * the next timer tick. The default slice is at most 3 ms. */
#define BACKGROUND_SLICE_NS 4000000

/* struct sched_attr of sched_setattr(2), which glibc declares only from 2.41 on. */
struct scheduling {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
};

void thread_set_name(const char *name)
{
    (void)pthread_setname_np(pthread_self(), name);
}

void thread_set_punctual(void)
{
    (void)prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
}

void thread_set_background(void)
{
    struct scheduling own = {0};
    if (syscall(SYS_sched_getattr, 0, &own, sizeof(own), 0) != 0 || own.policy != SCHED_OTHER) {
        return; /* the operator has chosen a policy */
    }
    own.nice = own.nice + BACKGROUND_NICE < NICE_MAX ? own.nice + BACKGROUND_NICE : NICE_MAX;
    own.slice_ns = BACKGROUND_SLICE_NS;
    (void)syscall(SYS_sched_setattr, 0, &own, 0);
}
