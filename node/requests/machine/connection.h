/*
 * One client's connection. client_socket.h moves its bytes, client_batch.h executes its requests,
 * and replies.h keeps their replies in order. One thread: its worker.
 *
 *      socket ─► in ─► batch of requests ─► executed ─► reply ─┬─► out ─► socket
 *                                   └─► requests, in order ──┘
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_CONNECTION_H
#define TORC_NODE_REQUESTS_MACHINE_CONNECTION_H

#include "base/buf.h"
#include "base/chains.h"
#include "node/commands/command.h"
#include "node/core/ledger.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/requests/machine/write_slots.h"
#include "node/resp/request_parser.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CONNECTION_KEPT_BYTES 8192 /* buffer capacity that an idle connection keeps */

struct checked_read;
struct large_copy;
struct last_reads;
struct prepared;
struct read_ahead;
struct request;

/* State of reading a request of more than a few KiB: see large_request.h. */
struct large_request {
    struct reservation buffer; /* memory for the request's first MiB */
    struct reservation intake; /* memory for the whole request, if it is larger */
    struct ledger_waiter waiter;
    uint64_t skip;               /* bytes of a refused argument that are still to come */
    uint64_t idle_ms, looked_ms; /* time since the last read, and when that was updated */
    bool refused;                /* the request in the connection's input gets an error */
    uint8_t full_tenant;         /* 1 + the id of the tenant for which it is refused; or 0 */
    bool is_executed;            /* `buffer` belongs to a request that now awaits its reply */
    bool is_burst;               /* the last read has left bytes in the socket */
    bool waits;                  /* nothing is read until there is memory */
    bool listed;                 /* in the worker's room_holders */
    struct connection *next, *previous;
};

/* The first replies in the worker's reply buffer, which wait for no replica: see replies.h. */
struct ready_replies {
    size_t size;
    unsigned count;
};

/* Summarizes a connection's unfinished requests, to decide when the next one may start: see
 * order.h. */
struct order {
    uint16_t unfinished;         /* slots of all requests since the queue was empty */
    struct write_slots writes;   /* some of them may be done */
    struct write_slots buffered; /* those whose replies are in the worker's reply buffer */
    bool has_fence;              /* the last request is a fence */
    bool repeats_reads;          /* a checked read was repeated since none was unanswered */
    bool stalled;                /* the next request waits in the input until the queue is empty */
    bool listed;                 /* in waits.deferring */
    uint32_t deferred_count;     /* deferred requests and members in the queue */
    uint8_t *deferred_slots;     /* bitmap of their slots; may be NULL if there are none */
    uint32_t member_bytes;       /* of the members' requests; 0 = there are none */
    uint16_t joined_count;       /* members in one slot since the last member over slots */
    /* No request before this one is deferred; NULL = none is. It may have failed and left the
     * queue, which its sequence number shows. */
    struct request *first_deferred;
    uint64_t first_deferred_sequence;
    /* The deferred writes from this sequence number on are the last. They share a slot. 0 = none.
     */
    uint16_t last_write_slot;
    uint64_t last_write;
    struct request *removal; /* the newest write, if it is a deferred removal of one key; or NULL */
    uint64_t removal_hash;   /* of that key */
    const struct prepared *dispatched; /* the request being dispatched, if it is to be deferred */
    /* Sequence numbers of reads in the queue, some of which may be answered already; 0 = none. */
    uint64_t last_read;
    uint64_t unlisted_read;   /* the last read that `reads` had no memory to record */
    uint64_t awaited_read;    /* the read that the request being dispatched must wait for */
    struct last_reads *reads; /* by key; NULL until a write needs it, or a read has several keys */
    struct connection *next, *previous;
};

/* Answered reads in the queue that may have passed an earlier one: see overtaking.h. */
struct overtakers {
    struct last_reads *by_slot; /* usually NULL */
    uint64_t unlisted; /* sequence of the last read that `by_slot` had no memory to record */
};

/* See cork.h. */
struct cork {
    bool is_due;                        /* the output has the last reply to some read */
    struct connection *next, *previous; /* in the worker's list, while output is held back */
};

/* See requests/client/client_queue.h. */
struct queued_client {
    struct connection **queue; /* NULL = it is in none */
    struct connection *next, *previous;
    uint64_t since_us; /* when its next command began to wait; monotonic clock; 0 = it has not */
    uint32_t paid_us;  /* for being admitted: see overload_note_left */
    uint32_t next_ns;  /* what a newcomer's next command usually takes; 0 = unknown */
    uint32_t next_size;
    bool is_new;      /* a newcomer: see core/overload.h */
    bool has_hung_up; /* its end has arrived, perhaps behind input that was not read yet */
    bool is_judged;   /* one of those two holds */
    bool was_asked;   /* the socket has told for how long the newcomer has waited */
    bool is_writer;   /* its next command can never be dropped */
    bool drops_reads;
};

/* See giving_up.h. The times are of the monotonic clock. */
struct client_wait {
    uint64_t connected_ms;   /* when it was last seen connected during a long wait; or 0 */
    uint64_t asked_ms;       /* when its socket was last asked */
    uint64_t input_since_ms; /* since when its next command waits in the input; 0 = it does not */
    uint64_t command_count;  /* the session's, at that time */
    bool has_given_up;
    bool is_listed; /* in worker->waiting_clients */
    struct connection *next, *previous;
};

/* See client_move.h. */
struct connection_move {
    bool is_chosen;
    uint8_t to;     /* the worker that it is chosen for */
    uint16_t round; /* in which it was last considered */
    struct mail mail;
    struct transport_codec *codec; /* on the way, while the transport is closed */
};

struct connection {
    struct worker *worker;
    struct transport transport;
    struct request_parser parser;
    struct buf in;        /* unexecuted input; has no memory while the client is idle */
    struct buf out;       /* replies ready to be sent */
    struct buf following; /* output that waits between the replies of the queue, in order */
    /* The large request in `in` that is being executed; size 0 = none. */
    struct bytes large_request;
    struct request *first, *last; /* the queue: requests whose replies are awaited, in order */
    struct request *unfinished;   /* the first request without a final reply; NULL = none */
    struct request *blocked;      /* the last request, if it is a blocking command that waits */
    struct checked_read *last_checked; /* NULL = none is unanswered: see checked_read.h */
    struct client_wait wait;
    struct queued_client queued;
    struct cork cork;
    struct ready_replies ready;
    struct order order;
    struct overtakers overtakers;
    struct connection_move move;
    size_t pending_count;
    size_t zone_reads;       /* requests and parts that are at a replica: see zone_read.h */
    size_t reply_size;       /* recent average; estimates the size of the pending replies */
    uint16_t number;         /* see client_numbers.h */
    bool last_pop_timed_out; /* its last pop from many slots timed out: see
                                transactions/blocking/cross_waits.h */
    bool half_closed;        /* the client sends no more, but still gets its replies */
    bool gone;           /* the socket has failed, but the commands received are still executed */
    bool refused;        /* after a protocol error: see lingering_close.h */
    bool stalled;        /* `in` may hold requests that had to wait, e.g. for unread replies */
    uint8_t hold;        /* enum client_hold: why the next command stays in `in` */
    uint8_t batch_limit; /* requests to parse at a time; 0 = a full batch: see client_batch.c */
    bool has_pushes;     /* in worker->pushing: see replies.h */
    bool has_reserved_place; /* it counts in node->reserved_clients: see full_ports.h */
    struct connection *push_next, *push_previous;
    struct large_request large;         /* the request that is being read, if it is large */
    struct large_copy *large_copy;      /* of the request that is being dispatched; usually NULL */
    struct connection *next, *previous; /* of the worker */
    struct connection *unread_next, *unread_previous; /* see unread.h */
    uint64_t unread_most;          /* peak of unread output since the output was last empty */
    bool unread_has_pushes;        /* so that peak is in ACCOUNT_PUSHES, not in ACCOUNT_REPLIES */
    bool is_closed_for_output;     /* the cause of kill_wanted; its writes are not withdrawn */
    bool has_long_pipeline;        /* much input waits behind the unread output: read_ahead.c */
    uint32_t unread_looks;         /* checks by unread_tick since the client last read anything */
    uint32_t widened_bytes;        /* what its socket may hold beyond NET_UNSENT_BYTES */
    struct read_ahead *read_ahead; /* see read_ahead.h; usually NULL */
    uint64_t over_soft_since_ms;   /* since when above the soft output limit; monotonic; 0 = not */
    struct chained by_id;          /* see client_index.h */
    /* Output position at which the last message to invalidate all keys ended: see
     * invalidation.c. */
    uint64_t invalidated_all_at;
    struct session session;
};

/* Shows the client as blocked, and lets CLIENT UNBLOCK end the wait of connection->blocked. */
void connection_show_blocked(struct connection *connection);
/* The blocking command has its reply: resume the client. Returns the state that this ends. */
enum session_blocking connection_unblock(struct connection *connection);
/* Moves the large request out of the input, instead of copying it. */
void connection_take_request(struct connection *connection, struct buf *out);
/* True if the command must be answered at once, if only with a refusal: see
 * requests/client/quick_read.h. `command` may be NULL. */
static inline bool connection_is_quick_for(const struct connection *connection,
                                           const struct command *command)
{
    return TORC_UNLIKELY(connection->session.refuses_waits) && command != NULL &&
           command->first_key > 0 && command_is_plain_read(command);
}
/* Counts bytes that were sent to the client. */
void connection_count_sent(struct connection *connection, size_t size);
/* Has the worker send the output before it sleeps, and resume reading if the client may go on. */
static inline void connection_want_flush(struct connection *connection)
{
    transport_want_send(&connection->transport);
}

#endif
