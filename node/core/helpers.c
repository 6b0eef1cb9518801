#include "node/core/helpers.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/core/value_notes.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/signals.h"
#include "node/os/thread.h"
#include "node/store/compression/expansions.h"

#include <assert.h>
#include <stdlib.h>
#include <time.h>

struct helpers {
    struct worker **workers; /* constant */
    unsigned started;
    const struct task *running[HELPERS]; /* each helper its own; NULL between tasks */
    _Atomic uint64_t task_count;
    pthread_mutex_t lock;
    pthread_cond_t posted;
    pthread_cond_t returned;    /* a shared task has run */
    struct task *first, **last; /* lock; waiting to be run */
    uint16_t busy[HELPERS];     /* lock; the slot of the task that each runs */
    /* lock; the helper that runs a task with `waits`, or NULL; by task->in_transaction */
    const struct worker *waiting[2];
    unsigned endless; /* lock; running tasks with `endless` */
    unsigned idle;    /* lock; how many wait for a task */
    bool stopping;    /* lock */
};

void task_free(struct task *task)
{
    free(task);
}

static unsigned index_of(const struct worker *helper)
{
    unsigned index = 0;
    while (helper->node->helpers->workers[index] != helper) {
        index++;
    }
    return index;
}

uint64_t helpers_posted_ms(const struct worker *helper)
{
    return helper->node->helpers->running[index_of(helper)]->posted_ms;
}

bool helpers_task_is_abandoned(const struct worker *helper)
{
    const struct helpers *helpers = helper->is_helper ? helper->node->helpers : NULL;
    const struct task *task = helpers == NULL ? NULL : helpers->running[index_of(helper)];
    return task != NULL && task->is_abandoned != NULL && atomic_load(task->is_abandoned);
}

void helpers_sleep(struct worker *helper, long duration_ns)
{
    activity_advance(&helper->activity);
    nanosleep(&(struct timespec){.tv_nsec = duration_ns}, NULL);
}

struct helpers *helpers_create(struct worker **workers)
{
    struct helpers *helpers = calloc(1, sizeof(*helpers));
    if (helpers == NULL) {
        return NULL;
    }
    helpers->workers = workers;
    helpers->last = &helpers->first;
    for (unsigned i = 0; i < HELPERS; i++) {
        helpers->busy[i] = SLOT_COUNT;
    }
    pthread_mutex_init(&helpers->lock, NULL);
    pthread_cond_init(&helpers->posted, NULL);
    pthread_cond_init(&helpers->returned, NULL);
    return helpers;
}

void helpers_destroy(struct helpers *helpers)
{
    if (helpers != NULL) {
        pthread_cond_destroy(&helpers->returned);
        pthread_cond_destroy(&helpers->posted);
        pthread_mutex_destroy(&helpers->lock);
        free(helpers);
    }
}

/* Lock held. */
static bool is_busy(const struct helpers *helpers, uint16_t slot)
{
    bool busy = false;
    for (unsigned i = 0; i < HELPERS && slot != SLOT_COUNT; i++) {
        busy = busy || helpers->busy[i] == slot;
    }
    return busy;
}

/* Lock held. */
static bool can_run(const struct helpers *helpers, const struct task *task)
{
    return !is_busy(helpers, task->slot) &&
           !(task->waits && helpers->waiting[task->in_transaction] != NULL) &&
           !(task->endless && helpers->endless == HELPERS - 1);
}

/* Lock held. */
static struct task *take_out(struct helpers *helpers, struct task **at)
{
    struct task *task = *at;
    *at = task->next;
    helpers->last = *at == NULL ? at : helpers->last;
    return task;
}

/* The oldest task that can run now; NULL = none. Lock held. */
static struct task *take(struct helpers *helpers)
{
    struct task **at = &helpers->first;
    while (*at != NULL && !can_run(helpers, *at)) {
        at = &(*at)->next;
    }
    return *at == NULL ? NULL : take_out(helpers, at);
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
    if (helpers->first != NULL) {
        pthread_cond_signal(&helpers->posted);
    }
    pthread_mutex_unlock(&helpers->lock);
}

static void *help(void *context)
{
    struct worker *self = context;
    struct helpers *helpers = self->node->helpers;
    const unsigned index = index_of(self);
    thread_set_name("torc-helper");
    bool is_background = false;
    void *signal_stack = signals_stack_create();
    uint64_t progress = 0; /* between tasks the watchdog sees 0, and does not watch */
    pthread_mutex_lock(&helpers->lock);
    for (;;) {
        struct task *task = take(helpers);
        if (task == NULL) {
            if (helpers->stopping) {
                break;
            }
            helpers->idle++;
            pthread_cond_wait(&helpers->posted, &helpers->lock);
            helpers->idle--;
            continue;
        }
        bool stopping = helpers->stopping;
        bool endless = task->endless;
        helpers->busy[index] = task->slot;
        helpers->running[index] = task;
        if (task->waits) {
            helpers->waiting[task->in_transaction] = self;
        }
        helpers->endless += endless;
        pthread_mutex_unlock(&helpers->lock);
        /* Lower the priority only after loading, which must not be slowed: it cannot be raised
         * again. */
        if (!is_background && !atomic_load(&self->node->disk.is_recovering)) {
            thread_set_background();
            is_background = true;
        }
        atomic_store(&self->activity.progress, progress + 1);
        (void)worker_take_view(self); /* a helper has no requests in flight */
        worker_begin(self);
        task->run(task, self, stopping);
        helpers->running[index] = NULL;
        headroom_end(self);
        value_notes_tidy(self);
        worker_trim_arguments(self);
        struct worker *worker = task->worker;
        event_queue_add(self);
        if (worker != NULL) {
            mailbox_post(&worker->tasks_done, &task->mail);
            worker_wake(worker);
        }
        progress = atomic_exchange(&self->activity.progress, 0);
        pthread_mutex_lock(&helpers->lock);
        if (worker == NULL) {
            task->is_out = false;
            pthread_cond_broadcast(&helpers->returned);
        }
        helpers->busy[index] = SLOT_COUNT;
        end_waits(helpers, self);
        helpers->endless -= endless;
        pthread_cond_broadcast(&helpers->posted); /* others may wait for the slot */
    }
    pthread_mutex_unlock(&helpers->lock);
    expansions_deinit(expansions_of_thread());
    signals_stack_destroy(signal_stack);
    return NULL;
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
    for (unsigned i = 0; i < HELPERS; i++) {
        if (pthread_create(&helpers->workers[i]->thread, NULL, help, helpers->workers[i]) != 0) {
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
    pthread_cond_broadcast(&helpers->posted);
    pthread_mutex_unlock(&helpers->lock);
    for (unsigned i = 0; i < helpers->started; i++) {
        pthread_join(helpers->workers[i]->thread, NULL);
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
    pthread_cond_signal(&helpers->posted);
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
