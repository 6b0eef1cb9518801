/*
 * XREAD BLOCK of streams in several slots, or with "$". The client's node first replaces each "$"
 * with the stream's last id, so that no entry is missed however often the command is retried. Then
 * it reads all streams in one transaction. If there are no entries yet, it waits in each slot. When
 * a slot reports entries, it reads all streams again, because one transaction may have added to
 * several of them.
 *
 * Asking for ids and waiting cost one request for each node (slot_query.h), but a transaction costs
 * several for each slot. So with many slots the wait comes before the first read. It ends at once
 * if there are entries.
 *
 *      last ids (torc.streamids) ──► XREAD of all ◄──► XREAD BLOCK in each slot ──► timeout
 *                                       │ entries
 *                                       └────► the reply
 */
#ifndef TORC_NODE_TRANSACTIONS_BLOCKING_STREAM_WAITS_H
#define TORC_NODE_TRANSACTIONS_BLOCKING_STREAM_WAITS_H

#include "base/attributes.h"

#include <stdbool.h>

struct request;

/* Takes over a request with a valid XREAD. False: there is no memory. */
bool stream_waits_begin(struct request *request) TORC_MUST_USE;

#endif
