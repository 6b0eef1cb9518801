/*
 * Reads JSON documents. A `struct json_value` refers to one value of a document, and says where in
 * the document that value is. So it is also what a path matches: json_edits.h changes a document at
 * such values. Pure. Values and their bytes are borrowed until the document changes. No function
 * here allocates or fails. json_packed.h has the layout in memory.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_VALUE_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_VALUE_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define JSON_DEPTH_MAX 128                 /* arrays and objects inside each other, as in Redis */
#define JSON_SIZE_MAX (512u * 1024 * 1024) /* json_size of a document; as for a string */

enum json_kind {
    JSON_NULL,
    JSON_BOOLEAN,
    JSON_INTEGER,
    JSON_FLOAT,
    JSON_STRING,
    JSON_ARRAY,
    JSON_OBJECT,
};

struct json_large;
struct json_run;

struct json_value {
    /* Grows in document order, and is the same at every replica. Two values of one document are the
     * same value if their offsets are equal. The root's offset is 0. */
    uint32_t offset;
    uint32_t depth; /* arrays and objects around the value */
    /* private */
    const uint8_t *packed;          /* NULL if the value is large */
    const struct json_large *large; /* NULL if the value is packed */
    const uint8_t *name;            /* NULL unless the value is a member of an object */
};

struct json_number {
    enum { JSON_NUMBER_SIGNED, JSON_NUMBER_UNSIGNED, JSON_NUMBER_REAL } form;
    union {
        int64_t integer;
        uint64_t above_int64; /* JSON_NUMBER_UNSIGNED: only for integers above INT64_MAX */
        double real;          /* finite */
    };
};

enum json_kind json_kind(struct json_value value);
static inline bool json_is_container(struct json_value value)
{
    return json_kind(value) >= JSON_ARRAY;
}
static inline bool json_is_number(struct json_value value)
{
    const enum json_kind kind = json_kind(value);
    return kind == JSON_INTEGER || kind == JSON_FLOAT;
}
/* The bytes that the value and all values in it take when packed: a little less than its text. They
 * have the offsets from value.offset up to value.offset + json_size. In constant time. */
uint32_t json_size(struct json_value value);
static inline uint32_t json_end_offset(struct json_value value)
{
    return value.offset + json_size(value);
}

/* Each of these asserts the value's kind. */
bool json_boolean(struct json_value value);
struct json_number json_number(struct json_value value);
struct bytes
json_string_bytes(struct json_value value); /* valid UTF-8 without escapes; may hold NUL */

/* The name of a value that is a member of an object; otherwise `data` is NULL. */
struct bytes json_name(struct json_value value);
/* Where the value begins with its name, if it has one. */
uint32_t json_entry_offset(struct json_value value);

/* The next three functions take logarithmic time in a large array or object. In a small one they
 * step over the children, of which there are at most 4095. */
size_t json_count(struct json_value container);
/* The element or member with that index. False if there is none. */
bool json_child(struct json_value container, size_t index, struct json_value *out);
/* False if the object has no member of that name. */
bool json_member(struct json_value object, struct bytes name, struct json_value *out);

/* Walks through the elements of an array, or the members of an object, in their order. */
struct json_cursor {
    /* private */
    const uint8_t *at, *end;
    const struct json_run *run;
    uint32_t offset, depth;
    bool has_names;
};
/* Begins at the child with the index `first`, which may be beyond the last child. */
void json_cursor_init(struct json_cursor *cursor, struct json_value container, size_t first);
/* Begins at the first child that ends after that offset in the document. */
void json_cursor_seek(struct json_cursor *cursor, struct json_value container, uint32_t offset);
/* False at the end. */
bool json_next(struct json_cursor *cursor, struct json_value *out);

/* Negative, zero or positive. Exact, also between an integer and a float. */
int json_number_compare(struct json_number a, struct json_number b);
double json_number_real(struct json_number number); /* rounded */
/* As RFC 9535 compares: 1 equals 1.0, and the order of members does not count. The values may be of
 * different documents. The time grows with the size of the smaller value. */
bool json_values_equal(struct json_value a, struct json_value b);
/* The same, but an integer never equals a float. */
bool json_values_identical(struct json_value a, struct json_value b);

#endif
