#include "node/core/hooks/key_listener.h"

#include "node/commands/key_log.h"
#include "node/core/slots/held_events.h"
#include "node/core/slots/long_hold.h"
#include "node/core/worker.h"

#include <stdlib.h>

/* Calls a function of every listener that has it. */
#define CALL_EACH(node, function, ...)                                                             \
    for (const struct key_listener *const *at = (node)->listeners; *at != NULL; at++) {            \
        if ((*at)->function != NULL) {                                                             \
            (*at)->function(__VA_ARGS__);                                                          \
        }                                                                                          \
    }

void listeners_used(struct worker *worker, struct slot *slot, const struct key_log *log,
                    const struct key_user *user)
{
    if (log->buffer->failed) {
        log_error(&worker->node->log, "out of memory for the list of changed keys: stopping");
        abort(); /* a listener would go on using stale data */
    }
    CALL_EACH(worker->node, used, worker, slot, log, user)
}

void listeners_gone(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                    struct bytes key, uint64_t hash)
{
    CALL_EACH(worker->node, gone, worker, slot, keys, key, hash)
}

void listeners_flushed(struct node *node, struct slot *slot, const struct worker *self)
{
    CALL_EACH(node, flushed, node, slot, self)
}

void listeners_frozen(struct node *node, struct slot *slot, const struct key_groups *groups)
{
    if (slot_is_listened(node, slot)) {
        CALL_EACH(node, frozen, node, slot, groups)
    }
}

void listeners_flushed_all(struct node *node, const struct worker *self)
{
    CALL_EACH(node, flushed_all, node, self)
}

void listeners_read_sent(struct request *request, const struct node *node)
{
    CALL_EACH(node, read_sent, request)
}

void listeners_read_answered(const struct node *node, const struct request *request,
                             const struct session *session, bool noted)
{
    CALL_EACH(node, read_answered, request, session, noted)
}

bool listeners_note_for_peer(struct node *node, struct session *peer)
{
    bool noted = false;
    for (const struct key_listener *const *at = node->listeners; *at != NULL; at++) {
        noted = ((*at)->note_for_peer != NULL && (*at)->note_for_peer(node, peer)) || noted;
    }
    return noted;
}

void slot_stopped(struct node *node, struct slot *slot)
{
    if (slot->copy.role != COPY_PRIMARY) {
        slot->left_epoch = slot->copy.epoch; /* redirect_moved reads it after the role */
    }
    slot_roles_note(&node->slot_roles, slot);
    long_hold_clear(slot);
    held_events_drop(slot);
    if (slot_is_listened(node, slot)) {
        CALL_EACH(node, stopped, node, slot)
    }
}
