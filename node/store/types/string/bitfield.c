#include "node/store/types/string/bitfield.h"

#include "base/limits.h"
#include "node/resp/number.h"

bool bit_offset_parse(struct bytes text, unsigned unit, uint64_t *out)
{
    uint64_t count;
    return parse_uint64(text, &count) && !__builtin_mul_overflow(count, unit, out) &&
           *out / 8 < REQUEST_BULK_SIZE_MAX;
}

static bool fail(struct bitfield_parser *parser, const char *error)
{
    parser->error = error;
    return false;
}

/* "i5 100" or "u8 #3". */
static bool parse_place(struct bitfield_parser *parser, struct bitfield *field)
{
    const struct bytes type = parser->at[1], offset = parser->at[2];
    uint64_t width;
    field->is_signed = type.size > 0 && type.data[0] == 'i';
    if (type.size == 0 || (!field->is_signed && type.data[0] != 'u') ||
        !parse_uint64(bytes_after(type, 1), &width) || width == 0 ||
        width > (field->is_signed ? 64u : 63u)) {
        return fail(parser, "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 "
                            "is not supported but i64 is.");
    }
    const bool indexed = offset.size > 0 && offset.data[0] == '#';
    if (!bit_offset_parse(indexed ? bytes_after(offset, 1) : offset, indexed ? (unsigned)width : 1,
                          &field->range.first)) {
        return fail(parser, BIT_OFFSET_ERROR);
    }
    field->range.end = field->range.first + width;
    return true;
}

static bool next_is(const struct bitfield_parser *parser, const char *word, ptrdiff_t arguments)
{
    return parser->end - parser->at > arguments && bytes_equal_nocase(*parser->at, word);
}

bool bitfield_next(struct bitfield_parser *parser, struct bitfield *field)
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
    *field = (struct bitfield){.verb = BITFIELD_GET, .overflow = parser->overflow};
    if (next_is(parser, "set", 3)) {
        field->verb = BITFIELD_SET;
    } else if (next_is(parser, "incrby", 3)) {
        field->verb = BITFIELD_INCRBY;
    } else if (!next_is(parser, "get", 2)) {
        return fail(parser, "ERR syntax error");
    }
    if (!parse_place(parser, field)) {
        return false;
    }
    parser->at += 3;
    if (field->verb != BITFIELD_GET && !parse_int64(*parser->at++, &field->operand)) {
        return fail(parser, "ERR value is not an integer or out of range");
    }
    return true;
}

struct bitfield_summary bitfield_summarize(const struct bytes *argv, size_t argc)
{
    struct bitfield_parser parser = {.at = argv + 2, .end = argv + argc};
    struct bit_range written = {UINT64_MAX, 0};
    struct bitfield field;
    size_t count = 0;
    for (; bitfield_next(&parser, &field); count++) {
        if (field.verb != BITFIELD_GET) {
            written.first = field.range.first < written.first ? field.range.first : written.first;
            written.end = field.range.end > written.end ? field.range.end : written.end;
        }
    }
    return (struct bitfield_summary){parser.error, count, written};
}
