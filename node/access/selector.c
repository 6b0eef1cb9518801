#include "node/access/selector.h"

#include "node/commands/categories.h"

#include <ctype.h>

#define COMMAND_RULE_SIZE_MAX 256

#define AFTER_ALL(kind, list)                                                                      \
    "Adding a pattern after the * pattern (or the 'all" kind "' flag) is not valid and does not "  \
    "have any effect. Try 'reset" kind "' to start with an empty list of " list

/* Stored rules say this for channels_by_default, and "&*" otherwise. */
#define STORED_DEFAULT_CHANNELS "allchannels"

static const char unknown_name[] = "Unknown command or category name in ACL";

/* Commands and categories that only Redis 8 or Valkey 9 have. Their ACL files may name them. */
static const char foreign_names[] =
    " @array @cms @cuckoo @search @tdigest @timeseries @topk"
    " arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen"
    " armget armset arnext arop arring arscan arseek arset client|import-source"
    " cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations"
    " cluster|migrateslots cluster|migration cluster|syncslots trimslots vadd vcard vdim vemb"
    " vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim";

/* ---- commands ---- */

static bool is_foreign(struct bytes name)
{
    struct bytes rest = bytes_of(foreign_names);
    bool found = false;
    while (rest.size > 0 && !found) {
        found = bytes_equal(word_next(&rest), name);
    }
    return found;
}

static void set_all_commands(struct selector *selector, bool allowed)
{
    memset(selector->commands, allowed ? 0xff : 0, sizeof(selector->commands));
    selector->from_all_commands = allowed;
    words_clear(&selector->command_rules);
    words_clear(&selector->first_arguments);
}

static void set_command(struct selector *selector, const struct command *command, bool allowed)
{
    const uint64_t bit = UINT64_C(1) << command->number % 64;
    uint64_t *bits = &selector->commands[command->number / 64];
    *bits = allowed ? *bits | bit : *bits & ~bit;
    struct words *arguments = &selector->first_arguments;
    for (size_t i = arguments->count; i-- > 0;) {
        if (arguments->items[i].tag == command->number) {
            words_remove(arguments, &arguments->items[i]);
        }
    }
    for (size_t i = command_subcommand_count(command); i-- > 0;) {
        set_command(selector, &command->subcommands[i], allowed);
    }
}

static const char *set_category(struct selector *selector, const struct command_table *table,
                                struct bytes name, bool allowed)
{
    const unsigned category = category_find(name);
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        if (category_has(category, table, i)) {
            set_command(selector, command_of_number(table, i), allowed);
        }
    }
    return category == 0 ? unknown_name : NULL;
}

/* "select|1": a command without subcommands, with this first argument only. */
static const char *allow_first_argument(struct selector *selector,
                                        const struct command_table *table, struct bytes name)
{
    const char *bar = memrchr(name.data, '|', name.size);
    const struct bytes before = {name.data, bar == NULL ? 0 : (size_t)(bar - name.data)};
    const struct command *command = command_find_public(table, before);
    if (command == NULL) {
        return unknown_name;
    }
    if (strchr(command->name, '|') != NULL) {
        return "Allowing first-arg of a subcommand is not supported";
    }
    const struct bytes argument = bytes_after(name, before.size + 1);
    if (argument.size == 0) {
        return RULE_SYNTAX_ERROR;
    }
    return command_subcommand_count(command) > 0
               ? unknown_name
               : words_add(&selector->first_arguments, argument, command->number);
}

/* A rule overrides earlier ones for the same name and for its subcommands, so these are dropped. */
static const char *record_rule(struct words *rules, struct bytes name, bool allowed)
{
    for (size_t i = rules->count; i-- > 0;) {
        const struct bytes old = rules->items[i].text;
        if (bytes_begin_with(old, name) && (old.size == name.size || old.data[name.size] == '|')) {
            words_remove(rules, &rules->items[i]);
        }
    }
    return words_add(rules, name, allowed ? '+' : '-');
}

static const char *apply_command_rule(struct selector *selector, const struct rule_reader *reader,
                                      struct bytes rule)
{
    char lower[COMMAND_RULE_SIZE_MAX] = "";
    const struct bytes name = {lower, rule.size - 1};
    const bool allowed = rule.data[0] == '+';
    if (name.size > sizeof(lower)) {
        return unknown_name;
    }
    for (size_t i = 0; i < name.size; i++) {
        lower[i] = (char)tolower((unsigned char)rule.data[i + 1]);
    }
    const struct command *command = command_find_public(reader->table, name);
    const char *fault = NULL;
    if (command != NULL) {
        set_command(selector, command, allowed);
    } else if (lower[0] == '@') {
        fault = set_category(selector, reader->table, bytes_after(name, 1), allowed);
    } else {
        fault = allowed ? allow_first_argument(selector, reader->table, name) : unknown_name;
    }
    const bool accepted =
        fault == NULL || (fault == unknown_name && (reader->stored || is_foreign(name)));
    return accepted ? record_rule(&selector->command_rules, name, allowed) : fault;
}

/* ---- keys and channels ---- */

static const char *add_pattern(struct words *patterns, struct bytes pattern, unsigned permissions)
{
    struct word *known = words_find(patterns, pattern);
    if (known == NULL) {
        return words_add(patterns, pattern, permissions);
    }
    known->tag |= permissions;
    return NULL;
}

static const char *apply_key_rule(struct selector *selector, struct bytes rule)
{
    if (selector->all_keys) {
        return AFTER_ALL("keys", "patterns");
    }
    const char *tilde = memchr(rule.data, '~', rule.size);
    if (tilde == NULL) {
        return RULE_SYNTAX_ERROR;
    }
    const struct bytes mode = {rule.data, (size_t)(tilde - rule.data)};
    const bool both =
        mode.size == 0 || bytes_equal_nocase(mode, "%rw") || bytes_equal_nocase(mode, "%wr");
    const unsigned permissions = both                             ? MAY_READ | MAY_WRITE
                                 : bytes_equal_nocase(mode, "%r") ? MAY_READ
                                 : bytes_equal_nocase(mode, "%w") ? MAY_WRITE
                                                                  : 0;
    return permissions == 0
               ? RULE_SYNTAX_ERROR
               : add_pattern(&selector->keys, bytes_after(rule, mode.size + 1), permissions);
}

/* Redis refuses a pattern after acl-pubsub-default allchannels too. For stored files: releases up
 * to 0.4.0 ignored that option, and the rules that they took must go on working. */
static const char *apply_channel_rule(struct selector *selector, struct bytes rule)
{
    if (selector->all_channels && !selector->channels_by_default) {
        return AFTER_ALL("channels", "channels");
    }
    selector->all_channels = selector->channels_by_default = false;
    return add_pattern(&selector->channels, bytes_after(rule, 1), 0);
}

/* False: the rule is none of those that allow or remove everything of a kind. */
static bool apply_keyword(struct selector *selector, const struct rule_reader *reader,
                          struct bytes rule)
{
    const bool keys = bytes_equal_nocase(rule, "allkeys") || bytes_equal_nocase(rule, "~*");
    const bool channels = bytes_equal_nocase(rule, "allchannels") || bytes_equal_nocase(rule, "&*");
    const bool commands =
        bytes_equal_nocase(rule, "allcommands") || bytes_equal_nocase(rule, "+@all");
    if (keys || bytes_equal_nocase(rule, "resetkeys")) {
        selector->all_keys = keys;
        words_clear(&selector->keys);
    } else if (channels || bytes_equal_nocase(rule, "resetchannels")) {
        selector->all_channels = channels;
        selector->channels_by_default =
            reader->stored && bytes_equal_nocase(rule, STORED_DEFAULT_CHANNELS);
        words_clear(&selector->channels);
    } else if (commands || bytes_equal_nocase(rule, "nocommands") ||
               bytes_equal_nocase(rule, "-@all")) {
        set_all_commands(selector, commands);
    } else {
        return false;
    }
    return true;
}

struct selector selector_initial(const struct rule_reader *reader)
{
    return (struct selector){.all_channels = reader->all_channels,
                             .channels_by_default = reader->all_channels};
}

const char *selector_apply(struct selector *selector, const struct rule_reader *reader,
                           struct bytes rule)
{
    if (rule.size == 0 || !word_is_plain(rule)) {
        return RULE_SYNTAX_ERROR;
    }
    if (apply_keyword(selector, reader, rule)) {
        return NULL;
    }
    if (database_set_is_rule(rule)) {
        return database_set_apply(&selector->databases, rule);
    }
    switch (rule.data[0]) {
    case '+':
    case '-': return apply_command_rule(selector, reader, rule);
    case '~':
    case '%': return apply_key_rule(selector, rule);
    case '&': return apply_channel_rule(selector, rule);
    default: return RULE_SYNTAX_ERROR;
    }
}

void selector_deinit(struct selector *selector)
{
    set_all_commands(selector, false);
    words_clear(&selector->keys);
    words_clear(&selector->channels);
    database_set_deinit(&selector->databases);
    *selector = (struct selector){0};
}

/* ---- descriptions ---- */

void selector_describe_commands(const struct selector *selector, struct buf *out)
{
    buf_append_text(out, selector->from_all_commands ? " +@all" : " -@all");
    for (size_t i = 0; i < selector->command_rules.count; i++) {
        const struct word *rule = &selector->command_rules.items[i];
        buf_append_format(out, " %c%s", (int)rule->tag, rule->text.data);
    }
}

void selector_describe_keys(const struct selector *selector, struct buf *out)
{
    buf_append_text(out, selector->all_keys ? " ~*" : "");
    for (size_t i = 0; i < selector->keys.count; i++) {
        const struct word *pattern = &selector->keys.items[i];
        /* "~*" among other patterns could not be read back. */
        const char *both = bytes_equal(pattern->text, BYTES_LITERAL("*")) ? "%RW" : "";
        const char *mode = pattern->tag == MAY_READ    ? "%R"
                           : pattern->tag == MAY_WRITE ? "%W"
                                                       : both;
        buf_append_format(out, " %s~%s", mode, pattern->text.data);
    }
}

void selector_describe_channels(const struct selector *selector, struct buf *out)
{
    buf_append_text(out, selector->all_channels ? " &*" : "");
    for (size_t i = 0; i < selector->channels.count; i++) {
        buf_append_format(out, " &%s", selector->channels.items[i].text.data);
    }
}

void selector_describe_databases(const struct selector *selector, struct buf *out)
{
    buf_append_text(out, selector->databases.limited ? "" : " alldbs");
    database_set_describe(&selector->databases, out);
}

void selector_describe(const struct selector *selector, bool stored, struct buf *out)
{
    selector_describe_keys(selector, out);
    if (stored && selector->channels_by_default) {
        buf_append_text(out, " " STORED_DEFAULT_CHANNELS);
    } else {
        buf_append_text(out, selector->all_channels ? "" : " resetchannels");
        selector_describe_channels(selector, out);
    }
    /* "alldbs" is left out: Redis could not read it. */
    if (selector->databases.limited && selector->databases.count == 0) {
        buf_append_text(out, " resetdbs");
    }
    database_set_describe(&selector->databases, out);
    selector_describe_commands(selector, out);
}
