#include "node/index/schema/schema.h"
#include "node/index/schema/schema_reply.h"
#include "tests/unit/index/schema/fixture.h"

#define VECTOR "TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2"

/* The reply as words: the headers of arrays and maps stay, those of strings go. */
static void assert_described(const struct schema *schema, int protocol, const char *expected)
{
    struct buf reply = {0};
    struct reply_writer writer = {.out = &reply, .protocol = protocol};
    schema_reply(schema, &writer);
    if (schema->has_own_stop_words) {
        schema_reply_stop_words(schema, &writer);
    }
    struct buf words = {0};
    bool is_string = false;
    for (const char *line = text_of(&reply); *line != '\0'; line = strstr(line, "\r\n") + 2) {
        is_string = !is_string && *line == '$';
        if (!is_string) {
            buf_append_format(&words, "%.*s ", (int)strcspn(line, "\r"), line);
        }
    }
    ck_assert_str_eq(text_of(&words), expected);
    buf_deinit(&words);
    buf_deinit(&reply);
}

START_TEST(a_hash_index_is_described_in_resp2)
{
    struct schema *schema = schema_of(
        "on hash PREFIX 2 a: b: SCORE 0.5 LANGUAGE German NOHL MAXTEXTFIELDS INDEXALL ENABLE "
        "STOPWORDS 2 Über DAS SCHEMA t TEXT NOSTEM WEIGHT 2.0 SORTABLE UNF NOINDEX "
        "g AS h TAG sortable SEPARATOR | INDEXEMPTY WITHSUFFIXTRIE weight NUMERIC SORTABLE "
        "p GEO INDEXMISSING v VECTOR flat 10 " VECTOR " INITIAL_CAP 1000 BLOCK_SIZE 10");
    assert_described(
        schema, 2,
        "index_name i index_options *0 index_definition *8 key_type HASH prefixes *2 a: b: "
        "default_score 0.5 default_language german attributes *5 "
        "*12 identifier t attribute t type TEXT WEIGHT 2 SORTABLE UNF NOSTEM NOINDEX "
        "*11 identifier g attribute h type TAG SEPARATOR | SORTABLE WITHSUFFIXTRIE INDEXEMPTY "
        "*8 identifier weight attribute weight type NUMERIC SORTABLE UNF "
        "*7 identifier p attribute p type GEO INDEXMISSING "
        "*14 identifier v attribute v type VECTOR algorithm FLAT data_type FLOAT32 dim :3 "
        "distance_metric L2 stopwords_list *2 das über ");
    schema_release(schema);
}
END_TEST

START_TEST(a_json_index_is_described_in_resp3)
{
    struct schema *schema =
        schema_of("ON JSON SCHEMA '$[\"a\"][*]' AS a TAG CASESENSITIVE $.t TEXT SORTABLE "
                  "$.v AS v VECTOR HNSW 12 M 8 TYPE float64 DIM 2 DISTANCE_METRIC cosine "
                  "EF_RUNTIME 50 EPSILON 0.5");
    assert_described(
        schema, 3,
        "index_name i index_options *0 index_definition %3 key_type JSON prefixes *1  "
        "default_score ,1 attributes *3 "
        "%5 identifier $[\"a\"][*] attribute a type TAG SEPARATOR  flags *1 CASESENSITIVE "
        "%5 identifier $.t attribute $.t type TEXT WEIGHT ,1 flags *2 SORTABLE UNF "
        "%10 identifier $.v attribute v type VECTOR algorithm HNSW data_type FLOAT64 dim :2 "
        "distance_metric COSINE M :8 ef_construction :200 flags *0 ");
    ck_assert_uint_eq(schema->fields[2].vector.ef_runtime, 50);
    schema_release(schema);
}
END_TEST

/* With `before`, the command is FT.ALTER. */
static void assert_refused(const struct schema *before, const char *arguments, const char *expected)
{
    const struct command_line line = command_line_create("FT.X i", arguments);
    struct schema *schema = NULL;
    struct schema_error error;
    ck_assert_int_eq(before == NULL ? schema_parse(line.argv, line.argc, 0, &schema, &error)
                                    : schema_alter(before, line.argv, line.argc, &schema, &error),
                     TORC_EINVAL);
    ck_assert_msg(strncmp(error.text, "ERR ", 4) == 0 && strstr(error.text, expected) != NULL,
                  "'%s' lacks '%s'", error.text, expected);
    command_line_destroy(line);
}

static const char *const mistakes[][2] = {
    {"", "expected SCHEMA but the command ends, at argument 2"},
    {"SCHEMA", "expected a field but the command ends, at argument 3"},
    {"a TEXT", "expected an option or SCHEMA but got 'a', at argument 2"},
    {"ON LIST SCHEMA a TAG", "expected HASH or JSON but got 'LIST', at argument 3"},
    {"PREFIX x SCHEMA a TAG", "an integer from 0 to 128 after PREFIX but got 'x', at argument 3"},
    {"PREFIX 3 a", "expected a value of PREFIX but the command ends, at argument 5"},
    {"PREFIX 0 PREFIX 1 a SCHEMA a TAG", "PREFIX is given twice, at argument 4"},
    {"STOPWORDS 1025", "from 0 to 1024 after STOPWORDS"},
    {"SCORE 1.5 SCHEMA a TAG", "a number from 0 to 1 after SCORE but got '1.5'"},
    {"LANGUAGE chinese SCHEMA a TAG", "LANGUAGE 'chinese' is not supported, at argument 3"},
    {"filter @a==1 SCHEMA a TAG", "FILTER is not supported, at argument 2"},
    {"SKIPINITIALSCAN SKIPINITIALSCAN SCHEMA a TAG", "but got 'SKIPINITIALSCAN', at argument 3"},
    {"TEMPORARY 5 SCHEMA a TAG", "TEMPORARY is not supported"},
    {"SCORE_FIELD s SCHEMA a TAG", "SCORE_FIELD is not supported"},
    {"NOFREQS SCHEMA a TAG", "NOFREQS is not supported"},
    {"SCHEMA a TEXT PHONETIC dm:en", "PHONETIC is not supported, at argument 5"},
    {"SCHEMA a GEOSHAPE FLAT", "GEOSHAPE is not supported, at argument 4"},
    {"SCHEMA '' TAG", "expected a field but got '', at argument 3"},
    {"SCHEMA a STRING", "expected the type of field 'a' but got 'STRING', at argument 4"},
    {"SCHEMA a AS", "expected a name after AS but the command ends"},
    {"SCHEMA a TAG b AS a TEXT", "Duplicate field in schema - a, at argument 7"},
    {"SCHEMA a TAG NOSTEM", "the type of field 'NOSTEM' but the command ends"},
    {"SCHEMA a TAG SEPARATOR ab", "one ASCII character after SEPARATOR but got 'ab'"},
    {"SCHEMA a TEXT WEIGHT -1", "from 0 to 1000000 after WEIGHT but got '-1'"},
    {"SCHEMA a TEXT WEIGHT inf", "after WEIGHT but got 'inf'"},
    {"ON JSON SCHEMA $.a TAG $.b[ TAG", "invalid JSON path '$.b['"},
    {"SCHEMA v VECTOR SVS-VAMANA 6 " VECTOR, "SVS-VAMANA is not supported, at argument 5"},
    {"SCHEMA v VECTOR FLAT 5 " VECTOR, "an even number of arguments but got '5'"},
    {"SCHEMA v VECTOR FLAT 4 " VECTOR, "the 4 arguments of the vector lack DISTANCE_METRIC"},
    {"SCHEMA v VECTOR FLAT 2 DIM 3", "lack TYPE"},
    {"SCHEMA v VECTOR FLAT 2 TYPE FLOAT32", "lack DIM"},
    {"SCHEMA v VECTOR FLAT 8 " VECTOR, "an attribute of FLAT but the command ends"},
    {"SCHEMA v VECTOR FLAT 8 " VECTOR " M 16", "an attribute of FLAT but got 'M'"},
    {"SCHEMA v VECTOR HNSW 8 " VECTOR " M 1", "from 2 to 256 after M"},
    {"SCHEMA v VECTOR FLAT 6 TYPE uint8", "UINT8 is not supported, at argument 8"},
    {"SCHEMA v VECTOR FLAT 6 DIM 0", "from 1 to 32768 after DIM"},
    {"SCHEMA v VECTOR FLAT 6 DIM 32769", "from 1 to 32768 after DIM"},
};

START_TEST(a_mistake_is_named_with_its_place)
{
    assert_refused(NULL, mistakes[_i][0], mistakes[_i][1]);
}
END_TEST

/* The definition is valid, and is refused once `more` is appended. */
static void assert_at_limit(struct buf *definition, const char *more, const char *error)
{
    schema_release(schema_of(text_of(definition)));
    buf_append_text(definition, more);
    assert_refused(NULL, text_of(definition), error);
    buf_deinit(definition);
}

START_TEST(the_limits_are_exact)
{
    struct buf text = {0};
    buf_append_text(&text, "SCHEMA");
    append_numbered(&text, " f", " TAG", SCHEMA_FIELDS_MAX);
    assert_at_limit(&text, " last TAG", "at most 1024 fields");

    buf_append_text(&text, "SCHEMA");
    append_numbered(&text, " f", " TEXT", SCHEMA_TEXT_FIELDS_MAX);
    assert_at_limit(&text, " last TEXT", "at most 64 TEXT fields");

    buf_append_format(&text, "SCHEMA %0*d TAG", SCHEMA_ARGUMENT_SIZE_MAX, 0);
    schema_release(schema_of(text_of(&text)));
    buf_append_format(&text, " %0*d TAG", SCHEMA_ARGUMENT_SIZE_MAX + 1, 0);
    assert_refused(NULL, text_of(&text), "a field has at most 1024 bytes, at argument 5");
    buf_deinit(&text);
}
END_TEST

START_TEST(a_huge_definition_is_refused)
{
    struct buf text = {0};
    buf_append_text(&text, "SCHEMA");
    for (int i = 0; i < 300; i++) {
        buf_append_format(&text, " %01000d TAG", i);
    }
    assert_refused(NULL, text_of(&text), "a definition has at most 262144 bytes");
    buf_deinit(&text);
    append_repeated(&text, "NOHL ", 40000);
    assert_refused(NULL, text_of(&text), "fewer than 32768 arguments");
    buf_deinit(&text);
}
END_TEST

START_TEST(altering_adds_fields_to_a_new_schema)
{
    struct schema *before = schema_of("PREFIX 1 p STOPWORDS 0 SCHEMA a TEXT");
    const struct command_line line =
        command_line_create("FT.ALTER i", "SCHEMA ADD SORTABLE TAG b TEXT");
    struct schema *after = NULL;
    struct schema_error error;
    ck_assert_int_eq(schema_alter(before, line.argv, line.argc, &after, &error), 0);
    command_line_destroy(line);
    assert_refused(before, "SCHEMA ADD a TAG", "Duplicate field in schema - a, at argument 4");
    assert_refused(before, "SCHEMA DROP a", "expected ADD but got 'DROP', at argument 3");
    assert_refused(before, "SCHEMA ADD", "expected a field");
    ck_assert_uint_eq(before->field_count, 1);
    schema_release(before);

    /* The new field's name has not become an option of the old field. */
    ck_assert(!after->fields[0].is_sortable);
    ck_assert_uint_eq(schema_find_field(after, bytes_of("SORTABLE"))->number, 1);
    ck_assert_uint_eq(schema_find_field(after, bytes_of("b"))->text_number, 1);
    ck_assert_ptr_null(schema_find_field(after, bytes_of("B")));
    ck_assert(!schema_is_stop_word(after, bytes_of("the")));
    ck_assert(schema_covers(after, bytes_of("p")));
    ck_assert(!schema_covers(after, bytes_of("")));
    schema_release(schema_retain(after));
    schema_release(after);
}
END_TEST

START_TEST(by_default_all_keys_and_the_stop_words_of_redis)
{
    struct schema *schema = schema_of("PREFIX 0 SCHEMA a TEXT");
    ck_assert(schema_covers(schema, bytes_of("")));
    ck_assert_uint_eq(schema->stop_word_count, 33);
    for (size_t i = 0; i < schema->stop_word_count; i++) {
        ck_assert(schema_is_stop_word(schema, schema->stop_words[i]));
    }
    ck_assert(!schema_is_stop_word(schema, bytes_of("th")));
    ck_assert(!schema_is_stop_word(schema, bytes_of("")));
    schema_release(schema);
}
END_TEST

/* Clusters store these bytes. Every later release must read them. */
START_TEST(the_encoded_form_is_frozen)
{
    char frozen[] = "\1\5\0"
                    "\2\0\0\0\1\0i\6\0SCHEMA"
                    "\2\0\0\0\1\0t\3\0TAG";
    const struct bytes encoded = {frozen, sizeof(frozen) - 1};
    const struct command_line line = command_line_create("FT.CREATE i", "SCHEMA t TAG");
    struct schema *schema = NULL;
    struct schema_error error;
    ck_assert_int_eq(schema_parse(line.argv, line.argc, 5, &schema, &error), 0);
    ck_assert(bytes_equal(schema->encoded, encoded));
    ck_assert_uint_eq(schema->database, 5);
    schema_release(schema);
    command_line_destroy(line);

    for (size_t size = 0; size < encoded.size; size++) {
        ck_assert_int_eq(schema_decode((struct bytes){frozen, size}, &schema), TORC_ECORRUPT);
    }
    ck_assert_int_eq(schema_decode((struct bytes){frozen, sizeof(frozen)}, &schema), TORC_ECORRUPT);
    frozen[0] = 2;
    ck_assert_int_eq(schema_decode(encoded, &schema), TORC_EVERSION);
}
END_TEST

START_TEST(skipinitialscan_is_accepted_and_not_encoded)
{
    struct schema *plain = schema_of("PREFIX 1 SKIPINITIALSCAN SCHEMA a TEXT b TAG");
    struct schema *before = schema_of("skipinitialscan PREFIX 1 SKIPINITIALSCAN SCHEMA a TEXT");
    const struct command_line line =
        command_line_create("FT.ALTER i", "SKIPINITIALSCAN SCHEMA ADD b TAG");
    struct schema *after = NULL;
    struct schema_error error;
    ck_assert_int_eq(schema_alter(before, line.argv, line.argc, &after, &error), 0);
    ck_assert(bytes_equal(after->encoded, plain->encoded));
    ck_assert(schema_is_altered_by(after, line.argv, line.argc));
    command_line_destroy(line);
    schema_release(after);
    schema_release(before);
    schema_release(plain);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("schema");
    TCase *tests = tcase_create("schema");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, a_hash_index_is_described_in_resp2);
    tcase_add_test(tests, a_json_index_is_described_in_resp3);
    tcase_add_loop_test(tests, a_mistake_is_named_with_its_place, 0, COUNT(mistakes));
    tcase_add_test(tests, the_limits_are_exact);
    tcase_add_test(tests, a_huge_definition_is_refused);
    tcase_add_test(tests, altering_adds_fields_to_a_new_schema);
    tcase_add_test(tests, by_default_all_keys_and_the_stop_words_of_redis);
    tcase_add_test(tests, the_encoded_form_is_frozen);
    tcase_add_test(tests, skipinitialscan_is_accepted_and_not_encoded);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
