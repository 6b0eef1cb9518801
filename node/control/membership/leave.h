/*
 * How a node leaves the cluster without losing data, after SIGTERM or SHUTDOWN. Control thread.
 *
 *      LEAVE_NOT_BEGUN ──► LEAVE_HANDING_OVER ─┬─► LEAVE_SAID_GOODBYE ─┬─► node_stop
 *                                              └─► LEAVE_ALONE ────────┘
 *
 * The node reports that it is leaving. The voters then give its slots to their other owners, or
 * move the slots if they have none (ring/membership/leavers.h). The node waits until it leads no
 * slot, its copies are up to date, its clients have moved (sentinel/moving.h), and the other owners
 * have answered (ring/gossip/farewell.h). Then it drains its clients (requests/client/drain.h),
 * while it still has the lease that their requests need. At last it says goodbye, so that nobody
 * waits for its lease to end. If no other node can take its slots, it only drains its clients. It
 * does the same if the whole cluster stops: see voters_stop_with_leavers and leave_together.
 *
 * The hand-over has no fixed length. It is given up after --leave-timeout without *progress*: a new
 * view, or keys that the node sends while it still leads slots.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_LEAVE_H
#define TORC_NODE_CONTROL_MEMBERSHIP_LEAVE_H

#include "ring/gossip/farewell.h"

#include <stdint.h>

struct control_thread;
struct quorum_driver;
struct twins;

enum leave_state {
    LEAVE_NOT_BEGUN,
    LEAVE_HANDING_OVER, /* it still serves, until --leave-timeout passes without progress */
    LEAVE_SAID_GOODBYE, /* it has given up its lease, and waits for a view that has it as down */
    LEAVE_ALONE,        /* no other node can take its slots, and it waits briefly for its clients */
};

/* Times are monotonic. */
struct leave {
    struct control_thread *thread;
    struct quorum_driver *quorum_driver;
    const struct twins *twins;
    enum leave_state state;
    uint64_t began_ms;
    uint64_t epoch;           /* of the last view that is counted in views_ms */
    uint64_t first_view_ms;   /* how long after began_ms the next view came; 0 = none has */
    uint64_t views_ms;        /* how long the views since began_ms may have waited for disks */
    uint64_t until_ms;        /* when the present state ends at the latest */
    uint64_t told_until_ms;   /* until_ms, as the service manager knows it */
    uint64_t sent_bytes;      /* by refills, at the last look */
    uint64_t bytes_at_view;   /* that refills had sent when the view of `epoch` came */
    uint64_t look_at_ms;      /* when to check again */
    uint64_t say_at_ms;       /* when to log again what is not handed over */
    uint64_t answered_ms;     /* when the drained clients all had their replies; 0 = not yet */
    bool saves_last_copies;   /* beside a bad node. That takes long, so it outlasts a lost lease */
    bool has_given_up_copies; /* last ones, which a running node could have taken */
    struct farewell farewell;
};

/* Once node_leave was called, checks how far the handover has come, and stops the node in the end.
 */
void leave_tick(struct leave *leave, uint64_t now_ms);
/* Any thread. As node_leave, for a node that knows that all nodes stop. It stops voting at once,
 * and exits a few seconds later. So no view takes a node down, and all copies stay current. */
void leave_together(struct leave *leave);
/* For a node on which no slot depends: drains its clients briefly, and stops the node. */
void leave_briefly(struct leave *leave, uint64_t now_ms);

#endif
