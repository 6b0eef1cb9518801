#include "node/store/types/json/json_cbor.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/store/types/json/json_floats.h"

#include <math.h>

enum major { UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE };

/* The low five bits of an item's first byte. */
enum info {
    INFO_FALSE = 20,
    INFO_NULL = 22,
    INFO_8_BITS = 24,
    INFO_16_BITS = 25,
    INFO_64_BITS = 27,
    INFO_INDEFINITE = 31,
};

#define BREAK 0xff
#define TAG_SELF_DESCRIBED 55799
/* RFC 8746, section 2.1: 010, is float, is signed, is little-endian, and two bits for the width. */
#define TAG_TYPED_FIRST 64
#define TAG_TYPED_LAST 87
#define TYPED_FLOAT 16u
#define TYPED_SIGNED 8u
#define TYPED_LITTLE_ENDIAN 4u

struct head {
    enum major major;
    unsigned info;
    uint64_t argument;
};

static int write_item(struct json_writer *writer, struct reader *in, unsigned depth);

static uint64_t read_bits(struct reader *in, size_t size, bool little_endian)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < size; i++) {
        bits |= (uint64_t)read_u8(in) << 8 * (little_endian ? i : size - 1 - i);
    }
    return bits;
}

static struct head read_head(struct reader *in)
{
    const uint8_t byte = read_u8(in);
    struct head head = {(enum major)(byte >> 5), byte & 31u, byte & 31u};
    if (head.info >= INFO_8_BITS && head.info <= INFO_64_BITS) {
        head.argument = read_bits(in, (size_t)1 << (head.info - INFO_8_BITS), false);
    } else if (head.info > INFO_64_BITS &&
               (head.info != INFO_INDEFINITE || head.major < BYTES || head.major > MAP)) {
        in->failed = true;
    }
    return head;
}

/* The bytes of a text or byte string. Strings in chunks are not supported. */
static int read_string(struct reader *in, struct head head, enum major major, struct bytes *out)
{
    if (!in->failed && (head.major != major || head.info == INFO_INDEFINITE)) {
        return TORC_EUNSUPPORTED;
    }
    *out = (struct bytes){(const char *)reader_take(in, head.argument), head.argument};
    return in->failed ? TORC_ECORRUPT : TORC_OK;
}

/* The integer is `bits`, or -1 - `bits`. */
static void write_integer(struct json_writer *writer, uint64_t bits, bool negative)
{
    struct json_number number = {JSON_NUMBER_SIGNED, .integer = (int64_t)(negative ? ~bits : bits)};
    if (bits > INT64_MAX) {
        number = negative ? (struct json_number){JSON_NUMBER_REAL, .real = -1 - (double)bits}
                          : (struct json_number){JSON_NUMBER_UNSIGNED, .above_int64 = bits};
    }
    json_write_number(writer, number);
}

static double decode_float(uint64_t bits, size_t size)
{
    if (size == sizeof(double)) {
        double real;
        memcpy(&real, &bits, sizeof(real));
        return real;
    }
    if (size == sizeof(float)) {
        float real;
        memcpy(&real, &(uint32_t){(uint32_t)bits}, sizeof(real));
        return real;
    }
    const int exponent = (int)(bits >> 10 & 31);
    const double fraction = (double)(bits & 1023);
    const double real = exponent == 31  ? INFINITY
                        : exponent == 0 ? ldexp(fraction, -24)
                                        : ldexp(fraction + 1024, exponent - 25);
    return bits >> 15 != 0 ? -real : real;
}

/* An encoder may shorten a single double if that loses nothing, so only the elements of a typed
 * array are known to have less precision. */
static int write_float(struct json_writer *writer, uint64_t bits, size_t size, bool is_element)
{
    const double real = decode_float(bits, size);
    if (!isfinite(real)) {
        return TORC_EUNSUPPORTED;
    }
    if (is_element && size < sizeof(double)) {
        json_write_float32(writer, (float)real);
    } else {
        json_write_number(writer, (struct json_number){JSON_NUMBER_REAL, .real = real});
    }
    return TORC_OK;
}

static int write_typed_array(struct json_writer *writer, struct reader *in, unsigned tag)
{
    const size_t size = ((tag & TYPED_FLOAT) != 0 ? 2u : 1u) << (tag & 3);
    struct bytes bytes;
    int result =
        size > sizeof(uint64_t) ? TORC_EUNSUPPORTED : read_string(in, read_head(in), BYTES, &bytes);
    if (result != TORC_OK || bytes.size % size != 0) {
        return result != TORC_OK ? result : TORC_ECORRUPT;
    }
    struct reader elements;
    reader_init(&elements, bytes);
    json_write_open(writer, JSON_ARRAY);
    for (size_t i = 0; i < bytes.size && result == TORC_OK; i += size) {
        const uint64_t bits = read_bits(&elements, size, (tag & TYPED_LITTLE_ENDIAN) != 0);
        const bool negative = (tag & TYPED_SIGNED) != 0 && bits >> (8 * size - 1) != 0;
        json_write_child(writer, i == 0, (struct bytes){0});
        if ((tag & TYPED_FLOAT) != 0) {
            result = write_float(writer, bits, size, true);
        } else {
            write_integer(writer, negative ? bits ^ UINT64_MAX >> (64 - 8 * size) : bits, negative);
        }
    }
    json_write_close(writer, JSON_ARRAY, bytes.size == 0);
    return result;
}

static bool has_child(struct reader *in, struct head head, uint64_t count)
{
    if (head.info != INFO_INDEFINITE) {
        return count < head.argument;
    }
    if (reader_left(in) == 0 || *in->at != BREAK) {
        return true;
    }
    (void)read_u8(in);
    return false;
}

static int write_container(struct json_writer *writer, struct reader *in, struct head head,
                           unsigned depth)
{
    const enum json_kind kind = head.major == MAP ? JSON_OBJECT : JSON_ARRAY;
    int result = depth == JSON_DEPTH_MAX ? TORC_EUNSUPPORTED : TORC_OK;
    uint64_t count = 0;
    json_write_open(writer, kind);
    for (; result == TORC_OK && has_child(in, head, count); count++) {
        struct bytes name = {0};
        result = kind == JSON_OBJECT ? read_string(in, read_head(in), TEXT, &name) : TORC_OK;
        if (result == TORC_OK) {
            json_write_child(writer, count == 0, name);
            result = write_item(writer, in, depth + 1);
        }
    }
    json_write_close(writer, kind, count == 0);
    return result;
}

static int write_item(struct json_writer *writer, struct reader *in, unsigned depth)
{
    static const char *const words[] = {"false", "true", "null"};
    struct head head = read_head(in);
    if (head.major == TAG && head.argument == TAG_SELF_DESCRIBED) {
        head = read_head(in);
    }
    if (in->failed) {
        return TORC_ECORRUPT;
    }
    if (head.major == ARRAY || head.major == MAP) {
        return write_container(writer, in, head, depth);
    }
    if (head.major == TAG && head.argument >= TAG_TYPED_FIRST && head.argument <= TAG_TYPED_LAST) {
        return write_typed_array(writer, in, (unsigned)head.argument);
    }
    if (head.major == SIMPLE && head.info >= INFO_16_BITS) {
        return write_float(writer, head.argument, (size_t)1 << (head.info - INFO_8_BITS), false);
    }
    int result = TORC_OK;
    if (head.major == SIMPLE && head.info >= INFO_FALSE && head.info <= INFO_NULL) {
        json_write_raw(writer, bytes_of(words[head.info - INFO_FALSE]));
    } else if (head.major <= NEGATIVE) {
        write_integer(writer, head.argument, head.major == NEGATIVE);
    } else {
        struct bytes text;
        result = read_string(in, head, TEXT, &text);
        json_write_string(writer, result == TORC_OK ? text : (struct bytes){0});
    }
    return result;
}

int json_write_cbor(struct json_writer *writer, struct bytes cbor)
{
    struct reader in;
    reader_init(&in, cbor);
    const int result = write_item(writer, &in, 0);
    return result == TORC_OK ? reader_finish(&in) : result;
}
