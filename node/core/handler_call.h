/*
 * The only route to a command's handler. Requests, the commands of scripts and transactions,
 * commits and a replica's effects all take it, so a rule that is added here holds for all of them.
 * tools/check_layers.py refuses any other call of a handler.
 *
 *      tenants ──► working memory ──► flash ──► keyspace events ──► the handler
 *
 * This file has the parts in that order, and each ends by calling the next one. They are inline for
 * the sake of GET and SET. The calling thread holds the lock of the call's slot, if there is one.
 */
#ifndef TORC_NODE_CORE_HANDLER_CALL_H
#define TORC_NODE_CORE_HANDLER_CALL_H

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/key_watch.h"
#include "node/core/headroom.h"
#include "node/core/tenancy.h"
#include "node/core/value_notes.h"
#include "node/core/worker.h"

#include <assert.h>

/* Who executes, and why. */
enum run_mode {
    RUN_REQUEST, /* a worker, for a new or held request */
    RUN_LONG,    /* a helper, for such a request */
    RUN_WAITER,  /* for a blocked command, inside the command that added its value */
    RUN_STEP,    /* for the transaction that has locked the slot, which publishes at its end */
    RUN_STALE,   /* a possibly stale read at a replica, after READONLY */
    RUN_REPLICA, /* a linearizable read at a replica: see replica_read.h */
    RUN_INNER,   /* for another command, such as a script: see inner_command.h */
    RUN_COMMIT,  /* the primary applies an effect of a transaction that has committed */
    RUN_EFFECT,  /* any other effect: from the primary, or from a file */
};

/* Takes the whole route. If the node has no memory for a helper's call, the reply is an error. */
void handler_call(struct call *call, enum run_mode mode);

static inline void call_with_flash(struct call *call);
static inline void call_with_events(struct call *call);
static inline void call_handler_itself(struct call *call);

/* ---- 1. tenants ---- */

static inline bool may_have_tenants(const struct worker *thread, const struct call *call)
{
    return thread->tenancy != NULL && call->keys != NULL;
}

/*
 * A key counts for its tenant once, at the slot's primary. So a replica's effect does not count,
 * and neither does a second copy of a key. A commit counts: the slot has undone the transaction's
 * steps when it voted, and has taken their charges back.
 */
static inline bool counts_for_tenants(const struct call *call, enum run_mode mode)
{
    /* The commands inside a script or a transaction come here themselves. */
    const unsigned indirect = COMMAND_BATCH | COMMAND_ANY_KEY | COMMAND_TOGETHER;
    return mode != RUN_EFFECT && !call->is_uncharged && call->command->first_key > 0 &&
           (call->command->flags & indirect) == 0;
}

/* Charges what a write changes to the tenant of all its keys. */
static inline __attribute__((always_inline)) void
call_and_charge(struct call *call, const struct tenant *tenant, command_handler *next)
{
    struct keyspace *keys = call->keys; /* MOVE goes on in another database */
    const size_t before = tenancy_weigh(call, keys);
    next(call);
    const int64_t grown = (int64_t)(tenancy_weigh(call, keys) - before);
    if (grown != 0 && !call->is_uncharged) { /* the handler may have set it */
        tenancy_charge_call(call, tenant, keys, grown);
    }
}

/* Charges what the call changes to the tenants of its keys, and counts their hits and misses.
 * `database` is that of call->keys, and `next` is the rest of the route. */
static inline __attribute__((always_inline)) void
call_with_tenants(struct call *call, enum run_mode mode, unsigned database, command_handler *next)
{
    struct worker *thread = call->worker;
    const struct command *command = call->command;
    if (!counts_for_tenants(call, mode)) {
        next(call);
        return;
    }
    const bool counts_reads = mode != RUN_COMMIT; /* the transaction's steps have counted them */
    const struct tenant *tenant =
        tenants_find(thread->tenancy->tenants, database, call->argv[command->first_key]);
    if (TORC_UNLIKELY(command->last_key != command->first_key) &&
        !tenancy_has_one_charge(call, tenant)) {
        tenancy_call_mixed(call, counts_reads, next);
        return;
    }
    if (tenant == NULL) {
        next(call);
        return;
    }
    const uint64_t hits = call->hits;
    const uint64_t misses = call->misses;
    if ((command->flags & COMMAND_READONLY) != 0) {
        next(call); /* the census finds out if it has deleted an expired key */
    } else {
        call_and_charge(call, tenant, next);
    }
    if (call->hits != hits && call->outcome == CALL_REPLIED && counts_reads) {
        tenancy_count(thread, tenant, TENANT_HITS, call->hits - hits);
    }
    if (call->misses != misses && call->outcome == CALL_REPLIED && counts_reads) {
        tenancy_count(thread, tenant, TENANT_MISSES, call->misses - misses);
    }
}

/* ---- 2. working memory ---- */

/* Keeps a helper's call within --memory. A worker leaves whatever needs much memory to a helper.
 * A load that may defer long work does so too. */
static inline void call_within_memory(struct call *call)
{
    const struct worker *thread = call->worker;
    if (TORC_UNLIKELY(thread->is_helper) && !(thread->headroom.loads && call->may_defer)) {
        headroom_call(call, call_with_flash);
    } else {
        call_with_flash(call);
    }
}

/* With compression, the call's values are noted, and those that it has expanded are freed. */
static inline void call_with_memory(struct call *call)
{
    if (TORC_UNLIKELY(call->worker->notes_values)) {
        const struct value_reads reads = value_notes_begin_call();
        call_within_memory(call);
        value_notes_end_call(call, reads);
    } else {
        call_within_memory(call);
    }
}

/* ---- 3. flash ---- */

/* Loads the values that the call needs. */
static inline void call_with_flash(struct call *call)
{
    const struct node *node = call->worker->node;
    if (TORC_UNLIKELY(node->flash != NULL)) {
        node->call_with_values(call, call_with_events);
    } else {
        call_with_events(call);
    }
}

/* ---- 4. keyspace events ---- */

/* Raises the events that do not follow from the call's effects. */
static inline void call_with_events(struct call *call)
{
    if (key_watch_is_wanted(call->events)) {
        key_watch_call(call, call_handler_itself);
    } else {
        call_handler_itself(call);
    }
}

/* ---- 5. the handler ---- */

static inline void call_handler_itself(struct call *call)
{
    call->command->handler(call);
}

/* ---- short cuts ---- */

/* As handler_call, for a request. It leaves out the parts that the node does not use. The caller
 * must take handler_call itself if worker->wraps_calls is set. */
static inline __attribute__((always_inline)) void handler_call_inline(const struct worker *worker,
                                                                      struct call *call,
                                                                      enum run_mode mode,
                                                                      unsigned database)
{
    if (TORC_UNLIKELY(worker->hooks_calls)) {
        handler_call(call, mode);
    } else if (TORC_UNLIKELY(may_have_tenants(worker, call))) {
        call_with_tenants(call, mode, database, call_handler_itself);
    } else {
        call_handler_itself(call);
    }
}

/* For a command that a transaction's coordinator executes itself, such as PUBLISH or a script. It
 * reaches keys only through the transaction's steps, which take the whole route. */
static inline void handler_call_without_keys(struct call *call)
{
    assert(call->keys == NULL);
    call_handler_itself(call);
}

#endif
