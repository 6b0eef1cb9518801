/*
 * A command that changes many members finds its key again for each of them. Comparing a long name
 * each time would multiply the two sizes. So such a loop passes the name that lies in the key's
 * object, which a table recognizes by its address. The functions that change members accept that
 * name, although they may move the object. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_KEYS_STORED_NAME_H
#define TORC_NODE_STORE_KEYS_STORED_NAME_H

#include "node/store/store.h"

#define NAME_SHORT_MAX 255u /* comparing such a name costs less than avoiding it */

struct bytes keyspace_stored_long_name(struct keyspace *keys, struct bytes key, uint64_t hash);

/* The name of a key that must exist, in constant time. Borrowed until the key changes. */
static inline struct bytes keyspace_stored_name(struct keyspace *keys, struct bytes key,
                                                uint64_t hash)
{
    return TORC_LIKELY(key.size <= NAME_SHORT_MAX) ? key
                                                   : keyspace_stored_long_name(keys, key, hash);
}

#endif
