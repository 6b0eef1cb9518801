#include "node/persistence/files/slot_text.h"

#define RANGES_SHOWN 6

static void write_ranges(const struct slot_set *slots, unsigned shown, struct buf *out)
{
    unsigned ranges = 0;
    buf_append_format(out, "%u slots", slot_set_count(slots));
    for (unsigned first = 0; first < SLOT_COUNT && ranges <= shown; first++) {
        unsigned last = first;
        if (!slot_set_has(slots, first)) {
            continue;
        }
        while (last + 1 < SLOT_COUNT && slot_set_has(slots, last + 1)) {
            last++;
        }
        if (ranges++ == shown) {
            buf_append_text(out, ", ...");
        } else {
            buf_append_format(out, last > first ? "%s%u-%u" : "%s%u%.0u", ranges > 1 ? ", " : " (",
                              first, last > first ? last : 0);
        }
        first = last;
    }
    buf_append_text(out, ranges > 0 ? ")" : "");
}

void slot_text_write(const struct slot_set *slots, struct buf *out)
{
    write_ranges(slots, RANGES_SHOWN, out);
}

void slot_text_write_all(const struct slot_set *slots, struct buf *out)
{
    write_ranges(slots, SLOT_COUNT, out);
}
