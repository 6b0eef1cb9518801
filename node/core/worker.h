/*
 * One worker thread: an event loop with its own listening sockets, clients, links to peers, and the
 * streams that it sends. Workers share the slots (under their locks), and no other data that
 * changes. Modules that come after core/ keep their part of a worker behind a pointer here;
 * node/loop.c creates the worker and runs the loop.
 */
#ifndef TORC_NODE_CORE_WORKER_H
#define TORC_NODE_CORE_WORKER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/prng.h"
#include "node/commands/key_events.h"
#include "node/core/activity.h"
#include "node/core/answer.h"
#include "node/core/call_tally.h"
#include "node/core/command_stats.h"
#include "node/core/headroom.h"
#include "node/core/node.h"
#include "node/core/streams.h"
#include "node/os/mailbox.h"
#include "node/os/transport.h"
#include "node/resp/request.h"
#include "node/store/eviction/evictor.h"

#include <ev.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define WORKER_BUFFER_KEPT (64u * 1024)

struct bus_connection;
struct copy_audit_walk;
struct client_index;
struct guesses;
struct connection;
struct coordinators;
struct cross_script;
struct remote_changes;
struct remote_reads;
struct replica_stream;
struct script_worker;
struct links;
struct mover;
struct request;
struct refills;
struct histories;
struct lingering_close;
struct copy_adapter;
struct stream_sender;

enum listener_kind {
    LISTEN_CLIENT,
    LISTEN_DIRECT,
    LISTEN_BUS,
    LISTEN_TLS_CLIENT,
    LISTEN_TLS_DIRECT,
    LISTEN_SENTINEL,
    LISTEN_UNIX,
    LISTENER_COUNT
};

struct listener {
    struct worker *worker;
    enum listener_kind kind;
    int fd;
    ev_io watcher;
};

/* Names that a worker gives to writes, all with the same origin: see replication/outcomes.h. */
struct names {
    uint64_t origin; /* 0 = not known yet */
    uint64_t last_id;
    struct request *first; /* requests with such a name, oldest first */
};

#define CLIENT_NUMBERS 4096u

/* See requests/peer/client_numbers.h. */
struct client_numbers {
    uint32_t users[CLIENT_NUMBERS]; /* how many connections have each */
    uint32_t in_use;                /* how many have a user */
    uint16_t last;                  /* that was given out */
};

/* What a worker knows of forwarding to one slot. It is together, so that it costs one cache miss.
 */
struct slot_route {
    uint32_t sent;   /* requests in flight to the slot's leader */
    uint16_t leader; /* 1 + the peer to which one was forwarded under this view; 0 = none */
    /* A request came back unexecuted while others, which may have been executed, were still in
     * flight. Hold the slot's requests until those are answered too, then send them in order. */
    bool recalled;
    bool has_copy; /* with a `leader`: this node is a replica, and may be able to answer reads */
};

/* Each request that waits is in one of these lists, by its reason: see requests/machine/request.h.
 */
struct wait_lists {
    struct request *held;           /* are tried again at each tick, and when a view comes */
    struct request *unacknowledged; /* by the replicas */
    struct request *publishers;     /* whose messages are due, in order: see replies.h */
    struct request *others;         /* somebody wakes them */
    bool held_unsorted;             /* not in the order in which they began */
    struct connection *deferring;   /* clients whose deferred requests may be due: see order.h */
};

/* Belongs to transactions/. Each pointer is NULL until it is needed. */
struct worker_transactions {
    uint64_t unsampled;                /* since the last sample of crossing_sample.h, */
    uint64_t sampled_ms;               /* which was taken then; wall clock */
    struct coordinators *coordinators; /* of transactions over several slots */
    struct store *scratch;             /* where values of several slots are brought together */
    struct guesses *guesses;           /* what scripts over several slots get */
    uint64_t last_attempt;             /* the number of the last one that this worker began */
    bool pops_first; /* the last pop from several slots found a value at its first key */
};

/* Belongs to tracking/. */
struct worker_tracking {
    struct remote_reads *remote_reads;     /* keys that its clients cache from other nodes */
    struct remote_changes *remote_changes; /* changes at other nodes; NULL until a client asks */
    unsigned bcast_clients;                /* the clients that have asked for those */
    unsigned trim_slot;                    /* where tracking_trim goes on */
    bool is_over_limit;                    /* more keys are tracked than allowed */
};

/* The key groups, as a worker routes by them: see requests/machine/moving_keys.h and groups/. */
struct worker_groups {
    const struct key_groups *now;    /* they change with the worker's view, so never in a batch */
    const struct key_groups *steady; /* the same; NULL while a change is under way */
    uint64_t version;                /* of `now`, which may be freed while a helper is idle */
    bool is_changing;
    bool is_cut_off;          /* it has long been without a lease, so it holds no client for them */
    uint64_t last_sequence;   /* of the requests that began before `now` */
    uint64_t begun, begun_ms; /* the version that it has begun to carry out, and when */
    uint64_t leased_ms;
    _Atomic uint64_t carried_out;  /* version; the control thread reads it */
    _Atomic uint64_t oldest;       /* version that it still uses; likewise */
    struct room_check *room_check; /* of worker 0; usually NULL */
    struct mover *mover;           /* likewise */
};

struct worker {
    /* constant */
    struct node *node;
    unsigned index;
    bool is_helper;   /* see helpers.h */
    bool wraps_calls; /* all go through headroom_call, and are timed; set by worker_begin */
    uint64_t bit;     /* this worker's bit in replica_stream.waiting */
    pthread_t thread;
    struct ev_loop *loop;

    /* any thread */
    ev_async wake; /* only through worker_wake */
    _Atomic bool woken;
    _Atomic bool look_at_clients; /* there are clients to kill, or a pause has ended */
    _Atomic bool streams_dirty;   /* a stream that this worker sends has something new */
    _Atomic bool compacting;      /* it is moving keys out of sparse pages, slot by slot */
    _Atomic bool stats_reset;     /* CONFIG RESETSTAT: see command_stats_restart */
    _Atomic bool view_came;       /* there is a new view: held requests may be able to go on */
    _Atomic bool clients_moved;   /* the node may stop, for their part: see sentinel/moving.h */
    _Atomic size_t waiting_count; /* length of waits.unacknowledged; only this worker writes it */
    struct mailbox posted;     /* blocked requests of this worker that were served or taken out */
    struct mailbox tasks_done; /* by helpers: see helpers.h */
    struct mailbox async_replies; /* given by other threads: see async_reply.h */
    struct mailbox arrivals;      /* from handshakers: see accepted_socket.h */
    struct mailbox invalidations; /* for its clients */

    /* this worker */
    struct activity activity; /* others read a part: see there */
    struct worker_stats stats;
    struct command_stats command_stats;
    struct listener listeners[LISTENER_COUNT];
    ev_prepare before_sleep;
    ev_idle more_to_do; /* active: the loop does not sleep */
    ev_timer tick;
    const struct view *view; /* the view it works with; NULL before it has one */
    uint64_t view_epoch;
    struct worker_groups groups;
    struct prng prng;
    struct transports transports;
    struct argument_list arguments; /* of the batch under way */
    struct argument_list replayed;  /* of a held request, or an effect being applied */
    struct argument_list looked_at; /* arguments of an effect that is being published, while the two
                                       above are in use */
    const struct key_events *events; /* NULL: nobody wants any; set by worker_begin */
    struct key_events all_events;
    struct answer new_events; /* its messages: events that are not in the event queue yet */
    struct buf messages;      /* of the command that is being executed: see messages.h */
    struct buf effects;       /* of the command that is being executed */
    struct buf key_log;       /* the same */
    struct buf used_keys;     /* the same, at a replica */
    struct buf found_keys;    /* struct bytes each: see copy_host.find_keys */
    struct call_tally tally;  /* of the commands inside it */
    bool serves_waiters;      /* it is serving blocked commands of a slot: see blocking.c */
    struct answer chunk;      /* replies of the batch under way */
    struct buf early_reply;   /* of a filter or a refusal: see requests/replies/refuse.h */
    struct worker_transactions transactions;
    struct script_worker *scripts;     /* see script_worker.h; NULL until needed */
    struct cross_script *cross_script; /* whose handler is being called; or NULL */
    struct headroom headroom;          /* of a helper */
    bool has_large_request;            /* it is under way, and has a batch of its own */
    bool has_lease;                    /* when the present batch began */
    bool may_execute;                  /* it has the lease, and the request is not a large one */
    uint32_t missed_user_changes;      /* of the node, when the present batch began */
    uint64_t term;                     /* when the present batch began */
    struct copy_adapter *adapter;
    struct refills *refills;
    struct histories *histories;
    struct copy_audit_walk *audit_walk;       /* its part in checking copies */
    uint64_t now_wall_us, now_wall_ms;        /* when the present batch began */
    struct session peer_session;              /* the session under which effects are applied */
    struct connection *connections;           /* the oldest first */
    struct lingering_close *lingering_closes; /* the same; and how many */
    unsigned refused_count;
    struct client_index *client_index; /* the same connections, by client id */
    struct connection *turns;          /* clients with requests that may go on, in order */
    size_t made;                       /* bytes of large replies in the present client's turn */
    struct connection *pushing;        /* clients with messages to send, the oldest first */
    struct connection *unread;         /* clients that have not read all their replies */
    uint64_t unread_look_at_ms;        /* when to check them next; monotonic clock */
    struct read_ahead *reading_ahead;  /* see requests/client/read_ahead.h */
    uint64_t moving_until_ms;          /* 0 = its clients were not told to move; monotonic clock */
    struct connection *room_waiters;   /* clients whose large request waits for room */
    struct bus_connection *bus_connections;
    uint64_t last_bus_number;
    unsigned bus_held;                        /* streams that wait for a view */
    struct links *links;                      /* to the peers */
    struct stream_sender *senders[NODES_MAX]; /* by peer; NULL until needed */
    bool acks_arrived;                        /* look at waits.unacknowledged before sleeping */
    struct wait_lists waits;
    size_t lazy_count;       /* of the unacknowledged: nobody waits for their replies */
    struct names names;      /* of writes that it forwards */
    struct names wait_names; /* of blocking commands; they have their own origin, since one that
                                waits for long would keep later writes from being settled */
    uint64_t age_at_ms;      /* when to age outcomes next; monotonic clock */
    struct request *spare_requests; /* see request.h */
    size_t spare_bytes;
    struct buf frame_head; /* what precedes the command in the request that is being forwarded */
    struct slot_route routes[SLOT_COUNT];
    bool knows_leaders; /* otherwise no route has one */
    uint32_t held_count[SLOT_COUNT];
    uint32_t coordinated[SLOT_COUNT]; /* those of a route's `sent` that are transactions here */
    struct client_numbers client_numbers;
    struct request *client_waits[CLIENT_NUMBERS]; /* held ones and transactions, by their client */
    uint64_t looks;         /* how often it has tried the held requests again */
    uint64_t last_sequence; /* of the last request that began */
    struct worker_tracking tracking;
    struct broadcast *key_uses; /* see requests/execute/key_uses.h; NULL until needed */
    bool key_uses_due;
    uint32_t sent_total;    /* sum of all `sent`: usually 0, and then the table is not read */
    uint16_t sweep_slot;    /* where the expiry sweep goes on */
    unsigned sweep_idle;    /* slots looked at since one had expired keys; at most SLOT_COUNT */
    unsigned swept_at_rest; /* slots looked at since the node began to rest, */
    uint64_t sweep_due_ms;  /* and the first expiry in them; wall clock */
    uint64_t swept_at_us;   /* monotonic clock */
    bool sweep_behind;      /* the expiry sweep has more to do than its budget allows */
    struct evictor evictor;
    unsigned compact_slot; /* where compaction goes on */
    uint64_t compact_cursor;
    uint64_t accept_paused_until_ms;
    uint64_t freed_at_us; /* when it last freed part of a big value; monotonic clock */
    uint64_t room_request, room_request_ms; /* worker 0: the last one sent, and when */
    bool holds_clients; /* some connection may be held: see requests/machine/pause.h */
};

/* Any thread. Makes the worker look at acknowledgements, views, kills and streams. */
void worker_wake(struct worker *worker);
/* The stream has something to send. `caller`: the worker whose thread this is; NULL = none. */
void worker_note_stream(const struct worker *caller, struct node *node,
                        struct replica_stream *stream);
/* Any thread. Makes all workers look again at the requests that they hold: a view has come, slots
 * are served again, or nothing else stands in their way. */
void workers_look_again(struct node *node);

/* This worker. Counts error replies; `error` as in command_stats_error. */
void worker_count_errors(struct worker *worker, struct bytes error, uint64_t count);

/* How many messages and events there were before something that may be undone. */
struct messages_mark {
    size_t messages, events; /* bytes */
};
struct messages_mark worker_mark_messages(const struct worker *worker);
/* It was undone. */
void worker_cut_messages(struct worker *worker, struct messages_mark mark);

/* This worker. Call it before executing anything: it reads the clock, the lease and the term. */
void worker_begin(struct worker *worker);
/* This worker. Reads only the wall clock anew. */
void worker_read_clock(struct worker *worker);
/* Frees what requests of very many arguments have left in its lists. None of them may be in use. */
void worker_trim_arguments(struct worker *worker);
/* True if the node has the settings of the cluster that count: see enum forwarding. Without them it
 * passes nothing on, and serves no slot. */
bool worker_is_current(const struct worker *worker);
/* True if the reply to a command that was executed in that term may leave now. */
bool worker_may_answer(const struct worker *worker, uint64_t term);
/* True if the node has another view than that one, or is installing one that deposes it. */
bool worker_epoch_is_outdated(const struct worker *worker, uint64_t epoch);
/* Switches to the node's present view. True if that is a newer one: then the caller must see to the
 * requests in flight (worker_follow_view). */
bool worker_take_view(struct worker *worker);
/* The view that the worker works with, which worker_take_view sets. NULL before the node has
 * joined. Borrowed until the loop sleeps. */
static inline const struct view *worker_view(struct worker *worker)
{
    if (TORC_UNLIKELY(worker->view == NULL)) {
        (void)worker_take_view(worker); /* nothing is in flight before the first view */
    }
    return worker->view;
}
/* The peer that this worker has found to lead the slot; PEER_NONE: ask the slot. Like every route
 * it may be outdated, and then the peer refuses. */
static inline uint16_t worker_known_leader(const struct worker *worker, uint16_t slot)
{
    return worker->knows_leaders && slot < SLOT_COUNT && worker->routes[slot].leader != 0
               ? (uint16_t)(worker->routes[slot].leader - 1)
               : PEER_NONE;
}
/* True if requests for the slot are in flight to its leader. Until they are answered, no later
 * request for the slot may be executed here. */
static inline bool worker_is_behind(const struct worker *worker, uint16_t slot)
{
    return worker->sent_total > 0 && slot < SLOT_COUNT && worker->routes[slot].sent > 0;
}

/* True if the worker holds requests for the slot. The list mostly tells, without the table. */
static inline bool worker_has_held(const struct worker *worker, uint16_t slot)
{
    return TORC_UNLIKELY(worker->waits.held != NULL) && slot < SLOT_COUNT &&
           worker->held_count[slot] > 0;
}

#endif
