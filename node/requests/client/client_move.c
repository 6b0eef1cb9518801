#include "node/requests/client/client_move.h"

#include "base/linked_list.h"
#include "node/requests/client/client_index.h"
#include "node/requests/machine/client_hold.h"
#include "node/requests/machine/giving_up.h"
#include "node/requests/peer/client_numbers.h"
#include "node/requests/replies/order.h"

#include <assert.h>

#ifndef MOVE_COMMANDS_MIN
/* A short connection is not worth a move. And clients that subscribe or track do so at their start,
 * so they stay spread over all workers. */
#define MOVE_COMMANDS_MIN 16
#endif

/* Modes that belong to the session alone. */
#define MODES_THAT_MOVE (SESSION_DATABASE | SESSION_CHECKED | SESSION_REPLICA | SESSION_MONITORED)

void client_join_worker(struct connection *connection, struct worker *worker)
{
    connection->worker = worker;
    client_index_add(worker->client_index, connection);
    connection->number = client_number_take(&worker->client_numbers);
    LIST_APPEND(worker->connections, connection, next, previous);
}

void client_leave_worker(struct connection *connection)
{
    struct worker *worker = connection->worker;
    giving_up_forget(connection);
    client_index_remove(worker->client_index, connection);
    client_number_give_back(&worker->client_numbers, connection->number);
    LIST_REMOVE(worker->connections, connection, next, previous);
}

/* False if the client is likely to stay as it is. */
static bool may_be_chosen(const struct session *session)
{
    const unsigned modes = atomic_load_explicit(&session->modes, memory_order_relaxed);
    return stat_read(&session->command_count) >= MOVE_COMMANDS_MIN &&
           (modes & ~(unsigned)(MODES_THAT_MOVE | SESSION_MULTI)) == 0 && !session->anonymous &&
           session->tracker == NULL && session->export == NULL;
}

/* True if the worker has nothing of the client but its socket. Its input may have the beginning of
 * a request. */
static bool is_idle(const struct connection *connection)
{
    const struct session *session = &connection->session;
    const struct large_request *large = &connection->large;
    const struct transport *transport = &connection->transport;
    const bool has_requests = connection->first != NULL || connection->stalled ||
                              connection->queued.queue != NULL || connection->order.listed ||
                              connection->hold != HOLD_NONE || session->halted ||
                              session->transaction != NULL || session->after_exec != NULL;
    const bool has_output = buf_size(&connection->out) > 0 || connection->has_pushes ||
                            transport_holds_output(transport) || transport->blocked;
    const bool has_memory = large->listed || large->waits || large->buffer.bytes > 0 ||
                            large->intake.bytes > 0 || large->waiter.worker != NULL ||
                            connection->read_ahead != NULL || transport->ahead != NULL;
    return !has_requests && !has_output && !has_memory && !connection->half_closed &&
           !connection->queued.has_hung_up;
}

/* Asks once a round whether the client is among those that the worker gives away. */
static void choose(struct connection *connection)
{
    struct worker_moves *moves = &connection->worker->moves;
    struct connection_move *move = &connection->move;
    uint16_t round = 0;
    const struct move_order order =
        balancer_order(atomic_load_explicit(&moves->order, memory_order_relaxed), &round);
    if (order.share == 0 || !may_be_chosen(&connection->session)) {
        move->is_chosen = false;
    } else if (move->round != round) {
        moves->credit = moves->round == round ? moves->credit : BALANCE_CREDIT;
        moves->round = move->round = round;
        move->is_chosen = balance_chooses(&moves->credit, order.share);
        move->to = (uint8_t)order.to;
    }
}

/* Registry lock held: whoever then finds the client at the new worker also finds it in that
 * worker's mailbox. */
static void give_locked(struct connection *connection, struct worker *to)
{
    struct worker *worker = connection->worker;
    assert(to != worker);
    assert(connection->blocked == NULL);
    assert(connection->session.held_requests == 0);
    assert(connection->cork.previous == NULL);
    assert(stat_read(&connection->session.output_bytes) == 0);
    order_forget(connection); /* it has sequence numbers of this worker */
    connection->order = (struct order){0};
    client_leave_worker(connection);
    connection->move.is_chosen = false;
    connection->move.codec = transport_take_codec(&connection->transport);
    const int fd = transport_release(&connection->transport);
    assert(fd == connection->session.fd);
    connection->session.worker_index = to->index;
    mailbox_post(&to->moved_clients, &connection->move.mail);
    stat_add(&worker->stats.clients_moved, 1);
}

bool client_move_try(struct connection *connection)
{
    struct node *node = connection->worker->node;
    choose(connection);
    /* A node that leaves has each worker tell its clients once, and wait for them. */
    if (atomic_load_explicit(&node->leaving, memory_order_relaxed) ||
        atomic_load_explicit(&node->draining, memory_order_relaxed)) {
        connection->move.is_chosen = false;
    }
    if (!connection->move.is_chosen || !is_idle(connection)) {
        return false;
    }
    struct worker *to = node->workers[connection->move.to];
    pthread_mutex_lock(&node->sessions.lock);
    /* Another client may just have redirected its invalidations to this one. */
    const bool moves = (atomic_load(&connection->session.modes) & ~(unsigned)MODES_THAT_MOVE) == 0;
    if (moves) {
        give_locked(connection, to);
    }
    pthread_mutex_unlock(&node->sessions.lock);
    if (moves) {
        worker_wake(to);
    }
    return moves;
}
