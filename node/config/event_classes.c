#include "node/config/event_classes.h"

#include <stddef.h>

/* In the order in which Redis shows them. */
static const struct {
    char letter;
    uint32_t classes;
} letters[] = {{'A', EVENT_ALL},         {'g', EVENT_GENERIC},     {'$', EVENT_STRING},
               {'l', EVENT_LIST},        {'s', EVENT_SET},         {'h', EVENT_HASH},
               {'z', EVENT_SORTED_SET},  {'x', EVENT_EXPIRED},     {'e', EVENT_EVICTED},
               {'t', EVENT_STREAM},      {'d', EVENT_MODULE},      {'n', EVENT_NEW},
               {'K', EVENT_ON_KEYSPACE}, {'E', EVENT_ON_KEYEVENT}, {'m', EVENT_MISS}};
#define LETTER_COUNT (sizeof(letters) / sizeof(letters[0]))

/* Index of a letter; LETTER_COUNT if it is unknown. */
static size_t find(char letter)
{
    size_t i = 0;
    while (i < LETTER_COUNT && letters[i].letter != letter) {
        i++;
    }
    return i;
}

bool event_classes_check(struct bytes text)
{
    size_t i = 0;
    while (i < text.size && find(text.data[i]) < LETTER_COUNT) {
        i++;
    }
    return i == text.size;
}

uint32_t event_classes_parse(struct bytes text)
{
    uint32_t classes = 0;
    for (size_t i = 0; i < text.size; i++) {
        classes |= letters[find(text.data[i])].classes;
    }
    return classes;
}

void event_classes_format(uint32_t classes, struct buf *out)
{
    for (size_t i = 0; i < LETTER_COUNT; i++) {
        const uint32_t own = letters[i].classes;
        if ((classes & own) == own) {
            buf_append(out, &letters[i].letter, 1);
            classes &= ~own;
        }
    }
}
