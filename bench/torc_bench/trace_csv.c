#include "bench/torc_bench/trace_csv.h"

#include "base/error.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SAMPLE_LINES 100 /* from which the separator is told */
#define WIDE_COLUMNS 4   /* keys may have a comma or two; so many in each line make a table */

static const char separators[] = "\t,;|";

struct reader {
    const char *at;
    const char *end;
    bool line_ended; /* behind the last field */
    char separator;
};

/* Reads the next field into `out`. False: a quote is not closed. */
static bool read_field(struct reader *reader, struct buf *out)
{
    bool quoted = false;
    buf_consume(out, buf_size(out));
    for (; reader->at < reader->end; reader->at++) {
        const char byte = *reader->at;
        if (byte == '"' && quoted && reader->at + 1 < reader->end && reader->at[1] == '"') {
            reader->at++; /* two quotes stand for one */
        } else if (byte == '"') {
            quoted = !quoted;
            continue;
        } else if (!quoted && (byte == reader->separator || byte == '\n')) {
            break;
        }
        buf_append(out, &byte, 1);
    }
    reader->line_ended = reader->at == reader->end || *reader->at == '\n';
    reader->at += reader->at < reader->end;
    return !quoted;
}

/* The index of the column in the first line, which is read. SIZE_MAX: there is none. */
static size_t find_column(struct reader *reader, const char *column, struct buf *field)
{
    size_t found = SIZE_MAX;
    size_t in_other_case = SIZE_MAX;
    size_t index = 0;
    do {
        if (!read_field(reader, field)) {
            return SIZE_MAX;
        }
        const struct bytes name = text_trim(buf_bytes(field));
        if (bytes_equal(name, bytes_of(column))) {
            found = index;
        } else if (name.size == strlen(column) && strncasecmp(name.data, column, name.size) == 0) {
            in_other_case = index;
        }
        index++;
    } while (!reader->line_ended);
    return found != SIZE_MAX ? found : in_other_case;
}

/* The number of fields that the first lines all have; 0 if they differ, or have only one. */
static size_t table_width(struct reader reader, struct buf *field)
{
    size_t width = 0;
    for (size_t line = 0; line < SAMPLE_LINES && reader.at < reader.end; line++) {
        size_t count = 0;
        do {
            (void)read_field(&reader, field);
            count++;
        } while (!reader.line_ended);
        if (count == 1 && text_trim(buf_bytes(field)).size == 0) {
            continue;
        }
        if (count == 1 || (width != 0 && count != width)) {
            return 0;
        }
        width = count;
    }
    return width;
}

/* Sets the separator: that of a first line "sep=;", which Excel knows; or the one with which the
 * first line names the column; or, if `name` is NULL, the one that makes a table. False: both comma
 * and semicolon do. */
static bool choose_separator(struct reader *reader, const char *name, struct buf *field)
{
    struct bytes rest = {reader->at, (size_t)(reader->end - reader->at)};
    const struct bytes first = text_take_line(&rest);
    if (first.size == 5 && memcmp(first.data, "sep=", 4) == 0) {
        reader->separator = first.data[4];
        reader->at = reader->end - rest.size;
        return true;
    }
    for (const char *each = separators; *each != '\0'; each++) {
        struct reader trial = *reader;
        trial.separator = *each;
        if (first.size > 0 && memchr(first.data, *each, first.size) != NULL &&
            (name == NULL ? table_width(trial, field) > 0
                          : find_column(&trial, name, field) != SIZE_MAX)) {
            reader->separator = *each;
            trial.separator = ';';
            return name != NULL || *each != ',' || table_width(trial, field) == 0;
        }
    }
    return true;
}

/* Appends the key of the next line. */
static int read_line(struct reader *reader, size_t column, struct buf *field, struct buf *keys,
                     const char **reason)
{
    size_t index = 0;
    bool has_key = false;
    do {
        if (!read_field(reader, field)) {
            *reason = "a quote in it is not closed";
            return TORC_EINVAL;
        }
        if (index++ == column) {
            has_key = true;
            if (buf_size(field) > 0 && memchr(buf_head(field), '\n', buf_size(field)) != NULL) {
                *reason = "a key in it has a line break";
                return TORC_EINVAL;
            }
            buf_append(keys, buf_head(field), buf_size(field));
            buf_append(keys, "\n", 1);
        }
    } while (!reader->line_ended);
    if (!has_key && (index > 1 || text_trim(buf_bytes(field)).size > 0)) {
        *reason = "a line has no such column";
        return TORC_EINVAL;
    }
    return TORC_OK;
}

int trace_csv_keys(struct buf *text, const char *column, const char **reason)
{
    struct reader reader = {buf_head(text), buf_tail(text), false, ','};
    struct buf field = {0};
    struct buf keys = {0};
    char *end;
    const unsigned long number = strtoul(column, &end, 10);
    const bool by_number = *end == '\0' && number > 0 && column[0] != '-';
    if (!choose_separator(&reader, by_number ? NULL : column, &field)) {
        buf_deinit(&field);
        *reason = "both ',' and ';' may separate its columns; begin it with a line sep=, or sep=;";
        return TORC_EINVAL;
    }
    const size_t index = by_number ? number - 1 : find_column(&reader, column, &field);
    int result = index == SIZE_MAX ? TORC_EINVAL : TORC_OK;
    *reason = "its first line names no such column";
    while (result == TORC_OK && reader.at < reader.end) {
        result = read_line(&reader, index, &field, &keys, reason);
    }
    if (result == TORC_OK && (field.failed || keys.failed)) {
        result = TORC_ENOMEM;
        *reason = NULL;
    }
    buf_deinit(&field);
    if (result != TORC_OK) {
        buf_deinit(&keys);
        return result;
    }
    buf_deinit(text);
    *text = keys;
    return TORC_OK;
}

bool trace_csv_is_likely(const struct buf *text, const char *path)
{
    const char *name = strrchr(path, '/');
    const bool called_so = strstr(name == NULL ? path : name, ".csv") != NULL;
    struct bytes rest = buf_bytes(text);
    const struct bytes first = text_trim(text_take_line(&rest));
    for (size_t i = 0; i < first.size; i++) {
        if (first.data[i] == '\t' ||
            (called_so && (first.data[i] == ',' || first.data[i] == ';'))) {
            return true;
        }
    }
    bool is_wide = false;
    struct buf field = {0};
    for (const char *each = ",;"; *each != '\0' && rest.size > 0; each++) {
        const struct reader reader = {buf_head(text), buf_tail(text), false, *each};
        is_wide = is_wide || table_width(reader, &field) >= WIDE_COLUMNS;
    }
    buf_deinit(&field);
    return is_wide;
}
