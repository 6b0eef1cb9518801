#include "client/engine/discovery.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/rules/reply.h"
#include "client/rules/reply_action.h"
#include "ring/feature_level.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define VIEW_COMMAND "TORC.VIEW"

static void ask_seed(struct torc *handle);
static void ask_candidate(struct torc *handle);

/* The connections on which to ask an endpoint. NULL without memory. */
static struct node *node_at(struct torc *handle, const struct endpoint *endpoint)
{
    if (handle->options.database > 0) {
        /* Shared connections select the database, which a seed's direct port would refuse. */
        return nodes_get_for(&handle->nodes, endpoint, NODE_TOPOLOGY, 1);
    }
    return nodes_get(&handle->nodes, endpoint, handle->options.connections_per_node);
}

/* Sends a command to one node; on_complete gets the answer. 0, or TORC_ENOMEM, also if `node` is
 * NULL. */
static int ask(struct torc *handle, struct node *node, const struct bytes *argv, size_t argc,
               uint64_t deadline_ms, call_on_complete *on_complete)
{
    struct call *call = node == NULL ? NULL : call_create(argv, argc, 0);
    if (call == NULL) {
        return TORC_ENOMEM;
    }
    call->target = node;
    call->on_complete = on_complete;
    call->deadline_ms = deadline_ms;
    int result = engine_submit(handle, call);
    assert(result == TORC_OK); /* calls with a target node have no limit */
    call_release(call);
    return TORC_OK;
}

/* `whole`: as this release knows it. Only nodes of a cluster above level 0 understand that. */
static int ask_for_view(struct torc *handle, struct node *node, bool whole, uint64_t deadline_ms,
                        call_on_complete *on_complete)
{
    char level[8];
    (void)snprintf(level, sizeof(level), "%d", FEATURE_LEVEL);
    const struct bytes argv[] = {BYTES_LITERAL(VIEW_COMMAND), BYTES_LITERAL("LEVEL"),
                                 bytes_of(level)};
    return ask(handle, node, argv, whole ? 3 : 1, deadline_ms, on_complete);
}

bool discovery_ask_for_rest(struct torc *handle, const struct call *call,
                            const struct topology *topology)
{
    return topology != NULL && topology->kind == TOPOLOGY_TORC && topology->view->outline &&
           ask_for_view(handle, call->target, true, call->deadline_ms, call->on_complete) ==
               TORC_OK;
}

static int ask_for_slots(struct torc *handle, struct node *node, uint64_t deadline_ms,
                         call_on_complete *on_complete)
{
    const struct bytes argv[] = {BYTES_LITERAL("CLUSTER"), BYTES_LITERAL("SLOTS")};
    return ask(handle, node, argv, 2, deadline_ms, on_complete);
}

int discovery_ask_for_topology(struct torc *handle, struct node *node, uint64_t deadline_ms,
                               call_on_complete *on_complete)
{
    const struct topology *known = handle->routing.topology;
    if (known->kind != TOPOLOGY_TORC) {
        return ask_for_slots(handle, node, deadline_ms, on_complete);
    }
    return ask_for_view(handle, node, level_has(known->view->level, FEATURE_FULL_VIEW), deadline_ms,
                        on_complete);
}

int discovery_ask_for_epoch(struct torc *handle, struct node *node, uint64_t deadline_ms,
                            call_on_complete *on_complete)
{
    const struct bytes argv[] = {BYTES_LITERAL(VIEW_COMMAND), BYTES_LITERAL("EPOCH")};
    return ask(handle, node, argv, 2, deadline_ms, on_complete);
}

int discovery_read_topology(const struct torc *handle, struct call *call, struct topology **out)
{
    const struct topology *known = handle->routing.topology;
    const struct endpoint *endpoint = &call->target->endpoint;
    const redisReply *reply = call->reply;
    struct reply_action answer;
    char text[200];
    int result = call->error;
    if (result != TORC_OK) {
        return result;
    }
    reply_action_read(&answer, reply, endpoint->host);
    if (reply_is_error(reply, "ERR unknown command") ||
        reply_is_error(reply, "ERR This instance has cluster support disabled")) {
        return TORC_EVERSION;
    }
    if (answer.kind == REPLY_RETRY) {
        (void)snprintf(text, sizeof(text), "%.180s", reply->str);
        call_set_error(call, TORC_EAGAIN, endpoint, text);
        return TORC_EAGAIN;
    }
    if (reply->type == REDIS_REPLY_ERROR) {
        (void)snprintf(text, sizeof(text), "%.180s", reply->str);
        call_set_error(call, TORC_EREPLY, endpoint, text);
        return TORC_EREPLY;
    }
    if (reply->type == REDIS_REPLY_ARRAY) {
        result = topology_of_slots(out, reply, endpoint->host);
    } else if (reply->type == REDIS_REPLY_STRING) {
        struct view *view = NULL;
        result = view_decode(&view, reply_bytes(reply), known == NULL ? NULL : known->view);
        if (result == TORC_OK) {
            result = topology_of_view(out, view, handle->tls != NULL);
            view_release(view);
        }
    } else {
        result = TORC_EPROTOCOL;
    }
    if (result != TORC_OK) {
        (void)snprintf(text, sizeof(text), "the reply is no view: %s", torc_strerror(result));
        result = result == TORC_ENOMEM || result == TORC_EAGAIN ? result : TORC_EPROTOCOL;
        call_set_error(call, result, endpoint, text);
    } else if (handle->options.seed_only) {
        topology_use_only(*out, &handle->options.seeds[0]);
    } else if (handle->options.database > 0) {
        topology_use_client_ports(*out);
    }
    return result;
}

static void schedule_check(struct torc *handle, uint64_t now_ms)
{
    handle->discovery.check_ms =
        handle->routing.topology->kind == TOPOLOGY_TORC
            ? now_ms + VIEW_CHECK_MS + prng_below(&handle->prng, VIEW_CHECK_MS)
            : UINT64_MAX;
}

/* ------------------------------------------------------------------------------------- joining */

/* All seeds have failed: asks them again later if that may help, else fails the unrouted
 * calls with what the seeds said. */
static void end_round(struct torc *handle)
{
    struct discovery *discovery = &handle->discovery;
    if (discovery->asks_again && handle->unrouted.count > 0) {
        discovery->state = DISCOVERY_PAUSING;
        discovery->due_ms = clock_now_ms() + 1 + prng_below(&handle->prng, RETRY_DELAY_MS_MAX);
        engine_schedule(handle, discovery->due_ms);
        return;
    }
    discovery->state = DISCOVERY_IDLE;
    for (struct call *call; (call = call_list_take(&handle->unrouted)) != NULL;) {
        call->place = CALL_NOWHERE;
        discovery_explain(handle, call);
        if (discovery->error != TORC_OK) {
            call->error = discovery->error;
        }
        engine_complete(handle, call);
    }
}

/* Notes the error of a seed, and asks the next one. */
static void try_next_seed(struct torc *handle, int error, const char *text)
{
    struct discovery *discovery = &handle->discovery;
    /* Until now the text was that of the last round, for calls that have timed out meanwhile. */
    const size_t size = discovery->index == 0 ? 0 : strlen(discovery->text);
    topology_destroy(discovery->found);
    discovery->found = NULL;
    const bool attempt_is_over = error == TORC_ETIMEOUT && handle->options.attempt_timeout_ms > 0;
    discovery->asks_again = discovery->asks_again || error == TORC_EAGAIN || attempt_is_over;
    discovery->error = error;
    (void)snprintf(discovery->text + size, sizeof(discovery->text) - size, "%s%s",
                   size == 0 ? "" : "; ", text != NULL ? text : torc_strerror(error));
    discovery->index++;
    ask_seed(handle);
}

static void finish_joining(struct torc *handle)
{
    struct discovery *discovery = &handle->discovery;
    struct call_list unrouted = handle->unrouted;
    int result = dispatch_use_topology(handle, discovery->found);
    if (result != TORC_OK) {
        try_next_seed(handle, result, NULL);
        return;
    }
    discovery->found = NULL;
    discovery->state = DISCOVERY_IDLE;
    schedule_check(handle, clock_now_ms());
    handle->next_any = (size_t)prng_next(&handle->prng);
    handle->unrouted = (struct call_list){0};
    for (struct call *call; (call = call_list_take(&unrouted)) != NULL;) {
        call->place = CALL_NOWHERE;
        dispatch_in_order(handle, call);
    }
}

static void got_commands(struct torc *handle, struct call *call)
{
    struct command_table table = {0};
    if (handle->closing) {
        return;
    }
    int result = call->error;
    if (result == TORC_OK && call->reply->type == REDIS_REPLY_ERROR) {
        char text[200];
        (void)snprintf(text, sizeof(text), "%.180s", call->reply->str);
        result = TORC_EREPLY;
        call_set_error(call, result, &call->target->endpoint, text);
    } else if (result == TORC_OK) {
        result = command_table_read(&table, call->reply);
        if (result != TORC_OK) {
            call_set_error(call, result, &call->target->endpoint, "not understood");
        }
    }
    if (result != TORC_OK) {
        try_next_seed(handle, result, call->text);
        return;
    }
    if (atomic_load_explicit(&handle->commands, memory_order_relaxed) == NULL) {
        handle->table = table;
        atomic_store_explicit(&handle->commands, &handle->table, memory_order_release);
    } else {
        command_table_deinit(&table);
    }
    finish_joining(handle);
}

static void got_seed_topology(struct torc *handle, struct call *call)
{
    struct discovery *discovery = &handle->discovery;
    const struct bytes argv[] = {BYTES_LITERAL("COMMAND")};
    const bool was_view = bytes_equal(call_command_name(call), BYTES_LITERAL(VIEW_COMMAND));
    const struct endpoint *seed = &call->target->endpoint;
    if (handle->closing) {
        return;
    }
    int result = discovery_read_topology(handle, call, &discovery->found);
    if (result == TORC_OK && discovery_ask_for_rest(handle, call, discovery->found)) {
        topology_destroy(discovery->found);
        discovery->found = NULL;
        return;
    }
    if (result == TORC_EVERSION) {
        result = was_view
                     ? ask_for_slots(handle, call->target, call->deadline_ms, got_seed_topology)
                     : topology_of_single(&discovery->found, seed);
        if (result == TORC_OK && was_view) {
            return;
        }
    }
    if (result == TORC_OK) {
        result = ask(handle, call->target, argv, 1, call->deadline_ms, got_commands);
    }
    if (result != TORC_OK) {
        try_next_seed(handle, result, call->text);
    }
}

static void ask_seed(struct torc *handle)
{
    struct discovery *discovery = &handle->discovery;
    const size_t count = handle->options.seed_count;
    if (discovery->index == count || handle->closing) {
        end_round(handle);
        return;
    }
    /* Share the time that is left, so that a silent seed leaves time for the others. */
    const uint64_t now_ms = clock_now_ms();
    const uint64_t left_ms = discovery->deadline_ms > now_ms ? discovery->deadline_ms - now_ms : 0;
    if (ask_for_view(handle, node_at(handle, &handle->options.seeds[discovery->index]), false,
                     now_ms + left_ms / (count - discovery->index), got_seed_topology) != TORC_OK) {
        try_next_seed(handle, TORC_ENOMEM, NULL);
    }
}

static void ask_seeds(struct torc *handle)
{
    struct discovery *discovery = &handle->discovery;
    discovery->state = DISCOVERY_JOINING;
    discovery->index = 0;
    discovery->asks_again = false;
    discovery->error = TORC_OK;
    /* A little less than a call has, so that all seeds are asked before it times out. */
    discovery->deadline_ms =
        clock_now_ms() + handle->options.timeout_ms - handle->options.timeout_ms / 16;
    ask_seed(handle);
}

void discovery_start(struct torc *handle)
{
    if (handle->discovery.state == DISCOVERY_IDLE) {
        handle->discovery.text[0] = '\0';
        ask_seeds(handle);
    }
}

void discovery_explain(struct torc *handle, struct call *call)
{
    const struct discovery *discovery = &handle->discovery;
    call_set_error(call, TORC_ETIMEOUT, NULL, "no seed has answered yet");
    if (discovery->text[0] != '\0' && call->text != NULL) {
        char *text = strdup(discovery->text);
        free(call->text);
        call->text = text;
    }
}

/* ---------------------------------------------------------------------------------- refreshing */

static void finish_refresh(struct torc *handle, bool answered)
{
    struct discovery *discovery = &handle->discovery;
    if (!answered && discovery->foreign != NULL && !handle->closing) {
        /* No node of the old cluster answers, and a seed belongs to another one: the cluster was
         * replaced. */
        if (dispatch_use_topology(handle, discovery->foreign) == TORC_OK) {
            discovery->foreign = NULL;
            answered = true;
        }
    }
    topology_destroy(discovery->foreign);
    discovery->foreign = NULL;
    discovery->answered = answered;
    if (discovery->waiter != NULL) {
        waiter_call_done(handle, discovery->waiter);
        discovery->waiter = NULL;
    }
    schedule_check(handle, clock_now_ms());
    discovery->state = DISCOVERY_IDLE;
    refresh_done(&handle->refresh, clock_now_ms(), &handle->prng);
    engine_schedule(handle, refresh_due(&handle->refresh));
}

static void got_topology(struct torc *handle, struct call *call)
{
    struct discovery *discovery = &handle->discovery;
    struct topology *topology = NULL;
    const size_t nodes = handle->routing.topology->node_count;
    if (handle->closing) {
        finish_refresh(handle, false);
        return;
    }
    if (discovery_read_topology(handle, call, &topology) == TORC_OK) {
        if (discovery_ask_for_rest(handle, call, topology)) {
            topology_destroy(topology);
            return;
        }
        const enum routing_verdict verdict = routing_compare(&handle->routing, topology);
        if (verdict == ROUTING_NEWER && dispatch_use_topology(handle, topology) == TORC_OK) {
            finish_refresh(handle, true);
            return;
        }
        if (verdict == ROUTING_FOREIGN && discovery->index > nodes && discovery->foreign == NULL) {
            discovery->foreign = topology;
        } else {
            topology_destroy(topology);
        }
        if (verdict == ROUTING_SAME) {
            finish_refresh(handle, true);
            return;
        }
    }
    ask_candidate(handle);
}

static bool has_failed(const struct torc *handle, const struct endpoint *endpoint)
{
    const struct node *node = nodes_find(&handle->nodes, endpoint);
    return node != NULL && node->breaker.failures > 0;
}

/* Asks the next node: first the known nodes, from a random one on, then the seeds. */
static void ask_candidate(struct torc *handle)
{
    struct discovery *discovery = &handle->discovery;
    const struct topology *topology = handle->routing.topology;
    const size_t count = topology->node_count + handle->options.seed_count;
    while (discovery->index < count) {
        const size_t i = discovery->index++;
        const struct endpoint *endpoint;
        if (i < topology->node_count && discovery->asked < REFRESH_NODES_MAX) {
            const struct topology_node *node =
                &topology->nodes[(discovery->start + i) % topology->node_count];
            endpoint = &node->any;
            if (!node->serves_any || has_failed(handle, &node->any) ||
                has_failed(handle, &node->direct)) {
                continue;
            }
            discovery->asked++;
        } else if (i < topology->node_count) {
            continue;
        } else {
            endpoint = &handle->options.seeds[i - topology->node_count];
        }
        const uint64_t deadline_ms = clock_now_ms() + handle->options.connect_timeout_ms;
        if (discovery_ask_for_topology(handle, node_at(handle, endpoint), deadline_ms,
                                       got_topology) == TORC_OK) {
            return;
        }
    }
    finish_refresh(handle, false);
}

static void got_epoch(struct torc *handle, struct call *call)
{
    const struct view *view = handle->routing.topology->view;
    if (call->error != TORC_OK || view == NULL) {
        return;
    }
    if (call->reply->type != REDIS_REPLY_INTEGER) {
        handle->discovery.check_ms = clock_now_ms() + VIEW_CHECK_REFUSED_MS;
    } else if ((uint64_t)call->reply->integer > view->epoch) {
        refresh_want(&handle->refresh, false, clock_now_ms(), &handle->prng);
        engine_schedule(handle, refresh_due(&handle->refresh));
    }
}

void discovery_check(struct torc *handle, struct connection *connection, const struct call *call,
                     uint64_t now_ms)
{
    if (call->target != NULL || call->subscription != NULL ||
        connection->state != CONNECTION_OPEN || connection->failed) {
        return;
    }
    schedule_check(handle, now_ms);
    const struct bytes argv[] = {BYTES_LITERAL(VIEW_COMMAND), BYTES_LITERAL("EPOCH")};
    struct call *check = call_create(argv, 2, 0);
    if (check != NULL) {
        check->target = connection->node;
        check->target_connection = connection;
        check->on_complete = got_epoch;
        check->deadline_ms = call->deadline_ms;
        const int result = engine_submit(handle, check);
        assert(result == TORC_OK); /* calls with a target node have no limit */
        call_release(check);
    }
}

void discovery_run(struct torc *handle, uint64_t now_ms)
{
    struct discovery *discovery = &handle->discovery;
    if (discovery->state == DISCOVERY_PAUSING) {
        if (now_ms < discovery->due_ms) {
            engine_schedule(handle, discovery->due_ms);
        } else if (handle->unrouted.count == 0) {
            discovery->state = DISCOVERY_IDLE;
        } else {
            ask_seeds(handle);
        }
    }
    if (discovery->state != DISCOVERY_IDLE || handle->routing.topology == NULL) {
        return;
    }
    if (handle->routing.topology->kind == TOPOLOGY_SINGLE) {
        handle->refresh.wanted = false; /* its topology never changes */
        return;
    }
    if (refresh_begin(&handle->refresh, now_ms)) {
        const size_t nodes = handle->routing.topology->node_count;
        discovery->state = DISCOVERY_REFRESHING;
        discovery->index = 0;
        discovery->asked = 0;
        discovery->start = (size_t)prng_below(&handle->prng, nodes);
        ask_candidate(handle);
    } else {
        engine_schedule(handle, refresh_due(&handle->refresh));
    }
}

void discovery_deinit(struct discovery *discovery)
{
    topology_destroy(discovery->found);
    topology_destroy(discovery->foreign);
}
