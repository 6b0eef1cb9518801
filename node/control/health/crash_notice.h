/*
 * A request that has crashed this node would crash the next primary too. So before the process
 * dies, it tells other nodes which request that was (docs/internals/protocol.md, "torc.crashed").
 * The signal handler may not encrypt or allocate, so the control thread sends the notice while the
 * handler waits.
 *
 *      a peer's request      to that peer, which does not send it again
 *      a client's request    to all peers, which refuse it once: see requests/execute/fingerprint.h
 *
 * The node also reports a request in which a worker or helper is stuck.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_CRASH_NOTICE_H
#define TORC_NODE_CONTROL_HEALTH_CRASH_NOTICE_H

#include "node/core/stats/activity.h"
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
    struct request_origin stuck_origin; /* the stuck thread, then the control thread */
    unsigned awaited;                   /* control thread; replies that are still to come */
};

/* The hooks for signals_catch_crashes. The workers must exist already. */
struct signal_hooks crash_notice_hooks(struct crash_notice *notice);
/* Control thread, whenever it is woken. Sends the notice if a thread has crashed. True: the process
 * has crashed, and the caller must stop all other work. */
bool crash_notice_send(struct crash_notice *notice);
/* Control thread, after signals_log_backtrace of a stuck thread. Reports that thread's request, if
 * there is one. */
void crash_notice_send_stuck(struct crash_notice *notice);

#endif
