/*
 * Serves torc.slots, with which another node queries several of this node's slots in one request:
 * see slot_query.h. One thread: the worker that has received the request.
 */
#ifndef TORC_NODE_TRANSACTIONS_BLOCKING_NODE_REQUEST_H
#define TORC_NODE_TRANSACTIONS_BLOCKING_NODE_REQUEST_H

#include "base/attributes.h"

#include <stdbool.h>

struct request;

/* Takes the request over. False: there is no memory. */
bool node_request_serve(struct request *request) TORC_MUST_USE;

#endif
