/*
 * One worker thread: an event loop with its own listening sockets, clients, links to peers, and the
 * streams that it sends. Workers share the slots (under their locks), and no other data that
 * changes. Modules in the layers above core/ keep their part of a worker behind a pointer here;
 * node/loop.c creates the worker and runs the loop.
 */
#ifndef TORC_NODE_CORE_WORKER_H
#define TORC_NODE_CORE_WORKER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/prng.h"
#include "node/commands/key_events.h"
#include "node/core/answer.h"
#include "node/core/batch_ends.h"
#include "node/core/call_tally.h"
#include "node/core/headroom.h"
#include "node/core/job_schedule.h"
#include "node/core/node.h"
#include "node/core/overload.h"
#include "node/core/overruns.h"
#include "node/core/stats/activity.h"
#include "node/core/stats/command_stats.h"
#include "node/core/streams.h"
#include "node/os/mailbox.h"
#include "node/os/transport.h"
#include "node/resp/request_parser.h"
#include "node/store/eviction/evictor.h"
#include "node/store/keys/compact.h"

#include <ev.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define WORKER_BUFFER_KEPT (64u * 1024)

struct bus_connection;
struct copy_audit_walk;
struct client_index;
struct guesses;
struct client_review;
struct compression_thread;
struct connection;
struct coordinators;
struct remote_changes;
struct remote_reads;
struct replica_stream;
struct script_thread;
struct link;
struct links;
struct merging;
struct mover;
struct request;
struct refills;
struct histories;
struct candidate;
struct lingering_close;
struct copy_adapter;
struct stream_sender;
struct tenancy_thread;

enum listener_kind {
    LISTEN_CLIENT,
    LISTEN_DIRECT,
    LISTEN_BUS,
    LISTEN_TLS_CLIENT,
    LISTEN_TLS_DIRECT,
    LISTEN_SENTINEL,
    LISTEN_REPLICA,
    LISTEN_TLS_REPLICA,
    LISTEN_MEMCACHED,
    LISTEN_TLS_MEMCACHED,
    LISTEN_UNIX,
    LISTENER_COUNT
};

static inline bool listener_is_memcached(enum listener_kind kind)
{
    return kind == LISTEN_MEMCACHED || kind == LISTEN_TLS_MEMCACHED;
}

static inline bool listener_is_tls(enum listener_kind kind)
{
    return kind == LISTEN_TLS_CLIENT || kind == LISTEN_TLS_DIRECT || kind == LISTEN_TLS_REPLICA ||
           kind == LISTEN_TLS_MEMCACHED;
}

struct listener {
    struct worker *worker;
    enum listener_kind kind;
    int fd;
    uint32_t backlog; /* as last set: see overload_backlog */
    ev_io watcher;
    struct listener *next; /* the same port at the next address of --bind; owned */
};

/* The request IDs that a worker gives to writes, all with one origin: see
 * replication/outcomes.h. */
struct request_ids {
    uint64_t origin; /* 0 = not known yet */
    uint64_t last_id;
    struct request *first; /* unfinished requests with such an ID, oldest first */
};

/* State of requests/machine/outcome_upkeep.h. Times are of the monotonic clock. */
struct outcome_upkeep {
    uint64_t age_at_ms; /* 0 = the worker has not ticked yet */
    uint64_t trim_at_ms;
    uint32_t trim_slot; /* where the next step begins */
};

#define CLIENT_NUMBERS 4096u

/* See requests/peer/client_numbers.h. */
struct client_numbers {
    uint32_t users[CLIENT_NUMBERS]; /* how many connections use each number */
    uint32_t in_use;                /* how many numbers are in use */
    uint16_t last;                  /* the number that was given out last */
};

/* A worker's state for forwarding to one slot, in one struct so that it costs one cache miss. */
struct slot_route {
    uint32_t sent;    /* requests in flight to the slot's primary */
    uint16_t primary; /* 1 + index of the peer last forwarded to under this view; 0 = none */
    /* A request came back unexecuted while others, which may have been executed, were still in
     * flight. Hold the slot's requests until those are answered too, then send them in order. */
    bool recalled;
    bool has_copy; /* with a `primary`: this node is a replica, and may be able to answer reads */
};

/* Each request that waits is in one of these lists, by its reason: see requests/machine/request.h.
 */
struct wait_lists {
    struct request *held;           /* retried every 10 ms, and when a view comes */
    struct request *unacknowledged; /* wait for the replicas' acknowledgements */
    struct request *publishers;     /* whose messages are due, in order: see replies.h */
    struct request *others;         /* each is woken by an event of advance.h */
    bool held_unsorted;             /* `held` is not in the order of `sequence` */
    struct connection *deferring;   /* clients whose deferred requests may be due: see order.h */
};

/* Belongs to transactions/. Each pointer is NULL until it is needed. */
struct worker_transactions {
    uint64_t unsampled;                /* transactions since the last sample: crossing_sample.h */
    uint64_t sampled_ms;               /* when that sample was taken; wall clock */
    struct coordinators *coordinators; /* of transactions over several slots */
    struct merging *merging;           /* of its clients' EXECs: see merging.h */
    struct store *scratch;             /* where values of several slots are brought together */
    struct guesses *guesses;           /* predicted replies for scripts over several slots */
    struct pop_queue *pop_queues;      /* one for each slot: see pop_queue.h */
    struct queued_pop *due_pops;       /* those that cross_waits_go_on is to start */
    uint64_t last_attempt;             /* numbers the attempts of this worker's transactions */
    /* While a helper executes a step for its own coordinator: the argument that the slot may
     * borrow until the transaction ends. Size 0 at other times. See
     * transactions/commit/long_work.c. */
    struct bytes lent;
    struct awaited_release awaited; /* set with CALL_NEEDS_VALUES, and by a step with CALL_WAITS */
    bool has_due_merges;            /* merging_go_on has work to do */
    bool pops_first; /* the last pop from several slots found a value at its first key */
};

/* Belongs to tracking/. */
struct worker_tracking {
    struct remote_reads *remote_reads;     /* keys that its clients cache from other nodes */
    struct remote_changes *remote_changes; /* changes at other nodes; NULL until a client asks */
    unsigned bcast_clients;                /* the clients that have asked for those changes */
    unsigned trim_slot;                    /* where tracking_trim goes on */
    bool is_over_limit;                    /* more keys are tracked than allowed */
};

/* Belongs to usage/: which calls the thread samples. */
struct worker_usage {
    _Atomic uint32_t threshold; /* see hit_curve_threshold; any thread, but it seldom changes */
    int32_t countdown;          /* uses of keys that pass before the next sample for the prefixes */
    uint32_t gap;               /* the mean with which the countdown was drawn */
    uint32_t noise;
    uint64_t last_use; /* identifies the last use of a key of the curve's sample */
    uint32_t repeats;  /* of that use */
};

#define STAMPS_UNACKNOWLEDGED_MAX 1024

/* Belongs to slots/stamps.h. */
struct worker_stamps {
    uint64_t of_batch; /* the stamp of the writes in the open batch */
    bool has_writes;   /* that batch has some */
    size_t unacknowledged_count;
    uint16_t unacknowledged[STAMPS_UNACKNOWLEDGED_MAX]; /* slots whose stamps wait for replicas */
    struct batch_ends ends;                             /* any thread may read it */
};

/* The key groups, as a worker routes by them: see requests/machine/moving_keys.h and groups/. */
struct worker_groups {
    const struct key_groups *now;    /* changes with the worker's view, so never within a batch */
    const struct key_groups *steady; /* equal to `now`, but NULL while a change is under way */
    uint64_t version;                /* of `now`, which may be freed while a helper is idle */
    bool is_changing;
    bool is_cut_off;          /* long without a lease, so clients are not held for a key move */
    uint64_t last_sequence;   /* of the requests that began before `now` */
    uint64_t begun, begun_ms; /* the version whose step it has begun, and when */
    uint64_t leased_ms;
    uint64_t held_ms;              /* when the change under way began to hold requests */
    _Atomic bool is_stuck;         /* the step is overdue, so clients are not held; any thread */
    _Atomic uint64_t carried_out;  /* the last version whose step it has done; any thread */
    _Atomic uint64_t oldest;       /* the oldest version that it uses; any thread */
    struct room_check *room_check; /* of worker 0; usually NULL */
    struct mover *mover;           /* of worker 0; usually NULL */
};

/* How far a worker has come with closing its clients: see requests/client/drain.h. */
enum drained {
    DRAINED_NOTHING,
    DRAINED_REQUESTS, /* the requests under way have their replies */
    DRAINED_ALL,      /* the replies have arrived, and the connections are closed */
};

struct worker {
    /* constant */
    struct node *node;
    unsigned index;
    bool is_helper;   /* see helpers.h */
    bool wraps_calls; /* all calls are timed and use handler_call; set by worker_begin */
    /* Set by worker_begin. They are not in the state of their features, because each call tests
     * them. */
    bool hooks_calls;  /* all calls use handler_call: for flash, or because it `notes_values` */
    bool notes_values; /* see value_notes.h */
    uint64_t bit;      /* this worker's bit in replica_stream.waiting */
    pthread_t thread;
    struct ev_loop *loop;

    /* any thread */
    ev_async wake; /* only through worker_wake */
    _Atomic bool woken;
    _Atomic bool look_at_clients; /* there are clients to kill, or a pause has ended */
    _Atomic bool compacting;      /* it is moving keys out of sparse pages, slot by slot */
    _Atomic bool stats_reset;     /* CONFIG RESETSTAT: see command_stats_restart */
    _Atomic bool view_came;       /* there is a new view: held requests may be able to go on */
    _Atomic bool holds_requests;  /* it held a request or a stream when its last round ended */
    _Atomic bool clients_moved;   /* its clients have left, or had their time: sentinel/moving.h */
    _Atomic uint8_t drained;      /* enum drained */
    _Atomic size_t waiting_count; /* length of waits.unacknowledged; only this worker writes it */
    struct mailbox posted; /* blocked requests of this worker that were served or taken out */
    _Atomic bool has_answers;
    struct budget_waiter *answered; /* for ledger_resume; the ledger's lock */
    struct mailbox tasks_done;      /* by helpers: see helpers.h */
    struct mailbox async_replies;   /* given by other threads: see async_reply.h */
    struct mailbox arrivals;        /* from handshakers: see accepted_socket.h */
    struct mailbox invalidations;   /* for its clients */
    struct mailbox dirty_streams;   /* that it sends, and that have something new */
    struct mailbox moved_clients;   /* from other workers: see client_move.h */
    struct worker_moves moves;

    /* this worker */
    struct activity activity; /* other threads read a part: see activity.h */
    struct worker_usage usage;
    struct tenancy_thread *tenancy; /* see tenancy.h; NULL while there are no tenants */
    struct worker_stats stats;
    struct command_stats command_stats;
    struct listener listeners[LISTENER_COUNT];
    ev_prepare before_sleep;
    ev_idle more_to_do; /* active: the loop does not sleep */
    ev_timer tick;
    enum job_pace pace;      /* of `tick` */
    const struct view *view; /* the view it works with; NULL before it has one */
    uint64_t view_epoch;
    struct worker_groups groups;
    struct prng prng;
    struct transports transports;
    struct argument_list arguments; /* of the batch under way */
    struct argument_list replayed;  /* of a held request, or an effect being applied */
    struct argument_list looked_at; /* arguments of an effect that is being published, while the two
                                       above are in use */
    const struct key_events *events; /* NULL: keyspace notifications are off; set by worker_begin */
    struct key_events all_events;
    struct answer new_events;   /* in its `messages`: events that are not in the event queue yet */
    struct buf messages;        /* of the command that is being executed: see messages.h */
    struct buf effects;         /* of the command that is being executed */
    struct buf key_log;         /* of the command that is being executed */
    struct buf used_keys;       /* keys that this command reads at a replica: see key_uses.h */
    struct buf found_keys;      /* struct bytes each: see copy_host.find_keys */
    struct call_tally tally;    /* of the commands inside a transaction or script */
    bool serves_waiters;        /* it is serving blocked commands of a slot: see blocking.c */
    struct answer reply_buffer; /* replies of the batch under way */
    struct buf early_reply;     /* of a filter or a refusal: see requests/replies/refuse.h */
    struct worker_transactions transactions;
    struct script_thread *scripts; /* see scripts/scripts.h */
    struct headroom headroom;      /* of a helper */
    struct overruns overruns;      /* of a worker */
    bool has_large_request;        /* a large request is being dispatched, in a batch of its own */
    bool has_lease;                /* when the present batch began */
    bool may_execute;              /* it has the lease, and the request is not a large one */
    uint32_t missed_user_changes;  /* the node's counter when the present batch began */
    uint64_t term;                 /* when the present batch began */
    struct copy_adapter *adapter;
    struct refills *refills;
    struct histories *histories;
    struct copy_audit_walk *audit_walk;       /* its part in checking copies */
    uint64_t now_wall_us, now_wall_ms;        /* when the present batch began */
    uint64_t now_monotonic_ms;                /* the same moment, for ages and deadlines */
    struct session peer_session;              /* the session under which effects are applied */
    struct connection *connections;           /* the oldest first */
    struct lingering_close *lingering_closes; /* the oldest first; refused_count of them */
    unsigned refused_count;
    struct client_index *client_index; /* `connections`, by client id */
    struct overload overload;
    struct connection *turns, *newcomers; /* see requests/client/client_queue.h */
    const struct link *link_in_turn;      /* its waiting clients are being served; or NULL */
    unsigned links_followed;              /* how often that was tried */
    bool has_full_link;                   /* clients may have to wait for a link */
    bool puts_clients_off;                /* see requests/client/accepting.h */
    bool has_peer_input;                  /* a peer's requests wait for the next round */
    size_t made;                          /* bytes of large replies in the present client's turn */
    struct connection *pushing;           /* clients with messages to send, the oldest first */
    struct connection *waiting_clients;   /* see requests/machine/giving_up.h */
    struct connection *corked;            /* see requests/replies/cork.h */
    struct connection *unread;            /* clients that have not read all their replies */
    struct read_ahead *reading_ahead;     /* see requests/client/read_ahead.h */
    uint64_t moving_until_ms;        /* 0 = its clients were not told to move; monotonic clock */
    struct connection *room_holders; /* clients with memory for a request: see large_request.h */
    struct bus_connection *bus_connections;
    uint64_t last_bus_number;
    unsigned bus_held;                 /* streams that wait for a view */
    struct links *links;               /* to the peers */
    struct stream_sender *senders;     /* of the streams that it sends */
    bool acks_arrived;                 /* look at waits.unacknowledged before sleeping */
    bool has_refilled;                 /* it has sent or received a part of a slot in this round */
    uint64_t senders_due, waiters_due; /* bits of the workers for worker_wake_due */
    struct wait_lists waits;
    size_t lazy_count;        /* unacknowledged requests whose answers are `lazy` */
    struct request_ids names; /* request IDs of the writes that it forwards */
    /* Request IDs of blocking commands. They have their own origin, since a command that waits
     * for long would keep later writes from being settled. */
    struct request_ids wait_names;
    struct outcome_upkeep outcome_upkeep;
    struct request *spare_requests; /* see request.h */
    size_t spare_bytes;
    size_t request_count; /* in use */
    struct {
        int64_t named_parts, requests;
    } entered;             /* its part of those sums in the ledger: see node/named_parts.h */
    struct buf frame_head; /* what precedes the command in the request that is being forwarded */
    struct slot_route routes[SLOT_COUNT];
    bool knows_primaries; /* some route has a `primary` */
    /* For a route with a `primary`: 1 + index of a peer in this zone that is a replica; 0 = none.
     * See requests/machine/zone_read.h. */
    uint16_t zone_replicas[SLOT_COUNT];
    bool knows_zone_replicas; /* some entry was ever set */
    uint32_t held_count[SLOT_COUNT];
    uint32_t coordinated[SLOT_COUNT]; /* how many of a route's `sent` are local transactions */
    struct client_numbers client_numbers;
    struct request *client_waits[CLIENT_NUMBERS]; /* held requests and transactions, by client */
    uint64_t looks;         /* how often it has tried the held requests again */
    uint64_t last_sequence; /* of the last request that began */
    struct worker_stamps stamps;
    struct worker_tracking tracking;
    struct broadcast *key_uses; /* see requests/execute/key_uses.h; NULL until needed */
    bool key_uses_due;
    uint32_t sent_total;   /* sum of all `sent`: usually 0, and then the table is not read */
    uint16_t sweep_slot;   /* where the expiry sweep goes on */
    uint64_t sweep_due_ms; /* when that sweep has work again, as of its last step; wall clock */
    bool sweep_behind;     /* the expiry sweep has more to do than its slice allows */
    struct job_schedule schedule;
    struct evictor evictor;
    struct evictor write_evictor; /* for writes to the slots of a full node: see replica_room.h */
    struct compression_thread *compression; /* see value_notes.h */
    unsigned compact_slot;                  /* where compaction goes on */
    struct compact_cursor compact_cursor;
    int64_t compact_ahead; /* bytes that compaction has passed before evictions paid for them */
    int64_t primary_after_eviction; /* what the last write that evicted aimed at; 0 = none has */
    uint64_t accept_paused_until_ms;
    struct candidate *candidates; /* the oldest first: see requests/client/full_ports.h */
    size_t candidate_count;
    uint64_t freed_at_us; /* when it last freed part of a big value; monotonic clock */
    /* Worker 0: node->room_request as last sent. */
    uint64_t room_request;
    struct flush_run *flush; /* of worker 0; usually NULL: see delayed_flush.h */
    bool holds_clients;      /* some connection may be held: see requests/machine/pause.h */

    /* constant */
    struct client_review *review; /* see requests/machine/client_review.h */
};

/* Any thread. Makes the worker look at acknowledgements, views, kills and streams. */
void worker_wake(struct worker *worker);
/* Tells the stream's sender that there is data to send. `caller`: the calling worker; or NULL. */
void worker_note_stream(const struct worker *caller, struct node *node,
                        struct replica_stream *stream);
/* This worker, at the end of a round. Wakes the senders of the streams that it has appended to, and
 * the workers whose acknowledgements it has received. Woken earlier, they would each take only the
 * first of a batch, and sleep again. */
void worker_wake_due(struct worker *worker);
/* Any thread. Makes all workers retry their held requests, for example because a view has come or a
 * slot is free again. */
void workers_look_again(struct node *node);
/* As workers_look_again, but only for the workers with these bits. It does not wake `caller`, which
 * looks before it sleeps. `caller` may be NULL. */
void workers_look_again_among(struct node *node, uint64_t bits, const struct worker *caller);
/* As workers_look_again, but wakes only the workers that hold a request or a stream. */
void workers_retry_held(struct node *node);

/* This worker. Counts error replies; `error` as in command_stats_error. */
void worker_count_errors(struct worker *worker, struct bytes error, uint64_t count);
/* True for CLUSTERDOWN, TRYAGAIN and UNCERTAIN. Nodes hide most such errors by trying again, so
 * only the client's node counts them, when the client gets them. */
bool error_is_transient(struct bytes error);
/* As worker_count_errors, for a reply that does not go straight to a client. Skips transient
 * errors. */
void worker_count_lasting_errors(struct worker *worker, struct bytes error, uint64_t count);

/* The sizes of the worker's pending messages and events, saved before work that may be undone. */
struct messages_savepoint {
    size_t messages, events; /* bytes */
};
struct messages_savepoint worker_save_messages(const struct worker *worker);
/* Drops the messages and events that were added after the savepoint. */
void worker_cut_messages(struct worker *worker, struct messages_savepoint savepoint);

/* This worker. Call it before executing anything: it reads the clock, the lease and the term. */
void worker_begin(struct worker *worker);
/* This worker. Reads only the wall clock anew. */
void worker_read_clock(struct worker *worker);
/* Shrinks the worker's argument lists after a request with very many arguments. No list may be in
 * use. */
void worker_trim_arguments(struct worker *worker);
/* True if the node has the cluster's current settings: see enum forwarding. Without them it
 * forwards nothing, and serves no slot. */
bool worker_is_current(const struct worker *worker);
/* True if the reply to a command that was executed in that term may be sent now. */
bool worker_may_answer(const struct worker *worker, uint64_t term);
/* True if the node's view no longer has this epoch, or if it is installing a view that deposes
 * it. */
bool worker_epoch_is_outdated(const struct worker *worker, uint64_t epoch);
/* Switches to the node's present view. True if that view is newer: the caller must then reroute the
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
static inline uint16_t worker_known_primary(const struct worker *worker, uint16_t slot)
{
    return worker->knows_primaries && slot < SLOT_COUNT && worker->routes[slot].primary != 0
               ? (uint16_t)(worker->routes[slot].primary - 1)
               : PEER_NONE;
}
/* True if requests for the slot are in flight to its primary. Until they are answered, no later
 * request for the slot may be executed here. */
static inline bool worker_is_behind(const struct worker *worker, uint16_t slot)
{
    return worker->sent_total > 0 && slot < SLOT_COUNT && worker->routes[slot].sent > 0;
}

/* True if the worker holds requests for the slot. Checks the list first, to save a cache miss. */
static inline bool worker_has_held(const struct worker *worker, uint16_t slot)
{
    return TORC_UNLIKELY(worker->waits.held != NULL) && slot < SLOT_COUNT &&
           worker->held_count[slot] > 0;
}

#endif
