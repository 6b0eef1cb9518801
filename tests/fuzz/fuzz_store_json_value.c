/*
 * Arbitrary bytes in the two binary forms of a JSON document: as CBOR from Redis, and as edits from
 * another node or a file. A document that comes of them can be written and read again, and a
 * journal undoes the edits.
 */
#include "base/error.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_cbor.h"
#include "node/store/types/json/json_edits.h"
#include "node/store/value_type.h"
#include "tests/unit/store/shortcuts.h"

#include <assert.h>

#define KEY BYTES_LITERAL("key")

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct object *find(struct keyspace *keys)
{
    return keyspace_find(keys, KEY, key_hash(KEY));
}

static int put(struct keyspace *keys, struct bytes text)
{
    struct reader payload;
    reader_init(&payload, text);
    return value_format_find(OBJECT_JSON)->restore(keys, KEY, key_hash(KEY), &payload, 0);
}

static void expect_valid(struct keyspace *keys)
{
    struct buf text = {0};
    struct json_document document;
    struct json_error error;
    value_format_find(OBJECT_JSON)->dump(find(keys), &text);
    const int result = json_parse(buf_bytes(&text), &document, &error);
    assert(result == TORC_OK);
    /* It is smaller if an edit has repeated a name, which no primary does. */
    assert(json_size(json_document_root(&document)) <= json_size(json_root(find(keys))));
    json_document_deinit(&document);
    buf_deinit(&text);
}

static void read_cbor(struct keyspace *keys, struct bytes cbor)
{
    struct buf text = {0};
    struct json_writer writer;
    json_writer_init(&writer, json_sink_to_buf, &text);
    const int result = json_write_cbor(&writer, cbor);
    json_writer_flush(&writer);
    if (result == TORC_OK && put(keys, buf_bytes(&text)) == TORC_OK) {
        expect_valid(keys);
    }
    buf_deinit(&text);
}

/* Has a packed and a large value of each kind. */
static struct bytes document_text(void)
{
    static struct buf text;
    if (buf_size(&text) == 0) {
        buf_append_text(&text, "[[1,\"é\",{\"a\":[]}],{");
        for (int i = 0; i < 140; i++) {
            buf_append_format(&text, "\"%030d\":[%d],", i, i);
        }
        buf_append_format(&text, "\"\":\"%04100d€\"}]", 0);
    }
    return buf_bytes(&text);
}

static void apply_edits(struct keyspace *keys, struct bytes edits)
{
    int result = put(keys, document_text());
    assert(result == TORC_OK);
    const uint64_t digest = object_digest(find(keys), 0);
    result = keyspace_journal_begin(keys);
    assert(result == TORC_OK);
    size_t applied;
    (void)json_edit_steps(json_root(find(keys)), edits);
    result = keyspace_json_edit(keys, KEY, key_hash(KEY), edits, &applied);
    assert(result == TORC_OK ? applied == edits.size : result == TORC_ECORRUPT);
    expect_valid(keys);
    keyspace_journal_undo(keys);
    assert(object_digest(find(keys), 0) == digest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct store *store;
    store = store != NULL ? store : store_create();
    struct keyspace *keys = store_keyspace(store, 0);
    const struct bytes input = {(const char *)data, size};
    read_cbor(keys, input);
    struct reader reader;
    struct json_edit edit;
    reader_init(&reader, input);
    if (json_edit_read(&reader, &edit)) {
        apply_edits(keys, input);
    }
    keyspace_clear(keys);
    while (store_free_some(store, 1000) > 0) {
    }
    assert(store_memory(store) == 0);
    return 0;
}
