/*
 * A request is a command that could not be answered at once. It lives from parsing until its reply
 * is sent. This header has its data, its states, and the reasons for which it may wait. advance.h
 * moves it from state to state.
 *
 * Only the worker that created a request touches it, except that a helper thread may use `text` and
 * `answer` while the request waits for that helper.
 *
 * The sender of a request, who also gets the reply, is its *requester* (requester.h):
 *   a client   the request is in the connection's queue; replies go out in order
 *   a join     the request is one child of a command or of a transaction
 *   a peer     another node has forwarded the request; replies go out in any order
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_REQUEST_H
#define TORC_NODE_REQUESTS_MACHINE_REQUEST_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/linked_list.h"
#include "node/bus/link.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/core/answer.h"
#include "node/core/ledger.h"
#include "node/core/slots/slot_turns.h"
#include "node/core/worker.h"
#include "node/requests/execute/command_to_execute.h"
#include "node/requests/execute/read_keys.h"
#include "node/requests/machine/requester.h"
#include "node/requests/machine/write_slots.h"
#include "replication/outcomes.h"

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct requester;
struct blocking_state;
struct bus_connection;
struct connection;
struct join;
struct known_script;
struct merging_member;

/*
 *      NEW ──► READY ◄──► UNDER_WAY ──► EXECUTED ──► COMMITTED
 *
 * A request may skip states. It goes back to READY if a peer, helper or coordinator returns it
 * unexecuted.
 */
enum request_state {
    STATE_NEW,       /* still being filled in by its creator */
    STATE_READY,     /* to be admitted, and then executed here or handed on */
    STATE_UNDER_WAY, /* handed to a peer, helper or other module, which will return it */
    STATE_EXECUTED,  /* the reply exists, but a failover could still invalidate it */
    STATE_COMMITTED, /* the reply is final, and has been handed to the requester */
};

/*
 * What a request waits for. To add a reason, list it under its state and give it a name in
 * request.c. Call request_wait where the request has to stop, and an event of advance.h when it can
 * continue. The reasons from WAIT_GROUPS to WAIT_PRIMARY need no event: such a request is *held*,
 * and the worker retries it every 10 ms.
 */
enum wait_reason {
    WAIT_NOTHING,
    /* STATE_READY */
    WAIT_ARGUMENTS, /* a helper routes or copies its large arguments */
    WAIT_ORDER,     /* an earlier request of its connection: see order.h */
    WAIT_GROUPS,    /* its keys are moving to or from a key group; others may pass it */
    WAIT_PAUSE,     /* CLIENT PAUSE WRITE */
    WAIT_EARLIER,   /* an earlier request for its slot, which is held or may be retried */
    WAIT_SLOT,      /* a long command or a transaction has locked the slot */
    WAIT_BACKLOG,   /* the disk, a replica or an index is too far behind: execute/backlog.h */
    WAIT_FLASH,     /* its values are being read from flash */
    WAIT_PRIMARY,   /* no node serves the slot now, or its primary cannot be reached */
    /* STATE_UNDER_WAY */
    WAIT_PEER,        /* the response of the node to which it was forwarded */
    WAIT_HELPER,      /* a helper thread executes it: see long_command.h */
    WAIT_TRANSACTION, /* it runs as a transaction: see transactions/commit/coordinator.h */
    WAIT_MERGING,     /* its turn, or the transaction into which it was merged: see merging.h */
    WAIT_VALUE,       /* a value, for a blocking command: see blocking.h */
    WAIT_CHILDREN,    /* the replies to its parts: see join.h */
    WAIT_MERGE,       /* a helper merges the large replies of its parts */
    WAIT_NODE,        /* another module of this node will reply: see async_reply.h */
    /* STATE_EXECUTED */
    WAIT_REPLICAS, /* the replicas' acknowledgements, and this node's lease */
    /* STATE_COMMITTED */
    WAIT_PUBLISH,     /* its turn to publish its messages: see pubsub/publish.h */
    WAIT_SUBSCRIBERS, /* its messages are on their way to the subscribers' nodes */
    WAIT_REASONS
};

/* What to do if a slot refuses a client's request because a key has moved to or from a key group:
 * see moving_keys.h. */
enum reroute {
    REROUTE_NEVER,      /* the client gets the error */
    REROUTE_AT_ONCE,    /* a TORC.ONCE was sent to a former slot of its key: try the next one */
    REROUTE_AFTER_MOVE, /* wait for the move; no later request of the client has started */
    REROUTE_DUE,        /* the request was refused, and now waits for the move */
};

/* What few requests need. Reach it only through request_rare and request_edit_rare, so that the
 * others never touch this memory. While a helper has the request, only the helper may. */
struct request_rare {
    const struct command *script;  /* the EVAL, EVALSHA or FCALL that the client sent; or NULL */
    struct reservation intake;     /* memory reserved for a large `text` */
    struct read_keys reads;        /* the keys that it has read, if `tracked` */
    struct buf sent_words;         /* see large_logs_remember */
    struct buf client_label;       /* see request_client_label */
    struct buf member_slots;       /* see member.h */
    struct merging_member *member; /* see merging.h; of a merged request: its first member */
    struct known_script *named_script;         /* retained; or NULL: see named_script.h */
    void (*time_out)(struct request *request); /* see async_request_block */
};

/* A deep pipeline has more requests in flight than fit in the CPU's cache. So the fields that a
 * forwarded command uses lie together, from `worker` to the beginning of `answer`. */
struct request {
    /* a requester other than a client */
    struct join *join;          /* the parent's join; NULL once cancelled */
    size_t part;                /* index among the children of the join */
    struct bus_connection *bus; /* a peer; NULL once the connection is gone */
    uint64_t peer_request_id;
    struct request *previous; /* the queue of a peer or a join is doubly linked */

    /* some waits */
    void *context; /* for the module that has the request in STATE_UNDER_WAY */
    struct request *client_next, *client_previous; /* see request_list_by_client */
    union {
        uint64_t awaited_until_ms; /* before STATE_EXECUTED: see client_review_await; or 0 */
        uint64_t heard;            /* ack_set_heard when the deadline for the replicas was set */
    };

    /* a write: see forward.h */
    uint64_t named_ms;                     /* when the request ID was assigned; monotonic clock */
    uint64_t named_epoch;                  /* the view's epoch at that time, or a lower one */
    struct request *id_next, *id_previous; /* in the worker's list, by id */
    struct request_id request_id;          /* the request ID; id 0 = none */

    /* the state */
    struct worker *worker;
    enum request_state state;
    enum wait_reason wait;
    struct request *wait_next, *wait_previous; /* in the worker's list for `wait` */
    uint64_t sequence;                         /* grows with each request that the worker creates */
    uint64_t began_ms;                         /* monotonic clock */
    uint64_t deadline_ms;                      /* monotonic clock */

    /* the requester */
    const struct requester *requester;
    struct connection *connection; /* a client; NULL once it is gone */
    struct request *parent;        /* the client's command of which this is a part; or NULL */
    struct request *next;          /* in the requester's queue */
    struct request_origin origin;  /* blamed if the node crashes while executing the request */
    size_t following; /* bytes of connection->following that go right after this reply */

    /* the command */
    const struct command *command;   /* NULL for a buffer of replies */
    const struct key_groups *groups; /* the key groups used to route it and its parts */
    struct blocking_state *blocked;  /* for a blocking command; owned; NULL otherwise */
    uint64_t writer;                 /* id of the client if it uses CLIENT TRACKING NOLOOP; or 0 */
    union {                          /* see order.h */
        uint64_t read_hash;          /* of a client's read: the hash of its only key; or 0 */
        uint64_t awaited_read; /* of a deferred write: sequence of the read it waits for; or 0 */
    };
    uint32_t gaps; /* gaps in `text` that a helper has yet to fill: see large_copy.h */
    uint32_t missed_user_changes; /* the node's counter when the ACL check passed */
    int protocol;
    uint32_t client;   /* identifies the client: see client_numbers.h */
    uint16_t slot;     /* FRAME_NO_SLOT: see `target` */
    uint16_t target;   /* without a slot: the peer that executes it; PEER_NONE = this node */
    uint16_t database; /* that the client had selected when it sent the command */
    struct write_slots writes;      /* what later writes may have to wait for: see order.h */
    struct awaited_release awaited; /* of a step that waits for its slot, or with WAIT_FLASH */
    uint8_t rank;                   /* enum command_rank, adjusted for its keys and its script */
    uint8_t loads;                  /* attempts that have begun to read from flash */
    bool deferred;                  /* waits for earlier requests of its connection: see order.h */
    bool is_replaced;               /* of a deferred removal: see struct prepared */
    bool is_member;                 /* see member.h */
    bool paused;                    /* its client counts as held by CLIENT PAUSE WRITE */
    bool crosses;        /* a script or a blocking command whose keys are in several slots */
    bool is_direct;      /* came through the direct port */
    bool silent;         /* the client wants no reply (CLIENT REPLY) */
    bool tracked;        /* the client caches what it reads: see tracking.h */
    bool no_touch;       /* CLIENT NO-TOUCH */
    bool follows_write;  /* see struct execution */
    bool is_routed;      /* all keys are known to be in `slot`, and no key group is changing */
    bool is_node_part;   /* one node's part of a command on all nodes: see gather.h */
    bool is_checked;     /* a client's read that may be repeated: see checked_read.h */
    bool is_notice;      /* the node's own message to a peer: see notify_other_nodes */
    bool errors_counted; /* INFO already has the transient errors of its reply */
    bool is_incomplete;  /* an EXEC whose reply is not complete yet: see late_commands.h */
    bool ends_input;     /* the last in the queue after a read from the client: see cork.h */
    bool has_rare;       /* `rare` may not be empty */
    _Atomic bool is_abandoned; /* any thread: see abandon.h */

    /* forwarding to another node: see forward.h */
    uint8_t reroute;             /* enum reroute */
    bool listed;                 /* this worker assigned the request ID */
    bool uncertain;              /* an earlier attempt may have been executed */
    bool was_recalled;           /* an attempt came back without a reply */
    bool is_zone_read;           /* it is at a replica: see zone_read.h */
    bool needs_primary;          /* it may not become a zone read */
    bool is_repeated;            /* the client or the peer has sent this write before */
    bool is_stale;               /* from a peer, and must not be executed: see peer_requests.c */
    bool is_withdrawn;           /* its client was killed, here or at a peer: see abandon.h */
    uint16_t switches_seen;      /* see key_check_switches_seen */
    uint16_t target_sent;        /* the peer to which it was last sent */
    uint16_t age;                /* from that peer's response: see frame_age_decode */
    bool has_begun_part;         /* a part of it may have been executed, or was sent */
    uint32_t invalidation_stamp; /* remote_reads_stamp when it was sent */
    struct link_request link_request;

    /* These fields come last: their buffers are reused by the next request. */
    struct buf text; /* the command and its arguments, as RESP */
    struct answer answer;
    struct request_rare rare;
};

static inline const struct request_rare *request_rare(const struct request *request)
{
    static const struct request_rare none;
    return TORC_UNLIKELY(request->has_rare) ? &request->rare : &none;
}

static inline struct request_rare *request_edit_rare(struct request *request)
{
    request->has_rare = true;
    return &request->rare;
}

#define REQUEST_STOPPING "CLUSTERDOWN the node is stopping"
#define REQUEST_UNBLOCKED "UNBLOCKED client unblocked via CLIENT UNBLOCK"
#define REQUEST_WITHDRAWN "ERR the client was killed"
#define REQUEST_DROPPED                                                                            \
    "TRYAGAIN the node is overloaded, and drops reads that have waited long on a closed "          \
    "connection"
#define REQUEST_UNREADABLE "ERR the request is invalid, or there is no memory for its arguments"
#define REQUEST_REPLY_LOST                                                                         \
    "UNCERTAIN a node had no memory for the reply; a write may or may not have been made"
#define REQUEST_BUFFER_KEPT 2048 /* buffer bytes kept for reuse when a request ends */
#define REQUEST_BYTES (2 * sizeof(struct request)) /* about, of a small one with its buffers */

/* NULL if there is no memory. */
struct request *request_create(struct worker *worker, const struct requester *requester);
void request_destroy(struct request *request);
/* Frees the worker's pool of finished requests. The pool keeps them with their small buffers, so
 * that forwarding a request, or waiting for a replica, allocates nothing. */
void requests_free_spare(struct worker *worker);

/* Parses the request's text into worker->replayed, and returns the arguments. Only a helper can get
 * NULL: it is the first to parse all of a peer's large request, which may be invalid. */
const struct bytes *request_arguments(struct request *request, struct worker *worker, size_t *argc);
/* Describes how to execute the request. The caller adds the arguments. */
struct execution request_execution(struct request *request, struct session *session);
/* The session under which the request is executed. Tracked reads are recorded for this session. */
struct session *request_session(const struct request *request);
/* The list in which execution must record the keys that the request reads. NULL if the request is
 * not tracked, or if its arguments already name those keys. */
struct read_keys *request_reads(struct request *request);
/* Fills the request's client_label, if the request has a client at this node. */
void request_label_client(struct request *request);
/* The label of the request's client (core/sessions/client_label.h), borrowed from the request.
 * Empty for commands such as GET and SET, which should not pay for a label that is hardly ever
 * used. */
static inline struct bytes request_client_label(struct request *request)
{
    const struct command *command = request->command;
    const bool is_quick =
        ((command->flags & COMMAND_FAST) != 0 || command->group == GROUP_STRING) &&
        buf_size(&request->text) <= REQUEST_BUFFER_KEPT;
    if (!is_quick || config_log_threshold(&request->worker->node->config, COMMAND_LOG_SLOW) <
                         CALL_UNDEFERRED_US_MAX) {
        request_label_client(request);
    }
    return buf_bytes(&request_rare(request)->client_label);
}
/* Releases the request ID that this worker gave to a write. The ID will not be sent again. */
void request_forget_name(struct request *request);

/* A lower bound for the sequence numbers of the connection's unanswered requests. */
uint64_t requests_oldest_sequence(const struct connection *connection);

/* For a write that may have been applied already: the epoch of its first attempt. Otherwise 0. */
static inline uint64_t request_repeat_epoch(const struct request *request)
{
    return request->uncertain || request->is_repeated ? request->named_epoch : 0;
}

static inline uint64_t request_timeout_ms(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->config.proxy_timeout_ms, memory_order_relaxed);
}
/* Restarts the request's timeout. */
void request_renew_deadline(struct request *request);

/* Pulls the fields that a forwarded command uses into the CPU's cache. NULL is allowed. */
static inline void request_prefetch(const struct request *request)
{
    const size_t end = offsetof(struct request, answer.acks.few);
    for (size_t at = offsetof(struct request, worker); request != NULL && at < end;
         at += CACHE_LINE) {
        __builtin_prefetch((const char *)request + at, 1);
    }
}

/* ---- states and waits; inline, since a constant argument removes most of their code ---- */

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

/* True if a request that waits for this reason is held: the worker retries it every 10 ms. */
static inline bool wait_is_held(enum wait_reason reason)
{
    return reason >= WAIT_GROUPS && reason <= WAIT_PRIMARY;
}

/* True if the wait grows with the load, and is neither a client's wish nor a failure. A wait for
 * flash must not make other clients wait. */
static inline bool wait_is_load(enum wait_reason reason)
{
    return (reason >= WAIT_EARLIER && reason <= WAIT_MERGING && reason != WAIT_PRIMARY &&
            reason != WAIT_FLASH) ||
           reason == WAIT_REPLICAS;
}

static inline struct request **list_of_wait(struct wait_lists *waits, enum wait_reason reason)
{
    return wait_is_held(reason)      ? &waits->held
           : reason == WAIT_REPLICAS ? &waits->unacknowledged
           : reason == WAIT_PUBLISH  ? &waits->publishers
                                     : &waits->others;
}

/* Counts a request for the slot that is handed off (`change` 1) or comes back (-1). */
static inline void worker_count_sent(struct worker *worker, uint16_t slot, int change)
{
    struct slot_route *route = &worker->routes[slot];
    worker->sent_total += (uint32_t)change;
    route->sent += (uint32_t)change;
    if (change < 0 && route->sent == 0) {
        route->recalled = false;
    }
}

/* Adds the request to its client's list of waiting requests (`change` 1), or removes it (-1). The
 * client's later requests must not pass a listed one. */
void request_list_by_client(struct request *request, int change);
/* True if request_list_by_client has listed a request of the same client. */
bool request_client_waits(const struct request *request);

/* Retains the request's target, if that is a peer (`change` 1), or releases it (-1). A request that
 * is in flight needs none of this: its link retains the peer. */
void request_hold_target(const struct request *request, int change);

/* Updates the worker's counts of waiting requests. `change` is 1 or -1. */
static inline void request_count_wait(struct request *request, enum wait_reason reason, int change)
{
    struct worker *worker = request->worker;
    const uint16_t slot = request->slot;
    if (wait_is_load(reason) && request->blocked == NULL) {
        worker->overload.under_way += (uint32_t)change;
    }
    if (reason == WAIT_REPLICAS) {
        atomic_fetch_add_explicit(&worker->waiting_count, (size_t)change, memory_order_relaxed);
        worker->lazy_count += (size_t)(change * request->answer.lazy);
    } else if (wait_is_held(reason) && reason != WAIT_GROUPS && slot != FRAME_NO_SLOT) {
        worker->held_count[slot] += (uint32_t)change;
        request_list_by_client(request, change);
        if (reason == WAIT_SLOT) {
            slot_count_waiter(&worker->node->slots[slot], change);
        }
        if (reason == WAIT_SLOT && change > 0) {
            slot_await(worker, &worker->node->slots[slot]);
        }
    } else if ((wait_is_held(reason) || reason == WAIT_ARGUMENTS) && slot == FRAME_NO_SLOT) {
        request_hold_target(request, change);
    } else if (reason >= WAIT_PEER && reason <= WAIT_TRANSACTION && slot != FRAME_NO_SLOT &&
               request->blocked == NULL) {
        /* Later requests for the slot must stay behind this one. Blocking commands are exempt: they
         * may wait for long, and their connection executes nothing meanwhile. */
        worker_count_sent(worker, slot, change);
        if (reason == WAIT_TRANSACTION) {
            worker->coordinated[slot] += (uint32_t)change;
            request_list_by_client(request, change);
        }
    }
}

/* Makes the request wait, in the state that `reason` belongs to. It must not be waiting already. */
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

/* Ends the request's wait, which must be for `reason`. */
static inline __attribute__((always_inline)) void request_wake(struct request *request,
                                                               enum wait_reason reason)
{
    assert(request->wait == reason);
    request->wait = WAIT_NOTHING;
    LIST_REMOVE(*list_of_wait(&request->worker->waits, reason), request, wait_next, wait_previous);
    request_count_wait(request, reason, -1);
}

/* The slow path of request_wake_any. */
void request_wake_waiting(struct request *request);

/* Ends the request's wait, whatever the reason. Does nothing if it is not waiting. */
static inline void request_wake_any(struct request *request)
{
    if (request->wait != WAIT_NOTHING) {
        request_wake_waiting(request);
    }
}

#endif
