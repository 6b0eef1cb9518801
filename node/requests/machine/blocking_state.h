/* What a request has in addition if it is a blocking command: see blocking.h. */
#ifndef TORC_NODE_REQUESTS_MACHINE_BLOCKING_STATE_H
#define TORC_NODE_REQUESTS_MACHINE_BLOCKING_STATE_H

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

enum unblock_reason { UNBLOCK_NONE, UNBLOCK_TIMEOUT, UNBLOCK_ERROR };

/* A command in the queues of one slot. Under that slot's lock while it is queued. */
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
    bool taken_back; /* the request's worker has seen that it is in no queue */
};

static inline void queued_command_deinit(struct queued_command *queued)
{
    if (queued->argv != queued->few) {
        free(queued->argv);
    }
}

struct blocking_state {
    struct value_waiter execution;

    /* constant */
    struct request *request;
    const struct peer *client_node; /* from which it has come; NULL = this one */
    uint64_t since_ms;              /* monotonic; decides its place in a queue */
    uint64_t until_ms;              /* the same; 0 = for ever */
    bool again;                     /* it has waited or was sent before, so a copy may be queued */

    /* Set by the first thread that serves it or takes it out, under the lock of one of its slots.
     * That thread then owns the next fields, until it posts them to the request's worker. */
    _Atomic bool claimed;
    const struct queued_command *served; /* `answer` is its reply; NULL: it was only taken out */
    struct answer answer;
    bool superseded;             /* the same request has come again */
    struct blocking_state *next; /* in a list of those taken out together */
    struct mail mail;            /* for worker->posted */

    /* the request's worker */
    struct queued_command *queued; /* one for each slot in which it waits; `single`, or owned */
    size_t queued_count;
    struct queued_command single;
    uint16_t *slots; /* of a node request, ascending; owned. NULL for other requests */
    size_t slot_count;
    bool outdated;  /* a node request has no reply, since its slots must be asked anew */
    bool waiting;   /* queued or posted */
    bool collected; /* its mail has come */
    void (*recall)(struct request *request); /* ends a wait in several slots */
    bool recalled;                           /* it is to begin again: see blocking_recall */
    bool has_looked; /* and found nothing, so it may time out while its keys are frozen */
    bool gone;       /* nobody wants the reply any more */
    enum unblock_reason reason;
    ev_timer timer;
};

/* It is in no queue, and may wait again. */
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
