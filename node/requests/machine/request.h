/*
 * A request that could not be answered at once, from when it was parsed until its reply leaves: its
 * data, its state, and what it waits for. advance.h moves it from state to state. One thread: the
 * worker that created it. A helper may use its text and its answer while it waits for that helper.
 *
 *      asked by a client      in its connection's queue, answered in order
 *      asked by a join        one child of a command or a transaction
 *      asked by a peer        a request on the bus, answered in any order
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_REQUEST_H
#define TORC_NODE_REQUESTS_MACHINE_REQUEST_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/list.h"
#include "node/bus/link.h"
#include "node/commands/command.h"
#include "node/core/answer.h"
#include "node/core/ledger.h"
#include "node/core/slot_turns.h"
#include "node/core/worker.h"
#include "node/requests/execute/command_to_execute.h"
#include "node/requests/execute/read_keys.h"
#include "replication/outcomes.h"

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct asker;
struct blocking_state;
struct bus_connection;
struct connection;
struct join;

/*
 *      NEW ──► READY ◄──► UNDER_WAY ──► EXECUTED ──► COMMITTED
 *
 * A request may skip states. It goes back to READY if whoever had it has not executed it.
 */
enum request_state {
    STATE_NEW,       /* its creator fills it in */
    STATE_READY,     /* it is to be admitted, and then executed here or handed on */
    STATE_UNDER_WAY, /* somebody else has it, and gives it back with or without its reply */
    STATE_EXECUTED,  /* it has its reply, which a failover might still make untrue */
    STATE_COMMITTED, /* its reply is final, and its asker has it */
};

/*
 * What a request waits for. To add a reason: put it among those of its state, and name it in
 * request.c. Call request_wait where the request cannot go on, and an event of advance.h when
 * it can. Those from WAIT_GROUPS to WAIT_LEADER need no event: the worker tries them again.
 */
enum wait_reason {
    WAIT_NOTHING,
    /* STATE_READY */
    WAIT_ARGUMENTS, /* a helper routes or copies its large arguments */
    WAIT_ORDER,     /* an earlier request of its connection: see order.h */
    WAIT_GROUPS,    /* its keys move to or from a key group; it holds up no other request */
    WAIT_PAUSE,     /* CLIENT PAUSE WRITE */
    WAIT_EARLIER,   /* an earlier request for its slot, which is held or may come back */
    WAIT_SLOT,      /* a long command has the slot, or transactions have locked it */
    WAIT_LEADER,    /* nobody serves the slot now, or this node cannot ask who does */
    /* STATE_UNDER_WAY */
    WAIT_PEER,        /* the node to which it was sent */
    WAIT_HELPER,      /* it takes long: see long_command.h */
    WAIT_TRANSACTION, /* it needs several slots: see transactions/coordinator.h */
    WAIT_VALUE,       /* it blocks in its slot: see blocking.h */
    WAIT_CHILDREN,    /* its parts: see join.h */
    WAIT_MERGE,       /* a helper merges the large replies of its parts */
    WAIT_NODE,        /* another part of this node gives the reply: see async_reply.h */
    /* STATE_EXECUTED */
    WAIT_REPLICAS, /* their acknowledgements, and this node's lease */
    /* STATE_COMMITTED */
    WAIT_PUBLISH,     /* its messages are due: see pubsub/publish.h */
    WAIT_SUBSCRIBERS, /* its messages are on their way to the subscribers' nodes */
    WAIT_REASONS
};

/* What becomes of a client's request that a slot refuses for its key groups: see moving_keys.h. */
enum reroute {
    REROUTE_NEVER,      /* the client gets the error */
    REROUTE_AT_ONCE,    /* a repeated write asks the former slot of its key first */
    REROUTE_AFTER_MOVE, /* nothing follows it on its connection, so it can wait */
    REROUTE_DUE,        /* it does */
};

struct request {
    struct worker *worker;
    enum request_state state;
    enum wait_reason wait;
    struct request *wait_next, *wait_previous;     /* in the worker's list for that reason */
    struct request *client_next, *client_previous; /* see request_list_by_client */
    uint64_t sequence;    /* its place in the order in which the worker created requests */
    uint64_t began_ms;    /* monotonic clock */
    uint64_t deadline_ms; /* the same */

    /* who asks */
    const struct asker *asker;
    struct connection *connection; /* a client; NULL once it is gone */
    struct join *join;             /* a join; NULL once that has cancelled it */
    const struct request *parent;  /* a part of a client's command: that command */
    size_t part;                   /* which child of the join it is */
    void *context;                 /* for whoever has it while it is under way */
    struct bus_connection *bus;    /* a peer; NULL once the connection is gone */
    uint64_t peer_request_id;
    struct request *next;         /* in the asker's queue */
    struct request *previous;     /* likewise, if asked by a peer or a join */
    struct request_origin origin; /* what a crash is blamed on while it is executed */

    /* what is asked */
    const struct command *command;   /* NULL for a chunk of replies */
    const struct command *script;    /* EVAL or its kin, if a client has sent that; else NULL */
    const struct key_groups *groups; /* by which it and its parts are routed */
    struct reservation intake;       /* if its text is large: its room in the ledger */
    uint32_t gaps;                   /* in `text`, which a helper has yet to fill: large_copy.h */
    uint32_t missed_user_changes;    /* of the node, when the client was permitted to ask */
    uint64_t writer;                 /* id of a client that is not told of its own changes; or 0 */
    union {                          /* see order.h */
        uint64_t read_hash;          /* a client's read: of its only key; or 0 */
        uint64_t awaited_read; /* a deferred write: the sequence of the last read before it; or 0 */
    };
    int protocol;
    uint32_t client;        /* the same for all requests of a client: see client_numbers.h */
    uint16_t slot;          /* FRAME_NO_SLOT: see `target` */
    uint16_t target;        /* without a slot: the peer that executes it; PEER_NONE = this node */
    uint16_t database;      /* that the client had selected when it sent the command */
    uint16_t data_slots;    /* where it writes data that later requests may refer to: see order.h */
    uint8_t rank;           /* enum command_rank, as its keys and its script make it */
    bool deferred;          /* its turn on the connection has not come: see order.h */
    bool paused;            /* its client counts as held by CLIENT PAUSE WRITE */
    bool crosses;           /* a script or a blocking command whose keys are in several slots */
    bool is_direct;         /* from a client of the direct port, who may be gone by now */
    bool silent;            /* the client wants no reply (CLIENT REPLY) */
    bool times_out_as_zero; /* WAIT: at the deadline its reply is 0, and no error */
    bool tracked;           /* the client caches what it reads: see tracking.h */
    bool no_touch;          /* CLIENT NO-TOUCH */
    bool is_routed;         /* `groups` are steady, and have all its keys in its slot */
    bool is_incomplete;     /* EXEC: its reply must not leave yet: see late_commands.h */
    struct blocking_state *blocked; /* for a blocking command; owned; NULL otherwise */

    /* its way to another node: see forward.h */
    struct link_request link_request;
    struct write_name write_name;                /* id 0 = no name */
    uint64_t named_ms;                           /* when it got the name; monotonic clock */
    uint64_t named_epoch;                        /* of the view then, or a lower one */
    struct request *named_next, *named_previous; /* in the worker's list, by id */
    uint32_t invalidation_stamp;                 /* remote_reads_stamp when it was sent */
    uint16_t target_sent;                        /* the peer to which it was last sent */
    uint8_t reroute;                             /* enum reroute */
    bool listed;                                 /* the name was given by this worker */
    bool uncertain;                              /* it may have been executed */
    bool was_recalled;                           /* it has come back without a reply */
    bool is_repeated;                            /* its client, or the peer, has sent it before */
    uint64_t heard; /* ack_set_heard when the deadline for the replicas was set */

    /* These stand last: the next request takes their memory over. */
    struct buf text; /* the command and its arguments, as RESP */
    struct answer answer;
    struct read_keys reads; /* if it is tracked */
    struct buf sent_words;  /* usually empty: see large_logs_remember */
    struct buf following;   /* a client's output that waits only for its turn behind this */
};

#define REQUEST_STOPPING "CLUSTERDOWN the node is stopping"
#define REQUEST_UNREADABLE "ERR the request is invalid, or there is no memory for its arguments"
#define REQUEST_REPLY_LOST                                                                         \
    "UNCERTAIN a node had no memory for the reply; a write may or may not have been made"
#define REQUEST_BUFFER_KEPT 2048 /* by a request that has ended, for the next one */

/* NULL if there is no memory. */
struct request *request_create(struct worker *worker, const struct asker *asker);
void request_destroy(struct request *request);
/* Requests that have ended are kept with their small buffers, so that forwarding a request, or
 * waiting for a replica, allocates nothing. This frees them. */
void requests_free_spare(struct worker *worker);

/* The arguments of its request, in the list `replayed` of a worker or helper. A helper may get
 * NULL: it is the first to read all of a peer's large request, which may be invalid. */
const struct bytes *request_arguments(struct request *request, struct worker *worker, size_t *argc);
/* How to execute it, except for the arguments. */
struct execution request_execution(struct request *request, struct session *session);
/* The session under which it is executed, for which tracked reads are noted. */
struct session *request_session(const struct request *request);
/* Where its execution is to list what it reads; NULL: nobody asks, or its arguments say so. */
struct read_keys *request_reads(struct request *request);
/* Removes the name that this worker gave to a write: it will not be sent again under it. */
void request_forget_name(struct request *request);

/* No request of the connection with a lower sequence is unanswered. */
uint64_t requests_oldest_sequence(const struct connection *connection);

/* For a write that may have been made already: the epoch in which it was first sent. Else 0. */
static inline uint64_t request_repeat_epoch(const struct request *request)
{
    return request->uncertain || request->is_repeated ? request->named_epoch : 0;
}

static inline uint64_t request_timeout_ms(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->config.proxy_timeout_ms, memory_order_relaxed);
}
/* Its time begins anew: what it has waited for so far does not count. */
void request_renew_deadline(struct request *request);

/* Deep pipelines have more requests under way than the CPU's cache holds. NULL is allowed. */
static inline void request_prefetch(const struct request *request)
{
    for (size_t at = 0; request != NULL && at < sizeof(*request); at += CACHE_LINE) {
        __builtin_prefetch((const char *)request + at, 1);
    }
}

/* ---- states and waits. Inline: with a constant argument, little is left of them. ---- */

const char *request_state_name(enum request_state state);
const char *wait_reason_name(enum wait_reason reason);

static inline void request_enter(struct request *request, enum request_state state)
{
    assert(request->wait == WAIT_NOTHING);
    assert(state >= request->state || (state == STATE_READY && request->state == STATE_UNDER_WAY));
    request->state = state;
}

static inline enum request_state state_of_wait(enum wait_reason reason)
{
    return reason >= WAIT_PUBLISH    ? STATE_COMMITTED
           : reason == WAIT_REPLICAS ? STATE_EXECUTED
           : reason >= WAIT_PEER     ? STATE_UNDER_WAY
                                     : STATE_READY;
}

/* True if the worker tries the request again, and holds later ones for its slot behind it. */
static inline bool wait_is_held(enum wait_reason reason)
{
    return reason >= WAIT_GROUPS && reason <= WAIT_LEADER;
}

static inline struct request **list_of_wait(struct wait_lists *waits, enum wait_reason reason)
{
    return wait_is_held(reason)      ? &waits->held
           : reason == WAIT_REPLICAS ? &waits->unacknowledged
           : reason == WAIT_PUBLISH  ? &waits->publishers
                                     : &waits->others;
}

/* A request for the slot leaves (1), or has come back (-1). */
static inline void worker_count_sent(struct worker *worker, uint16_t slot, int change)
{
    struct slot_route *route = &worker->routes[slot];
    worker->sent_total += (uint32_t)change;
    route->sent += (uint32_t)change;
    if (change < 0 && route->sent == 0) {
        route->recalled = false;
    }
}

/* The request begins (1) or ends (-1) a wait that later requests of its client must not pass. */
void request_list_by_client(struct request *request, int change);
/* True if a request of the same client is in such a wait. */
bool request_client_waits(const struct request *request);

/* Keeps the worker's counts of what waits. `change` is 1 or -1. */
static inline void request_count_wait(struct request *request, enum wait_reason reason, int change)
{
    struct worker *worker = request->worker;
    const uint16_t slot = request->slot;
    if (reason == WAIT_REPLICAS) {
        atomic_fetch_add_explicit(&worker->waiting_count, (size_t)change, memory_order_relaxed);
        worker->lazy_count += (size_t)(change * request->answer.lazy);
    } else if (wait_is_held(reason) && reason != WAIT_GROUPS && slot != FRAME_NO_SLOT) {
        worker->held_count[slot] += (uint32_t)change;
        request_list_by_client(request, change);
        if (reason == WAIT_SLOT) {
            slot_count_waiter(&worker->node->slots[slot], change);
        }
    } else if (reason >= WAIT_PEER && reason <= WAIT_TRANSACTION && slot != FRAME_NO_SLOT &&
               request->blocked == NULL) {
        /* Later requests for the slot stay behind it. A blocking command may be away for long, and
         * its connection executes nothing meanwhile. */
        worker_count_sent(worker, slot, change);
        if (reason == WAIT_TRANSACTION) {
            worker->coordinated[slot] += (uint32_t)change;
            request_list_by_client(request, change);
        }
    }
}

/* The request, which waits for nothing, begins to wait, in the state that the reason belongs to. */
static inline __attribute__((always_inline)) void request_wait(struct request *request,
                                                               enum wait_reason reason)
{
    struct wait_lists *waits = &request->worker->waits;
    request_enter(request, state_of_wait(reason));
    request->wait = reason;
    if (wait_is_held(reason) && waits->held != NULL &&
        waits->held->wait_previous->sequence > request->sequence) {
        waits->held_unsorted = true;
    }
    LIST_APPEND(*list_of_wait(waits, reason), request, wait_next, wait_previous);
    request_count_wait(request, reason, 1);
}

/* Its wait for that reason is over. */
static inline __attribute__((always_inline)) void request_wake(struct request *request,
                                                               enum wait_reason reason)
{
    assert(request->wait == reason);
    request->wait = WAIT_NOTHING;
    LIST_REMOVE(*list_of_wait(&request->worker->waits, reason), request, wait_next, wait_previous);
    request_count_wait(request, reason, -1);
}

/* Call request_wake_any. */
void request_wake_waiting(struct request *request);

/* As request_wake, for whatever it waits for, if anything. */
static inline void request_wake_any(struct request *request)
{
    if (request->wait != WAIT_NOTHING) {
        request_wake_waiting(request);
    }
}

#endif
