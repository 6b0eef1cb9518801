/*
 * Runs the consensus on views (ring/quorum/quorum.h): passes its messages in and out, writes its
 * promises to the state file, installs the views that it decides, and publishes this node's lease.
 * Control thread, unless marked otherwise.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_QUORUM_DRIVER_H
#define TORC_NODE_CONTROL_VIEWS_QUORUM_DRIVER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "node/control/views/old_members.h"
#include "ring/membership/ring_proposal.h"
#include "ring/view/view.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct history;
struct inbox_message;
struct settings_driver;
struct takeover_driver;
struct voter_report;

/* Changes of the view that clients have asked for, and that the quorum has not been given yet. */
struct view_proposals {
    bool prefer;               /* this node is to lead every slot that it owns */
    struct node_id forget;     /* the node to remove; zero = none */
    struct ring_proposal ring; /* owned */
};

struct quorum_driver {
    /* constant */
    struct control_thread *thread;
    struct takeover_driver *takeover;
    struct settings_driver *settings;
    struct voter_report *report;
    struct history *history;

    /* any thread, under `lock` */
    pthread_mutex_t lock;
    struct inbox_message *inbox; /* messages of the quorum */
    struct inbox_message **inbox_tail;
    size_t inbox_count;
    struct view_proposals proposed;

    /* any thread: until when quorum_is_in_touch counts, by clock_lease_ms */
    _Atomic uint64_t in_touch_until_ms;

    /* control thread; times are monotonic */
    uint64_t install_at_ms; /* no view is installed before */
    uint64_t consider_at_ms;
    uint64_t report_at_ms;
    uint64_t quiet_until_ms; /* see quorum_driver_keep_quiet */
    struct old_members old_members;
    int refused_last; /* the last error for which a quorum message was refused */
    bool fetching;    /* a request for a view is in flight */
    bool was_drained; /* this node was removed after others had all its slots on their disks */
    bool has_left;    /* quorum_driver_leave was called */
};

/* The caller has set the constant fields, and zeroed the others. */
void quorum_driver_init(struct quorum_driver *driver);
/* Also frees the quorum. */
void quorum_driver_deinit(struct quorum_driver *driver);

/* Starts with that view. `durable` has the promises made before a restart. TORC_E..., logged. */
int quorum_driver_start(struct quorum_driver *driver, const struct view *view,
                        struct bytes durable) TORC_MUST_USE;
/* Handles a message that came as a datagram. */
void quorum_driver_receive(struct quorum_driver *driver, struct bytes message);
/* Requests a node's view, and installs the view if it is newer. */
void quorum_driver_fetch_view(struct quorum_driver *driver, const struct node_id *from);
/* Makes the next tick check whether the view must change, because gossip has reported a change of a
 * member. */
void quorum_driver_consider_soon(struct quorum_driver *driver);
/* Does what is due. Call it at every tick. */
void quorum_driver_tick(struct quorum_driver *driver);
/* Sends no datagram before that monotonic time, so that the voters take this node for dead. 0 ends
 * that. */
void quorum_driver_keep_quiet(struct quorum_driver *driver, uint64_t until_ms);
/* Tells the voters that this node has stopped serving. */
void quorum_driver_leave(struct quorum_driver *driver);
/* After the last tick: waits until that time for a write that is under way, and begins one more if
 * the state file still lacks something. */
void quorum_driver_flush(struct quorum_driver *driver, uint64_t until_ms);

/* Any thread. See quorum_is_in_touch. */
bool quorum_driver_is_in_touch(const struct quorum_driver *driver);
/* Any thread. Queues a message of the quorum that came over the bus. TORC_ENOMEM,
 * TORC_EOVERLOAD. */
int quorum_driver_post(struct quorum_driver *driver, struct bytes message) TORC_MUST_USE;
/* Any thread. Asks the voters for a change of the view. `prefer`: this node becomes primary of
 * every slot that it owns. `forget`: that node is removed, if it is down; NULL = none. */
void quorum_driver_propose(struct quorum_driver *driver, bool prefer, const struct node_id *forget);
/* Any thread. Asks the voters for a change of the ring. Moves *ring, and leaves it empty. */
void quorum_driver_propose_ring(struct quorum_driver *driver, struct ring_proposal *ring);

#endif
