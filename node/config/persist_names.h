/*
 * The names by which CONFIG SET chooses what is kept on disk: `persist`, and Redis's `save`,
 * `appendonly` and `appendfsync`. Pure.
 */
#ifndef TORC_NODE_CONFIG_PERSIST_NAMES_H
#define TORC_NODE_CONFIG_PERSIST_NAMES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "node/config/config.h"
#include "ring/persistence.h"

enum persist_name { NAME_PERSIST, NAME_SAVE, NAME_APPENDONLY, NAME_APPENDFSYNC, PERSIST_NAMES };

extern const char *const persist_names[PERSIST_NAMES];

/* What one command has said. Zeroed = nothing. */
struct persist_words {
    bool given[PERSIST_NAMES];
    uint32_t values[PERSIST_NAMES]; /* a mode; seconds; 1 for `yes`; 1 for `always` */
};

struct persist_choice {
    enum persist_mode mode;
    uint32_t snapshot_every_s;
};

static inline struct persist_choice persist_choice_of(const struct config *config)
{
    return (struct persist_choice){(enum persist_mode)atomic_load(&config->persist),
                                   atomic_load(&config->snapshot_every_s)};
}

/* PERSIST_NAMES if it is none of them. */
enum persist_name persist_name_find(struct bytes name);
/* 0, or TORC_EINVAL after appending to `error` what is accepted. */
int persist_words_add(struct persist_words *words, enum persist_name name, struct bytes value,
                      struct buf *error) TORC_MUST_USE;
/* Changes the present choice as the words say. Returns NULL, or why they make no sense. */
const char *persist_words_apply(const struct persist_words *words,
                                struct persist_choice *choice) TORC_MUST_USE;
/* What CONFIG GET shows. To set that again changes nothing. */
const char *persist_name_value(enum persist_name name, struct persist_choice choice,
                               char scratch[24]);

#endif
