#include "node/scripts/lua_tokens.h"

#include "base/text.h"

#include <stdbool.h>
#include <string.h>

/* The byte at that index; 0 behind the end. */
static char peek(struct bytes text, size_t index)
{
    if (index >= text.size) {
        return '\0';
    }
    return text.data[index];
}

static bool is_name_byte(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || text_is_digit(c);
}

static bool is_keyword(struct bytes name)
{
    static const char *const keywords[] = {
        "and", "break",    "do",     "else", "elseif", "end",   "false",
        "for", "function", "if",     "in",   "local",  "nil",   "not",
        "or",  "repeat",   "return", "then", "true",   "until", "while"};
    for (size_t i = 0; i < sizeof(keywords) / sizeof(keywords[0]); i++) {
        if (keywords[i][0] == name.data[0] && bytes_equal(name, bytes_of(keywords[i]))) {
            return true;
        }
    }
    return false;
}

/* The size of a long bracket such as [==[ or ]==] at that index; 0 if there is none. */
static size_t bracket_size(struct bytes text, size_t index, char bracket)
{
    if (peek(text, index) != bracket) {
        return 0;
    }
    size_t size = 1;
    while (peek(text, index + size) == '=') {
        size++;
    }
    return peek(text, index + size) == bracket ? size + 1 : 0;
}

/* Takes a long string, or the body of a long comment. False if it does not end. */
static bool take_long(struct bytes *text)
{
    const size_t size = bracket_size(*text, 0, '[');
    for (size_t i = size; i < text->size; i++) {
        if (bracket_size(*text, i, ']') == size) {
            text_take(text, i + size);
            return true;
        }
    }
    return false;
}

/* False if a comment does not end. */
static bool skip_blanks_and_comments(struct bytes *text)
{
    for (;;) {
        const char c = peek(*text, 0);
        if (c == ' ' || (c >= '\t' && c <= '\r')) {
            text_take(text, 1);
        } else if (c != '-' || peek(*text, 1) != '-') {
            return true;
        } else if (bracket_size(*text, 2, '[') > 0) {
            text_take(text, 2);
            if (!take_long(text)) {
                return false;
            }
        } else {
            while (text->size > 0 && text->data[0] != '\n' && text->data[0] != '\r') {
                text_take(text, 1);
            }
        }
    }
}

static struct token take_quoted(struct bytes *text)
{
    bool has_escapes = false;
    for (size_t i = 1; i < text->size; i++) {
        if (text->data[i] == '\\') {
            has_escapes = true;
            i++;
        } else if (text->data[i] == text->data[0]) {
            const struct bytes quoted = text_take(text, i + 1);
            return (struct token){TOKEN_STRING, {quoted.data + 1, has_escapes ? 0 : i - 1}};
        }
    }
    return (struct token){.kind = TOKEN_INVALID};
}

static size_t number_size(struct bytes text)
{
    size_t size = 0;
    while (text_is_digit(peek(text, size)) || peek(text, size) == '.') {
        size++;
    }
    if ((peek(text, size) == 'e' || peek(text, size) == 'E') &&
        (peek(text, size + 1) == '+' || peek(text, size + 1) == '-')) {
        size += 2;
    }
    while (is_name_byte(peek(text, size))) {
        size++;
    }
    return size;
}

static size_t symbol_size(struct bytes text)
{
    const char c = text.data[0];
    if (c == '.' && peek(text, 1) == '.') {
        return peek(text, 2) == '.' ? 3 : 2;
    }
    return (c == '=' || c == '~' || c == '<' || c == '>') && peek(text, 1) == '=' ? 2 : 1;
}

struct token lua_token_next(struct bytes *text)
{
    if (!skip_blanks_and_comments(text)) {
        return (struct token){.kind = TOKEN_INVALID};
    }
    if (text->size == 0) {
        return (struct token){.kind = TOKEN_END};
    }
    const char c = text->data[0];
    if (text_is_digit(c) || (c == '.' && text_is_digit(peek(*text, 1)))) {
        return (struct token){TOKEN_NUMBER, text_take(text, number_size(*text))};
    }
    if (is_name_byte(c)) {
        size_t size = 1;
        while (is_name_byte(peek(*text, size))) {
            size++;
        }
        const struct bytes name = text_take(text, size);
        return (struct token){is_keyword(name) ? TOKEN_SYMBOL : TOKEN_NAME, name};
    }
    if (c == '"' || c == '\'') {
        return take_quoted(text);
    }
    if (bracket_size(*text, 0, '[') > 0) {
        return (struct token){.kind = take_long(text) ? TOKEN_STRING : TOKEN_INVALID};
    }
    return (struct token){TOKEN_SYMBOL, text_take(text, symbol_size(*text))};
}
