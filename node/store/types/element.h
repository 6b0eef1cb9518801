/*
 * The elements of lists and of small hashes. They lie in runs like those of packed.h, but an
 * element that is the canonical text of an integer is stored as a number, if that is shorter. So
 * each text has one form. This format never leaves memory. Internal to the store.
 *
 *      text of up to 245 bytes      [size]        bytes             [size]
 *      a number of 1 to 8 bytes     [245 + size]  two's complement  [245 + size]
 *      a longer text                [254][u32]    bytes             [u32][254]
 *
 * Read such a run only with the functions here. Of packed.h, only those apply that take offsets:
 * packed_open and packed_remove.
 */
#ifndef TORC_NODE_STORE_TYPES_ELEMENT_H
#define TORC_NODE_STORE_TYPES_ELEMENT_H

#include "node/store/algorithms/integer.h"
#include "node/store/table/object.h"
#include "node/store/types/packed.h"

#define ELEMENT_SHORT_MAX 245u /* the longest text whose size is its tag */

static_assert(ELEMENT_SHORT_MAX + sizeof(int64_t) < PACKED_LONG, "each size of a number has a tag");

/* An element that is about to be written, or looked for. */
struct element {
    struct bytes text;            /* borrowed */
    char number[sizeof(int64_t)]; /* see object_pack_integer */
    size_t number_size;           /* 0: it is written as text */
};

/* The element is a number if that is shorter than its text. */
struct element element_of(struct bytes text);

/* Bytes that the element takes in a run. */
static inline size_t element_size(const struct element *element)
{
    const size_t size = element->number_size != 0 ? element->number_size : element->text.size;
    return size + 2 * (size <= ELEMENT_SHORT_MAX ? 1 : 1 + sizeof(uint32_t));
}

/* Returns where the next element goes. */
char *element_write(char *at, const struct element *element);

static inline bool element_tag_is_number(unsigned tag)
{
    return tag > ELEMENT_SHORT_MAX && tag < PACKED_LONG;
}

/* As element_skip, for an element that is no long text. */
static inline const char *element_skip_short(const char *at)
{
    const size_t tag = (unsigned char)*at;
    return at + 2 + (tag > ELEMENT_SHORT_MAX ? tag - ELEMENT_SHORT_MAX : tag);
}

/* Where the element after the one at `at` begins. */
static inline const char *element_skip(const char *at)
{
    struct bytes text;
    return (unsigned char)*at == PACKED_LONG ? packed_read(at, &text) : element_skip_short(at);
}

/* Where the element that ends at `end` begins. */
static inline const char *element_skip_back(const char *end)
{
    struct bytes text;
    const unsigned tag = (unsigned char)end[-1];
    return element_tag_is_number(tag) ? end - (tag - ELEMENT_SHORT_MAX) - 2
                                      : packed_read_back(end, &text);
}

/* Reads the element at `at`. *text is borrowed from the run, or from `scratch`. Returns where the
 * next element begins. */
static inline const char *element_read(const char *at, struct number_scratch *scratch,
                                       struct bytes *text)
{
    const unsigned tag = (unsigned char)*at;
    if (!element_tag_is_number(tag)) {
        return packed_read(at, text);
    }
    const struct bytes number = {at + 1, tag - ELEMENT_SHORT_MAX};
    *text =
        (struct bytes){scratch->text, integer_format(object_unpack_integer(number), scratch->text)};
    return number.data + number.size + 1;
}

/* As element_matches, for an element that is no long text. */
static inline bool element_matches_short(const char *at, const struct element *wanted)
{
    const size_t tag = (unsigned char)*at;
    if (tag <= ELEMENT_SHORT_MAX) {
        return tag == wanted->text.size && object_bytes_same(at + 1, wanted->text.data, tag);
    }
    return tag == ELEMENT_SHORT_MAX + wanted->number_size &&
           object_bytes_same(at + 1, wanted->number, wanted->number_size);
}

/* True if the element at `at` has the text of `wanted`. */
static inline bool element_matches(const char *at, const struct element *wanted)
{
    if ((unsigned char)*at != PACKED_LONG) {
        return element_matches_short(at, wanted);
    }
    struct bytes text;
    packed_read(at, &text);
    return bytes_equal(text, wanted->text);
}

/* ---- sizes as text ---- */

/* The *text size* of an element is what CONTAINER_SIZE_MAX counts: packed_entry_size of its text.
 * This is the sum for the elements from `from` up to `to`. */
size_t elements_text_size(const char *from, const char *to);

/* The bytes by which numbers have shortened the elements from `from` up to `to`. */
size_t elements_saved(const char *from, const char *to);
/* The most bytes by which numbers can have shortened `count` elements that take `size` bytes. */
size_t elements_saved_max(size_t count, size_t size);

/* ---- runs of elements ---- */

/* As packed_seek and packed_insert. */
uint32_t elements_seek(const struct packed *run, uint32_t index);
void elements_insert(struct packed *run, uint32_t offset, const struct element *element);
/* Removes at most `limit` elements that match `wanted`: the first ones, or the last ones. Returns
 * how many. The wanted text must not lie in the run. */
uint32_t elements_remove_equal(struct packed *run, const struct element *wanted, bool last_ones,
                               size_t limit);

#endif
