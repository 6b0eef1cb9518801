/*
 * Parses the input as JSON text. What the parser accepts must survive being written and parsed
 * again, and each child must be where look-ups find it. The input is also tried many times over
 * inside an array, so that a short input makes a large document.
 */
#include "node/store/types/json/json_packed.h"
#include "node/store/types/json/json_parse.h"
#include "node/store/types/json/json_write.h"

#include "base/error.h"

#include <assert.h>

#define LARGE_SIZE 10000 /* of text; the root is then made of several runs */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct buf text_of(struct json_value value, const struct json_layout *layout)
{
    struct buf text = {0};
    struct json_writer writer;
    json_writer_init(&writer, json_sink_to_buf, &text);
    writer.layout = layout;
    json_write(&writer, value);
    json_writer_flush(&writer);
    assert(json_writer_size(&writer) == buf_size(&text));
    return text;
}

/* Returns the height of the value. */
static uint32_t check_children(struct json_value value)
{
    assert((value.large != NULL) == (json_size(value) > JSON_HEAD_SIZE + JSON_BODY_MAX));
    if (!json_is_container(value)) {
        return 0;
    }
    struct json_cursor cursor;
    struct json_value child, found;
    uint32_t end = value.offset, height = 0;
    size_t count = 0;
    json_cursor_init(&cursor, value, 0);
    while (json_next(&cursor, &child)) {
        assert(child.depth == value.depth + 1);
        assert(child.offset >= end);
        end = child.offset + json_size(child);
        assert(json_child(value, count, &found) && found.offset == child.offset);
        if (json_kind(value) == JSON_OBJECT) {
            assert(json_member(value, json_name(child), &found) && found.offset == child.offset);
        }
        const uint32_t below = check_children(child);
        height = below > height ? below : height;
        count++;
    }
    assert(count == json_count(value));
    assert(count == 0 || end == value.offset + json_size(value));
    return height + 1;
}

/* Replicas parse the written text, and effects name offsets. So the sizes must be the same too. */
static void check_written(struct json_value root, const struct json_layout *layout)
{
    struct buf text = text_of(root, layout);
    struct json_document again;
    struct json_error error;
    const int status = json_parse(buf_bytes(&text), &again, &error);
    assert(status == 0);
    assert(json_values_equal(root, json_document_root(&again)));
    assert(json_size(root) == json_size(json_document_root(&again)));
    struct buf second_text = text_of(json_document_root(&again), layout);
    assert(bytes_equal(buf_bytes(&text), buf_bytes(&second_text)));
    buf_deinit(&second_text);
    json_document_deinit(&again);
    buf_deinit(&text);
}

/* Returns whether the text is JSON. */
static bool check(struct bytes text)
{
    struct json_document document;
    struct json_error error = {0};
    const int status = json_parse(text, &document, &error);
    if (status != 0) {
        assert(status == TORC_EINVAL);
        assert(error.what != NULL);
        assert(error.at <= text.size);
        return false;
    }
    const struct json_value root = json_document_root(&document);
    const struct json_layout layout = {BYTES_LITERAL("\t"), BYTES_LITERAL("\r\n"),
                                       BYTES_LITERAL(" ")};
    assert(check_children(root) <= document.height); /* a member may have been replaced */
    assert(document.height <= JSON_DEPTH_MAX);
    check_written(root, NULL);
    check_written(root, &layout);
    json_document_deinit(&document);
    return true;
}

/* Every third name comes twice. */
static void check_repeated(struct bytes text, bool in_object)
{
    struct buf large = {0};
    buf_append_text(&large, in_object ? "{" : "[");
    for (size_t i = 0; buf_size(&large) < LARGE_SIZE; i++) {
        buf_append_text(&large, i == 0 ? "" : ",");
        if (in_object) {
            buf_append_format(&large, "\"%zu\":", i % 3 == 0 ? i / 2 : i);
        }
        buf_append(&large, text.data, text.size);
    }
    buf_append_text(&large, in_object ? "}" : "]");
    check(buf_bytes(&large));
    buf_deinit(&large);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = {(const char *)data, size};
    if (check(text)) {
        check_repeated(text, size % 2 == 0);
    }
    return 0;
}
