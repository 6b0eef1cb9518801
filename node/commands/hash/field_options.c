#include "node/commands/hash/field_options.h"

#include "node/commands/command.h"
#include "node/commands/command_errors.h"
#include "node/commands/common.h"
#include "node/commands/shared/expire_condition.h"
#include "node/commands/shared/string_options.h"
#include "node/resp/number.h"

#define SHOWN_SIZE_MAX 128 /* of an unknown argument */

/* A command accepts one option of each kind. */
enum option_kind { KIND_EXPIRY, KIND_IF_KEY, KIND_IF_FIELDS, KIND_IF_EXPIRY };

static const struct rule {
    const char *word;
    unsigned syntaxes;
    enum option_kind kind;
    unsigned flag;
} rules[] = {
    {"ex", SYNTAX_HGETEX | SYNTAX_HSETEX, KIND_EXPIRY, STRING_EX},
    {"px", SYNTAX_HGETEX | SYNTAX_HSETEX, KIND_EXPIRY, STRING_PX},
    {"exat", SYNTAX_HGETEX | SYNTAX_HSETEX, KIND_EXPIRY, STRING_EXAT},
    {"pxat", SYNTAX_HGETEX | SYNTAX_HSETEX, KIND_EXPIRY, STRING_PXAT},
    {"persist", SYNTAX_HGETEX, KIND_EXPIRY, STRING_REMOVE_EXPIRY},
    {"keepttl", SYNTAX_HSETEX, KIND_EXPIRY, STRING_KEEP_EXPIRY},
    {"fnx", SYNTAX_HSETEX, KIND_IF_FIELDS, STRING_IF_ABSENT},
    {"fxx", SYNTAX_HSETEX, KIND_IF_FIELDS, STRING_IF_PRESENT},
    {"nx", SYNTAX_HSETEX, KIND_IF_KEY, STRING_IF_ABSENT}, /* these two are Valkey's */
    {"xx", SYNTAX_HSETEX, KIND_IF_KEY, STRING_IF_PRESENT},
    {"nx", SYNTAX_HEXPIRE, KIND_IF_EXPIRY, EXPIRE_IF_NONE},
    {"xx", SYNTAX_HEXPIRE, KIND_IF_EXPIRY, EXPIRE_IF_ANY},
    {"gt", SYNTAX_HEXPIRE, KIND_IF_EXPIRY, EXPIRE_IF_LATER},
    {"lt", SYNTAX_HEXPIRE, KIND_IF_EXPIRY, EXPIRE_IF_EARLIER},
};

static const struct rule *find_rule(struct bytes word, enum field_syntax syntax)
{
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        if ((rules[i].syntaxes & syntax) != 0 && bytes_equal_nocase(word, rules[i].word)) {
            return &rules[i];
        }
    }
    return NULL;
}

bool field_time_parse(struct call *call, size_t index, struct field_options *out)
{
    int64_t time;
    if (!call_argument_int64(call, index, &time)) {
        return false;
    }
    if (time < 0) {
        return refuse_call(call, "invalid expire time, must be >= 0");
    }
    const uint64_t unit_ms = (out->expiry & (STRING_EX | STRING_EXAT)) != 0 ? 1000 : 1;
    out->expire_at_ms = (uint64_t)time * unit_ms;
    if ((out->expiry & STRING_EXPIRY_RELATIVE) != 0) {
        out->expire_at_ms += call_expiry_base_ms(call, (int64_t)out->expire_at_ms);
    }
    if ((uint64_t)time > FIELD_EXPIRY_MS_MAX || out->expire_at_ms > FIELD_EXPIRY_MS_MAX) {
        reply_error(call->reply, "ERR invalid expire time in '%s' command", call->command->name);
        return false;
    }
    return true;
}

/* *index is behind the word FIELDS, and then behind the fields. */
static bool parse_fields(struct call *call, enum field_syntax syntax, size_t *index,
                         struct field_arguments *out)
{
    const size_t step = syntax == SYNTAX_HSETEX ? 2 : 1;
    int64_t count;
    if (out->count != 0) {
        return refuse_call(call, "FIELDS keyword specified multiple times");
    }
    if (*index == call->argc) {
        reply_wrong_arity(call->reply, call->command);
        return false;
    }
    if (!parse_int64(call->argv[(*index)++], &count) || count < 1 || count > INT32_MAX) {
        return refuse_call(call, syntax == SYNTAX_HEXPIRE
                                     ? "Parameter `numFields` should be greater than 0"
                                     : "invalid number of fields");
    }
    if ((size_t)count > (call->argc - *index) / step) {
        return refuse_call(call, "wrong number of arguments");
    }
    *out = (struct field_arguments){*index, (size_t)count, step};
    *index += out->count * step;
    return true;
}

static bool choose(struct call *call, unsigned *choice, unsigned flag, const char *alternatives)
{
    if (*choice != 0) {
        reply_error(call->reply, "ERR Only one of %s arguments can be specified", alternatives);
        return false;
    }
    *choice = flag;
    return true;
}

/* Parses the option at *index, and moves behind it. */
static bool parse_option(struct call *call, enum field_syntax syntax, size_t *index,
                         struct field_options *out)
{
    const struct bytes word = call->argv[(*index)++];
    if (bytes_equal_nocase(word, "fields")) {
        return parse_fields(call, syntax, index, &out->fields);
    }
    const struct rule *rule = find_rule(word, syntax);
    if (rule == NULL) {
        const int size = word.size < SHOWN_SIZE_MAX ? (int)word.size : SHOWN_SIZE_MAX;
        reply_error(call->reply, "ERR unknown argument: %.*s", size, size == 0 ? "" : word.data);
        return false;
    }
    switch (rule->kind) {
    case KIND_IF_KEY: return choose(call, &out->if_key, rule->flag, "XX or NX");
    case KIND_IF_FIELDS: return choose(call, &out->if_fields, rule->flag, "FXX or FNX");
    case KIND_IF_EXPIRY: out->if_expiry |= rule->flag; return true;
    case KIND_EXPIRY: break;
    }
    if (!choose(call, &out->expiry, rule->flag,
                syntax == SYNTAX_HSETEX ? "EX, PX, EXAT, PXAT or KEEPTTL"
                                        : "EX, PX, EXAT, PXAT or PERSIST")) {
        return false;
    }
    if ((rule->flag & STRING_EXPIRY) == 0) {
        return true;
    }
    return *index < call->argc ? field_time_parse(call, (*index)++, out)
                               : refuse_call(call, "missing expire time");
}

bool field_options_parse(struct call *call, enum field_syntax syntax, struct field_options *out)
{
    for (size_t index = syntax == SYNTAX_HEXPIRE ? 3 : 2; index < call->argc;) {
        if (!parse_option(call, syntax, &index, out)) {
            return false;
        }
    }
    if (out->fields.count == 0) {
        return refuse_call(call, "missing FIELDS argument");
    }
    return __builtin_popcount(out->if_expiry) <= 1 ||
           refuse_call(call, "Multiple condition flags specified");
}

bool field_arguments_parse(struct call *call, struct field_arguments *out)
{
    int64_t count;
    *out = (struct field_arguments){.first = 4, .count = call->argc - 4, .step = 1};
    if (!call_argument_is(call, 2, "fields")) {
        return refuse_call(call,
                           "Mandatory argument FIELDS is missing or not at the right position");
    }
    if (!parse_int64(call->argv[3], &count) || count < 1) {
        return refuse_call(call, "Number of fields must be a positive integer");
    }
    return (uint64_t)count == out->count ||
           refuse_call(call, "The `numfields` parameter must match the number of arguments");
}
