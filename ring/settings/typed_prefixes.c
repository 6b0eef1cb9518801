#include "ring/settings/typed_prefixes.h"

#include "base/text.h"

#include <assert.h>

#define ESCAPE_SIZE 4 /* \xNN */
#define ROOM_SIZE (TENANT_PREFIX_SIZE_MAX + 1)

static_assert(TENANT_WORDS_MAX <= GROUP_PREFIXES_MAX, "read_prefixes has room for a tenant");
static_assert(GROUP_PREFIX_SIZE_MAX < ROOM_SIZE, "read_prefixes has room for a group");

/* ---- reading ---- */

static bool is_prefix(const struct typed_prefixes *typed, size_t index)
{
    if (!typed->of_tenant) {
        return true;
    }
    return index % 2 == 1 && (bytes_equal_nocase(typed->words[index - 1], "--prefix") ||
                              bytes_equal_nocase(typed->words[index - 1], "prefix"));
}

static bool is_escape(struct bytes text, size_t at)
{
    return text.size - at >= ESCAPE_SIZE && text.data[at] == '\\' && text.data[at + 1] == 'x' &&
           text_hex_value(text.data[at + 2]) >= 0 && text_hex_value(text.data[at + 3]) >= 0;
}

static struct bytes unescape(char room[ROOM_SIZE], struct bytes text)
{
    size_t size = 0;
    for (size_t at = 0; at < text.size && size < ROOM_SIZE; size++) {
        if (is_escape(text, at)) {
            room[size] =
                (char)(text_hex_value(text.data[at + 2]) * 16 + text_hex_value(text.data[at + 3]));
            at += ESCAPE_SIZE;
        } else {
            room[size] = text.data[at++];
        }
    }
    return (struct bytes){room, size};
}

void typed_prefixes_read(struct read_prefixes *out, const struct typed_prefixes *typed)
{
    assert(typed->count <= GROUP_PREFIXES_MAX);
    for (size_t i = 0; i < typed->count; i++) {
        const struct bytes word = typed->words[i];
        out->words[i] = typed->escaped && is_prefix(typed, i) ? unescape(out->room[i], word) : word;
    }
}

/* ---- writing ---- */

/* A word that begins with '-' would be read as an option. */
static bool needs_escape(struct bytes prefix, size_t at)
{
    const unsigned char c = (unsigned char)prefix.data[at];
    return c < ' ' || c >= 0x7f || (at == 0 && c == '-');
}

bool typed_prefixes_need_escapes(const struct bytes *prefixes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t at = 0; at < prefixes[i].size; at++) {
            if (needs_escape(prefixes[i], at)) {
                return true;
            }
        }
    }
    return false;
}

void typed_prefix_write(struct buf *out, struct bytes prefix, bool escaped)
{
    struct buf word = {0};
    for (size_t at = 0; at < prefix.size; at++) {
        if (escaped && (needs_escape(prefix, at) || strchr("\\*?", prefix.data[at]) != NULL)) {
            buf_append_format(&word, "\\x%02x", (unsigned char)prefix.data[at]);
        } else {
            buf_append(&word, prefix.data + at, 1);
        }
    }
    buf_append(&word, "", 1);
    out->failed = out->failed || word.failed;
    text_append_shell_word(out, word.failed ? "" : buf_head(&word));
    buf_deinit(&word);
}

/* ---- the warning ---- */

static bool has_escape(struct bytes text)
{
    for (size_t at = 0; at < text.size; at++) {
        if (is_escape(text, at)) {
            return true;
        }
    }
    return false;
}

/* A '?' is common in keys that have a URL. `torc-ring prefixes` prints it as a wildcard in binary
 * names. */
static struct bytes before_wildcard(struct bytes text)
{
    struct bytes start = text_take_until(&text, '*');
    return has_escape(start) ? text_take_until(&start, '?') : start;
}

static bool is_doubtful(const struct typed_prefixes *typed, size_t index)
{
    const struct bytes word = typed->words[index];
    return is_prefix(typed, index) &&
           (before_wildcard(word).size < word.size || (has_escape(word) && !typed->escaped));
}

/* Patterns such as user:*:cart and user:*:name begin alike, and no prefix may be given twice. */
static bool repeats_prefix(const struct typed_prefixes *typed, size_t index)
{
    for (size_t i = 0; i < index; i++) {
        if (is_prefix(typed, i) &&
            bytes_equal(before_wildcard(typed->words[i]), before_wildcard(typed->words[index]))) {
            return true;
        }
    }
    return false;
}

static void write_word(struct buf *out, struct bytes word)
{
    buf_append_text(out, " ");
    typed_prefix_write(out, word, false);
}

static void write_meant_words(struct buf *out, const struct typed_prefixes *typed)
{
    const size_t step = typed->of_tenant ? 2 : 1;
    bool escaped = false;
    for (size_t i = step - 1; i < typed->count; i += step) {
        if (is_prefix(typed, i) && repeats_prefix(typed, i)) {
            continue;
        }
        const struct bytes word = before_wildcard(typed->words[i]);
        if (typed->of_tenant) {
            write_word(out, typed->words[i - 1]);
        }
        write_word(out, word);
        escaped = escaped || has_escape(word);
    }
    buf_append_text(out, escaped ? " " ESCAPED_OPTION : "");
}

bool typed_prefixes_warn(struct buf *out, const struct typed_prefixes *typed, const char *command)
{
    size_t doubtful = 0;
    bool has_cure = true;
    for (size_t i = 0; i < typed->count; i++) {
        const struct bytes word = typed->words[i];
        if (is_doubtful(typed, i)) {
            buf_append_text(out, doubtful++ == 0 ? "a prefix is literal, so probably NO KEY matches"
                                                 : " or");
            write_word(out, word);
            has_cure = has_cure && before_wildcard(word).size > 0;
        }
    }
    if (doubtful == 0) {
        return false;
    }
    if (!has_cure) {
        buf_append_format(out, ". Give the text with which the keys begin, or %s for all keys",
                          typed->of_tenant ? "only --db" : "--rest");
        return true;
    }
    if (!typed->of_tenant) {
        buf_append_text(out, ". Only `torc-ring group remove` takes a prefix out of a group again");
    }
    buf_append_format(out, ". You probably mean: %s", command);
    write_meant_words(out, typed);
    return true;
}
