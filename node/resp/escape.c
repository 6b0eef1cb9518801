#include "node/resp/escape.h"

#include "base/error.h"

/* The letter that stands for the byte behind a backslash; 0 = none. */
static char letter_of(unsigned char byte)
{
    switch (byte) {
    case '\\': return '\\';
    case '"': return '"';
    case '\n': return 'n';
    case '\r': return 'r';
    case '\t': return 't';
    case '\a': return 'a';
    case '\b': return 'b';
    default: return 0;
    }
}

void escape_append(struct buf *out, struct bytes text)
{
    static const char digits[] = "0123456789abcdef";
    if (text.size == 0 || buf_reserve(out, text.size * ESCAPED_BYTE_SIZE_MAX) != TORC_OK) {
        return;
    }
    char *at = buf_tail(out);
    for (size_t i = 0; i < text.size; i++) {
        const unsigned char byte = (unsigned char)text.data[i];
        const char letter = letter_of(byte);
        if (letter != 0) {
            *at++ = '\\';
            *at++ = letter;
        } else if (byte >= ' ' && byte <= '~') {
            *at++ = (char)byte;
        } else {
            *at++ = '\\';
            *at++ = 'x';
            *at++ = digits[byte >> 4];
            *at++ = digits[byte & 15];
        }
    }
    buf_commit(out, (size_t)(at - buf_tail(out)));
}
