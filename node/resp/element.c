#include "node/resp/element.h"

#include <string.h>

/* The size of the first line with its CRLF; 0 if it has no end. */
static size_t line_size(struct bytes text)
{
    const char *end = text.size == 0 ? NULL : memchr(text.data, '\n', text.size);
    return end == NULL ? 0 : (size_t)(end - text.data) + 1;
}

int64_t element_number(struct bytes text, struct bytes *body)
{
    const size_t line = line_size(text);
    const bool negative = line > 1 && text.data[1] == '-';
    int64_t value = 0;
    for (size_t at = negative ? 2 : 1;
         at < line && text.data[at] >= '0' && text.data[at] <= '9' && value < INT64_MAX / 100;
         at++) {
        value = value * 10 + (text.data[at] - '0');
    }
    *body = line == 0 ? (struct bytes){NULL, 0} : bytes_after(text, line);
    return negative ? -value : value;
}

size_t element_size(struct bytes text)
{
    struct bytes left = text;
    uint64_t wanted = 1;
    while (wanted > 0) {
        struct bytes body;
        const int64_t number = element_number(left, &body);
        if (body.data == NULL) {
            return 0;
        }
        const uint64_t count = number > 0 ? (uint64_t)number : 0;
        wanted--;
        switch (*left.data) {
        case '$':
        case '=':
        case '!':
            if (number >= 0) { /* the text has a CRLF behind it */
                if (count + 2 > body.size) {
                    return 0;
                }
                body = bytes_after(body, count + 2);
            }
            break;
        case '*':
        case '~':
        case '>': wanted += count; break;
        case '%': wanted += 2 * count; break;
        case '|': wanted += 2 * count + 1; break; /* what the attributes belong to follows */
        case '+':
        case '-':
        case ':':
        case '_':
        case '#':
        case ',':
        case '(': break;
        default: return 0;
        }
        left = body;
    }
    return text.size - left.size;
}

struct bytes element_take(struct bytes *rest)
{
    const struct bytes element = {rest->data, element_size(*rest)};
    *rest = bytes_after(*rest, element.size);
    return element;
}

struct bytes element_text(struct bytes element)
{
    struct bytes body;
    const int64_t size = element_number(element, &body);
    const bool is_text = element.size > 0 && *element.data == '$' && size >= 0;
    return is_text ? (struct bytes){body.data, (size_t)size} : (struct bytes){NULL, 0};
}
