/*
 * Sees to it that a command's handler finds its values in memory. A command needs the values of the
 * keys that it names, unless its row says otherwise. A handler that reads other keys asks for them
 * with call_lacks_value.
 *
 * On a worker, a call that lacks values ends with CALL_NEEDS_VALUES, and its request begins again
 * when they have been loaded. A helper waits for them.
 */
#include "node/flash/flash_state.h"

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/core/slots/slot_turns.h"
#include "node/store/keys/compress.h"

#include <assert.h>

/* A request that needs more goes to a helper, which can wait for free memory. */
#define WORKER_BYTES_MAX (2u * 1024 * 1024)

static struct object *named_object(const struct call *call, size_t index)
{
    const struct bytes key = call->argv[index];
    return keyspace_find(call->keys, key,
                         index == (size_t)call->command->first_key ? call->hash : key_hash(key));
}

static size_t keys_end(const struct call *call)
{
    const struct command *command = call->command;
    return command->last_key == command->first_key && (command->flags & COMMAND_KEY_COUNT) == 0
               ? (size_t)command->first_key + 1
               : command_keys_end(command, call->argv, call->argc);
}

/* True if one of the call's keys has a stub. */
static bool want_named(const struct call *call)
{
    const size_t end = keys_end(call);
    bool has_stub = false;
    for (size_t i = (size_t)call->command->first_key; i < end;
         i = command_key_next(call->command, i)) {
        const struct object *object = named_object(call, i);
        if (object != NULL && TORC_UNLIKELY(object_has_stub(object))) {
            (void)object_want(object);
            has_stub = true;
        }
    }
    return has_stub;
}

/* The error for a lost value that will not become a miss; or NULL. */
static const char *error_of_loss(const struct call *call, const struct object *lost)
{
    if (flash_is_kept(call->worker, call->keys, lost)) {
        return FLASH_LOST_ERROR;
    }
    return call->from_replica || flash_steps_down(call->worker->node) ? FLASH_FAILED_ERROR : NULL;
}

/* Only a helper can undo a request and then fail it as a whole. */
static void fail(struct call *call, const char *error)
{
    call->outcome = CALL_TAKES_LONG;
    if (call->worker->is_helper && call->worker->headroom.refusal == NULL) {
        call->worker->headroom.refusal = error;
    }
}

/* Decides whether the call may load the wanted values here. If not, it sets the outcome. */
static bool may_load(struct call *call, const struct wanted *wanted)
{
    const char *error = wanted->lost == NULL ? NULL : error_of_loss(call, wanted->lost);
    assert(call->worker->is_helper || (call->may_defer && !call->applying));
    if (call->for_primary) {
        *call->must_wait = true; /* the primary is more likely to have the value in memory */
        call->outcome = CALL_WAITS;
    } else if (error != NULL) {
        fail(call, error);
    } else if (call->worker->is_helper) {
        return !call_defer_copy(call, wanted->absent_bytes);
    } else if (wanted->absent_bytes > WORKER_BYTES_MAX) {
        call->outcome = CALL_TAKES_LONG;
    }
    return call->outcome == CALL_REPLIED;
}

bool flash_refuses_rename(const struct call *call, struct bytes key)
{
    const struct node *node = call->worker->node;
    if (node->flash == NULL || call->applying || ledger_watermark(node, WATERMARK_LIMIT) == 0 ||
        node_primary_memory(node) < atomic_load(&node->ledger.share_max)) {
        return false;
    }
    const struct object *source = keyspace_find(call->keys, key, key_hash(key));
    return source != NULL && object_has_stub(source) &&
           flash_is_kept(call->worker, call->keys, source);
}

/* True if the wanted values are at hand. Otherwise it sets the outcome. */
static __attribute__((noinline)) bool fetch(struct call *call)
{
    struct worker *thread = call->worker;
    if (command_has(call->command, TRAIT_RENAMES) && flash_refuses_rename(call, call->argv[1])) {
        loads_forget();
        fail(call, NO_MEMORY_ERROR);
        return false;
    }
    const struct wanted wanted = loads_wanted();
    flash_thread_of(thread)->lacked_bytes += wanted.absent_bytes;
    if (wanted.absent_bytes > 0 && !may_load(call, &wanted)) {
        loads_forget();
        return false;
    }
    struct slot *slot = &thread->node->slots[keyspace_slot(call->keys)];
    if (loads_fetch(thread->node, thread, slot, wanted, true) == FLASH_AT_HAND) {
        return true;
    }
    if (thread->is_helper) {
        fail(call, FLASH_FAILED_ERROR);
    } else {
        call->outcome = CALL_NEEDS_VALUES;
        thread->transactions.awaited = slot_next_release(slot);
    }
    return false;
}

/* The handler has asked for values itself; or a command inside a script or a transaction has. The
 * latter's other keys are then loaded too, so that it seldom has to begin a third time. */
static __attribute__((noinline)) void run_again(struct call *call, void (*run)(struct call *call),
                                                const struct call *before, size_t savepoint)
{
    while (call->outcome == CALL_NEEDS_VALUES) {
        call->outcome = CALL_REPLIED;
        if ((call->command->flags & COMMAND_BATCH) != 0 && call->command->first_key > 0) {
            (void)want_named(call);
        }
        if (!fetch(call)) {
            return;
        }
        if (!call->worker->is_helper) {
            call->outcome = CALL_NEEDS_VALUES; /* the inner command has begun the loads */
            return;
        }
        reply_drop(call->reply, savepoint);
        call->hits = before->hits;
        call->misses = before->misses;
        run(call);
    }
    loads_forget(); /* if the handler has ended for another reason */
}

/* A script may read far more than the node's memory, and nobody else can move values out of its
 * slots meanwhile. Over several slots, each of its commands is a task of its own. */
static void unload_named(const struct call *call)
{
    const size_t end = keys_end(call);
    for (size_t i = (size_t)call->command->first_key; i < end;
         i = command_key_next(call->command, i)) {
        const struct object *object = named_object(call, i);
        if (object != NULL && object_has_stub(object) && !object_is_absent(object)) {
            (void)flash_unload(call->worker->node, call->keys, object);
        }
    }
}

static void note_used(const struct call *call)
{
    const size_t end = keys_end(call);
    for (size_t i = (size_t)call->command->first_key; i < end;
         i = command_key_next(call->command, i)) {
        const struct used_key used = {key_hash(call->argv[i]), keyspace_slot(call->keys)};
        buf_append(&flash_thread_of(call->worker)->used, &used, sizeof(used));
    }
}

/* All that a hot GET or SET on a worker does not need. */
static __attribute__((noinline)) void call_on_slow_path(struct call *call,
                                                        void (*run)(struct call *call))
{
    struct worker *thread = call->worker;
    struct flash_thread *own = flash_thread_of(thread);
    const struct call before = *call;
    const size_t savepoint = buf_size(call->reply->out);
    own->task_bytes = call->inner ? own->task_bytes : 0;
    const uint64_t loaded_before = own->task_bytes;
    if (call->keys == NULL || call->command->first_key == 0 ||
        !(keyspace_is_of(call->keys, thread->node->store) ||
          keyspace_is_of(call->keys, thread->node->incoming_store))) {
        run(call);
        return;
    }
    if (command_needs_values(call->command, call->argv, call->argc) && want_named(call) &&
        !fetch(call)) {
        return;
    }
    run(call);
    run_again(call, run, &before, savepoint);
    if (call->inner && own->task_bytes > loaded_before && command_is_plain_read(call->command) &&
        (own->task_bytes > WORKER_BYTES_MAX || (call->copy != NULL && call->copy->hold != NULL))) {
        unload_named(call);
    }
    if (!thread->is_helper && atomic_load(&thread->node->flash->is_forced)) {
        note_used(&before);
    }
}

void flash_call(struct call *call, void (*run)(struct call *call))
{
    const struct command *command = call->command;
    const struct worker *thread = call->worker;
    const unsigned special = COMMAND_BATCH | COMMAND_INTERNAL | COMMAND_KEY_PATTERNS;
    if (TORC_UNLIKELY(
            (command->flags & special) != 0 || thread->is_helper || call->inner ||
            call->keys == NULL ||
            atomic_load_explicit(&thread->node->flash->is_forced, memory_order_relaxed))) {
        call_on_slow_path(call, run);
    } else if (!command_needs_values(command, call->argv, call->argc) || !want_named(call) ||
               fetch(call)) {
        run(call);
        if (TORC_UNLIKELY(call->outcome == CALL_NEEDS_VALUES)) {
            call->outcome = CALL_REPLIED;
            const bool has_values = fetch(call);
            assert(!has_values);
        }
    }
}
