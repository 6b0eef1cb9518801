#include "node/access/words.h"

#include "base/limits.h"

#include <ctype.h>
#include <stdint.h>
#include <stdlib.h>

const char *words_add(struct words *words, struct bytes text, unsigned tag)
{
    if (words->count == USER_LIST_MAX) {
        return "Too many rules of this kind";
    }
    char *copy = malloc(text.size + 1);
    struct word *items =
        copy == NULL ? NULL : realloc(words->items, (words->count + 1) * sizeof(*items));
    if (items == NULL) {
        free(copy);
        return "Out of memory";
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    words->items = items;
    items[words->count++] = (struct word){{copy, text.size}, tag};
    return NULL;
}

struct word *words_find(const struct words *words, struct bytes text)
{
    for (size_t i = 0; i < words->count; i++) {
        if (bytes_equal(words->items[i].text, text)) {
            return &words->items[i];
        }
    }
    return NULL;
}

void words_remove(struct words *words, struct word *word)
{
    free((void *)(uintptr_t)word->text.data);
    words->count--;
    memmove(word, word + 1, (size_t)(words->items + words->count - word) * sizeof(*word));
}

void words_clear(struct words *words)
{
    while (words->count > 0) {
        words_remove(words, &words->items[words->count - 1]);
    }
    free(words->items);
    words->items = NULL;
}

struct bytes word_next(struct bytes *text)
{
    while (text->size > 0 && isspace((unsigned char)text->data[0])) {
        *text = bytes_after(*text, 1);
    }
    struct bytes word = {text->data, 0};
    while (text->size > 0 && !isspace((unsigned char)text->data[0])) {
        *text = bytes_after(*text, 1);
        word.size++;
    }
    return word;
}

bool word_is_plain(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '\0' || isspace((unsigned char)text.data[i])) {
            return false;
        }
    }
    return true;
}
