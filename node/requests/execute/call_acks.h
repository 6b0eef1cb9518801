/* Determines which replica acknowledgements the reply to a call must wait for. For execute.c only;
 * slot lock held. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_CALL_ACKS_H
#define TORC_NODE_REQUESTS_EXECUTE_CALL_ACKS_H

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/core/worker.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/propagate.h"
#include "node/requests/execute/command_to_execute.h"
#include "replication/copy_sink.h"

/* Commands that may use keys other than those that the command table names. */
#define OTHER_KEYS (COMMAND_ANY_KEY | COMMAND_BATCH | COMMAND_KEY_PATTERNS | COMMAND_INTERNAL)

static inline bool names_one_key(const struct command *command)
{
    return command->first_key == command->last_key;
}

/* The hash of the command's only key, for struct effects; 0 if it may use several keys. */
static inline uint64_t hash_of_only_key(const struct execution *execution)
{
    const struct command *command = execution->command;
    return (command->flags & (OTHER_KEYS | COMMAND_KEY_STORE)) == 0 && names_one_key(command)
               ? execution->hash
               : 0;
}

static inline void collect_acks_of_keys(const struct slot *slot, const struct call *call,
                                        struct ack_set *acks)
{
    const struct command *command = call->command;
    const size_t end = command_keys_end(command, call->argv, call->argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        slot_collect_key_acks(call->worker, slot, key_hash(call->argv[i]), acks);
    }
}

/* A read waits for the last writes of its keys. Any other command waits for everything that the
 * slot's replicas were sent. So does a read during CLIENT PAUSE, which may treat a key as expired
 * without deleting it. */
static inline __attribute__((always_inline)) void
call_collect_acks(const struct slot *slot, const struct execution *execution,
                  const struct call *call, struct ack_set *acks)
{
    const unsigned flags = execution->command->flags;
    if (call->changes > 0 || (flags & (COMMAND_READONLY | OTHER_KEYS)) != COMMAND_READONLY ||
        TORC_UNLIKELY(call->paused || execution->request_id != NULL)) {
        const bool needs_all = TORC_LIKELY(call->worker->node->config.acks != ACKS_PRIMARY) ||
                               (flags & COMMAND_ALL_ACKS) != 0;
        needs_all ? slot_collect_all_acks(slot, acks) : slot_collect_acks(call->worker, slot, acks);
    } else if (names_one_key(execution->command)) {
        slot_collect_key_acks(call->worker, slot, execution->hash, acks);
    } else if (!slot_is_acknowledged(slot)) {
        collect_acks_of_keys(slot, call, acks);
    }
}

/* True if the call's reply could not be sent yet. */
static __attribute__((noinline)) bool
call_lacks_acks(const struct slot *slot, const struct execution *execution, const struct call *call)
{
    struct ack_set acks = {0};
    call_collect_acks(slot, execution, call, &acks);
    if (acks.count == 0) {
        return false;
    }
    const bool lacks = ack_set_state(&acks, 0) != ACKS_DONE;
    ack_set_deinit(&acks);
    return lacks;
}

/* For a write with a request ID that has changed nothing. Its reply waits for the whole slot, but a
 * read waits only for writes of its keys, and a peer gets each reply when it is ready. If this node
 * failed between the two, the retry of the write might change a key that the client's later read
 * has already seen. A client of the direct port gets its replies in order. */
static __attribute__((noinline)) void
keep_reads_behind(struct slot *slot, const struct execution *execution, const struct call *call)
{
    if (execution->session->access == ACCESS_DIRECT || slot_is_acknowledged(slot)) {
        return;
    }
    const bool names_its_keys = (execution->command->flags & OTHER_KEYS) == 0;
    const struct effects keys = {.keys = names_its_keys ? execution->argv + 1 : NULL,
                                 .key_count = execution->argc - 1,
                                 .hash = hash_of_only_key(execution)};
    copy_hold_reads(&slot->copy, &call->worker->adapter->copies, &keys);
}

#endif
