#include "tests/sim/cluster_streams.h"

#include "base/error.h"
#include "node/store/types/stream/stream.h"

#include <stdlib.h>

#define ENTRIES 9 /* that a stream keeps, in a few small blocks */

bool sim_is_stream(struct bytes key)
{
    return key_hash(key) / 8 % 2 == 0;
}

int sim_stream_set(struct keyspace *keys, struct bytes key, struct bytes value,
                   uint64_t expire_at_ms)
{
    const uint64_t hash = key_hash(key);
    const struct bytes pairs[] = {BYTES_LITERAL("value"), value};
    const struct object *before = keyspace_find(keys, key, hash);
    struct object *object;
    struct stream_id id = {1, 0};
    if (before != NULL) {
        id.ms += object_stream(before)->last_id.ms;
    }
    int result = keyspace_stream_add(keys, key, hash, id, pairs, 1, &object);
    if (result != TORC_OK) {
        return result;
    }
    /* By id, as XADD tells it: a copy that is being filled may lack some. */
    const struct stream_id first = {id.ms > ENTRIES ? id.ms - ENTRIES : 0, 0};
    keyspace_stream_trim(keys, key, hash, stream_count_before(object_stream(object), first));
    return keyspace_set_expiry(keys, key, hash, expire_at_ms);
}

struct bytes sim_text(const struct object *object, char scratch[OBJECT_SCRATCH_SIZE])
{
    static struct stream_entry entry; /* the simulator has one thread */
    struct stream_cursor cursor;
    struct bytes field, value;
    if (object_type(object) != OBJECT_STREAM) {
        return object_string(object, scratch);
    }
    stream_cursor_init(&cursor, object_stream(object), STREAM_ID_MAX, true);
    if (!stream_next(&cursor, &entry)) {
        abort();
    }
    stream_entry_next(&entry, &field, &value);
    return value;
}
