#include "node/requests/machine/keys_by_slot.h"

#include "base/limits.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define DIGIT_BITS ((SLOT_BITS + 1) / 2) /* two passes sort all slots */
#define DIGITS (1u << DIGIT_BITS)
#define FEW 32 /* up to so many keys, insertion sort is faster */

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

/* The size of a hash table from slots to parts: at most half full, or one entry for each slot. */
static size_t table_size_for(size_t key_count)
{
    size_t size = FEW;
    while (size < 2 * key_count && size < SLOT_COUNT) {
        size *= 2;
    }
    return size;
}

/* Adds a key to the part for its slot. An entry of `table` is 1 + the index of a part, or 0. */
static void place_key(struct split *split, uint32_t *table, size_t mask, uint32_t key,
                      uint16_t slot)
{
    size_t at = slot & mask;
    while (table[at] != 0 && split->parts[table[at] - 1].slot != slot) {
        at = (at + 1) & mask;
    }
    if (table[at] == 0) {
        split->parts[split->part_count] = (struct split_part){key, key, 1, slot};
        table[at] = (uint32_t)++split->part_count;
    } else {
        struct split_part *part = &split->parts[table[at] - 1];
        split->next[part->last] = key;
        part->last = key;
        part->count++;
    }
    split->part_of[key] = table[at] - 1;
}

bool split_init(struct split *split, const struct key_groups *groups, const struct command *command,
                const struct bytes *argv, size_t argc)
{
    const size_t step = (size_t)command->key_step;
    const size_t count = (argc - 1) / step;
    const size_t places = table_size_for(count);
    assert(command->first_key == 1 && count * step == argc - 1 && count <= UINT32_MAX);
    *split = (struct split){.key_count = count, .arguments = argv, .step = step};
    split->argv = malloc(argc * sizeof(*argv) + (2 * count + places) * sizeof(uint32_t) +
                         places * sizeof(*split->parts));
    if (split->argv == NULL) {
        return false;
    }
    split->argv[0] = argv[0];
    split->part_of = (uint32_t *)(split->argv + argc);
    split->next = split->part_of + count;
    uint32_t *table = memset(split->next + count, 0, places * sizeof(*table));
    split->parts = (struct split_part *)(table + places);
    for (uint32_t key = 0; key < count; key++) {
        place_key(split, table, places - 1, key, key_groups_slot(groups, argv[1 + key * step]));
    }
    return true;
}

void split_deinit(struct split *split)
{
    free(split->argv);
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
