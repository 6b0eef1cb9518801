#include "node/store/types/json/json_edits.h"

#include "base/error.h"
#include "node/store/types/json/json_number.h"
#include "node/store/types/json/json_packed.h"
#include "node/store/types/json/json_write.h"

#include <assert.h>
#include <stdlib.h>

/* ---- the format ---- */

bool json_edit_read(struct reader *edits, struct json_edit *out)
{
    if (reader_left(edits) == 0) {
        return false;
    }
    out->offset = read_u32(edits);
    out->removed = read_u32(edits);
    out->added = read_u32(edits);
    out->depth = read_u8(edits);
    out->text = read_bytes32(edits, UINT32_MAX);
    return !edits->failed;
}

/* Appends an edit without its text, and prepares a writer for the text. Returns where the text
 * begins, for end_edit. */
static size_t begin_edit(struct buf *out, struct json_edit edit, struct json_writer *writer)
{
    write_u32(out, edit.offset);
    write_u32(out, edit.removed);
    write_u32(out, edit.added);
    write_u8(out, edit.depth);
    write_u32(out, 0);
    json_writer_init(writer, json_sink_to_buf, out);
    return buf_size(out);
}

static void end_edit(struct buf *out, size_t text_at, struct json_writer *writer)
{
    json_writer_flush(writer);
    assert(json_writer_size(writer) <= UINT32_MAX);
    if (!out->failed) {
        const uint32_t size = htole32((uint32_t)json_writer_size(writer));
        memcpy(buf_head(out) + text_at - sizeof(size), &size, sizeof(size));
    }
}

/* Appends an edit that puts in one entry, or the root. `name.data` is NULL unless it is a member.
 */
static void write_entry(struct buf *out, struct json_edit edit, struct bytes name)
{
    const enum json_kind parent = name.data != NULL ? JSON_OBJECT : JSON_ARRAY;
    struct json_writer writer;
    const size_t text_at = begin_edit(out, edit, &writer);
    if (edit.depth > 0) {
        json_write_open(&writer, parent);
        json_write_child(&writer, true, name);
    }
    json_write_raw(&writer, edit.text);
    if (edit.depth > 0) {
        json_write_close(&writer, parent, false);
    }
    end_edit(out, text_at, &writer);
}

void json_edit_write_range(struct buf *out, struct json_value parent, uint32_t from, uint32_t to,
                           uint32_t removed)
{
    const enum json_kind kind = json_kind(parent);
    const struct json_edit edit = {from, removed, to - from, (uint8_t)(parent.depth + 1), {0}};
    struct json_writer writer;
    const size_t text_at = begin_edit(out, edit, &writer);
    if (to > from && kind == JSON_STRING) {
        const char *first =
            json_string_bytes(parent).data + (from - parent.offset - JSON_HEAD_SIZE);
        json_write_string(&writer, (struct bytes){first, to - from});
    } else if (to > from) {
        struct json_cursor cursor;
        struct json_value child;
        json_write_open(&writer, kind);
        json_cursor_seek(&cursor, parent, from);
        while (json_next(&cursor, &child) && child.offset < to) {
            json_write_child(&writer, json_entry_offset(child) == from, json_name(child));
            json_write(&writer, child);
        }
        json_write_close(&writer, kind, false);
    }
    end_edit(out, text_at, &writer);
}

uint32_t json_edit_write_start(struct buf *out, struct json_value value)
{
    static const char empty[][2] = {{'"', '"'}, {'[', ']'}, {'{', '}'}};
    struct json_edit edit = {.offset = json_entry_offset(value), .depth = (uint8_t)value.depth};
    struct json_writer scalar;
    uint32_t end = value.offset + JSON_HEAD_SIZE;
    if (json_kind(value) >= JSON_STRING) {
        edit.text = (struct bytes){empty[json_kind(value) - JSON_STRING], sizeof(*empty)};
    } else {
        json_writer_init(&scalar, NULL, NULL);
        json_write(&scalar, value);
        (void)json_writer_holds_all(&scalar, &edit.text);
        end = json_end_offset(value);
    }
    edit.added = end - edit.offset;
    write_entry(out, edit, json_name(value));
    return end;
}

/* ---- collecting ---- */

static void add_entry(struct json_edits *edits, struct json_edit edit, struct bytes name,
                      struct json_text value)
{
    const size_t name_head = name.size < JSON_NAME_LONG ? 1 : 1 + sizeof(uint32_t);
    edit.text = value.text;
    edit.added = value.size + (name.data == NULL ? 0 : (uint32_t)(name_head + name.size));
    edits->is_too_deep = edits->is_too_deep || edit.depth + value.height > JSON_DEPTH_MAX;
    edits->count++;
    write_entry(&edits->encoded, edit, name);
}

/* Appends an edit whose text is complete. */
static void add_edit(struct json_edits *edits, struct json_edit edit)
{
    struct json_writer writer;
    const size_t text_at = begin_edit(&edits->encoded, edit, &writer);
    json_write_raw(&writer, edit.text);
    end_edit(&edits->encoded, text_at, &writer);
    edits->count++;
}

/* An edit that does nothing yet. */
static struct json_edit inside(struct json_value parent, uint32_t offset)
{
    return (struct json_edit){.offset = offset, .depth = (uint8_t)(parent.depth + 1)};
}

static struct json_edit removal_of(struct json_value value)
{
    const uint32_t from = json_entry_offset(value);
    return (struct json_edit){
        .offset = from, .removed = json_end_offset(value) - from, .depth = (uint8_t)value.depth};
}

void json_edits_replace(struct json_edits *edits, struct json_value old, struct json_text new)
{
    add_entry(edits, removal_of(old), json_name(old), new);
}

void json_edits_replace_number(struct json_edits *edits, struct json_value old,
                               struct json_number new)
{
    char text[JSON_NUMBER_TEXT_MAX];
    uint8_t packed[JSON_NUMBER_PACKED_MAX];
    const size_t size = json_number_write(new, text);
    const char *at = text;
    const char *fault = json_number_parse(&at, text + size, packed);
    assert(fault == NULL);
    json_edits_replace(edits, old, (struct json_text){{text, size}, json_packed_size(packed), 0});
}

/* Where the child with that index begins; beyond the last child, the end of the parent. */
static uint32_t offset_of_index(struct json_value parent, size_t index)
{
    struct json_value child;
    return json_child(parent, index, &child) ? json_entry_offset(child) : json_end_offset(parent);
}

void json_edits_remove(struct json_edits *edits, struct json_value parent, size_t from, size_t to)
{
    assert(from <= to);
    struct json_edit edit = inside(parent, offset_of_index(parent, from));
    edit.removed = offset_of_index(parent, to) - edit.offset;
    if (edit.removed > 0) {
        add_edit(edits, edit);
    }
}

void json_edits_delete(struct json_edits *edits, struct json_value child)
{
    assert(child.depth > 0);
    add_edit(edits, removal_of(child));
}

void json_edits_insert(struct json_edits *edits, struct json_value array, size_t index,
                       struct json_text elements)
{
    assert(json_kind(array) == JSON_ARRAY);
    add_entry(edits, inside(array, offset_of_index(array, index)), (struct bytes){0}, elements);
}

void json_edits_add_member(struct json_edits *edits, struct json_value object, struct bytes name,
                           struct json_text value)
{
    assert(json_kind(object) == JSON_OBJECT);
    add_entry(edits, inside(object, json_end_offset(object)),
              name.data != NULL ? name : BYTES_LITERAL(""), value);
}

void json_edits_append_string(struct json_edits *edits, struct json_value string,
                              struct json_text suffix)
{
    assert(json_kind(string) == JSON_STRING);
    struct json_edit edit = inside(string, json_end_offset(string));
    edit.added = suffix.size - JSON_HEAD_SIZE;
    edit.text = suffix.text;
    add_edit(edits, edit);
}

/* ---- ordering ---- */

/* Document order. At one offset, the end of an inner value comes before what follows that value. */
static int compare_edits(const void *left, const void *right)
{
    const struct json_edit *a = left;
    const struct json_edit *b = right;
    if (a->offset != b->offset) {
        return a->offset < b->offset ? -1 : 1;
    }
    if (a->depth != b->depth) {
        return a->depth > b->depth ? -1 : 1;
    }
    if (a->removed != b->removed) {
        return a->removed < b->removed ? -1 : 1;
    }
    return a->text.data < b->text.data ? -1 : 1; /* as they were collected */
}

/* `kept` is the last edit before `edit` that was not dropped. */
static bool is_needless(const struct json_edit *edit, const struct json_edit *kept)
{
    const uint32_t end = kept->offset + kept->removed;
    return edit->offset < end || (edit->offset == end && edit->depth > kept->depth) ||
           (edit->offset == kept->offset && edit->depth == kept->depth &&
            edit->removed == kept->removed && bytes_equal(edit->text, kept->text));
}

int json_edits_finish(struct json_edits *edits)
{
    struct json_edit only;
    struct json_edit *list = edits->count <= 1 ? &only : malloc(edits->count * sizeof(*list));
    if (list == NULL || edits->encoded.failed) {
        free(list == &only ? NULL : list);
        return TORC_ENOMEM;
    }
    struct reader reader;
    size_t count = 0;
    reader_init(&reader, buf_bytes(&edits->encoded));
    while (count < edits->count && json_edit_read(&reader, &list[count])) {
        count++;
    }
    if (list == &only) {
        edits->growth = count == 0 ? 0 : (int64_t)only.added - only.removed;
        return TORC_OK;
    }
    qsort(list, count, sizeof(*list), compare_edits);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || !is_needless(&list[i], &list[kept - 1])) {
            list[kept++] = list[i];
        }
    }
    struct buf ordered = {0};
    (void)buf_reserve(&ordered, buf_size(&edits->encoded));
    edits->count = kept;
    while (kept-- > 0) {
        const struct bytes text = list[kept].text;
        buf_append(&ordered, text.data - JSON_EDIT_HEAD_SIZE, JSON_EDIT_HEAD_SIZE + text.size);
        edits->growth += (int64_t)list[kept].added - list[kept].removed;
    }
    free(list);
    buf_deinit(&edits->encoded);
    edits->encoded = ordered;
    return ordered.failed ? TORC_ENOMEM : TORC_OK;
}

void json_edits_deinit(struct json_edits *edits)
{
    buf_deinit(&edits->encoded);
}
