#include "node/index/schema/document.h"
#include "tests/unit/index/schema/fixture.h"

#define NOW_MS 1000
#define VECTOR_OF(type) " VECTOR FLAT 6 DIM 2 DISTANCE_METRIC L2 TYPE " type
#define VECTOR VECTOR_OF("FLOAT32")
#define JSON "ON JSON SCHEMA "

static struct store *store;
static struct keyspace *keys;
static struct analyzer *analyzer;
static struct document document;
static struct schema *schema;
static struct buf text;

static void setup(void)
{
    store = store_create();
    keys = store_keyspace(store, 0);
    analyzer = analyzer_create();
    schema = NULL;
}

static void teardown(void)
{
    buf_deinit(&text);
    document_deinit(&document);
    schema_release(schema);
    analyzer_destroy(analyzer);
    store_destroy(store);
}

static void define(const char *arguments)
{
    schema_release(schema);
    schema = schema_of(arguments);
}

static int read_within(uint64_t now_ms, struct meter meter)
{
    return document_read(&document, schema, keyspace_find(keys, KEY, key_hash(KEY)), now_ms,
                         &meter);
}

static int index_at(uint64_t now_ms)
{
    const int status = read_within(now_ms, METER_UNLIMITED);
    return status != 0 ? status : document_analyze(&document, analyzer, &METER_UNLIMITED);
}

static void describe_item(const struct schema_field *declared, const struct document_field *field,
                          uint32_t i)
{
    if (declared->type == FIELD_TAG) {
        buf_append_format(&text, "{%.*s}", (int)field->tags[i].size, field->tags[i].data);
    } else if (declared->type == FIELD_NUMERIC) {
        buf_append_format(&text, "[%g]", field->numbers[i]);
    } else if (declared->type == FIELD_GEO) {
        buf_append_format(&text, "[%g %g]", field->points[i].longitude, field->points[i].latitude);
    } else if (declared->type == FIELD_TEXT) {
        const struct document_word word = field->words[i];
        buf_append_format(&text, "%u:%.*s/%.*s ", word.position, (int)word.word.size,
                          word.word.data, (int)word.stem.size, word.stem.data);
    } else {
        require((uintptr_t)field->vectors[i].data % 8 == 0);
        buf_append_format(&text, "(%g %g)",
                          vector_component(declared->vector.type, field->vectors[i].data, 0),
                          vector_component(declared->vector.type, field->vectors[i].data, 1));
    }
}

/* For each field its items, and its sort value after "<". Or else the reason for a failure. */
static const char *described(void)
{
    const int status = index_at(NOW_MS);
    if (status != 0) {
        ck_assert_int_eq(status, TORC_EINVAL);
        return document.error;
    }
    ck_assert_str_eq(document.error, "");
    buf_reset(&text, 0);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct document_field *field = &document.fields[i];
        buf_append_text(&text, i == 0 ? "" : "; ");
        buf_append_text(&text, field->is_present ? "" : "missing");
        for (uint32_t j = 0; j < field->count; j++) {
            describe_item(&schema->fields[i], field, j);
        }
        if (field->has_sort_value && schema->fields[i].type == FIELD_NUMERIC) {
            buf_append_format(&text, "<%g", field->sort_number);
        } else if (field->has_sort_value) {
            buf_append_format(&text, "<%.*s", (int)field->sort_text.size, field->sort_text.data);
        }
    }
    return text_of(&text);
}

/* A definition, a key, and what the index gets. */
static const char *const cases[][3] = {
    {"SCHEMA a TAG b NUMERIC", "c 1", "missing; missing"},
    {"SCHEMA a TAG", "a ' Red ,,New York,red,Ü'", "{new york}{red}{ü}< Red ,,New York,red,Ü"},
    {"SCHEMA a TAG SEPARATOR | CASESENSITIVE SORTABLE", "a b,c|B", "{B}{b,c}<b,c|B"},
    {"SCHEMA a TAG b TAG INDEXEMPTY c TAG INDEXEMPTY", "a '' b '' c x,", "<; {}<; {}{x}<x,"},
    {"SCHEMA a AS t TEXT SORTABLE a AS u TAG SORTABLE UNF", "a Émile",
     "0:émile/émile <émile; {émile}<Émile"},
    {"SCHEMA a TEXT b TEXT NOSTEM", "a 'The Studies of shoes' b Shoes",
     "0:studies/studi 1:shoes/shoe <The Studies of shoes; 0:shoes/shoes <Shoes"},
    {"LANGUAGE german STOPWORDS 1 DIE SCHEMA a TEXT", "a 'Die Stücke a'",
     "0:stücke/stuck 1:a/a <Die Stücke a"},
    {"SCHEMA a TEXT INDEXEMPTY b TEXT INDEXEMPTY c TEXT", "a '' b . c ''", "0:/ <; <.; <"},
    {"SCHEMA a NUMERIC b NUMERIC c NUMERIC d NUMERIC", "a -7 b 1.5e3 c -inf d -0",
     "[-7]<-7; [1500]<1500; [-inf]<-inf; [0]<0"},
    {"SCHEMA a NUMERIC", "a ''", "field 'a': the value is not a number"},
    {"SCHEMA a NUMERIC", "a nan", "field 'a': the value is not a number"},
    {"SCHEMA a NUMERIC", "a '1 '", "field 'a': the value is not a number"},
    {"SCHEMA a GEO b GEO", "a '-1.5, 2' b '3 4'", "[-1.5 2]<-1.5, 2; [3 4]<3 4"},
    {"SCHEMA a GEO", "a 1", "field 'a': the value is not 'longitude,latitude'"},
    {"SCHEMA a GEO", "a 0,86", "field 'a': the point is not on the map"},
    {"SCHEMA a TAG v" VECTOR, "a x v \"\\x00\\x00\\x80?\\x00\\x00\\x00@\"", "{x}<x; (1 2)"},
    {"SCHEMA v" VECTOR, "v abc", "field 'v': the vector has 3 bytes instead of 8"},
    {"SCHEMA v" VECTOR, "v \"abcd\\x00\\x00\\xc0\\x7f\"",
     "field 'v': the vector has an element that is not finite"},
    {"SCHEMA a TEXT SORTABLE NOINDEX b NUMERIC NOINDEX c NUMERIC NOINDEX", "a X b 1 c x",
     "<x; <1; "},
    {"SCHEMA a NUMERIC SORTABLE NOINDEX", "a x", "field 'a': the value is not a number"},

    {JSON "$.a TAG $.b TAG SEPARATOR , $.c TAG", "{\"a\":\" X,y\",\"b\":\" X,y\",\"c\":true}",
     "{ x,y}< X,y; {x}{y}< X,y; {true}<true"},
    {JSON "$.a TAG $.a[*] TAG", "{\"a\":[null,\"b\",false,\"b\"]}", "{b}{false}<b; {b}{false}<b"},
    {JSON "$.a TAG $.b NUMERIC $.c TAG $.c[*] TAG $.d" VECTOR, "{\"a\":null,\"c\":[],\"d\":null}",
     "missing; missing; ; missing; missing"},
    {JSON "$..n NUMERIC", "{\"n\":[3,null,1.5],\"x\":{\"n\":18446744073709551615}}",
     "[3][1.5][1.84467e+19]<3"},
    {JSON "$.a TEXT SORTABLE", "{\"a\":[\"Red fox\",\"dog\"]}",
     "0:red/red 1:fox/fox 102:dog/dog <Red fox"},
    {JSON "$[?(@.on==true)].p GEO", "[{\"on\":false,\"p\":\"1,1\"},{\"on\":true,\"p\":\"2,3\"}]",
     "[2 3]<2,3"},
    {JSON "$.a AS a TAG", "{\"a\":1}", "field 'a': a number cannot be indexed as TAG"},
    {JSON "$.a AS a TEXT", "{\"a\":true}", "field 'a': a boolean cannot be indexed as TEXT"},
    {JSON "$.a AS a TEXT", "{\"a\":{}}", "field 'a': an object cannot be indexed as TEXT"},
    {JSON "$.a AS a NUMERIC", "{\"a\":\"1\"}", "field 'a': a string cannot be indexed as NUMERIC"},
    {JSON "$.a AS a NUMERIC", "{\"a\":[[1]]}", "field 'a': an array cannot be indexed as NUMERIC"},
    {JSON "$.a TAG NOINDEX $.b TAG", "{\"a\":[\"x\",1],\"b\":\"y\"}", "; {y}<y"},
    {JSON "$.v" VECTOR " $.w[*]" VECTOR_OF("FLOAT64"), "{\"v\":[1,0.5],\"w\":[[1e300,2],[3,4]]}",
     "(1 0.5); (1e+300 2)(3 4)"},
    {JSON "$.v" VECTOR_OF("FLOAT16") " $.w" VECTOR_OF("BFLOAT16"),
     "{\"v\":[0.1,-65519],\"w\":[0.1,1e30]}", "(0.0999756 -65504); (0.100098 1.00026e+30)"},
    {JSON "$" VECTOR_OF("FLOAT16"), "[1,65520]",
     "field '$': the vector has an element that is not finite"},
    {JSON "$" VECTOR, "[1,2,3]", "field '$': the vector has 3 elements instead of 2"},
    {JSON "$" VECTOR, "[[1,2],[3,4]]", "field '$': element 0 of the vector is not a number"},
    {JSON "$" VECTOR, "[1,1e300]", "field '$': the vector has an element that is not finite"},
    {JSON "$" VECTOR, "\"abcdefgh\"", "field '$': a string cannot be indexed as VECTOR"},
};

START_TEST(a_key_gives_its_items_or_a_reason)
{
    define(cases[_i][0]);
    put_key(keys, schema->source, cases[_i][1]);
    const char *result = described();
    ck_assert_str_eq(result, cases[_i][2]);
}
END_TEST

START_TEST(another_type_is_no_document)
{
    define("SCHEMA a TAG");
    put_key(keys, OBJECT_JSON, "{}");
    ck_assert_int_eq(index_at(NOW_MS), TORC_ENOTFOUND);
    define(JSON "$.a TAG");
    put_key(keys, OBJECT_HASH, "a 1");
    ck_assert_int_eq(index_at(NOW_MS), TORC_ENOTFOUND);
}
END_TEST

/* The second run has a large hash. */
START_TEST(a_document_is_stale_when_a_field_expires)
{
    define("SCHEMA a TAG n NUMERIC");
    put_field(keys, "a", bytes_of("x"), 30);
    put_field(keys, "n", bytes_of("bad"), 20);
    append_repeated(&text, "x", _i == 0 ? 1 : 1000);
    put_field(keys, "other", buf_bytes(&text), 40);
    ck_assert_int_eq(index_at(19), TORC_EINVAL);
    ck_assert_uint_eq(document.stale_at_ms, 20);
    ck_assert_int_eq(index_at(20), 0);
    ck_assert(document.fields[0].is_present && !document.fields[1].is_present);
    ck_assert_uint_eq(document.stale_at_ms, 30);
    ck_assert_int_eq(index_at(30), 0);
    ck_assert_uint_eq(document.stale_at_ms, 40);
    ck_assert_int_eq(index_at(40), TORC_ENOTFOUND);
    put_field(keys, "lasting", bytes_of("x"), 0);
    ck_assert_int_eq(index_at(40), 0);
    ck_assert_uint_eq(document.stale_at_ms, 0);
}
END_TEST

START_TEST(the_analysis_needs_only_the_copy_of_a_compressed_hash)
{
    define("SCHEMA a TAG");
    put_key(keys, OBJECT_HASH, "a red b 0123456789012345678901234567890123456789012345678901234");
    struct dictionary *dictionary = compress_key(keys);
    ck_assert_int_eq(read_within(NOW_MS, METER_UNLIMITED), 0);
    ck_assert_uint_eq(expansions_of_thread()->depth, 0);
    expansions_deinit(expansions_of_thread());
    ck_assert(keyspace_delete(keys, KEY, key_hash(KEY)));
    dictionary_destroy(dictionary);
    ck_assert_int_eq(document_analyze(&document, analyzer, &METER_UNLIMITED), 0);
    assert_text(document.fields[0].tags[0], "red");
}
END_TEST

static struct digest_key digest_key = {{0x0706050403020100, 0x0f0e0d0c0b0a0908}};

static uint64_t digest_of(const char *json)
{
    put_key(keys, OBJECT_JSON, json);
    ck_assert_int_eq(read_within(NOW_MS, METER_UNLIMITED), 0);
    ck_assert_int_eq(document_digest(&document, &digest_key, &METER_UNLIMITED), 0);
    return document.fields[0].digest;
}

START_TEST(a_digest_follows_only_the_values_of_its_field)
{
    static const char *const different[] = {"{}",
                                            "{\"a\":[]}",
                                            "{\"a\":\"\"}",
                                            "{\"a\":[\"\",\"\"]}",
                                            "{\"a\":\"\\u0000\"}",
                                            "{\"a\":\"xy\"}",
                                            "{\"a\":[\"x\",\"y\"]}",
                                            "{\"a\":[\"y\",\"x\"]}",
                                            "{\"a\":\"12345678\"}",
                                            "{\"a\":\"12345679\"}",
                                            "{\"a\":\"123456789\"}",
                                            "{\"a\":[\"12345678\",\"9\"]}"};
    define(JSON "$.a TAG $.b TAG");
    for (int i = 0; i < COUNT(different); i++) {
        for (int j = 0; j < i; j++) {
            ck_assert(digest_of(different[i]) != digest_of(different[j]));
        }
    }
    const uint64_t digest = digest_of("{\"a\":\"x\",\"b\":\"y\"}");
    (void)digest_of("{\"a\":\"what stays behind the next value\"}");
    ck_assert(digest_of("{\"b\":\"z\",\"a\":\"x\"}") == digest);
}
END_TEST

/* The value is that of `openssl mac` with SIPHASH, one c-round and three d-rounds. */
START_TEST(a_digest_is_siphash_with_the_key)
{
    define(JSON "$.a TEXT");
    ck_assert(digest_of("{\"a\":\"hello world\"}") == UINT64_C(0x24cd894dad42d8d0));
    digest_key.words[1]++;
    ck_assert(digest_of("{\"a\":\"hello world\"}") != UINT64_C(0x24cd894dad42d8d0));
    digest_key.words[1]--;
}
END_TEST

static void assert_rejected(const char *reason)
{
    ck_assert_int_eq(index_at(NOW_MS), TORC_EINVAL);
    ck_assert_msg(strstr(document.error, reason) != NULL, "%s", document.error);
}

START_TEST(the_size_of_a_key_is_limited)
{
    define("SCHEMA a TAG b TAG");
    append_repeated(&text, "0123456789abcdef", DOCUMENT_SIZE_MAX / 16);
    put_field(keys, "a", buf_bytes(&text), 0);
    put_field(keys, "not indexed", buf_bytes(&text), 0);
    ck_assert_int_eq(index_at(NOW_MS), 0);
    put_field(keys, "b", bytes_of("x"), 0);
    assert_rejected("field 'b': the key's fields have more than 4194304 bytes");
    document_clear(&document);
    ck_assert_uint_lt(document_memory(&document), 100000);
}
END_TEST

START_TEST(the_items_of_a_key_are_limited)
{
    define("SCHEMA a TEXT NOSTEM b NUMERIC");
    append_repeated(&text, "X ", DOCUMENT_ITEMS_MAX);
    put_field(keys, "a", buf_bytes(&text), 0);
    ck_assert_int_eq(index_at(NOW_MS), 0);
    assert_text(document.fields[0].words[0].word, "x");
    ck_assert_uint_eq(document.fields[0].count, DOCUMENT_ITEMS_MAX);
    put_field(keys, "b", bytes_of("1"), 0);
    assert_rejected("more than 262144 words and values");
}
END_TEST

/* Otherwise it would depend on a key's history whether the key is indexed. */
START_TEST(an_unchanged_field_is_not_analyzed_but_counts_towards_the_limit)
{
    define(JSON "$.a TAG $.b NUMERIC");
    ck_assert(digest_of("{\"a\":[\"x\",\"x\"],\"b\":1}") != NO_DIGEST);
    ck_assert_int_eq(document_analyze(&document, analyzer, &METER_UNLIMITED), 0);
    ck_assert(document.fields[0].digest == NO_DIGEST); /* its count lacks the repeat */
    document.fields[0].is_unchanged = true;
    document.fields[0].count = DOCUMENT_ITEMS_MAX - 1;
    ck_assert_int_eq(document_analyze(&document, analyzer, &METER_UNLIMITED), 0);
    ck_assert_ptr_null(document.fields[0].tags);
    document.fields[0].count++;
    ck_assert_int_eq(document_analyze(&document, analyzer, &METER_UNLIMITED), TORC_EINVAL);
    ck_assert(!document_keeps_field(&document, 0));
}
END_TEST

START_TEST(the_vectors_of_a_field_are_limited)
{
    define(JSON "$[*]" VECTOR);
    buf_append_text(&text, "[");
    append_repeated(&text, "[1,2],", DOCUMENT_VECTORS_MAX);
    buf_append_text(&text, "[1,2]]");
    put_key(keys, OBJECT_JSON, text_of(&text));
    assert_rejected("more than 1024 vectors");
    define(JSON "$[1:]" VECTOR);
    ck_assert_int_eq(index_at(NOW_MS), 0);
    ck_assert_uint_eq(document.fields[0].count, DOCUMENT_VECTORS_MAX);
}
END_TEST

START_TEST(the_vectors_of_a_key_are_limited)
{
#define FOUR_FIELDS                                                                                \
    JSON "$[*] AS a" VECTOR " $[*] AS b" VECTOR " $[*] AS c" VECTOR " $[*] AS d" VECTOR
#define GRAPH " VECTOR HNSW 10 DIM 2 DISTANCE_METRIC L2 TYPE FLOAT32 EF_CONSTRUCTION 4096 M "
    buf_append_text(&text, "[");
    append_repeated(&text, "[1,2],", DOCUMENT_VECTORS_MAX - 1);
    buf_append_text(&text, "[1,2]]");
    put_key(keys, OBJECT_JSON, text_of(&text));
    define(FOUR_FIELDS);
    ck_assert_int_eq(index_at(NOW_MS), 0);
    define(FOUR_FIELDS " $[0] AS e" VECTOR);
    assert_rejected("field 'e': the key has more than 4096 vectors");
    define(JSON "$[*]" GRAPH "16");
    ck_assert_int_eq(index_at(NOW_MS), 0);
    define(JSON "$[*]" GRAPH "17");
    assert_rejected("too many vectors for this M, EF_CONSTRUCTION and DIM");
}
END_TEST

START_TEST(the_steps_of_paths_are_limited)
{
    define(JSON "$..*..*..*..*..*..x TAG");
    append_repeated(&text, "[", 100);
    append_repeated(&text, "]", 100);
    put_key(keys, OBJECT_JSON, text_of(&text));
    assert_rejected("the paths take more than 4194304 steps");
    ck_assert_int_eq(read_within(NOW_MS, (struct meter){.steps_left = 10000}), TORC_ETOOBIG);
}
END_TEST

START_TEST(refused_work_can_be_repeated)
{
    define("SCHEMA a TEXT");
    append_numbered(&text, "Word", " ", 1000);
    put_field(keys, "a", buf_bytes(&text), 0);
    ck_assert_int_eq(read_within(NOW_MS, (struct meter){.steps_left = 10}), TORC_ETOOBIG);
    ck_assert_int_eq(read_within(NOW_MS, METER_UNLIMITED), 0);
    ck_assert_int_eq(document_analyze(&document, analyzer, &(struct meter){.steps_left = 5000}),
                     TORC_ETOOBIG);
    ck_assert_int_eq(document_analyze(&document, analyzer, &METER_UNLIMITED), 0);
    ck_assert_uint_eq(document.fields[0].count, 1000);
    assert_text(document.fields[0].words[999].stem, "word999");
}
END_TEST

static bool refuse_copy_of_tags(struct meter *meter, enum meter_need need, uint64_t bytes)
{
    (void)meter;
    ck_assert_int_eq(need, METER_MEMORY);
    ck_assert_uint_ge(bytes, 2000 * sizeof(struct bytes));
    return false;
}

START_TEST(sorting_many_tags_asks_for_memory)
{
    define("SCHEMA a TAG");
    append_numbered(&text, "tag", ",", 2000);
    put_field(keys, "a", buf_bytes(&text), 0);
    ck_assert_int_eq(read_within(NOW_MS, METER_UNLIMITED), 0);
    struct meter meter = {.steps_left = INT64_MAX, .check = refuse_copy_of_tags};
    ck_assert_int_eq(document_analyze(&document, analyzer, &meter), TORC_ETOOBIG);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("document");
    TCase *tests = tcase_create("document");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, a_key_gives_its_items_or_a_reason, 0, COUNT(cases));
    tcase_add_test(tests, another_type_is_no_document);
    tcase_add_loop_test(tests, a_document_is_stale_when_a_field_expires, 0, 2);
    tcase_add_test(tests, the_analysis_needs_only_the_copy_of_a_compressed_hash);
    tcase_add_test(tests, a_digest_follows_only_the_values_of_its_field);
    tcase_add_test(tests, a_digest_is_siphash_with_the_key);
    tcase_add_test(tests, an_unchanged_field_is_not_analyzed_but_counts_towards_the_limit);
    tcase_add_test(tests, the_size_of_a_key_is_limited);
    tcase_add_test(tests, the_items_of_a_key_are_limited);
    tcase_add_test(tests, the_vectors_of_a_field_are_limited);
    tcase_add_test(tests, the_vectors_of_a_key_are_limited);
    tcase_add_test(tests, the_steps_of_paths_are_limited);
    tcase_add_test(tests, refused_work_can_be_repeated);
    tcase_add_test(tests, sorting_many_tags_asks_for_memory);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
