#include "node/requests/machine/giving_up.h"

#include "base/linked_list.h"
#include "base/min_max.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/requests/machine/waiting_writes.h"
#include "node/requests/machine/withdrawal.h"

#define NO_WAIT UINT64_MAX

/* ---- who waits, and since when ---- */

/* A client that does not read its replies holds itself up, and waits for nothing. */
static bool input_waits(const struct connection *connection)
{
    return connection->stalled && connection->blocked == NULL &&
           !transport_is_blocked(&connection->transport);
}

/* A blocking command is no such wait: it ends as soon as its client hangs up. */
static uint64_t waits_since_ms(const struct connection *connection)
{
    const struct request *oldest = connection->unfinished;
    uint64_t since_ms = NO_WAIT;
    if (oldest != NULL && oldest != connection->blocked) {
        since_ms = oldest->began_ms;
    }
    if (connection->wait.input_since_ms != 0) {
        since_ms = min_u64(since_ms, connection->wait.input_since_ms);
    }
    return since_ms;
}

bool giving_up_waits_long(const struct connection *connection)
{
    const uint64_t since_ms = waits_since_ms(connection);
    return since_ms != NO_WAIT && giving_up_has_waited(connection, since_ms);
}

void giving_up_note_wait(struct connection *connection)
{
    struct client_wait *wait = &connection->wait;
    const uint64_t command_count = stat_read(&connection->session.command_count);
    if (!input_waits(connection)) {
        wait->input_since_ms = 0;
    } else if (wait->input_since_ms == 0 || wait->command_count != command_count) {
        wait->input_since_ms = clock_coarse_ms();
        wait->command_count = command_count;
    }
    if (!wait->is_listed && waits_since_ms(connection) != NO_WAIT) {
        wait->is_listed = true;
        LIST_APPEND(connection->worker->waiting_clients, connection, wait.next, wait.previous);
    }
}

void giving_up_forget(struct connection *connection)
{
    if (connection->wait.is_listed) {
        connection->wait.is_listed = false;
        LIST_REMOVE(connection->worker->waiting_clients, connection, wait.next, wait.previous);
    }
}

/* ---- judging ---- */

static void judge_hang_up(struct connection *connection)
{
    struct client_wait *wait = &connection->wait;
    const struct waiting_writes writes = waiting_writes_of(connection);
    const bool has_given_up = writes.any && !writes.only_delete && !writes.any_is_silent &&
                              giving_up_has_waited(connection, writes.since_ms);
    wait->connected_ms = 0; /* the verdict is final */
    if (!has_given_up) {
        return;
    }
    wait->has_given_up = true;
    stat_add(&connection->worker->stats.clients_given_up, 1);
    overload_note_impatience(&connection->worker->overload);
    (void)withdraw_requests(connection);
    session_end(&connection->session);
    connection_want_flush(connection);
}

void giving_up_look(struct connection *connection)
{
    struct client_wait *wait = &connection->wait;
    const uint64_t now_ms = clock_monotonic_ms();
    /* All requests of a pipeline go on together, and one question serves them all. */
    if (wait->has_given_up || (!connection->half_closed && wait->asked_ms == now_ms)) {
        return;
    }
    wait->asked_ms = now_ms;
    const enum net_presence presence =
        connection->half_closed ? NET_HUNG_UP : net_ask_presence(connection->transport.fd);
    if (presence == NET_CONNECTED) {
        wait->connected_ms = now_ms;
        if (!connection->transport.reading) {
            connection_want_flush(connection); /* see giving_up_is_possible */
        }
    } else if (presence == NET_HUNG_UP && wait->connected_ms != 0) {
        judge_hang_up(connection);
    }
}

/* True if the client has waited for all that it has sent, and a read will show its hang-up. In a
 * surge, asking thousands of such sockets again and again would take a fifth of the CPU. */
static bool needs_no_look(const struct connection *connection)
{
    return connection->last != NULL && connection->transport.reading &&
           buf_size(&connection->in) == 0 &&
           giving_up_has_waited(connection, connection->last->began_ms);
}

/* A client stays listed between its waits, so that a busy one costs nothing for each command. */
void giving_up_tick(struct worker *worker, uint64_t now_ms)
{
    struct connection *next;
    for (struct connection *at = worker->waiting_clients; at != NULL; at = next) {
        next = at->wait.next;
        const uint64_t since_ms = waits_since_ms(at);
        if (since_ms == NO_WAIT || needs_no_look(at)) {
            giving_up_forget(at);
        } else if (now_ms >= max_u64(since_ms, at->wait.asked_ms) + GIVING_UP_WAIT_MS) {
            giving_up_look(at);
        }
    }
}
