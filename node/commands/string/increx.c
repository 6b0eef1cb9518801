/*
 * INCREX of Redis 8.8: a counter with bounds and an expiry, as a rate limit needs it. The effect is
 * SET with the sum and an absolute time.
 */
#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/string_options.h"
#include "node/resp/number.h"

#include <assert.h>
#include <float.h>
#include <math.h>

/* So one calculation serves both kinds of number. */
static_assert(LDBL_MANT_DIG >= 64, "a long double holds the sum of two int64 exactly");

struct increx {
    size_t amount_index, lower_index, upper_index, time_index; /* of arguments; 0 = not given */
    unsigned expiry; /* enum string_option: a unit of time, or PERSIST */
    bool is_float;
    bool saturates;    /* a sum beyond a bound becomes the bound, and is not refused */
    bool keeps_expiry; /* ENX: set the expiry only if the key has none */
    long double amount, lower, upper;
    uint64_t expire_at_ms;
};

/* ---- arguments ---- */

/* Reads an integer or a float. `what` names it in the error. */
static bool parse_number(struct call *call, bool is_float, const char *what, struct bytes text,
                         long double *out)
{
    int64_t integer = 0;
    if (is_float ? !parse_long_double(text, out) : !parse_int64(text, &integer)) {
        reply_error(call->reply, "ERR %s is not %s", what,
                    is_float ? "a valid float" : "an integer or out of range");
        return false;
    }
    *out = is_float ? *out : (long double)integer;
    return true;
}

/* Notes the option at *index, and moves behind it. False if it is unknown, repeated or incomplete.
 */
static bool note_option(const struct call *call, size_t *index, struct increx *out)
{
    const size_t at = (*index)++;
    const unsigned expiry =
        string_option_of(call->argv[at]) & (STRING_EXPIRY | STRING_REMOVE_EXPIRY);
    size_t *value_index = NULL;
    if (call_argument_is(call, at, "saturate") && !out->saturates) {
        out->saturates = true;
    } else if (call_argument_is(call, at, "enx") && !out->keeps_expiry) {
        out->keeps_expiry = true;
    } else if (expiry != 0 && out->expiry == 0) {
        out->expiry = expiry;
        value_index = expiry == STRING_REMOVE_EXPIRY ? NULL : &out->time_index;
    } else if (call_argument_is(call, at, "byint") || call_argument_is(call, at, "byfloat")) {
        out->is_float = call_argument_is(call, at, "byfloat");
        value_index = &out->amount_index;
    } else if (call_argument_is(call, at, "lbound")) {
        value_index = &out->lower_index;
    } else if (call_argument_is(call, at, "ubound")) {
        value_index = &out->upper_index;
    } else {
        return false;
    }
    if (value_index != NULL) {
        if (*value_index != 0 || *index == call->argc) {
            return false;
        }
        *value_index = (*index)++;
    }
    return !out->keeps_expiry || out->expiry != STRING_REMOVE_EXPIRY;
}

static bool parse_given(struct call *call, bool is_float, const char *what, size_t index,
                        long double *out)
{
    return index == 0 || parse_number(call, is_float, what, call->argv[index], out);
}

static bool parse(struct call *call, struct increx *out)
{
    *out = (struct increx){.amount = 1};
    for (size_t index = 2; index < call->argc;) {
        if (!note_option(call, &index, out)) {
            call_reply_syntax_error(call);
            return false;
        }
    }
    out->lower = out->is_float ? -LDBL_MAX : (long double)INT64_MIN;
    out->upper = out->is_float ? LDBL_MAX : (long double)INT64_MAX;
    if (!parse_given(call, out->is_float, "Increment", out->amount_index, &out->amount) ||
        !parse_given(call, out->is_float, "LBOUND", out->lower_index, &out->lower) ||
        !parse_given(call, out->is_float, "UBOUND", out->upper_index, &out->upper)) {
        return false;
    }
    if (isinf(out->amount)) {
        return refuse_call(call, "BYFLOAT increment cannot be Infinity");
    }
    if (out->lower > out->upper) {
        return refuse_call(call, "LBOUND can't be greater than UBOUND");
    }
    if (out->time_index == 0) {
        return !out->keeps_expiry || refuse_call(call, "ENX flag requires an expiration");
    }
    return string_expiry_parse(call, out->time_index, out->expiry, &out->expire_at_ms);
}

/* ---- counting ---- */

static struct bytes format_number(bool is_float, long double number,
                                  char out[NUMBER_LONG_DOUBLE_SIZE])
{
    return (struct bytes){out, is_float ? format_long_double_human(out, number)
                                        : format_int64(out, (int64_t)number)};
}

static void reply_result(struct call *call, bool is_float, long double value, long double applied)
{
    char text[NUMBER_LONG_DOUBLE_SIZE];
    reply_array(call->reply, 2);
    if (is_float) {
        reply_double_text(call->reply, format_number(true, value, text));
        reply_double_text(call->reply, format_number(true, applied, text));
    } else {
        reply_integer(call->reply, (int64_t)value);
        reply_integer(call->reply, (int64_t)applied);
    }
}

/* `object` is the counter so far, or NULL. False without memory. */
static bool store_sum(struct call *call, const struct increx *increx, struct object *object,
                      long double sum)
{
    const struct bytes key = call->argv[1];
    const uint64_t before_ms = object == NULL ? 0 : keyspace_expire_at_ms(call->keys, object);
    const bool keeps = increx->expiry == 0 || (increx->keeps_expiry && before_ms != 0);
    const uint64_t expire_at_ms = keeps ? before_ms : increx->expire_at_ms;
    if (call_has_expired(call, expire_at_ms)) {
        if (keyspace_delete(call->keys, key, call->hash)) {
            call_effect_delete(call, key);
        }
        return true;
    }
    char text[NUMBER_LONG_DOUBLE_SIZE];
    const struct bytes value = format_number(increx->is_float, sum, text);
    if (keyspace_set_string(call->keys, key, call->hash, value, expire_at_ms, &object) != TORC_OK) {
        return false;
    }
    keyspace_touch(call->keys, object);
    call_event(call, EVENT_STRING, increx->is_float ? "incrbyfloat" : "incrby", key);
    if (!keeps && (expire_at_ms != 0 || before_ms != 0)) {
        call_event(call, EVENT_GENERIC, expire_at_ms != 0 ? "expire" : "persist", key);
    }
    call->events = NULL; /* the effect does not show whether the expiry has changed */
    effect_set(call, key, value, expire_at_ms);
    return true;
}

static bool read_counter(struct call *call, bool is_float, const struct object *object,
                         long double *out)
{
    char scratch[OBJECT_SCRATCH_SIZE];
    return parse_number(call, is_float, "value", object_string(object, scratch), out) &&
           (!isinf(*out) || refuse_call(call, "value cannot be Infinity"));
}

void increx_command(struct call *call)
{
    struct increx increx;
    long double value = 0;
    bool wrong;
    if (!parse(call, &increx)) {
        return;
    }
    struct object *object = call_find_string(call, call->argv[1], call->hash, &wrong);
    if (wrong || (object != NULL && !read_counter(call, increx.is_float, object, &value))) {
        return;
    }
    const long double wanted = value + increx.amount;
    const long double sum = fminl(fmaxl(wanted, increx.lower), increx.upper);
    const long double applied = sum - value;
    if (!increx.saturates && (sum != wanted || isinf(sum))) {
        reply_result(call, increx.is_float, value, 0);
    } else if (increx.is_float ? isinf(applied) != 0 : applied < INT64_MIN || applied > INT64_MAX) {
        reply_error(call->reply, "ERR applied increment would overflow");
    } else if (store_sum(call, &increx, object, sum)) {
        reply_result(call, increx.is_float, sum, applied);
    } else {
        call_reply_no_memory(call);
    }
}
