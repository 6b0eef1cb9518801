/*
 * Takes calls away from a node that the cluster has taken down. A frozen node closes no connection,
 * so its silence looks like that of a slow command, a blocked one or a quiet subscription. Only the
 * view tells them apart.
 *
 * A call is *overdue* once it has waited for a whole period. While there is one, the handle asks a
 * node for the epoch in each period, and for the view if the epoch has risen. A few nodes take
 * turns, since any one may be the frozen one. After each answer, connections with overdue calls are
 * closed if their node is down. Those calls then fare as after a crash: see outcome.h.
 *
 * Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_VIEW_WATCH_H
#define TORC_CLIENT_ENGINE_VIEW_WATCH_H

#include <stddef.h>
#include <stdint.h>

struct torc;

/* Zeroed = stopped. It stops when no call waits. */
struct view_watch {
    uint64_t due_ms;           /* the end of this period; 0 = stopped */
    uint64_t period_sequence;  /* of the newest call when this period began */
    uint64_t overdue_sequence; /* calls up to this one are overdue */
    size_t turn;
};

/* Begins a period. Call this when a call is submitted while the watch is stopped. */
void view_watch_start(struct torc *handle);
/* Timers. */
void view_watch_run(struct torc *handle, uint64_t now_ms);

#endif
