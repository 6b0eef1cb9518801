/* Divides the keys of one command by their slots. Pure. */
#ifndef TORC_NODE_REQUESTS_KEYS_BY_SLOT_H
#define TORC_NODE_REQUESTS_KEYS_BY_SLOT_H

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

/* The `count` keys argv[0], argv[step], ... by slot; those of one slot stay in order. `slot_count`
 * is set to the number of different slots. The caller frees the array. NULL: no memory. */
struct placed_key *keys_by_slot(const struct key_groups *groups, const struct bytes *argv,
                                size_t count, size_t step, size_t *slot_count) TORC_MUST_USE;

#define CROSSSLOT_ERROR "CROSSSLOT Keys in request don't hash to the same slot"

/* True if all keys are in the slot of the first one, which is `slot`. */
bool keys_in_one_slot(const struct key_groups *groups, const struct command *command,
                      const struct bytes *argv, size_t argc, uint16_t slot);

/* A command like MGET, DEL or MSET, as one command for each slot. */
struct split {
    struct bytes *argv; /* of the present part */
    size_t argc;
    uint16_t slot;
    size_t key_count, part_count;
    uint32_t *part_of; /* by key, its part; complete after the last one. May be taken */
    /* for the split alone */
    const struct bytes *arguments; /* borrowed */
    struct placed_key *keys;
    size_t step, at, part;
};
/* False: there is no memory. Call split_deinit in any case. */
bool split_init(struct split *split, const struct key_groups *groups, const struct command *command,
                const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Moves to the first part, or to the next. */
void split_next(struct split *split);
void split_deinit(struct split *split);

/* Writes the same command with those of its keys that are in one slot. Returns the number of its
 * arguments, for which `out` has room. `number` has room for the number of the keys. */
size_t keys_in_slot(const struct key_groups *groups, const struct command *command,
                    const struct bytes *argv, size_t argc, uint16_t slot, struct bytes *out,
                    char number[NUMBER_INT64_SIZE]);

#endif
