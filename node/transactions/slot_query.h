/*
 * Executes a read-only command for each slot of its keys, at the cost of one request for each node.
 * So a blocking command over slots looks for values, and waits for them. One thread: the worker of
 * the parent, in whose join the children are.
 *
 *      the client's node ──► node request (torc.slots) ──► that node queries its slots likewise
 *              ├───────────► node request for this node: executes in one slot after the other
 *              └───────────► slot request: an ordinary one, which is held and follows its slot
 *
 * A slot gets a request of its own if it is the only one of its node, has no leader, or cannot be
 * served at once; and at other nodes without FEATURE_NODE_REQUESTS. A node request comes back
 * as outdated when one of its slots moves or is flushed. Its slots are then divided anew.
 *
 * A command that blocks ends at the first reply. That reply is only a hint: replicas may lack what
 * it shows. The replies of other commands are confirmed like those for a client.
 */
#ifndef TORC_NODE_TRANSACTIONS_SLOT_QUERY_H
#define TORC_NODE_TRANSACTIONS_SLOT_QUERY_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/transactions/wait_parent.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What the command has replied in one slot, as RESP2. Borrowed until return. */
struct slot_reply {
    struct bytes bytes;
    uint16_t slot;
    const struct placed_key *keys; /* those of that slot; there may be none if it is an error */
    size_t key_count;
};

/* Zeroed, except for the first two fields. May be started again once the join is done. */
struct slot_query {
    struct wait_parent *parent;
    /* Gets the join's owner. Not called for a slot that has nothing: null, or -1. An error may
     * stand for several slots. */
    void (*take)(void *owner, const struct slot_reply *reply);

    const struct command *command;
    struct bytes *argv; /* owned, with `words` behind it */
    size_t argc;
    struct bytes *words;     /* of a child's request */
    struct placed_key *keys; /* owned */
    size_t key_count;
};

/* Starts the children, and waits for the join. `argv` is torc.look, torc.await, torc.streamids or
 * XREAD; its items are borrowed until the join is done. NULL: there was no memory for it. */
void slot_query_start(struct slot_query *query, const struct bytes *argv, size_t argc);
/* The join's take_reply must pass the children on to this. */
void slot_query_take_child(struct slot_query *query, struct request *child);
void slot_query_deinit(struct slot_query *query);

/* True if the command may be queried so. */
bool slot_query_accepts(const struct command *command, const struct bytes *argv, size_t argc);

/* The reply to a node request: each slot that has something, and its reply. Zeroed = none. */
struct slot_replies {
    struct buf pairs;
    size_t count;
};
void slot_replies_add(struct slot_replies *replies, uint16_t slot, struct bytes reply);
/* Appends them as one array, and frees them. */
void slot_replies_finish(struct slot_replies *replies, struct buf *out);

#endif
