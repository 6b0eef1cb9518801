#include "bench/torc_bench/trace_csv.h"

#include "base/error.h"
#include "base/limits.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SAMPLE_LINES 100 /* from which the separator is told */
#define WIDE_COLUMNS 4   /* keys may have a comma or two; so many in each line make a table */

static const char separators[] = "\t,;| ";

struct reader {
    const char *at;
    const char *end;
    bool line_ended; /* behind the last field */
    char separator;
};

/* Columns that are aligned by blanks may have several between them, and some around a line. */
static void skip_padding(struct reader *reader)
{
    while (reader->separator == ' ' && reader->at < reader->end && *reader->at == ' ') {
        reader->at++;
    }
}

/* Reads the next field into `out`. False: a quote is not closed. */
static bool read_field(struct reader *reader, struct buf *out)
{
    bool quoted = false;
    buf_consume(out, buf_size(out));
    skip_padding(reader);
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
    const char *field_end = reader->at;
    skip_padding(reader);
    reader->line_ended = reader->at == reader->end || *reader->at == '\n';
    if (reader->at != reader->end && (reader->line_ended || reader->at == field_end)) {
        reader->at++;
    }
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
    /* Lines with commas may differ in their number of fields, and those may contain blanks. */
    const bool has_comma = first.size > 0 && memchr(first.data, ',', first.size) != NULL;
    for (const char *each = separators; *each != '\0' && !(*each == ' ' && has_comma); each++) {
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

struct table {
    struct reader reader;
    size_t key_column;
    size_t size_column; /* SIZE_MAX = none */
    struct buf field;
    struct buf keys;
    struct buf sizes;
};

/* Appends the key and the size of the next line. NULL, or what is wrong with the line. */
static const char *read_line(struct table *table)
{
    size_t index = 0;
    bool has_key = false;
    uint64_t size = UINT64_MAX;
    struct bytes field;
    do {
        if (!read_field(&table->reader, &table->field)) {
            return "a quote is not closed";
        }
        field = text_trim(buf_bytes(&table->field));
        if (index == table->key_column && field.size > 0) {
            if (memchr(buf_head(&table->field), '\n', buf_size(&table->field)) != NULL) {
                return "a key has a line break";
            }
            if (field.size > TRACE_KEY_SIZE_MAX) {
                return TRACE_KEY_TOO_LONG;
            }
            has_key = true;
            buf_append(&table->keys, field.data, field.size);
            buf_append(&table->keys, "\n", 1);
        }
        if (index == table->size_column) {
            (void)text_parse_digits(field, &size);
        }
        index++;
    } while (!table->reader.line_ended);
    const bool is_empty = index == 1 && field.size == 0;
    if (index <= table->key_column && !is_empty) {
        return "it has no such column";
    }
    if (has_key && table->size_column != SIZE_MAX) {
        if (size > REQUEST_BULK_SIZE_MAX) {
            return "it has no whole number of bytes up to 512 MB in the column of --trace-sizes";
        }
        buf_append(&table->sizes, &(uint32_t){(uint32_t)size}, sizeof(uint32_t));
    }
    return NULL;
}

/* The index of a column that is given by its number; SIZE_MAX for a name. */
static size_t numbered_column(const char *column)
{
    char *end;
    const unsigned long number = strtoul(column, &end, 10);
    return *end == '\0' && number > 0 && column[0] != '-' ? number - 1 : SIZE_MAX;
}

/* Finds the separator and the columns. NULL, or why they cannot be found. */
static const char *read_head(struct table *table, struct trace_columns columns)
{
    table->key_column = numbered_column(columns.key);
    table->size_column = columns.size != NULL ? numbered_column(columns.size) : SIZE_MAX;
    const bool by_number = table->key_column != SIZE_MAX;
    if (columns.size != NULL && by_number != (table->size_column != SIZE_MAX)) {
        return "--trace-column and --trace-sizes must both be names, or both be numbers";
    }
    if (!choose_separator(&table->reader, by_number ? NULL : columns.key, &table->field)) {
        return "both ',' and ';' may separate its columns; begin it with a line sep=, or sep=;";
    }
    if (by_number) {
        return NULL;
    }
    struct reader first_line = table->reader;
    table->key_column = find_column(&table->reader, columns.key, &table->field);
    if (table->key_column == SIZE_MAX) {
        return "its first line names no such column";
    }
    if (columns.size == NULL) {
        return NULL;
    }
    table->size_column = find_column(&first_line, columns.size, &table->field);
    return table->size_column == SIZE_MAX ? "its first line lacks the column of --trace-sizes"
                                          : NULL;
}

static size_t line_number_at(const struct buf *text, const char *place)
{
    size_t number = 1;
    for (const char *at = buf_head(text); at < place; at++) {
        number += *at == '\n';
    }
    return number;
}

int trace_csv_keys(struct trace *trace, struct trace_columns columns, const char **reason)
{
    struct table table = {.reader = {buf_head(&trace->text), buf_tail(&trace->text), false, ','}};
    *reason = read_head(&table, columns);
    /* A header or a line "sep= " has been read if the file itself says that blanks separate. */
    const bool has_guessed_blanks =
        table.reader.separator == ' ' && table.reader.at == buf_head(&trace->text);
    trace->may_have_cut_keys = has_guessed_blanks && table.key_column == 0 && columns.size == NULL;
    while (*reason == NULL && table.reader.at < table.reader.end) {
        const char *line = table.reader.at;
        *reason = read_line(&table);
        if (*reason != NULL) {
            trace->wrong_line = line_number_at(&trace->text, line);
        }
    }
    const bool lacks_memory = table.field.failed || table.keys.failed || table.sizes.failed;
    buf_deinit(&table.field);
    if (*reason != NULL || lacks_memory) {
        buf_deinit(&table.keys);
        buf_deinit(&table.sizes);
        return *reason != NULL ? TORC_EINVAL : TORC_ENOMEM;
    }
    buf_deinit(&trace->text);
    trace->text = table.keys;
    trace->value_sizes = table.sizes;
    return TORC_OK;
}

/* The most columns that one of these separators gives the first lines; 0 if none makes a table. */
static size_t widest_table(const struct buf *text, const char *candidates)
{
    size_t widest = 0;
    struct buf field = {0};
    for (const char *each = candidates; *each != '\0'; each++) {
        const struct reader reader = {buf_head(text), buf_tail(text), false, *each};
        const size_t width = table_width(reader, &field);
        widest = width > widest ? width : widest;
    }
    buf_deinit(&field);
    return widest;
}

bool trace_csv_is_possible(const struct buf *text)
{
    return widest_table(text, separators) > 0;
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
    return rest.size > 0 && widest_table(text, ",;") >= WIDE_COLUMNS;
}
