/*
 * Tells the operator why slots stay unserved or a ring change is stalled: logs the node that the
 * cluster waits for, if the wait lasts. Control thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_WAIT_LOG_H
#define TORC_NODE_CONTROL_HEALTH_WAIT_LOG_H

#include "ring/capacity.h"
#include "ring/node_id.h"

#include <stdatomic.h>
#include <stdint.h>

struct control_thread;
struct takeover_driver;

struct wait_log {
    struct control_thread *thread;
    const struct takeover_driver *takeover;
    struct node_id node; /* the node that is waited for; zero = none */
    uint64_t say_at_ms;  /* when to log that node next */
    uint64_t shortage_say_at_ms;
    uint64_t shortage;           /* bytes that this node lacked at the last check */
    uint64_t shortage_since_ms;  /* from when on that shortage has not shrunk */
    struct shortage for_removal; /* keeps this node from removing itself: membership/removal.h */
    /* Any thread; for INFO. The memory that some node lacks to take its slots: see quorum_shortage
     * and memory_shortage. */
    _Atomic uint64_t lacking_bytes;
    _Atomic uint32_t lacking_node; /* the first four bytes of that node's id */
};

/* Call it about once a second. */
void wait_log_tick(struct wait_log *log, uint64_t now_ms);

#endif
