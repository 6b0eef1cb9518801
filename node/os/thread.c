#include "node/os/thread.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define TIMER_SLACK_NS 1000UL
#define GUARD_SIZE ((size_t)64 * 1024) /* below a stack: more than any frame */
#define NICE_MAX 19
#define URGENT_NICE (-10) /* the weight of nine workers */
#define RESET_ON_FORK 1   /* SCHED_FLAG_RESET_ON_FORK */
#define BACKGROUND_NICE 5 /* added to the process's: a quarter of a core beside a busy worker */
/* From Linux 6.12 on, a thread that wakes up preempts one with a longer time slice at once, not at
 * the next timer tick. The default slice is at most 3 ms. */
#define COMPUTING_SLICE_NS 4000000

/* struct sched_attr of sched_setattr(2), which glibc declares only from 2.41 on. */
struct scheduling {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
};

static int set_default_stack(void)
{
    pthread_attr_t attributes;
    (void)pthread_attr_init(&attributes);
    (void)pthread_attr_setstacksize(&attributes, THREAD_STACK_SIZE);
    (void)pthread_attr_setguardsize(&attributes, GUARD_SIZE);
    const int error = pthread_setattr_default_np(&attributes);
    (void)pthread_attr_destroy(&attributes);
    return error;
}

struct main_call {
    void *(*run)(void *);
    void *context;
    sigset_t blocked; /* the signal mask with which the process began */
};

static void *call_main(void *context)
{
    const struct main_call *call = context;
    (void)pthread_sigmask(SIG_SETMASK, &call->blocked, NULL);
    return call->run(call->context);
}

int thread_run_main(void *(*run)(void *), void *context)
{
    struct main_call call = {.run = run, .context = context};
    sigset_t all;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &call.blocked);
    pthread_t thread;
    int error = set_default_stack();
    if (error == 0) {
        error = pthread_create(&thread, NULL, call_main, &call);
    }
    return error == 0 ? pthread_join(thread, NULL) : error;
}

void thread_set_name(const char *name)
{
    (void)pthread_setname_np(pthread_self(), name);
}

void thread_set_punctual(void)
{
    (void)prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
}

/* False if the operator has chosen a policy. */
static bool read_scheduling(struct scheduling *own)
{
    return syscall(SYS_sched_getattr, 0, own, sizeof(*own), 0) == 0 && own->policy == SCHED_OTHER;
}

void thread_set_urgent(void)
{
    struct scheduling own = {0};
    if (read_scheduling(&own) && own.nice == 0) { /* any other value is the operator's */
        own.nice = URGENT_NICE;
        own.flags |= RESET_ON_FORK;
        (void)syscall(SYS_sched_setattr, 0, &own, 0);
    }
}

void thread_set_computing(bool background)
{
    struct scheduling own = {0};
    if (!read_scheduling(&own)) {
        return;
    }
    const int32_t nice = own.nice + (background ? BACKGROUND_NICE : 0);
    own.nice = nice < NICE_MAX ? nice : NICE_MAX;
    own.slice_ns = COMPUTING_SLICE_NS;
    (void)syscall(SYS_sched_setattr, 0, &own, 0);
}

uint64_t thread_cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
}

int thread_cpu_clock(void)
{
    clockid_t clock;
    return pthread_getcpuclockid(pthread_self(), &clock) == 0 ? clock : 0;
}

bool thread_read_cpu_clock(int clock, uint64_t *ns)
{
    struct timespec used;
    if (clock_gettime(clock, &used) != 0) {
        return false;
    }
    *ns = (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
    return true;
}
