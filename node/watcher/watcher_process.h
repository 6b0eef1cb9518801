/*
 * Starts and ends the watcher's process (watcher.h).
 *
 * The watcher is a child of the node, so a supervisor sees and signals the node itself. The end of
 * process 1, as in a container, kills all other processes. So there the watcher is the parent: it
 * passes signals on to the node, and exits with the node's exit code.
 */
#ifndef TORC_NODE_WATCHER_WATCHER_PROCESS_H
#define TORC_NODE_WATCHER_WATCHER_PROCESS_H

#include "node/watcher/watcher.h"

/* For main, before it starts a thread or opens a file. Forks, and returns only in the node's
 * process. The result lives as long as the process. NULL, with errno set: there is no watcher. */
struct watcher *watcher_start(int argc, char **argv);
/* True, once, if the watcher has died before the node. Control thread. */
bool watcher_has_died(struct watcher *watcher);
/* For main, before it returns. Ends a watcher that has nothing to say, so that no process stays
 * behind. NULL is allowed. */
void watcher_stop(struct watcher *watcher);

#endif
