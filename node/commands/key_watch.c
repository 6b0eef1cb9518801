#include "node/commands/key_watch.h"

#include "base/codec.h"
#include "node/commands/common.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>

struct absent_key {
    struct bytes key; /* borrowed from the command's arguments */
    bool reported;
};

struct key_watch {
    struct buf missed; /* keys, each preceded by its size */
    struct buf absent; /* of struct absent_key: in order, each key once */
};

/* ---- misses ---- */

void key_event_miss(const struct call *call, struct bytes key)
{
    if (call->events->watch != NULL && (call->events->classes & EVENT_MISS) != 0) {
        write_bytes32(&call->events->watch->missed, key);
    }
}

static void report_misses(const struct call *call)
{
    struct buf *missed = &call->events->watch->missed;
    struct reader reader;
    if (missed->failed) {
        call->events->messages->failed = true;
        return;
    }
    reader_init(&reader, buf_bytes(missed));
    while (reader_left(&reader) > 0) {
        key_event_add(call->events, keyspace_number(call->keys), EVENT_MISS, "keymiss",
                      read_bytes32(&reader, UINT32_MAX));
    }
    buf_reset(missed, SIZE_MAX);
}

/* ---- new keys ---- */

static int compare_keys(const void *a, const void *b)
{
    const struct bytes left = ((const struct absent_key *)a)->key;
    const struct bytes right = ((const struct absent_key *)b)->key;
    return left.size != right.size ? (left.size < right.size ? -1 : 1)
           : left.size == 0        ? 0
                                   : memcmp(left.data, right.data, left.size);
}

static struct absent_key *absent_keys(const struct key_watch *watch, size_t *count)
{
    *count = buf_size(&watch->absent) / sizeof(struct absent_key);
    return (struct absent_key *)(void *)buf_head(&watch->absent);
}

/* Notes which of the command's keys do not exist. Deletes those that have expired, as Redis does
 * even before a plain SET. */
static void find_absent(struct call *call, struct key_watch *watch)
{
    const struct command *command = call->command;
    const size_t first = (size_t)command->first_key;
    const size_t end = command_keys_end(command, call->argv, call->argc);
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        if (call_find(call, call->argv[i], key_argument_hash(call, i, first)) == NULL) {
            buf_append(&watch->absent, &(struct absent_key){.key = call->argv[i]},
                       sizeof(struct absent_key));
        }
    }
    call->events->messages->failed = call->events->messages->failed || watch->absent.failed;
    size_t count, kept = 1;
    struct absent_key *keys = absent_keys(watch, &count);
    if (count > 1) {
        qsort(keys, count, sizeof(*keys), compare_keys);
        for (size_t i = 1; i < count; i++) {
            if (compare_keys(&keys[i], &keys[kept - 1]) != 0) {
                keys[kept++] = keys[i];
            }
        }
        watch->absent.end = watch->absent.start + kept * sizeof(*keys);
    }
}

void key_watch_catch_up(const struct call *call, struct bytes key)
{
    size_t count;
    struct absent_key *keys = absent_keys(call->events->watch, &count);
    struct absent_key *found = count == 0 ? NULL
                                          : bsearch(&(struct absent_key){.key = key}, keys, count,
                                                    sizeof(*keys), compare_keys);
    report_misses(call);
    if (found != NULL && !found->reported &&
        keyspace_find(call->keys, key, key_hash(key)) != NULL) {
        found->reported = true;
        key_event_add(call->events, keyspace_number(call->keys), EVENT_NEW, "new", key);
    }
}

/* ---- calling ---- */

void key_watch_call(struct call *call, void (*run)(struct call *call))
{
    const struct command *command = call->command;
    const struct key_events *outer = call->events;
    /* Scripts and batches are not watched: each command within them is. */
    if (command->first_key == 0 || (command->flags & COMMAND_BATCH) != 0) {
        run(call);
        return;
    }
    struct key_watch watch = {0};
    struct key_events events = *outer;
    events.watch = &watch;
    call->events = &events;
    if ((events.classes & EVENT_NEW) != 0 && (command->flags & COMMAND_WRITE) != 0 &&
        !key_event_is_always_new(call)) {
        find_absent(call, &watch);
    }
    run(call);
    call->events = &events; /* the handler may have turned events off */
    if (!call_is_deferred(call)) {
        report_misses(call);
    }
    call->events = outer;
    buf_deinit(&watch.missed);
    buf_deinit(&watch.absent);
}
