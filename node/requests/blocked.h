/* What a request has in addition if it is a blocking command: see blocking.h. */
#ifndef TORC_NODE_REQUESTS_BLOCKED_H
#define TORC_NODE_REQUESTS_BLOCKED_H

#include "node/core/answer.h"
#include "node/os/mailbox.h"
#include "node/requests/execute.h"
#include "node/requests/waiters.h"

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

struct request;

enum unblock_reason { UNBLOCK_NONE, UNBLOCK_TIMEOUT, UNBLOCK_ERROR };

struct blocked {
    struct waiter waiter; /* slot lock */
    struct value_waiter execution;

    /* constant */
    struct request *request;
    uint64_t until_ms; /* monotonic; 0 = for ever */
    bool again;        /* it has waited or was sent before, so a copy may be queued */

    /* slot lock while queued; then the worker that took it out; then the request's worker */
    const struct command *command;
    struct bytes *argv; /* owned; the items borrow from the request's text */
    size_t argc;
    enum object_type type;
    bool if_gone; /* see struct call_wait */
    struct answer answer;
    bool served;          /* the answer is valid; false: it was only taken out of the queues */
    bool superseded;      /* the same request has come again */
    struct blocked *next; /* in a list of those taken out together */
    struct mail mail;     /* for worker->posted */

    /* the request's worker */
    bool waiting;                            /* queued or posted */
    void (*recall)(struct request *request); /* ends a wait in several slots */
    bool gone;                               /* nobody wants the reply any more */
    enum unblock_reason reason;
    ev_timer timer;
};

static inline void blocked_forget_call(struct blocked *blocked)
{
    free(blocked->argv);
    blocked->argv = NULL;
    answer_deinit(&blocked->answer);
}

#endif
