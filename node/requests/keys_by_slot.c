#include "node/requests/keys_by_slot.h"

#include "base/limits.h"
#include "ring/slot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define DIGIT_BITS ((SLOT_BITS + 1) / 2) /* two passes sort all slots */
#define DIGITS (1u << DIGIT_BITS)
#define FEW 32 /* keys, for which counting digits would take longer */

/* One pass of a radix sort. */
static void sort_by_digit(struct placed_key *out, const struct placed_key *keys, size_t count,
                          unsigned shift)
{
    size_t places[DIGITS] = {0};
    for (size_t i = 0; i < count; i++) {
        places[(keys[i].slot >> shift) % DIGITS]++;
    }
    size_t place = 0;
    for (size_t digit = 0; digit < DIGITS; digit++) {
        size_t size = places[digit];
        places[digit] = place;
        place += size;
    }
    for (size_t i = 0; i < count; i++) {
        out[places[(keys[i].slot >> shift) % DIGITS]++] = keys[i];
    }
}

static void sort_few(struct placed_key *keys, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct placed_key key = keys[i];
        size_t at = i;
        for (; at > 0 && keys[at - 1].slot > key.slot; at--) {
            keys[at] = keys[at - 1];
        }
        keys[at] = key;
    }
}

struct placed_key *keys_by_slot(const struct key_groups *groups, const struct bytes *argv,
                                size_t count, size_t step, size_t *slot_count)
{
    assert(count > 0 && count <= UINT32_MAX);
    struct placed_key *keys = malloc(2 * count * sizeof(*keys));
    if (keys == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        keys[i] = (struct placed_key){.index = (uint32_t)i,
                                      .slot = key_groups_slot(groups, argv[i * step])};
    }
    if (count <= FEW) {
        sort_few(keys, count);
    } else {
        sort_by_digit(keys + count, keys, count, 0);
        sort_by_digit(keys, keys + count, count, DIGIT_BITS);
    }
    *slot_count = 1;
    for (size_t i = 1; i < count; i++) {
        *slot_count += keys[i].slot != keys[i - 1].slot;
    }
    return keys;
}

bool keys_in_one_slot(const struct key_groups *groups, const struct command *command,
                      const struct bytes *argv, size_t argc, uint16_t slot)
{
    size_t end = command_keys_end(command, argv, argc);
    for (size_t i = command_key_next(command, (size_t)command->first_key); i < end;
         i = command_key_next(command, i)) {
        if (key_groups_slot(groups, argv[i]) != slot) {
            return false;
        }
    }
    return true;
}

bool split_init(struct split *split, const struct key_groups *groups, const struct command *command,
                const struct bytes *argv, size_t argc)
{
    const size_t step = (size_t)command->key_step;
    const size_t count = (argc - 1) / step;
    assert(command->first_key == 1 && count * step == argc - 1);
    *split = (struct split){.argv = malloc(argc * sizeof(*argv)),
                            .key_count = count,
                            .part_of = malloc(count * sizeof(*split->part_of)),
                            .arguments = argv,
                            .step = step};
    split->keys = keys_by_slot(groups, argv + 1, count, step, &split->part_count);
    return split->argv != NULL && split->part_of != NULL && split->keys != NULL;
}

void split_next(struct split *split)
{
    split->argv[0] = split->arguments[0];
    split->argc = 1;
    split->slot = split->keys[split->at].slot;
    for (; split->at < split->key_count && split->keys[split->at].slot == split->slot;
         split->at++) {
        const size_t index = split->keys[split->at].index;
        memcpy(split->argv + split->argc, split->arguments + 1 + index * split->step,
               split->step * sizeof(*split->argv));
        split->argc += split->step;
        split->part_of[index] = (uint32_t)split->part;
    }
    split->part++;
}

void split_deinit(struct split *split)
{
    free(split->argv);
    free(split->part_of);
    free(split->keys);
}

size_t keys_in_slot(const struct key_groups *groups, const struct command *command,
                    const struct bytes *argv, size_t argc, uint16_t slot, struct bytes *out,
                    char number[NUMBER_INT64_SIZE])
{
    const size_t first = (size_t)command->first_key;
    const size_t keys_end = command_keys_end(command, argv, argc);
    size_t end = first;
    memcpy(out, argv, first * sizeof(*out));
    for (size_t i = first; i < keys_end; i++) {
        if (key_groups_slot(groups, argv[i]) == slot) {
            out[end++] = argv[i];
        }
    }
    if ((command->flags & COMMAND_KEY_STREAMS) != 0) { /* the ids, in the order of the keys */
        for (size_t i = first; i < keys_end; i++) {
            if (key_groups_slot(groups, argv[i]) == slot) {
                out[end++] = argv[i + keys_end - first];
            }
        }
        return end;
    }
    if ((command->flags & COMMAND_KEY_COUNT) != 0) {
        out[first - 1] = (struct bytes){number, format_uint64(number, end - first)};
    }
    memcpy(out + end, argv + keys_end, (argc - keys_end) * sizeof(*out));
    return end + argc - keys_end;
}
