/* Unions, intersections and differences of sets. */
#include "base/error.h"
#include "base/limits.h"
#include "node/store/types/set/set.h"
#include "node/store/types/set/set_form.h"

#define SLICE 64 /* members looked at before a limit is */

/* One of the sets is walked; what of it is wanted the others tell. */
struct comparison {
    struct set_inputs inputs;
    size_t walked;  /* index of the one that is */
    bool in_others; /* wanted: what is in all of them, else in none */
    bool is_stopped;
    size_t found;
    size_t limit; /* of them to be visited */
    member_visitor *visit;
    void *context;
};

static void compare_member(void *context, struct bytes member, struct bytes value)
{
    struct comparison *comparison = context;
    const struct set_inputs inputs = comparison->inputs;
    const uint64_t steps = METER_MEMBER_STEPS + member.size / METER_STEP_BYTES;
    bool is_wanted = comparison->found < comparison->limit && !comparison->is_stopped;
    for (size_t i = 0; i < inputs.count && is_wanted; i++) {
        const struct object *set = inputs.sets[i];
        comparison->is_stopped = !meter_spend(inputs.meter, set == NULL ? 1 : steps);
        is_wanted = !comparison->is_stopped && (i == comparison->walked || set == NULL ||
                                                set_has(set, member) == comparison->in_others);
    }
    comparison->found += is_wanted;
    if (is_wanted && comparison->visit != NULL) {
        comparison->visit(comparison->context, member, value);
    }
}

/* 0, or TORC_ETOOBIG if the meter has stopped it. */
static int compare(struct comparison *comparison)
{
    const struct object *walked = comparison->inputs.sets[comparison->walked];
    uint64_t cursor = 0;
    do {
        cursor = walked == NULL ? 0 : set_scan(walked, cursor, SLICE, compare_member, comparison);
    } while (cursor != 0 && comparison->found < comparison->limit && !comparison->is_stopped);
    return comparison->is_stopped ? TORC_ETOOBIG : TORC_OK;
}

/* Walks the smallest. */
static struct comparison intersection_of(struct set_inputs inputs, size_t limit)
{
    struct comparison comparison = {.inputs = inputs, .in_others = true, .limit = limit};
    const struct object *const *sets = inputs.sets;
    for (size_t i = 1; i < inputs.count && sets[comparison.walked] != NULL; i++) {
        if (sets[i] == NULL || set_count(sets[i]) < set_count(sets[comparison.walked])) {
            comparison.walked = i;
        }
    }
    return comparison;
}

size_t set_intersection_count(struct set_inputs inputs, size_t limit)
{
    struct comparison comparison = intersection_of(inputs, limit);
    (void)compare(&comparison);
    return comparison.found;
}

/* An intersection or a difference. */
static int pick(enum set_operation operation, struct set_inputs inputs, member_visitor *visit,
                void *context)
{
    struct comparison comparison = operation == SET_INTERSECTION
                                       ? intersection_of(inputs, SIZE_MAX)
                                       : (struct comparison){.inputs = inputs, .limit = SIZE_MAX};
    comparison.visit = visit;
    comparison.context = context;
    return compare(&comparison);
}

static size_t find_largest(struct set_inputs inputs)
{
    const struct object *const *sets = inputs.sets;
    size_t largest = 0;
    for (size_t i = 1; i < inputs.count; i++) {
        if (sets[i] != NULL &&
            (sets[largest] == NULL || set_count(sets[i]) > set_count(sets[largest]))) {
            largest = i;
        }
    }
    return largest;
}

/* The members of the combination, which are the caller's also on failure. */
static int combine(enum set_operation operation, struct set_inputs inputs, struct members **out)
{
    struct gathering gathering = {.members = members_create()};
    int result = gathering.members == NULL ? TORC_ENOMEM : TORC_OK;
    if (operation != SET_UNION && result == TORC_OK) {
        result = pick(operation, inputs, members_gather, &gathering);
    }
    if (operation == SET_UNION && result == TORC_OK) {
        const struct object *largest = inputs.sets[find_largest(inputs)];
        result = table_reserve(&gathering.members->table, largest == NULL ? 0 : set_count(largest));
    }
    for (size_t i = 0; operation == SET_UNION && i < inputs.count && result == TORC_OK; i++) {
        const struct set_inputs one = {inputs.sets + i, 1, inputs.meter};
        result = pick(SET_DIFFERENCE, one, members_gather, &gathering);
    }
    *out = gathering.members;
    return result != TORC_OK ? result : gathering.result;
}

/* Visits the largest set where it is. Only the members that it lacks are gathered first, so that
 * each is visited once. */
static int unite(struct set_inputs inputs, member_visitor *visit, void *context)
{
    const struct object *const *sets = inputs.sets;
    const size_t largest = find_largest(inputs);
    struct gathering rest = {.members = members_create()};
    int result = rest.members == NULL ? TORC_ENOMEM : TORC_OK;
    for (size_t i = 0; i < inputs.count && result == TORC_OK; i++) {
        const struct object *pair[] = {i == largest ? NULL : sets[i], sets[largest]};
        result =
            pick(SET_DIFFERENCE, (struct set_inputs){pair, 2, inputs.meter}, members_gather, &rest);
    }
    result = result != TORC_OK ? result : rest.result;
    if (result == TORC_OK) {
        members_visit(rest.members, 0, SIZE_MAX, visit, context);
    }
    members_destroy(rest.members);
    const struct set_inputs one = {sets + largest, 1, inputs.meter};
    return result != TORC_OK ? result : pick(SET_DIFFERENCE, one, visit, context);
}

int set_combine(enum set_operation operation, struct set_inputs inputs, member_visitor *visit,
                void *context)
{
    return operation == SET_UNION ? unite(inputs, visit, context)
                                  : pick(operation, inputs, visit, context);
}

int keyspace_set_combine(struct keyspace *keys, struct bytes key, uint64_t hash,
                         enum set_operation operation, struct set_inputs inputs, size_t *result)
{
    struct members *members;
    int error = combine(operation, inputs, &members);
    if (error != 0) {
        members_destroy(members);
        return error;
    }
    *result = members_count(members);
    if (*result == 0) {
        members_destroy(members);
        keyspace_delete(keys, key, hash);
        return 0;
    }
    error =
        members->size > CONTAINER_SIZE_MAX ? TORC_ETOOBIG : set_put(keys, key, hash, 0, members);
    if (error != 0) {
        members_destroy(members);
    }
    return error;
}
