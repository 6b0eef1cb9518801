/* Fails the first, second, third ... allocation, until an operation succeeds. */
#include "node/index/schema/document.h"
#include "node/index/schema/hit_fields.h"
#include "tests/unit/failing_malloc.h"
#include "tests/unit/index/schema/fixture.h"

static const char definition[] = "ON JSON PREFIX 1 k STOPWORDS 1 Der SCHEMA $.t TEXT "
                                 "'$[\"\\u0067\"][*]' AS g TAG $..n NUMERIC";
static struct command_line line;
static struct schema *schema;
static struct analyzer *analyzer;
static struct document document;
static const struct object *object;

static void grind(int (*operation)(void))
{
    for (size_t granted = 0;; granted++) {
        allocations_left = granted;
        const int status = operation();
        allocations_left = SIZE_MAX;
        if (status == 0) {
            ck_assert(granted > 0 || !CAN_FAIL);
            return;
        }
        ck_assert_int_eq(status, TORC_ENOMEM);
    }
}

static int create(void)
{
    struct schema_error error;
    return schema_parse(line.argv, line.argc, 0, &schema, &error);
}

static int alter(void)
{
    struct schema *before = schema;
    struct schema_error error;
    const int status = schema_alter(before, line.argv, line.argc, &schema, &error);
    if (status == 0) {
        schema_release(before);
    }
    return status;
}

START_TEST(a_definition_is_whole_or_absent)
{
    line = command_line_create("FT.CREATE i", definition);
    grind(create);
    command_line_destroy(line);
    line = command_line_create("FT.ALTER i", "SCHEMA ADD $.x GEO $.y TAG");
    grind(alter);
    command_line_destroy(line);
    ck_assert_uint_eq(schema->field_count, 5);
    ck_assert(schema_is_stop_word(schema, bytes_of("der")));
    schema_release(schema);
}
END_TEST

static int index_key(void)
{
    const int status = document_read(&document, schema, object, 1, &METER_UNLIMITED);
    return status != 0 ? status : document_analyze(&document, analyzer, &METER_UNLIMITED);
}

static int index_key_afresh(void)
{
    document_deinit(&document);
    analyzer_destroy(analyzer);
    analyzer = analyzer_create();
    return analyzer == NULL ? TORC_ENOMEM : index_key();
}

static int read_tags(void)
{
    struct hit_field field;
    struct schema_error error;
    int status = hit_field_init(&field, schema, bytes_of("$['\\u0067'][*]"), &error);
    if (status != 0) {
        return status;
    }
    const struct hit_source source = {schema, object, 1, 3, &METER_UNLIMITED};
    struct buf text = {0};
    status = hit_field_read(&field, &source, &text);
    require(bytes_equal(buf_bytes(&text), bytes_of(status == 0 ? "[\"B\",\"a\"]" : "")));
    buf_deinit(&text);
    hit_field_deinit(&field);
    return status;
}

static void release_all(struct store *store)
{
    document_deinit(&document);
    analyzer_destroy(analyzer);
    analyzer = NULL;
    schema_release(schema);
    store_destroy(store);
}

START_TEST(a_document_is_whole_or_absent)
{
    struct store *store = store_create();
    struct buf json = {0};
    buf_append_text(&json, "{\"g\":[\"B\",\"a\"],\"n\":1,\"t\":\"");
    append_repeated(&json, "Studies ", 2000);
    buf_append_text(&json, "Supercalifragilisticexpialidocious\"}");
    object = put_key(store_keyspace(store, 0), OBJECT_JSON, text_of(&json));
    buf_deinit(&json);
    schema = schema_of(definition);
    grind(index_key_afresh);
    ck_assert_uint_eq(document.fields[0].count, 2001);
    assert_text(document.fields[0].words[1999].stem, "studi");
    assert_text(document.fields[1].tags[1], "b");
    grind(read_tags);
    release_all(store);
}
END_TEST

START_TEST(a_small_key_allocates_nothing_after_the_first)
{
    struct store *store = store_create();
    object = put_key(store_keyspace(store, 0), OBJECT_HASH, "g B,a n 1.5 t 'Some studies'");
    schema = schema_of("SCHEMA g TAG SORTABLE n NUMERIC t TEXT");
    ck_assert_int_eq(index_key_afresh(), 0);
    allocations_left = 0;
    has_failed = false;
    const int status = index_key();
    allocations_left = SIZE_MAX;
    ck_assert(status == 0 && !has_failed);
    release_all(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("schema_no_memory");
    TCase *tests = tcase_create("schema_no_memory");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, a_definition_is_whole_or_absent);
    tcase_add_test(tests, a_document_is_whole_or_absent);
    tcase_add_test(tests, a_small_key_allocates_nothing_after_the_first);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
