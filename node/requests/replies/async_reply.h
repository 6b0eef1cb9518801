/*
 * The reply to a client's command that another thread gives, for example the control thread once
 * all nodes have something. A handler without keys asks for one and hands it over:
 *
 *      handler: async_reply_begin ──► the other thread: async_reply_give ──► the client's worker
 *
 * The client's later requests wait until the reply is there. No thread does.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_ASYNC_REPLY_H
#define TORC_NODE_REQUESTS_REPLIES_ASYNC_REPLY_H

#include "base/buf.h"
#include "node/os/mailbox.h"

struct call;
struct connection;
struct request;
struct worker;

/* Belongs to whoever is to give the reply. */
struct async_reply {
    struct mail mail;        /* on its way back to the worker */
    struct worker *worker;   /* constant */
    struct request *request; /* the worker's */
    struct buf bytes;        /* one reply, as RESP */
};

/* The handler's worker. The handler writes no reply itself. NULL: it must, because there is no
 * memory, or because it is not a client that asks. */
struct async_reply *async_reply_begin(struct call *call);
/* Any thread, exactly once. Sends pending->bytes to the client, if it is still there. */
void async_reply_give(struct async_reply *pending);

/* Instead of async_reply_give, if the client's own worker gives the reply. */
void async_reply_finish(struct async_reply *pending);

/* The same for a reply that the handler's own worker gives later, by request_finish, while the
 * client's next requests are carried out. NULL as above. */
struct request *async_request_begin(struct call *call);

/* After a handler has called async_reply_begin: the reply takes its place in the client's queue. */
void async_reply_push(struct connection *connection, struct request *request);
/* Of the worker: sends what was given. */
void async_replies_collect(struct worker *worker);

#endif
