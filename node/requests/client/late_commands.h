/*
 * Some commands between MULTI and EXEC cannot run in a slot, or could not be undone: INFO, for
 * example, or those that change the node or the client. These *late commands* run after the
 * transaction has committed, as if the client had sent them one by one. Meanwhile the reply to EXEC
 * stays first in the client's queue, so nothing is sent. Their replies queue behind it, and are
 * then moved into it. The receiver counts of the transaction's PUBLISH commands are filled in too,
 * since only this node learns them.
 *
 * A list of late commands has two RESP elements for each: its index in the reply to EXEC, and its
 * arguments. One thread: the client's worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_LATE_COMMANDS_H
#define TORC_NODE_REQUESTS_CLIENT_LATE_COMMANDS_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct argument_list;
struct call;
struct connection;
struct request;
struct session;

/* WAIT and WAITAOF must not block a transaction, whatever their timeout is. But healthy nodes get
 * so long to answer them. */
#define LATE_WAIT_MS_MAX 500

/* A PUBLISH or SPUBLISH among the commands that were executed in the transaction. */
struct late_count {
    size_t index;          /* in the reply */
    uint64_t channel_hash; /* key_hash */
    bool is_shard;
    bool is_known;
    size_t receivers;
};

void late_list_add(struct buf *list, size_t index, const struct bytes *argv, size_t argc);
/* True if the first command of the list has that index. */
bool late_list_next_is(const struct buf *list, size_t index);
/* Consumes the first command of the list; `out` borrows from its memory. False without memory. */
bool late_list_take(struct buf *list, struct argument_list *out) TORC_MUST_USE;

/* At EXEC: moves the list and an array of late_count to the session. False without memory. */
bool late_commands_keep(struct session *session, struct buf *list,
                        struct buf *counts) TORC_MUST_USE;
void late_commands_drop(struct session *session);
/* Call it before the reply to EXEC is delivered. That reply is an array, with a placeholder for
 * each late command. */
void late_commands_begin(struct request *exec);
/* The receiver counts that the request's reply waits for, in order; none for most requests. */
struct late_count *late_counts_of(const struct request *request, size_t *count);
/* True if the next late command can run, or the reply to EXEC can be completed. */
bool late_commands_are_due(const struct connection *connection);
/* Runs late commands until one has to wait. Call it in the client's turn, if they are due. */
void late_commands_go_on(struct connection *connection);
/* True if the command is part of a transaction, late or not, or of a script. */
bool call_is_nested(const struct call *call);

#endif
