/*
 * Chooses where a call goes: the owner of its slot by the topology, or the node that MOVED or ASK
 * named; and on which connection. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_DISPATCH_H
#define TORC_CLIENT_ENGINE_DISPATCH_H

#include "client/engine/handle.h"

/* The call is in no list. Queues it on a connection, lets it wait elsewhere, or ends it. */
void dispatch(struct torc *handle, struct call *call);
/* Like dispatch, but the call first waits for earlier calls: see group_order.h, read_order.h and
 * slot_order.h. */
void dispatch_in_order(struct torc *handle, struct call *call);
/* Starts to open a closed connection. It may have failed afterwards. */
void dispatch_open(struct torc *handle, struct connection *connection);
/* The node that owns the slot. NULL: *error is TORC_ECONNECT (no owner) or TORC_ENOMEM. */
struct node *dispatch_owner(struct torc *handle, uint16_t slot, int *error);
/* Makes the next engine_flush_now write to the connection. */
void dispatch_schedule_flush(struct torc *handle, struct connection *connection);
/* Takes the topology over, and replaces the old one. 0, or TORC_ENOMEM with nothing changed. */
int dispatch_use_topology(struct torc *handle, struct topology *topology) TORC_MUST_USE;
/* Computes the call's route from the newest view. 0 or TORC_ENOMEM. */
int dispatch_route(struct torc *handle, const struct call *call,
                   struct request_route *out) TORC_MUST_USE;

#endif
