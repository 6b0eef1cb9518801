#include "rdb/aof.h"

#include "base/error.h"
#include "base/limits.h"
#include "base/text.h"

#include <stdlib.h>

#define DIGITS_MAX 18
#define COMMENT_SIZE_MAX 1024

void aof_command_deinit(struct aof_command *command)
{
    free(command->argv);
    *command = (struct aof_command){0};
}

bool aof_parse_number(struct bytes text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (i == DIGITS_MAX || text.data[i] < '0' || text.data[i] > '9') {
            return false;
        }
        *out = *out * 10 + (uint64_t)(text.data[i] - '0');
    }
    return text.size > 0;
}

/* Reads the line at *at, which may have at most `size_max` bytes, and advances *at past it. */
static int take_line(struct bytes input, size_t *at, size_t size_max, struct bytes *line)
{
    const size_t left = input.size - *at;
    const char *end =
        left == 0 ? NULL : memchr(input.data + *at, '\n', left < size_max ? left : size_max);
    if (end == NULL) {
        return left < size_max ? TORC_EAGAIN : TORC_ECORRUPT;
    }
    *line = (struct bytes){input.data + *at, (size_t)(end - input.data) + 1 - *at};
    *at += line->size;
    return TORC_OK;
}

/* "<kind><number>\r\n" */
static int take_number(struct bytes input, size_t *at, char kind, uint64_t *out)
{
    struct bytes line;
    if (*at < input.size && input.data[*at] != kind) {
        return TORC_ECORRUPT;
    }
    const int result = take_line(input, at, DIGITS_MAX + 3, &line);
    if (result != TORC_OK) {
        return result;
    }
    return line.size > 3 && line.data[line.size - 2] == '\r' &&
                   aof_parse_number((struct bytes){line.data + 1, line.size - 3}, out)
               ? TORC_OK
               : TORC_ECORRUPT;
}

/* The array grows as arguments are read, so a damaged count cannot cause a huge allocation. */
static int add_argument(struct aof_command *command, struct bytes argument)
{
    if (command->argc == command->capacity) {
        const size_t capacity = 2 * command->capacity + 8;
        struct bytes *argv = realloc(command->argv, capacity * sizeof(*argv));
        if (argv == NULL) {
            return TORC_ENOMEM;
        }
        command->argv = argv;
        command->capacity = capacity;
    }
    command->argv[command->argc++] = argument;
    return TORC_OK;
}

static int take_argument(struct bytes input, size_t *at, struct aof_command *out)
{
    uint64_t size = 0;
    const int result = take_number(input, at, '$', &size);
    if (result != TORC_OK) {
        return result;
    }
    if (size + 2 > input.size - *at) {
        out->size = *at + size + 2;
        return TORC_EAGAIN;
    }
    const struct bytes argument = {input.data + *at, (size_t)size};
    *at += argument.size + 2;
    return memcmp(argument.data + size, "\r\n", 2) == 0 ? add_argument(out, argument)
                                                        : TORC_ECORRUPT;
}

int aof_next_command(struct bytes input, struct aof_command *out)
{
    size_t at = 0;
    uint64_t count = 0;
    int result;
    out->argc = 0;
    out->size = input.size + 1;
    if (input.size > 0 && (input.data[0] == '#' || input.data[0] == '\n')) {
        struct bytes comment;
        result = take_line(input, &at, COMMENT_SIZE_MAX, &comment);
    } else {
        result = take_number(input, &at, '*', &count);
        if (result == TORC_OK && (count == 0 || count > REQUEST_ARGUMENTS_MAX)) {
            result = TORC_ECORRUPT;
        }
    }
    while (result == TORC_OK && out->argc < count) {
        result = take_argument(input, &at, out);
    }
    out->size = result == TORC_OK ? at : out->size;
    return result;
}

/* ---- the manifest: lines such as "file appendonly.aof.1.base.rdb seq 1 type b" ---- */

/* A word with spaces is quoted. Escapes are not decoded, so a file whose name needs them is not
 * found. */
static struct bytes take_word(struct bytes *line)
{
    *line = text_trim(*line);
    if (line->size == 0) {
        return *line;
    }
    const size_t quotes = line->data[0] == '"';
    const char *begin = line->data + quotes;
    const char *end = memchr(begin, quotes > 0 ? '"' : ' ', line->size - quotes);
    const struct bytes word = {begin, end == NULL ? line->size - quotes : (size_t)(end - begin)};
    const size_t taken = quotes + word.size + (end != NULL);
    *line = bytes_after(*line, taken);
    return word;
}

/* Returns the type: b for the base, i for an increment, h for history. Any other result means a bad
 * line. */
static char read_entry(struct bytes line, struct bytes *name)
{
    char type = '\0';
    *name = (struct bytes){NULL, 0};
    while (line.size > 0) {
        const struct bytes key = take_word(&line);
        const struct bytes value = take_word(&line);
        if (bytes_equal_nocase(key, "file")) {
            *name = value;
        } else if (bytes_equal_nocase(key, "type") && value.size == 1) {
            type = value.data[0];
        }
    }
    if (name->size == 0 || memchr(name->data, '/', name->size) != NULL ||
        memchr(name->data, '\0', name->size) != NULL) {
        return '\0';
    }
    return type;
}

int aof_read_manifest(struct bytes text, struct buf *names, size_t *line)
{
    struct buf increments = {0};
    bool has_base = false;
    int result = TORC_OK;
    for (*line = 0; text.size > 0 && result == TORC_OK; ++*line) {
        const struct bytes entry = text_trim(text_take_line(&text));
        struct bytes name;
        if (entry.size == 0 || entry.data[0] == '#') {
            continue;
        }
        const char type = read_entry(entry, &name);
        if (type == 'i' || (type == 'b' && !has_base)) {
            struct buf *list = type == 'b' ? names : &increments;
            buf_append(list, name.data, name.size);
            buf_append(list, "", 1);
            has_base = has_base || type == 'b';
        } else if (type != 'h') {
            result = TORC_ECORRUPT;
        }
    }
    buf_append(names, buf_head(&increments), buf_size(&increments));
    result = names->failed || increments.failed ? TORC_ENOMEM : result;
    buf_deinit(&increments);
    return result;
}
