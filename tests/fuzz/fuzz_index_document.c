/*
 * Stores the input as a JSON document, or else as a hash with a field for each line. Indexes the
 * key with fields of every type, and checks what document.h promises about the result.
 */
#include "base/error.h"
#include "base/text.h"
#include "node/index/schema/document.h"
#include "node/index/schema/hit_fields.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/json/json.h"
#include "tests/unit/store/shortcuts.h"

#include <assert.h>

#define KEY BYTES_LITERAL("key")
#define ARGUMENTS_COUNT_MAX 100
#define VECTOR " VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char hash_definition[] =
    "FT.CREATE i LANGUAGE greek SCHEMA t TEXT SORTABLE INDEXEMPTY t AS u TEXT NOSTEM "
    "g TAG SORTABLE INDEXEMPTY n NUMERIC p GEO x GEO NOINDEX v" VECTOR;
static const char json_definition[] =
    "FT.CREATE i ON JSON SCHEMA $..t TEXT $.g TAG $.g[*] TAG SEPARATOR , $..n NUMERIC $.p GEO "
    "$.* TAG NOINDEX $.v" VECTOR " $.w[*]" VECTOR;

static struct schema *define(const char *definition)
{
    struct bytes argv[ARGUMENTS_COUNT_MAX];
    size_t argc = 0;
    for (struct bytes rest = bytes_of(definition); rest.size > 0;) {
        argv[argc++] = text_take_until(&rest, ' ');
    }
    struct schema *schema = NULL;
    struct schema_error error;
    const int status = schema_parse(argv, argc, 0, &schema, &error);
    assert(status == 0);
    return schema;
}

/* A line is the field's name, which is one byte, and then its value. */
static const struct object *store_input(struct keyspace *keys, struct bytes input)
{
    struct object *object = NULL;
    struct json_document json;
    struct json_error error;
    if (json_parse(input, &json, &error) == 0) {
        const int status = keyspace_json_put(keys, KEY, key_hash(KEY), &json, 0, &object);
        assert(status == 0);
        json_document_deinit(&json);
        return object;
    }
    while (input.size > 0) {
        const struct bytes line = text_take_line(&input);
        bool added = false;
        const int status =
            line.size == 0
                ? 0
                : keyspace_hash_set(keys, KEY, key_hash(KEY), (struct bytes){line.data, 1},
                                    (struct bytes){line.data + 1, line.size - 1}, &added, &object);
        assert(status == 0);
    }
    return object;
}

static void check_item(const struct schema_field *declared, const struct document_field *field,
                       uint32_t i)
{
    if (declared->type == FIELD_TAG) {
        assert(i == 0 || bytes_compare(field->tags[i - 1], field->tags[i]) < 0);
        assert(field->tags[i].size > 0 || declared->indexes_empty);
    } else if (declared->type == FIELD_TEXT) {
        const struct document_word *word = &field->words[i];
        assert(i == 0 || word[-1].position < word->position);
        assert(word->word.size > 0 || declared->indexes_empty);
        assert((word->word.size == 0) == (word->stem.size == 0));
        assert(!declared->no_stem || bytes_equal(word->word, word->stem));
    } else if (declared->type == FIELD_NUMERIC) {
        assert(!isnan(field->numbers[i]));
        assert(field->numbers[0] == field->sort_number);
    } else if (declared->type == FIELD_GEO) {
        assert(geo_point_is_valid(field->points[i]));
    } else {
        assert(vector_is_valid(&declared->vector, field->vectors[i]));
    }
}

/* A field that the index has must be there for a reply too, and as valid JSON in dialect 3. */
static void check_reply(const struct schema *schema, const struct schema_field *declared,
                        const struct object *object)
{
    struct hit_field field;
    struct schema_error error;
    int status = hit_field_init(&field, schema, declared->name, &error);
    assert(status == 0);
    const struct hit_source source = {schema, object, 1, 3, &METER_UNLIMITED};
    struct buf text = {0};
    status = hit_field_read(&field, &source, &text);
    assert(status == 0);
    struct json_document json;
    struct json_error why;
    if (schema->source == OBJECT_JSON && json_parse(buf_bytes(&text), &json, &why) == 0) {
        json_document_deinit(&json);
    } else {
        assert(schema->source == OBJECT_HASH || buf_size(&text) > 2 * JSON_DEPTH_MAX);
    }
    buf_deinit(&text);
    hit_field_deinit(&field);
}

static void index_key(const struct object *object)
{
    struct schema *schema =
        define(object_type(object) == OBJECT_HASH ? hash_definition : json_definition);
    struct analyzer *analyzer = analyzer_create();
    struct document document = {0};
    int status = document_read(&document, schema, object, 1, &METER_UNLIMITED);
    status = status != 0 ? status : document_analyze(&document, analyzer, &METER_UNLIMITED);
    assert(status == (document.error[0] == '\0' ? 0 : TORC_EINVAL));
    for (uint32_t i = 0; status == 0 && i < schema->field_count; i++) {
        const struct document_field *field = &document.fields[i];
        assert(field->count == 0 || (field->is_present && !schema->fields[i].no_index));
        for (uint32_t j = 0; j < field->count; j++) {
            check_item(&schema->fields[i], field, j);
        }
        if (field->is_present) {
            check_reply(schema, &schema->fields[i], object);
        }
    }
    document_deinit(&document);
    analyzer_destroy(analyzer);
    schema_release(schema);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct store *store; /* creating one takes far longer than an input */
    store = store != NULL ? store : store_create();
    struct keyspace *keys = store_keyspace(store, 0);
    const struct object *object = store_input(keys, (struct bytes){(const char *)data, size});
    if (object != NULL) {
        index_key(object);
    }
    keyspace_clear(keys);
    return 0;
}
