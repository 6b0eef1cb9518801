/*
 * torc_watch: optimistic transactions. engine/transaction.h has their connections. Any thread.
 */
#ifndef TORC_CLIENT_API_WATCH_H
#define TORC_CLIENT_API_WATCH_H

#include <stdbool.h>

/* True while this thread is in torc_watch. Its reads must then come from the primary: WATCH would
 * not notice an old value from a replica, the near cache or a fallback. */
bool watch_is_running(void);

#endif
