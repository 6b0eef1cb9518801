/*
 * Decides whether a write may run. A check returns a cause, and its caller decides only how to
 * answer. A write comes here twice:
 *
 *   before the slot's lock   write_make_room evicts for it
 *   under the lock           write_check asks the slot, the node and the tenants
 *
 * The rules are those of Redis. A transaction is refused as a whole, before it begins
 * (transactions/batch/batch_checks.h). A script is checked at its start if it has a `#!lua` line,
 * and at each write (scripts/called_script.h). Runs on the executing thread.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_WRITE_CHECKS_H
#define TORC_NODE_REQUESTS_EXECUTE_WRITE_CHECKS_H

#include "base/attributes.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/invocation.h"
#include "node/core/node.h"
#include "node/core/slot.h"
#include "node/core/tenancy.h"
#include "node/memory/memory.h"
#include "node/requests/execute/command_to_execute.h"
#include "node/requests/execute/write_backlog.h"

#include <stdbool.h>

enum write_refusal {
    WRITE_ALLOWED,

    /* -OOM */
    WRITE_FILLS_NODE,     /* the node is at its --memory, and may evict nothing for the write */
    WRITE_FILLS_SLOT,     /* the slot's kept keys fill the share. A peer takes it for a full node */
    WRITE_FILLS_TENANT,   /* a tenant is at its limit, and may evict nothing */
    WRITE_NEEDS_TOO_MUCH, /* any other lack of memory, such as working memory: see headroom.h */

    /* The slot takes no such write now. */
    WRITE_LACKS_REPLICAS,  /* see --min-replicas-to-write */
    WRITE_NEEDS_DELETIONS, /* a disk is full, or the cluster can save nothing */
    WRITE_NEEDS_FLUSH,     /* a disk has no room even for deletions */
    WRITE_LACKS_DISK,

    /* Only from write_check_request: see write_backlog.h. */
    WRITE_WAITS,
    WRITE_OUTRUNS_REPLICA,
};

static inline bool write_refusal_is_oom(enum write_refusal refusal)
{
    return refusal >= WRITE_FILLS_NODE && refusal <= WRITE_NEEDS_TOO_MUCH;
}

static inline bool write_refusal_is_of_slot(enum write_refusal refusal)
{
    return refusal >= WRITE_LACKS_REPLICAS && refusal <= WRITE_LACKS_DISK;
}

/* The error for what write_check has just returned on this thread. It counts a tenant's refusal, so
 * the caller must reply with it. Borrowed until the thread's next error. */
const char *write_refusal_error(struct worker *thread, enum write_refusal refusal) TORC_MUST_USE;
/* The cause that an error names, with or without its '-'. WRITE_ALLOWED for any other reply. */
enum write_refusal write_refusal_of(struct bytes error);

/* ---- before the slot's lock ---- */

/* Evicts for a command that adds data. Returns for which keys the node has room. */
static inline enum admission write_make_room(struct worker *thread,
                                             const struct execution *execution)
{
    if ((execution->command->flags & COMMAND_DENYOOM) == 0) {
        return ADMITS_ALL;
    }
    tenancy_make_room(thread, execution->database, execution->command, execution->argv,
                      execution->argc);
    const uint64_t reserved = execution->intake != NULL ? execution->intake->bytes : 0;
    return memory_admit(thread, execution->slot, execution->argv, execution->argc, reserved);
}

/* For a large request that is still arriving: the tenant that will refuse so many more bytes for
 * the key; or NULL. */
const struct tenant *write_check_arriving(const struct worker *thread, unsigned database,
                                          struct bytes key, int64_t added);

/* ---- the checks ---- */

#define ALL_TENANTS UINT64_MAX

/* What the writes of one request are checked against. A request keeps what it has found at its
 * start, so that a script does not fail halfway. Zeroed = only tenants may refuse. */
struct write_limits {
    enum admission admission;   /* from write_make_room */
    enum write_refusal of_slot; /* from write_check_slot */
    uint64_t passed_tenants;    /* a bit for the id of each tenant that is not asked any more */
};

/* Why the command must be refused, if it must. `flags` are those of its row, or those that a
 * script's first line amounts to. Needs no lock. */
enum write_refusal write_check(struct worker *thread, const struct write_limits *limits,
                               const struct invocation *write, unsigned flags) TORC_MUST_USE;

/* A quick test. False: write_check would refuse nothing. */
static inline bool write_limits_may_refuse(const struct worker *thread,
                                           const struct write_limits *limits)
{
    return limits->admission != ADMITS_ALL || limits->of_slot != WRITE_ALLOWED ||
           (limits->passed_tenants != ALL_TENANTS && tenancy_is_tight(thread));
}

/* From now on neither a full node nor a full tenant refuses the script. */
void write_limits_allow_oom(struct write_limits *limits);
/* As write_check, for a command of a script that has written before. */
enum write_refusal write_check_later(struct worker *thread, const struct write_limits *limits,
                                     const struct invocation *write) TORC_MUST_USE;
/* Call it for each write that a script executes. `is_first`: the script has made none before. */
void write_limits_follow_script(const struct worker *thread, struct write_limits *limits,
                                const struct invocation *write, bool is_first);

/* ---- under the lock of a slot that this node leads ---- */

/* Why the slot takes no such command now, if it does not. */
enum write_refusal write_check_slot(const struct node *node, const struct slot *slot,
                                    const struct command *command);

static inline bool slot_is_under_min_replicas(const struct node *node, const struct slot *slot)
{
    const unsigned wanted = config_min_replicas(&node->config);
    unsigned attached = 0;
    for (unsigned i = 0; TORC_UNLIKELY(attached < wanted) && i < slot->copy.member_count; i++) {
        attached += slot->copy.members[i].stage == MEMBER_ATTACHED;
    }
    return attached < wanted;
}

/* The quick test for each request. False: write_check_request would let it pass. */
static inline __attribute__((always_inline)) bool
write_needs_check(const struct slot *slot, const struct call *call, enum admission admission)
{
    const struct node *node = call->worker->node;
    return (call->command->flags & COMMAND_WRITE) != 0 &&
           (admission != ADMITS_ALL || tenancy_is_tight(call->worker) ||
            backlog_is_long(node, slot) || slot_is_under_min_replicas(node, slot) ||
            atomic_load_explicit(&node->disk.limits_writes, memory_order_relaxed));
}

/* All checks for a request that writes. A script or a transaction is only made to wait here. It
 * finds its limits in call->admission and call->write_refusal, and checks its own commands. */
enum write_refusal write_check_request(const struct slot *slot, struct call *call,
                                       enum admission admission) TORC_MUST_USE;
/* For a step of a transaction, or a request for a helper: true if it must wait for the disk or for
 * a replica before it begins. */
bool write_awaits_backlog(struct node *node, const struct slot *slot,
                          const struct command *command);

/* ---- the whole node. No slot lock may be held ---- */

/* True if the disk of any node that is up refuses writes that add data. */
bool disks_refuse_data(const struct node *node);
/* Why this node must refuse its part of a flush, if it must. Skips slots held by a long command. */
enum write_refusal write_check_flush(struct node *node);

#endif
