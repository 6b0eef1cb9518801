/*
 * XREAD BLOCK of streams in several slots, or with "$". The client's node first replaces each "$"
 * by an id, so that nothing is missed however often the command is sent again. Then it reads all
 * streams in one transaction. If there is nothing yet it waits in each slot. When one has entries,
 * it reads all streams again: the same transaction may have added to the others.
 *
 * To ask for ids or to wait takes one request for each node (slot_query.h), but a transaction takes
 * some for each slot. So with many slots the wait comes first. It ends at once if there are
 * entries.
 *
 *      last ids (torc.streamids) ──► XREAD of all ◄──► XREAD BLOCK in each slot ──► timeout
 *                                       │ entries
 *                                       └────► the reply
 */
#ifndef TORC_NODE_TRANSACTIONS_STREAM_WAITS_H
#define TORC_NODE_TRANSACTIONS_STREAM_WAITS_H

#include "base/attributes.h"

#include <stdbool.h>

struct request;

/* The request has a lawful XREAD. False: there is no memory. */
bool stream_waits_begin(struct request *request) TORC_MUST_USE;

#endif
