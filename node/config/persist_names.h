/*
 * Translates between Torc's persistence mode and the parameters that choose it: `persist`, and
 * Redis's `save`, `appendonly` and `appendfsync`. For CONFIG SET, CONFIG GET and config files.
 * Pure.
 */
#ifndef TORC_NODE_CONFIG_PERSIST_NAMES_H
#define TORC_NODE_CONFIG_PERSIST_NAMES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "node/config/config.h"
#include "ring/view/persistence.h"

enum persist_name { NAME_PERSIST, NAME_SAVE, NAME_APPENDONLY, NAME_APPENDFSYNC, PERSIST_NAMES };

extern const char *const persist_names[PERSIST_NAMES];

/* The persistence parameters that one command or file has given. Zeroed = none. */
struct persist_words {
    bool given[PERSIST_NAMES];
    uint32_t values[PERSIST_NAMES]; /* a mode; seconds; 1 for `yes`; a mode */
};

struct persist_choice {
    enum persist_mode mode;
    uint32_t snapshot_every_s;
    enum persist_mode appendfsync; /* counts only while `mode` writes no log */
};

static inline struct persist_choice persist_choice_of(const struct config *config)
{
    return (struct persist_choice){(enum persist_mode)atomic_load(&config->persist),
                                   atomic_load(&config->snapshot_every_s),
                                   (enum persist_mode)atomic_load(&config->appendfsync)};
}

static inline bool persist_choice_logs(struct persist_choice choice)
{
    return choice.mode > PERSIST_SNAPSHOT;
}

/* True if the node was started with --persist, or with a file whose `appendonly yes` counts. */
static inline bool persist_is_asked_for(const struct config *config)
{
    return config->persist_given || config->persist_asked != PERSIST_OFF;
}

/* The mode of a cluster that this node founds. */
static inline enum persist_mode persist_founding_mode(const struct config *config)
{
    const enum persist_mode asked = (enum persist_mode)config->persist_asked;
    return asked == PERSIST_OFF && config->redis_words.saves ? PERSIST_SNAPSHOT : asked;
}

/* Returns PERSIST_NAMES if the name is not a persistence parameter. */
enum persist_name persist_name_find(struct bytes name);
/* 0, or TORC_EINVAL after appending to `error` what is accepted. */
int persist_words_add(struct persist_words *words, enum persist_name name, struct bytes value,
                      struct buf *error) TORC_MUST_USE;
/* Applies the given parameters to the present *choice. Each of Redis's names leaves the values of
 * the other two alone, and none turns persistence off, which would delete the files. Returns NULL,
 * or an error message if they contradict `persist`. */
const char *persist_words_apply(const struct persist_words *words,
                                struct persist_choice *choice) TORC_MUST_USE;
/* The value that CONFIG GET shows. CONFIG SET with this value changes nothing. */
const char *persist_name_value(enum persist_name name, struct persist_choice choice,
                               char scratch[24]);

#endif
