#include "node/core/slots/counted_keys.h"

#include "node/store/keys/databases.h"

void slot_recount(const struct node *node, struct slot *slot, unsigned database)
{
    /* Looking at the keyspace of the incoming store would miss the cache. */
    const unsigned index = slot->copy.index;
    if ((counted_word_read(node, database, index / 64, 0).unknown >> index % 64 & 1) == 0) {
        return;
    }
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), database);
    struct keyspace *incoming = keyspace_find_in(slot->incoming, database);
    if (keys != NULL) {
        keyspace_recount(keys);
    }
    /* The counts of both stores are added up, so keys that are arriving must not be counted. */
    if (incoming != NULL && keyspace_count(incoming) == 0) {
        keyspace_recount(incoming);
    }
}
