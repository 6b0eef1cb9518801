/*
 * Executes commands on this node: locks the slot, calls the handler, and sends the effects to the
 * replicas.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_EXECUTE_H
#define TORC_NODE_REQUESTS_EXECUTE_EXECUTE_H

#include "base/attributes.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/core/answer.h"
#include "node/core/slot.h"
#include "node/requests/execute/command_to_execute.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct worker;

enum executed {
    EXECUTED,
    EXECUTE_BLOCKS,     /* the command now waits for a value: see execute_blocking */
    EXECUTE_ELSEWHERE,  /* this node does not serve the slot now, or has no lease */
    EXECUTE_LATER,      /* a long command or a transaction holds the slot: retry */
    EXECUTE_BACKLOGGED, /* the disk or a replica is too far behind: see write_backlog.h */
    EXECUTE_LOADS,      /* its values are being read from flash: retry */
    EXECUTE_BY_HELPER,  /* it would take long: see long_command.h */
    EXECUTE_OVER_SLOTS, /* a script uses keys of other slots: see transactions/commit/coordinator.h
                         */
};
/* If the result is not EXECUTED, nothing was done, except that expired keys may be gone. */
enum executed execute_in_slot(struct worker *worker,
                              const struct execution *execution) TORC_MUST_USE;
/* Decides where a large request has to be executed, without parsing it. Never returns EXECUTED. */
enum executed execute_place_large(struct worker *worker, const struct execution *execution);
/* As execute_in_slot, for a helper, which may take as long as it needs. */
enum executed execute_long(struct worker *helper, const struct execution *execution) TORC_MUST_USE;

/* Called when a blocking command has to wait for values. */
struct value_waiter {
    /* Queues a command that has found no value and written no reply, for the keys in `wait`. Slot
     * lock held. 0 or TORC_ENOMEM. */
    int (*begin)(struct value_waiter *waiter, struct slot *slot, const struct execution *execution,
                 const struct call_wait *wait);
};
/* The same as execute_in_slot, for a blocking command. */
enum executed execute_blocking(struct worker *worker, const struct execution *execution,
                               struct value_waiter *waiter) TORC_MUST_USE;
/* Executes a command that has been waiting. Slot lock held, and this node must serve the slot.
 * False: it still has to wait, and there is no reply. */
bool execute_waiting(struct worker *worker, struct slot *slot,
                     const struct execution *execution) TORC_MUST_USE;
/* Executes a command for a transaction that has locked the slot (replication/copy_transaction.h).
 * The effects are recorded in the slot, but not published. Slot lock held. CALL_WAITS: a shared
 * lock is not enough. Any other outcome except CALL_REPLIED: the command takes too long for a
 * worker. It may then be partly executed, so release the transaction's lock. */
enum call_outcome execute_held(struct worker *worker, struct slot *slot,
                               const struct execution *execution, struct transaction_clock *clock,
                               bool is_shared) TORC_MUST_USE;
/* Replies and returns true if a write with a request ID must not be executed: it was applied
 * before, it has crashed a node, or there is no room to record its ID. Slot lock held. */
bool execute_answer_again(struct node *node, const struct slot *slot,
                          const struct execution *execution);
/* Executes a command without a slot, or this node's part of a command that concerns all nodes.
 * EXECUTED; or on a worker EXECUTE_BY_HELPER, if it would take long or have to wait for a slot. */
enum executed execute_local(struct worker *worker, const struct execution *execution) TORC_MUST_USE;
/* As execute_local, for a command that a client sent itself. Its handler may also reply later, or
 * rewrite the command; `sequel` then says how to go on. */
enum call_outcome execute_for_client(struct worker *worker, const struct execution *execution,
                                     union call_sequel *sequel) TORC_MUST_USE;

#endif
