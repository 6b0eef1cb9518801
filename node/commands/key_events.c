#include "node/commands/key_events.h"

#include "node/commands/call.h"
#include "node/commands/categories.h"
#include "node/commands/command.h"
#include "node/commands/held_messages.h"
#include "node/commands/key_watch.h"
#include "node/store/keys/databases.h"

#include <string.h>

/* ---- messages ---- */

static void publish(const struct key_events *events, unsigned database, const char *kind,
                    struct bytes about, struct bytes payload)
{
    struct buf channel = {0};
    buf_append_format(&channel, "__%s@%u__:", kind, database);
    buf_append(&channel, about.data, about.size);
    const struct message message = {
        .kind = LISTEN_CHANNEL, .channel = buf_bytes(&channel), .payload = payload};
    events->messages->failed = events->messages->failed || channel.failed;
    message_write(events->messages, &message);
    buf_deinit(&channel);
}

void key_event_add(const struct key_events *events, unsigned database, enum event_class class,
                   const char *event, struct bytes key)
{
    if ((events->classes & (uint32_t) class) == 0) {
        return;
    }
    if ((events->classes & EVENT_ON_KEYSPACE) != 0) {
        publish(events, database, "keyspace", key, bytes_of(event));
    }
    if ((events->classes & EVENT_ON_KEYEVENT) != 0) {
        publish(events, database, "keyevent", bytes_of(event), key);
    }
}

/* ---- commands ---- */

static enum event_class class_of(const struct command *command)
{
    const enum event_class class = command_groups[command->group].events;
    const bool is_sort = class == EVENT_GENERIC && (command->categories & ACL_LIST) != 0;
    return is_sort ? EVENT_LIST : class;
}

void key_event_of(const struct call *call, enum event_class class, const char *event,
                  struct bytes key)
{
    if (call->events->watch != NULL && class != EVENT_EXPIRED) {
        key_watch_catch_up(call, key);
    }
    key_event_add(call->events, keyspace_number(call->keys), class, event, key);
}

bool key_event_is_always_new(const struct call *call)
{
    const struct command *origin = call->events->origin;
    return class_of(origin != NULL ? origin : call->command) == EVENT_GENERIC;
}

static void add_new(const struct call *call, unsigned database, struct bytes key)
{
    key_event_add(call->events, database, EVENT_NEW, "new", key);
}

/* A container that has lost its last element is deleted. */
static void add_if_gone(const struct call *call, struct bytes key)
{
    if (keyspace_find(call->keys, key, key_hash(key)) == NULL) {
        key_event_of(call, EVENT_GENERIC, "del", key);
    }
}

static bool is(struct bytes word, const char *lower)
{
    return bytes_equal_nocase(word, lower);
}

/* True if one of the command's arguments behind the first `skipped` is that word. */
static bool has_word(const struct call *call, size_t skipped, const char *lower)
{
    size_t i = skipped;
    while (i < call->argc && !is(call->argv[i], lower)) {
        i++;
    }
    return i < call->argc;
}

static const char *event_of(const struct call *call, const struct bytes *effect)
{
    if (call->command->group == GROUP_LIST && (is(effect[0], "lpop") || is(effect[0], "rpop"))) {
        return is(effect[0], "lpop") ? "lpop" : "rpop";
    }
    if (is(effect[0], "hdel") || is(effect[0], "hpersist")) {
        return is(effect[0], "hdel") ? "hdel" : "hpersist";
    }
    if (is(effect[0], "hpexpireat")) {
        return "hexpire";
    }
    if (strcmp(call->command->name, "zadd") == 0 && has_word(call, 2, "incr")) {
        return "zincr";
    }
    return call->command->event;
}

/* Commands with two keys, of which each has an event of its own. True if it is one. */
static bool add_moved(const struct call *call, size_t argc, const struct bytes *argv)
{
    const unsigned database = keyspace_number(call->keys);
    if (is(argv[0], "rename")) {
        add_new(call, database, argv[2]);
        key_event_of(call, EVENT_GENERIC, "rename_from", argv[1]);
        key_event_of(call, EVENT_GENERIC, "rename_to", argv[2]);
    } else if (is(argv[0], "copy")) {
        const unsigned target = effect_target_database(database, argc, argv);
        add_new(call, target, argv[2]);
        key_event_add(call->events, target, EVENT_GENERIC, "copy_to", argv[2]);
    } else if (is(argv[0], "move")) {
        const unsigned target = effect_target_database(database, argc, argv);
        add_new(call, target, argv[1]);
        key_event_of(call, EVENT_GENERIC, "move_from", argv[1]);
        key_event_add(call->events, target, EVENT_GENERIC, "move_to", argv[1]);
    } else if (is(argv[0], "smove")) {
        key_event_of(call, EVENT_SET, "srem", argv[1]);
        add_if_gone(call, argv[1]);
        key_event_of(call, EVENT_SET, "sadd", argv[2]);
    } else if (is(argv[0], "lmove") || is(argv[0], "rpoplpush")) {
        const bool has_ends = argc > 4;
        key_event_of(call, EVENT_LIST, has_ends && is(argv[4], "right") ? "rpush" : "lpush",
                     argv[2]);
        key_event_of(call, EVENT_LIST, has_ends && is(argv[3], "left") ? "lpop" : "rpop", argv[1]);
        add_if_gone(call, argv[1]);
    } else {
        return false;
    }
    return true;
}

/* Effects that mean the same whatever the command was. True if it is one. */
static bool add_common(const struct call *call, size_t argc, const struct bytes *argv)
{
    if (is(argv[0], "del")) {
        if (strcmp(call->command->name, "spop") == 0) {
            key_event_of(call, EVENT_SET, "spop", argv[1]);
        }
        key_event_of(call, EVENT_GENERIC, "del", argv[1]);
    } else if (is(argv[0], "mset") || is(argv[0], "msetnx")) {
        for (size_t i = 1; i < argc; i += 2) {
            key_event_of(call, EVENT_STRING, "set", argv[i]);
        }
    } else if (is(argv[0], "pexpireat") || is(argv[0], "persist")) {
        key_event_of(call, EVENT_GENERIC, is(argv[0], "persist") ? "persist" : "expire", argv[1]);
    } else {
        return add_moved(call, argc, argv);
    }
    return true;
}

/* A command over several slots writes each key back with RESTORE or DEL. Adds the event of the
 * original command for such an effect. */
static void add_written_back(const struct call *call, const struct bytes *argv)
{
    const struct command *origin = call->events->origin;
    if (is(argv[0], "del")) {
        const bool renames = strncmp(origin->name, "rename", strlen("rename")) == 0;
        key_event_of(call, EVENT_GENERIC, renames ? "rename_from" : "del", argv[1]);
    } else if (origin->event[0] != '\0') {
        key_event_of(call, class_of(origin), origin->event, argv[1]);
    }
}

void key_event_effect(const struct call *call, size_t argc, const struct bytes *argv)
{
    if (is(argv[0], "restore") && key_event_is_always_new(call)) {
        add_new(call, keyspace_number(call->keys), argv[1]);
    }
    if (call->events->origin != NULL) {
        add_written_back(call, argv);
        return;
    }
    const struct command *command = call->command;
    const char *event = event_of(call, argv);
    if (event[0] == '\0' || add_common(call, argc, argv)) {
        return;
    }
    const struct bytes key =
        argv[command->first_key == 2 && (is(argv[0], "xgroup") || is(argv[0], "bitop")) ? 2 : 1];
    key_event_of(call, class_of(command), event, key);
    if (is(argv[0], "set") && argc > 3 && is(argv[3], "pxat") && !has_word(call, 3, "keepttl")) {
        key_event_of(call, EVENT_GENERIC, "expire", key);
    }
    if (is(argv[0], "hsetex") && is(argv[2], "pxat")) {
        key_event_of(call, EVENT_HASH, "hexpire", key);
    }
    if (command->group != GROUP_STRING && command->group != GROUP_GENERIC) {
        add_if_gone(call, key);
    }
}
