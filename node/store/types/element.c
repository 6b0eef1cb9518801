#include "node/store/types/element.h"

/* "-9223372036854775808" has 20 bytes, and its number 8. */
#define SAVED_MAX (INTEGER_TEXT_SIZE_MAX - sizeof(int64_t))

struct element element_of(struct bytes text)
{
    struct element element = {.text = text};
    int64_t number;
    /* Every longer integer is shorter as a number. */
    if (text.size > 1 && integer_parse(text, &number)) {
        element.number_size = object_pack_integer(number, element.number);
    }
    return element;
}

char *element_write(char *at, const struct element *element)
{
    const size_t size = element->number_size;
    if (size == 0) {
        return element->text.size <= ELEMENT_SHORT_MAX ? packed_write(at, element->text)
                                                       : packed_write_long(at, element->text);
    }
    at[0] = at[1 + size] = (char)(ELEMENT_SHORT_MAX + size);
    memcpy(at + 1, element->number, size);
    return at + size + 2;
}

size_t elements_text_size(const char *from, const char *to)
{
    size_t size = 0;
    while (from < to) {
        struct number_scratch scratch;
        struct bytes text;
        from = element_read(from, &scratch, &text);
        size += packed_entry_size(text.size);
    }
    return size;
}

size_t elements_saved(const char *from, const char *to)
{
    const size_t text_size = elements_text_size(from, to), size = (size_t)(to - from);
    return text_size > size ? text_size - size : 0;
}

size_t elements_saved_max(size_t count, size_t size)
{
    /* A number of 6 bytes saves the largest share: it takes 8 bytes in a run, and its text 18. */
    const size_t by_size = size + size / 4;
    return count < by_size / SAVED_MAX ? count * SAVED_MAX : by_size;
}

uint32_t elements_seek(const struct packed *run, uint32_t index)
{
    assert(index <= run->count);
    const char *at;
    if (index <= run->count / 2) {
        at = run->data + run->start;
        for (uint32_t i = 0; i < index; i++) {
            at = element_skip(at);
        }
    } else {
        at = run->data + run->end;
        for (uint32_t i = run->count; i > index; i--) {
            at = element_skip_back(at);
        }
    }
    return (uint32_t)(at - run->data);
}

void elements_insert(struct packed *run, uint32_t offset, const struct element *element)
{
    element_write(packed_open(run, offset, (uint32_t)element_size(element)), element);
    run->count++;
}

/* Where the first of the last `limit` matching elements begins; the run's end if none matches. */
static uint32_t seek_last_equal(const struct packed *run, const struct element *wanted,
                                size_t limit)
{
    const char *at = run->data + run->end;
    const char *first = at;
    while (at > run->data + run->start && limit > 0) {
        at = element_skip_back(at);
        if (element_matches(at, wanted)) {
            first = at;
            limit--;
        }
    }
    return (uint32_t)(first - run->data);
}

uint32_t elements_remove_equal(struct packed *run, const struct element *wanted, bool last_ones,
                               size_t limit)
{
    char *kept = run->data + (last_ones ? seek_last_equal(run, wanted, limit) : run->start);
    const char *at = kept;
    const char *end = run->data + run->end;
    uint32_t removed = 0;
    while (at < end && removed < limit) {
        const char *next = element_skip(at);
        if (element_matches(at, wanted)) {
            removed++;
        } else {
            /* Nothing has to move before the first one is gone. */
            if (kept != at) {
                memmove(kept, at, (size_t)(next - at));
            }
            kept += next - at;
        }
        at = next;
    }
    if (removed > 0) {
        packed_remove(run, (uint32_t)(kept - run->data), (uint32_t)(at - run->data), removed);
    }
    return removed;
}
