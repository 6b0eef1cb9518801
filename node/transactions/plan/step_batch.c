#include "node/transactions/plan/step_batch.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/commands/command.h"
#include "node/resp/number.h"
#include "node/transactions/batch/batch.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define BLOCK_SIZE_MIN 3072 /* enough for a round of about six steps */
#define BLOCK_SIZE_MAX (64u * 1024)

struct arena_block {
    struct arena_block *next;
    char data[];
};

/* A command; or a watched key and its state. */
struct batch_entry {
    struct batch_entry *next;
    const struct command *command; /* NULL for a watched key */
    size_t argc;
    size_t keys_end; /* see command_keys_end */
    struct bytes argv[];
};

static void *allocate_in_new_block(struct arena *arena, size_t size)
{
    const size_t usual = arena->size < BLOCK_SIZE_MIN   ? BLOCK_SIZE_MIN
                         : arena->size < BLOCK_SIZE_MAX ? arena->size
                                                        : BLOCK_SIZE_MAX;
    /* What is large gets a block of its own, so that the room in the present block is not lost. */
    const bool is_large = size > usual / 4;
    const size_t total = is_large ? sizeof(struct arena_block) + size : usual;
    struct arena_block *block = malloc(total);
    if (block == NULL) {
        return NULL;
    }
    block->next = arena->blocks;
    arena->blocks = block;
    arena->size += total;
    if (!is_large) {
        arena->next = block->data + size;
        arena->room = total - sizeof(*block) - size;
    }
    return block->data;
}

void *arena_allocate(struct arena *arena, size_t size)
{
    assert(size > 0);
    size = (size + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t);
    if (size > arena->room) {
        return allocate_in_new_block(arena, size);
    }
    arena->room -= size;
    arena->next += size;
    return arena->next - size;
}

void arena_deinit(struct arena *arena)
{
    while (arena->blocks != NULL) {
        struct arena_block *block = arena->blocks;
        arena->blocks = block->next;
        free(block);
    }
    *arena = (struct arena){0};
}

/* NULL without memory. */
static struct batch_entry *add_entry(struct step_batch *batch, struct arena *arena,
                                     const struct bytes *argv, size_t argc, size_t borrowed_min)
{
    size_t copied = 0;
    for (size_t i = 0; i < argc; i++) {
        batch->size += argv[i].size;
        copied += argv[i].size < borrowed_min ? argv[i].size : 0;
    }
    struct batch_entry *entry =
        arena_allocate(arena, sizeof(*entry) + argc * sizeof(*argv) + copied);
    if (entry == NULL) {
        return NULL;
    }
    *entry = (struct batch_entry){.argc = argc};
    char *copy = (char *)(entry->argv + argc);
    for (size_t i = 0; i < argc; i++) {
        entry->argv[i] = argv[i];
        if (argv[i].size < borrowed_min) {
            entry->argv[i].data = argv[i].size > 0 ? memcpy(copy, argv[i].data, argv[i].size) : "";
            copy += argv[i].size;
        }
    }
    *(batch->first == NULL ? &batch->first : &batch->last->next) = entry;
    batch->last = entry;
    return entry;
}

int step_batch_add(struct step_batch *batch, struct arena *arena, const struct command *command,
                   const struct bytes *argv, size_t argc, size_t borrowed_min)
{
    if (batch->size > CONNECTION_INPUT_MAX) {
        return TORC_ETOOBIG;
    }
    struct batch_entry *entry = add_entry(batch, arena, argv, argc, borrowed_min);
    if (entry == NULL) {
        return TORC_ENOMEM;
    }
    entry->command = command;
    entry->keys_end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < entry->keys_end;
         i = command_key_next(command, i)) {
        batch->key_count++;
    }
    batch->command_arguments += 1 + argc;
    batch->flags |= command->flags;
    return TORC_OK;
}

int step_batch_watch(struct step_batch *batch, struct arena *arena, struct bytes key,
                     struct bytes state)
{
    assert(batch->command_arguments == 0);
    if (add_entry(batch, arena, (const struct bytes[]){key, state}, 2, SIZE_MAX) == NULL) {
        return TORC_ENOMEM;
    }
    batch->watch_count++;
    return TORC_OK;
}

/* False without memory. */
static bool put_number(struct bytes *out, struct arena *arena, size_t number)
{
    static const char digits[] = "0123456789";
    if (number < 10) {
        *out = (struct bytes){digits + number, 1};
        return true;
    }
    char *text = arena_allocate(arena, NUMBER_INT64_SIZE);
    *out = (struct bytes){text, text == NULL ? 0 : format_uint64(text, number)};
    return text != NULL;
}

struct bytes *step_batch_arguments(const struct step_batch *batch, struct arena *arena,
                                   size_t *argc)
{
    const size_t all_keys = batch->key_count + batch->watch_count;
    *argc = 3 + all_keys + 2 * batch->watch_count + batch->command_arguments;
    struct bytes *argv = arena_allocate(arena, *argc * sizeof(*argv));
    if (argv == NULL || !put_number(&argv[1], arena, all_keys) ||
        !put_number(&argv[2 + all_keys], arena, batch->watch_count)) {
        return NULL;
    }
    argv[0] = bytes_of(batch_name(batch->flags, all_keys > 0));
    struct bytes *key = argv + 2;
    struct bytes *watched_key = key + batch->key_count; /* watched keys count for routing too */
    struct bytes *next = argv + 3 + all_keys;
    for (const struct batch_entry *entry = batch->first; entry != NULL; entry = entry->next) {
        const struct command *command = entry->command;
        if (command == NULL) {
            *watched_key++ = entry->argv[0];
        } else if (!put_number(next++, arena, entry->argc)) {
            return NULL;
        } else {
            for (size_t i = (size_t)command->first_key; i < entry->keys_end;
                 i = command_key_next(command, i)) {
                *key++ = entry->argv[i];
            }
        }
        memcpy(next, entry->argv, entry->argc * sizeof(*next));
        next += entry->argc;
    }
    return argv;
}
