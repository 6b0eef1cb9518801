/*
 * Commands on keys whatever they hold: existence, type, deletion, names.
 */
#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/store/item/item.h"

#include <assert.h>

/* DEL and UNLINK. Either way, big values are freed later: see store/keys/remains.h. */
void del_command(struct call *call)
{
    int64_t deleted = 0;
    for (size_t i = 1; i < call->argc; i++) {
        struct bytes key = call->argv[i];
        uint64_t hash = key_argument_hash(call, i, 1);
        if (call_find(call, key, hash) != NULL) {
            bool found = keyspace_delete(call->keys, key, hash);
            assert(found);
            deleted++;
            call_effect_delete(call, key);
        }
    }
    reply_integer(call->reply, deleted);
}

void exists_command(struct call *call)
{
    int64_t count = 0;
    for (size_t i = 1; i < call->argc; i++) {
        count += find_unnoticed(call, call->argv[i], key_argument_hash(call, i, 1)) != NULL;
    }
    reply_integer(call->reply, count);
}

void touch_command(struct call *call)
{
    int64_t count = 0;
    for (size_t i = 1; i < call->argc; i++) {
        struct object *object = find_unnoticed(call, call->argv[i], key_argument_hash(call, i, 1));
        if (object != NULL) {
            keyspace_touch(call->keys, object); /* also for a connection with NO-TOUCH */
            count++;
        }
    }
    reply_integer(call->reply, count);
}

void type_command(struct call *call)
{
    struct object *object = find_unnoticed(call, call->argv[1], call->hash);
    reply_simple(call->reply, object == NULL ? "none" : object_type_name(object));
}

/* Moves the first key to the second. False: it is deferred, or has replied that there is no memory.
 */
static bool move_key(struct call *call, uint64_t target_hash)
{
    /* A string is stored with its key, so it is copied. */
    const struct object *source = keyspace_find(call->keys, call->argv[1], call->hash);
    if (object_type(source) == OBJECT_STRING &&
        call_defer_copy(call, object_plain_memory(source))) {
        return false;
    }
    if (keyspace_rename(call->keys, call->argv[1], call->hash, call->argv[2], target_hash) !=
        TORC_OK) {
        call_reply_no_memory(call);
        return false;
    }
    keyspace_reset_item(call->keys, call->argv[2], target_hash);
    const struct bytes argv[] = {BYTES_LITERAL("RENAME"), call->argv[1], call->argv[2]};
    call_effect(call, 3, argv);
    return true;
}

void rename_command(struct call *call)
{
    if (call_find(call, call->argv[1], call->hash) == NULL) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    if (bytes_equal(call->argv[1], call->argv[2]) || move_key(call, key_hash(call->argv[2]))) {
        reply_ok(call->reply);
    }
}

void renamenx_command(struct call *call)
{
    if (call_find(call, call->argv[1], call->hash) == NULL) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    uint64_t target_hash = key_hash(call->argv[2]);
    if (bytes_equal(call->argv[1], call->argv[2]) ||
        call_find(call, call->argv[2], target_hash) != NULL) {
        reply_integer(call->reply, 0);
        return;
    }
    if (move_key(call, target_hash)) {
        reply_integer(call->reply, 1);
    }
}
