#include "node/config/config_words.h"

#include "base/text.h"

#include <assert.h>

#define NO_QUOTE '\0'

static struct bytes first_word(struct bytes text)
{
    size_t size = 0;
    while (size < text.size && !text_is_space(text.data[size])) {
        size++;
    }
    return (struct bytes){text.data, size};
}

static bool is_quote(char c)
{
    return c == '"' || c == '\'';
}

/* True if a backslash before `c` only makes it literal. */
static bool can_be_escaped(char c, char quote)
{
    return quote == NO_QUOTE || (quote == '"' && (c == '"' || c == '\\'));
}

static struct bytes take_quoted(struct config_words *words)
{
    struct bytes *rest = &words->rest;
    const size_t start = words->room_used;
    char quote = NO_QUOTE;
    while (rest->size > 0 && (quote != NO_QUOTE || !text_is_space(*rest->data))) {
        const char c = *text_take(rest, 1).data;
        assert(words->room_used < sizeof(words->room));
        if (is_quote(c) && quote == NO_QUOTE) {
            quote = c;
        } else if (is_quote(c) && quote == c) {
            quote = NO_QUOTE;
        } else if (c == '\\' && rest->size > 0 && can_be_escaped(*rest->data, quote)) {
            words->room[words->room_used++] = *text_take(rest, 1).data;
        } else {
            words->room[words->room_used++] = c;
        }
    }
    if (quote != NO_QUOTE) {
        words->fault = "a quote is not closed";
    }
    return (struct bytes){words->room + start, words->room_used - start};
}

bool config_words_next(struct config_words *words, struct bytes *word)
{
    struct bytes *rest = &words->rest;
    if (words->room_used + rest->size > sizeof(words->room)) {
        words->fault = "the line is too long";
        return false;
    }
    if (!words->has_joined_value) {
        *rest = text_trim(*rest);
        if (rest->size == 0 || *rest->data == '#') {
            return false;
        }
    }
    words->has_joined_value = false;
    const bool is_quoted = rest->size > 0 && is_quote(*rest->data);
    *word = is_quoted ? take_quoted(words) : text_take(rest, first_word(*rest).size);
    return words->fault == NULL;
}

bool config_words_next_option(struct config_words *words, struct bytes *word)
{
    assert(!words->has_joined_value);
    words->rest = text_trim(words->rest);
    const struct bytes next = first_word(words->rest);
    if (!bytes_begin_with(next, BYTES_LITERAL("--")) || memchr(next.data, '=', next.size) == NULL) {
        return config_words_next(words, word);
    }
    *word = text_take_until(&words->rest, '=');
    words->has_joined_value = true;
    return true;
}
