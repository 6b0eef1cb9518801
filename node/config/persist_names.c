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
    static const struct config_choice syncs[] = {
        {"always", 1}, {"everysec", 0}, {"no", 0}, {NULL, 0}};
    static const struct config_choice *const choices[PERSIST_NAMES] = {
        [NAME_APPENDONLY] = yes_or_no, [NAME_APPENDFSYNC] = syncs};
    words->given[name] = true;
    if (name == NAME_SAVE) {
        return parse_save(value, &words->values[name], error);
    }
    struct config_value parsed = {0};
    const int result = config_option_parse(config_option_find(BYTES_LITERAL("persist")),
                                           choices[name], value, &parsed, error);
    words->values[name] = (uint32_t)parsed.number;
    return result;
}

static bool says(const struct persist_words *words, enum persist_name name, bool present)
{
    return words->given[name] ? words->values[name] != 0 : present;
}

static const char *apply_words_of_redis(const struct persist_words *words,
                                        struct persist_choice *choice)
{
    const bool logs = says(words, NAME_APPENDONLY, choice->mode > PERSIST_SNAPSHOT);
    const bool is_timed = choice->mode != PERSIST_OFF && choice->snapshot_every_s > 0;
    if (logs) {
        const bool always = says(words, NAME_APPENDFSYNC, choice->mode == PERSIST_ALWAYS);
        choice->mode = always ? PERSIST_ALWAYS : PERSIST_EVERYSEC;
    } else if (says(words, NAME_APPENDFSYNC, false)) {
        /* appendfsync is not stored on its own, so a later `appendonly yes` would silently give
         * everysec. */
        return "appendfsync always needs appendonly yes, before it or in the same command";
    } else if (says(words, NAME_SAVE, is_timed)) {
        choice->mode = PERSIST_SNAPSHOT;
    } else if (choice->mode != PERSIST_SNAPSHOT || is_timed) {
        choice->mode = PERSIST_OFF;
    }
    if (words->given[NAME_SAVE] && choice->mode != PERSIST_OFF) {
        choice->snapshot_every_s = words->values[NAME_SAVE];
    }
    return NULL;
}

const char *persist_words_apply(const struct persist_words *words, struct persist_choice *choice)
{
    if (!words->given[NAME_PERSIST]) {
        return apply_words_of_redis(words, choice);
    }
    const enum persist_mode named = (enum persist_mode)words->values[NAME_PERSIST];
    choice->mode = named;
    const bool agree = apply_words_of_redis(words, choice) == NULL && choice->mode == named;
    return agree ? NULL
                 : "save, appendonly or appendfsync contradict persist; remove one or the other";
}

const char *persist_name_value(enum persist_name name, struct persist_choice choice,
                               char scratch[24])
{
    const bool logs = choice.mode > PERSIST_SNAPSHOT;
    if (name == NAME_APPENDONLY) {
        return logs ? "yes" : "no";
    }
    if (name != NAME_SAVE) {
        return logs || name == NAME_PERSIST ? persist_mode_name(choice.mode) : "no";
    }
    snprintf(scratch, 24, "%u 1", choice.snapshot_every_s);
    return choice.mode != PERSIST_OFF && choice.snapshot_every_s > 0 ? scratch : "";
}
