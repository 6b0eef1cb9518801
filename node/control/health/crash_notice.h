/*
 * A request that has crashed this node would crash the next primary too. So before the process
 * dies, it names that request (docs/internals/protocol.md, "torc.crashed"). The signal handler may
 * not encrypt or allocate: it leaves the sending to the control thread, and waits a moment for it.
 *
 *      a peer's request      to that peer, which does not send it again
 *      a client's request    to all peers, which refuse it once: see requests/execute/fingerprint.h
 *
 * The same goes for a request in which a worker or helper is stuck.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_CRASH_NOTICE_H
#define TORC_NODE_CONTROL_HEALTH_CRASH_NOTICE_H

#include "node/core/activity.h"
#include "node/os/signals.h"

#include <stdatomic.h>
#include <stdbool.h>

struct control_thread;

enum crash_stage {
    CRASH_NONE,
    CRASH_POSTED,  /* the handler has set `origin` */
    CRASH_SENDING, /* the control thread waits for replies, and does nothing else */
    CRASH_TOLD,
};

struct crash_notice {
    struct control_thread *thread;
    _Atomic int stage;            /* any thread; enum crash_stage */
    struct request_origin origin; /* the crashed thread, then the control thread */
    _Atomic bool has_stuck_origin;
    struct request_origin
        stuck_origin; /* the worker while that is false, else the control thread */
    unsigned awaited; /* control thread; replies */
};

/* For signals_catch_crashes. The node's workers and its control exist. */
struct signal_hooks crash_notice_hooks(struct crash_notice *notice);
/* Control thread, when it is woken. True: the process has crashed, and this thread must do nothing
 * else any more. */
bool crash_notice_send(struct crash_notice *notice);
/* Control thread, after signals_log_backtrace of a stuck thread. Names its request, if it has one.
 */
void crash_notice_send_stuck(struct crash_notice *notice);

#endif
