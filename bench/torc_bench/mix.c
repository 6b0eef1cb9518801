#include "bench/torc_bench/mix.h"

#include "base/error.h"

#include <assert.h>
#include <string.h>

static const struct {
    const char *name;
    enum mix_role role;
} roles[] = {
    {"get", MIX_GET},   {"gets", MIX_GET},    {"getex", MIX_GET}, {"getdel", MIX_GET},
    {"mget", MIX_MGET}, {"multi", MIX_MULTI}, {"exec", MIX_EXEC}, {"discard", MIX_DISCARD},
};

/* The commands that work on a string of letters, as the loading writes it. */
/* clang-format off */
static const char *const string_commands[] = {
    /* strings */
    "append", "bitcount", "bitfield", "bitfield_ro", "bitop", "bitpos", "delex", "delifeq",
    "digest", "get", "getbit", "getdel", "getex", "getrange", "getset", "lcs", "mget", "mset",
    "msetex", "msetnx", "psetex", "set", "setbit", "setex", "setnx", "setrange", "strlen", "substr",
    /* keys of any type */
    "copy", "debug", "del", "dump", "exists", "expire", "expireat", "expiretime", "keys", "memory",
    "migrate", "move", "object", "persist", "pexpire", "pexpireat", "pexpiretime", "pttl", "rename",
    "renamenx", "scan", "touch", "ttl", "type", "unlink", "watch",
    /* scripts, whose needs are unknown */
    "eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro",
    /* no keys */
    "echo", "publish", "spublish",
    /* memcached */
    "add", "cas", "delete", "gat", "gats", "gets", "md", "me", "mg", "ms", "prepend", "replace",
};

static const char *const set_commands[] = {
    "getset", "mset", "msetex", "msetnx", "psetex", "set", "setex", "setnx",
    /* memcached */
    "add", "cas", "ms", "replace",
};
/* clang-format on */

static enum mix_role role_of(struct bytes name)
{
    for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++) {
        if (bytes_equal_nocase(name, roles[i].name)) {
            return roles[i].role;
        }
    }
    return MIX_OTHER;
}

#define IS_AMONG(name, list) is_among(name, list, sizeof(list) / sizeof((list)[0]))

static bool is_among(struct bytes name, const char *const *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes_equal_nocase(name, list[i])) {
            return true;
        }
    }
    return false;
}

/* Which of the drawn keys an argument is, or TEMPLATE_NO_KEY. */
static size_t key_of_argument(const struct mix_entry *entry, const struct mix_command *command,
                              size_t index)
{
    if (index + 1 >= command->word_count) {
        return TEMPLATE_NO_KEY;
    }
    return template_word(&entry->template, command->first_word + 1 + index).key;
}

static bool names_key_of_dataset(const struct mix_entry *entry, const struct mix_command *command)
{
    for (size_t i = 0; i + 1 < command->word_count; i++) {
        if (key_of_argument(entry, command, i) != TEMPLATE_NO_KEY) {
            return true;
        }
    }
    return false;
}

static size_t since_multi_after(const struct mix_command *previous)
{
    switch (previous->role) {
    case MIX_MULTI: return 1;
    case MIX_EXEC:
    case MIX_DISCARD: return 0;
    default: return previous->since_multi > 0 ? previous->since_multi + 1 : 0;
    }
}

static int add_command(struct mix *mix, struct mix_entry *entry, struct mix_command *command)
{
    struct request_template *template = &entry->template;
    command->first_word = template_word_count(template);
    const int result = template_add(template, command->text);
    if (result != TORC_OK) {
        return result;
    }
    command->word_count = template_word_count(template) - command->first_word;
    command->since_multi = entry->command_count > 0 ? since_multi_after(command - 1) : 0;
    entry->command_count++;

    const struct template_word word = template_word(template, command->first_word);
    const struct bytes name = {buf_head(&template->bytes) + word.at, word.size};
    /* memcached leaves misses out, so a value's place does not tell which of several keys it has.
     */
    command->role = template->is_memcached && command->word_count > 2 ? MIX_OTHER : role_of(name);
    mix->has_watch |= bytes_equal_nocase(name, "watch");
    mix->has_sets |= IS_AMONG(name, set_commands);
    mix->has_values |= strstr(command->text, "__value__") != NULL;
    if (names_key_of_dataset(entry, command)) {
        mix->has_reads |= command->role == MIX_GET || command->role == MIX_MGET;
        mix->has_other_types |= !IS_AMONG(name, string_commands);
    }
    return TORC_OK;
}

int mix_init(struct mix *mix, const struct mix_options *options, const char **refused)
{
    assert(options->line_count <= MIX_COMMANDS_MAX);
    memset(mix, 0, sizeof(*mix));
    for (size_t i = 0; i < options->line_count; i++) {
        const struct mix_line *line = &options->lines[i];
        if (line->weight > 0) {
            mix->entries[mix->entry_count++] = (struct mix_entry){
                .weight = line->weight,
                .commands = &mix->commands[i],
                .template = {.dataset = options->dataset, .is_memcached = options->is_memcached},
            };
            mix->total_weight += line->weight;
        }
        assert(mix->entry_count > 0);
        mix->commands[i].text = line->text;
        const int result = add_command(mix, &mix->entries[mix->entry_count - 1], &mix->commands[i]);
        if (result != TORC_OK) {
            *refused = line->text;
            mix_deinit(mix);
            return result;
        }
    }
    return TORC_OK;
}

void mix_deinit(struct mix *mix)
{
    for (size_t i = 0; i < mix->entry_count; i++) {
        template_deinit(&mix->entries[i].template);
    }
    mix->entry_count = 0;
}

size_t mix_choose(const struct mix *mix, uint64_t ticket)
{
    assert(ticket < mix->total_weight);
    size_t index = 0;
    for (; ticket >= mix->entries[index].weight; index++) {
        ticket -= mix->entries[index].weight;
    }
    return index;
}

size_t mix_key_of_item(const struct mix_entry *entry, const struct mix_command *command,
                       const struct reply_item *item)
{
    size_t depth = 0; /* of the command's own reply */
    if (command->since_multi > 0) {
        /* In a transaction, the replies are the elements of the reply to EXEC. */
        const size_t queued = command->since_multi - 1;
        if (command->role != MIX_EXEC || item->depth == 0 || item->path[0] >= queued) {
            return TEMPLATE_NO_KEY;
        }
        command = command - queued + item->path[0];
        depth = 1;
    }
    if (command->role == MIX_GET && item->depth == depth) {
        return key_of_argument(entry, command, 0);
    }
    if (command->role == MIX_MGET && item->depth == depth + 1) {
        return key_of_argument(entry, command, item->path[depth]);
    }
    return TEMPLATE_NO_KEY;
}
