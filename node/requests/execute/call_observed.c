#include "node/requests/execute/call_observed.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/hotkeys/key_stats.h"
#include "node/os/clock.h"
#include "node/replicas/propagate.h"

#define SHORT_ATTEMPT_STEPS (CALL_METER_STEPS / 8)

/* True if any call of the command may reach `slow_us`, so that sampling would miss slow calls. A
 * worker hands long commands on keys and long scripts to a helper (see call_defer). EXEC only
 * passes its commands on. So does torc.txn.*, whose batches are timed themselves. */
static bool may_be_slow(const struct worker *worker, const struct command *command,
                        uint64_t slow_us)
{
    const unsigned flags = command->flags;
    const bool is_slow_keyless = command->first_key == 0 && (flags & COMMAND_FAST) == 0 &&
                                 command->group != GROUP_TRANSACTIONS;
    const bool unbounded = (flags & (COMMAND_SCRIPT | COMMAND_IN_MULTI)) == 0 &&
                           ((flags & COMMAND_BATCH) != 0 || is_slow_keyless);
    return slow_us != CONFIG_OFF &&
           (worker->is_helper || unbounded || slow_us < CALL_UNDEFERRED_US_MAX);
}

static void call_and_time(struct worker *worker, struct call *call, enum run_mode mode)
{
    const struct node *node = worker->node;
    struct command_stats *stats = &worker->command_stats;
    const size_t before = buf_size(call->reply->out);
    uint64_t started_ns = clock_monotonic_ns();
    handler_call(call, mode);
    if (call_is_deferred(call) || (call->must_wait != NULL && *call->must_wait)) {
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

/* A keymiss event must not overtake the event of the write that deleted the key. A call that has
 * changed something needs nothing here: publishing its effects guards its events. */
static void guard_misses(struct worker *worker, const struct call *call)
{
    const bool is_done = !call_is_deferred(call) && (call->must_wait == NULL || !*call->must_wait);
    if (worker->events != NULL && call->events == worker->events && call->misses > 0 &&
        call->changes == 0 && !call->from_replica && is_done) {
        slot_guard_events(worker, &worker->node->slots[call->copy->index]);
    }
}

/* A command that keeps overrunning gets short attempts, which still serve its calls on small keys.
 * Scripts are told apart by their text, in scripts/run_script.c. */
static void attempt(struct worker *worker, struct call *call, enum run_mode mode)
{
    const uint16_t number = call->command->number;
    const bool is_short = overruns_expect(&worker->overruns, number);
    if (is_short) {
        call->meter.steps_left = SHORT_ATTEMPT_STEPS;
        call->overrun = SHORT_ATTEMPT_STEPS - CALL_METER_STEPS; /* the worker's limit is the same */
    }
    call_and_time(worker, call, mode);
    const bool is_long = call->outcome == CALL_TAKES_LONG;
    if (is_short) {
        command_stats_time_next(&worker->command_stats, number);
    } else if (is_long || call->meter.steps_left < CALL_METER_STEPS - SHORT_ATTEMPT_STEPS) {
        overruns_note(&worker->overruns, number, is_long);
    }
}

void call_observed(struct worker *worker, struct call *call, enum run_mode mode)
{
    const bool may_overrun = call->may_defer && (call->command->flags & COMMAND_SCRIPT) == 0;
    if (may_overrun) {
        attempt(worker, call, mode);
    } else {
        call_and_time(worker, call, mode);
    }
    guard_misses(worker, call);
}
