#include "node/transactions/plan/large_inputs.h"

#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/held_messages.h"
#include "node/commands/key_access.h"
#include "node/commands/lent_keys.h"
#include "node/commands/member_memory.h"
#include "node/core/worker.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/transactions/plan/probe.h"
#include "node/transactions/plan/scratch.h"
#include "node/transactions/plan/transaction_plan.h"

#include <stdlib.h>
#include <string.h>

/* The inputs in one slot count as small if together they take at most this much memory. To copy
 * them takes about as long as the round trip that would leave them there. The simulator lowers it.
 */
#ifndef SMALL_INPUT_BYTES_MAX
#define SMALL_INPUT_BYTES_MAX (64u * 1024)
#endif
#define DUMP_MEMBER_BYTES 16 /* typical; to tell how long it takes to restore a dump */
#define FETCH_FIRST_KEY 2
#define MALFORMED "ERR malformed request of a transaction"

/* ---- at the coordinator ---- */

static struct bytes *put_words(struct bytes *to, const struct bytes *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        *to++ = words[i];
    }
    return to;
}

static int add_fetch(struct plan *plan, const struct node *node, const struct bytes *keys,
                     size_t count, uint64_t bytes_max)
{
    char limit[NUMBER_INT64_SIZE];
    const size_t size = format_uint64(limit, bytes_max);
    const size_t argc = FETCH_FIRST_KEY + count;
    struct bytes *argv = malloc(argc * sizeof(*argv));
    if (argv == NULL) {
        return TORC_ENOMEM;
    }
    argv[0] = BYTES_LITERAL("torc.fetch");
    argv[1] = (struct bytes){limit, size};
    (void)put_words(argv + FETCH_FIRST_KEY, keys, count);
    const int result = plan_add_borrowing(plan, command_find(node->commands, *argv), argv, argc);
    free(argv);
    return result;
}

int large_inputs_add_fetch(struct plan *plan, const struct node *node, const struct bytes *keys,
                           size_t count, bool only_small)
{
    return add_fetch(plan, node, keys, count, only_small ? SMALL_INPUT_BYTES_MAX : UINT64_MAX);
}

int large_inputs_add_sizing(struct plan *plan, const struct node *node, struct bytes key)
{
    return add_fetch(plan, node, &key, 1, 0);
}

bool large_inputs_is_large(struct bytes element)
{
    struct bytes rest;
    return *element.data == ':' && element_number(element, &rest) > (int64_t)SMALL_INPUT_BYTES_MAX;
}

int large_inputs_add_combine(struct plan *plan, const struct node *node,
                             const struct combine_step *step)
{
    char staying_count[NUMBER_INT64_SIZE];
    char copy_count[NUMBER_INT64_SIZE];
    const size_t argc = 3 + step->staying_count + 2 * step->copy_count + step->argc;
    struct bytes *argv = malloc(argc * sizeof(*argv));
    if (argv == NULL) {
        return TORC_ENOMEM;
    }
    struct bytes *next = argv;
    *next++ = BYTES_LITERAL("torc.combine");
    *next++ = (struct bytes){staying_count, format_uint64(staying_count, step->staying_count)};
    next = put_words(next, step->staying, step->staying_count);
    *next++ = (struct bytes){copy_count, format_uint64(copy_count, step->copy_count)};
    next = put_words(next, step->copies, 2 * step->copy_count);
    (void)put_words(next, step->argv, step->argc);
    const int result = plan_add_borrowing(plan, command_find(node->commands, *argv), argv, argc);
    free(argv);
    return result;
}

/* ZINTER has no bound: it adds the scores in the order of its inputs' sizes, so narrowing would
 * change how the sums are rounded. */
enum bound_rule large_inputs_bound_rule(const struct command *command)
{
    if (command->handler == sinter_command || command->handler == sinterstore_command ||
        command->handler == sintercard_command || command->handler == zintercard_command) {
        return BOUND_ANY_INPUT;
    }
    if (command->handler == sdiff_command || command->handler == sdiffstore_command ||
        command->handler == zdiff_command || command->handler == zdiffstore_command) {
        return BOUND_FIRST_INPUT;
    }
    return BOUND_NONE;
}

int large_inputs_add_narrowing(struct plan *plan, const struct node *node,
                               const struct narrowing_step *step)
{
    const struct bytes key = step->key;
    const struct bytes of_sets[] = {BYTES_LITERAL("sinterstore"), key, key, step->bound};
    const struct bytes of_sorted_sets[] = {BYTES_LITERAL("zinterstore"), key, BYTES_LITERAL("2"),
                                           key, step->bound};
    const struct bytes copy[] = {step->bound, step->bound_dump};
    const bool is_sorted = step->command->group == GROUP_SORTED_SET;
    const struct combine_step combine = {.staying = &key,
                                         .staying_count = 1,
                                         .copies = copy,
                                         .copy_count = step->bound_dump.data != NULL,
                                         .argv = is_sorted ? of_sorted_sets : of_sets,
                                         .argc = is_sorted ? 5 : 4};
    return large_inputs_add_combine(plan, node, &combine);
}

struct combine_result large_inputs_read_result(struct bytes element)
{
    struct bytes rest;
    if (*element.data != '*' || element_number(element, &rest) != 3) {
        return (struct combine_result){
            .reply = element_is_error(element) ? element : BYTES_LITERAL("-" MALFORMED "\r\n")};
    }
    struct combine_result result;
    result.reply = element_take(&rest);
    result.stored = element_take(&rest);
    (void)element_number(rest, &result.misses);
    return result;
}

/* ---- at the slot's primary ---- */

/* Counts the read of an input. A miss raises no event here, because only the command knows whether
 * it gets as far as that key. */
static void count_read(struct call *call, struct bytes key, struct object *object)
{
    if (object == NULL) {
        call->misses++;
    } else {
        (void)call_count_read(call, key, object);
    }
}

static struct object *find_fetched(struct call *call, size_t index)
{
    return call_find(call, call->argv[index], key_argument_hash(call, index, FETCH_FIRST_KEY));
}

/* False without memory. */
static bool reply_fetched(struct call *call, size_t index)
{
    struct object *object = find_fetched(call, index);
    count_read(call, call->argv[index], object);
    if (object == NULL) {
        reply_null(call->reply);
        return true;
    }
    struct buf dump = {0};
    object_dump(object, &dump);
    const bool is_dumped = !dump.failed;
    if (is_dumped) {
        reply_bulk_consuming(call->reply, buf_bytes(&dump));
    }
    buf_deinit(&dump);
    return is_dumped;
}

/* torc.fetch limit key... */
void torc_fetch_command(struct call *call)
{
    const size_t count = call->argc - FETCH_FIRST_KEY;
    uint64_t limit;
    if (!parse_uint64(call->argv[1], &limit)) {
        reply_error(call->reply, MALFORMED);
        return;
    }
    if (call_defer(call, count)) {
        return;
    }
    uint64_t memory = 0;
    for (size_t i = FETCH_FIRST_KEY; i < call->argc; i++) {
        const struct object *object = find_fetched(call, i);
        memory += object == NULL ? 0 : object_text_memory(object);
    }
    if (memory > limit) {
        reply_integer(call->reply, (int64_t)memory); /* a later step counts the reads */
        return;
    }
    if (call_defer_copy(call, memory)) {
        return;
    }
    const size_t savepoint = reply_savepoint(call);
    reply_array(call->reply, count);
    for (size_t i = FETCH_FIRST_KEY; i < call->argc; i++) {
        if (!reply_fetched(call, i)) {
            reply_drop(call->reply, savepoint);
            call_reply_no_memory(call);
            return;
        }
    }
}

/* Reads a count of items of `each` arguments at *at, and moves behind the items. False: not even
 * one argument follows them. */
static bool read_items(const struct call *call, size_t *at, size_t each, const struct bytes **items,
                       size_t *count)
{
    uint64_t number;
    const size_t left = call->argc - *at - 1;
    if (left == 0 || !parse_uint64(call->argv[*at], &number) || number > (left - 1) / each) {
        return false;
    }
    *items = call->argv + *at + 1;
    *count = (size_t)number;
    *at += 1 + each * *count;
    return true;
}

/* Returns the client's command, or NULL if the step is malformed. */
static const struct command *read_step(const struct call *call, struct combine_step *step)
{
    size_t at = 1;
    if (call->clock == NULL || !read_items(call, &at, 1, &step->staying, &step->staying_count) ||
        step->staying_count == 0 || !read_items(call, &at, 2, &step->copies, &step->copy_count)) {
        return NULL;
    }
    step->argv = call->argv + at;
    step->argc = call->argc - at;
    const struct command *command = command_find(worker_node(call->worker)->commands, *step->argv);
    command = command == NULL ? NULL : command_resolve(command, step->argv, step->argc);
    const bool is_valid = command != NULL && command_has(command, TRAIT_COMBINES) &&
                          command_arity_ok(command, step->argc);
    return is_valid ? command : NULL;
}

/* As call_defer, for restoring the copies. They stay in memory together, and a helper would count
 * all but the last as working memory, of which a full node has little. */
static bool defer_copies(struct call *call, const struct combine_step *step)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < step->copy_count; i++) {
        bytes += step->copies[2 * i + 1].size;
    }
    if (call_defer(call, step->copy_count + bytes / DUMP_MEMBER_BYTES)) {
        return true;
    }
    for (size_t i = 0; i < step->copy_count; i++) {
        bytes += member_memory_of_dump(step->copies[2 * i + 1]);
    }
    headroom_entitle(call->worker, bytes);
    return false;
}

/* Lends the staying keys that exist. lent->names has room for all. */
static void lend(struct call *call, const struct combine_step *step, struct lent_keys *lent)
{
    for (size_t i = 0; i < step->staying_count; i++) {
        const struct bytes key = step->staying[i];
        struct object *object = call_find(call, key, key_hash(key));
        count_read(call, key, object);
        if (object != NULL) {
            lent->names[lent->count++] = key;
        }
    }
    lent_keys_sort(lent);
}

/* The client's command, as the scratch keyspace executes it. */
struct inner {
    const struct command *command;
    struct bytes *argv;
    size_t argc;
    char *result_key; /* NULL if the command stores nothing */
    size_t result_key_size;
};

/* The destination may be a lent input too, which the handler must not replace. So it gets a name
 * that is longer than any of the keys. False without memory. */
static bool rename_destination(struct inner *inner)
{
    const struct command *command = inner->command;
    const size_t end = command_keys_end(command, inner->argv, inner->argc);
    size_t destination = 0;
    size_t longest = 0;
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        destination = key_access_may_write(command, i) ? i : destination;
        longest = inner->argv[i].size > longest ? inner->argv[i].size : longest;
    }
    if (destination == 0) {
        return true;
    }
    inner->result_key_size = longest + 1;
    inner->result_key = calloc(inner->result_key_size, 1);
    inner->argv[destination] = (struct bytes){inner->result_key, inner->result_key_size};
    return inner->result_key != NULL;
}

static void reply_stored(struct call *call, const struct scratch *scratch,
                         const struct inner *inner)
{
    if (inner->result_key == NULL) {
        reply_null(call->reply);
        return;
    }
    const struct bytes argv[] = {bytes_of(SCRATCH_DUMP_NAME),
                                 {inner->result_key, inner->result_key_size}};
    scratch_ask(scratch, argv, 2, call->reply->out);
}

static void reply_misses(struct call *call, const struct buf *misses)
{
    const size_t savepoint = reply_savepoint(call);
    struct message miss;
    struct reader reader;
    size_t count = 0;
    call->reply->out->failed = call->reply->out->failed || misses->failed;
    reader_init(&reader, buf_bytes(misses));
    for (; !misses->failed && message_next(&reader, &miss); count++) {
        reply_bulk(call->reply, miss.payload);
    }
    reply_array_before(call, savepoint, count);
}

static void execute(struct call *call, const struct combine_step *step, const struct inner *inner,
                    struct scratch scratch)
{
    for (size_t i = 0; i < step->copy_count; i++) {
        const struct bytes *copy = step->copies + 2 * i;
        if (!scratch_restore(&scratch, copy[0], copy[1], 0, call->reply->out)) {
            return;
        }
    }
    struct buf misses = {0};
    scratch.misses = misses_have_events(call->worker->node) ? &misses : NULL;
    reply_array(call->reply, 3);
    if (scratch_run(&scratch, inner->command, inner->argv, inner->argc, call->reply->out) ==
        SCRATCH_TAKES_LONG) {
        call->outcome = CALL_TAKES_LONG;
    } else {
        reply_stored(call, &scratch, inner);
        reply_misses(call, &misses);
    }
    buf_deinit(&misses);
}

/* torc.combine count key... count [key dump]... command argument... */
void torc_combine_command(struct call *call)
{
    struct combine_step step;
    const struct command *command = read_step(call, &step);
    if (command == NULL) {
        reply_error(call->reply, MALFORMED);
        return;
    }
    if (defer_copies(call, &step)) {
        return;
    }
    struct lent_keys lent = {.from = call->keys,
                             .names = malloc(step.staying_count * sizeof(*lent.names))};
    struct inner inner = {
        .command = command, .argv = malloc(step.argc * sizeof(*inner.argv)), .argc = step.argc};
    const struct scratch scratch = {.worker = call->worker,
                                    .keys = scratch_keys(call->worker, 0),
                                    .clock = call->clock,
                                    .protocol = call->reply->protocol,
                                    .lent = &lent,
                                    .may_defer = call->may_defer};
    if (inner.argv != NULL) {
        (void)put_words(inner.argv, step.argv, step.argc);
    }
    if (scratch.keys == NULL || lent.names == NULL || inner.argv == NULL ||
        !rename_destination(&inner)) {
        call_reply_no_memory(call);
    } else {
        lend(call, &step, &lent);
        execute(call, &step, &inner, scratch);
        scratch_clear(call->worker, scratch.keys);
    }
    free(inner.result_key);
    free(inner.argv);
    free(lent.names);
}
