#include "node/config/config_file.h"

#include "base/error.h"
#include "base/text.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* Cuts the comment off: a '#' after a space, from `from` on. */
static struct bytes without_comment(struct bytes text, size_t from)
{
    for (size_t i = from; i < text.size; i++) {
        if (i > 0 && text.data[i] == '#' && text_is_space(text.data[i - 1])) {
            text.size = i;
        }
    }
    return text_trim(text);
}

static bool has_space(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text_is_space(text.data[i])) {
            return true;
        }
    }
    return false;
}

/* Appends what the escape behind a backslash means, as in redis.conf; returns its size. */
static size_t append_escape(struct bytes text, struct buf *out)
{
    static const char names[] = "nrtba";
    static const char meanings[] = "\n\r\t\b\a";
    if (text.size >= 3 && text.data[0] == 'x' && text_hex_value(text.data[1]) >= 0 &&
        text_hex_value(text.data[2]) >= 0) {
        char byte = (char)(text_hex_value(text.data[1]) << 4 | text_hex_value(text.data[2]));
        buf_append(out, &byte, 1);
        return 3;
    }
    const char *name = text.data[0] == '\0' ? NULL : strchr(names, text.data[0]);
    buf_append(out, name == NULL ? text.data : &meanings[name - names], 1);
    return 1;
}

/* Reads a value that begins with a quote. Returns its size including both quotes, or 0 if the
 * closing quote is missing. */
static size_t unquote(struct bytes text, struct buf *out)
{
    const char quote = text.data[0];
    size_t at = 1;
    buf_reset(out, SIZE_MAX);
    while (at < text.size && text.data[at] != quote) {
        bool escapes = quote == '"' || (at + 1 < text.size && text.data[at + 1] == quote);
        if (text.data[at] == '\\' && escapes && at + 1 < text.size) {
            at += 1 + append_escape(bytes_after(text, at + 1), out);
        } else {
            buf_append(out, &text.data[at++], 1);
        }
    }
    return at < text.size ? at + 1 : 0;
}

/* As in Redis, one word is a value even if it begins with '#'. */
static void read_plain(struct bytes text, struct config_line *line)
{
    line->value = without_comment(text, 0);
    if (text.size == 0 && line->doubt == CONFIG_DOUBT_NONE) {
        line->doubt = CONFIG_DOUBT_MISSING;
    } else if (has_space(line->value) && line->value.data[0] == '#') {
        line->value.size = 0;
        line->doubt = CONFIG_DOUBT_EMPTIED;
    } else if (line->value.size < text.size) {
        line->doubt = CONFIG_DOUBT_CUT;
    }
}

static int read_value(struct config_file_reader *reader, struct bytes text,
                      struct config_line *line)
{
    if (text.size == 0 || (text.data[0] != '"' && text.data[0] != '\'')) {
        read_plain(text, line);
        return 1;
    }
    const size_t quoted = unquote(text, &reader->scratch);
    if (quoted == 0) {
        return TORC_EINVAL;
    }
    const bool comment_touches = quoted < text.size && text.data[quoted] == '#';
    line->value = without_comment(text, quoted);
    const bool whole = line->value.size == quoted; /* else the quotes belong to the value */
    if (comment_touches || (!whole && line->value.size < text.size)) {
        line->doubt = CONFIG_DOUBT_CUT;
    } else if (!whole) {
        line->doubt = CONFIG_DOUBT_QUOTES;
    }
    if (whole || comment_touches) {
        line->value = buf_bytes(&reader->scratch);
        line->quoted = true;
    }
    return reader->scratch.failed ? TORC_ENOMEM : 1;
}

int config_file_next(struct config_file_reader *reader, struct config_line *line)
{
    while (reader->rest.size > 0) {
        struct bytes text = text_trim(text_take_line(&reader->rest));
        reader->number++;
        if (text.size == 0 || text.data[0] == '#' || text.data[0] == ';') {
            continue;
        }
        size_t size = 0;
        while (size < text.size && !text_is_space(text.data[size]) && text.data[size] != '=') {
            size++;
        }
        *line = (struct config_line){.number = reader->number, .name = {text.data, size}};
        const bool spaced = size < text.size && text_is_space(text.data[size]);
        text = text_trim(bytes_after(text, size));
        line->rest = text;
        if (text.size > 0 && text.data[0] == '=') {
            if (spaced && (text.size == 1 || !text_is_space(text.data[1]))) {
                line->doubt = CONFIG_DOUBT_EQUALS;
            }
            text = text_trim(bytes_after(text, 1));
        }
        return read_value(reader, text, line);
    }
    return 0;
}
