#include "client/engine/transaction.h"

#include "base/error.h"
#include "client/engine/handle.h"
#include "client/engine/outcome.h"

#include <assert.h>
#include <stdio.h>

int transaction_route(struct torc *handle, const struct call *call, struct request_route *out)
{
    const struct key_groups *groups = topology_groups(handle->routing.topology);
    struct arguments *words = &handle->scratch;
    struct bytes rest = {call->request, call->size};
    *out = (struct request_route){
        .slot = REQUEST_NO_SLOT, .readonly = true, .needs_client_port = true};
    if (call->watch != NULL) {
        out->slot = call->watch->route.slot;
    }
    int result = request_take(words, &rest); /* MULTI */
    for (size_t i = 2; i < call->command_count && result == TORC_OK; i++) {
        result = request_take(words, &rest);
        if (result == TORC_OK) {
            const struct request_route route =
                request_route(&handle->table, groups, words->items, words->count);
            request_route_add(out, &route);
        }
    }
    return result;
}

void transaction_take_queued(struct call *call, redisReply *reply)
{
    const bool is_refusal = reply->type == REDIS_REPLY_ERROR;
    call->reply_count++;
    if (call->completed) { /* it has timed out, and its result belongs to the program */
        torc_reply_free(reply);
        return;
    }
    if (call->reply_count == 1) {
        call_clear_result(call);
        call->multi_refused = is_refusal;
    }
    if (call->multi_refused && !is_refusal && call->error == TORC_OK) {
        char reason[ERROR_TEXT_SIZE];
        (void)snprintf(reason, sizeof(reason),
                       "refused, so the commands were executed one by one: %.200s",
                       call->reply->str);
        call_set_error(call, TORC_EPROTOCOL, &call->connection->node->endpoint, reason);
    }
    if (is_refusal && call->reply == NULL && call->error == TORC_OK) {
        call->reply = reply;
    } else {
        torc_reply_free(reply);
    }
}

redisReply *transaction_final_reply(struct call *call, redisReply *exec)
{
    assert(call->reply_count + 1 == call->command_count);
    call->multi_refused = false;
    if (call->error == TORC_OK && (call->reply == NULL || exec->type != REDIS_REPLY_ERROR)) {
        return exec;
    }
    redisReply *refusal = call->reply;
    call->reply = NULL;
    torc_reply_free(exec);
    return refusal;
}

struct connection *transaction_find_reserved(const struct torc *handle, const struct call *watch)
{
    assert(watch->is_watch);
    for (size_t i = 0; i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; node->use == NODE_DEDICATED && j < node->connection_count; j++) {
            if (node->connections[j]->watch == watch) {
                return node->connections[j];
            }
        }
    }
    return NULL;
}

void transaction_end_watch(struct torc *handle, const struct call *watch)
{
    struct connection *connection = transaction_find_reserved(handle, watch);
    if (connection != NULL) {
        connection->watch = NULL;
        connection_fail(connection, TORC_OK, "its watch has ended");
        outcome_connection_failed(handle, connection);
    }
}
