#include "bench/torc_bench/trace_monitor.h"

#include "base/error.h"
#include "base/text.h"
#include "node/resp/split.h"

#include <stdlib.h>
#include <string.h>

#define SAMPLE_LINES 20 /* OK, a prompt or a warning of redis-cli may come first */
#define MICROSECOND_DIGITS 6

/* Takes everything up to the client's address from the front of *line. Other programs may have put
 * text before the time. False: it is no line of MONITOR. */
static bool take_head(struct bytes *line, struct bytes *database)
{
    while (line->size > 0) {
        (void)text_take_until(line, '.');
        if (text_take_digits(line).size == MICROSECOND_DIGITS &&
            bytes_begin_with(*line, BYTES_LITERAL(" ["))) {
            (void)text_take_until(line, '[');
            *database = text_take_digits(line);
            return database->size > 0 && bytes_begin_with(*line, BYTES_LITERAL(" "));
        }
    }
    return false;
}

bool trace_monitor_is_likely(struct bytes text)
{
    bool found = false;
    for (size_t i = 0; i < SAMPLE_LINES && text.size > 0 && !found; i++) {
        struct bytes line = text_take_line(&text);
        struct bytes database;
        found = take_head(&line, &database);
    }
    return found;
}

/* Torc cuts a very long line, and says so in the last words. */
static bool is_cut(struct bytes word)
{
    return memmem(word.data, word.size, " more bytes)", strlen(" more bytes)")) != NULL ||
           memmem(word.data, word.size, " more arguments)", strlen(" more arguments)")) != NULL;
}

/* Adds the keys that the line reads, and spoils the line. */
static int read_line(struct trace *keys, struct bytes line)
{
    struct bytes database;
    const char *end = take_head(&line, &database) ? memmem(line.data, line.size, "] \"", 3) : NULL;
    if (end == NULL) {
        return TORC_OK;
    }
    const struct bytes command = {end + 2, line.size - (size_t)(end + 2 - line.data)};
    struct bytes rest = command;
    const struct bytes name = text_take_until(&rest, ' ');
    const bool has_many = bytes_equal_nocase(name, "\"mget\"");
    if (!has_many && !bytes_equal_nocase(name, "\"get\"") &&
        !bytes_equal_nocase(name, "\"getex\"")) {
        return TORC_OK;
    }
    struct bytes *words = calloc(split_count_max(rest.size), sizeof(*words));
    size_t count = 0;
    int result = words == NULL ? TORC_ENOMEM : TORC_OK;
    if (words != NULL &&
        split_arguments((char *)(uintptr_t)rest.data, rest.size, words, &count) != TORC_OK) {
        count = 0; /* the recording has ended within the line */
    }
    for (size_t i = 0; i < count && (has_many || i == 0) && result == TORC_OK; i++) {
        if (i + 2 >= count && is_cut(words[i])) {
            break;
        }
        const size_t start = buf_size(&keys->text);
        if (!bytes_equal(database, BYTES_LITERAL("0"))) {
            buf_append_format(&keys->text, "db%.*s:", (int)database.size, database.data);
        }
        buf_append(&keys->text, words[i].data, words[i].size);
        result = trace_add_key(keys, start, buf_size(&keys->text) - start);
    }
    free(words);
    return result;
}

int trace_monitor_keys(struct trace *trace)
{
    struct buf text = trace->text;
    trace->text = (struct buf){0};
    int result = buf_reserve(&trace->text, 1); /* all keys may be empty */
    size_t lines = 0;
    for (struct bytes rest = buf_bytes(&text); rest.size > 0 && result == TORC_OK; lines++) {
        const struct bytes line = text_trim(text_take_line(&rest));
        const size_t before = trace->count;
        const bool has_text = line.size > 0 && !bytes_equal(line, BYTES_LITERAL("OK"));
        result = read_line(trace, line);
        trace->lines_left_out += has_text && trace->count == before;
    }
    buf_deinit(&text);
    if (result == TORC_ETOOBIG) {
        trace->wrong_line = lines;
    }
    if (result == TORC_OK && trace->text.failed) {
        return TORC_ENOMEM;
    }
    return result == TORC_OK && trace->count == 0 ? TORC_EINVAL : result;
}
