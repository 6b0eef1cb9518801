/*
 * Sends the RPCs of a transaction, each to the primary of a slot, which may be this node. An RPC is
 * a child request of a join (requests/machine/join.h), and its `part` is the slot. It is sent at
 * most once. One thread: the sending worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_RPC_H
#define TORC_NODE_TRANSACTIONS_COMMIT_RPC_H

#include "base/buf.h"
#include "node/core/peers.h"
#include "node/transactions/plan/rpc_messages.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct answer;
struct command;
struct join;
struct request;
struct worker;

/* All pointers are borrowed only until the sending function returns. */
struct rpc {
    const char *command;
    const struct transaction_head *head; /* the first argument; names the slot */
    const struct bytes *argv;            /* the remaining arguments */
    size_t argc;
    int protocol;           /* of the reply; 0 = RESP2 */
    uint16_t database;      /* of the commands among the arguments */
    bool no_touch;          /* the client has set CLIENT NO-TOUCH */
    struct buf *encoded;    /* optional: the result of rpc_encode, which the RPC takes over */
    struct buf *reply;      /* optional: the result of rpc_execute, which the RPC only delivers */
    void *context;          /* becomes the child's context */
    unsigned earlier_pages; /* of a SCAN: see scan_request_grow */
};

/* The reply may arrive before rpc_send returns. False: nothing was sent, and no reply will come. */
bool rpc_send(struct join *join, const struct rpc *rpc);
/* Like rpc_send, but runs `command` on all nodes, or with `only_here` on this node alone: see
 * all_nodes.h. rpc->command wraps each node's request. The child gets the merged reply. */
bool rpc_send_to_all(struct join *join, const struct rpc *rpc, const struct command *command,
                     bool only_here);
/* Sends commit or abort to `slots` (u16 each). Slots with the same primary share a request. False:
 * some slot was not told. */
bool rpc_settle(struct join *join, const struct transaction_head *head, struct bytes slots,
                bool commits);
/* Adds a child that sends nothing, and replies once `answer` has its acknowledgements and the
 * lease. Without memory no child is added. */
void rpc_await(struct join *join, const struct answer *answer);
/* The reply to an RPC. Size 0: no reliable reply has come. */
struct bytes rpc_reply(const struct request *child);

/* Encodes the request in advance, so that a helper can do this for a large one. Any thread. */
void rpc_encode(struct buf *out, const struct rpc *rpc);
/* Executes an RPC for a slot of this node at once, without a copy of its arguments, and sets
 * *reply. The reply must not need acknowledgements. */
void rpc_execute(struct worker *helper, const struct rpc *rpc, struct buf *reply);
/* Stands for this node where a peer is expected. */
#define PEER_HERE (PEER_NONE - 1)
/* The peer that is the slot's primary in the present view, or PEER_HERE. PEER_NONE if the slot has
 * no primary. */
uint16_t rpc_primary(const struct worker *worker, uint16_t slot);

#endif
