/*
 * Commands that change one hash. The replicas are told the command as it was sent, or as much of it
 * as was done; of a sum of floating point numbers the result, since adding again elsewhere could
 * round otherwise.
 */
#include "node/store/types/hash/hash.h"

#include "node/commands/command_errors.h"
#include "node/commands/common.h"
#include "node/commands/expired_fields.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/members.h"
#include "node/resp/number.h"

#include <math.h>

/* The hash of the first key, to change `count` fields that are named from argument 2 on, `step`
 * apart. Sets *wrong after it has replied WRONGTYPE, or after call_defer. */
static struct object *find_hash(struct call *call, size_t count, size_t step, bool *wrong)
{
    struct object *object = call_find_typed(call, call->argv[1], call->hash, OBJECT_HASH, wrong);
    if (object != NULL && defer_removal(call, object, count, hash_count(object))) {
        *wrong = true;
        return NULL;
    }
    return expired_fields_remove_named(call, object, (struct field_arguments){2, count, step});
}

/* Sets one field and notes the access; false after it has replied with an error. */
static bool set_field(struct call *call, struct bytes key, struct hash_field field, bool *added)
{
    struct object *object;
    if (!member_change_ok(call, "hash",
                          keyspace_hash_put(call->keys, key, call->hash, &field, added, &object))) {
        return false;
    }
    keyspace_touch(call->keys, object);
    return true;
}

/* Sets the pairs of the arguments. False after it has replied with an error; what was set before it
 * stays set, and is told. */
static bool set_pairs(struct call *call, size_t *added_count)
{
    bool wrong;
    *added_count = 0;
    if (call->argc % 2 != 0) {
        reply_wrong_arity(call->reply, call->command);
        return false;
    }
    find_hash(call, call->argc / 2 - 1, 2, &wrong);
    if (wrong) {
        return false;
    }
    size_t done = 2;
    for (bool added; done < call->argc; done += 2) {
        const struct hash_field field = {call->argv[done], call->argv[done + 1], 0};
        if (!set_field(call, key_in_loop(call, done > 2), field, &added)) {
            break;
        }
        *added_count += added ? 1 : 0;
    }
    if (done > 2) {
        call_effect(call, done, call->argv);
    }
    return done == call->argc;
}

void hset_command(struct call *call)
{
    size_t added;
    if (set_pairs(call, &added)) {
        reply_integer(call->reply, (int64_t)added);
    }
}

void hmset_command(struct call *call)
{
    size_t added;
    if (set_pairs(call, &added)) {
        reply_ok(call->reply);
    }
}

void hsetnx_command(struct call *call)
{
    bool wrong, added;
    uint64_t expire_at_ms;
    const struct object *object = find_hash(call, 1, 1, &wrong);
    if (wrong) {
        return;
    }
    if (object != NULL && hash_find_expiry(object, call->argv[2], &expire_at_ms)) {
        reply_integer(call->reply, 0);
    } else if (set_field(call, call->argv[1], (struct hash_field){call->argv[2], call->argv[3], 0},
                         &added)) {
        call_effect_verbatim(call);
        reply_integer(call->reply, 1);
    }
}

void hdel_command(struct call *call)
{
    bool wrong;
    struct object *object = find_hash(call, call->argc - 2, 1, &wrong);
    if (wrong) {
        return;
    }
    size_t removed = 0;
    size_t left = object == NULL ? 0 : hash_count(object);
    if (object != NULL) {
        keyspace_touch(call->keys, object);
    }
    for (size_t i = 2; i < call->argc && removed < left; i++) {
        removed +=
            keyspace_hash_remove(call->keys, call->argv[1], call->hash, call->argv[i]) ? 1 : 0;
    }
    if (removed > 0) {
        call_effect_verbatim(call);
    }
    reply_integer(call->reply, (int64_t)removed);
}

/* ---- counting ---- */

void hincrby_command(struct call *call)
{
    int64_t amount, value = 0;
    bool wrong, added;
    struct number_scratch scratch;
    struct hash_field before;
    if (!call_argument_int64(call, 3, &amount)) {
        return;
    }
    const struct object *object = find_hash(call, 1, 1, &wrong);
    if (wrong) {
        return;
    }
    if (object != NULL && hash_find(object, call->argv[2], &scratch, &before) &&
        !parse_int64(before.value, &value)) {
        reply_error(call->reply, "ERR hash value is not an integer");
        return;
    }
    if (__builtin_add_overflow(value, amount, &value)) {
        reply_error(call->reply, "ERR increment or decrement would overflow");
        return;
    }
    char text[NUMBER_INT64_SIZE];
    struct bytes sum = {text, format_int64(text, value)};
    const struct hash_field after = {call->argv[2], sum, FIELD_EXPIRY_KEEP};
    if (set_field(call, call->argv[1], after, &added)) {
        call_effect_verbatim(call);
        reply_integer(call->reply, value);
    }
}

static bool parse_amount(struct call *call, size_t index, long double *out)
{
    if (!parse_long_double(call->argv[index], out)) {
        reply_error(call->reply, "ERR value is not a valid float");
        return false;
    }
    if (isinf(*out)) {
        reply_error(call->reply, "ERR value is NaN or Infinity");
        return false;
    }
    return true;
}

/* HSET would remove the field's expiry. */
static void effect_sum(struct call *call, struct bytes sum, bool expires)
{
    const struct bytes key = call->argv[1], name = call->argv[2];
    if (expires) {
        const struct bytes argv[] = {BYTES_LITERAL("HSETEX"),
                                     key,
                                     BYTES_LITERAL("KEEPTTL"),
                                     BYTES_LITERAL("FIELDS"),
                                     BYTES_LITERAL("1"),
                                     name,
                                     sum};
        call_effect(call, 7, argv);
    } else {
        const struct bytes argv[] = {BYTES_LITERAL("HSET"), key, name, sum};
        call_effect(call, 4, argv);
    }
}

void hincrbyfloat_command(struct call *call)
{
    long double amount, value = 0;
    bool wrong, added;
    struct number_scratch scratch;
    struct hash_field before = {0};
    if (!parse_amount(call, 3, &amount)) {
        return;
    }
    const struct object *object = find_hash(call, 1, 1, &wrong);
    if (wrong) {
        return;
    }
    if (object != NULL && hash_find(object, call->argv[2], &scratch, &before) &&
        !parse_long_double(before.value, &value)) {
        reply_error(call->reply, "ERR hash value is not a float");
        return;
    }
    value += amount;
    if (isnan(value) || isinf(value)) {
        reply_error(call->reply, "ERR increment would produce NaN or Infinity");
        return;
    }
    char text[NUMBER_LONG_DOUBLE_SIZE];
    struct bytes sum = {text, format_long_double_human(text, value)};
    if (call_defer(call, sum.size)) { /* each of up to 5000 digits takes a step */
        return;
    }
    const struct hash_field after = {call->argv[2], sum, FIELD_EXPIRY_KEEP};
    if (set_field(call, call->argv[1], after, &added)) {
        effect_sum(call, sum, before.expire_at_ms != 0);
        reply_bulk(call->reply, sum);
    }
}
