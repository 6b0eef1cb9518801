#include "bench/torc_bench/template.h"

#include "base/error.h"
#include "node/resp/number.h"
#include "node/resp/split.h"

#include <stdlib.h>
#include <string.h>

enum hole_kind { HOLE_DIGITS, HOLE_SIZE, HOLE_VALUE };

struct hole {
    enum hole_kind kind;
    size_t at;          /* in the template's bytes */
    size_t key;         /* which of the keys that are drawn */
    size_t text_size;   /* HOLE_SIZE: of the word without its values */
    size_t value_count; /* HOLE_SIZE: in the word */
};

enum piece_kind { PIECE_KEY, PIECE_SAME, PIECE_VALUE, PIECE_TEXT };

/* ---- parsing ---- */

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

static void add_hole(struct request_template *template, struct hole hole)
{
    hole.at = buf_size(&template->bytes);
    buf_append(&template->holes, &hole, sizeof(hole));
    template->inserts_values |= hole.kind != HOLE_DIGITS;
}

static void add_size(struct request_template *template, struct bytes word, size_t value_key)
{
    const struct dataset *dataset = template->dataset;
    struct hole hole = {.kind = HOLE_SIZE, .key = value_key};
    for (const char *at = word.data; at < word.data + word.size;) {
        switch (next_piece(&at)) {
        case PIECE_KEY:
        case PIECE_SAME: hole.text_size += dataset->options.prefix.size + dataset->digits; break;
        case PIECE_VALUE: hole.value_count++; break;
        case PIECE_TEXT: hole.text_size++; break;
        }
    }
    if (hole.value_count > 0 && dataset->has_own_values) {
        add_hole(template, hole);
    } else {
        buf_append_format(&template->bytes, "%zu",
                          hole.text_size + hole.value_count * dataset_value(dataset, 0).size);
    }
    buf_append_text(&template->bytes, "\r\n");
}

static void add_value(struct request_template *template, size_t key)
{
    if (template->dataset->has_own_values) {
        add_hole(template, (struct hole){.kind = HOLE_VALUE, .key = key});
    } else {
        const struct bytes value = dataset_value(template->dataset, 0);
        buf_append(&template->bytes, value.data, value.size);
    }
}

static void add_key(struct request_template *template, size_t key)
{
    const struct dataset *dataset = template->dataset;
    buf_append(&template->bytes, dataset->options.prefix.data, dataset->options.prefix.size);
    add_hole(template, (struct hole){.kind = HOLE_DIGITS, .key = key});
    buf_append_format(&template->bytes, "%0*d", (int)dataset->digits, 0);
}

static int add_word(struct request_template *template, struct bytes text, bool is_last)
{
    struct buf *out = &template->bytes;
    const size_t value_key = template->key_count > 0 ? template->key_count - 1 : 0;
    if (!template->is_memcached) {
        buf_append_text(out, "$");
        add_size(template, text, value_key);
    } else if (is_last && bytes_equal(text, BYTES_LITERAL("__value__"))) {
        add_size(template, text, value_key);
    }
    struct template_word word = {.at = buf_size(out), .key = TEMPLATE_NO_KEY};
    for (const char *at = text.data; at < text.data + text.size;) {
        const enum piece_kind kind = next_piece(&at);
        if (kind == PIECE_TEXT) {
            buf_append(out, at - 1, 1);
        } else if (kind == PIECE_VALUE) {
            add_value(template, value_key);
        } else if (kind == PIECE_SAME && template->key_count == 0) {
            return TORC_EINVAL;
        } else {
            template->key_count += kind == PIECE_KEY;
            add_key(template, template->key_count - 1);
        }
    }
    word.size = buf_size(out) - word.at;
    if (bytes_equal(text, BYTES_LITERAL("__key__")) ||
        bytes_equal(text, BYTES_LITERAL("__same__"))) {
        word.key = template->key_count - 1;
    }
    buf_append(&template->words, &word, sizeof(word));
    buf_append_text(out, template->is_memcached && !is_last ? " " : "\r\n");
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

int template_add(struct request_template *template, const char *command)
{
    char *line = strdup(command + strspn(command, " "));
    if (line == NULL) {
        return TORC_ENOMEM;
    }
    struct buf found = {0};
    int result = *line == '\0' ? TORC_EINVAL : TORC_OK;
    for (char *rest = line; result == TORC_OK && *rest != '\0';) {
        result = next_word(&rest, &found);
    }
    const struct bytes *words = (const struct bytes *)(const void *)buf_head(&found);
    const size_t count = buf_size(&found) / sizeof(*words);
    if (!template->is_memcached) {
        buf_append_format(&template->bytes, "*%zu\r\n", count);
    }
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        result = add_word(template, words[i], i + 1 == count);
    }
    buf_deinit(&found);
    free(line);
    if (template->bytes.failed || template->holes.failed || template->words.failed) {
        return TORC_ENOMEM;
    }
    return template->key_count > TEMPLATE_KEYS_MAX ? TORC_ETOOBIG : result;
}

void template_deinit(struct request_template *template)
{
    buf_deinit(&template->bytes);
    buf_deinit(&template->holes);
    buf_deinit(&template->words);
}

/* ---- writing ---- */

static const struct hole *first_hole(const struct request_template *template)
{
    return (const struct hole *)buf_head(&template->holes);
}

static const struct hole *holes_end(const struct request_template *template)
{
    return (const struct hole *)buf_tail(&template->holes);
}

static void write_with_values(const struct request_template *template, const uint64_t *keys,
                              struct buf *out)
{
    const struct dataset *dataset = template->dataset;
    const struct bytes bytes = buf_bytes(&template->bytes);
    size_t done = 0;
    for (const struct hole *hole = first_hole(template); hole != holes_end(template); hole++) {
        char number[NUMBER_INT64_SIZE];
        buf_append(out, bytes.data + done, hole->at - done);
        done = hole->at;
        if (hole->kind == HOLE_DIGITS) {
            dataset_put_digits(dataset, keys[hole->key], number);
            buf_append(out, number, dataset->digits);
            done += dataset->digits;
            continue;
        }
        const struct bytes value = dataset_value(dataset, keys[hole->key]);
        if (hole->kind == HOLE_SIZE) {
            const size_t size = hole->text_size + hole->value_count * value.size;
            buf_append(out, number, format_uint64(number, size));
        } else {
            buf_append(out, value.data, value.size);
        }
    }
    buf_append(out, bytes.data + done, bytes.size - done);
}

void template_write(const struct request_template *template, const uint64_t *keys, struct buf *out)
{
    if (template->inserts_values) {
        write_with_values(template, keys, out);
        return;
    }
    const size_t size = buf_size(&template->bytes);
    if (buf_room(out) < size && buf_reserve(out, size) != TORC_OK) {
        return;
    }
    char *copy = memcpy(buf_tail(out), buf_head(&template->bytes), size);
    const struct hole *end = holes_end(template);
    for (const struct hole *hole = first_hole(template); hole != end; hole++) {
        dataset_put_digits(template->dataset, keys[hole->key], copy + hole->at);
    }
    buf_commit(out, size);
}

void template_write_word(const struct request_template *template, size_t index,
                         const uint64_t *keys, struct buf *out)
{
    const struct template_word word = template_word(template, index);
    buf_append(out, buf_head(&template->bytes) + word.at, word.size);
    if (out->failed) {
        return;
    }
    const size_t end = word.at + word.size;
    for (const struct hole *hole = first_hole(template); hole != holes_end(template); hole++) {
        if (hole->kind == HOLE_DIGITS && hole->at >= word.at && hole->at < end) {
            dataset_put_digits(template->dataset, keys[hole->key],
                               buf_tail(out) - (end - hole->at));
        }
    }
}
