#include "node/requests/client/client_queue.h"

#include "base/linked_list.h"
#include "node/bus/links.h"
#include "node/core/peers.h"
#include "node/os/net.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/admit.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/replies/replies.h"

#include <assert.h>

/* ---- joining and leaving ---- */

static void count(struct connection *connection, int change)
{
    struct worker *worker = connection->worker;
    const struct queued_client *queued = &connection->queued;
    if (queued->queue == &worker->newcomers) {
        worker->overload.newcomers += (uint32_t)change;
        worker->overload.writers += (uint32_t)(change * queued->is_writer);
    } else if (!queued->is_new) {
        worker->overload.queued += (uint32_t)change;
    }
}

static void join(struct connection *connection, struct connection **queue)
{
    struct queued_client *queued = &connection->queued;
    assert(queued->queue == NULL);
    queued->queue = queue;
    queued->since_us =
        queued->since_us != 0 ? queued->since_us : connection->worker->overload.now_us;
    LIST_APPEND(*queue, connection, queued.next, queued.previous);
    count(connection, 1);
}

void client_queue_for_turn(struct connection *connection)
{
    join(connection, &connection->worker->turns);
}

void client_queue_leave(struct connection *connection)
{
    struct connection **queue = connection->queued.queue;
    if (queue != NULL) {
        count(connection, -1);
        LIST_REMOVE(*queue, connection, queued.next, queued.previous);
        connection->queued.queue = NULL;
    }
}

void client_queue_forget(struct connection *connection)
{
    const struct queued_client *queued = &connection->queued;
    client_queue_leave(connection);
    if (queued->is_new || queued->paid_us > 0) {
        overload_note_left(&connection->worker->overload, queued->paid_us);
    }
}

/* ---- clients that give up ---- */

static uint64_t waited_us(const struct connection *connection)
{
    const uint64_t since_us = connection->queued.since_us;
    const uint64_t now_us = connection->worker->overload.now_us;
    return since_us != 0 && since_us < now_us ? now_us - since_us : 0;
}

/* True if the client's reads are dropped from now on. */
static bool has_given_up(struct connection *connection)
{
    struct queued_client *queued = &connection->queued;
    struct overload *overload = &connection->worker->overload;
    if (queued->has_hung_up && queued->since_us != 0 &&
        overload_is_long_wait(overload, queued->since_us)) {
        queued->drops_reads = true;
        overload_note_impatience(overload);
    }
    return queued->drops_reads;
}

/* Dropping a read costs next to nothing, so that need not wait for the load to fall. */
static bool leaves_to_drop(struct connection *connection)
{
    if (!has_given_up(connection) || connection->queued.is_writer) {
        return false;
    }
    client_queue_leave(connection);
    client_queue_for_turn(connection);
    return true;
}

void client_queue_drop_begun(struct connection *connection)
{
    struct overload *overload = &connection->worker->overload;
    /* A pipeline that only waits for itself is no sign of overload. */
    if (!overload_is_behind(overload) || connection->pending_count > overload->under_way / 2) {
        return;
    }
    for (struct request *at = connection->unfinished; at != NULL; at = at->next) {
        if (!overload_is_long_wait(overload, at->began_ms * 1000)) {
            return;
        }
        overload_note_impatience(overload);
        if (at->requester == &client_requester && at->command != NULL &&
            command_is_plain_read(at->command)) {
            request_abandon(at);
        }
    }
}

void client_queue_note_hang_up(struct connection *connection)
{
    struct queued_client *queued = &connection->queued;
    queued->has_hung_up = queued->is_judged = true;
    queued->drops_reads = queued->drops_reads || connection->gone;
    if (connection->first != NULL) {
        queued->paid_us = 0; /* its work is in vain */
        client_queue_drop_begun(connection);
    }
    if (queued->queue != NULL && queued->queue != &connection->worker->turns) {
        (void)leaves_to_drop(connection);
    }
}

/* A newcomer may have waited in the kernel's backlog, and its end may be there behind its input. */
static void ask_the_socket(struct connection *connection)
{
    struct net_state state;
    if (connection->queued.was_asked || !net_ask_state(connection->transport.fd, &state)) {
        return;
    }
    const uint64_t now_us = connection->worker->overload.now_us;
    const uint64_t silent_us = state.silent_ms * UINT64_C(1000);
    struct queued_client *queued = &connection->queued;
    queued->was_asked = true;
    queued->since_us = silent_us < now_us ? now_us - silent_us : now_us;
    queued->has_hung_up = queued->has_hung_up || state.has_hung_up;
    queued->drops_reads = queued->drops_reads || state.is_reset;
}

/* ---- judging a command ---- */

static void establish(struct connection *connection, uint32_t paid_us)
{
    struct queued_client *queued = &connection->queued;
    queued->is_new = false;
    queued->is_judged = queued->has_hung_up;
    queued->paid_us = paid_us;
}

/* The link to which the command would go, if other clients wait for it or it is full. */
static struct link *crowded_link(const struct connection *connection,
                                 const struct prepared *prepared)
{
    const struct worker *worker = connection->worker;
    if (!worker->has_full_link || connection->session.access != ACCESS_ANY ||
        !is_for_other_node(worker, prepared->command, prepared->slot) ||
        connection_is_quick_for(connection, prepared->command)) {
        return NULL;
    }
    struct link *link = worker->links->by_peer[worker_known_primary(worker, prepared->slot)];
    return link != NULL && ((link->waiting != NULL && link != worker->link_in_turn) ||
                            window_is_full(&link->window, worker->overload.now_us))
               ? link
               : NULL;
}

/* 0 = unknown. One script says nothing about the next. */
static uint32_t usual_ns(const struct worker *worker, const struct command *command)
{
    const struct command_stats *stats = &worker->command_stats;
    const struct command_cost *cost = atomic_load(&stats->cost[command->number]);
    const uint64_t calls = stat_read(&stats->counts[command->number].calls);
    if (cost == NULL || calls == 0 || (command->flags & COMMAND_BATCH) != 0) {
        return 0;
    }
    const uint64_t mean_ns = stat_read(&cost->time_ns) / calls + 1;
    return mean_ns < UINT32_MAX ? (uint32_t)mean_ns : 0;
}

/* A node that stops executes what it has read, however busy it is. */
static bool is_draining(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->draining, memory_order_relaxed);
}

bool client_queue_judge(struct connection *connection, const struct prepared *prepared)
{
    struct worker *worker = connection->worker;
    struct queued_client *queued = &connection->queued;
    const struct command *command = prepared->request.count > 0 ? prepared->command : NULL;
    /* A large request has waited for its memory already, and cannot be put back cheaply. */
    if (command == NULL || !command_uses_data(command) ||
        request_is_large(prepared->request.consumed) || is_draining(worker)) {
        return false;
    }
    if (queued->is_new && overload_is_slow(&worker->overload)) {
        ask_the_socket(connection);
    }
    queued->is_writer = !command_is_plain_read(command) || session_in_multi(&connection->session);
    if (has_given_up(connection) && !queued->is_writer) {
        return false; /* dispatch.c drops it */
    }
    if (queued->is_new && (worker->newcomers != NULL || overload_is_behind(&worker->overload))) {
        queued->next_ns = usual_ns(worker, command);
        queued->next_size = (uint32_t)prepared->request.consumed;
        join(connection, &worker->newcomers);
        stat_add(&worker->stats.newcomers_postponed, 1);
        return true;
    }
    if (queued->is_new || queued->has_hung_up) {
        establish(connection, 0); /* work for a client that has hung up earns no refund */
    }
    struct link *link = crowded_link(connection, prepared);
    if (link == NULL) {
        queued->since_us = 0; /* the time that its own commands take is no wait */
        return false;
    }
    join(connection, &link->waiting);
    stat_add(&worker->stats.turns_postponed, 1);
    return true;
}

/* ---- ending the wait ---- */

void client_queue_admit(struct worker *worker)
{
    while (worker->newcomers != NULL) {
        struct connection *oldest = worker->newcomers;
        if (leaves_to_drop(oldest)) {
            continue;
        }
        const struct overload_admission admission =
            is_draining(worker)
                ? (struct overload_admission){ADMIT_OLDEST, 0}
                : overload_admit(&worker->overload, waited_us(oldest), oldest->queued.drops_reads);
        if (admission.whom == ADMIT_NOBODY) {
            return;
        }
        struct connection *chosen =
            admission.whom == ADMIT_OLDEST ? oldest : LIST_LAST(worker->newcomers, queued.previous);
        client_queue_leave(chosen);
        const struct queued_client *queued = &chosen->queued;
        const bool is_last = queued->has_hung_up && buf_size(&chosen->in) <= queued->next_size;
        establish(chosen, is_last && queued->next_ns > 0
                              ? overload_refund(&worker->overload, admission, queued->next_ns)
                              : admission.paid_us);
        client_queue_for_turn(chosen);
    }
}

void client_queue_follow_links(struct worker *worker, bool (*take_turn)(struct connection *))
{
    const size_t peers = atomic_load_explicit(&worker->node->peers->count, memory_order_acquire);
    bool goes_on = true;
    bool any_is_full = false;
    for (size_t i = 0; i < peers; i++) {
        /* Each link is first in some round, since the slice may not last for all. */
        struct link *link = worker->links->by_peer[(i + worker->links_followed) % peers];
        worker->link_in_turn = link;
        while (link != NULL && link->waiting != NULL && goes_on &&
               !window_is_full(&link->window, worker->overload.now_us)) {
            goes_on = take_turn(link->waiting);
        }
    }
    worker->link_in_turn = NULL;
    worker->links_followed++;
    for (size_t i = 0; i < peers && !any_is_full; i++) {
        const struct link *link = worker->links->by_peer[i];
        any_is_full = link != NULL && (link->waiting != NULL ||
                                       window_is_full(&link->window, worker->overload.now_us));
    }
    worker->has_full_link = any_is_full;
}
