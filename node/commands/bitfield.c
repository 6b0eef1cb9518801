/*
 * BITFIELD and BITFIELD_RO. A request is parsed twice: first to check all of it, then to execute
 * it.
 */
#include "node/commands/bitmap.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/resp/number.h"

enum field_verb { FIELD_GET, FIELD_SET, FIELD_INCRBY };
enum overflow { OVERFLOW_WRAP, OVERFLOW_SATURATE, OVERFLOW_FAIL };

struct field {
    enum field_verb verb;
    enum overflow overflow;
    bool is_signed;
    struct bit_range range;
    int64_t operand;
};

struct field_parser {
    const struct bytes *at, *end;
    enum overflow overflow;
    const char *error;
};

static bool fail(struct field_parser *parser, const char *error)
{
    parser->error = error;
    return false;
}

static struct bytes without_first(struct bytes text)
{
    return (struct bytes){text.data + 1, text.size - 1};
}

/* "i5 100" or "u8 #3". */
static bool parse_place(struct field_parser *parser, struct field *field)
{
    const struct bytes type = parser->at[1], offset = parser->at[2];
    uint64_t width;
    field->is_signed = type.size > 0 && type.data[0] == 'i';
    if (type.size == 0 || (!field->is_signed && type.data[0] != 'u') ||
        !parse_uint64(without_first(type), &width) || width == 0 ||
        width > (field->is_signed ? 64u : 63u)) {
        return fail(parser, "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 "
                            "is not supported but i64 is.");
    }
    const bool indexed = offset.size > 0 && offset.data[0] == '#';
    if (!bit_offset_parse(indexed ? without_first(offset) : offset, indexed ? (unsigned)width : 1,
                          &field->range.first)) {
        return fail(parser, BIT_OFFSET_ERROR);
    }
    field->range.end = field->range.first + width;
    return true;
}

static bool next_is(const struct field_parser *parser, const char *word, ptrdiff_t arguments)
{
    return parser->end - parser->at > arguments && bytes_equal_nocase(*parser->at, word);
}

/* False at the end, or with parser->error. */
static bool next_field(struct field_parser *parser, struct field *field)
{
    for (; next_is(parser, "overflow", 1); parser->at += 2) {
        if (bytes_equal_nocase(parser->at[1], "wrap")) {
            parser->overflow = OVERFLOW_WRAP;
        } else if (bytes_equal_nocase(parser->at[1], "sat")) {
            parser->overflow = OVERFLOW_SATURATE;
        } else if (bytes_equal_nocase(parser->at[1], "fail")) {
            parser->overflow = OVERFLOW_FAIL;
        } else {
            return fail(parser, "ERR Invalid OVERFLOW type specified");
        }
    }
    if (parser->at == parser->end) {
        return false;
    }
    *field = (struct field){.verb = FIELD_GET, .overflow = parser->overflow};
    if (next_is(parser, "set", 3)) {
        field->verb = FIELD_SET;
    } else if (next_is(parser, "incrby", 3)) {
        field->verb = FIELD_INCRBY;
    } else if (!next_is(parser, "get", 2)) {
        return fail(parser, "ERR syntax error");
    }
    if (!parse_place(parser, field)) {
        return false;
    }
    parser->at += 3;
    if (field->verb != FIELD_GET && !parse_int64(*parser->at++, &field->operand)) {
        return fail(parser, "ERR value is not an integer or out of range");
    }
    return true;
}

struct summary {
    const char *error;
    size_t count;
    struct bit_range written; /* its end is 0 if nothing is written */
};

static struct summary summarize(const struct bytes *argv, size_t argc)
{
    struct field_parser parser = {.at = argv + 2, .end = argv + argc};
    struct bit_range written = {UINT64_MAX, 0};
    struct field field;
    size_t count = 0;
    for (; next_field(&parser, &field); count++) {
        if (field.verb != FIELD_GET) {
            written.first = field.range.first < written.first ? field.range.first : written.first;
            written.end = field.range.end > written.end ? field.range.end : written.end;
        }
    }
    return (struct summary){parser.error, count, written};
}

struct bit_range bitfield_written(const struct bytes *argv, size_t argc)
{
    return summarize(argv, argc).written;
}

/* The value of the field's type that has these low bits. */
static int64_t wrap(const struct field *field, uint64_t bits)
{
    const uint64_t unused = 64 - (field->range.end - field->range.first);
    bits <<= unused;
    return field->is_signed ? (int64_t)bits >> unused : (int64_t)(bits >> unused);
}

/* Computes what SET or INCRBY stores. False if it overflows under OVERFLOW FAIL. */
static bool compute(const struct field *field, int64_t before, int64_t *out)
{
    const uint64_t value_bits = field->range.end - field->range.first - field->is_signed;
    const int64_t max = (int64_t)((UINT64_C(1) << value_bits) - 1);
    const int64_t min = field->is_signed ? -max - 1 : 0;
    const int64_t base = field->verb == FIELD_INCRBY ? before : 0;
    if (!__builtin_add_overflow(base, field->operand, out) && *out >= min && *out <= max) {
        return true;
    }
    /* As in Redis, SET of an unsigned field reads a negative operand as a huge number. */
    const bool above = field->operand > 0 || (field->verb == FIELD_SET && !field->is_signed);
    *out = field->overflow == OVERFLOW_WRAP ? wrap(field, (uint64_t)*out) : above ? max : min;
    return field->overflow != OVERFLOW_FAIL;
}

/* Replies with one element. True if the string changed. */
static bool execute_field(struct call *call, struct bytes map, const struct field *field)
{
    const int64_t before = wrap(field, bitmap_read(map, field->range));
    int64_t after = before;
    if (field->verb != FIELD_GET && !compute(field, before, &after)) {
        reply_null(call->reply);
        return false;
    }
    if (after != before) {
        bitmap_change(call, map, field->range, (uint64_t)after);
    }
    reply_integer(call->reply, field->verb == FIELD_INCRBY ? after : before);
    return after != before;
}

void bitfield_command(struct call *call)
{
    const struct summary summary = summarize(call->argv, call->argc);
    const bool writes = summary.written.end > 0;
    if (summary.error != NULL) {
        reply_error(call->reply, "%s", summary.error);
        return;
    }
    if (writes && (call->command->flags & COMMAND_WRITE) == 0) {
        reply_error(call->reply, "ERR BITFIELD_RO only supports the GET subcommand");
        return;
    }
    char scratch[OBJECT_SCRATCH_SIZE];
    struct bytes map;
    bool changed = false;
    if (writes ? !bitmap_extend(call, summary.written.end, &map, &changed)
               : !read_string(call, 1, scratch, &map)) {
        return;
    }
    struct field_parser parser = {.at = call->argv + 2, .end = call->argv + call->argc};
    struct field field;
    reply_array(call->reply, summary.count);
    while (next_field(&parser, &field)) {
        changed = execute_field(call, map, &field) || changed;
    }
    if (changed) {
        call_effect_verbatim(call);
    }
}
