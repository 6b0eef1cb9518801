#include "node/admin/command_syntax.h"
#include "node/admin/routing_hints.h"
#include "node/commands/call.h"

#include "node/commands/categories.h"
#include "node/commands/common.h"
#include "node/commands/describe/command_info.h"
#include "node/commands/describe/modules.h"
#include "node/commands/handlers.h"
#include "node/commands/key_access.h"
#include "node/core/node.h"
#include "node/resp/number.h"

#include <string.h>

static const struct command_table *table_of(const struct call *call)
{
    return worker_node(call->worker)->commands;
}

/* Commands between nodes are not shown, and a sentinel shows only its own. */
static bool is_hidden(const struct call *call, const struct command *command)
{
    return (command->flags & COMMAND_INTERNAL) != 0 ||
           (call->session != NULL && call->session->is_sentinel &&
            command->sentinel == SENTINEL_LACKS);
}

/* NULL if the command is unknown or hidden. */
static const struct command *find_shown(const struct call *call, struct bytes name)
{
    const struct command *command = command_find_public(table_of(call), name);
    return command == NULL || is_hidden(call, command) ? NULL : command;
}

static size_t count_shown(const struct call *call)
{
    const struct command_table *table = table_of(call);
    size_t count = 0;
    for (size_t i = 0; i < command_table_count(table); i++) {
        count += is_hidden(call, command_table_at(table, i)) ? 0 : 1;
    }
    return count;
}

static void reply_categories(struct reply_writer *reply, unsigned categories)
{
    reply_set(reply, (size_t)__builtin_popcount(categories));
    for (unsigned i = 0; i < CATEGORY_COUNT; i++) {
        if ((categories >> i & 1) != 0) {
            char name[32] = "@";
            strncat(name, category_name(i), sizeof(name) - 2);
            reply_simple(reply, name);
        }
    }
}

static const struct {
    enum key_access flag;
    const char *name;
} access_names[] = {
    {KEY_READ_ONLY, "RO"},    {KEY_READ_WRITE, "RW"}, {KEY_OVERWRITE, "OW"},
    {KEY_REMOVE, "RM"},       {KEY_ACCESS, "access"}, {KEY_UPDATE, "update"},
    {KEY_INSERT, "insert"},   {KEY_DELETE, "delete"}, {KEY_VARIABLE, "variable_flags"},
    {KEY_NOT_KEY, "not_key"},
};

static void reply_key_access(struct reply_writer *reply, unsigned access)
{
    reply_set(reply, (size_t)__builtin_popcount(access));
    for (size_t i = 0; i < sizeof(access_names) / sizeof(access_names[0]); i++) {
        if ((access & access_names[i].flag) != 0) {
            reply_simple(reply, access_names[i].name);
        }
    }
}

/* Begins one part of a key specification; `count` numbers with names follow. */
static void reply_search(struct reply_writer *reply, const char *what, const char *type,
                         size_t count)
{
    reply_bulk_text(reply, what);
    reply_map(reply, 2);
    reply_bulk_text(reply, "type");
    reply_bulk_text(reply, type);
    reply_bulk_text(reply, "spec");
    reply_map(reply, count);
}

static void reply_named_integer(struct reply_writer *reply, const char *name, int64_t value)
{
    reply_bulk_text(reply, name);
    reply_integer(reply, value);
}

/* The flags of the keys, and the argument where the search for them begins. */
static void reply_key_search(struct reply_writer *reply, unsigned access, int index)
{
    reply_map(reply, 3);
    reply_bulk_text(reply, "flags");
    reply_key_access(reply, access);
    reply_search(reply, "begin_search", "index", 1);
    reply_named_integer(reply, "index", index);
}

/* The keys from the command's first on, but so many `skipped`; `last` counts from there, or from
 * the end. */
static void reply_key_range(struct reply_writer *reply, const struct command *command,
                            unsigned access, int skipped, int last)
{
    reply_key_search(reply, access, command->first_key + skipped);
    reply_search(reply, "find_keys", "range", 3);
    reply_named_integer(reply, "lastkey", last);
    reply_named_integer(reply, "keystep", command->key_step);
    reply_named_integer(reply, "limit", 0);
}

static void reply_counted_keys(struct reply_writer *reply, const struct command *command, int index)
{
    reply_key_search(reply, command->access_rest, index);
    reply_search(reply, "find_keys", "keynum", 3);
    reply_named_integer(reply, "keynumidx", 0);
    reply_named_integer(reply, "firstkey", 1);
    reply_named_integer(reply, "keystep", command->key_step);
}

/* The key after a word, or after STREAMS the first half of what follows. */
static void reply_keys_after(struct reply_writer *reply, const struct command *command,
                             const char *word, int from)
{
    const bool streams = (command->flags & COMMAND_KEY_STREAMS) != 0;
    reply_map(reply, 3);
    reply_bulk_text(reply, "flags");
    reply_key_access(reply, command->access_rest);
    reply_search(reply, "begin_search", "keyword", 2);
    reply_bulk_text(reply, "keyword");
    reply_bulk_text(reply, word);
    reply_named_integer(reply, "startfrom", from);
    reply_search(reply, "find_keys", "range", 3);
    reply_named_integer(reply, "lastkey", streams ? -1 : 0);
    reply_named_integer(reply, "keystep", 1);
    reply_named_integer(reply, "limit", streams ? 2 : 0);
}

static void reply_unknown_keys(struct reply_writer *reply, unsigned access)
{
    reply_map(reply, 3);
    reply_bulk_text(reply, "flags");
    reply_key_access(reply, access);
    reply_search(reply, "begin_search", "unknown", 0);
    reply_search(reply, "find_keys", "unknown", 0);
}

static void reply_keys_of_options(struct reply_writer *reply, const struct command *command)
{
    const bool stores = (command->flags & COMMAND_KEY_STORE) != 0;
    reply_set(reply, stores ? 3 : 2);
    reply_key_range(reply, command, command->access, 0, 0);
    if ((command->flags & COMMAND_KEY_PATTERNS) == 0) {
        reply_keys_after(reply, command, "STORE", -command->arity);
        reply_keys_after(reply, command, "STOREDIST", -command->arity);
        return;
    }
    reply_unknown_keys(reply, command->access);
    if (stores) {
        reply_unknown_keys(reply, command->access_rest); /* a pattern may be the word STORE */
    }
}

static void reply_key_specifications(struct reply_writer *reply, const struct command *command)
{
    if ((command->flags & COMMAND_KEY_STREAMS) != 0) {
        reply_set(reply, 1);
        reply_keys_after(reply, command, "STREAMS", (command->flags & COMMAND_WRITE) != 0 ? 4 : 1);
        return;
    }
    if ((command->flags & COMMAND_KEY_OPTIONS) != 0) {
        reply_keys_of_options(reply, command);
        return;
    }
    if (command->first_key == 0) {
        reply_set(reply, 0);
        return;
    }
    const int last =
        command->last_key >= 0 ? command->last_key - command->first_key : command->last_key;
    const unsigned access = command->access;
    const unsigned rest = command->access_rest;
    if ((command->flags & COMMAND_KEY_TARGET) != 0) {
        reply_set(reply, 2);
        reply_key_range(reply, command, access, 0, 0);
        reply_counted_keys(reply, command, command->first_key + 1);
    } else if ((command->flags & COMMAND_KEY_COUNT) != 0) {
        reply_set(reply, 1);
        reply_counted_keys(reply, command, command->first_key - 1);
    } else if (access != rest) {
        reply_set(reply, 2);
        reply_key_range(reply, command, access, 0, 0);
        reply_key_range(reply, command, rest, 1, last > 0 ? last - 1 : last);
    } else {
        reply_set(reply, 1);
        reply_key_range(reply, command, access, 0, last);
    }
}

/* One element of the reply of COMMAND. */
static void reply_command(struct reply_writer *reply, const struct command *row)
{
    const struct command shown = command_as_routed(row);
    const struct command *command = &shown;
    size_t subcommands = command_subcommand_count(command);
    /* As in Redis: if an argument gives the number of keys, these three numbers cannot describe
     * them. */
    bool target = (command->flags & COMMAND_KEY_TARGET) != 0;
    bool told = (command->flags & COMMAND_KEY_COUNT) == 0 || target;
    reply_array(reply, 10);
    reply_bulk_text(reply, command->name);
    reply_integer(reply, command->arity);
    command_reply_flags(reply, command);
    reply_integer(reply, told ? command->first_key : 0);
    reply_integer(reply, target ? command->first_key : told ? command->last_key : 0);
    reply_integer(reply, told ? command->key_step : 0);
    reply_categories(reply, command->categories);
    command_reply_tips(reply, command);
    reply_key_specifications(reply, command);
    reply_array(reply, subcommands);
    for (size_t i = 0; i < subcommands; i++) {
        reply_command(reply, &command->subcommands[i]);
    }
}

#define REPLY_MIB_MAX 2u /* several times the whole table */

/* Counts the reply from `savepoint` on. False: the meter has stopped the call. */
static bool spend_reply(struct call *call, size_t savepoint)
{
    return meter_spend(call_meter(call), (reply_savepoint(call) - savepoint) / METER_STEP_BYTES);
}

/* A short name asks for kilobytes, and may be repeated. False: the reply is an error instead. */
static bool reply_size_ok(struct call *call, size_t start)
{
    if (reply_savepoint(call) - start <= REPLY_MIB_MAX << 20) {
        return true;
    }
    reply_undo(call, start);
    reply_error(call->reply, "ERR the reply would exceed %u MiB; name each command once",
                REPLY_MIB_MAX);
    return false;
}

void command_command(struct call *call)
{
    const struct command_table *table = table_of(call);
    const size_t savepoint = reply_savepoint(call);
    reply_array(call->reply, count_shown(call));
    for (size_t i = 0; i < command_table_count(table); i++) {
        if (!is_hidden(call, command_table_at(table, i))) {
            reply_command(call->reply, command_table_at(table, i));
        }
    }
    (void)spend_reply(call, savepoint);
}

void command_count_command(struct call *call)
{
    reply_integer(call->reply, (int64_t)count_shown(call));
}

void command_info_command(struct call *call)
{
    if (call->argc == 2) {
        command_command(call);
        return;
    }
    const size_t start = reply_savepoint(call);
    reply_array(call->reply, call->argc - 2);
    for (size_t i = 2; i < call->argc; i++) {
        const struct command *command = find_shown(call, call->argv[i]);
        const size_t savepoint = reply_savepoint(call);
        command == NULL ? reply_null_array(call->reply) : reply_command(call->reply, command);
        if (!spend_reply(call, savepoint) || !reply_size_ok(call, start)) {
            return;
        }
    }
}

/* A command's name and its documentation: two elements of a map. */
static void reply_docs(struct reply_writer *reply, const struct command *command)
{
    size_t subcommands = command_subcommand_count(command);
    reply_bulk_text(reply, command->name);
    reply_map(reply, (size_t)4 + (command->syntax != NULL) + (subcommands > 0));
    reply_bulk_text(reply, "summary");
    reply_bulk_text(reply, command->summary);
    reply_bulk_text(reply, "since");
    reply_bulk_text(reply, command->since);
    reply_bulk_text(reply, "group");
    reply_bulk_text(reply, command_groups[command->group].name);
    reply_bulk_text(reply, "complexity");
    reply_bulk_text(reply, command->complexity);
    if (command->syntax != NULL) {
        reply_bulk_text(reply, "arguments");
        command_syntax_reply(reply, command->syntax);
    }
    if (subcommands > 0) {
        reply_bulk_text(reply, "subcommands");
        reply_map(reply, subcommands);
        for (size_t i = 0; i < subcommands; i++) {
            reply_docs(reply, &command->subcommands[i]);
        }
    }
}

void command_docs_command(struct call *call)
{
    const struct command_table *table = table_of(call);
    if (call->argc == 2) {
        const size_t savepoint = reply_savepoint(call);
        reply_map(call->reply, count_shown(call));
        for (size_t i = 0; i < command_table_count(table); i++) {
            if (!is_hidden(call, command_table_at(table, i))) {
                reply_docs(call->reply, command_table_at(table, i));
            }
        }
        (void)spend_reply(call, savepoint);
        return;
    }
    size_t known = 0;
    for (size_t i = 2; i < call->argc; i++) {
        known += find_shown(call, call->argv[i]) != NULL ? 1 : 0;
    }
    const size_t start = reply_savepoint(call);
    reply_map(call->reply, known);
    for (size_t i = 2; i < call->argc; i++) {
        const struct command *command = find_shown(call, call->argv[i]);
        const size_t savepoint = reply_savepoint(call);
        if (command != NULL) {
            reply_docs(call->reply, command);
        }
        if (!spend_reply(call, savepoint) || !reply_size_ok(call, start)) {
            return;
        }
    }
}

enum list_filter { FILTER_NONE, FILTER_MODULE, FILTER_CATEGORY, FILTER_PATTERN };

static bool passes(struct call *call, const struct command *command, enum list_filter filter,
                   struct bytes value)
{
    switch (filter) {
    case FILTER_NONE: return true;
    case FILTER_MODULE: return module_has_command(value, command);
    case FILTER_PATTERN: return any_pattern_matches(call, call->argc - 1, command->name);
    case FILTER_CATEGORY: return (command->categories & category_find(value)) != 0;
    }
    return false;
}

/* Writes the names that pass the filter, and returns how many. */
static size_t list_names(struct call *call, enum list_filter filter, struct bytes value)
{
    const struct command_table *table = table_of(call);
    size_t count = 0;
    for (size_t i = 0; i < command_table_count(table); i++) {
        const struct command *command = command_table_at(table, i);
        if (is_hidden(call, command)) {
            continue;
        }
        size_t subcommands = command_subcommand_count(command);
        for (size_t j = 0; j <= subcommands; j++) {
            const struct command *one = j == 0 ? command : &command->subcommands[j - 1];
            if (passes(call, one, filter, value)) {
                count++;
                reply_bulk_text(call->reply, one->name);
            }
        }
    }
    return count;
}

void command_list_command(struct call *call)
{
    enum list_filter filter = FILTER_NONE;
    struct bytes value = {0};
    if (call->argc == 5 && call_argument_is(call, 2, "filterby")) {
        value = call->argv[4];
        filter = call_argument_is(call, 3, "module")    ? FILTER_MODULE
                 : call_argument_is(call, 3, "aclcat")  ? FILTER_CATEGORY
                 : call_argument_is(call, 3, "pattern") ? FILTER_PATTERN
                                                        : FILTER_NONE;
    }
    if (filter == FILTER_NONE && call->argc != 2) {
        call_reply_syntax_error(call);
        return;
    }
    const size_t savepoint = reply_savepoint(call);
    reply_array_before(call, savepoint, list_names(call, filter, value));
}

/* False if the command has a numkeys argument whose value is impossible. */
static bool key_count_fits(const struct command *command, const struct bytes *argv, size_t argc)
{
    if ((command->flags & COMMAND_KEY_COUNT) == 0) {
        return true;
    }
    const bool has_target = (command->flags & COMMAND_KEY_TARGET) != 0;
    const size_t first = (size_t)command->first_key + (has_target ? 2 : 0);
    int64_t count = 0;
    return first < argc && parse_int64(argv[first - 1], &count) && count > 0 &&
           (uint64_t)count <= (argc - first) / (size_t)command->key_step;
}

/* Finds the command at argument 2, and where its keys end. Otherwise replies with an error. */
static const struct command *read_keyed(struct call *call, size_t *keys_end)
{
    const struct bytes *argv = call->argv + 2;
    size_t argc = call->argc - 2;
    const struct command *command = command_find(table_of(call), argv[0]);
    if (command != NULL) {
        command = command_resolve(command, argv, argc);
    }
    if (command == NULL || is_hidden(call, command)) {
        reply_error(call->reply, "ERR Invalid command specified");
    } else if (command->first_key == 0) {
        reply_error(call->reply, "ERR The command has no key arguments");
    } else if (!command_arity_ok(command, argc)) {
        reply_error(call->reply, "ERR Invalid number of arguments specified for command");
    } else if (key_count_fits(command, argv, argc)) {
        *keys_end = command_keys_end(command, argv, argc);
        return command;
    } else if ((command->flags & COMMAND_MAY_LACK_KEYS) != 0) {
        *keys_end = 0;
        return command;
    } else {
        reply_error(call->reply, "ERR Invalid arguments specified for command");
    }
    return NULL;
}

static void reply_keys(struct call *call, bool with_flags)
{
    size_t end = 0;
    const struct command *command = read_keyed(call, &end);
    if (command == NULL) {
        return;
    }
    size_t first = (size_t)command->first_key;
    size_t count = 0;
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        count++;
    }
    reply_array(call->reply, count);
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        if (with_flags) {
            reply_array(call->reply, 2);
        }
        reply_bulk(call->reply, call->argv[2 + i]);
        if (with_flags) {
            const unsigned access = i == first ? command->access : command->access_rest;
            reply_key_access(call->reply,
                             key_access_narrow(access, command, call->argv + 2, call->argc - 2));
        }
    }
}

void command_getkeys_command(struct call *call)
{
    reply_keys(call, false);
}

void command_getkeysandflags_command(struct call *call)
{
    reply_keys(call, true);
}
