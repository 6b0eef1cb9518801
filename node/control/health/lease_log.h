/*
 * Tells the operator when a node that was serving loses its lease, why, and when it serves again.
 * Control thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_LEASE_LOG_H
#define TORC_NODE_CONTROL_HEALTH_LEASE_LOG_H

#include <stdbool.h>
#include <stdint.h>

struct control_thread;

/* Times are by clock_lease_ms. */
struct lease_log {
    struct control_thread *thread;
    uint64_t ticked_ms;
    uint64_t until_ms; /* when the last lease ends, or has ended; 0 = the node has never had one */
    uint64_t stood_ms; /* the longest delay of a tick since the node was last seen with a lease */
    bool has_warned;
};

/* Call it at each tick. `slept_ms`: how long after the last tick this one was due. */
void lease_log_tick(struct lease_log *log, uint64_t slept_ms);

#endif
