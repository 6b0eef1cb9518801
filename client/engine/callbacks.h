/*
 * Runs the program's callbacks. They run on the library's own thread, which the first asynchronous
 * command starts, or in the program's event loop once the program has called torc_fd. Callbacks run
 * without the lock and not on the leader (waiter.h), so they may use the handle, blocking calls
 * included.
 *
 * The library's thread becomes the leader only if there is no leader, and a reply may arrive that
 * no thread waits for. If only long-lived calls are left (futures, subscriptions and tracking), the
 * thread first waits until there has been no blocking call for LOOP_STAND_BY_US. Otherwise each
 * blocking call would cost two thread switches.
 */
#ifndef TORC_CLIENT_ENGINE_CALLBACKS_H
#define TORC_CLIENT_ENGINE_CALLBACKS_H

#include "base/attributes.h"
#include "client/engine/waiter.h"
#include "torc/torc.h"

#include <pthread.h>

struct delivery;

/* Under the handle's lock. */
struct callbacks {
    bool external;     /* the program's event loop polls, not the thread */
    bool loop_is_lost; /* it polls the parent's descriptor: torc_fd or torc_process is due */
    bool started;      /* the thread runs */
    bool promised;     /* the program has been promised callbacks on it */
    bool stopping;     /* it is to end */
    bool idle;         /* it sleeps ... */
    bool stands_by;    /* ... for LOOP_STAND_BY_US, and then looks whether it has to lead */
    bool processing;   /* the program is in torc_process, and needs no wake-up */
    bool running;      /* callbacks are running ... */
    pthread_t runner;  /* ... on this thread */
    pthread_t thread;
    struct waiter waiter;         /* of the thread */
    size_t awaited;               /* calls with a callback that are not completed */
    size_t long_lived;            /* futures, subscriptions, and nodes that report changes */
    struct delivery *queue_first; /* callbacks to be run */
    struct delivery *queue_last;
};

/* All but the last require the handle's lock. */

/* Starts the thread, unless it runs or the program has an event loop. 0, TORC_ENOMEM, or
 * TORC_EINVAL: the loop is lost. */
int callbacks_start_thread(struct torc *handle) TORC_MUST_USE;
/* Like callbacks_start_thread, for a callback of the program. The thread then runs until the handle
 * is closed. */
int callbacks_promise_thread(struct torc *handle) TORC_MUST_USE;
/* Switches to the program's event loop. If the thread runs only for the library's own purposes, it
 * is ended, and the lock is released meanwhile. False: callbacks_promise_thread has been called, or
 * the caller is a callback. */
bool callbacks_use_loop(struct torc *handle) TORC_MUST_USE;
/* A future was submitted: the thread takes over if the program does not wait for it soon. If the
 * thread cannot be started, the future goes on only while some thread waits. */
void callbacks_stand_by(struct torc *handle);
/* True if the caller is the thread, and has to run callbacks or to end. */
bool callbacks_thread_has_work(const struct torc *handle);
/* Wakes whoever runs callbacks. */
void callbacks_wake(struct torc *handle);
/* There is no leader: makes the thread lead if it has to. */
void callbacks_offer_lead(struct torc *handle);
/* Queues a callback. Callbacks run in the order of the queue. */
void callbacks_enqueue(struct torc *handle, struct delivery *delivery);
/* True if the calling thread is running callbacks. Calls that they submit are sent afterwards. */
bool callbacks_is_running_here(const struct torc *handle);
/* Runs the callbacks in the queue, and releases the lock meanwhile. */
void callbacks_run(struct torc *handle);
/* Ends the thread. Called without the lock. */
void callbacks_stop_thread(struct torc *handle);

#endif
