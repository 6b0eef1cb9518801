#include "node/config/config_notices.h"

#include "base/log.h"
#include "base/log_line.h"
#include "base/text.h"

#include <unistd.h>

#define START "torc-node: "
#define MESSAGE_SIZE_MAX (LOG_TEXT_SIZE * 3 / 4) /* leaves room for the escapes of JSON */

static struct bytes take_message(struct bytes *text)
{
    const char *start = text->data;
    const size_t size = text->size;
    do {
        (void)text_take_line(text);
    } while (text->size > 0 && !bytes_begin_with(*text, BYTES_LITERAL(START)));
    return (struct bytes){start, size - text->size};
}

/* The log would cut a long list. So that becomes several messages with the same first line. */
static void write_message(const struct log *log, enum log_level level, struct bytes lines)
{
    const struct bytes first = text_take_line(&lines);
    do {
        struct buf rest = {0};
        for (bool has_room = true; has_room && lines.size > 0;) {
            const struct bytes line = text_trim(text_take_line(&lines));
            buf_append_format(&rest, " %.*s", (int)line.size, line.data);
            has_room = first.size + buf_size(&rest) < MESSAGE_SIZE_MAX;
        }
        log_write(log, level, "%.*s%.*s", (int)first.size, first.data, (int)buf_size(&rest),
                  buf_size(&rest) == 0 ? "" : buf_head(&rest));
        buf_deinit(&rest);
    } while (lines.size > 0);
}

void config_notices_write_json(struct bytes text, bool last_is_error)
{
    struct log log;
    log_init(&log, STDERR_FILENO, LOG_INFO, "torc-node");
    log.format = LOG_JSON;
    while (text.size > 0) {
        struct bytes message = take_message(&text);
        (void)text_take_prefix(&message, START);
        enum log_level level = text_take_prefix(&message, "warning: ") ? LOG_WARNING : LOG_INFO;
        if (last_is_error && text.size == 0) {
            level = LOG_ERROR;
        }
        write_message(&log, level, message);
    }
}
