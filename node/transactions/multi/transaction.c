#include "node/transactions/multi/transaction.h"

#include "base/consume.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/bus/bus_frame.h"
#include "node/core/node.h"
#include "node/requests/execute/key_deletions.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* An argument: an offset into `bytes`, which may be reallocated, or a pointer into a kept
 * request. */
struct span {
    size_t offset, size;
    const char *kept; /* NULL: see `offset` */
};

#define FIRST_BYTES 768  /* initial room in the two large lists, enough for a few commands */
#define POSTPONED_HEAD 2 /* arguments that are copied at once, because EVALSHA replaces them */

/* The ledger counts a queue in these steps, so that small transactions never touch it. */
#define COUNTED_STEP 4096u

#define DISCARDED_MIN (128u * 1024) /* fewer bytes are not worth a system call */

/* A command with so many arguments that their spans are built later, on a helper. */
struct postponed {
    const struct command *command;
    struct argument_list arguments; /* they point into a kept request */
    size_t keys_at, commands_at;    /* where their spans belong in `keys` and `commands` */
};

static struct postponed *postponed_of(const struct transaction *transaction, size_t *count)
{
    *count = buf_size(&transaction->postponed) / sizeof(struct postponed);
    return (struct postponed *)(void *)buf_head(&transaction->postponed);
}

struct transaction *transaction_create(void)
{
    return calloc(1, sizeof(struct transaction));
}

/* The request that was kept last; NULL = none. */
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

static bool is_copied(const struct buf *kept, struct bytes argument)
{
    return kept == NULL || !buf_contains(kept, argument.data);
}

void transaction_destroy(struct transaction *transaction)
{
    if (transaction != NULL) {
        if (transaction->counted > 0) {
            ledger_enter(transaction->node, ACCOUNT_INPUT, -(int64_t)transaction->counted);
        }
        for (; last_kept(transaction) != NULL; transaction->kept.end -= sizeof(struct buf)) {
            buf_deinit(last_kept(transaction));
        }
        size_t count;
        struct postponed *postponed = postponed_of(transaction, &count);
        for (size_t i = 0; i < count; i++) {
            argument_list_deinit(&postponed[i].arguments);
        }
        buf_deinit(&transaction->postponed);
        buf_deinit(&transaction->kept);
        buf_deinit(&transaction->bytes);
        buf_deinit(&transaction->keys);
        buf_deinit(&transaction->watched);
        buf_deinit(&transaction->commands);
        buf_deinit(&transaction->scripts);
        buf_deinit(&transaction->local);
        buf_deinit(&transaction->counts);
        free(transaction);
    }
}

static size_t memory_of(const struct transaction *transaction)
{
    size_t size = transaction->kept_size + buf_size(&transaction->bytes) +
                  buf_size(&transaction->keys) + buf_size(&transaction->watched) +
                  buf_size(&transaction->commands) + buf_size(&transaction->local) +
                  buf_size(&transaction->counts);
    size_t count;
    const struct postponed *postponed = postponed_of(transaction, &count);
    for (size_t i = 0; i < count; i++) {
        size += postponed[i].arguments.count * sizeof(struct bytes);
    }
    return size;
}

bool transaction_has_room(const struct transaction *transaction, struct node *node, size_t size)
{
    const int64_t limit = (int64_t)ledger_watermark(node, WATERMARK_LIMIT);
    const int64_t waiting = (int64_t)(ledger_balance(&node->ledger, ACCOUNT_INPUT) + size);
    if ((transaction->counted == 0 && size < COUNTED_STEP) || limit == 0 ||
        waiting <= budget_allowance(limit)) {
        return true;
    }
    /* EXEC has the values twice: in its request, and in the slots. */
    const struct budget budget = ledger_budget(node);
    return waiting + (int64_t)transaction->counted <= budget_loan_max(&budget, 0);
}

void transaction_count_memory(struct transaction *transaction, struct node *node, size_t size)
{
    const size_t counted = memory_of(transaction) / COUNTED_STEP * COUNTED_STEP;
    if (counted != transaction->counted) {
        ledger_enter(node, ACCOUNT_INPUT, (int64_t)counted - (int64_t)transaction->counted);
        transaction->counted = counted;
        transaction->node = node;
    }
    if (size > transaction->largest_request) {
        transaction->largest_request = size;
    }
}

static void add(struct transaction *transaction, struct buf *list, struct bytes argument)
{
    const struct span span = {buf_size(&transaction->bytes), argument.size, NULL};
    buf_append(&transaction->bytes, argument.data, argument.size);
    buf_append(list, &span, sizeof(span));
}

static struct span keep_number(struct transaction *transaction, size_t number)
{
    char text[NUMBER_INT64_SIZE];
    const struct span span = {buf_size(&transaction->bytes), format_uint64(text, number), NULL};
    buf_append(&transaction->bytes, text, span.size);
    return span;
}

/* Appends the argument count and the arguments of a command. Returns the spans of the arguments;
 * NULL without memory. */
static const struct span *add_command(struct transaction *transaction, const struct bytes *argv,
                                      size_t argc)
{
    struct buf *bytes = &transaction->bytes;
    struct buf *list = &transaction->commands;
    const struct buf *kept = last_kept(transaction);
    size_t size = NUMBER_INT64_SIZE;
    for (size_t i = 0; i < argc; i++) {
        size += is_copied(kept, argv[i]) ? argv[i].size : 0;
    }
    const size_t spare = transaction->command_count == 0 ? FIRST_BYTES : 0;
    if (buf_reserve(bytes, size + spare) != TORC_OK ||
        buf_reserve(list, (argc + 1) * sizeof(struct span) + spare) != TORC_OK) {
        return NULL;
    }
    struct span *spans = (struct span *)(void *)buf_tail(list);
    spans[0] = (struct span){buf_size(bytes), format_uint64(buf_tail(bytes), argc), NULL};
    buf_commit(bytes, spans[0].size);
    for (size_t i = 0; i < argc; i++) {
        spans[i + 1] = (struct span){buf_size(bytes), argv[i].size, NULL};
        if (!is_copied(kept, argv[i])) {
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

static void count_command(struct transaction *transaction, const struct command *command)
{
    transaction->command_count++;
    transaction->flags |= command->flags;
    if ((command->flags & (COMMAND_SCRIPT | COMMAND_READONLY)) == COMMAND_SCRIPT) {
        transaction->flags |= COMMAND_WRITE | COMMAND_DENYOOM;
    }
    if (command_may_write(command) && !command_deletes_keys(command)) {
        transaction->changes_values = true;
    }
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
    count_command(transaction, command);
    return result_of(transaction);
}

int transaction_postpone(struct transaction *transaction, const struct command *command,
                         struct argument_list *arguments, const struct bytes *last)
{
    struct buf *list = &transaction->commands;
    const struct span count = keep_number(transaction, arguments->count + (last != NULL));
    buf_append(list, &count, sizeof(count));
    for (size_t i = 0; i < POSTPONED_HEAD; i++) {
        add(transaction, list, arguments->items[i]);
    }
    const struct postponed postponed = {command, *arguments, buf_size(&transaction->keys),
                                        buf_size(list)};
    if (last != NULL) {
        add(transaction, list, *last);
    }
    transaction->postpones_keys =
        transaction->postpones_keys ||
        command_keys_end(command, arguments->items, arguments->count) > (size_t)command->first_key;
    buf_append(&transaction->postponed, &postponed, sizeof(postponed));
    if (transaction->postponed.failed) {
        return TORC_ENOMEM;
    }
    argument_list_init(arguments);
    count_command(transaction, command);
    return result_of(transaction);
}

/* Inserts the spans of the postponed commands: into `keys` if `only_keys`, else into `commands`. */
static void insert_postponed(struct transaction *transaction, bool only_keys)
{
    struct buf *list = only_keys ? &transaction->keys : &transaction->commands;
    struct buf all = {0};
    size_t count;
    const struct postponed *postponed = postponed_of(transaction, &count);
    for (size_t moved = 0; count > 0; count--, postponed++) {
        const struct command *command = postponed->command;
        const struct bytes *argv = postponed->arguments.items;
        const size_t argc = postponed->arguments.count;
        const size_t before = (only_keys ? postponed->keys_at : postponed->commands_at) - moved;
        buf_append(&all, buf_head(list), before);
        buf_consume(list, before);
        moved += before;
        const size_t end = only_keys ? command_keys_end(command, argv, argc) : argc;
        for (size_t i = only_keys ? (size_t)command->first_key : POSTPONED_HEAD; i < end;
             i = only_keys ? command_key_next(command, i) : i + 1) {
            buf_append(&all, &(struct span){.size = argv[i].size, .kept = argv[i].data},
                       sizeof(struct span));
        }
    }
    buf_append(&all, buf_head(list), buf_size(list));
    all.failed = all.failed || list->failed;
    buf_deinit(list);
    *list = all;
}

bool transaction_has_keys(const struct transaction *transaction)
{
    return transaction->keys.end > 0 || transaction->watched_count > 0 ||
           transaction->postpones_keys;
}

int transaction_watch(struct transaction *transaction, struct bytes key, struct bytes state)
{
    add(transaction, &transaction->watched, key);
    add(transaction, &transaction->watched, state);
    transaction->watched_count++;
    return result_of(transaction);
}

static struct bytes bytes_of_span(const struct transaction *transaction, const struct span *span)
{
    const char *data =
        span->kept != NULL ? span->kept : buf_head(&transaction->bytes) + span->offset;
    return (struct bytes){data, span->size};
}

static size_t take(const struct transaction *transaction, const struct buf *list, struct bytes *out)
{
    const struct span *spans = (const struct span *)(const void *)buf_head(list);
    const size_t count = buf_size(list) / sizeof(*spans);
    for (size_t i = 0; i < count; i++) {
        out[i] = bytes_of_span(transaction, &spans[i]);
    }
    return count;
}

/* Checks the key in every `step`th span of the list. False: a key is in another slot than *slot. */
static bool share_slot(const struct transaction *transaction, const struct key_groups *groups,
                       const struct buf *list, size_t step, uint16_t *slot)
{
    const struct span *spans = (const struct span *)(const void *)buf_head(list);
    for (size_t i = 0; i < buf_size(list) / sizeof(*spans); i += step) {
        const uint16_t own = key_groups_slot(groups, bytes_of_span(transaction, &spans[i]));
        if (*slot != FRAME_NO_SLOT && *slot != own) {
            return false;
        }
        *slot = own;
    }
    return true;
}

uint16_t transaction_slot(const struct transaction *transaction, const struct key_groups *groups)
{
    if (result_of(transaction) != TORC_OK) {
        return FRAME_NO_SLOT; /* the bytes of its keys may be missing */
    }
    uint16_t slot = FRAME_NO_SLOT;
    const bool is_small =
        transaction->kept_size == 0 && buf_size(&transaction->bytes) < REQUEST_LARGE;
    return is_small && share_slot(transaction, groups, &transaction->keys, 1, &slot) &&
                   share_slot(transaction, groups, &transaction->watched, 2, &slot)
               ? slot
               : FRAME_NO_SLOT;
}

static bool has_moving_key(const struct transaction *transaction, const struct key_groups *groups,
                           const struct buf *list, size_t step)
{
    const struct span *spans = (const struct span *)(const void *)buf_head(list);
    for (size_t i = 0; i < buf_size(list) / sizeof(*spans); i += step) {
        if (key_groups_move_key(groups, bytes_of_span(transaction, &spans[i]))) {
            return true;
        }
    }
    return false;
}

bool transaction_names_moving_key(const struct transaction *transaction,
                                  const struct key_groups *groups)
{
    return result_of(transaction) != TORC_OK || transaction->postpones_keys ||
           has_moving_key(transaction, groups, &transaction->keys, 1) ||
           has_moving_key(transaction, groups, &transaction->watched, 2);
}

size_t transaction_key_count(const struct transaction *transaction)
{
    return buf_size(&transaction->keys) / sizeof(struct span);
}

void transaction_choose_home(struct transaction *transaction, size_t index)
{
    if (index < transaction_key_count(transaction)) {
        struct span *keys = (struct span *)(void *)buf_head(&transaction->keys);
        const struct span first = keys[0];
        keys[0] = keys[index];
        keys[index] = first;
    }
}

int transaction_place(struct transaction *transaction, struct bytes key)
{
    add(transaction, &transaction->keys, key);
    return result_of(transaction);
}

struct bytes *transaction_arguments(struct transaction *transaction, const char *name, size_t *argc)
{
    if (transaction_has_postponed(transaction)) {
        insert_postponed(transaction, true);
        insert_postponed(transaction, false);
    }
    const size_t keys = transaction_key_count(transaction);
    const struct span counts[] = {keep_number(transaction, keys + transaction->watched_count),
                                  keep_number(transaction, transaction->watched_count)};
    const size_t most = 3 + keys + 3 * transaction->watched_count +
                        buf_size(&transaction->commands) / sizeof(struct span);
    struct bytes *argv = result_of(transaction) != TORC_OK ? NULL : malloc(most * sizeof(*argv));
    if (argv != NULL) {
        argv[0] = bytes_of(name);
        argv[1] = bytes_of_span(transaction, &counts[0]);
        *argc = 2 + take(transaction, &transaction->keys, argv + 2);
        const size_t watches = *argc + transaction->watched_count + 1;
        (void)take(transaction, &transaction->watched, argv + watches);
        for (size_t i = 0; i < transaction->watched_count; i++) {
            argv[(*argc)++] = argv[watches + 2 * i]; /* watched keys count for routing too */
        }
        argv[*argc] = bytes_of_span(transaction, &counts[1]);
        *argc = watches + 2 * transaction->watched_count;
        *argc += take(transaction, &transaction->commands, argv + *argc);
    }
    return argv;
}

bool transaction_is_worth_consuming(const struct transaction *transaction)
{
    return buf_size(&transaction->bytes) + transaction->kept_size >= CONSUME_SIZE_MIN;
}

/* The batch ends with the commands, and their arguments lie in that order in `bytes` or in a kept
 * request. What else is in `bytes`, such as watched keys, comes earlier in the batch. A command
 * begins with its count, which is in `bytes`, so no run spans two kept requests. */
void transaction_consume(struct transaction *transaction, size_t after)
{
    const struct span *spans = (const struct span *)(const void *)buf_head(&transaction->commands);
    const size_t count = buf_size(&transaction->commands) / sizeof(*spans);
    if (after >= count) {
        return; /* a key, which its command needs again */
    }
    const size_t index = count - 1 - after;
    const struct bytes argument = bytes_of_span(transaction, &spans[index]);
    const bool is_kept = spans[index].kept != NULL;
    struct copied_run *run = &transaction->copied;
    if (run->from == NULL || run->next != index || run->is_kept != is_kept) {
        *run = (struct copied_run){.from = argument.data, .to = argument.data, .is_kept = is_kept};
    }
    assert(argument.data >= run->to);
    run->to = argument.data + argument.size;
    run->next = index + 1;
    if ((size_t)(run->to - run->from) >= DISCARDED_MIN) {
        run->from += bytes_discard(run->from, (size_t)(run->to - run->from));
    }
}
