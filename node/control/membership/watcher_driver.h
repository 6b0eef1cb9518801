/*
 * Keeps the orders of the node's watcher (node/watcher/watcher.h) up to date: the voters, their
 * addresses and the cluster secrets. Control thread, unless marked otherwise.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_WATCHER_DRIVER_H
#define TORC_NODE_CONTROL_MEMBERSHIP_WATCHER_DRIVER_H

#include <stdint.h>

struct control_thread;
struct quorum_driver;
struct watcher;

struct watcher_driver {
    /* constant once other threads run */
    struct control_thread *thread;
    const struct quorum_driver *quorum_driver;
    struct watcher *watcher; /* borrowed; NULL = it could not be started */

    /* control thread */
    uint64_t look_at_ms; /* when to check again that the watcher lives; monotonic clock */
};

/* Call it at every tick. */
void watcher_driver_tick(struct watcher_driver *driver, uint64_t now_ms);
/* Any thread. The watcher's process id; 0 = there is no watcher. */
int watcher_driver_pid(const struct watcher_driver *driver);

#endif
