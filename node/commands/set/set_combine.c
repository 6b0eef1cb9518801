/*
 * Unions, intersections and differences of the sets of one slot. Where one is stored the replicas
 * are told the command as it was sent: they hold the same sets.
 */
#include "base/error.h"
#include "base/min_max.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/members.h"
#include "node/resp/number.h"
#include "node/store/types/set/set.h"

#include <stdlib.h>

/* A result that is surely smaller than 1/32 of the largest allocation needs no reservation. */
#define SMALL_SHARE 32
/* To estimate the size of a union, a set is compared with at most so many sets, itself included. */
#define COMPARED_MAX 8

/* The sets of the arguments first .. end-1, NULL where there is none; the caller frees them. NULL
 * after it has replied with an error. */
static const struct object **find_sets(struct call *call, size_t first, size_t end)
{
    const struct object **sets = calloc(end - first, sizeof(*sets));
    if (sets == NULL) {
        call_reply_no_memory(call);
        return NULL;
    }
    for (size_t i = first; i < end; i++) {
        bool wrong;
        uint64_t hash = key_argument_hash(call, i, (size_t)call->command->first_key);
        /* It stays what it is: finding others deletes none but those. */
        sets[i - first] = find_typed_read(call, call->argv[i], hash, OBJECT_SET, &wrong);
        if (wrong) {
            free(sets);
            return NULL;
        }
    }
    return sets;
}

static void count_member(void *context, struct bytes member, struct bytes value)
{
    (void)member;
    (void)value;
    ++*(size_t *)context;
}

/* Estimates the bytes of the result. Takes as long as computing the result. */
static uint64_t result_memory(enum set_operation operation, struct set_inputs all)
{
    const bool unites = operation == SET_UNION;
    uint64_t bytes = 0;
    int error = TORC_OK;
    for (size_t i = 0; i < (unites ? all.count : 1) && error == TORC_OK; i++) {
        /* In a union, each set adds the members that the following sets lack. */
        const size_t left = all.count - i;
        const struct set_inputs compared = {
            all.sets + i, unites && left > COMPARED_MAX ? COMPARED_MAX : left, all.meter};
        size_t found = 0;
        error = set_combine(unites ? SET_DIFFERENCE : operation, compared, count_member, &found);
        bytes += found == 0 ? 0 : object_members_memory(all.sets[i], found, set_count(all.sets[i]));
    }
    return bytes;
}

/* The bytes of the sets that contain all members of the result. */
static uint64_t result_memory_max(enum set_operation operation, struct set_inputs inputs)
{
    uint64_t most = 0;
    for (size_t i = 0; i < inputs.count; i++) {
        const uint64_t bytes = inputs.sets[i] == NULL ? 0 : object_memory(inputs.sets[i]);
        if (i == 0 || operation == SET_UNION) {
            most += bytes;
        } else if (operation == SET_INTERSECTION && bytes < most) {
            most = bytes;
        }
    }
    return most;
}

/* As call_defer. Each member that is walked takes a step, and its first lookup another. */
static bool defer_walk(struct call *call, enum set_operation operation, struct set_inputs inputs)
{
    uint64_t walked = 0;
    for (size_t i = 0; i < inputs.count; i++) {
        const uint64_t count = inputs.sets[i] == NULL ? 0 : set_count(inputs.sets[i]);
        if (i == 0 || operation == SET_UNION) {
            walked += count;
        } else if (operation == SET_INTERSECTION) {
            walked = min_u64(walked, count);
        }
    }
    return defer_if_long(call, operation != SET_UNION && inputs.count > 1 ? 2 * walked : walked);
}

/* As call_defer_copy, for the result that is to be stored. */
static bool defer_result(struct call *call, enum set_operation operation, struct set_inputs inputs)
{
    if (result_memory_max(operation, inputs) <= keyspace_allocation_max(call->keys) / SMALL_SHARE) {
        return false;
    }
    const uint64_t bytes = result_memory(operation, inputs);
    return call_is_deferred(call) || call_defer_copy(call, bytes);
}

struct result {
    struct reply_writer *reply;
    size_t count;
};

static void collect(void *context, struct bytes member, struct bytes value)
{
    (void)value;
    struct result *result = context;
    reply_bulk(result->reply, member);
    result->count++;
}

static void combine(struct call *call, enum set_operation operation)
{
    const struct object **sets = find_sets(call, 1, call->argc);
    if (sets == NULL) {
        return;
    }
    const struct set_inputs inputs = {sets, call->argc - 1, call_meter(call)};
    struct result result = {.reply = call->reply};
    const size_t savepoint = reply_savepoint(call);
    const int error = defer_walk(call, operation, inputs)
                          ? TORC_ETOOBIG
                          : set_combine(operation, inputs, collect, &result);
    free(sets);
    if (error == TORC_ENOMEM) {
        call_reply_no_memory(call);
        return;
    }
    const size_t end = reply_savepoint(call);
    reply_set(call->reply, result.count);
    reply_header_before(call, savepoint, end);
}

void sunion_command(struct call *call)
{
    combine(call, SET_UNION);
}

void sinter_command(struct call *call)
{
    combine(call, SET_INTERSECTION);
}

void sdiff_command(struct call *call)
{
    combine(call, SET_DIFFERENCE);
}

static void store(struct call *call, enum set_operation operation)
{
    const struct object **sets = find_sets(call, 2, call->argc);
    if (sets == NULL) {
        return;
    }
    const struct set_inputs inputs = {sets, call->argc - 2, call_meter(call)};
    size_t count = 0;
    struct bytes target = call->argv[1];
    bool existed = call_find(call, target, call->hash) != NULL;
    const int error =
        defer_walk(call, operation, inputs) || defer_result(call, operation, inputs)
            ? TORC_ETOOBIG
            : keyspace_set_combine(call->keys, target, call->hash, operation, inputs, &count);
    free(sets);
    if (call_is_deferred(call) || !member_change_ok(call, "set", error)) {
        return;
    }
    if (count > 0) {
        keyspace_touch(call->keys, keyspace_find(call->keys, target, call->hash));
        call_effect_verbatim(call);
    } else if (existed) {
        call_effect_delete(call, target);
    }
    reply_integer(call->reply, (int64_t)count);
}

void sunionstore_command(struct call *call)
{
    store(call, SET_UNION);
}

void sinterstore_command(struct call *call)
{
    store(call, SET_INTERSECTION);
}

void sdiffstore_command(struct call *call)
{
    store(call, SET_DIFFERENCE);
}

/* SINTERCARD numkeys key [key ...] [LIMIT limit] */
static bool limit_parse(struct call *call, size_t index, size_t *out)
{
    *out = SIZE_MAX;
    for (; index < call->argc; index += 2) {
        int64_t limit;
        if (!call_argument_is(call, index, "limit") || index + 1 == call->argc) {
            call_reply_syntax_error(call);
            return false;
        }
        if (!parse_int64(call->argv[index + 1], &limit) || limit < 0) {
            reply_error(call->reply, "ERR LIMIT can't be negative");
            return false;
        }
        *out = limit == 0 ? SIZE_MAX : (size_t)limit;
    }
    return true;
}

void sintercard_command(struct call *call)
{
    int64_t keys;
    size_t limit;
    if (!parse_int64(call->argv[1], &keys) || keys < 1) {
        reply_error(call->reply, "ERR numkeys should be greater than 0");
        return;
    }
    if ((uint64_t)keys > call->argc - 2) {
        reply_error(call->reply, "ERR Number of keys can't be greater than number of args");
        return;
    }
    size_t end = 2 + (size_t)keys;
    if (!limit_parse(call, end, &limit)) {
        return;
    }
    const struct object **sets = find_sets(call, 2, end);
    if (sets != NULL) {
        const struct set_inputs inputs = {sets, (size_t)keys, call_meter(call)};
        if (limit != SIZE_MAX || !defer_walk(call, SET_INTERSECTION, inputs)) {
            reply_integer(call->reply, (int64_t)set_intersection_count(inputs, limit));
        }
        free(sets);
    }
}
