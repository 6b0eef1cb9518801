#include "node/transactions/plan/combine_values.h"

#include "base/error.h"
#include "base/limits.h"
#include "base/tight_buf.h"
#include "node/commands/command.h"
#include "node/commands/held_messages.h"
#include "node/commands/key_access.h"
#include "node/core/worker.h"
#include "node/resp/element.h"
#include "node/transactions/plan/large_inputs.h"
#include "node/transactions/plan/probe.h"
#include "node/transactions/plan/write_back.h"

#include <assert.h>
#include <stdlib.h>

/* The other inputs travel twice to reach those that stay: to the coordinator, and on from there. If
 * they are more than so many times as large, it is cheaper to fetch all. */
#define TRAVELLING_TIMES_MAX 2
#define TRAVELLING_BYTES_MAX (CONNECTION_INPUT_MAX / 2) /* they must fit into one request */
/* The bound travels to each input that it narrows, and as much may come back. That is worth it if
 * it saves copying so many times its size. */
#define NARROWING_TIMES_MIN 4

enum place {
    PLACE_KNOWN,   /* the values are here, do not exist, or are not needed */
    PLACE_UNKNOWN, /* the keys are to be asked, or have been asked in this round */
    PLACE_LARGE,   /* only the size of the values is here */
    PLACE_STAYS,   /* the command is executed in their slot */
};

/*
 * A key among the arguments. Keys are asked in lists. If large inputs may stay, all inputs of a
 * slot form one list, and they stay or travel together. Any other key is a list of its own.
 */
struct named_key {
    struct bytes key;        /* borrowed from the command */
    struct named_key *first; /* the first argument with this key; perhaps this one */
    uint16_t slot;
    bool may_change;   /* the command may write this argument */
    bool only_creates; /* but not if the key exists */

    /* Only in `first`. */
    bool is_input;          /* the command needs its value */
    bool exists;            /* or may exist, if it is an input that was not fetched */
    bool has_wrong_type;    /* narrowing it has failed for that */
    struct bytes dump;      /* in a step's reply, or in `held`; data is NULL if it is not here */
    int64_t expire_at_ms;   /* 0 or less: never, or the command does not care */
    struct named_key *next; /* in its list */
    struct named_key *head; /* of its list, if it is an input that may stay; else NULL */

    /* Only in the head of a list. All other keys are at PLACE_KNOWN. */
    uint8_t place; /* enum place */
    uint64_t size; /* of the list's dumps, or the memory of its large values */

    struct buf held; /* a dump that outlasts its round, or that a step borrows */
};

void combine_values_deinit(struct combined_values *values)
{
    for (size_t i = 0; i < values->key_count; i++) {
        buf_deinit(&values->keys[i].held);
    }
    free(values->keys);
    buf_deinit(&values->answer);
}

size_t combine_values_memory(const struct combined_values *values)
{
    return values->key_count * sizeof(*values->keys);
}

/* ---- the keys ---- */

static int by_slot_key_and_position(const void *left, const void *right)
{
    const struct named_key *a = *(struct named_key *const *)left;
    const struct named_key *b = *(struct named_key *const *)right;
    const int order = a->slot != b->slot ? a->slot - b->slot : bytes_compare(a->key, b->key);
    return order != 0 ? order : (a > b) - (a < b);
}

/* Leaves it to the first argument with each key to ask for that key. */
static void find_repeats(struct named_key *const *sorted, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct named_key *named = sorted[i];
        if (bytes_equal(named->key, sorted[i - 1]->key)) {
            named->first = sorted[i - 1]->first;
            named->first->is_input = named->first->is_input || named->is_input;
            named->is_input = false;
            named->place = PLACE_KNOWN;
        }
    }
}

/* Puts the inputs of each slot into one list. If there is only one list, its size does not matter:
 * it stays. */
static void link_inputs(struct named_key *const *sorted, size_t count)
{
    struct named_key *head = NULL;
    struct named_key *last = NULL;
    size_t lists = 0;
    for (size_t i = 0; i < count; i++) {
        struct named_key *named = sorted[i];
        if (!named->is_input) {
            continue;
        }
        if (last != NULL && last->slot == named->slot) {
            last->next = named;
            named->place = PLACE_KNOWN;
        } else {
            head = named;
            lists++;
        }
        named->exists = true;
        named->head = head;
        last = named;
    }
    if (lists == 1) {
        head->place = PLACE_STAYS;
    }
}

/* 0 or TORC_ENOMEM. */
static int make_lists(const struct combined_values *values)
{
    struct named_key **sorted = malloc(values->key_count * sizeof(struct named_key *));
    if (sorted == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < values->key_count; i++) {
        sorted[i] = &values->keys[i];
    }
    qsort(sorted, values->key_count, sizeof(struct named_key *), by_slot_key_and_position);
    find_repeats(sorted, values->key_count);
    if (values->leaves_inputs) {
        link_inputs(sorted, values->key_count);
    }
    free(sorted);
    return TORC_OK;
}

/* 0 or TORC_ENOMEM. */
static int read_keys(struct combined_values *values, const struct values_request *request,
                     const struct plan *plan)
{
    const struct command *command = request->command;
    const size_t first = (size_t)command->first_key;
    const size_t end = command_keys_end(command, request->argv, request->argc);
    size_t count = 0;
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        count++;
    }
    assert(count > 1);
    values->keys = calloc(count, sizeof(*values->keys));
    if (values->keys == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        const unsigned access = i == first ? command->access : command->access_rest;
        const bool overwrites = (access & KEY_OVERWRITE) != 0;
        struct named_key *named = &values->keys[values->key_count++];
        *named = (struct named_key){.key = request->argv[i],
                                    .first = named,
                                    .slot = plan_slot(plan, request->argv[i]),
                                    .may_change = (command->flags & COMMAND_WRITE) != 0 &&
                                                  key_access_may_write(command, i),
                                    .only_creates = overwrites && (access & KEY_INSERT) != 0,
                                    .is_input = !overwrites,
                                    .place = PLACE_UNKNOWN};
    }
    return make_lists(values);
}

/* The head of the first list at this place, or NULL. */
static const struct named_key *find_list(const struct combined_values *values, enum place place)
{
    for (size_t i = 0; i < values->key_count; i++) {
        if (values->keys[i].place == place) {
            return &values->keys[i];
        }
    }
    return NULL;
}

/* Writes the keys of a list to `keys`, and returns their number. */
static size_t put_keys(const struct named_key *head, struct bytes *keys)
{
    size_t count = 0;
    for (const struct named_key *named = head; named != NULL; named = named->next) {
        keys[count++] = named->key;
    }
    return count;
}

/* Lets the largest of the large lists stay, if that is worth it. The others are asked again. */
static void place_large_inputs(const struct combined_values *values)
{
    struct named_key *largest = NULL;
    uint64_t all_bytes = 0;
    for (size_t i = 0; i < values->key_count; i++) {
        struct named_key *head = &values->keys[i];
        all_bytes += head->size;
        if (head->place == PLACE_LARGE) {
            head->place = PLACE_UNKNOWN;
            largest = largest == NULL || head->size > largest->size ? head : largest;
        }
    }
    if (largest == NULL) {
        return;
    }
    const uint64_t travelling_bytes = all_bytes - largest->size;
    if (travelling_bytes <= TRAVELLING_TIMES_MAX * largest->size &&
        travelling_bytes <= TRAVELLING_BYTES_MAX) {
        largest->place = PLACE_STAYS;
    }
}

/* ---- fetching ---- */

static int add_probe(struct plan *plan, const struct node *node, const char *name, struct bytes key)
{
    return probe_add(plan, node, (const struct bytes[]){bytes_of(name), key}, 2);
}

/* Adds the questions for all lists at PLACE_UNKNOWN. */
static int ask(const struct combined_values *values, const struct worker *worker, struct plan *plan,
               bool only_small)
{
    const struct node *node = worker->node;
    struct bytes *keys = malloc(values->key_count * sizeof(*keys));
    int result = keys == NULL ? TORC_ENOMEM : TORC_OK;
    for (size_t i = 0; i < values->key_count && result == TORC_OK; i++) {
        const struct named_key *head = &values->keys[i];
        if (head->place != PLACE_UNKNOWN) {
            continue;
        }
        if (!head->is_input) {
            result = add_probe(plan, node, "exists", head->key);
        } else if (values->leaves_inputs) {
            result = large_inputs_add_fetch(plan, node, keys, put_keys(head, keys), only_small);
        } else {
            result = add_probe(plan, node, SCRATCH_DUMP_NAME, head->key);
            result = result != TORC_OK ? result : add_probe(plan, node, "pexpiretime", head->key);
        }
    }
    free(keys);
    return result;
}

/* `dumps`: a dump or a null for each key of the list. */
static void take_dumps(struct named_key *head, struct bytes dumps)
{
    head->size = dumps.size;
    for (struct named_key *named = head; named != NULL; named = named->next) {
        named->dump = element_text(element_take(&dumps));
        named->exists = named->dump.data != NULL;
    }
}

/* Takes the replies to what `ask` has asked for one list. Returns the last one that it took, which
 * may be an error. */
static struct bytes take_list(const struct combined_values *values, struct named_key *head,
                              struct plan *plan)
{
    const struct bytes found = plan_take(plan, head->slot);
    if (element_is_error(found)) {
        return found;
    }
    struct bytes body;
    const int64_t number = element_number(found, &body);
    head->place = PLACE_KNOWN;
    if (!head->is_input) {
        head->exists = number > 0;
    } else if (!values->leaves_inputs) {
        const struct bytes expiry = plan_take(plan, head->slot);
        take_dumps(head, found);
        head->expire_at_ms = element_number(expiry, &body);
        return expiry;
    } else if (*found.data == ':') {
        head->place = PLACE_LARGE;
        head->size = (uint64_t)number;
    } else {
        take_dumps(head, body);
    }
    return found;
}

/* False: values->answer has an error. */
static bool take_keys(struct combined_values *values, struct plan *plan)
{
    for (size_t i = 0; i < values->key_count; i++) {
        if (values->keys[i].place != PLACE_UNKNOWN) {
            continue;
        }
        const struct bytes last = take_list(values, &values->keys[i], plan);
        if (element_is_error(last)) {
            buf_append(&values->answer, last.data, last.size);
            return false;
        }
    }
    return true;
}

/* Moves the dumps out of the round's replies, and drops its steps. 0 or TORC_ENOMEM. */
static int hold_dumps(const struct combined_values *values, struct plan *plan)
{
    int result = TORC_OK;
    for (size_t i = 0; i < values->key_count && result == TORC_OK; i++) {
        struct named_key *named = &values->keys[i];
        if (named->dump.data != NULL && buf_size(&named->held) == 0) {
            buf_begin_tight(&named->held, named->dump.size);
            buf_append_consuming(&named->held, named->dump.data, named->dump.size);
            named->dump = buf_bytes(&named->held);
            result = named->held.failed ? TORC_ENOMEM : TORC_OK;
        }
    }
    plan_clear_steps(plan);
    return result;
}

/* Drops the round's steps, and all dumps. */
static void drop_dumps(const struct combined_values *values, struct plan *plan)
{
    plan_clear_steps(plan);
    for (size_t i = 0; i < values->key_count; i++) {
        buf_deinit(&values->keys[i].held);
        values->keys[i].dump = (struct bytes){NULL, 0};
    }
}

/* ---- the last round ---- */

/* Reads a missed key again in its own slot, which raises the keymiss event there. */
static int repeat_miss(const struct values_request *request, struct plan *plan, struct bytes key)
{
    const struct bytes argv[] = {BYTES_LITERAL("exists"), key};
    return plan_add(plan, command_find(request->scratch.worker->node->commands, *argv), argv, 2);
}

/* True if a command that has succeeded has written this argument. That counts even if the value is
 * the same as before, as it does for WATCH and notifications within one slot. */
static bool is_written(const struct named_key *named)
{
    return named->may_change && !(named->only_creates && named->first->exists);
}

/* Adds the write of `held`, or the deletion of the key if that is empty. */
static int add_write(const struct values_request *request, struct plan *plan,
                     const struct named_key *named, int64_t expire_at_ms)
{
    const struct write_back write = {.origin = request->command,
                                     .key = named->key,
                                     .dump = buf_bytes(&named->held),
                                     .expire_at_ms = expire_at_ms};
    if (named->held.failed) {
        return TORC_ENOMEM;
    }
    return write.dump.size == 0 && !named->first->exists
               ? TORC_OK
               : write_back_add(plan, request->scratch.worker->node, &write);
}

/* Moves the dump in `element`, a reply to DUMP, to `held`. An error must not look like a key that
 * was deleted. */
static void hold_result(struct buf *held, struct bytes element)
{
    const struct bytes dump = element_text(element);
    buf_append_consuming(held, dump.data, dump.size);
    held->failed = held->failed || element.size == 0 || element_is_error(element);
}

static enum plan_state finish(struct combined_values *values, struct buf *reply)
{
    if (values->answer.failed) {
        return plan_steps_or_failure(TORC_ENOMEM, reply);
    }
    buf_append_consuming(reply, buf_head(&values->answer), buf_size(&values->answer));
    return PLAN_DONE;
}

/* After the command was executed. `result`: of adding the writes and the misses. */
static enum plan_state write_or_finish(struct combined_values *values, const struct plan *plan,
                                       int result, struct buf *reply)
{
    values->awaited = VALUES_WRITTEN;
    return result == TORC_OK && plan_steps(plan) == NULL ? finish(values, reply)
                                                         : plan_steps_or_failure(result, reply);
}

static enum plan_state check_writes(struct combined_values *values, const struct plan *plan,
                                    struct buf *reply)
{
    for (const struct step *step = plan_steps(plan); step != NULL; step = step->next) {
        struct bytes left = step->left;
        for (struct bytes one; (one = element_take(&left)).size > 0;) {
            if (element_is_error(one)) {
                buf_reset(reply, 0);
                buf_append(reply, one.data, one.size);
                return PLAN_FAILED; /* other keys may have been written, and must be undone */
            }
        }
    }
    return finish(values, reply);
}

/* ---- executing at the coordinator ---- */

/* False: values->answer has an error. */
static bool restore_keys(struct combined_values *values, const struct scratch *scratch)
{
    bool is_restored = true;
    for (size_t i = 0; i < values->key_count && is_restored; i++) {
        const struct named_key *named = &values->keys[i];
        if (named->dump.data != NULL) {
            is_restored = scratch_restore(scratch, named->key, named->dump, named->expire_at_ms,
                                          &values->answer);
        } else if (named->is_input ? named->has_wrong_type : named->exists) {
            /* Any value will do for a key that is no input, and any string for a wrong type. */
            is_restored = keyspace_set_integer(scratch->keys, named->key, key_hash(named->key), 0,
                                               0, NULL) == TORC_OK;
            values->answer.failed = values->answer.failed || !is_restored;
        }
    }
    return is_restored;
}

/* Adds the write of what the scratch keyspace has under the key. */
static int write_from_scratch(const struct values_request *request, struct plan *plan,
                              struct named_key *named)
{
    const struct scratch *scratch = &request->scratch;
    const struct bytes argv[] = {bytes_of(SCRATCH_DUMP_NAME), named->key};
    struct buf dump = {0};
    uint64_t expire_at_ms;
    scratch_ask(scratch, argv, 2, &dump);
    hold_result(&named->held, dump.failed ? (struct bytes){NULL, 0} : buf_bytes(&dump));
    buf_deinit(&dump);
    (void)keyspace_find_with_expiry(scratch->keys, named->key, key_hash(named->key), &expire_at_ms);
    return add_write(request, plan, named, (int64_t)expire_at_ms);
}

static enum plan_state execute_here(struct combined_values *values,
                                    const struct values_request *request, struct plan *plan,
                                    struct buf *reply)
{
    struct buf misses = {0};
    struct scratch scratch = request->scratch;
    scratch.misses = misses_have_events(scratch.worker->node) ? &misses : NULL;
    scratch.may_defer = !scratch.worker->is_helper;
    const bool is_restored = restore_keys(values, &scratch);
    drop_dumps(values, plan);
    const enum scratch_result outcome =
        is_restored
            ? scratch_run(&scratch, request->command, request->argv, request->argc, &values->answer)
            : SCRATCH_READ;
    struct message miss;
    struct reader reader;
    int result = misses.failed ? TORC_ENOMEM : TORC_OK;
    reader_init(&reader, buf_bytes(&misses));
    while (result == TORC_OK && message_next(&reader, &miss)) {
        result = repeat_miss(request, plan, miss.payload);
    }
    buf_deinit(&misses);
    /* A destination that was narrowed to nothing is missing here, so its deletion changes nothing.
     * A command that has failed may still have removed expired fields from a copy. */
    const bool may_have_written =
        outcome == SCRATCH_WROTE || (outcome == SCRATCH_READ && values->awaited == VALUES_NARROWED);
    const bool has_written = may_have_written && !element_is_error(buf_bytes(&values->answer));
    for (size_t i = 0; has_written && i < values->key_count && result == TORC_OK; i++) {
        if (is_written(&values->keys[i])) {
            result = write_from_scratch(request, plan, &values->keys[i]);
        }
    }
    scratch_clear(scratch.worker, scratch.keys);
    return outcome == SCRATCH_TAKES_LONG ? PLAN_AGAIN_LONG
                                         : write_or_finish(values, plan, result, reply);
}

/* ---- executing in the slot of the inputs that stay ---- */

static int add_combine(struct combined_values *values, const struct values_request *request,
                       struct plan *plan)
{
    struct bytes *staying = malloc(3 * values->key_count * sizeof(*staying));
    if (staying == NULL) {
        return TORC_ENOMEM;
    }
    struct bytes *copies = staying + values->key_count;
    struct combine_step step = {.staying = staying,
                                .staying_count = put_keys(find_list(values, PLACE_STAYS), staying),
                                .copies = copies,
                                .argv = request->argv,
                                .argc = request->argc};
    for (size_t i = 0; i < values->key_count; i++) {
        const struct named_key *named = &values->keys[i];
        if (named->dump.data != NULL) {
            copies[2 * step.copy_count] = named->key;
            copies[2 * step.copy_count++ + 1] = named->dump;
        }
    }
    values->awaited = VALUES_COMBINED;
    const int result = large_inputs_add_combine(plan, request->scratch.worker->node, &step);
    free(staying);
    return result;
}

static enum plan_state use_combined(struct combined_values *values,
                                    const struct values_request *request, struct plan *plan,
                                    struct buf *reply)
{
    const uint16_t slot = find_list(values, PLACE_STAYS)->slot;
    const struct combine_result combined = large_inputs_read_result(plan_take(plan, slot));
    const bool has_failed = element_is_error(combined.reply);
    struct named_key *destination = NULL;
    for (size_t i = 0; i < values->key_count && !has_failed; i++) {
        destination = is_written(&values->keys[i]) ? &values->keys[i] : destination;
    }
    struct buf stored = {0};
    struct buf misses = {0};
    buf_append_consuming(&values->answer, combined.reply.data, combined.reply.size);
    buf_append(&misses, combined.misses.data, combined.misses.size);
    hold_result(&stored, combined.stored);
    drop_dumps(values, plan);

    int result = misses.failed ? TORC_ENOMEM : TORC_OK;
    for (size_t size; result == TORC_OK && (size = element_size(buf_bytes(&misses))) > 0;
         buf_consume(&misses, size)) {
        result = repeat_miss(request, plan, element_text(buf_bytes(&misses)));
    }
    buf_deinit(&misses);
    if (destination == NULL) {
        buf_deinit(&stored);
    } else {
        destination->held = stored;
        result = result != TORC_OK ? result : add_write(request, plan, destination, 0);
    }
    return write_or_finish(values, plan, result, reply);
}

/* ---- narrowing the large inputs to the members of a bound ---- */

static bool is_large_input(const struct named_key *named)
{
    return named->head != NULL && named->head->place == PLACE_LARGE;
}

/* The size of the input's dump; or of its whole list, if that is large. */
static uint64_t input_size(const struct named_key *input)
{
    return is_large_input(input) ? input->head->size : input->dump.size;
}

/* The command's smallest bound; NULL if it has none. */
static struct named_key *find_bound(const struct combined_values *values,
                                    const struct command *command)
{
    const enum bound_rule rule = large_inputs_bound_rule(command);
    struct named_key *bound = NULL;
    for (size_t i = 0; i < values->key_count && rule != BOUND_NONE; i++) {
        struct named_key *input = values->keys[i].first;
        if (!values->keys[i].may_change &&
            (bound == NULL || (rule == BOUND_ANY_INPUT && input_size(input) < input_size(bound)))) {
            bound = input;
        }
    }
    return bound;
}

/* Without narrowing, all large lists but the largest are copied. */
static bool is_worth_narrowing(const struct combined_values *values, const struct named_key *bound)
{
    uint64_t all_bytes = 0;
    uint64_t largest_bytes = 0;
    uint64_t travelling_bytes = 0;
    for (size_t i = 0; i < values->key_count; i++) {
        const struct named_key *named = &values->keys[i];
        if (is_large_input(named) && named->head != bound->head) {
            all_bytes += named->size;
            largest_bytes = named->size > largest_bytes ? named->size : largest_bytes;
            travelling_bytes += input_size(bound);
        }
    }
    return NARROWING_TIMES_MIN * travelling_bytes < all_bytes - largest_bytes &&
           travelling_bytes <= TRAVELLING_BYTES_MAX;
}

/* Adds the steps that narrow all large inputs. A large bound is fetched first. */
static int narrow(struct combined_values *values, const struct values_request *request,
                  struct plan *plan, const struct named_key *bound)
{
    const struct worker *worker = request->scratch.worker;
    int result = hold_dumps(values, plan);
    if (result == TORC_OK && is_large_input(bound)) {
        bound->head->place = PLACE_UNKNOWN;
        return ask(values, worker, plan, false);
    }
    values->awaited = VALUES_NARROWED;
    for (size_t i = 0; i < values->key_count && result == TORC_OK; i++) {
        if (is_large_input(&values->keys[i])) {
            const struct narrowing_step step = {.command = request->command,
                                                .key = values->keys[i].key,
                                                .bound = bound->key,
                                                .bound_dump = bound->dump};
            result = large_inputs_add_narrowing(plan, worker->node, &step);
        }
    }
    return result;
}

/* A wrong type is left to the client's command, which knows which error comes first. */
static enum plan_state use_narrowed(struct combined_values *values,
                                    const struct values_request *request, struct plan *plan,
                                    struct buf *reply)
{
    for (size_t i = 0; i < values->key_count; i++) {
        struct named_key *named = &values->keys[i];
        if (!is_large_input(named)) {
            continue;
        }
        const struct combine_result result = large_inputs_read_result(plan_take(plan, named->slot));
        const struct bytes narrowed = element_is_error(result.reply) ? result.reply : result.stored;
        named->has_wrong_type = bytes_begin_with(narrowed, BYTES_LITERAL("-WRONGTYPE "));
        if (!element_is_error(narrowed)) {
            named->dump = element_text(narrowed);
        } else if (!named->has_wrong_type) {
            buf_append(&values->answer, narrowed.data, narrowed.size);
            return finish(values, reply);
        }
    }
    return execute_here(values, request, plan, reply);
}

/* ---- the rounds ---- */

static int begin(struct combined_values *values, const struct values_request *request,
                 struct plan *plan)
{
    const struct worker *worker = request->scratch.worker;
    values->awaited = VALUES_FETCHED;
    int result = read_keys(values, request, plan);
    result = result != TORC_OK ? result : ask(values, worker, plan, true);
    if (result == TORC_OK && find_list(values, PLACE_STAYS) != NULL) {
        result = add_combine(values, request, plan);
    }
    return result;
}

static enum plan_state use_fetched(struct combined_values *values,
                                   const struct values_request *request, struct plan *plan,
                                   struct buf *reply)
{
    const struct named_key *bound = find_bound(values, request->command);
    if (bound != NULL && is_worth_narrowing(values, bound)) {
        return plan_steps_or_failure(narrow(values, request, plan, bound), reply);
    }
    place_large_inputs(values);
    const bool lacks_values = find_list(values, PLACE_UNKNOWN) != NULL;
    if (!lacks_values && find_list(values, PLACE_STAYS) == NULL) {
        return execute_here(values, request, plan, reply);
    }
    int result = hold_dumps(values, plan);
    if (result == TORC_OK) {
        result = lacks_values ? ask(values, request->scratch.worker, plan, false)
                              : add_combine(values, request, plan);
    }
    return plan_steps_or_failure(result, reply);
}

enum plan_state combine_values_next(struct combined_values *values,
                                    const struct values_request *request, struct plan *plan,
                                    struct buf *reply)
{
    if (values->awaited == VALUES_START) {
        return plan_steps_or_failure(begin(values, request, plan), reply);
    }
    if (values->awaited == VALUES_WRITTEN) {
        return check_writes(values, plan, reply);
    }
    if (values->awaited == VALUES_NARROWED) {
        return use_narrowed(values, request, plan, reply);
    }
    if (!take_keys(values, plan)) {
        return finish(values, reply);
    }
    return values->awaited == VALUES_FETCHED ? use_fetched(values, request, plan, reply)
                                             : use_combined(values, request, plan, reply);
}
