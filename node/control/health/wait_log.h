/*
 * Logs the findings of the diagnosis (ring/diagnosis/) that last. It uses only what this node knows
 * without asking the others. Control thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_WAIT_LOG_H
#define TORC_NODE_CONTROL_HEALTH_WAIT_LOG_H

#include "node/os/spinlock.h"
#include "ring/membership/capacity.h"
#include "ring/membership/rebuild.h"
#include "ring/node_id.h"

#include <stdint.h>

#define WAIT_LOG_FINDINGS_MAX 16 /* the first ones; the rest follow from them, or repeat them */

struct cluster_probe;
struct control_thread;
struct takeover_driver;

struct wait_log {
    struct control_thread *thread;
    const struct takeover_driver *takeover;
    const struct cluster_probe *probe;
    struct logged_finding {
        const char *kind;
        struct node_id node; /* zero = none */
        uint64_t say_at_ms;  /* UINT64_MAX = not again */
    } findings[WAIT_LOG_FINDINGS_MAX];
    size_t finding_count;
    uint64_t well_epoch;         /* of the last view in which there was nothing to log */
    uint64_t shortage;           /* bytes that this node lacked at the last check */
    uint64_t shortage_since_ms;  /* from when on that shortage has not shrunk */
    struct shortage for_removal; /* keeps this node from removing itself: membership/removal.h */
    struct spinlock lock;
    /* Under `lock`; only the control thread writes it. The memory that some node lacks to take its
     * slots: see quorum_shortage and memory_shortage. */
    struct shortage shown;
    struct rebuild rebuild; /* likewise: see quorum_rebuild */
};

/* Call it about once a second. */
void wait_log_tick(struct wait_log *log, uint64_t now_ms);
/* The shortage that INFO shows. Any thread. */
struct shortage wait_log_shortage(struct wait_log *log);
/* Likewise, the verdict on the nodes that are down. */
struct rebuild wait_log_rebuild(struct wait_log *log);

#endif
