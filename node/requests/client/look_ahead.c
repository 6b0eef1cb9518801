#include "node/requests/client/look_ahead.h"

#include "node/bus/bus_frame.h"
#include "node/core/worker.h"
#include "node/requests/client/dispatch.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/order.h"
#include "node/requests/replies/write_kinds.h"

#define PEEKS_MAX 16 /* requests beyond the batch; each is parsed again in its own batch */

/* In these modes no filter refuses a write. */
#define HARMLESS_MODES                                                                             \
    (SESSION_TRACKING | SESSION_BCAST | SESSION_OPTIN | SESSION_OPTOUT | SESSION_NOLOOP |          \
     SESSION_CACHING | SESSION_DATABASE | SESSION_MONITORED)

/* The requests behind a write. */
struct followers {
    const struct connection *connection;
    const struct prepared *next; /* in the batch */
    struct arrived arrived;
    size_t peeks;
    struct prepared peeked;
};

/* Parses a request beyond the batch. Not an inline command, since that would change its bytes. */
static bool peek(struct followers *followers)
{
    struct worker *worker = followers->connection->worker;
    struct arrived *arrived = &followers->arrived;
    if (arrived->rest_size == 0 || *arrived->rest != '*' || followers->peeks++ == PEEKS_MAX) {
        return false;
    }
    struct request_parser parser;
    request_parser_init(&parser);
    worker->replayed.count = 0;
    const enum request_status status = request_parse(&parser, arrived->rest, arrived->rest_size,
                                                     &worker->replayed, &followers->peeked.request);
    request_parser_deinit(&parser);
    if (status != REQUEST_COMPLETE) {
        return false;
    }
    arrived->rest += followers->peeked.request.consumed;
    arrived->rest_size -= followers->peeked.request.consumed;
    dispatch_prepare_from(worker, &worker->replayed, &followers->peeked);
    return true;
}

/* False for an invalid command, and for one without keys, which may change the session. */
static bool is_ranked(const struct prepared *request)
{
    return request->slot != FRAME_NO_SLOT && prepared_is_valid(request) &&
           request->command->rank <= RANK_REFERENCE &&
           (request->command->flags & COMMAND_INTERNAL) == 0 &&
           !command_lacks_value(request->command, request->request.count);
}

/* The next write, if the node will surely accept it; else NULL. Valid until the next call. */
static const struct prepared *next_write(struct followers *followers)
{
    const struct prepared *end = followers->arrived.end;
    while (followers->next < end || peek(followers)) {
        const struct prepared *request =
            followers->next < end ? followers->next++ : &followers->peeked;
        if (!is_ranked(request)) {
            return NULL;
        }
        if (request->command->rank != RANK_READ) {
            return request;
        }
    }
    return NULL;
}

/* In a long run of writes in one slot, each would parse the same followers in vain. Such a run has
 * nothing to wait for, or its first writes are deferred already. */
static bool continues_run(const struct order *order, const struct prepared *write)
{
    const bool joins_last_write = order->last_write != 0 && order->last_write_slot == write->slot &&
                                  order->deferred_count > 0;
    return write->command->route != ROUTE_SPLIT &&
           (joins_last_write || !slots_have_other(order->writes.all, write->slot));
}

void look_ahead(const struct connection *connection, struct prepared *request,
                struct arrived arrived)
{
    if (request->slot == FRAME_NO_SLOT ||
        !(order_has_last_write(&connection->session) || write_is_removal(request->command))) {
        return;
    }
    const unsigned modes = atomic_load_explicit(&connection->session.modes, memory_order_relaxed);
    if (!rank_is_of_writes(request->command->rank) || (modes & ~(unsigned)HARMLESS_MODES) != 0 ||
        continues_run(&connection->order, request)) {
        return;
    }
    struct followers followers; /* `peeked` is seldom needed, so it is not cleared */
    followers.connection = connection;
    followers.next = request + 1;
    followers.arrived = arrived;
    followers.peeks = 0;
    const struct prepared *write = next_write(&followers);
    request->is_replaced = write != NULL && write->hash == request->hash &&
                           write_removes_one_key(request) && write_sets_key(write);
    while (write != NULL && write->slot == request->slot) {
        write = next_write(&followers);
    }
    request->is_followed = write != NULL;
}
