#include "node/store/types/json/json_value.h"

#include "node/store/types/json/json_large.h"
#include "node/store/types/json/json_number.h"

#include <assert.h>

enum json_kind json_kind(struct json_value value)
{
    return value.large != NULL ? value.large->kind : json_packed_kind(value.packed);
}

uint32_t json_size(struct json_value value)
{
    return value.large != NULL ? json_large_size(value.large) : json_packed_size(value.packed);
}

bool json_boolean(struct json_value value)
{
    assert(json_kind(value) == JSON_BOOLEAN);
    return *value.packed == JSON_TAG_TRUE;
}

struct json_number json_number(struct json_value value)
{
    assert(json_is_number(value));
    return json_number_unpack(value.packed);
}

struct bytes json_string_bytes(struct json_value value)
{
    assert(json_kind(value) == JSON_STRING);
    return (struct bytes){value.large != NULL ? value.large->text
                                              : (const char *)value.packed + JSON_HEAD_SIZE,
                          json_size(value) - JSON_HEAD_SIZE};
}

struct bytes json_name(struct json_value value)
{
    return value.name != NULL ? json_packed_name(value.name) : (struct bytes){0};
}

uint32_t json_entry_offset(struct json_value value)
{
    return value.name == NULL
               ? value.offset
               : value.offset - (uint32_t)(json_entry_value(value.name, true) - value.name);
}

/* ---- children ---- */

/* A cursor at the first child. For a large container, enter_run must follow. */
static struct json_cursor open_cursor(struct json_value container)
{
    const enum json_kind kind = json_kind(container);
    assert(kind >= JSON_ARRAY);
    struct json_cursor cursor = {.offset = container.offset + JSON_HEAD_SIZE,
                                 .depth = container.depth + 1,
                                 .has_names = kind == JSON_OBJECT};
    if (container.large == NULL) {
        cursor.at = container.packed + JSON_HEAD_SIZE;
        cursor.end = cursor.at + json_body_size(container.packed);
    }
    return cursor;
}

static void enter_run(struct json_cursor *cursor, struct json_spot spot)
{
    if (spot.run != NULL) {
        cursor->run = spot.run;
        cursor->at = spot.run->entries + spot.at;
        cursor->end = spot.run->entries + spot.run->used;
        cursor->offset += spot.offset;
    }
}

bool json_next(struct json_cursor *cursor, struct json_value *out)
{
    if (cursor->at == cursor->end) {
        struct json_run *next = cursor->run == NULL ? NULL : json_run_next(cursor->run);
        if (next == NULL) {
            return false;
        }
        enter_run(cursor, (struct json_spot){.run = next});
    }
    const uint8_t *value = json_entry_value(cursor->at, cursor->has_names);
    const struct json_large *large = json_packed_large(value);
    *out = (struct json_value){.offset = cursor->offset + (uint32_t)(value - cursor->at),
                               .depth = cursor->depth,
                               .packed = large == NULL ? value : NULL,
                               .large = large,
                               .name = cursor->has_names ? cursor->at : NULL};
    const uint32_t used = json_packed_size(value);
    cursor->offset = out->offset + (large == NULL ? used : json_large_size(large));
    cursor->at = value + used;
    return true;
}

void json_cursor_init(struct json_cursor *cursor, struct json_value container, size_t first)
{
    *cursor = open_cursor(container);
    if (container.large != NULL && first < container.large->runs.total.count) {
        struct json_extent before;
        struct json_run *run = json_runs_at_index(&container.large->runs, (uint32_t)first, &before);
        enter_run(cursor, (struct json_spot){.run = run, .offset = before.size});
        first -= before.count;
    }
    const uint8_t *at = cursor->at;
    uint32_t offset = cursor->offset;
    for (; first > 0 && at != cursor->end; first--) {
        const uint8_t *value = json_entry_value(at, cursor->has_names);
        offset += (uint32_t)(value - at) + json_full_size(value);
        at = value + json_packed_size(value);
    }
    cursor->at = at;
    cursor->offset = offset;
}

void json_cursor_seek(struct json_cursor *cursor, struct json_value container, uint32_t offset)
{
    *cursor = open_cursor(container);
    const uint32_t within = offset > cursor->offset ? offset - cursor->offset : 0;
    if (container.large != NULL) {
        enter_run(cursor, json_large_at_offset(container.large, within));
        return;
    }
    const uint8_t *body = cursor->at;
    while (cursor->at < cursor->end) {
        const uint8_t *end = json_entry_end(cursor->at, cursor->has_names);
        if ((size_t)(end - body) > within) {
            break;
        }
        cursor->at = end;
    }
    cursor->offset += (uint32_t)(cursor->at - body);
}

size_t json_count(struct json_value container)
{
    const struct json_cursor cursor = open_cursor(container);
    if (container.large != NULL) {
        return container.large->runs.total.count;
    }
    size_t count = 0;
    for (const uint8_t *at = cursor.at; at < cursor.end;
         at = json_entry_end(at, cursor.has_names)) {
        count++;
    }
    return count;
}

bool json_child(struct json_value container, size_t index, struct json_value *out)
{
    struct json_cursor cursor;
    json_cursor_init(&cursor, container, index);
    return json_next(&cursor, out);
}

bool json_member(struct json_value object, struct bytes name, struct json_value *out)
{
    struct json_cursor cursor = open_cursor(object);
    assert(cursor.has_names);
    if (object.large != NULL) {
        struct json_spot spot;
        if (!json_large_find(object.large, name, &spot)) {
            return false;
        }
        enter_run(&cursor, spot);
    } else {
        const uint8_t *entry = json_find_entry(cursor.at, cursor.end, name);
        if (entry == NULL) {
            return false;
        }
        cursor.offset += (uint32_t)(entry - cursor.at);
        cursor.at = entry;
    }
    return json_next(&cursor, out);
}

/* ---- comparing ---- */

static bool are_equal(struct json_value a, struct json_value b, bool kinds_count);

static bool children_equal(struct json_value a, struct json_value b, bool kinds_count)
{
    if (json_count(a) != json_count(b)) {
        return false;
    }
    struct json_cursor in_a, in_b;
    struct json_value x, y;
    json_cursor_init(&in_a, a, 0);
    json_cursor_init(&in_b, b, 0);
    while (json_next(&in_a, &x) && json_next(&in_b, &y)) {
        const bool same_name = bytes_equal(json_name(x), json_name(y));
        if ((!same_name && !json_member(b, json_name(x), &y)) || !are_equal(x, y, kinds_count)) {
            return false;
        }
    }
    return true;
}

static bool are_equal(struct json_value a, struct json_value b, bool kinds_count)
{
    if (json_is_number(a) && json_is_number(b)) {
        return (!kinds_count || json_kind(a) == json_kind(b)) &&
               json_number_compare(json_number(a), json_number(b)) == 0;
    }
    const enum json_kind kind = json_kind(a);
    if (kind != json_kind(b)) {
        return false;
    }
    if (kind == JSON_STRING) {
        return bytes_equal(json_string_bytes(a), json_string_bytes(b));
    }
    return kind >= JSON_ARRAY ? children_equal(a, b, kinds_count) : *a.packed == *b.packed;
}

bool json_values_equal(struct json_value a, struct json_value b)
{
    return are_equal(a, b, false);
}

bool json_values_identical(struct json_value a, struct json_value b)
{
    return are_equal(a, b, true);
}
