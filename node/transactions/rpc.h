/*
 * The RPCs of a transaction, each to the node that leads a slot, which may be this one. An RPC is
 * the child of a join (requests/machine/join.h), whose `part` is the slot. It is sent at most once.
 * One thread: the worker that sends.
 */
#ifndef TORC_NODE_TRANSACTIONS_RPC_H
#define TORC_NODE_TRANSACTIONS_RPC_H

#include "base/buf.h"
#include "node/transactions/messages.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct answer;
struct command;
struct join;
struct request;
struct worker;

/* All of it is borrowed until the function returns. */
struct rpc {
    const char *command;
    const struct transaction_head *head; /* the first argument; has the slot */
    const struct bytes *argv;            /* the others */
    size_t argc;
    int protocol;        /* of the reply; 0 = RESP2 */
    uint16_t database;   /* of the commands among the arguments */
    struct buf *encoded; /* optional: the result of rpc_encode, which is then moved */
    void *context;       /* of the child */
};

/* The reply may come before it returns. False: nothing was sent, and no reply will come. */
bool rpc_send(struct join *join, const struct rpc *rpc);
/* The same for `command` on all nodes, or with `only_here` on this one: see all_nodes.h.
 * rpc->command wraps each node's part. The child gets the merged reply. */
bool rpc_send_to_all(struct join *join, const struct rpc *rpc, const struct command *command,
                     bool only_here);
/* Sends the outcome of a transaction to one of its slots, as rpc_send. */
bool rpc_settle(struct join *join, const struct transaction_head *head, uint16_t slot,
                bool commits);
/* Adds a child that asks nobody: it replies once the answer may leave. Without memory it adds none.
 */
void rpc_await(struct join *join, const struct answer *answer);
/* The reply of such a child. Size 0: none has come that is certain. */
struct bytes rpc_reply(const struct request *child);

/* Any thread. Writes the request in advance, which takes long if it is large. */
void rpc_encode(struct buf *out, const struct rpc *rpc);
/* The peer that leads the slot by the view; PEER_NONE: nobody, or with *here this node. */
uint16_t rpc_leader(const struct worker *worker, uint16_t slot, bool *here);

#endif
