#include "node/requests/execute.h"

#include "base/error.h"
#include "node/commands/messages.h"
#include "node/core/listener.h"
#include "node/core/peers.h"
#include "node/core/session.h"
#include "node/core/worker.h"
#include "node/hotkeys/key_stats.h"
#include "node/memory/intake.h"
#include "node/memory/memory.h"
#include "node/os/clock.h"
#include "node/replicas/publish.h"
#include "node/requests/fingerprint.h"
#include "node/requests/read_keys.h"
#include "node/store/databases.h"
#include "replication/copy_transaction.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define UNDEFERRED_US_MAX 5000 /* CALL_STEPS_MAX on a slow machine */

static struct bytes reply_from(const struct call *call, size_t before)
{
    const struct buf *out = call->reply->out;
    return (struct bytes){buf_head(out) + before, buf_size(out) - before};
}

static void count_failure(struct worker *worker, const struct call *call, size_t before)
{
    worker_count_errors(worker, reply_from(call, before), call->reply->errors);
    command_stats_failed(&worker->command_stats, call->command);
}

/* What became of keys. */
static inline void count_keys(struct worker *worker, const struct call *call)
{
    struct worker_stats *stats = &worker->stats;
    if (call->hits != 0) {
        stat_add(&stats->hits, call->hits);
    }
    if (call->misses != 0) {
        stat_add(&stats->misses, call->misses);
    }
    if (call->expired != 0 || call->expired_fields != 0) {
        stat_add(&stats->expired, call->expired);
        stat_add(&stats->expired_fields, call->expired_fields);
    }
}

/* Counts a command that was executed. `before`: where its reply begins. */
static inline void count_call(struct worker *worker, const struct call *call, size_t before)
{
    command_stats_called(&worker->command_stats, call->command);
    count_keys(worker, call);
    if (TORC_UNLIKELY(call->reply->errors != 0)) {
        count_failure(worker, call, before);
    }
}

/* True if any call of the command may reach `slow_us`, so that a sample would miss slow ones. A
 * worker hands long commands on keys to a helper: see call_defer. */
static bool may_be_slow(const struct worker *worker, const struct command *command,
                        uint64_t slow_us)
{
    const bool unbounded = (command->flags & COMMAND_BATCH) != 0 ||
                           (command->first_key == 0 && (command->flags & COMMAND_FAST) == 0);
    return slow_us != CONFIG_OFF && (worker->is_helper || unbounded || slow_us < UNDEFERRED_US_MAX);
}

static void call_and_time(struct worker *worker, struct call *call)
{
    const struct node *node = worker->node;
    struct command_stats *stats = &worker->command_stats;
    const size_t before = buf_size(call->reply->out);
    uint64_t started_ns = clock_monotonic_ns();
    headroom_call(call);
    if (call->deferred) {
        return;
    }
    const uint64_t time_ns = clock_monotonic_ns() - started_ns;
    const uint64_t slow_us = config_slow_us(&node->config);
    if (command_stats_due(stats, call->command)) {
        bool keep = atomic_load_explicit(&node->config.latency_tracking, memory_order_relaxed) != 0;
        const struct timed_call timed = {
            .ended_ns = started_ns + time_ns,
            .time_ns = time_ns,
            .weight = command_stats_time(stats, call->command, time_ns, keep),
            .reply_size = buf_size(call->reply->out) - before};
        key_stats_sample(call, &timed);
    }
    if (may_be_slow(worker, call->command, slow_us)) {
        command_stats_time_next(stats, call->command->number);
    }
    if (time_ns / 1000 >= slow_us && node->note_slow_call != NULL) {
        node->note_slow_call(call, time_ns / 1000);
    }
}

static inline void call_handler(struct worker *worker, struct call *call)
{
    if (TORC_UNLIKELY(command_stats_due(&worker->command_stats, call->command) ||
                      worker->is_helper)) {
        call_and_time(worker, call);
    } else {
        call->command->handler(call);
    }
}

/* What the command has published becomes part of its answer. */
static inline void take_messages(struct worker *worker, const struct execution *execution)
{
    if (TORC_UNLIKELY(buf_size(&worker->messages) > 0 || worker->messages.failed)) {
        messages_move(&worker->messages, 0, &execution->answer->messages);
        buf_reset(&worker->messages, WORKER_BUFFER_KEPT);
    }
}

/* Answers a named write that was made before with its first reply. Refuses a named write if there
 * is no room for its name. Slot lock held. True if it has replied. */
static bool answer_again(const struct slot *slot, const struct execution *execution,
                         struct reply_writer *writer)
{
    if (TORC_UNLIKELY(outcomes_settled(slot->copy.outcomes, execution->write_name))) {
        reply_error(writer, "UNCERTAIN the write has been answered before"); /* to nobody */
        return true;
    }
    struct bytes reply = outcomes_find(slot->copy.outcomes, execution->write_name);
    if (reply.data == NULL) {
        if (TORC_LIKELY(!outcomes_full(slot->copy.outcomes, execution->write_name))) {
            return false;
        }
        reply_error(writer, "ONCEFULL slot %u keeps the outcomes of %u clients already",
                    execution->slot, (unsigned)OUTCOME_CLIENTS_MAX);
        return true;
    }
    if (reply.size == 0) {
        reply_error(writer, "UNCERTAIN the write was made, and its reply was too long to keep");
    } else {
        buf_append(&execution->answer->bytes, reply.data, reply.size);
        if (messages_are_attached(&execution->answer->bytes)) {
            messages_detach(&execution->answer->bytes, &execution->answer->messages);
        }
    }
    return true;
}

/* True if a replica is so far behind that no more writes should be accepted. */
static bool replicas_overloaded(const struct slot *slot)
{
    for (unsigned i = 0; i < slot->copy.member_count; i++) {
        const struct replica_stream *stream = slot->copy.members[i].stream;
        bool waited_for = slot->copy.members[i].stage == MEMBER_ATTACHED;
        if (waited_for && atomic_load_explicit(&stream->backlog_size, memory_order_relaxed) >
                              STREAM_BACKLOG_SIZE_MAX) {
            return true;
        }
    }
    return false;
}

/* True if it has refused a request that has crashed another node. */
static inline bool is_banned(struct call *call, const struct execution *execution)
{
    struct node *node = call->worker->node;
    return TORC_UNLIKELY(fingerprint_any_banned(node)) &&
           fingerprint_refuse(node, execution, call->reply);
}

/* Replies without the handler, if the write was made before or cannot be made now. True if it has.
 * Slot lock held. */
static inline bool answer_unexecuted(const struct slot *slot, const struct execution *execution,
                                     struct call *call, bool no_memory)
{
    if (is_banned(call, execution)) {
        return true;
    }
    if (TORC_UNLIKELY(execution->write_name != NULL) &&
        answer_again(slot, execution, call->reply)) {
        return true;
    }
    if (TORC_UNLIKELY(no_memory) && (call->command->flags & COMMAND_SCRIPT) != 0) {
        call->no_memory = true;
    } else if (TORC_UNLIKELY(no_memory)) {
        call_reply_no_memory(call);
        return true;
    }
    if (TORC_UNLIKELY((call->command->flags & COMMAND_WRITE) != 0 && replicas_overloaded(slot))) {
        reply_error(call->reply, "TRYAGAIN a replica of slot %u is too far behind",
                    execution->slot);
        return true;
    }
    return false;
}

/* After answer_unexecuted. */
static void count_refusal(struct worker *worker, const struct call *call, size_t before)
{
    if (call->reply->errors > 0) {
        worker_count_errors(worker, reply_from(call, before), call->reply->errors);
        command_stats_refused(&worker->command_stats, call->command);
    }
}

static void stop_without_memory(struct worker *worker)
{
    log_error(&worker->node->log, "out of memory for replication: stopping");
    abort();
}

/* Free the result. */
static struct bytes *changed_keys(struct worker *worker, const struct call *call, size_t *count)
{
    struct bytes *keys = call->log.buffer->failed ? NULL : key_log_changed_keys(&call->log, count);
    if (keys == NULL) {
        stop_without_memory(worker);
    }
    return keys;
}

struct bytes execute_outcome(const struct node *node, struct bytes reply, struct bytes messages,
                             struct buf *storage)
{
    if (TORC_LIKELY(messages.size == 0) || node_feature_level(node) < LEVEL_MESSAGES_IN_REPLIES) {
        return reply;
    }
    if (reply.size == 0 || reply.size + messages.size > OUTCOME_REPLY_SIZE_MAX) {
        return (struct bytes){NULL, 0}; /* the reply alone would say that they have left */
    }
    buf_append(storage, reply.data, reply.size);
    messages_attach(storage, messages);
    return storage->failed ? (struct bytes){NULL, 0} : buf_bytes(storage);
}

/* Sends the effects of the call to the members. `before` is where its reply begins. Slot lock
 * held. */
static void tell_members(struct worker *worker, struct slot *slot,
                         const struct execution *execution, const struct call *call,
                         const struct write_name *write_name, size_t before)
{
    const struct large_value value = call->large != NULL ? *call->large : (struct large_value){0};
    const struct effects effects = {
        .text = buf_bytes(&worker->effects),
        .value = value.effect,
        .value_at = value.effect_at,
        .database = call->changes_databases ? DATABASE_ANY : (uint16_t)keyspace_number(call->keys)};
    struct bytes reply = {buf_head(&execution->answer->bytes) + before,
                          buf_size(&execution->answer->bytes) - before};
    if (TORC_UNLIKELY(answer_is_incomplete(execution->answer))) {
        reply = (struct bytes){NULL, 0}; /* who asks again learns only that the write was made */
    }
    /* Any argument may be a key. It does no harm to name one that is not. */
    const struct bytes *keys = execution->argv + 1;
    size_t count = execution->argc - 1;
    struct bytes *changed = NULL;
    if (TORC_UNLIKELY((execution->command->flags & COMMAND_ANY_KEY) != 0)) {
        keys = NULL;
        count = 0;
    } else if (TORC_UNLIKELY((execution->command->flags & COMMAND_BATCH) != 0)) {
        keys = changed = changed_keys(worker, call, &count);
    }
    /* Only a node names a script or a transaction, whose answer then has no other replies. */
    if (TORC_UNLIKELY((execution->command->flags & COMMAND_BATCH) != 0) && write_name != NULL) {
        struct buf storage = {0};
        reply =
            execute_outcome(worker->node, reply, buf_bytes(&execution->answer->messages), &storage);
        slot_publish_named(worker, slot, &effects, keys, count, write_name, reply);
        buf_deinit(&storage);
    } else {
        slot_publish_named(worker, slot, &effects, keys, count, write_name, reply);
    }
    free(changed);
    buf_reset(&worker->effects, WORKER_BUFFER_KEPT);
}

/* The buffer for the log of a call's keys; NULL if nobody will ask for it. Replicas and hot keys do
 * if the command executes others. Slot lock held. */
static inline struct buf *log_buffer(struct worker *worker, const struct slot *slot,
                                     const struct execution *execution)
{
    const bool wanted = slot_is_listened(worker->node, slot) || execution->tracked ||
                        (execution->command->flags & COMMAND_BATCH) != 0;
    return TORC_UNLIKELY(wanted) ? &worker->key_log : NULL;
}

/* Tells the listeners what the call has read and changed, and empties its log. Slot lock held. */
static void report_keys(struct worker *worker, struct slot *slot, const struct execution *execution,
                        struct call *call)
{
    const struct session *session = execution->session;
    const bool is_read = execution->tracked && !call->deferred;
    const struct key_user user = {.reader = is_read ? session : NULL,
                                  .writer = execution->writer != 0          ? execution->writer
                                            : session->access == ACCESS_BUS ? 0
                                                                            : session->id};
    if (is_read && (call->command->flags & COMMAND_BATCH) == 0) {
        key_log_add_command(&call->log, execution->database, call->command, call->argv, call->argc);
    }
    if (execution->reads != NULL) {
        read_keys_set(execution->reads, &call->log);
    }
    if (is_read || (call->changes > 0 && slot_is_listened(worker->node, slot))) {
        listeners_used(worker, slot, &call->log, &user);
    }
    buf_reset(call->log.buffer, WORKER_BUFFER_KEPT);
}

/* Numbers the effects of the call, and sends them to the members. Slot lock held. */
static inline void publish(struct worker *worker, struct slot *slot,
                           const struct execution *execution, const struct call *call,
                           const struct write_name *write_name, size_t before)
{
    if (worker->effects.failed) {
        stop_without_memory(worker);
    }
    if (TORC_LIKELY(slot->copy.member_count == 0 && write_name == NULL)) {
        copy_count_effect(&slot->copy);
    } else {
        tell_members(worker, slot, execution, call, write_name, before);
    }
    if (TORC_UNLIKELY(worker->events != NULL)) {
        slot_guard_events(worker, slot);
    }
}

/* True if a replica may answer: the client is on the direct port, has sent READONLY, and does not
 * track keys. With tracking, a replica may learn of a change too late. Slot lock held. */
static bool may_read_replica(const struct slot *slot, const struct execution *execution)
{
    const struct session *session = execution->session;
    return session != NULL && session->readonly && session->access == ACCESS_DIRECT &&
           (atomic_load_explicit(&session->modes, memory_order_relaxed) & SESSION_TRACKING) == 0 &&
           (execution->command->flags & COMMAND_WRITE) == 0 && slot->copy.role == COPY_FOLLOWER &&
           slot->copy.owner && slot->copy.attached && slot->copy.transactions == NULL;
}

/* A script or a transaction reads the clock for itself: scripts make unique names of TIME. */
static inline bool has_own_clock(const struct command *command)
{
    return (command->flags & (COMMAND_BATCH | COMMAND_SCRIPT)) != 0;
}

/* Before a command is executed in the slot. Another thread may have used the slot since this one
 * has read the clock, and time must not go back there. Slot lock held. */
static inline void update_clocks(struct worker *worker, struct slot *slot,
                                 const struct command *command)
{
    if (TORC_UNLIKELY(slot->clock_us > worker->now_wall_us || has_own_clock(command))) {
        worker_read_clock(worker);
    }
    slot->clock_us = worker->now_wall_us;
}

/* Slot lock held. */
static inline __attribute__((always_inline)) struct call
call_in_slot(struct worker *worker, struct slot *slot, const struct execution *execution,
             struct reply_writer *writer)
{
    return (struct call){.command = execution->command,
                         .argv = execution->argv,
                         .argc = execution->argc,
                         .now_ms = worker->now_wall_ms,
                         .now_us = worker->now_wall_us,
                         .keys = slot_keys(slot),
                         .hash = execution->hash,
                         .reply = writer,
                         .session = execution->session,
                         .worker = worker,
                         .prng = &worker->prng,
                         .effects = slot->copy.member_count > 0 ? &worker->effects : NULL,
                         .events = worker->events,
                         .log.buffer = log_buffer(worker, slot, execution),
                         .no_touch = execution->session->no_touch,
                         .copy = &slot->copy};
}

/* What a handler has replied before it called call_defer is dropped. */
static void drop_reply(const struct execution *execution, size_t before)
{
    struct buf *out = &execution->answer->bytes;
    out->end = out->start + before;
}

/* For a client that has selected another database than 0. False after it has replied that there is
 * no memory for that. */
static bool enter_database(struct call *call, uint16_t database)
{
    call->keys = keyspace_in(call->keys, database);
    if (call->keys == NULL) {
        call_reply_no_memory(call);
    }
    return call->keys != NULL;
}

static enum executed read_replica(struct worker *worker, struct slot *slot,
                                  const struct execution *execution, struct reply_writer *writer,
                                  bool may_defer)
{
    size_t before = buf_size(&execution->answer->bytes);
    struct call call = call_in_slot(worker, slot, execution, writer);
    call.effects = NULL; /* a read has no effects */
    call.from_replica = true;
    call.may_defer = may_defer;
    if ((execution->database != 0 && !enter_database(&call, execution->database)) ||
        is_banned(&call, execution)) {
        return EXECUTED;
    }
    call_handler(worker, &call);
    buf_reset(&worker->key_log, WORKER_BUFFER_KEPT);
    if (call.deferred) {
        drop_reply(execution, before);
        return EXECUTE_BY_HELPER;
    }
    take_messages(worker, execution);
    count_call(worker, &call, before);
    return EXECUTED;
}

/* Makes a blocking command wait, if it found nothing. True if it waits. */
static bool begin_waiting(struct slot *slot, const struct execution *execution,
                          struct value_waiter *waiter, struct call *call)
{
    if (call->wait->count == 0) {
        return false;
    }
    if (waiter->begin(waiter, slot, execution, call->wait) == TORC_OK) {
        return true;
    }
    call_reply_no_memory(call);
    return false;
}

/* The handler has called call_defer. All that it may have done is to delete expired keys. Slot lock
 * held. */
static enum executed defer(struct worker *worker, struct slot *slot,
                           const struct execution *execution, struct call *call, size_t before)
{
    drop_reply(execution, before);
    slot->commands--;
    if (call->changes > 0) {
        publish(worker, slot, execution, call, NULL, before);
        stat_add(&worker->stats.expired, call->expired);
        stat_add(&worker->stats.expired_fields, call->expired_fields);
    }
    if (call->log.buffer != NULL) {
        report_keys(worker, slot, execution, call);
    }
    return call->crosses ? EXECUTE_OVER_SLOTS : EXECUTE_BY_HELPER;
}

/* Slot lock held. */
static enum executed place_of_large(const struct worker *worker, struct slot *slot,
                                    const struct execution *execution)
{
    if ((slot_serves(slot) && worker->has_lease) || may_read_replica(slot, execution)) {
        return EXECUTE_BY_HELPER;
    }
    slot->wanted = slot->wanted || slot_leads(slot);
    return EXECUTE_ELSEWHERE;
}

/* Instead of executing a command. Slot lock held. */
static enum executed refuse_to_run(struct worker *worker, struct slot *slot,
                                   const struct execution *execution, struct reply_writer *writer,
                                   bool may_defer)
{
    const bool large = worker->has_lease && !worker->may_execute;
    return !large && may_read_replica(slot, execution)
               ? read_replica(worker, slot, execution, writer, may_defer)
               : place_of_large(worker, slot, execution);
}

enum executed execute_place_large(struct worker *worker, const struct execution *execution)
{
    struct slot *slot = &worker->node->slots[execution->slot];
    if (!slot_try_lock(slot)) {
        return EXECUTE_LATER;
    }
    const enum executed where = place_of_large(worker, slot, execution);
    slot_unlock(slot);
    return where;
}

/* Nothing can be evicted. True if the write fits all the same, once the large requests and replies
 * have passed that take the room now. A large request is among those itself. */
static bool fits_afterwards(const struct worker *worker, const struct execution *execution)
{
    const uint64_t size = execution->intake != NULL ? execution->intake->bytes : 0;
    return size > 0 ? memory_would_hold(worker->node, size) : memory_is_only_crowded(worker->node);
}

/* Evicts for a command that adds data. True if it must be refused. */
static inline bool lacks_memory(struct worker *worker, const struct execution *execution)
{
    return (execution->command->flags & COMMAND_DENYOOM) != 0 && !memory_make_room(worker) &&
           !fits_afterwards(worker, execution);
}

/* A large value may exceed all the room for keys that are new, and would be evicted at once. So it
 * counts as read twice. Slot lock held. */
static void protect_large_value(const struct call *call)
{
    struct object *object =
        keyspace_find(call->keys, call->argv[call->command->first_key], call->hash);
    if (object != NULL && object_memory(object) >= INTAKE_SIZE_MIN) {
        atomic_store(&call->worker->node->large_write_ms, clock_monotonic_ms());
        atomic_store(&call->worker->node->large_write_bytes, object_memory(object));
        keyspace_touch(call->keys, object, call->now_ms);
        keyspace_touch(call->keys, object, call->now_ms);
    }
}

/* A helper's arguments lie in one request, which stays until the replicas are told. */
static void lend_request(struct call *call, struct large_value *large)
{
    const char *first = call->argv->data;
    const struct bytes last = call->argv[call->argc - 1];
    large->request = (struct bytes){first, (size_t)(last.data - first) + last.size};
    call->large = large;
    call->may_spend = (call->command->flags & COMMAND_BATCH) == 0; /* a batch may begin again */
}

/* Before the slot is unlocked: the reply rests on all that the members were sent. */
static inline void end_call(struct worker *worker, struct slot *slot,
                            const struct execution *execution, struct call *call)
{
    if (TORC_UNLIKELY(call->log.buffer != NULL)) {
        report_keys(worker, slot, execution, call);
    }
    if (slot->copy.member_count > 0) {
        slot_collect_acks(worker, slot, &execution->answer->acks);
    }
}

/* This is always inlined, so that the compiler knows whether `waiter` is NULL and whether this is a
 * helper, and most commands pay nothing for the others. */
static inline __attribute__((always_inline)) enum executed run(struct worker *worker,
                                                               const struct execution *execution,
                                                               struct value_waiter *waiter,
                                                               bool by_helper)
{
    struct slot *slot = &worker->node->slots[execution->slot];
    bool no_memory = lacks_memory(worker, execution);
    struct reply_writer writer = {.out = &execution->answer->bytes,
                                  .protocol = execution->protocol};

    if (TORC_UNLIKELY(!slot_try_lock(slot))) {
        return EXECUTE_LATER;
    }
    if (by_helper) {
        slot_is_long(slot);
    }
    if (TORC_UNLIKELY(!slot_serves(slot) || !worker->may_execute)) {
        enum executed executed =
            refuse_to_run(worker, slot, execution, &writer, !by_helper && waiter == NULL);
        by_helper ? slot_unlock_long(slot) : slot_unlock(slot);
        return executed;
    }
    answer_guard(execution->answer, worker->term);
    slot->commands++;
    update_clocks(worker, slot, execution->command);
    struct call call = call_in_slot(worker, slot, execution, &writer);
    struct call_wait wait = {0};
    struct large_value large = {0};
    call.wait = waiter != NULL ? &wait : NULL;
    if (by_helper) {
        lend_request(&call, &large);
    }
    call.may_defer = !by_helper;
    size_t before = buf_size(&execution->answer->bytes);
    if (by_helper && execution->intake != NULL) {
        intake_end(worker->node, execution->intake); /* now its values count as the slot's */
    }
    if (TORC_UNLIKELY((execution->database != 0 && !enter_database(&call, execution->database)) ||
                      answer_unexecuted(slot, execution, &call, no_memory))) {
        call.log.lacks_reads = writer.errors == 0; /* the reply is that of an earlier execution */
        end_call(worker, slot, execution, &call);
        by_helper ? slot_unlock_long(slot) : slot_unlock(slot);
        count_refusal(worker, &call, before);
        return EXECUTED;
    }
    call_handler(worker, &call);
    if (TORC_UNLIKELY(by_helper ? call.crosses : call.deferred)) {
        enum executed executed = defer(worker, slot, execution, &call, before);
        by_helper ? slot_unlock_long(slot) : slot_unlock(slot);
        return executed;
    }
    take_messages(worker, execution);
    if (by_helper && call.changes > 0) {
        protect_large_value(&call);
    }
    bool waits = waiter != NULL && begin_waiting(slot, execution, waiter, &call);
    if (call.changes > 0) {
        /* A command that waits was not executed yet. Its only effects are expired keys, so leave
         * the name out. */
        publish(worker, slot, execution, &call, waits ? NULL : execution->write_name, before);
    }
    end_call(worker, slot, execution, &call);
    by_helper ? slot_unlock_long(slot) : slot_unlock(slot);
    waits ? count_keys(worker, &call) : count_call(worker, &call, before);
    return EXECUTED;
}

enum executed execute_in_slot(struct worker *worker, const struct execution *execution)
{
    const struct command *outer = activity_enter(&worker->activity, execution->command, execution);
    const enum executed executed = run(worker, execution, NULL, false);
    activity_leave(&worker->activity, outer);
    return executed;
}

enum executed execute_long(struct worker *helper, const struct execution *execution)
{
    const struct command *outer = activity_enter(&helper->activity, execution->command, execution);
    const enum executed executed = run(helper, execution, NULL, true);
    activity_leave(&helper->activity, outer);
    return executed;
}

enum executed execute_blocking(struct worker *worker, const struct execution *execution,
                               struct value_waiter *waiter)
{
    assert(waiter != NULL);
    const struct command *outer = activity_enter(&worker->activity, execution->command, execution);
    const enum executed executed = run(worker, execution, waiter, false);
    activity_leave(&worker->activity, outer);
    return executed;
}

bool execute_waiting(struct worker *worker, struct slot *slot, const struct execution *execution)
{
    struct reply_writer writer = {.out = &execution->answer->bytes,
                                  .protocol = execution->protocol};
    struct call_wait wait = {0};
    update_clocks(worker, slot, execution->command);
    struct call call = call_in_slot(worker, slot, execution, &writer);
    struct buf log = {0}; /* the worker's has the keys of the command that serves this one */
    call.wait = &wait;
    call.log.buffer = &log;
    answer_guard(execution->answer, worker->term);
    size_t before = buf_size(&execution->answer->bytes);
    bool repeated = (execution->database != 0 && !enter_database(&call, execution->database)) ||
                    (execution->write_name != NULL && answer_again(slot, execution, &writer));
    if (!repeated) {
        call_handler(worker, &call);
    }
    bool waits = wait.count > 0;
    if (call.changes > 0) {
        publish(worker, slot, execution, &call, waits ? NULL : execution->write_name, before);
    }
    report_keys(worker, slot, execution, &call);
    buf_deinit(&log);
    if (!waits && slot->copy.member_count > 0) {
        slot_collect_acks(worker, slot, &execution->answer->acks);
    }
    waits || repeated ? count_keys(worker, &call) : count_call(worker, &call, before);
    return !waits;
}

bool execute_answer_again(struct node *node, const struct slot *slot,
                          const struct execution *execution)
{
    struct reply_writer writer = {.out = &execution->answer->bytes,
                                  .protocol = execution->protocol};
    return execution->write_name != NULL &&
           ((fingerprint_any_banned(node) && fingerprint_refuse(node, execution, &writer)) ||
            answer_again(slot, execution, &writer));
}

/* Notes in the slot what the call has changed. */
static void note_effects(struct worker *worker, struct slot *slot, const struct call *call)
{
    const struct effects effects = {.text = buf_bytes(&worker->effects)};
    if (worker->effects.failed) {
        stop_without_memory(worker);
    }
    size_t count = 0;
    struct bytes *keys = changed_keys(worker, call, &count);
    copy_note_effects(&slot->copy, &effects, keys, count);
    free(keys);
    buf_reset(&worker->effects, WORKER_BUFFER_KEPT);
}

bool execute_held(struct worker *worker, struct slot *slot, const struct execution *execution,
                  struct transaction_clock *clock)
{
    struct reply_writer writer = {.out = &execution->answer->bytes,
                                  .protocol = execution->protocol};
    struct call call = call_in_slot(worker, slot, execution, &writer);
    call_set_clock(&call, clock);
    call.effects = &worker->effects; /* also without members: the slot may have some later */
    call.events = NULL;              /* they follow when the transaction is decided */
    call.log.buffer = &worker->key_log;
    call.may_defer = !worker->is_helper;
    call.may_spend = worker->is_helper; /* a step is never repeated */
    size_t before = buf_size(writer.out);
    if (execution->database != 0 && !enter_database(&call, execution->database)) {
        return true;
    }
    call_handler(worker, &call);
    if (call.changes > 0) {
        note_effects(worker, slot, &call);
    }
    buf_reset(&worker->key_log, WORKER_BUFFER_KEPT);
    if (!call.deferred) {
        count_call(worker, &call, before);
    }
    return !call.deferred;
}

enum executed execute_local(struct worker *worker, const struct execution *execution)
{
    const unsigned flags = execution->command->flags;
    if (has_own_clock(execution->command)) {
        worker_read_clock(worker);
    }
    struct reply_writer writer = {.out = &execution->answer->bytes,
                                  .protocol = execution->protocol};
    struct call call = {.command = execution->command,
                        .argv = execution->argv,
                        .argc = execution->argc,
                        .now_ms = worker->now_wall_ms,
                        .now_us = worker->now_wall_us,
                        .reply = &writer,
                        .session = execution->session,
                        .worker = worker,
                        .may_defer = !worker->is_helper && (flags & COMMAND_BATCH) == 0,
                        .may_spend = worker->is_helper && (flags & COMMAND_ECHOES) != 0};
    worker->local_answer = execution->answer;
    worker->local_database = execution->database;
    if (command_is_node_wide(execution->command)) {
        answer_guard(execution->answer, worker->term);
    }
    size_t before = buf_size(&execution->answer->bytes);
    const struct command *outer = activity_enter(&worker->activity, execution->command, execution);
    call_handler(worker, &call);
    activity_leave(&worker->activity, outer);
    worker->local_answer = NULL;
    if (TORC_UNLIKELY(call.deferred) && !worker->is_helper) {
        drop_reply(execution, before);
        return EXECUTE_BY_HELPER;
    }
    take_messages(worker, execution);
    count_call(worker, &call, before);
    return EXECUTED;
}
