#include "node/config/persist_names.h"

#include "base/error.h"
#include "node/config/config_options.h"
#include "node/resp/number.h"

#include <stdio.h>

const char *const persist_names[PERSIST_NAMES] = {"persist", "save", "appendonly", "appendfsync"};

enum persist_name persist_name_find(struct bytes name)
{
    enum persist_name found = NAME_PERSIST;
    while (found < PERSIST_NAMES && !bytes_equal_nocase(name, persist_names[found])) {
        found++;
    }
    return found;
}

/* The value of `save` has pairs of seconds and changes. Torc takes the shortest time, and ignores
 * the numbers of changes. */
static int parse_save(struct bytes text, uint32_t *seconds, struct buf *error)
{
    const uint64_t max = config_option_find(BYTES_LITERAL("snapshot-every"))->max;
    *seconds = 0;
    for (struct bytes word = config_next_word(&text); word.size > 0;
         word = config_next_word(&text)) {
        uint64_t time = 0;
        uint64_t changes = 0;
        if (!parse_uint64(word, &time) || time == 0 ||
            !parse_uint64(config_next_word(&text), &changes)) {
            buf_append_text(error, "Invalid save parameters");
            return TORC_EINVAL;
        }
        time = time < max ? time : max;
        *seconds = *seconds == 0 || time < *seconds ? (uint32_t)time : *seconds;
    }
    return TORC_OK;
}

int persist_words_add(struct persist_words *words, enum persist_name name, struct bytes value,
                      struct buf *error)
{
    static const struct config_choice yes_or_no[] = {{"yes", 1}, {"no", 0}, {NULL, 0}};
    words->given[name] = true;
    if (name == NAME_SAVE) {
        return parse_save(value, &words->values[name], error);
    }
    const struct config_option *option = config_option_find(
        name == NAME_APPENDFSYNC ? BYTES_LITERAL("appendfsync") : BYTES_LITERAL("persist"));
    struct config_value parsed = {0};
    const int result = config_option_parse(option, name == NAME_APPENDONLY ? yes_or_no : NULL,
                                           value, &parsed, error);
    words->values[name] = (uint32_t)parsed.number;
    return result;
}

/* The value that one of Redis's names has under the choice, as in persist_words.values. */
static uint32_t present_value(struct persist_choice choice, enum persist_name name)
{
    if (name == NAME_SAVE) {
        return choice.mode == PERSIST_OFF ? 0 : choice.snapshot_every_s;
    }
    if (name == NAME_APPENDONLY) {
        return persist_choice_logs(choice);
    }
    return persist_choice_logs(choice) ? choice.mode : choice.appendfsync;
}

static void apply_words_of_redis(const struct persist_words *words, struct persist_choice *choice)
{
    uint32_t values[PERSIST_NAMES] = {0};
    for (enum persist_name name = NAME_SAVE; name < PERSIST_NAMES; name++) {
        values[name] = words->given[name] ? words->values[name] : present_value(*choice, name);
    }
    choice->appendfsync = (enum persist_mode)values[NAME_APPENDFSYNC];
    if (values[NAME_APPENDONLY] != 0) {
        choice->mode = choice->appendfsync;
    } else if (values[NAME_SAVE] != 0 || choice->mode != PERSIST_OFF) {
        choice->mode = PERSIST_SNAPSHOT;
    }
    if (choice->mode != PERSIST_OFF) {
        choice->snapshot_every_s = values[NAME_SAVE];
    }
}

const char *persist_words_apply(const struct persist_words *words, struct persist_choice *choice)
{
    const bool names_mode = words->given[NAME_PERSIST];
    const enum persist_mode named = (enum persist_mode)words->values[NAME_PERSIST];
    if (names_mode) {
        choice->mode = named;
    }
    apply_words_of_redis(words, choice);
    return names_mode && choice->mode != named
               ? "save, appendonly or appendfsync contradict persist; remove one or the other"
               : NULL;
}

const char *persist_name_value(enum persist_name name, struct persist_choice choice,
                               char scratch[24])
{
    if (name == NAME_PERSIST) {
        return persist_mode_name(choice.mode);
    }
    const uint32_t value = present_value(choice, name);
    if (name == NAME_APPENDONLY) {
        return value != 0 ? "yes" : "no";
    }
    if (name == NAME_APPENDFSYNC) {
        return persist_mode_name((enum persist_mode)value);
    }
    snprintf(scratch, 24, "%u 1", value);
    return value != 0 ? scratch : "";
}
