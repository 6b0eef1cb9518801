#include "bench/torc_bench/printable.h"

#include "base/min_max.h"

#include <assert.h>

const char *printable_copy(char *out, size_t size, struct bytes text)
{
    assert(size > 0);
    const size_t length = min_u64(text.size, size - 1);
    for (size_t i = 0; i < length; i++) {
        const unsigned char byte = (unsigned char)text.data[i];
        out[i] = text.data[i];
        if (byte < ' ' || byte == 0x7f) {
            out[i] = '?';
        } else if (byte >= 0x80 && byte <= 0x9f && i > 0 && text.data[i - 1] == '\xc2') {
            /* UTF-8 has further controls from C2 80 to C2 9F. */
            out[i - 1] = '?';
            out[i] = '?';
        }
    }
    out[length] = '\0';
    return out;
}
