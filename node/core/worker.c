#include "node/core/worker.h"

#include "node/commands/call.h"
#include "node/commands/held_messages.h"
#include "node/commands/key_watch.h"
#include "node/core/tenancy.h"
#include "node/os/clock.h"

#include <string.h>

void worker_wake(struct worker *worker)
{
    if (!atomic_exchange(&worker->woken, true)) {
        ev_async_send(worker->loop, &worker->wake);
    }
}

void worker_note_stream(const struct worker *caller, struct node *node,
                        struct replica_stream *stream)
{
    const unsigned index = atomic_load(&stream->sender_index);
    /* The sender clears `dirty` before it takes the stream's locks. So if `dirty` is still set
     * here, the sender will see what was just appended. */
    const bool posts = !atomic_load_explicit(&stream->dirty, memory_order_relaxed) &&
                       !atomic_exchange(&stream->dirty, true);
    if (posts) {
        mailbox_post(&node->workers[index]->dirty_streams, &stream->mail);
    }
    if (caller != NULL && !caller->is_helper) {
        node->workers[caller->index]->senders_due |= node->workers[index]->bit & ~caller->bit;
    } else if (posts) {
        worker_wake(node->workers[index]);
    }
}

void worker_wake_due(struct worker *worker)
{
    for (uint64_t due = worker->senders_due | worker->waiters_due; due != 0; due &= due - 1) {
        struct worker *other = worker->node->workers[__builtin_ctzll(due)];
        if ((worker->waiters_due & other->bit) != 0 || !mailbox_is_empty(&other->dirty_streams)) {
            worker_wake(other);
        }
    }
    worker->senders_due = worker->waiters_due = 0;
}

static void look_again(struct node *node, uint64_t bits, const struct worker *caller,
                       bool wakes_all)
{
    if (atomic_load(&node->stopping)) {
        return; /* nobody is to be served any more, and some workers may be gone */
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        if ((bits >> i & 1) == 0) {
            continue;
        }
        /* A worker sets `holds_requests` before it reads `view_came`, so no wake-up is lost. */
        atomic_store(&node->workers[i]->view_came, true);
        if (node->workers[i] != caller &&
            (wakes_all || atomic_load(&node->workers[i]->holds_requests))) {
            worker_wake(node->workers[i]);
        }
    }
}

void workers_look_again(struct node *node)
{
    look_again(node, UINT64_MAX, NULL, true);
}

void workers_look_again_among(struct node *node, uint64_t bits, const struct worker *caller)
{
    look_again(node, bits, caller, true);
}

void workers_retry_held(struct node *node)
{
    look_again(node, UINT64_MAX, NULL, false);
}

void worker_read_clock(struct worker *worker)
{
    worker->now_wall_us = clock_wall_us();
    const uint64_t wall_ms = worker->now_wall_us / 1000;
    if (wall_ms != worker->now_wall_ms) { /* so most batches read only one clock */
        worker->now_wall_ms = wall_ms;
        worker->now_monotonic_ms = clock_monotonic_ms();
        store_set_time(worker->node->store, worker->now_monotonic_ms);
    }
}

void worker_begin(struct worker *worker)
{
    worker_read_clock(worker);
    worker->term = atomic_load_explicit(&worker->node->term, memory_order_acquire);
    worker->has_lease = worker_may_answer(worker, worker->term);
    worker->may_execute = worker->has_lease;
    worker->missed_user_changes = atomic_load(&worker->node->missed_user_changes);
    worker->all_events = (struct key_events){
        .classes = atomic_load_explicit(&worker->node->config.event_classes, memory_order_relaxed),
        .messages = &worker->new_events.messages};
    worker->events = worker->all_events.classes != 0 ? &worker->all_events : NULL;
    if (worker->node->tenancy != NULL) {
        tenancy_begin(worker);
    }
    worker->wraps_calls = worker->is_helper || key_watch_is_wanted(worker->events);
    /* A helper's task may last until after compression has begun. */
    worker->notes_values =
        worker->is_helper ||
        atomic_load_explicit(&worker->node->uses_compression, memory_order_relaxed);
    worker->hooks_calls = worker->notes_values || worker->node->flash != NULL;
}

struct messages_savepoint worker_save_messages(const struct worker *worker)
{
    return (struct messages_savepoint){buf_size(&worker->messages),
                                       buf_size(&worker->new_events.messages)};
}

void worker_cut_messages(struct worker *worker, struct messages_savepoint savepoint)
{
    messages_cut(&worker->messages, savepoint.messages);
    messages_cut(&worker->new_events.messages, savepoint.events);
    if (savepoint.messages == 0) {
        buf_reset(&worker->messages, WORKER_BUFFER_KEPT);
    }
}

void worker_trim_arguments(struct worker *worker)
{
    argument_list_trim(&worker->arguments);
    argument_list_trim(&worker->replayed);
    argument_list_trim(&worker->looked_at);
}

bool worker_is_current(const struct worker *worker)
{
    const int forwarding = atomic_load_explicit(&worker->node->forwarding, memory_order_relaxed);
    return forwarding == FORWARD_ALWAYS || (forwarding == FORWARD_WITH_LEASE && worker->has_lease);
}

/* Reads the clock each time: since the last call, this process may have been stopped for longer
 * than a lease. */
bool worker_may_answer(const struct worker *worker, uint64_t term)
{
    const struct node *node = worker->node;
    return clock_lease_ms() < atomic_load_explicit(&node->lease_until_ms, memory_order_acquire) &&
           atomic_load_explicit(&node->term, memory_order_acquire) == term;
}

bool worker_epoch_is_outdated(const struct worker *worker, uint64_t epoch)
{
    return atomic_load(&worker->node->epoch) != epoch ||
           atomic_load(&worker->node->term_epoch) > epoch;
}

bool worker_take_view(struct worker *worker)
{
    uint64_t epoch = atomic_load_explicit(&worker->node->epoch, memory_order_acquire);
    if (TORC_LIKELY(epoch == worker->view_epoch)) {
        return false;
    }
    const struct view *view = node_view(worker->node);
    view_release(worker->view);
    worker->view = view;
    const struct key_groups *groups = node_groups(worker->node);
    if (key_groups_version(groups) != worker->groups.version) {
        worker->groups.version = key_groups_version(groups);
        worker->groups.now = groups;
        worker->groups.is_changing = key_groups_step(groups) != GROUPS_STEADY;
        worker->groups.steady = worker->groups.is_changing ? NULL : groups;
        worker->groups.last_sequence = worker->last_sequence;
    }
    if (worker->knows_primaries) {
        worker->knows_primaries = false;
        for (size_t i = 0; i < SLOT_COUNT; i++) {
            worker->routes[i].primary = 0;
        }
    }
    worker->view_epoch = view == NULL ? 0 : view->epoch;
    return true;
}

struct node *worker_node(struct worker *worker)
{
    return worker->node;
}

unsigned worker_index(const struct worker *worker)
{
    return worker->index;
}

void worker_count_errors(struct worker *worker, struct bytes error, uint64_t count)
{
    /* Count it as OOM: the alert on refused writes must also see refused transactions. */
    if (bytes_begin_with(error, BYTES_LITERAL("-" EXEC_ABORTED "OOM "))) {
        error = BYTES_LITERAL("-OOM ");
    }
    stat_add(&worker->stats.error_replies, count);
    command_stats_error(&worker->command_stats, error, count);
}

bool error_is_transient(struct bytes error)
{
    const struct bytes name = command_stats_error_name(error);
    return bytes_equal(name, BYTES_LITERAL("CLUSTERDOWN")) ||
           bytes_equal(name, BYTES_LITERAL("TRYAGAIN")) ||
           bytes_equal(name, BYTES_LITERAL("UNCERTAIN"));
}

void worker_count_lasting_errors(struct worker *worker, struct bytes error, uint64_t count)
{
    if (!error_is_transient(error)) {
        worker_count_errors(worker, error, count);
    }
}

struct worker_stats *worker_stats(struct worker *worker)
{
    return &worker->stats;
}
