#include "node/core/named_values.h"

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/key_access.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/list/list.h"
#include "node/store/types/set/set.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/zset/zset.h"

#include <stdlib.h>

#define CAPACITY_MIN 16
#define MEMBER_BYTES                                                                               \
    256                 /* besides its bytes: in Lua, in a table of results, and in an undo log    \
                         */
#define ENTRY_MEMBERS 4 /* a stream's entry is two tables, an id and some fields */

void named_values_deinit(struct named_values *values)
{
    free(values->hashes);
    *values = (struct named_values){0};
}

static uint64_t *place_of(const struct named_values *values, uint64_t hash)
{
    size_t at = (size_t)(hash >> 1) & (values->capacity - 1);
    while (values->hashes[at] != 0 && values->hashes[at] != hash) {
        at = (at + 1) & (values->capacity - 1);
    }
    return &values->hashes[at];
}

static bool grow(struct named_values *values)
{
    struct named_values larger = *values;
    larger.capacity = values->capacity == 0 ? CAPACITY_MIN : 2 * values->capacity;
    larger.hashes = calloc(larger.capacity, sizeof(*larger.hashes));
    if (larger.hashes == NULL) {
        return false;
    }
    for (size_t i = 0; i < values->capacity; i++) {
        if (values->hashes[i] != 0) {
            *place_of(&larger, values->hashes[i]) = values->hashes[i];
        }
    }
    free(values->hashes);
    *values = larger;
    return true;
}

/* False if the hash was there already, or if there is no memory. */
static bool insert(struct named_values *values, uint64_t hash)
{
    if (2 * values->count >= values->capacity && !grow(values)) {
        return false;
    }
    uint64_t *place = place_of(values, hash | 1);
    const bool is_new = *place == 0;
    *place = hash | 1;
    values->count += is_new;
    return is_new;
}

static uint64_t member_count(const struct object *object)
{
    switch (object_type(object)) {
    case OBJECT_LIST: return list_count(object);
    case OBJECT_HASH: return hash_count(object);
    case OBJECT_SET: return set_count(object);
    case OBJECT_ZSET: return zset_count(object);
    case OBJECT_STREAM: return ENTRY_MEMBERS * object_stream(object)->count;
    default: return 0;
    }
}

static struct named_weight visit(struct named_values *values, const struct call *call, bool weighs)
{
    const struct command *command = call->command;
    struct named_weight sum = {0};
    if (call->keys == NULL || command->first_key <= 0 || (command->flags & COMMAND_BATCH) != 0) {
        return sum; /* the commands inside a script or transaction name their own keys */
    }
    const size_t end = command_keys_end(command, call->argv, call->argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        const uint64_t hash = key_hash(call->argv[i]);
        const struct object *object = keyspace_find(call->keys, call->argv[i], hash);
        const int64_t weight = object == NULL || !weighs
                                   ? 0
                                   : (int64_t)(VALUE_COPIES * object_weight(object) +
                                               MEMBER_BYTES * (1 + member_count(object)));
        values->weight += object != NULL && insert(values, hash) ? weight : 0;
        sum.all += weight;
        sum.sources += key_access_may_write(command, i) ? 0 : weight;
    }
    return sum;
}

struct named_weight named_values_add(struct named_values *values, const struct call *call)
{
    return visit(values, call, true);
}

void named_values_exclude(struct named_values *values, const struct call *call)
{
    (void)visit(values, call, false);
}
