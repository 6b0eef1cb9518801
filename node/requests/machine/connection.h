/*
 * One client's connection. client_socket.h moves its bytes, client_batch.h executes its requests,
 * and replies.h keeps their replies in order. One thread: its worker.
 *
 *      socket ─► in ─► batch of requests ─► executed ─► chunk ─┬─► out ─► socket
 *                                   └─► requests, in order ──┘
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_CONNECTION_H
#define TORC_NODE_REQUESTS_MACHINE_CONNECTION_H

#include "base/buf.h"
#include "node/core/ledger.h"
#include "node/core/session.h"
#include "node/core/worker.h"
#include "node/resp/request.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CONNECTION_KEPT_BYTES 8192 /* of buffer that an idle connection keeps between bursts */

struct large_copy;
struct last_reads;
struct read_ahead;
struct request;

/* A request of more than a few KiB, while it is read: see large_request.h. */
struct large_request {
    struct reservation buffer; /* for its first mebibyte */
    struct reservation intake; /* for all of it, if it has more */
    struct ledger_waiter waiter;
    uint64_t skip;               /* bytes of a refused argument that are still to come */
    uint64_t idle_ms, looked_ms; /* since the last read, as counted at that time */
    bool refused;                /* the request in the connection's input gets an error */
    bool is_executed;            /* `buffer` is that of a request whose reply is awaited */
    bool is_burst;               /* the last read has left bytes in the socket */
    bool waits;                  /* nothing is read until there is memory */
    bool listed;                 /* in the worker's room_waiters: it waits, or has a buffer */
    struct connection *next, *previous;
};

/* What is unfinished on a connection. The slots are sets: see order.h. */
struct order {
    uint16_t unfinished;     /* slots of all requests since the queue was empty */
    uint16_t data;           /* of writes with RANK_DATA; may name some that are done */
    uint16_t chunk_data;     /* of those among them whose replies are in the worker's chunk */
    bool fenced;             /* the last request is a fence */
    bool stalled;            /* the next request waits in the input until the queue is empty */
    bool listed;             /* in waits.deferring */
    uint32_t deferred_count; /* of the requests in the queue */
    uint8_t *deferred_slots; /* a bit for the slot of each; may be NULL without any */
    /* Reads in the queue, by their sequences. These may name some that are answered; 0 = none. */
    uint64_t last_read;
    uint64_t unlisted_read;   /* the last one for which `reads` had no memory */
    uint64_t awaited_read;    /* by the request that is being dispatched, if that is deferred */
    struct last_reads *reads; /* by key; NULL until a write asks, or a read has several keys */
    struct connection *next, *previous;
};

/* Answered reads in the queue that may have passed an earlier one: see overtaking.h. */
struct overtakers {
    struct last_reads *by_slot; /* usually NULL */
    uint64_t unlisted;          /* the sequence of the last one for which it had no memory */
};

struct connection {
    struct worker *worker;
    struct transport transport;
    struct request_parser parser;
    struct buf in;  /* unread requests; empty, without memory, while the client is idle */
    struct buf out; /* replies ready to be sent */
    struct bytes large_request; /* in `in`: the one being executed, if it is large; size 0 = none */
    struct request *first, *last; /* replies that are awaited, in order */
    struct request *unfinished;   /* the first of them that is not complete; NULL = none */
    struct request *blocked;      /* the last of them, if it is a blocking command that waits */
    struct order order;
    struct overtakers overtakers;
    size_t pending_count;
    size_t reply_size;   /* recent average; estimates the size of the pending replies */
    uint16_t number;     /* see client_numbers.h */
    bool waited_in_vain; /* its last pop from many slots has timed out: see transactions/waits.h */
    bool half_closed;    /* the client sends no more, but still gets its replies */
    bool gone;           /* it gets no replies either, but what it has sent is executed */
    bool refused;        /* after a protocol error: see lingering_close.h */
    bool stalled;     /* `in` may hold requests that were left because too much was outstanding */
    uint8_t hold;     /* the same, because it is held: enum client_hold */
    bool turn_wanted; /* it is in the worker's turns */
    bool
        has_pushes; /* it is in the worker's list of clients with messages to send: see replies.h */
    struct connection *push_next, *push_previous;
    struct large_request large;    /* the request that is being read, if it is large */
    struct large_copy *large_copy; /* of the request that is being dispatched; usually NULL */
    struct connection *turn_next, *turn_previous;     /* in the worker's turns */
    struct connection *next, *previous;               /* of the worker */
    struct connection *unread_next, *unread_previous; /* see unread.h */
    uint64_t unread_most;                             /* since it has last read everything */
    uint32_t unread_looks;         /* of the worker, since it has read anything */
    struct read_ahead *read_ahead; /* see read_ahead.h; usually NULL */
    uint64_t over_soft_since_ms;   /* above its soft output limit; monotonic clock; 0 = it is not */
    struct connection *id_next;    /* see client_index.h */
    uint64_t invalidated_all_at; /* where in the output the last "everything has changed" ended; see
                             invalidation.c */
    struct session session;
};

/* The blocking command has its reply: resume the client. */
void connection_unblock(struct connection *connection);
/* Moves the large request out of the input, instead of copying it. */
void connection_take_request(struct connection *connection, struct buf *out);
/* Counts bytes that were sent to the client. */
void connection_count_sent(struct connection *connection, size_t size);
/* Before the worker sleeps, sends the output, and resumes reading if that may be. */
static inline void connection_want_flush(struct connection *connection)
{
    transport_want_send(&connection->transport);
}

#endif
