#include "node/transactions/transaction.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/resp/number.h"

#include <stdlib.h>
#include <string.h>

/* A part of `bytes`, which may move; or of a request that is kept. */
struct span {
    size_t offset, size;
    const char *kept; /* NULL: see `offset` */
};

struct transaction *transaction_create(void)
{
    return calloc(1, sizeof(struct transaction));
}

/* NULL = none. */
static struct buf *last_kept(const struct transaction *transaction)
{
    const struct buf *kept = &transaction->kept;
    return buf_size(kept) == 0 ? NULL : (struct buf *)(void *)buf_tail(kept) - 1;
}

struct buf *transaction_keep(struct transaction *transaction, size_t size)
{
    if (buf_size(&transaction->bytes) + transaction->kept_size + size > CONNECTION_INPUT_MAX) {
        return NULL;
    }
    buf_append(&transaction->kept, &(struct buf){0}, sizeof(struct buf));
    transaction->kept_size += size;
    return transaction->kept.failed ? NULL : last_kept(transaction);
}

static bool lies_in(const struct buf *request, struct bytes argument)
{
    return request != NULL && buf_contains(request, argument.data);
}

void transaction_destroy(struct transaction *transaction)
{
    if (transaction != NULL) {
        for (; last_kept(transaction) != NULL; transaction->kept.end -= sizeof(struct buf)) {
            buf_deinit(last_kept(transaction));
        }
        buf_deinit(&transaction->kept);
        buf_deinit(&transaction->bytes);
        buf_deinit(&transaction->keys);
        buf_deinit(&transaction->watched);
        buf_deinit(&transaction->commands);
        buf_deinit(&transaction->scripts);
        free(transaction);
    }
}

static void add(struct transaction *transaction, struct buf *list, struct bytes argument)
{
    const struct span span = {buf_size(&transaction->bytes), argument.size, NULL};
    buf_append(&transaction->bytes, argument.data, argument.size);
    buf_append(list, &span, sizeof(span));
}

static void add_number(struct transaction *transaction, struct buf *list, size_t number)
{
    char text[NUMBER_INT64_SIZE];
    add(transaction, list, (struct bytes){text, format_uint64(text, number)});
}

/* Appends a command behind its number of arguments. Returns where the spans of the arguments are;
 * NULL without memory. */
static const struct span *add_command(struct transaction *transaction, const struct bytes *argv,
                                      size_t argc)
{
    struct buf *bytes = &transaction->bytes;
    struct buf *list = &transaction->commands;
    const struct buf *kept = last_kept(transaction);
    size_t size = NUMBER_INT64_SIZE;
    for (size_t i = 0; i < argc; i++) {
        size += lies_in(kept, argv[i]) ? 0 : argv[i].size;
    }
    if (buf_reserve(bytes, size) != TORC_OK ||
        buf_reserve(list, (argc + 1) * sizeof(struct span)) != TORC_OK) {
        return NULL;
    }
    struct span *spans = (struct span *)(void *)buf_tail(list);
    spans[0] = (struct span){buf_size(bytes), format_uint64(buf_tail(bytes), argc), NULL};
    buf_commit(bytes, spans[0].size);
    for (size_t i = 0; i < argc; i++) {
        spans[i + 1] = (struct span){buf_size(bytes), argv[i].size, NULL};
        if (lies_in(kept, argv[i])) {
            spans[i + 1].kept = argv[i].data;
        } else if (argv[i].size > 0) {
            memcpy(buf_tail(bytes), argv[i].data, argv[i].size);
            buf_commit(bytes, argv[i].size);
        }
    }
    buf_commit(list, (argc + 1) * sizeof(struct span));
    return spans + 1;
}

static int result_of(const struct transaction *transaction)
{
    return transaction->bytes.failed || transaction->keys.failed || transaction->watched.failed ||
                   transaction->commands.failed
               ? TORC_ENOMEM
               : TORC_OK;
}

int transaction_queue(struct transaction *transaction, const struct command *command,
                      const struct bytes *argv, size_t argc)
{
    if (buf_size(&transaction->bytes) + transaction->kept_size > CONNECTION_INPUT_MAX) {
        return TORC_ETOOBIG;
    }
    const struct span *spans = add_command(transaction, argv, argc);
    if (spans == NULL) {
        return TORC_ENOMEM;
    }
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        buf_append(&transaction->keys, &spans[i], sizeof(spans[i]));
    }
    transaction->command_count++;
    transaction->flags |= command->flags;
    if ((command->flags & (COMMAND_SCRIPT | COMMAND_READONLY)) == COMMAND_SCRIPT) {
        transaction->flags |= COMMAND_WRITE | COMMAND_DENYOOM;
    }
    return result_of(transaction);
}

int transaction_watch(struct transaction *transaction, struct bytes key, struct bytes state)
{
    add(transaction, &transaction->watched, key);
    add(transaction, &transaction->watched, state);
    transaction->watched_count++;
    return result_of(transaction);
}

void transaction_unwatch(struct transaction *transaction)
{
    buf_reset(&transaction->watched, 0);
    transaction->watched_count = 0;
}

static size_t take(const struct transaction *transaction, const struct buf *list, struct bytes *out)
{
    const struct span *spans = (const struct span *)(const void *)buf_head(list);
    const size_t count = buf_size(list) / sizeof(*spans);
    for (size_t i = 0; i < count; i++) {
        const char *copied = buf_head(&transaction->bytes) + spans[i].offset;
        out[i] = (struct bytes){spans[i].kept != NULL ? spans[i].kept : copied, spans[i].size};
    }
    return count;
}

int transaction_place_scripts(struct transaction *transaction)
{
    if ((transaction->flags & COMMAND_SCRIPT) != 0 && transaction->keys.end == 0 &&
        transaction->watched_count == 0) {
        add(transaction, &transaction->keys, BYTES_LITERAL(""));
    }
    return result_of(transaction);
}

const char *transaction_batch_name(const struct transaction *transaction)
{
    return transaction->keys.end == 0 && transaction->watched_count == 0 ? "torc.batch.local"
           : (transaction->flags & COMMAND_DENYOOM) != 0                 ? "torc.batch.grow"
           : (transaction->flags & COMMAND_WRITE) != 0                   ? "torc.batch.write"
                                                                         : "torc.batch.read";
}

struct bytes *transaction_arguments(struct transaction *transaction, const char *name, size_t *argc)
{
    struct buf numbers = {0}; /* behind everything else, so that they last as long */
    const size_t keys = buf_size(&transaction->keys) / sizeof(struct span);
    add_number(transaction, &numbers, keys + transaction->watched_count);
    add_number(transaction, &numbers, transaction->watched_count);
    const size_t most = 3 + keys + 3 * transaction->watched_count +
                        buf_size(&transaction->commands) / sizeof(struct span);
    struct bytes *argv =
        numbers.failed || result_of(transaction) != TORC_OK ? NULL : malloc(most * sizeof(*argv));
    if (argv != NULL) {
        struct bytes counts[2];
        (void)take(transaction, &numbers, counts);
        argv[0] = bytes_of(name);
        argv[1] = counts[0];
        *argc = 2 + take(transaction, &transaction->keys, argv + 2);
        const size_t watches = *argc + transaction->watched_count + 1;
        (void)take(transaction, &transaction->watched, argv + watches);
        for (size_t i = 0; i < transaction->watched_count; i++) {
            argv[(*argc)++] = argv[watches + 2 * i]; /* they have to be in the same slot */
        }
        argv[*argc] = counts[1];
        *argc = watches + 2 * transaction->watched_count;
        *argc += take(transaction, &transaction->commands, argv + *argc);
    }
    buf_deinit(&numbers);
    return argv;
}
