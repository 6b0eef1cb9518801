#include "client/engine/outage.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/rules/lease_key.h"
#include "client/rules/reply_action.h"

#include <assert.h>
#include <stdlib.h>

/* The outage that a probe may end. */
struct probe {
    bool of_node;
    struct endpoint endpoint; /* of_node */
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

/* A shared node, or NULL. */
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

/* The time half of timeout_ms before `end_ms`. */
static uint64_t half_time_before(const struct torc *handle, uint64_t end_ms)
{
    const unsigned half_ms = handle->options.timeout_ms / 2;
    return end_ms > half_ms ? end_ms - half_ms : 0;
}

/* A read in the call's slot. It names the lease of the key's lease, which nobody writes, and which
 * the user may read. NULL without memory. */
static struct call *create_read(struct torc *handle, const struct call *call)
{
    struct arguments *arguments = &handle->scratch;
    const size_t key_at = call->route.is_script ? 3 : 1;
    if (request_split(arguments, (struct bytes){call->request, call->size}) != TORC_OK ||
        arguments->count <= key_at) {
        return NULL;
    }
    const struct bytes key = arguments->items[key_at];
    const size_t lease_size = key.size + LEASE_SUFFIX_SIZE;
    char *names = malloc(2 * lease_size + LEASE_SUFFIX_SIZE);
    if (names == NULL) {
        return NULL;
    }
    const struct bytes lease = lease_key_write(names, key);
    const struct bytes exists[] = {BYTES_LITERAL("EXISTS"),
                                   lease_key_write(names + lease_size, lease)};
    struct call *read = call_create(exists, 2, 0);
    free(names);
    if (read != NULL) {
        read->route = (struct request_route){
            .slot = call_slot(call), .readonly = true, .is_plain_read = true};
        read->routed = true;
        read->read_from = TORC_READ_PRIMARY;
    }
    return read;
}

/* ---- the beginning of an outage ---- */

/* The second half of the call's time has begun at half_ms. outage_note_reply gets the reply. */
static void probe_for_waiting(struct torc *handle, const struct call *call, uint64_t half_ms)
{
    struct node *owner = owner_of(handle, call_slot(call));
    if (owner == NULL || owner->outage.served_ms >= half_ms || owner->outage.asked_ms >= half_ms) {
        return;
    }
    owner->outage.asked_ms = clock_now_ms();
    struct node *target = nodes_get_for(&handle->nodes, &owner->endpoint, NODE_PROBE, 1);
    struct call *probe =
        target == NULL || target->outstanding > 0 ? NULL : create_read(handle, call);
    if (probe != NULL) {
        probe->target = target;
        call_set_deadline(handle, probe, 0);
        const int result = engine_submit(handle, probe);
        assert(result == TORC_OK); /* calls with a target node have no limit */
        call_release(probe);
    }
}

void outage_watch(struct torc *handle, const struct call *call)
{
    engine_schedule(handle, half_time_before(handle, call->deadline_ms));
}

void outage_run(struct torc *handle, uint64_t now_ms)
{
    for (const struct call *call = handle->live; call != NULL; call = call->live_next) {
        if (!call->optional) {
            continue;
        }
        const uint64_t half_ms = half_time_before(handle, call->deadline_ms);
        if (now_ms < half_ms) {
            engine_schedule(handle, half_ms);
        } else {
            probe_for_waiting(handle, call, half_ms);
        }
    }
}

void outage_note(struct torc *handle, const struct call *call)
{
    const int error = call->error;
    const bool failed = error == TORC_ETIMEOUT || error == TORC_ECONNECT ||
                        error == TORC_ERESOLVE || error == TORC_EUNAVAILABLE ||
                        (error == TORC_ECLOSED && call->route.readonly) || is_refusal(call->reply);
    if (!failed) {
        return;
    }
    const uint64_t now_ms = clock_now_ms();
    const uint64_t ended_ms = now_ms < call->deadline_ms ? now_ms : call->deadline_ms;
    struct node *node = owner_of(handle, call_slot(call));
    struct outage *outage = node == NULL ? &handle->no_node : &node->outage;
    if (outage->known ||
        (node != NULL && outage->served_ms >= half_time_before(handle, ended_ms))) {
        return;
    }
    outage->known = true;
    log_line(handle, node, "torc_get_or_load does not wait for it until it answers: %s",
             call->reply != NULL  ? call->reply->str
             : call->text != NULL ? call->text
                                  : torc_strerror(error));
}

/* ---- its end ---- */

static void end_outage(struct torc *handle, const struct node *node, struct outage *outage,
                       const char *reason)
{
    if (outage->known) {
        outage->known = false;
        log_line(handle, node, "%s, and is used for torc_get_or_load", reason);
    }
}

void outage_note_reply(struct torc *handle, struct node *node, const struct call *call,
                       const redisReply *reply, uint64_t now_ms)
{
    /* A node may answer as a replica while it refuses its own slots. */
    if (call->route.slot == REQUEST_NO_SLOT || node->use == NODE_REPLICA || is_refusal(reply)) {
        return;
    }
    struct outage *outage = node->use == NODE_SHARED ? &node->outage : outage_of(handle, node);
    if (outage != NULL) {
        outage->served_ms = now_ms;
        end_outage(handle, node, outage, "answers again");
    }
}

static void probe_ended(struct torc *handle, struct call *call)
{
    struct probe *probe = call->context;
    struct node *node = probe->of_node ? nodes_find(&handle->nodes, &probe->endpoint) : NULL;
    if (!probe->of_node || node != NULL) {
        struct outage *outage = node == NULL ? &handle->no_node : &node->outage;
        outage->probing = false;
        outage->probe_ms = clock_now_ms() + handle->options.breaker_open_ms;
        if (node == NULL && call->error == TORC_OK && !is_refusal(call->reply)) {
            end_outage(handle, node, outage, "answers again");
        }
    }
    free(probe);
}

/* While no topology is known, it waits for that. */
static struct call *create_probe(struct torc *handle, const struct call *call)
{
    if (handle->routing.topology != NULL) {
        return create_read(handle, call);
    }
    struct call *probe = call_create_encoded((struct bytes){NULL, 0}, 0);
    if (probe != NULL) {
        probe->awaits_topology = true;
    }
    return probe;
}

/* This probe is routed and retried like any call, so it also finds the new owner of the slot. */
static void probe_for_refused(struct torc *handle, const struct call *call, const struct node *node,
                              struct outage *outage)
{
    if (outage->probing || clock_now_ms() < outage->probe_ms || handle->closing) {
        return;
    }
    struct probe *about = calloc(1, sizeof(*about));
    struct call *probe = about == NULL ? NULL : create_probe(handle, call);
    if (probe == NULL) {
        free(about);
        return;
    }
    if (node != NULL) {
        *about = (struct probe){true, node->endpoint};
    }
    probe->context = about;
    probe->on_complete = probe_ended;
    probe->long_lived = true; /* the callback thread polls for it */
    call_set_deadline(handle, probe, 0);
    outage->probing = true;
    const int result = engine_submit(handle, probe);
    assert(result == TORC_OK); /* as long-lived calls are always taken */
    if (callbacks_start_thread(handle) == TORC_OK && !handle->has_leader) {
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
    probe_for_refused(handle, call, node, outage);
    atomic_store_explicit(&handle->has_refused_load, true, memory_order_relaxed);
    call->optional = false; /* this says nothing new about the node */
    engine_fail(handle, call, TORC_EUNAVAILABLE, node == NULL ? NULL : &node->endpoint,
                node == NULL ? "no node is known to be up" : "the node did not answer before");
    return true;
}

static void forget_outages(struct torc *handle)
{
    static const char reason[] = "has not been watched for a while";
    for (size_t i = 0; i < handle->nodes.count; i++) {
        end_outage(handle, handle->nodes.items[i], &handle->nodes.items[i]->outage, reason);
    }
    end_outage(handle, NULL, &handle->no_node, reason);
}

void outage_poll(struct torc *handle)
{
    if (TORC_LIKELY(!atomic_load_explicit(&handle->has_refused_load, memory_order_relaxed))) {
        return;
    }
    handle_lock(handle);
    atomic_store_explicit(&handle->has_refused_load, false, memory_order_relaxed);
    const uint64_t now_ms = clock_now_ms();
    /* If the engine runs so rarely, a probe may never get through a handshake. */
    const bool is_unwatched =
        now_ms > handle->due_ms && now_ms - handle->due_ms >= OUTAGE_UNWATCHED_MS;
    leader_step_once(handle, NULL);
    if (is_unwatched) {
        forget_outages(handle);
    }
    handle_unlock(handle);
}
