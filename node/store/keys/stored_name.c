#include "node/store/keys/stored_name.h"

#include "node/store/keys/keyspace.h"

/* The key exists. So if only one name has its tag and its size, that is the key's. */
struct bytes keyspace_stored_long_name(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct segment *segment = table_segment(&keys->table, hash);
    const uint64_t tag = segment_tag(segment, hash);
    const struct object *only = NULL;
    size_t at = segment_home(segment, tag);
    size_t from;
    unsigned match;
    while (segment_next_group(segment, tag, &at, &from, &match)) {
        for (; match != 0; match &= match - 1) {
            const struct object *object =
                segment_object(segment, from + (size_t)__builtin_ctz(match));
            if (object == NULL || object == only || object_key_size(object) != key.size) {
                continue;
            }
            if (only != NULL) {
                return key;
            }
            only = object;
        }
    }
    assert(only != NULL);
    return object_key(only);
}
