/*
 * One object: a key, its value and what is known about both, in a single allocation. Internal to
 * the store; the public interface is store.h. The caller holds the slot's lock.
 *
 *      kind   clock   lengths      key        value
 *      1      3       2,3,5 or 8   key_size   value_size
 *
 * An object whose key and value have up to 255 bytes each costs six bytes more than these. A
 * container that has outgrown its object is a structure outside it; the value is then a pointer to
 * that. `kind` says whether an object expires. The time is stored next to the object's entry in the
 * table: see segment.h.
 *
 * A large string may *adopt* the buffer in which it was received, so that it is not copied. Such an
 * object has the widest lengths with a short key, which no other object has:
 *
 *      kind   clock   lengths   key, padded   struct adoption   the message's head   value
 *      |<----------------- OBJECT_ADOPTION_ROOM ------------>|
 */
#ifndef TORC_NODE_STORE_TABLE_OBJECT_H
#define TORC_NODE_STORE_TABLE_OBJECT_H

#include "node/store/store.h"

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define OBJECT_SIZE_MAX UINT32_MAX /* of a key or a value: limit of a length field */
#define OBJECT_ADOPTION_ROOM 276u

/* The sum of an object's type and its encoding is its *form*, which takes five bits:
 *
 *      1, 11, 14, 15    a string: text, item, integer, edited
 *      2 to 10          a small container of that type
 *      18 to 26         a large one
 *      0, 12, 13        compressed: a small hash, a text, an item
 *
 * A compressed object has the type and encoding of its plain form.
 */
enum object_encoding {
    /* of a string */
    ENCODING_TEXT = 0,
    ENCODING_ITEM = 10,    /* text and a trailer: see item/item.h */
    ENCODING_INTEGER = 13, /* little-endian two's complement, in 1 to 8 bytes: as few as possible */
    ENCODING_EDITED = 14,  /* text that was resized in place; there may be unused bytes after it */
    /* of a container */
    ENCODING_PACKED = 0,   /* it lies in the object; there may be unused bytes after it */
    ENCODING_OUTSIDE = 16, /* a pointer to its structure: see struct container_type */
};

enum compressed_form { COMPRESSED_HASH = 0, COMPRESSED_TEXT = 12, COMPRESSED_ITEM = 13 };

#define OBJECT_TYPE_MAX 10 /* that a form can hold */
static_assert(OBJECT_TYPE_LAST <= OBJECT_TYPE_MAX, "the type would be read as a string");

struct freeing;

struct object {
    uint8_t kind;     /* form: bits 0-4, expires: 5, width of lengths: 6-7 */
    uint8_t clock[3]; /* the stamp: see stamps.h; little-endian; 0 = none yet */
    uint8_t rest[];
};

#define OBJECT_HEAD_SIZE 4
#define OBJECT_KIND_FORM 0x1fu
#define OBJECT_KIND_EXPIRES 0x20u

/* Width of the two lengths, as stored in `kind`. */
enum object_width {
    WIDTH_KEY8_VALUE8 = 0,
    WIDTH_KEY8_VALUE16 = 1,
    WIDTH_KEY8_VALUE32 = 2,
    WIDTH_KEY32_VALUE32 = 3,
};

/* Describes an object to be created. Everything in it is borrowed for the call. */
struct object_draft {
    enum object_type type;
    enum object_encoding encoding;
    struct bytes key;
    struct bytes value; /* data NULL: the caller writes the bytes later */
    size_t slack;       /* bytes to allocate after the value */
};

static inline enum object_width object_width(const struct object *object)
{
    return (enum object_width)(object->kind >> 6);
}

static inline enum object_encoding object_encoding(const struct object *object)
{
    const unsigned form = object->kind & OBJECT_KIND_FORM;
    if (TORC_UNLIKELY(object_is_compressed(object))) {
        return form == COMPRESSED_ITEM ? ENCODING_ITEM : ENCODING_TEXT; /* or ENCODING_PACKED */
    }
    return (enum object_encoding)(form - object_type(object));
}

static inline bool object_is_stored_integer(const struct object *object)
{
    return (object->kind & OBJECT_KIND_FORM) == OBJECT_STRING + ENCODING_INTEGER;
}

#define ITEM_TOKEN_SIZE 8
#define ITEM_FLAGS_SIZE_SHIFT 5 /* in the trailer's last byte */

/* The size of the trailer with which the value of an item ends. */
static inline size_t item_trailer_size(struct bytes value)
{
    return ITEM_TOKEN_SIZE + ((uint8_t)value.data[value.size - 1] >> ITEM_FLAGS_SIZE_SHIFT) + 1u;
}

/* True if the value is a pointer (perhaps unaligned) to a structure that the object owns. */
static inline bool object_is_outside(const struct object *object)
{
    return (object->kind & ENCODING_OUTSIDE) != 0;
}

static inline bool object_expires(const struct object *object)
{
    return (object->kind & OBJECT_KIND_EXPIRES) != 0;
}

/* Only for segment_set_expiry, which stores the time. */
static inline void object_set_expires(struct object *object, bool expires)
{
    object->kind =
        (uint8_t)((object->kind & ~OBJECT_KIND_EXPIRES) | (expires ? OBJECT_KIND_EXPIRES : 0u));
}

/* Size of both lengths together: 2, 3, 5 or 8, one in each nibble, by width. */
static inline size_t object_lengths_size(enum object_width width)
{
    return (0x8532u >> (4 * (unsigned)width)) & 0xfu;
}

static inline size_t object_key_size(const struct object *object)
{
    if (TORC_LIKELY(object_width(object) != WIDTH_KEY32_VALUE32)) {
        return object->rest[0];
    }
    uint32_t size;
    memcpy(&size, object->rest, sizeof(size));
    return size;
}

static inline const char *object_key_data(const struct object *object)
{
    return (const char *)object->rest + object_lengths_size(object_width(object));
}

/* Compares whole words; the last one may overlap the one before it. Keys are short, so that calling
 * memcmp would cost more than the comparison. */
static inline bool object_bytes_same(const char *a, const char *b, size_t size)
{
    if (size >= sizeof(uint64_t)) {
        uint64_t x, y;
        for (size_t at = 0; at < size - sizeof(x); at += sizeof(x)) {
            memcpy(&x, a + at, sizeof(x));
            memcpy(&y, b + at, sizeof(y));
            if (x != y) {
                return false;
            }
        }
        memcpy(&x, a + size - sizeof(x), sizeof(x));
        memcpy(&y, b + size - sizeof(y), sizeof(y));
        return x == y;
    }
    for (size_t at = 0; at < size; at++) {
        if (a[at] != b[at]) {
            return false;
        }
    }
    return true;
}

/* The key may be the object's own: see keys/stored_name.h. */
static inline bool object_has_key(const struct object *object, struct bytes key)
{
    const char *own = object_key_data(object);
    return object_key_size(object) == key.size &&
           (own == key.data || object_bytes_same(own, key.data, key.size));
}

/* The value's bytes in its encoding, such as text or the bytes of an integer. This is the one place
 * where a compressed value is expanded: see object_begin_read. */
struct bytes object_value(const struct object *object);
/* The bytes that lie in the object, compressed or not. */
struct bytes object_stored(const struct object *object);
char *object_value_data(struct object *object);                /* not for a compressed object */
void *object_outside(const struct object *object);             /* ENCODING_OUTSIDE only */
void object_set_outside(struct object *object, void *outside); /* the structure has moved */
int64_t object_stored_integer(const struct object *object);    /* ENCODING_INTEGER only */

/* NULL if there is no memory. The object has no stamp yet, and does not expire. */
struct object *object_create(const struct object_draft *draft);
/* Makes an object of a heap block that contains the draft's value, and whose first
 * OBJECT_ADOPTION_ROOM bytes are unused. The draft is a text with a key of at most 255 bytes. The
 * object is *shared*: the rest of the block stays unchanged and allocated until object_unshare. */
struct object *object_adopt(void *block, const struct object_draft *draft);
/* Frees the block if the object was released meanwhile. Needs no lock. */
void object_unshare(struct object *object);
bool object_is_shared(const struct object *object);
/* Copies an object that has no structure outside and does not expire. NULL if there is no
 * memory. */
struct object *object_clone(const struct object *object);
/* True for the forms that have a compressed form. */
bool object_may_be_compressed(const struct object *object);
/* An object with the same key and that compressed value. NULL if there is no memory. */
struct object *object_create_compressed(const struct object *plain, struct bytes compressed);
/* Frees the object and the structure that it owns. */
void object_destroy(struct object *object);
/* Frees an object that has no structure outside, or whose structure another object has taken. */
void object_release(struct object *object);
/* The same in steps: see freeing.h. */
bool object_free_some(struct object *object, struct freeing *freeing);
/* Overwrites a string object in place with another string, as the draft says. The draft's key is
 * the object's own key, and its value may lie inside the object. False, and nothing changed, if it
 * does not fit, if it would waste too much, or if one of them is not a string. */
bool object_overwrite(struct object *object, const struct object_draft *draft);
/* Resizes a text value in place; new bytes are zero. False, and nothing changed, if the lengths or
 * the allocation have no room for it, or if the object is shared. */
bool object_resize(struct object *object, size_t size);
void object_set_string_encoding(struct object *object, enum object_encoding encoding);
/* Makes the value smaller in place, however much space that wastes. */
void object_truncate(struct object *object, size_t size);
/* As object_resize, but with a larger allocation. Returns the object, which may have moved, or NULL
 * (nothing changed) if there is no memory. object_width_for of the new size must be the object's
 * own width. */
struct object *object_enlarge(struct object *object, size_t size, size_t slack);
/* About object_memory. For most objects it reads only their first bytes. */
size_t object_rough_memory(const struct object *object);
void object_copy_clock(struct object *to, const struct object *from);

enum object_width object_width_for(size_t key_size, size_t value_size);
/* Writes an integer in as few bytes as possible. Returns how many. */
size_t object_pack_integer(int64_t value, char out[8]);
int64_t object_unpack_integer(struct bytes packed);

#endif
