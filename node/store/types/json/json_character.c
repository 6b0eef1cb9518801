#include "node/store/types/json/json_character.h"

#include "base/text.h"

#include <assert.h>

#define CODE_UNIT_TEXT_SIZE 6 /* \uXXXX */

/* Table 3-7 of the Unicode standard: no overlong form, no surrogate, nothing above U+10FFFF. */
size_t json_character_size(struct bytes text)
{
    const uint8_t *bytes = (const uint8_t *)text.data;
    const uint8_t first = bytes[0];
    if (first < 0x80) {
        return 1;
    }
    const size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const uint8_t lowest = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    const uint8_t highest = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
    if (first < 0xc2 || first > 0xf4 || size > text.size || bytes[1] < lowest ||
        bytes[1] > highest) {
        return 0;
    }
    for (size_t i = 2; i < size; i++) {
        if ((bytes[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    return size;
}

/* The value of the \uXXXX at that offset, or -1. */
static int32_t code_unit(struct bytes text, size_t at)
{
    if (text.size < at + CODE_UNIT_TEXT_SIZE || text.data[at] != '\\' || text.data[at + 1] != 'u') {
        return -1;
    }
    int32_t value = 0;
    for (size_t i = 2; i < CODE_UNIT_TEXT_SIZE; i++) {
        const int digit = text_hex_value(text.data[at + i]);
        if (digit < 0) {
            return -1;
        }
        value = 16 * value + digit;
    }
    return value;
}

static void encode(uint32_t code, struct json_escape *out)
{
    static const uint8_t first_bits[] = {0, 0, 0xc0, 0xe0, 0xf0};
    out->character_size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = out->character_size - 1u; i > 0; i--) {
        out->character[i] = (char)(0x80 | (code & 0x3f));
        code >>= 6;
    }
    out->character[0] = (char)(first_bits[out->character_size] | code);
}

bool json_read_escape(struct bytes text, struct json_escape *out)
{
    static const char meanings[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                       ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    assert(text.data[0] == '\\');
    if (text.size >= 2 && meanings[(uint8_t)text.data[1]] != 0) {
        *out = (struct json_escape){{meanings[(uint8_t)text.data[1]]}, 1, 2};
        return true;
    }
    int32_t code = code_unit(text, 0);
    out->text_size = CODE_UNIT_TEXT_SIZE;
    if (code >= 0xd800 && code <= 0xdfff) {
        const int32_t low = code_unit(text, CODE_UNIT_TEXT_SIZE);
        if (code >= 0xdc00 || low < 0xdc00 || low > 0xdfff) {
            return false;
        }
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        out->text_size += CODE_UNIT_TEXT_SIZE;
    }
    if (code < 0) {
        return false;
    }
    encode((uint32_t)code, out);
    return true;
}
