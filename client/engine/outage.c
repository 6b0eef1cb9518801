#include "client/engine/outage.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/rules/reply_action.h"

#include <stdlib.h>

/* A read in the background: what it is about. */
struct probe {
    bool of_node;
    struct endpoint endpoint; /* of_node */
    uint16_t slot;            /* of_node */
};

/* The shared node of the endpoint, whose outage is that of its other uses too. */
static struct outage *outage_of(struct torc *handle, const struct node *node)
{
    if (node == NULL) {
        return &handle->no_node;
    }
    struct node *shared = nodes_find(&handle->nodes, &node->endpoint);
    return shared == NULL ? NULL : &shared->outage;
}

static struct node *owner_of(struct torc *handle, uint16_t slot)
{
    int error;
    return handle->routing.topology == NULL || slot == REQUEST_NO_SLOT
               ? NULL
               : dispatch_owner(handle, slot, &error);
}

/* True if the reply says that the node does not serve the slot now. */
static bool is_refusal(const redisReply *reply)
{
    struct reply_action action;
    if (reply == NULL || reply->type != REDIS_REPLY_ERROR) {
        return false;
    }
    reply_action_read(&action, reply, "");
    return action.kind != REPLY_RETURN;
}

static void probe_ended(struct torc *handle, struct call *call)
{
    struct probe *probe = call->context;
    const bool answered = call->error == TORC_OK && !is_refusal(call->reply);
    struct node *node = probe->of_node ? nodes_find(&handle->nodes, &probe->endpoint) : NULL;
    if (!probe->of_node || node != NULL) {
        struct outage *outage = node == NULL ? &handle->no_node : &node->outage;
        outage->probing = false;
        outage->probe_ms = clock_now_ms() + handle->options.breaker_open_ms;
        /* If the slot has moved, another node has answered. */
        if (answered && (node == NULL || owner_of(handle, probe->slot) == node)) {
            outage->known = false;
            log_line(handle, node, "answers again, and is used for torc_get_or_load");
        }
    }
    free(probe);
}

/* A call that reads the same key, or, while no topology is known, waits for that. */
static struct call *create_probe(struct torc *handle, const struct call *call)
{
    if (handle->routing.topology == NULL) {
        struct call *probe = call_create_encoded((struct bytes){NULL, 0}, 0);
        if (probe != NULL) {
            probe->awaits_topology = true;
        }
        return probe;
    }
    struct arguments *arguments = &handle->scratch;
    const size_t key_at = call->route.is_script ? 3 : 1;
    if (request_split(arguments, (struct bytes){call->request, call->size}) != TORC_OK ||
        arguments->count <= key_at) {
        return NULL;
    }
    const struct bytes exists[] = {BYTES_LITERAL("EXISTS"), arguments->items[key_at]};
    struct call *probe = call_create(exists, 2, 0);
    if (probe != NULL) {
        probe->route = (struct request_route){.slot = call_slot(call), .readonly = true};
        probe->routed = true;
        probe->read_from = TORC_READ_PRIMARY;
    }
    return probe;
}

/* Retries like any call, so it also finds the new owner of the slot. */
static void start_probe(struct torc *handle, const struct call *call, const struct node *node,
                        struct outage *outage)
{
    if (outage->probing || clock_now_ms() < outage->probe_ms || handle->closing ||
        callbacks_start_thread(handle) != TORC_OK) {
        return;
    }
    struct probe *about = calloc(1, sizeof(*about));
    struct call *probe = about == NULL ? NULL : create_probe(handle, call);
    if (probe == NULL) {
        free(about);
        return;
    }
    if (node != NULL) {
        *about = (struct probe){true, node->endpoint, call_slot(call)};
    }
    probe->context = about;
    probe->on_complete = probe_ended;
    probe->long_lived = true; /* the callback thread polls for it */
    call_set_deadline(handle, probe, 0);
    outage->probing = true;
    if (engine_submit(handle, probe) != TORC_OK) {
        outage->probing = false;
        free(about);
    } else if (!handle->has_leader) {
        callbacks_wake(handle);
    }
    call_release(probe);
}

bool outage_refuses(struct torc *handle, struct call *call, const struct node *node)
{
    if (call->at_client_port) {
        node = owner_of(handle, call_slot(call)); /* an outage is noted at the direct port */
    }
    struct outage *outage = outage_of(handle, node);
    const bool no_owner = node == NULL && handle->routing.topology != NULL;
    if (outage == NULL || (!outage->known && !no_owner)) {
        return false;
    }
    start_probe(handle, call, node, outage);
    call->optional = false; /* this says nothing new about the node */
    engine_fail(handle, call, TORC_EUNAVAILABLE, node == NULL ? NULL : &node->endpoint,
                node == NULL ? "no node is known to be up" : "the node did not answer before");
    return true;
}

void outage_note(struct torc *handle, const struct call *call)
{
    const int error = call->error;
    const bool failed = error == TORC_ETIMEOUT || error == TORC_ECONNECT ||
                        error == TORC_ERESOLVE || error == TORC_EUNAVAILABLE ||
                        (error == TORC_ECLOSED && call->route.readonly) || is_refusal(call->reply);
    const struct node *node = failed ? owner_of(handle, call_slot(call)) : NULL;
    struct outage *outage = failed ? outage_of(handle, node) : NULL;
    if (outage != NULL && !outage->known) {
        outage->known = true;
        log_line(handle, node, "torc_get_or_load does not wait for it until it answers: %s",
                 call->reply != NULL  ? call->reply->str
                 : call->text != NULL ? call->text
                                      : torc_strerror(error));
    }
}
