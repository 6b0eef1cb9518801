#include "node/core/helpers.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/core/value_notes.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/os/signals.h"
#include "node/os/thread.h"
#include "node/store/compression/expansions.h"

#include <assert.h>
#include <stdlib.h>
#include <time.h>

#define FREED_MUCH (256 * 1024) /* bytes; freeing so many takes longer than to flush the cache */

struct helper {
    struct worker *worker;      /* constant */
    const struct task *running; /* its own thread; NULL between tasks */
    pthread_cond_t wake;
    uint16_t slot;      /* lock; of the task that it runs */
    bool has_task;      /* lock; until the task is back with its worker */
    uint64_t posted_ms; /* lock; of that task */
    bool is_idle;       /* lock; it waits for `wake`, and nobody has signalled that yet */
};

struct helpers {
    unsigned count; /* constant */
    unsigned started;
    _Atomic uint64_t task_count;
    _Atomic unsigned running; /* tasks */
    pthread_mutex_t lock;
    pthread_cond_t returned;    /* a shared task has run */
    struct task *first, **last; /* lock; waiting to be run */
    /* lock; the helper that runs a task with `waits`, or NULL; by task->in_transaction */
    const struct worker *waiting[2];
    unsigned endless; /* lock; running tasks with `endless` */
    unsigned idle;    /* lock; helpers with `is_idle` */
    bool stopping;    /* lock */
    struct helper all[];
};

void task_free(struct task *task)
{
    free(task);
}

static struct helper *helper_of(const struct worker *helper)
{
    assert(helper->is_helper);
    return &helper->node->helpers->all[helper->index - helper->node->worker_count];
}

uint64_t helpers_posted_ms(const struct worker *helper)
{
    return helper_of(helper)->running->posted_ms;
}

bool helpers_task_is_abandoned(const struct worker *helper)
{
    const bool has_helpers = helper->is_helper && helper->node->helpers != NULL;
    const struct task *task = has_helpers ? helper_of(helper)->running : NULL;
    return task != NULL && task->is_abandoned != NULL && atomic_load(task->is_abandoned);
}

int64_t helpers_divide(const struct helpers *helpers, int64_t allowance)
{
    const unsigned running =
        helpers == NULL ? 0 : atomic_load_explicit(&helpers->running, memory_order_relaxed);
    return running <= HELPERS_MIN ? allowance : allowance / running * HELPERS_MIN;
}

void helpers_sleep(struct worker *helper, long duration_ns)
{
    activity_advance(&helper->activity);
    nanosleep(&(struct timespec){.tv_nsec = duration_ns}, NULL);
}

struct helpers *helpers_create(struct worker **workers, unsigned count)
{
    assert(count >= HELPERS_MIN);
    assert(count <= HELPERS_MAX);
    struct helpers *helpers = calloc(1, sizeof(*helpers) + count * sizeof(helpers->all[0]));
    if (helpers == NULL) {
        return NULL;
    }
    helpers->count = count;
    helpers->last = &helpers->first;
    for (unsigned i = 0; i < count; i++) {
        helpers->all[i] = (struct helper){.worker = workers[i], .slot = SLOT_COUNT};
        pthread_cond_init(&helpers->all[i].wake, NULL);
    }
    pthread_mutex_init(&helpers->lock, NULL);
    pthread_cond_init(&helpers->returned, NULL);
    return helpers;
}

void helpers_destroy(struct helpers *helpers)
{
    if (helpers != NULL) {
        for (unsigned i = 0; i < helpers->count; i++) {
            pthread_cond_destroy(&helpers->all[i].wake);
        }
        pthread_cond_destroy(&helpers->returned);
        pthread_mutex_destroy(&helpers->lock);
        free(helpers);
    }
}

/* Lock held. */
static bool is_busy(const struct helpers *helpers, uint16_t slot)
{
    bool busy = false;
    for (unsigned i = 0; i < helpers->count && slot != SLOT_COUNT; i++) {
        busy = busy || helpers->all[i].slot == slot;
    }
    return busy;
}

/* Lock held. */
static bool can_run(const struct helpers *helpers, const struct task *task)
{
    return !(task->waits && helpers->waiting[task->in_transaction] != NULL) &&
           !(task->endless && helpers->endless == helpers->count - 1) &&
           !is_busy(helpers, task->slot);
}

/* Lock held. */
static struct task *take_out(struct helpers *helpers, struct task **at)
{
    struct task *task = *at;
    *at = task->next;
    helpers->last = *at == NULL ? at : helpers->last;
    return task;
}

/* The place of the oldest task that can run now; it holds NULL if there is none. Lock held. */
static struct task **find_next(struct helpers *helpers)
{
    struct task **at = &helpers->first;
    while (*at != NULL && !can_run(helpers, *at)) {
        at = &(*at)->next;
    }
    return at;
}

/* Wakes the first idle helper, or the last one: see is_background. Lock held. */
static void wake_one(struct helpers *helpers, bool first)
{
    for (unsigned i = 0; i < helpers->count; i++) {
        struct helper *helper = &helpers->all[first ? i : helpers->count - 1 - i];
        if (helper->is_idle) {
            helper->is_idle = false;
            helpers->idle--;
            pthread_cond_signal(&helper->wake);
            return;
        }
    }
}

/* Wakes a helper if a task can run. That helper does the same once it has its task. Lock held. */
static void wake_for_next(struct helpers *helpers)
{
    const struct task *next = helpers->idle > 0 ? *find_next(helpers) : NULL;
    if (next != NULL) {
        wake_one(helpers, next->is_awaited);
    }
}

/* Lock held. */
static void end_waits(struct helpers *helpers, const struct worker *helper)
{
    for (unsigned i = 0; i < 2; i++) {
        helpers->waiting[i] = helpers->waiting[i] == helper ? NULL : helpers->waiting[i];
    }
}

void helpers_end_waits(const struct worker *helper)
{
    struct helpers *helpers = helper->node->helpers;
    assert(helper->is_helper);
    pthread_mutex_lock(&helpers->lock);
    end_waits(helpers, helper);
    wake_for_next(helpers);
    pthread_mutex_unlock(&helpers->lock);
}

/* Waits for a task, and takes it. NULL: the node stops, and no task can run. Lock held. */
static struct task *take(struct helpers *helpers, struct helper *self)
{
    self->has_task = false;
    struct task **at = find_next(helpers);
    for (; *at == NULL; at = find_next(helpers)) {
        if (helpers->stopping) {
            return NULL;
        }
        helpers->idle++;
        for (self->is_idle = true; self->is_idle;) {
            pthread_cond_wait(&self->wake, &helpers->lock);
        }
    }
    struct task *task = take_out(helpers, at);
    self->slot = task->slot;
    self->has_task = true;
    self->posted_ms = task->posted_ms;
    if (task->waits) {
        helpers->waiting[task->in_transaction] = self->worker;
    }
    helpers->endless += task->endless;
    helpers->running++;
    wake_for_next(helpers);
    return task;
}

/* One helper for two workers keeps the workers' priority, so that requests that need a helper do
 * not starve beside busy workers. The others give way: many long commands must not crowd workers
 * out. */
static bool is_background(const struct worker *helper)
{
    const unsigned workers = helper->node->worker_count;
    return helper->index - workers >= (workers + 1) / 2;
}

static void run_task(struct worker *self, struct task *task, bool stopping)
{
    const int64_t before = allocator_thread_bytes();
    helper_of(self)->running = task;
    task->run(task, self, stopping);
    helper_of(self)->running = NULL;
    /* The helper may now be idle for long. Each freed block in its cache would keep a whole slab,
     * and compaction cannot move it. */
    if (before - allocator_thread_bytes() >= FREED_MUCH) {
        allocator_flush_thread();
    }
}

static void *help(void *context)
{
    struct worker *self = context;
    struct helpers *helpers = self->node->helpers;
    struct helper *helper = helper_of(self);
    thread_set_name("torc-helper");
    bool has_priority_set = false;
    void *signal_stack = signals_stack_create();
    uint64_t progress = 0; /* between tasks the watchdog sees 0, and does not watch */
    pthread_mutex_lock(&helpers->lock);
    for (struct task *task; (task = take(helpers, helper)) != NULL;) {
        const bool stopping = helpers->stopping || atomic_load(&self->node->stopping);
        const bool endless = task->endless;
        pthread_mutex_unlock(&helpers->lock);
        /* Lower the priority only after loading, which must not be slowed: it cannot be raised
         * again. */
        if (!has_priority_set && !atomic_load(&self->node->disk.is_recovering)) {
            thread_set_computing(is_background(self));
            has_priority_set = true;
        }
        atomic_store(&self->activity.progress, progress + 1);
        (void)worker_take_view(self); /* a helper has no requests in flight */
        worker_begin(self);
        run_task(self, task, stopping);
        headroom_end(self);
        value_notes_tidy(self);
        worker_trim_arguments(self);
        struct worker *worker = task->worker;
        event_queue_add(self);
        progress = atomic_exchange(&self->activity.progress, 0);
        pthread_mutex_lock(&helpers->lock);
        helper->slot = SLOT_COUNT;
        end_waits(helpers, self);
        helpers->endless -= endless;
        helpers->running--;
        if (worker == NULL) {
            task->is_out = false;
            pthread_cond_broadcast(&helpers->returned);
        } else {
            pthread_mutex_unlock(&helpers->lock); /* the worker may post its next task at once */
            mailbox_post(&worker->tasks_done, &task->mail);
            worker_wake(worker);
            pthread_mutex_lock(&helpers->lock);
        }
    }
    pthread_mutex_unlock(&helpers->lock);
    expansions_deinit(expansions_of_thread());
    signals_stack_destroy(signal_stack);
    return NULL;
}

bool helpers_have_task_from(struct helpers *helpers, uint64_t posted_ms)
{
    bool found = false;
    pthread_mutex_lock(&helpers->lock);
    for (const struct task *at = helpers->first; at != NULL && !found; at = at->next) {
        found = at->posted_ms <= posted_ms;
    }
    for (unsigned i = 0; i < helpers->count && !found; i++) {
        found = helpers->all[i].has_task && helpers->all[i].posted_ms <= posted_ms;
    }
    pthread_mutex_unlock(&helpers->lock);
    return found;
}

bool helpers_are_idle(struct helpers *helpers)
{
    pthread_mutex_lock(&helpers->lock);
    const bool idle = helpers->idle == helpers->started;
    pthread_mutex_unlock(&helpers->lock);
    return idle;
}

int helpers_start(struct helpers *helpers)
{
    for (unsigned i = 0; i < helpers->count; i++) {
        struct worker *helper = helpers->all[i].worker;
        if (pthread_create(&helper->thread, NULL, help, helper) != 0) {
            return TORC_EIO;
        }
        helpers->started++;
    }
    return TORC_OK;
}

void helpers_stop(struct helpers *helpers)
{
    pthread_mutex_lock(&helpers->lock);
    helpers->stopping = true;
    while (helpers->idle > 0) {
        wake_one(helpers, true);
    }
    pthread_mutex_unlock(&helpers->lock);
    for (unsigned i = 0; i < helpers->started; i++) {
        pthread_join(helpers->all[i].worker->thread, NULL);
    }
    helpers->started = 0;
}

bool helpers_are_free(struct helpers *helpers)
{
    if (helpers == NULL) {
        return false;
    }
    pthread_mutex_lock(&helpers->lock);
    const bool any = helpers->idle > 0 && !helpers->stopping;
    pthread_mutex_unlock(&helpers->lock);
    return any;
}

static void post(struct helpers *helpers, struct task *task)
{
    task->posted_ms = clock_monotonic_ms();
    task->next = NULL;
    pthread_mutex_lock(&helpers->lock);
    *helpers->last = task;
    helpers->last = &task->next;
    if (can_run(helpers, task)) {
        wake_one(helpers, task->is_awaited);
    }
    pthread_mutex_unlock(&helpers->lock);
}

void helpers_post(struct worker *worker, struct task *task)
{
    task->worker = worker;
    atomic_fetch_add_explicit(&worker->node->helpers->task_count, 1, memory_order_relaxed);
    post(worker->node->helpers, task);
}

uint64_t helpers_task_count(const struct helpers *helpers)
{
    return helpers == NULL ? 0 : atomic_load_explicit(&helpers->task_count, memory_order_relaxed);
}

void helpers_share(const struct worker *helper, struct task *task)
{
    assert(helper->is_helper);
    assert(!task->is_out);
    task->worker = NULL;
    task->is_out = true;
    post(helper->node->helpers, task);
}

void helpers_take_back(const struct worker *helper, struct task *task)
{
    struct helpers *helpers = helper->node->helpers;
    pthread_mutex_lock(&helpers->lock);
    struct task **at = &helpers->first;
    while (*at != NULL && *at != task) {
        at = &(*at)->next;
    }
    if (*at != NULL) {
        take_out(helpers, at)->is_out = false;
    }
    while (task->is_out) {
        pthread_cond_wait(&helpers->returned, &helpers->lock);
    }
    pthread_mutex_unlock(&helpers->lock);
}

void helpers_yield(struct worker *worker, struct task *task)
{
    task->worker = worker;
    mailbox_post(&worker->tasks_done, &task->mail);
}

void helpers_collect(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->tasks_done);
    while (mail != NULL) {
        struct task *task = (struct task *)(void *)((char *)mail - offsetof(struct task, mail));
        mail = mail->next;
        task->done(task);
    }
}

void helpers_refuse(struct worker *worker, uint64_t posted_before_ms)
{
    struct helpers *helpers = worker->node->helpers;
    struct task *refused = NULL;
    struct task **end = &refused;
    pthread_mutex_lock(&helpers->lock);
    for (struct task **at = &helpers->first; *at != NULL;) {
        if ((*at)->worker != worker || !(*at)->refusable || (*at)->posted_ms >= posted_before_ms ||
            can_run(helpers, *at)) {
            at = &(*at)->next;
            continue;
        }
        *end = take_out(helpers, at);
        end = &(*end)->next;
        *end = NULL;
    }
    pthread_mutex_unlock(&helpers->lock);
    while (refused != NULL) {
        struct task *task = refused;
        refused = task->next;
        task->refused = true;
        task->done(task);
    }
}
