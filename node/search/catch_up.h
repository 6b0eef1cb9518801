/*
 * Lets a query read an index that has every change from before the query. Indexing lags behind the
 * writes, so the query first indexes the keys that it needs, or waits for the thread that does.
 */
#ifndef TORC_NODE_SEARCH_CATCH_UP_H
#define TORC_NODE_SEARCH_CATCH_UP_H

#include "base/attributes.h"
#include "node/index/entries/index.h"
#include "node/search/search_index.h"

struct worker;

/* For TORC_ENOMEM below. */
#define INDEX_NO_ROOM_ERROR "OOM there is no room to build the index within 'maxmemory'"

/*
 * Catches up on the scope's slots, and locks the index for reading. The index then has all changes
 * from before this call, and none of an unfinished transaction. No slot's lock may be held.
 *
 * 0: call search_index_leave. Slots may be locked until then, but the index is not fed meanwhile.
 * TORC_ETOOBIG on a worker: catching up takes long, or must wait; a helper has to do it.
 * TORC_ETOOBIG on a helper: `meter` has refused, which is also asked while waiting; or the node
 * stops. TORC_ENOMEM: the index is incomplete, and no room can be made for the rest.
 */
int search_index_enter(struct worker *thread, struct search_index *index, struct index_scope scope,
                       struct meter *meter) TORC_MUST_USE;
/* The same without catching up, for figures about an index that is still being built. */
int search_index_enter_as_it_is(struct worker *thread, struct search_index *index,
                                struct meter *meter) TORC_MUST_USE;
void search_index_leave(struct search_index *index);

#endif
