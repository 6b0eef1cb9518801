/* Divides the keys of one command by their slots. Pure. */
#ifndef TORC_NODE_REQUESTS_MACHINE_KEYS_BY_SLOT_H
#define TORC_NODE_REQUESTS_MACHINE_KEYS_BY_SLOT_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/commands/command.h"
#include "node/resp/number.h"

#include <stddef.h>
#include <stdint.h>

struct placed_key {
    uint32_t index; /* among the command's keys */
    uint16_t slot;
};

/* Sorts the `count` keys argv[0], argv[step], ... by slot, stably. Sets *slot_count to the number
 * of different slots. The caller frees the array. NULL: no memory. */
struct placed_key *keys_by_slot(const struct key_groups *groups, const struct bytes *argv,
                                size_t count, size_t step, size_t *slot_count) TORC_MUST_USE;

#define CROSSSLOT_ERROR "CROSSSLOT Keys in request don't hash to the same slot"

/* True if all keys are in the slot of the first one, which is `slot`. */
bool keys_in_one_slot(const struct key_groups *groups, const struct command *command,
                      const struct bytes *argv, size_t argc, uint16_t slot);

/* The keys of one slot, in a command like MGET, DEL or MSET. */
struct split_part {
    uint32_t first, last; /* indexes among the command's keys */
    uint32_t count;
    uint16_t slot;
};

/* A command like MGET, split into one part for each slot. Parts are in the order of their first
 * keys. */
struct split {
    struct split_part *parts;
    size_t key_count, part_count;
    uint32_t *part_of;             /* for each key, the index of its part */
    const struct bytes *arguments; /* borrowed for as long as the split is used */
    size_t step;
    uint32_t *next;     /* for each key, the next key of its part */
    struct bytes *argv; /* one allocation for all the arrays */
};
/* False: there is no memory. Call split_deinit in any case. */
bool split_init(struct split *split, const struct key_groups *groups, const struct command *command,
                const struct bytes *argv, size_t argc) TORC_MUST_USE;
void split_deinit(struct split *split);

/* The first key of a part. */
static inline struct bytes split_key(const struct split *split, size_t part)
{
    return split->arguments[1 + split->parts[part].first * split->step];
}

/* The command of a part. Borrowed until the next call. */
static inline const struct bytes *split_arguments_of(struct split *split, size_t part, size_t *argc)
{
    struct bytes *out = split->argv + 1;
    for (size_t key = split->parts[part].first;; key = split->next[key]) {
        const struct bytes *from = split->arguments + 1 + key * split->step;
        *out++ = from[0];
        for (size_t i = 1; i < split->step; i++) {
            *out++ = from[i];
        }
        if (key == split->parts[part].last) {
            *argc = (size_t)(out - split->argv);
            return split->argv;
        }
    }
}

/* Copies the command to `out`, with only the keys that are in `slot`. Returns the new number of
 * arguments. `out` has room for `argc`; `number` is storage for a rewritten numkeys argument. */
size_t keys_in_slot(const struct key_groups *groups, const struct command *command,
                    const struct bytes *argv, size_t argc, uint16_t slot, struct bytes *out,
                    char number[NUMBER_INT64_SIZE]);

#endif
