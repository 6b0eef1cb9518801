/*
 * Lets another thread reply to a client's command later: for example the control thread, once all
 * nodes have a new setting. The handler of a command without keys creates the pending reply and
 * hands it over:
 *
 *      handler: async_reply_begin ──► the other thread: async_reply_give ──► the client's worker
 *
 * The client's later requests wait until the reply is there. No thread blocks.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_ASYNC_REPLY_H
#define TORC_NODE_REQUESTS_REPLIES_ASYNC_REPLY_H

#include "base/buf.h"
#include "node/core/sessions/session.h"
#include "node/os/mailbox.h"

struct call;
struct connection;
struct request;
struct worker;

/* A pending reply. Owned by the thread that is to give it. */
struct async_reply {
    struct mail mail;           /* on its way back to the worker */
    struct worker *worker;      /* constant */
    struct request *request;    /* the worker's, apart from is_abandoned */
    struct buf bytes;           /* one reply, as RESP */
    char who[SESSION_WHO_SIZE]; /* the client, by session_who; constant */
    _Atomic bool is_unblocked;  /* any thread; for a `time_out`: see async_request_block */
};

/* Call it in a handler, which then writes no reply. NULL: there is no memory, or the caller is not
 * a client; the handler must then reply itself. */
struct async_reply *async_reply_begin(struct call *call);
/* Any thread, exactly once. Sends pending->bytes to the client, if it is still there. */
void async_reply_give(struct async_reply *pending);

/* Any thread. True if the client has gone. The reply must still be given, but may be empty. */
bool async_reply_is_abandoned(const struct async_reply *pending);

/* Instead of async_reply_give, if the client's own worker gives the reply. */
void async_reply_finish(struct async_reply *pending);

/* As async_reply_begin, for a reply that the handler's own worker gives later with request_finish.
 * The client's next requests are executed meanwhile. */
struct request *async_request_begin(struct call *call);
/* Call it in the handler of a command that blocks its client, as BLPOP does. CLIENT UNBLOCK then
 * calls `time_out` on the client's worker, perhaps more than once, with request->context as it is
 * set here. `time_out` must bring the reply of a timeout, now or soon. */
void async_request_block(struct request *request, void (*time_out)(struct request *request),
                         void *context);
/* Takes the place of request_finish for such a request, and resumes its client. async_reply_give
 * leads here too. */
void async_request_finish(struct request *request);

/* Adds the pending reply to the client's queue, after a handler has called async_reply_begin. */
void async_reply_push(struct connection *connection, struct request *request);
/* Sends the replies that other threads have given to this worker. */
void async_replies_collect(struct worker *worker);

#endif
