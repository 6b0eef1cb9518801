#include "node/requests/execute/inner_command.h"

#include "node/core/handler_call.h"
#include "node/core/slot.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/snapshot.h"
#include "node/requests/execute/locked_read.h"
#include "node/store/keys/databases.h"
#include "node/usage/sampling.h"

/* A script may read without end. Beyond so many bytes, the key log records only changes. */
#define LOGGED_READS_BYTES_MAX (4u * 1024 * 1024)

static void log_keys(struct call *call)
{
    const struct command *command = call->command;
    if (call->log.buffer == NULL || command->first_key == 0 ||
        (command->flags & COMMAND_BATCH) != 0) {
        return;
    }
    if (call->log.size < LOGGED_READS_BYTES_MAX) {
        key_log_add_command(&call->log, keyspace_number(call->keys), command, call->argv,
                            call->argc);
    } else if ((command->flags & COMMAND_READONLY) != 0) {
        call->log.lacks_reads = true;
    }
}

void inner_command_run(struct call *call, const struct command *command, const struct bytes *argv,
                       size_t argc, struct reply_writer *reply, bool may_defer)
{
    if (TORC_UNLIKELY(call->must_wait != NULL) &&
        !locked_read_may_run(call->worker, call->copy->index, command, argv, argc)) {
        *call->must_wait = true;
        call->outcome = CALL_WAITS;
        return;
    }
    struct call_wait wait = {0};
    struct call one = *call;
    one.command = command;
    one.argv = argv;
    one.argc = argc;
    one.hash = command->first_key > 0 ? key_hash(argv[command->first_key]) : 0;
    one.reply = reply;
    one.wait = (command->flags & COMMAND_BLOCKING) != 0 ? &wait : NULL;
    one.may_defer = may_defer;
    one.inner = true;
    one.sequel = NULL;
    struct meter *outer = reply->meter;
    const size_t savepoint = buf_size(reply->out);
    reply->meter = call_meter(&one);
    if (call->worker == NULL || !snapshot_is_on(call->worker->node) || !snapshot_defers(&one)) {
        handler_call(&one, RUN_INNER);
    }
    reply->meter = outer;
    if (reply->dropped > 0) {
        reply_drop(reply, savepoint);
    }
    log_keys(&one);
    if (one.outcome == CALL_REPLIED && one.worker != NULL) {
        usage_note_call(one.worker, &one, call);
    } else if (one.outcome == CALL_BLOCKS) {
        one.outcome = CALL_REPLIED;
        command_moves_value(command) ? reply_null(reply) : reply_null_array(reply);
    }
    call->meter.steps_left = one.meter.steps_left;
    call->overrun = one.overrun;
    call->changes = one.changes;
    call->hits = one.hits;
    call->misses = one.misses;
    call->expired = one.expired;
    call->expired_fields = one.expired_fields;
    call->outcome = one.outcome;
    call->write_refusal = one.write_refusal;
    call->log = one.log;
    call->keys = one.keys; /* SELECT may have changed it */
    call->changes_databases = one.changes_databases;
    call->follows_write = one.follows_write;
}

void inner_command_run_tallied(struct call *call, struct call_tally *tally,
                               const struct command *command, const struct bytes *argv, size_t argc,
                               struct reply_writer *reply, bool may_defer)
{
    /* A helper checks each time, to see what earlier commands have allocated. */
    struct meter *meter = call_meter(call);
    if (call->worker->is_helper ? !meter->check(meter, METER_STEPS, 0) : !meter_spend(meter, 1)) {
        return;
    }
    const struct reply_writer before = *reply;
    const size_t at = buf_size(reply->out);
    struct command_stats *stats = &call->worker->command_stats;
    const bool needs_time = call->clock == NULL && call_tally_is_due(tally, command);
    /* On a helper a command may take any time, so earlier calls are no estimate for it. */
    uint64_t time_ns =
        needs_time && !call->worker->is_helper ? command_stats_inner_ns(stats, command) : 0;
    const uint64_t started_ns = needs_time && time_ns == 0 ? clock_monotonic_ns() : 0;
    inner_command_run(call, command, argv, argc, reply, may_defer);
    if (started_ns != 0) {
        time_ns = clock_monotonic_ns() - started_ns;
        command_stats_time_inner(stats, command, time_ns);
    }
    call_tally_called(tally, command, time_ns);
    if (reply->errors != before.errors && buf_size(reply->out) > at &&
        buf_head(reply->out)[at] == '-') {
        call_tally_failed(tally, command,
                          (struct bytes){buf_head(reply->out) + at, buf_size(reply->out) - at});
    }
    reply->errors = before.errors;
}

void inner_commands_settle(const struct call *call, bool took_effect)
{
    struct call_tally *tally = &call->worker->tally;
    if (call->inner && call->clock == NULL) {
        return; /* the enclosing transaction settles the tally */
    }
    if (took_effect && call->clock == NULL && (call->must_wait == NULL || !*call->must_wait)) {
        call_tally_commit(tally, call->worker);
    } else {
        call_tally_reset(tally);
    }
}

void find_home_key(struct worker *thread, char key[SLOT_KEY_SIZE])
{
    uint16_t index = (uint16_t)prng_below(&thread->prng, SLOT_COUNT);
    for (unsigned tries = 0; tries < SLOT_COUNT; tries++) {
        index = (uint16_t)((index + 1) % SLOT_COUNT);
        struct slot *slot = &thread->node->slots[index];
        if (slot_try_lock(slot)) {
            const bool serves = slot_serves(slot);
            slot_unlock(slot);
            if (serves) {
                break;
            }
        }
    }
    slot_make_key(index, key);
}
