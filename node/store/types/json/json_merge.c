#include "node/store/types/json/json_merge.h"

#include "node/store/types/json/json_write.h"

static uint32_t height_of(struct json_value value)
{
    if (!json_is_container(value)) {
        return 0;
    }
    struct json_cursor cursor;
    struct json_value child;
    uint32_t highest = 0;
    for (json_cursor_init(&cursor, value, 0); json_next(&cursor, &child);) {
        const uint32_t height = height_of(child);
        highest = height > highest ? height : highest;
    }
    return highest + 1;
}

/* Returns the size of what it has left out. An array keeps its nulls, and so does all inside it. */
static uint32_t write_without_nulls(struct json_writer *writer, struct json_value patch)
{
    if (json_kind(patch) != JSON_OBJECT) {
        json_write(writer, patch);
        return 0;
    }
    struct json_cursor cursor;
    struct json_value member;
    uint32_t left_out = 0;
    bool is_empty = true;
    json_write_open(writer, JSON_OBJECT);
    for (json_cursor_init(&cursor, patch, 0); json_next(&cursor, &member);) {
        if (json_kind(member) == JSON_NULL) {
            left_out += json_end_offset(member) - json_entry_offset(member);
        } else {
            json_write_child(writer, is_empty, json_name(member));
            left_out += write_without_nulls(writer, member);
            is_empty = false;
        }
    }
    json_write_close(writer, JSON_OBJECT, is_empty);
    return left_out;
}

/* Not inlined: the writer must not be on the stack at each level of a merge. */
__attribute__((noinline)) struct json_text json_merge_into_nothing(struct json_value patch,
                                                                   struct buf *scratch)
{
    struct json_writer writer;
    buf_consume(scratch, buf_size(scratch));
    json_writer_init(&writer, json_sink_to_buf, scratch);
    const uint32_t size = json_size(patch) - write_without_nulls(&writer, patch);
    json_writer_flush(&writer);
    return (struct json_text){buf_bytes(scratch), size, height_of(patch)};
}

static void merge(struct json_edits *edits, struct json_value target, struct json_value patch,
                  struct buf *scratch)
{
    if (json_kind(patch) != JSON_OBJECT || json_kind(target) != JSON_OBJECT) {
        json_edits_replace(edits, target, json_merge_into_nothing(patch, scratch));
        return;
    }
    struct json_cursor cursor;
    struct json_value change, old;
    for (json_cursor_init(&cursor, patch, 0); json_next(&cursor, &change);) {
        const bool exists = json_member(target, json_name(change), &old);
        if (json_kind(change) == JSON_NULL) {
            if (exists) {
                json_edits_delete(edits, old);
            }
        } else if (exists) {
            merge(edits, old, change, scratch);
        } else {
            json_edits_add_member(edits, target, json_name(change),
                                  json_merge_into_nothing(change, scratch));
        }
    }
}

size_t json_merge_edit_count(struct json_value patch)
{
    size_t count = 0;
    if (json_kind(patch) == JSON_OBJECT) {
        struct json_cursor cursor;
        struct json_value member;
        for (json_cursor_init(&cursor, patch, 0); json_next(&cursor, &member);) {
            count += json_merge_edit_count(member);
        }
    }
    return count > 0 ? count : 1;
}

void json_edits_merge(struct json_edits *edits, struct json_value target, struct json_value patch)
{
    struct buf scratch = {0};
    merge(edits, target, patch, &scratch);
    edits->encoded.failed = edits->encoded.failed || scratch.failed;
    buf_deinit(&scratch);
}
