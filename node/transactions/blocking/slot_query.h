/*
 * Executes a read-only command in each slot of its keys, with only one request for each node. A
 * blocking command over several slots uses this to look for values and to wait for them. One
 * thread: the worker of the parent request, whose join holds the children.
 *
 *      the client's node ──► node request (torc.slots) ──► that node queries its slots likewise
 *              ├───────────► node request for this node: executes in one slot after the other
 *              └───────────► slot request: an ordinary request, which waits for or follows its slot
 *
 * A slot gets a request of its own if it is the only slot queried at its node, has no primary, or
 * cannot be served at once. A node request returns as outdated when one of its slots moves or is
 * flushed; its slots are then regrouped.
 *
 * A blocking query ends at the first reply. That reply is only a hint, because the replicas may not
 * have the data yet. Other queries wait for acknowledgements and the lease, as a client's reply
 * does.
 */
#ifndef TORC_NODE_TRANSACTIONS_BLOCKING_SLOT_QUERY_H
#define TORC_NODE_TRANSACTIONS_BLOCKING_SLOT_QUERY_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/transactions/blocking/wait_parent.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The command's reply in one slot, as RESP2. Borrowed until the callback returns. */
struct slot_reply {
    struct bytes bytes;
    uint16_t slot;
    const struct placed_key *keys; /* the keys in that slot; an error may come without keys */
    size_t key_count;
};

/* Set `parent` and `take`, and zero the rest. May be started again once the join is done. */
struct slot_query {
    struct wait_parent *parent;
    /* Called with the join's owner and a slot's reply, unless the reply is null or -1. One error
     * may stand for several slots. */
    void (*take)(void *owner, const struct slot_reply *reply);

    const struct command *command;
    struct bytes *argv; /* owned; the same allocation holds `words` */
    size_t argc;
    struct bytes *words;     /* room for the arguments of a child's request */
    struct placed_key *keys; /* owned */
    size_t key_count;
};

/* Starts the children, and waits for the join. `argv` is torc.look, torc.await, torc.streamids or
 * XREAD; its items are borrowed until the join is done. Pass NULL if `argv` could not be
 * allocated. */
void slot_query_start(struct slot_query *query, const struct bytes *argv, size_t argc);
/* The join's take_reply must call this for each child. */
void slot_query_take_child(struct slot_query *query, struct request *child);
void slot_query_deinit(struct slot_query *query);

/* True if slot_query_start supports the command. */
bool slot_query_accepts(const struct command *command, const struct bytes *argv, size_t argc);

/* The reply to a node request: pairs of slot and reply, without empty replies. Zeroed = none. */
struct slot_replies {
    struct buf pairs;
    size_t count;
};
void slot_replies_add(struct slot_replies *replies, uint16_t slot, struct bytes reply);
/* Appends the pairs as one array, and frees them. */
void slot_replies_finish(struct slot_replies *replies, struct buf *out);

#endif
