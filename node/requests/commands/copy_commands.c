/* COPY and MOVE: a key goes to another key or to another database of its slot. */
#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/requests/commands/copy_options.h"
#include "node/requests/commands/database.h"
#include "node/store/item/item.h"
#include "node/store/keys/databases.h"

static const char same_place[] = "ERR source and destination objects are the same";

bool copy_options_read(struct call *call, unsigned database, struct copy_options *out)
{
    *out = (struct copy_options){.database = database};
    for (size_t i = 3; i < call->argc; i++) {
        if (call_argument_is(call, i, "replace")) {
            out->replace = true;
        } else if (call_argument_is(call, i, "db") && i + 1 < call->argc) {
            i++;
            if (!database_read(call, i,
                               "ERR Copying to another database is not allowed in cluster mode",
                               &out->database)) {
                return false;
            }
        } else {
            call_reply_syntax_error(call);
            return false;
        }
    }
    return true;
}

void copy_command(struct call *call)
{
    struct copy_options options;
    struct keyspace *here = call->keys;
    if (!copy_options_read(call, keyspace_number(here), &options)) {
        return;
    }
    const struct bytes source = call->argv[1];
    const struct bytes target = call->argv[2];
    const uint64_t target_hash = key_hash(target);
    if (options.database == keyspace_number(here) && bytes_equal(source, target)) {
        reply_error(call->reply, "%s", same_place);
        return;
    }
    const struct object *copied = find_unnoticed(call, source, call->hash);
    if (copied == NULL) {
        reply_integer(call->reply, 0);
        return;
    }
    if (!database_enter(call, options.database)) {
        return;
    }
    struct keyspace *there = call->keys;
    const bool is_taken = call_find(call, target, target_hash) != NULL;
    call->keys = here;
    if (is_taken && !options.replace) {
        reply_integer(call->reply, 0);
        return;
    }
    if (call_defer_copy(call, object_plain_memory(copied))) {
        return;
    }
    if (keyspace_copy(here, source, call->hash, there, target, target_hash) != TORC_OK) {
        call_reply_no_memory(call);
        return;
    }
    keyspace_reset_item(there, target, target_hash);
    keyspace_touch(there, keyspace_find(there, target, target_hash));
    call_effect_verbatim(call);
    reply_integer(call->reply, 1);
}

void move_command(struct call *call)
{
    static const char refusal[] = "ERR MOVE is not allowed in cluster mode";
    const struct bytes key = call->argv[1];
    struct keyspace *here = call->keys;
    unsigned database;
    if (database_is_only(call)) {
        reply_error(call->reply, "%s", refusal);
        return;
    }
    if (!database_read(call, 2, refusal, &database)) {
        return;
    }
    if (database == keyspace_number(here)) {
        reply_error(call->reply, "%s", same_place);
        return;
    }
    if (call_find(call, key, call->hash) == NULL) {
        reply_integer(call->reply, 0);
        return;
    }
    if (!database_enter(call, database)) {
        return;
    }
    struct keyspace *there = call->keys;
    const bool is_taken = call_find(call, key, call->hash) != NULL;
    call->keys = here;
    if (is_taken) {
        reply_integer(call->reply, 0);
    } else if (keyspace_move(here, key, call->hash, there) != TORC_OK) {
        call_reply_no_memory(call);
    } else {
        keyspace_reset_item(there, key, call->hash);
        call_effect_verbatim(call);
        reply_integer(call->reply, 1);
    }
}
