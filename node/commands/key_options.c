#include "node/commands/key_options.h"

#include "ring/slot.h"

enum reach { REACH_NONE, REACH_SAME_SLOT, REACH_ANY_SLOT, REACHES }; /* of patterns */

bool key_pattern_parse(struct bytes text, struct key_pattern *out)
{
    const char *star = text.size == 0 ? NULL : memchr(text.data, '*', text.size);
    if (star == NULL) {
        return false;
    }
    const size_t before = (size_t)(star - text.data), after = text.size - before - 1;
    *out = (struct key_pattern){.prefix = {text.data, before}, .suffix = {star + 1, after}};
    const char *arrow = after < 3 ? NULL : memmem(star + 1, after - 1, "->", 2);
    if (arrow != NULL) {
        out->suffix.size = (size_t)(arrow - out->suffix.data);
        out->field = (struct bytes){arrow + 2, after - out->suffix.size - 2};
    }
    return true;
}

/* Only a hash tag before the star fixes the slot: an element may contain braces. */
static enum reach reach_of(struct bytes text, struct bytes key)
{
    struct key_pattern pattern;
    if (!key_pattern_parse(text, &pattern)) {
        return REACH_NONE;
    }
    const bool tagged = slot_hash_tag(pattern.prefix).size < pattern.prefix.size;
    return tagged && slot_of_key(pattern.prefix) == slot_of_key(key) ? REACH_SAME_SLOT
                                                                     : REACH_ANY_SLOT;
}

/* The possible indexes of the last key. */
static size_t place_count(const struct command *command)
{
    return (command->flags & COMMAND_KEY_STORE) != 0 ? STORE_INDEX_MAX : 1;
}

size_t key_options_form_count(const struct command *command)
{
    return place_count(command) * ((command->flags & COMMAND_KEY_PATTERNS) != 0 ? REACHES : 1);
}

struct command key_options_form(const struct command *command, size_t index)
{
    const size_t distance = index % place_count(command), reach = index / place_count(command);
    struct command form = *command;
    form.last_key = (int8_t)(1 + distance);
    form.key_step = (int8_t)(distance == 0 ? 1 : distance);
    if (reach == REACH_NONE) {
        form.flags &= ~(unsigned)COMMAND_KEY_PATTERNS;
    } else if (reach == REACH_ANY_SLOT) {
        form.flags |= COMMAND_ANY_SLOT;
    }
    return form;
}

/* The values of all other options are numbers, so a valid request cannot be misread. */
size_t key_options_form_index(const struct command *command, const struct bytes *argv, size_t argc)
{
    const bool has_patterns = (command->flags & COMMAND_KEY_PATTERNS) != 0;
    enum reach reach = REACH_NONE;
    size_t last_key = 1;
    for (size_t i = (size_t)-command->arity; i + 1 < argc; i++) {
        if (bytes_equal_nocase(argv[i], "store") || bytes_equal_nocase(argv[i], "storedist")) {
            last_key = ++i;
        } else if (has_patterns &&
                   (bytes_equal_nocase(argv[i], "by") || bytes_equal_nocase(argv[i], "get"))) {
            const enum reach found = reach_of(argv[++i], argv[1]);
            reach = found > reach ? found : reach;
        }
    }
    /* The handler refuses a destination that no form describes: see store_key_ok. */
    return reach * place_count(command) + (last_key <= place_count(command) ? last_key - 1 : 0);
}
