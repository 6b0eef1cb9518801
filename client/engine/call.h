/*
 * A command that has been submitted: its bytes, where it has to go, what has been tried, and its
 * result. The thread that waits for it and the engine share it; it is freed when both have released
 * it.
 */
#ifndef TORC_CLIENT_ENGINE_CALL_H
#define TORC_CLIENT_ENGINE_CALL_H

#include "client/rules/endpoint.h"
#include "client/rules/request.h"
#include "client/rules/retry.h"
#include "torc/torc.h"

#include <stdatomic.h>

struct connection;
struct near_source;
struct node;
struct subscription;
struct waiter;
struct call;

/* A callback that is to be run: see callbacks.h. */
struct delivery {
    struct delivery *next;
    void (*run)(struct torc *handle, struct delivery *delivery); /* without the lock */
};

/* The list of the engine that the call is in. */
enum call_place {
    CALL_NOWHERE,
    CALL_UNROUTED,    /* the topology is not known yet */
    CALL_QUEUED,      /* on a connection, not sent */
    CALL_IN_FLIGHT,   /* on a connection, sent or being sent */
    CALL_DELAYED,     /* to be retried at due_ms */
    CALL_HELD,        /* waits in order behind a call of its slot that is retried */
    CALL_BEHIND_READ, /* waits until an earlier read is answered */
    CALL_BEHIND_MOVE, /* waits for earlier calls whose keys have moved to its slot */
};

/* An entry in the table of unanswered calls: see read_order.h. */
struct read_ticket {
    struct read_ticket *next, *previous;
    uint64_t token;
};
/* A call has one for its lane. A read in the ordinary lane has two more: its key, and its slot. */
#define READ_TICKETS 3

/* Called with the lock held when the call is completed; for calls that the engine itself makes. */
typedef void call_on_complete(struct torc *handle, struct call *call);

struct call {
    /* under the handle's lock until the call is completed; then its holder's */
    struct call *next; /* in the list of its place */
    struct call *previous;
    struct call *live_next; /* among all calls that are not completed */
    struct call *live_previous;
    struct call *expired_next;
    struct delivery delivery;      /* of its callback */
    struct connection *connection; /* QUEUED, IN_FLIGHT */
    uint64_t stream_end;           /* where its bytes end in the connection's stream */
    uint64_t sent_ms;              /* IN_FLIGHT */
    uint64_t deadline_ms;
    uint64_t attempt_deadline_ms; /* of this attempt; UINT64_MAX = none */
    uint64_t due_ms;              /* DELAYED; if set before it is submitted, it begins so */
    uint64_t sequence;            /* the order in which calls were submitted */
    struct node *ask_target;      /* the node that ASK named, for the next attempt */
    size_t replica_turn;          /* see replica_reads.c; 0 = it has none yet */
    struct retry retry;
    enum call_place place;
    uint16_t pins;          /* threads that send its bytes, without the lock */
    bool asking;            /* it is sent after ASKING, whose reply comes before its own */
    bool skip_asking_reply; /* that reply has not arrived */
    bool retried;
    bool redirected; /* the last attempt was answered with MOVED or ASK */
    bool completed;
    bool in_engine;        /* the engine has a reference */
    bool has_id;           /* it is sent with a request ID: see idempotent_writes.h */
    bool id_refused;       /* the node has no room for its ID */
    bool maybe_executed;   /* by an attempt that was not answered */
    bool timed_out_unsent; /* its error is that of call_set_unsent_timeout */
    bool admitted;         /* read_order.h has let it through */
    bool is_awaited;       /* later calls of other slots wait for it: see group_order.h */
    bool counts_as_load;   /* in group_order.load_count */
    bool misrouted;        /* a node has said that the keys are not in route.slot */
    bool at_client_port;   /* slot_order.h counts it as on a connection to that port */
    bool is_quick;         /* it is in the quick lane: see quick_lane.h */
    bool is_void;          /* ... behind a read that has left it, so its reply there is not used */
    uint8_t ticket_count;
    uint16_t parts_left; /* nodes that have yet to answer it: see fan_out.h */
    uint16_t true_slot;  /* if misrouted: their slot; REQUEST_NO_SLOT = several */
    struct read_ticket tickets[READ_TICKETS];

    /* The request ID travels in a prefix, which is sent in place of the request's first
     * `prefix_replaces` bytes. */
    uint16_t prefix_size;
    uint16_t prefix_replaces;
    uint64_t request_id;    /* 0 = it has no ID yet */
    uint64_t first_sent_ms; /* with an ID */
    struct call *id_next;   /* among calls with IDs */
    struct call *id_previous;

    /* set before it is submitted */
    struct node *target; /* send it there and nowhere else, once; NULL: by its keys */
    struct connection *target_connection; /* ... over this open connection; NULL: over any */
    struct subscription *subscription;    /* whose SUBSCRIBE it is */
    const void *origin; /* calls of one origin on one slot keep their order; NULL = no order */
    struct waiter *waiter;
    call_on_complete *on_complete;
    torc_callback *callback;
    void *context;
    enum torc_read_from read_from;
    bool near_cacheable;             /* the near cache wants its reply ... */
    struct near_source *near_source; /* ... if this is set: the node that reports changes of it */
    uint32_t near_generation;
    bool shuns_quick_lane;  /* it is made in torc_watch, or in a pipeline with a write */
    bool has_time_to_block; /* its deadline includes the time for which it asks to block */
    bool optional;          /* the program has another source: see outage.h */
    bool ignores_breaker;   /* other processes wait for it, so it tries a node that is avoided */
    bool no_fallback;       /* the program's fallback may not answer it */
    bool repeatable;        /* the program says that it may be executed twice */
    bool awaits_topology;   /* it has no request, and completes when the topology is known */
    bool long_lived;        /* it belongs to a subscription or a consumer */
    bool of_future;         /* it must go on while no thread waits for it */
    bool routed;            /* `route` is set */
    struct request_route route;

    /* see transaction.h */
    uint32_t command_count;   /* in `request`, with MULTI and EXEC; 0 = it is no transaction */
    uint32_t reply_count;     /* that this attempt has got */
    bool multi_refused;       /* in this attempt */
    bool is_watch;            /* a WATCH: its success reserves its connection */
    const struct call *watch; /* whose connection it must use; borrowed until it is completed */

    /* the result */
    int error;         /* of the last attempt */
    redisReply *reply; /* owned */
    char *text;        /* of the error; owned; NULL: that of torc_strerror */

    _Atomic(unsigned) references;
    size_t size;
    size_t prefix_room; /* bytes behind the request, for a prefix */
    char request[];
};

struct call_list {
    struct call *first;
    size_t count;
};

/* `argv` has passed request_check. The caller gets one reference. `prefix_room` is 0 for a call
 * that never needs an ID. NULL without memory. */
struct call *call_create(const struct bytes *argv, size_t argc, size_t prefix_room);
/* The same, of an encoded request. */
struct call *call_create_encoded(struct bytes request, size_t prefix_room);
/* The same, of a request of `size` bytes that the caller writes. */
struct call *call_create_blank(size_t size, size_t prefix_room);
/* Any thread. */
void call_release(struct call *call);
/* For ON_EXIT. *call may be NULL. */
static inline void call_release_at(struct call **call)
{
    if (*call != NULL) {
        call_release(*call);
    }
}
void call_retain(struct call *call);
/* Lock held. A thread has sent the call's bytes. */
void call_unpin(struct call *call);
/* Lock held. Drops the engine's reference if the call is completed, in no list and not pinned. */
void call_release_if_done(struct call *call);

/* Gives the call timeout_ms from now on; 0: the timeout_ms of the handle's options. */
void call_set_deadline(const struct torc *handle, struct call *call, int timeout_ms);
/* Makes the call optional (outage.h), with `until_ms` as its deadline. 0 changes nothing. */
static inline void call_make_optional(struct call *call, uint64_t until_ms)
{
    if (until_ms > 0) {
        call->optional = true;
        call->deadline_ms = until_ms;
    }
}

/* True if the call must keep its order with other calls of the same origin and slot. */
static inline bool call_is_ordered(const struct call *call)
{
    return call->origin != NULL && call->route.slot != REQUEST_NO_SLOT && call->target == NULL;
}

/* True if slot_order.h keeps that order. */
static inline bool call_is_in_slot_order(const struct call *call)
{
    return call_is_ordered(call) && !call->is_quick;
}

/* The slot that decides where the call is sent. Ordering among calls still uses route.slot. */
static inline uint16_t call_slot(const struct call *call)
{
    return call->misrouted ? call->true_slot : call->route.slot;
}

/* Where its prefix is written. */
static inline char *call_prefix(struct call *call)
{
    return call->request + call->size;
}
/* How many bytes are sent for it, without ASKING. */
static inline size_t call_sent_size(const struct call *call)
{
    return call->prefix_size + call->size - call->prefix_replaces;
}
/* The name of the command, as the program wrote it; borrowed. */
struct bytes call_command_name(const struct call *call);
/* Sets the error of an attempt, with the text "<endpoint>: <command>: <reason>"; replaces an
 * earlier error or reply. `endpoint` may be NULL. */
void call_set_error(struct call *call, int error, const struct endpoint *endpoint,
                    const char *reason);
/* As call_set_error with TORC_ETIMEOUT, for an attempt that was never sent. */
void call_set_unsent_timeout(struct call *call, const struct endpoint *endpoint,
                             const char *reason);
/* Clears error, text and reply of the last attempt. */
void call_clear_result(struct call *call);

/* For a completed write. True if it is not known whether it was, or will be, executed. */
bool call_is_uncertain(const struct call *call);
/* For a call that completes after one of its attempts got no answer. That attempt may have executed
 * the write, so a result that says "not executed" is replaced by TORC_ETIMEOUT. */
void call_report_maybe_executed(struct call *call);

void call_list_append(struct call_list *list, struct call *call);
void call_list_remove(struct call_list *list, struct call *call);
/* Keeps the list sorted by sequence. */
void call_list_insert(struct call_list *list, struct call *call);
/* Removes the first call. NULL when the list is empty. */
struct call *call_list_take(struct call_list *list);

#endif
