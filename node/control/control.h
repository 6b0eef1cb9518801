/*
 * The control thread: gossip, the quorum, views, taking slots over. Workers pass messages to it
 * through the functions marked "any thread".
 */
#ifndef TORC_NODE_CONTROL_CONTROL_H
#define TORC_NODE_CONTROL_CONTROL_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/prng.h"
#include "node/bus/links.h"
#include "node/control/health/clock_watch.h"
#include "node/control/health/crash_notice.h"
#include "node/control/health/peer_figures.h"
#include "node/control/health/wait_log.h"
#include "node/control/health/watchdog.h"
#include "node/control/membership/lone_node.h"
#include "node/control/membership/seed_calls.h"
#include "node/control/membership/twins.h"
#include "node/control/thread/state_file.h"
#include "node/control/views/groups_driver.h"
#include "node/control/views/old_members.h"
#include "node/control/views/voter_report.h"
#include "node/replicas/copy_adapter.h"
#include "ring/farewell.h"
#include "ring/gossip.h"
#include "ring/ring_wish.h"
#include "ring/view.h"

#include <ev.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct node;
struct resolver;
struct takeover_driver;
struct quorum;
struct settings_driver;
struct persistence_driver;
struct inbox_message;

#define WISH_LIMIT_MS 5000 /* a wish that no view has granted by then is dropped */

/* Counters at the last housekeeping, to compute what happens in a second. */
struct rates_seen {
    uint64_t at_ms; /* monotonic clock */
    uint64_t requests, bytes_in, bytes_out;
};

struct control {
    /* constant */
    struct node *node;
    struct ev_loop *loop;
    pthread_t thread;
    struct state_file state_file;
    bool remembers_cluster; /* the state file had a view; set before other threads start */
    struct settings_driver *settings;
    struct persistence_driver *persistence;
    struct resolver *resolver;

    struct twins twins; /* see there */
    struct groups_driver groups;
    struct lone_node lone;
    struct peer_figures figures;
    struct watchdog watchdog;
    struct crash_notice crash_notice;

    /* any thread */
    _Atomic bool name_answered; /* the resolver knows more than when last asked */
    pthread_mutex_t offer_lock;
    _Atomic bool ready; /* for clients: see readiness_update; written by the control thread */
    struct inbox_message *inbox; /* messages of the quorum; offer_lock, as the next five fields */
    struct inbox_message **inbox_tail;
    size_t inbox_count;
    bool wish_prefer; /* this node wants to lead every slot that it owns */
    struct node_id wish_forget;
    struct ring_wish wish_ring; /* owned */

    /* control thread */
    int udp_fd;
    ev_io udp_reader;
    ev_timer tick;
    struct prng prng;
    struct takeover_driver *takeover;
    struct quorum *quorum; /* NULL until the node has joined or founded a cluster */
    struct copy_adapter adapter;
    struct voter_report report;
    struct wait_log wait_log;
    uint16_t peers_of_view[NODES_MAX];
    uint64_t write_at_ms;   /* do not write the state file before */
    uint64_t adopted_at_ms; /* when the present view was installed */
    uint64_t consider_at_ms;
    uint64_t report_at_ms;
    uint64_t catch_up_at_ms;
    uint64_t alert_until_ms; /* it ticks at its usual rate until then */
    struct old_members old_members;
    int refused_last; /* the last error for which a quorum message was refused */
    uint64_t leave_began_ms;
    uint64_t leave_until_ms; /* leaving: stop then at the latest; 0 = not leaving */
    uint64_t leave_at_ms;    /* leaving: when to check again */
    uint64_t leave_say_ms;   /* leaving: when to log again what is not handed over */
    struct clock_watch clock_watch;
    struct farewell farewell; /* leaving: the last look at those who stay */
    bool said_goodbye;
    bool said_ready;
    struct transports transports;
    ev_prepare before_sleep;
    struct links links;          /* to the peers */
    uint64_t housekeeping_at_ms; /* when next due, as the next two; monotonic clock */
    uint64_t introduce_at_ms;
    uint64_t exchange_at_ms;
    struct rates_seen rates_seen;
    bool name_known;           /* where this node's announced name leads */
    uint64_t name_say_ms;      /* no warning about it is logged before */
    bool fetching;             /* a request for a view is in flight */
    struct seed_calls seeds;   /* as the next four fields: see find_members.h */
    uint32_t search_period_ms; /* between two questions to a seed; 0 = nobody is missed */
    uint64_t look_at_ms;
    uint64_t alone_since_ms; /* without a lease; 0 = it has one */
    uint64_t alone_say_ms;
    int exit_code;
};

/* The calling thread will be the control thread. */
struct control *control_create(struct node *node);
void control_destroy(struct control *control);
/* Opens the gossip port. TORC_EIO, logged. */
int control_listen(struct control *control) TORC_MUST_USE;
/* The thread's function: joins or founds a cluster, then runs until the node stops. */
void *control_run(void *control);

/* Any thread. Asks the voters for a change of the view. `prefer`: this node becomes primary of
 * every slot that it owns. `forget`: that node is removed, if it is down; NULL = none. */
void control_wish(struct control *control, bool prefer, const struct node_id *forget);
/* The same for a change of the ring. The wish moves to the control thread, and *ring is left
 * empty. */
void control_wish_ring(struct control *control, struct ring_wish *ring);
/* Control thread. True while files can wait: slots are being taken over, and nobody serves them
 * until that is done. */
bool control_serves_first(const struct control *control, uint64_t now_ms);
/* Control thread. Installs the view if it is newer than the installed one, and tells gossip. */
void control_adopt_view(struct control *control, const struct view *view);
/* Control thread. Requests a node's view, and installs it if it is newer. */
void control_fetch_view(struct control *control, const struct node_id *from);

/* join.c. Control thread: gets the first view. Goes on with the remembered view, or asks the seeds,
 * or founds a cluster. Blocks until there is a view. NULL: the node must stop. */
struct view *join_cluster(struct control *control, const struct view *remembered);

/* leave.c. Control thread: while the node is leaving, checks how far it has got, and stops it in
 * the end. */
void leave_tick(struct control *control, uint64_t now_ms);

#endif
