/*
 * How JSON values lie in memory. A value begins with a tag:
 *
 *      0nnnnnnn                        an integer from 0 to 127
 *      0x80, 0x81, 0x82                null, false, true
 *      0x83 pointer                    a large string, array or object: see json_large.h
 *      1001snnn magnitude              an integer with sign s, in n + 1 bytes
 *      101swnnn exponent digits        digits * 10^exponent, in w + 1 and n + 1 bytes
 *      11kkhhhh llllllll body          a string, array or object, whose body has h * 256 + l bytes
 *
 * The body of an array or object is a sequence of *entries*. An array's entry is a value. An
 * object's entry is a name and a value. A name's size takes one byte, or 0xff and four more.
 *
 * A packed array or object holds no large value. A large value has the *size* that it would have if
 * it could be packed: two bytes and its body. So sizes and offsets follow from the text alone.
 * Effects name offsets, and therefore these sizes can never change: see docs/internals/protocol.md.
 * Internal to this folder. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_PACKED_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_PACKED_H

#include "base/attributes.h"
#include "node/store/types/json/json_value.h"

#define JSON_HEAD_SIZE 2u   /* of a string, array or object */
#define JSON_BODY_MAX 4095u /* of a packed one */
#define JSON_POINTER_SIZE (1 + sizeof(void *))
#define JSON_NAME_LONG 0xffu

enum json_tag {
    JSON_TAG_NULL = 0x80,
    JSON_TAG_FALSE = 0x81,
    JSON_TAG_TRUE = 0x82,
    JSON_TAG_LARGE = 0x83,
    JSON_TAG_INTEGER = 0x90,
    JSON_TAG_FLOAT = 0xa0,
    JSON_TAG_STRING = 0xc0,
    JSON_TAG_ARRAY = 0xd0,
    JSON_TAG_OBJECT = 0xe0,
};

static inline enum json_kind json_packed_kind(const uint8_t *value)
{
    static const uint8_t kinds[] = {JSON_BOOLEAN, JSON_INTEGER, JSON_FLOAT, JSON_FLOAT,
                                    JSON_STRING,  JSON_ARRAY,   JSON_OBJECT};
    return *value < JSON_TAG_NULL    ? JSON_INTEGER
           : *value == JSON_TAG_NULL ? JSON_NULL
                                     : (enum json_kind)kinds[(*value - JSON_TAG_NULL) >> 4];
}

/* Of a packed string, array or object. */
static inline uint32_t json_body_size(const uint8_t *value)
{
    return (value[0] & 0xfu) << 8 | value[1];
}

static inline void json_write_head(uint8_t *value, enum json_kind kind, size_t body_size)
{
    value[0] = (uint8_t)(JSON_TAG_STRING + 16u * (kind - JSON_STRING) + (body_size >> 8));
    value[1] = (uint8_t)body_size;
}

/* The bytes that a value takes where it lies. For a large value these are its tag and pointer. */
static inline uint32_t json_packed_size(const uint8_t *value)
{
    const unsigned tag = *value;
    if (tag >= JSON_TAG_STRING) {
        return JSON_HEAD_SIZE + json_body_size(value);
    }
    if (tag < JSON_TAG_LARGE) {
        return 1;
    }
    if (tag >= JSON_TAG_FLOAT) {
        return 3 + (tag >> 3 & 1) + (tag & 7);
    }
    return tag == JSON_TAG_LARGE ? JSON_POINTER_SIZE : 2 + (tag & 7);
}

/* NULL unless the value is large. */
static inline struct json_large *json_packed_large(const uint8_t *value)
{
    struct json_large *large = NULL;
    if (TORC_UNLIKELY(*value == JSON_TAG_LARGE)) {
        memcpy((void *)&large, value + 1, sizeof(void *));
    }
    return large;
}

static inline void json_write_pointer(uint8_t *value, const struct json_large *large)
{
    *value = JSON_TAG_LARGE;
    memcpy(value + 1, (const void *)&large, sizeof(void *));
}

static inline struct bytes json_packed_name(const uint8_t *entry)
{
    uint32_t size = *entry;
    if (TORC_UNLIKELY(size == JSON_NAME_LONG)) {
        memcpy(&size, entry + 1, sizeof(size));
        entry += sizeof(size);
    }
    return (struct bytes){(const char *)entry + 1, size};
}

static inline const uint8_t *json_entry_value(const uint8_t *entry, bool has_name)
{
    if (!has_name) {
        return entry;
    }
    const struct bytes name = json_packed_name(entry);
    return (const uint8_t *)name.data + name.size;
}

static inline const uint8_t *json_entry_end(const uint8_t *entry, bool has_name)
{
    const uint8_t *value = json_entry_value(entry, has_name);
    return value + json_packed_size(value);
}

/* The entry with that name among those from `at` up to `end`; NULL if there is none. */
static inline const uint8_t *json_find_entry(const uint8_t *at, const uint8_t *end,
                                             struct bytes name)
{
    for (; at < end; at = json_entry_end(at, true)) {
        const struct bytes other = json_packed_name(at);
        /* Numbered names differ at their ends. */
        if (other.size == name.size &&
            (name.size == 0 ||
             (other.data[name.size - 1] == name.data[name.size - 1] && bytes_equal(other, name)))) {
            return at;
        }
    }
    return NULL;
}

#endif
