#include "client/ring/model/pin_contents.h"

#include "base/text.h"

#include <stdio.h>

static void read_tag(struct pin_contents *contents, struct bytes hex)
{
    const size_t size = hex.size / 2;
    for (size_t i = 0; i < size; i++) {
        const int high = text_hex_value(hex.data[2 * i]);
        const int low = text_hex_value(hex.data[2 * i + 1]);
        if (high < 0 || low < 0 || i == PIN_TAG_SIZE_MAX) {
            return;
        }
        contents->tag[i] = (char)(high * 16 + low);
    }
    contents->tag_size = size;
}

void pin_contents_read(struct pin_contents *contents, uint16_t slot, struct bytes info)
{
    char field[sizeof("pin_65535:")];
    (void)snprintf(field, sizeof(field), "pin_%u:", slot);
    while (info.size > 0) {
        struct bytes line = text_trim(text_take_line(&info));
        if (text_take_prefix(&line, field)) {
            contents->has_size = text_parse_digits(text_item(line, "bytes"), &contents->bytes);
            read_tag(contents, text_item(line, "tag"));
            return;
        }
    }
}
