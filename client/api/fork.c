#include "client/api/fork.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "client/api/running_loads.h"
#include "client/engine/engine.h"
#include "client/engine/inherit.h"

#include <stdlib.h>

/* Global, because the handlers of pthread_atfork take no argument. */
static struct {
    pthread_mutex_t lock; /* taken before the lock of any handle */
    struct torc *handles;
    bool lacks_handlers;
} process = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void before_fork(void)
{
    DEFER_CANCELLATION();
    resolver_prepare_fork(); /* first, so that the handles go on while it waits */
    (void)pthread_mutex_lock(&process.lock);
    for (struct torc *handle = process.handles; handle != NULL; handle = handle->next) {
        inherit_prepare(handle);
    }
}

static void in_parent(void)
{
    for (struct torc *handle = process.handles; handle != NULL; handle = handle->next) {
        inherit_resume_parent(handle);
    }
    (void)pthread_mutex_unlock(&process.lock);
    resolver_resume_parent();
}

static void in_child(void)
{
    for (struct torc *handle = process.handles; handle != NULL; handle = handle->next) {
        inherit_reset_child(handle);
        loads_abandon(handle->loads);
    }
    (void)pthread_mutex_unlock(&process.lock);
    resolver_reset_child();
}

/* Before a fork, the newest handler runs first. Threads take the program's locks, then a handle's,
 * then the allocator's. So these handlers must be older than the program's, and newer than the
 * allocator's, which the first allocation installs. */
__attribute__((constructor)) static void install_handlers(void)
{
    void *volatile first = malloc(1);
    free(first);
    process.lacks_handlers = pthread_atfork(before_fork, in_parent, in_child) != 0;
}

int fork_register(struct torc *handle)
{
    if (process.lacks_handlers) {
        return TORC_ENOMEM;
    }
    (void)pthread_mutex_lock(&process.lock);
    LIST_APPEND(process.handles, handle, next, previous);
    (void)pthread_mutex_unlock(&process.lock);
    return TORC_OK;
}

void fork_unregister(struct torc *handle)
{
    (void)pthread_mutex_lock(&process.lock);
    if (handle->previous != NULL) {
        LIST_REMOVE(process.handles, handle, next, previous);
    }
    (void)pthread_mutex_unlock(&process.lock);
}

void fork_reopen_loops(void)
{
    (void)pthread_mutex_lock(&process.lock);
    for (struct torc *handle = process.handles; handle != NULL; handle = handle->next) {
        handle_lock(handle);
        engine_claim_loop_fd(handle);
        handle_unlock(handle);
    }
    for (struct torc *handle = process.handles; handle != NULL; handle = handle->next) {
        handle_lock(handle);
        if (handle->has_claimed_loop_fd && engine_open(handle) == TORC_OK) {
            engine_wake(handle);
        }
        handle_unlock(handle);
    }
    (void)pthread_mutex_unlock(&process.lock);
}
