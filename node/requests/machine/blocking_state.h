/* The extra state of a request that is a blocking command: see blocking.h. */
#ifndef TORC_NODE_REQUESTS_MACHINE_BLOCKING_STATE_H
#define TORC_NODE_REQUESTS_MACHINE_BLOCKING_STATE_H

#include "node/commands/command.h"
#include "node/commands/stream_read_options.h"
#include "node/core/answer.h"
#include "node/os/mailbox.h"
#include "node/requests/execute/execute.h"
#include "node/requests/machine/waiters.h"

#include <ev.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

struct peer;
struct request;

enum unblock_reason {
    UNBLOCK_NONE,
    UNBLOCK_TIMEOUT,
    UNBLOCK_ERROR,
    UNBLOCK_SILENTLY, /* the node stops: without a reply, the client waits again at another node */
};

/* A blocking command's entry in the queues of one slot. That slot's lock guards it while queued. */
struct queued_command {
    struct waiter waiter;
    struct blocking_state *blocked;
    const struct command *command;
    struct bytes *argv;  /* `few`, or owned; the items borrow from the request's text */
    struct bytes few[3]; /* enough for a command with one key */
    size_t argc;
    enum object_type type;
    uint16_t slot;
    uint16_t ticket; /* see struct call_wait */
    bool if_gone;    /* see struct call_wait */
    bool taken_back; /* the request's worker has removed it, or found it removed */
};

static inline void queued_command_deinit(struct queued_command *queued)
{
    if (queued->argv != queued->few) {
        free(queued->argv);
    }
}

/* What an XREADGROUP waits for. Other commands wait for no group, and claim nothing. */
static inline struct awaited_group queued_command_awaits(const struct queued_command *queued)
{
    if (!queued->if_gone) {
        return (struct awaited_group){.claim_idle_ms = CLAIM_NEVER};
    }
    return (queued->command->flags & COMMAND_KEY_STREAMS) != 0
               ? awaited_group_of(queued->argv, queued->argc)
               : awaited_group_read(queued->argv[1]);
}

struct blocking_state {
    struct value_waiter execution;

    /* constant */
    struct request *request;
    const struct peer *client_node; /* the node that forwarded it; NULL = this node */
    uint64_t since_ms;              /* monotonic; decides its place in a queue */
    uint64_t until_ms;              /* monotonic deadline; 0 = none */
    bool again; /* it has waited or was sent before, so a duplicate may be queued */

    /* Set by the first thread that serves the command or removes it, under the lock of one of its
     * slots. That thread then owns the next fields, until it posts them to the request's worker. */
    _Atomic bool claimed;
    const struct queued_command *served; /* NULL = removed without a reply */
    struct answer answer;
    bool superseded;             /* a retry of the same request has replaced it */
    struct blocking_state *next; /* in a list of commands to be posted together */
    struct mail mail;            /* for worker->posted */

    /* the request's worker */
    struct queued_command *queued; /* one for each slot in which it waits; `single`, or owned */
    size_t queued_count;
    struct queued_command single;
    uint16_t *slots; /* of a node request, ascending; owned. NULL for other requests */
    size_t slot_count;
    bool outdated;  /* a node request ended without a reply: its slots must be queried again */
    bool waiting;   /* queued or posted */
    bool collected; /* the worker has taken `mail` from its mailbox */
    void (*recall)(struct request *request); /* ends a wait in several slots */
    bool recalled;                           /* to be started again: see blocking_recall */
    bool has_looked; /* has found its keys empty, so it may time out while they are frozen */
    bool gone;       /* nobody wants the reply any more */
    enum unblock_reason reason;
    ev_timer timer;
    ev_timer claim_timer; /* see claim_timer.h */
};

/* Resets a command that is in no queue any more, so that it can wait again. */
static inline void blocked_forget_call(struct blocking_state *blocked)
{
    for (size_t i = 0; i < blocked->queued_count; i++) {
        queued_command_deinit(&blocked->queued[i]);
    }
    blocked->queued_count = 0;
    blocked->served = NULL;
    blocked->collected = false;
    atomic_store_explicit(&blocked->claimed, false, memory_order_relaxed);
    answer_deinit(&blocked->answer);
}

static inline void blocked_destroy(struct blocking_state *blocked)
{
    blocked_forget_call(blocked);
    if (blocked->queued != &blocked->single) {
        free(blocked->queued);
    }
    free(blocked->slots);
    free(blocked);
}

#endif
