#include "bench/torc_bench/request.h"

#include "base/error.h"
#include "base/prng.h"
#include "node/resp/split.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* Most clients of memcached store flags and an expiry. */
#define MEMCACHED_FLAGS_AND_EXPIRY "16 100000"

struct hole {
    size_t at;  /* in the template's bytes */
    size_t key; /* which of the keys that are drawn */
};

enum piece_kind { PIECE_KEY, PIECE_SAME, PIECE_VALUE, PIECE_TEXT };

static unsigned digits_of(uint64_t value)
{
    unsigned digits = 1;
    while (value >= 10) {
        value /= 10;
        digits++;
    }
    return digits;
}

/* Zero-padded decimal, exactly `digits` characters. */
static void put_digits(char *out, unsigned digits, uint64_t value)
{
    char *at = out + digits;
    while (at > out) {
        *--at = (char)('0' + value % 10);
        value /= 10;
    }
}

static void append_value(struct buf *buf, size_t size, uint64_t seed)
{
    static const char letters[] =
        "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_";
    static_assert(sizeof(letters) == 64 + 1, "six random bits choose a letter");
    struct prng prng;
    prng_init(&prng, seed);
    buf_append_format(buf, "$%zu\r\n", size);
    if (buf_reserve(buf, size) != TORC_OK) {
        return;
    }
    char *out = buf_tail(buf);
    for (size_t i = 0; i < size; i++) {
        out[i] = letters[prng_next(&prng) >> 58];
    }
    buf_commit(buf, size);
    buf_append(buf, "\r\n", 2);
}

static void append_bulk(struct buf *buf, struct bytes value)
{
    buf_append_format(buf, "$%zu\r\n", value.size);
    buf_append(buf, value.data, value.size);
    buf_append(buf, "\r\n", 2);
}

/* A GET or SET up to the end of its key. The prefix goes before `key`. */
static void append_head(const struct request_format *format, struct buf *buf, bool set,
                        struct bytes key)
{
    if (format->is_memcached) {
        buf_append_text(buf, set ? "set " : "get ");
    } else {
        buf_append_format(buf, "%s\r\n$%zu\r\n", set ? "*3\r\n$3\r\nSET" : "*2\r\n$3\r\nGET",
                          format->prefix_size + key.size);
    }
    buf_append(buf, format->prefix, format->prefix_size);
    buf_append(buf, key.data, key.size);
}

static void append_set(const struct request_format *format, struct buf *buf, struct bytes key,
                       struct bytes value)
{
    append_head(format, buf, true, key);
    buf_append_format(buf, "%s%zu\r\n",
                      format->is_memcached ? " " MEMCACHED_FLAGS_AND_EXPIRY " " : "\r\n$",
                      value.size);
    buf_append(buf, value.data, value.size);
    buf_append(buf, "\r\n", 2);
}

/* What __value__ stands for. */
static struct bytes first_value(const struct request_format *format)
{
    const size_t at = buf_size(&format->value_tail) - 2 - format->value_size;
    return (struct bytes){buf_head(&format->value_tail) + at, format->value_size};
}

/* Cuts a placeholder, or else one character, off the front of a word. */
static enum piece_kind next_piece(const char **word)
{
    static const char *const names[] = {
        [PIECE_KEY] = "__key__", [PIECE_SAME] = "__same__", [PIECE_VALUE] = "__value__"};
    for (enum piece_kind kind = PIECE_KEY; kind < PIECE_TEXT; kind++) {
        if (strncmp(*word, names[kind], strlen(names[kind])) == 0) {
            *word += strlen(names[kind]);
            return kind;
        }
    }
    *word += 1;
    return PIECE_TEXT;
}

static int append_word(const struct request_format *format, struct request_template *template,
                       const char *word, const char *end, bool is_last)
{
    const size_t key_size = format->prefix_size + format->digits;
    const size_t sizes[] = {[PIECE_KEY] = key_size,
                            [PIECE_SAME] = key_size,
                            [PIECE_VALUE] = format->value_size,
                            [PIECE_TEXT] = 1};
    size_t size = 0;
    for (const char *at = word; at < end;) {
        size += sizes[next_piece(&at)];
    }
    struct buf *out = &template->bytes;
    if (!format->is_memcached) {
        buf_append_format(out, "$%zu\r\n", size);
    } else if (is_last && strcmp(word, "__value__") == 0) {
        buf_append_format(out, "%zu\r\n", size);
    }
    while (word < end) {
        const enum piece_kind kind = next_piece(&word);
        if (kind == PIECE_TEXT) {
            buf_append(out, word - 1, 1);
        } else if (kind == PIECE_VALUE) {
            buf_append(out, first_value(format).data, format->value_size);
        } else if (kind == PIECE_SAME && template->key_count == 0) {
            return TORC_EINVAL;
        } else {
            char key[REQUEST_KEY_SIZE_MAX];
            template->key_count += kind == PIECE_KEY;
            const struct hole hole = {buf_size(out) + format->prefix_size, template->key_count - 1};
            buf_append(&template->holes, &hole, sizeof(hole));
            buf_append(out, key, request_key(format, 0, key));
        }
    }
    buf_append_text(out, format->is_memcached && !is_last ? " " : "\r\n");
    return TORC_OK;
}

/* Cuts a word off the front of a line, and takes its quotes off as redis-cli does. Only a quote at
 * the start of a word counts, so that JSON such as {"a":1} needs no quotes around it. */
static int next_word(char **line, struct buf *words)
{
    char *start = *line;
    char *end = start + 1;
    const bool is_quoted = *start == '"' || *start == '\'';
    while (is_quoted && *end != '\0' && *end != *start) {
        end += end[0] == '\\' && (end[1] == *start || (*start == '"' && end[1] != '\0')) ? 2 : 1;
    }
    end += strcspn(end, " ");
    *line = end + strspn(end, " ");
    struct bytes word = {start, (size_t)(end - start)};
    if (is_quoted) {
        struct bytes *items = malloc(split_count_max(word.size) * sizeof(*items));
        size_t count = 0;
        int result = items == NULL ? TORC_ENOMEM : split_arguments(start, word.size, items, &count);
        result = result == TORC_OK && count != 1 ? TORC_EINVAL : result;
        word = result == TORC_OK ? items[0] : word;
        free(items);
        if (result != TORC_OK) {
            return result;
        }
    }
    start[word.data - start + (ptrdiff_t)word.size] = '\0'; /* no placeholder reaches beyond it */
    buf_append(words, &word, sizeof(word));
    return words->failed ? TORC_ENOMEM : TORC_OK;
}

static int append_command(const struct request_format *format, struct request_template *template,
                          const char *command)
{
    char *line = strdup(command + strspn(command, " "));
    struct buf found = {0};
    int result = line == NULL ? TORC_ENOMEM : *line == '\0' ? TORC_EINVAL : TORC_OK;
    for (char *rest = line; result == TORC_OK && *rest != '\0';) {
        result = next_word(&rest, &found);
    }
    const struct bytes *words = (const struct bytes *)(const void *)buf_head(&found);
    const size_t count = buf_size(&found) / sizeof(*words);
    if (!format->is_memcached) {
        buf_append_format(&template->bytes, "*%zu\r\n", count);
    }
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        result = append_word(format, template, words[i].data, words[i].data + words[i].size,
                             i + 1 == count);
    }
    buf_deinit(&found);
    free(line);
    if (template->bytes.failed || template->holes.failed) {
        return TORC_ENOMEM;
    }
    return template->key_count > REQUEST_KEYS_MAX ? TORC_ETOOBIG : result;
}

int request_format_init(struct request_format *format, const struct request_options *options)
{
    size_t prefix_size = strlen(options->prefix);
    if (prefix_size > REQUEST_PREFIX_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    memset(format, 0, sizeof(*format));
    memcpy(format->prefix, options->prefix, prefix_size);
    format->prefix_size = prefix_size;
    format->digits = digits_of(options->key_count > 0 ? options->key_count - 1 : 0);
    format->is_memcached = options->is_memcached;
    format->values = options->values;
    if (options->values != NULL) {
        format->value_size = values_at(options->values, 0).size;
        append_bulk(&format->value_tail, values_at(options->values, 0));
    } else {
        format->value_size = options->value_size;
        append_value(&format->value_tail, options->value_size, options->value_seed);
    }
    const char *get = format->is_memcached ? "get __key__" : "GET __key__";
    const char *set = format->is_memcached ? "set __key__ " MEMCACHED_FLAGS_AND_EXPIRY " __value__"
                                           : "SET __key__ __value__";
    int result =
        format->value_tail.failed ? TORC_ENOMEM : append_command(format, &format->get, get);
    if (result == TORC_OK) {
        result = append_command(format, &format->set, set);
    }
    for (size_t i = 0; i < options->command_count && result == TORC_OK; i++) {
        result = append_command(format, &format->commands, options->commands[i]);
    }
    if (result != TORC_OK) {
        request_format_deinit(format);
    }
    return result;
}

static void template_deinit(struct request_template *template)
{
    buf_deinit(&template->bytes);
    buf_deinit(&template->holes);
}

void request_format_deinit(struct request_format *format)
{
    buf_deinit(&format->value_tail);
    template_deinit(&format->get);
    template_deinit(&format->set);
    template_deinit(&format->commands);
}

size_t request_key(const struct request_format *format, uint64_t index,
                   char out[REQUEST_KEY_SIZE_MAX])
{
    memcpy(out, format->prefix, format->prefix_size);
    put_digits(out + format->prefix_size, format->digits, index);
    return format->prefix_size + format->digits;
}

static void append_template(const struct request_template *template, unsigned digits,
                            struct buf *buf, const uint64_t *indexes)
{
    size_t size = buf_size(&template->bytes);
    if (buf_reserve(buf, size) != TORC_OK) {
        return;
    }
    char *out = buf_tail(buf);
    memcpy(out, buf_head(&template->bytes), size);
    for (size_t at = 0; at < buf_size(&template->holes); at += sizeof(struct hole)) {
        struct hole hole;
        memcpy(&hole, buf_head(&template->holes) + at, sizeof(hole));
        put_digits(out + hole.at, digits, indexes[hole.key]);
    }
    buf_commit(buf, size);
}

void request_append_get(const struct request_format *format, struct buf *buf, uint64_t index)
{
    append_template(&format->get, format->digits, buf, &index);
}

void request_append_set(const struct request_format *format, struct buf *buf, uint64_t index)
{
    if (format->values == NULL) {
        append_template(&format->set, format->digits, buf, &index);
        return;
    }
    char digits[REQUEST_KEY_SIZE_MAX];
    put_digits(digits, format->digits, index);
    append_set(format, buf, (struct bytes){digits, format->digits},
               values_at(format->values, index));
}

void request_append_commands(const struct request_format *format, struct buf *buf,
                             const uint64_t *indexes)
{
    append_template(&format->commands, format->digits, buf, indexes);
}

void request_append_get_key(const struct request_format *format, struct buf *buf, struct bytes key)
{
    append_head(format, buf, false, key);
    buf_append(buf, "\r\n", 2);
}

void request_append_set_key(const struct request_format *format, struct buf *buf, struct bytes key)
{
    append_set(format, buf, key,
               format->values == NULL ? first_value(format)
                                      : values_at(format->values, XXH3_64bits(key.data, key.size)));
}
