/*
 * The commands that the mover (mover.h) sends to a slot. Each begins with a key that routes it to
 * the slot, and with the version of the groups, so that a delayed command changes nothing.
 *
 *      torc.group.find KEY VERSION CURSOR      next cursor, database, and the keys; while they
 *                                              are copied, with their expiry times and values
 *      torc.group.put  KEY VERSION key expiry dump ...
 *      torc.group.drop KEY VERSION key ...
 *
 * While the groups gather, `find` gives the strays as if they were copied, and `put` replaces no
 * key.
 *
 * No client has changed these keys, so the commands raise no keyspace events.
 */
#include "node/commands/handlers.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/worker.h"
#include "node/requests/execute/inner_command.h"
#include "node/resp/number.h"
#include "node/resp/request_text.h"
#include "node/store/keys/databases.h"
#include "ring/view/key_groups_sweep.h"

#define FIRST 3                  /* argument after the version */
#define FIND_BYTES (128u * 1024) /* of the keys that are looked at; the last one may exceed it */

/* The present groups, if they have the version that the command names. Otherwise NULL, after an
 * error reply. */
static const struct key_groups *groups_of(struct call *call)
{
    const struct key_groups *groups = node_groups(call->worker->node);
    uint64_t version = 0;
    if (!parse_uint64(call->argv[2], &version) || version != key_groups_version(groups) ||
        (key_groups_step(groups) != GROUPS_COPY && key_groups_step(groups) != GROUPS_CLEAN &&
         !key_groups_are_gathering(groups))) {
        reply_error(call->reply, "TRYAGAIN this node has another version of the key groups");
        return NULL;
    }
    call->events = NULL;
    return groups;
}

struct search {
    const struct key_groups *groups;
    struct call *call;
    struct keyspace *keys;
    struct reply_writer *writer; /* NULL = only count the keys */
    size_t count, bytes;
    bool sweeps;
};

static void write_value(struct search *search, const struct object *object)
{
    char text[NUMBER_INT64_SIZE];
    struct buf dump = {0};
    const uint64_t expire_at_ms = keyspace_expire_at_ms(search->keys, object);
    reply_bulk(search->writer, (struct bytes){text, format_uint64(text, expire_at_ms)});
    object_dump(object, &dump);
    if (dump.failed) {
        search->writer->out->failed = true;
    } else {
        reply_bulk_consuming(search->writer, buf_bytes(&dump));
    }
    buf_deinit(&dump);
}

static void visit(void *context, const struct object *object)
{
    struct search *search = context;
    const struct key_groups *groups = search->groups;
    const struct bytes key = object_key(object);
    const bool copies = groups->step != GROUPS_CLEAN;
    if (!(search->sweeps || key_groups_move_key(groups, key)) ||
        (groups->step == GROUPS_COPY ? key_groups_next_slot(groups, key)
                                     : key_groups_slot(groups, key)) == search->call->copy->index) {
        return;
    }
    if (search->writer == NULL) {
        search->count += copies ? 3 : 1;
        search->bytes += copies ? object_text_memory(object) : key.size;
        (void)(copies && call_lacks_value(search->call, object));
        return;
    }
    reply_bulk(search->writer, key);
    if (copies) {
        write_value(search, object);
    }
}

/* The first keyspace with keys, from the cursor on. */
static struct keyspace *filled_at(struct keyspace *all, uint64_t cursor, uint64_t *place)
{
    struct keyspace *keys = databases_at(all, cursor, place);
    while (keys != NULL && keyspace_count(keys) == 0) {
        keys = keyspace_next(keys);
        *place = 0;
    }
    return keys;
}

void torc_group_find_command(struct call *call)
{
    if (call->must_wait != NULL) { /* a transaction has the slot, and may change these keys */
        *call->must_wait = true;
        return;
    }
    int64_t cursor = 0;
    struct search search = {.groups = groups_of(call), .call = call};
    if (search.groups == NULL || !call_argument_int64(call, FIRST, &cursor)) {
        return;
    }
    if (cursor == 0 && search.groups->step == GROUPS_COPY) {
        listeners_frozen(call->worker->node, &call->worker->node->slots[call->copy->index],
                         search.groups);
    }
    uint64_t place = 0;
    struct keyspace *keys = filled_at(call->keys, (uint64_t)cursor, &place);
    search.keys = keys;
    search.sweeps = key_groups_are_swept(search.groups);
    const uint64_t next =
        keys == NULL ? 0 : keyspace_scan_bytes(keys, place, FIND_BYTES, visit, &search);
    if (call_is_deferred(call) || call_defer_copy(call, search.bytes)) {
        return;
    }
    reply_array(call->reply, 2 + search.count);
    reply_integer(call->reply, keys == NULL ? 0 : (int64_t)databases_cursor(keys, next));
    reply_integer(call->reply, keys == NULL ? 0 : keyspace_number(keys));
    if (search.count > 0) {
        search.writer = call->reply;
        (void)keyspace_scan_bytes(keys, place, FIND_BYTES, visit, &search);
    }
}

/* Executes the command words[0] once for each `step` arguments of the call, which become words[1]
 * and the following words. With `only_absent`, it skips the keys that the slot has. */
static void run_for_each(struct call *call, struct bytes *words, size_t count, size_t step,
                         bool only_absent)
{
    const struct command *command = command_find(call->worker->node->commands, words[0]);
    struct buf reply = {0};
    struct reply_writer writer = {.out = &reply, .protocol = 2};
    call->may_consume = false;
    call->is_uncharged = true;
    for (size_t at = FIRST; at + step <= call->argc && writer.errors == 0; at += step) {
        if (only_absent &&
            keyspace_find(call->keys, call->argv[at], key_hash(call->argv[at])) != NULL) {
            continue;
        }
        for (size_t i = 0; i < step; i++) {
            words[1 + i] = call->argv[at + i];
        }
        buf_reset(&reply, SIZE_MAX);
        inner_command_run(call, command, words, count, &writer, false);
    }
    if (writer.errors > 0 && !reply.failed) {
        buf_append(call->reply->out, buf_head(&reply), buf_size(&reply));
    } else if (reply.failed || call_is_deferred(call)) {
        call->outcome =
            CALL_REPLIED; /* the inner command found no memory, and is not tried again */
        call_reply_no_memory(call);
    } else {
        reply_ok(call->reply);
    }
    buf_deinit(&reply);
}

void torc_group_put_command(struct call *call)
{
    struct bytes words[] = {BYTES_LITERAL("restore"), [4] = BYTES_LITERAL("replace"),
                            BYTES_LITERAL("absttl")};
    const struct key_groups *groups = groups_of(call);
    if (groups != NULL && !call_defer_bytes(call, arguments_size(call->argv, call->argc))) {
        run_for_each(call, words, sizeof(words) / sizeof(*words), 3,
                     key_groups_are_gathering(groups));
    }
}

void torc_group_drop_command(struct call *call)
{
    struct bytes words[2] = {BYTES_LITERAL("unlink")};
    if (groups_of(call) != NULL) {
        run_for_each(call, words, 2, 1, false);
    }
}
