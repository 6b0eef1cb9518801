#include "node/bus/broadcast.h"

#include "base/error.h"
#include "node/bus/links.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"

#include <assert.h>
#include <stdlib.h>

#define REQUEST_BYTES_KEPT 1024 /* buffer capacity that a recipient keeps between requests */

static bool is_in_scope(const struct view_node *member, enum broadcast_scope scope)
{
    switch (scope) {
    case TO_ALL_UP:
    case TO_PRIMARIES:
    case TO_OTHERS_UP: return member->status == NODE_UP;
    case TO_OTHERS_ALIVE: return member->status != NODE_DOWN;
    case TO_OTHERS: return true;
    }
    return false;
}

static bool has_this_node(enum broadcast_scope scope)
{
    return scope == TO_ALL_UP || scope == TO_PRIMARIES;
}

/* Such a node soon says goodbye, and then answers nothing. On slow disks, the view that takes it
 * down comes later than requests wait. */
static bool has_handed_over(const struct view *view, const struct view_node *member)
{
    bool has = member->leaving;
    for (uint16_t slot = 0; slot < SLOT_COUNT && has; slot++) {
        has = !view_is_primary(view, slot, &member->id);
    }
    return has;
}

bool recipients_next(struct recipients *recipients)
{
    const struct view *view = recipients->view;
    const enum broadcast_scope scope = recipients->scope;
    while (view != NULL && recipients->next < view->node_count) {
        const size_t index = recipients->next++;
        const struct view_node *member = &view->nodes[index];
        const bool is_self = node_id_equal(&member->id, &recipients->node->id);
        if (!is_in_scope(member, scope) ||
            (scope == TO_PRIMARIES && !is_self && has_handed_over(view, member))) {
            continue;
        }
        recipients->id = &member->id;
        recipients->peer = is_self ? NULL : peers_get(recipients->node->peers, &member->id);
        if (recipients->peer != NULL || has_this_node(scope)) {
            return true;
        }
    }
    return false;
}

/* ---- creation and destruction ---- */

struct broadcast *broadcast_create(const struct broadcast_type *type, struct links *links,
                                   void *owner)
{
    assert(type->recipient_size >= sizeof(struct recipient));
    struct broadcast *broadcast = calloc(1, sizeof(*broadcast));
    if (broadcast != NULL) {
        broadcast->type = type;
        broadcast->links = links;
        broadcast->owner = owner;
    }
    return broadcast;
}

static void recipient_destroy(struct recipient *recipient)
{
    buf_deinit(&recipient->request);
    free(recipient);
}

void broadcast_destroy(struct broadcast *broadcast)
{
    while (broadcast != NULL && broadcast->all != NULL) {
        struct recipient *recipient = broadcast->all;
        broadcast->all = recipient->next;
        recipient->broadcast = NULL;
        if (recipient->in_flight) {
            assert(recipient->attachment.size == 0); /* its owner is about to free it */
        } else {
            recipient_destroy(recipient);
        }
    }
    free(broadcast);
}

/* ---- nodes that join and leave ---- */

struct recipient *broadcast_add(struct broadcast *broadcast, uint16_t peer)
{
    struct recipient *recipient = broadcast->by_peer[peer];
    if (recipient == NULL) {
        recipient = calloc(1, broadcast->type->recipient_size);
        if (recipient == NULL) {
            return NULL;
        }
        *recipient =
            (struct recipient){.broadcast = broadcast, .next = broadcast->all, .peer = peer};
        broadcast->by_peer[peer] = broadcast->all = recipient;
    }
    recipient->is_member = true;
    return recipient;
}

static bool is_request_of(void *recipient, const struct link_request *request)
{
    return request == recipient;
}

void broadcast_remove(struct recipient *recipient)
{
    const struct broadcast *broadcast = recipient->broadcast;
    assert(recipient->is_member);
    recipient->is_member = false;
    if (recipient->in_flight) {
        link_give_up(links_get(broadcast->links, recipient->peer), is_request_of, recipient);
    }
    if (broadcast->type->left != NULL) {
        broadcast->type->left(recipient);
    }
}

void broadcast_follow_view(struct broadcast *broadcast, const struct view *view,
                           enum broadcast_scope scope)
{
    assert(!has_this_node(scope));
    if (view == NULL || view->epoch == broadcast->epoch) {
        return;
    }
    broadcast->epoch = view->epoch;
    struct recipients others = {
        .node = broadcast->links->trunks.node, .view = view, .scope = scope};
    while (recipients_next(&others)) {
        struct recipient *recipient = broadcast_add(broadcast, others.peer->index);
        if (recipient != NULL) {
            recipient->epoch = view->epoch;
        } else {
            broadcast->epoch = 0;
        }
    }
    for (struct recipient *at = broadcast->all; at != NULL; at = at->next) {
        if (at->is_member && at->epoch != view->epoch) {
            broadcast_remove(at);
        }
    }
}

/* ---- requests ---- */

static void on_response(struct link_request *request, int result, const struct frame *frame)
{
    struct recipient *recipient = (struct recipient *)request;
    struct broadcast *broadcast = recipient->broadcast;
    assert(recipient->in_flight);
    if (broadcast == NULL) {
        recipient_destroy(recipient);
        return;
    }
    recipient->in_flight = false;
    recipient->retry_at_ms = result == TORC_OK ? 0 : clock_monotonic_ms() + BROADCAST_RETRY_MS;
    recipient->attachment = (struct bytes){NULL, 0};
    buf_reset(&recipient->request, REQUEST_BYTES_KEPT);
    broadcast->in_flight--;
    broadcast->type->take_reply(recipient, result == TORC_OK ? &frame->payload : NULL);
}

static void send_request(struct recipient *recipient, uint64_t now_ms)
{
    struct broadcast *broadcast = recipient->broadcast;
    struct link_request *request = &recipient->link_request;
    struct link *link = links_get(broadcast->links, recipient->peer);
    /* The link copies the first piece, and borrows the second if that is large. */
    const bool attached = recipient->attachment.size > 0;
    const struct bytes first = attached ? buf_bytes(&recipient->request) : (struct bytes){NULL, 0};
    const struct bytes second = attached ? recipient->attachment : buf_bytes(&recipient->request);
    request->deadline_ms = now_ms + broadcast->type->timeout_ms;
    request->done = on_response;
    recipient->in_flight = true;
    broadcast->in_flight++;
    const int result = link == NULL || recipient->request.failed
                           ? TORC_ENOMEM
                           : link_send(link, request, FRAME_NO_SLOT, 0, first, second);
    if (result != TORC_OK) {
        on_response(request, result, NULL);
    }
}

void broadcast_send(struct broadcast *broadcast, uint64_t now_ms)
{
    for (struct recipient *at = broadcast->all; at != NULL; at = at->next) {
        struct reply_writer writer = {.out = &at->request, .protocol = 2};
        if (at->is_member && !at->in_flight && now_ms >= at->retry_at_ms &&
            broadcast->type->write(at, &writer, now_ms)) {
            send_request(at, now_ms);
        }
    }
}
