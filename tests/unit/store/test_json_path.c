#include "node/store/types/json/json_path.h"

#include "base/error.h"
#include "tests/unit/store/support.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Documents in these tests have ` for ", which spares the backslashes. */
static struct json_document document_of(const char *text)
{
    char *json = strdup(text);
    for (char *quote = strchr(json, '`'); quote != NULL; quote = strchr(quote, '`')) {
        *quote = '"';
    }
    struct json_document document;
    struct json_error error;
    ck_assert_msg(json_parse(bytes_of(json), &document, &error) == 0, "%.80s", json);
    free(json);
    return document;
}

static struct json_path path_of(const char *text)
{
    struct json_path path;
    struct json_error error = {0};
    ck_assert_msg(json_path_parse(bytes_of(text), &path, &error) == 0, "%.80s: %s at %zu", text,
                  error.what, error.at);
    return path;
}

struct matches {
    size_t count;
    size_t enough; /* 0: all */
    struct json_value first[32];
};

static bool collect(void *context, struct json_value match)
{
    struct matches *matches = context;
    if (matches->count < COUNT(matches->first)) {
        matches->first[matches->count] = match;
    }
    return ++matches->count != matches->enough;
}

struct example {
    const char *path, *matches;
};

static void check_examples(const char *json, const struct example *examples, size_t count)
{
    struct json_document document = document_of(json);
    for (const struct example *example = examples; example < examples + count; example++) {
        struct json_path path = path_of(example->path);
        struct json_document expected = document_of(example->matches);
        struct matches matches = {0};
        struct json_budget steps = {.steps_left = JSON_PATH_STEPS_MAX};
        require(json_path_find(&path, json_document_root(&document), &steps, collect, &matches) ==
                0);
        ck_assert_msg(matches.count == json_count(json_document_root(&expected)), "%s: %zu matches",
                      example->path, matches.count);
        struct json_value value;
        for (size_t i = 0; json_child(json_document_root(&expected), i, &value); i++) {
            ck_assert_msg(json_values_equal(matches.first[i], value), "%s: match %zu",
                          example->path, i);
        }
        json_document_deinit(&expected);
        json_path_deinit(&path);
    }
    json_document_deinit(&document);
}

struct outcome {
    int status;
    size_t count;
    uint64_t steps;
};

static struct outcome evaluate(const char *text, const struct json_document *document,
                               uint64_t budget)
{
    struct json_path path = path_of(text);
    struct matches matches = {0};
    struct json_budget left = {.steps_left = budget};
    const int status =
        json_path_find(&path, json_document_root(document), &left, collect, &matches);
    json_path_deinit(&path);
    return (struct outcome){status, matches.count, budget - left.steps_left};
}

/* Returns `before`, `count` times `part`, and `after`. The caller frees the text. */
static char *repeated(const char *before, const char *part, size_t count, const char *after)
{
    struct buf text = {0};
    buf_append_text(&text, before);
    for (size_t i = 0; i < count; i++) {
        buf_append_text(&text, part);
    }
    buf_append(&text, after, strlen(after) + 1);
    return text.data;
}

START_TEST(names_and_wildcards)
{
    static const struct example examples[] = {
        {"$.a.b", "[1]"},
        {"$['a'][\"b\"]", "[1]"},
        {"$ .a [ 'b' ]", "[1]"},
        {"$.a.*", "[1,[2,3]]"},
        {"$.a[*][*]", "[2,3]"},
        {"$.a['c','x','b','b']", "[[2,3],1,1]"},
        {"$.a.b.c", "[]"},
        {"$.a[0]", "[]"},
        {"$.a.c['0']", "[]"},
        {"$['']", "[4]"},
        {"$['it\\'s']", "[5]"},
        {"$[\"it's\"]", "[5]"},
        {"$.é𝄞", "[6]"},
        {"$['\\u00e9\\uD834\\uDD1E']", "[6]"},
        {"$['\\t\\u0000\\\\','it\\u0027s']", "[7,5]"},
        /* Beyond the RFC. */
        {"$.user-id:1/$@", "[8]"},
        {"$.7", "[9]"},
        {"$.a.['c'].[1]", "[3]"},
        /* Legacy paths. */
        {".a.b", "[1]"},
        {"a.c[-1]", "[3]"},
        {"['a'][\"b\"]", "[1]"},
        {".['a'].b", "[1]"},
        {"*.b", "[1]"},
        {"..b", "[1]"},
        {"$ref", "[10]"},
    };
    check_examples("{`a`:{`b`:1,`c`:[2,3]},``:4,`it's`:5,`é𝄞`:6,`\\t\\u0000\\\\`:7,"
                   "`user-id:1/$@`:8,`7`:9,`$ref`:10}",
                   examples, COUNT(examples));
}
END_TEST

START_TEST(indexes_and_slices)
{
    static const struct example examples[] = {
        {"$[0]", "[0]"},
        {"$[-1]", "[5]"},
        {"$[-6,-7,5,6]", "[0,5]"},
        {"$[1:3]", "[1,2]"},
        {"$[4:]", "[4,5]"},
        {"$[:-4]", "[0,1]"},
        {"$[ 1 : : 2 ]", "[1,3,5]"},
        {"$[::-1]", "[5,4,3,2,1,0]"},
        {"$[4:0:-2]", "[4,2]"},
        {"$[9:-9:-5]", "[5,0]"},
        {"$[-9:9:100]", "[0]"},
        {"$[3:1]", "[]"},
        {"$[::0]", "[]"},
        {"$[0,4:,0]", "[0,4,5,0]"},
        {"$[4:9223372036854775807]", "[4,5]"},
        {"$[1::9223372036854775807]", "[1]"},
        {"$[:-9223372036854775808:-9223372036854775808]", "[5]"},
        {"$[-9223372036854775808]", "[]"},
    };
    check_examples("[0,1,2,3,4,5]", examples, COUNT(examples));
}
END_TEST

START_TEST(a_value_comes_before_its_descendants)
{
    static const struct example examples[] = {
        {"$..a", "[{`a`:3},1,2,3]"},  {"$..a..a", "[3]"},
        {"$..[0]", "[{`a`:2}]"},      {"$.x..*", "[1,[{`a`:2}],{`a`:2},2]"},
        {"$..[?@.a > 1].a", "[3,2]"},
    };
    check_examples("{`x`:{`a`:1,`y`:[{`a`:2}]},`a`:{`a`:3}}", examples, COUNT(examples));
}
END_TEST

START_TEST(comparisons)
{
    static const struct example examples[] = {
        {"$[?@ == 1]", "[1,1.0]"},
        {"$[?(@==10e-1)]", "[1,1.0]"},
        {"$[?@ < 1]", "[-0.5]"},
        {"$[?1 < @]", "[9007199254740993,18446744073709551615]"},
        {"$[?@ == 9007199254740992]", "[]"},
        {"$[?@ >= 18446744073709551615]", "[18446744073709551615]"},
        {"$[?@ > '1']", "[`b`,`é`]"},
        {"$[?@ <= \"b\"]", "[`1`,`b`]"},
        {"$[?@ == true]", "[true]"},
        {"$[?@ >= false]", "[false]"},
        {"$[?@ == null]", "[null]"},
        {"$[?@ == $[-1]]", "[{`a`:1,`b`:[2]},{`b`:[2.0],`a`:1}]"},
        {"$[?@ > $[-1]]", "[]"},
        {"$[?@.a != 'x'].a", "[1,1]"},
    };
    check_examples("[1,1.0,-0.5,9007199254740993,18446744073709551615,`1`,`b`,`é`,true,false,null,"
                   "{`a`:1,`b`:[2]},{`b`:[2.0],`a`:1}]",
                   examples, COUNT(examples));
}
END_TEST

START_TEST(conditions)
{
    static const struct example examples[] = {
        {"$[?@.a].id", "[1,2,3]"},
        {"$[?!@.a].id", "[4]"},
        {"$[?!!@.a].id", "[1,2,3]"},
        {"$[?@.id == 1 || @.id == 2 && @.b].id", "[1]"},
        {"$[?(@.id == 4 || @.id == 2) && @.a].id", "[2]"},
        {"$[?@.id == 4 || @.id == 2 && @.a].id", "[2,4]"},
        {"$[?!(@.a == 1)].id", "[2,3,4]"},
        {"$[?@.b[?@ == $[0].a]].id", "[3]"},
        {"$[?@.id>3,0,?@.id>2].id", "[4,1,3,4]"},
        /* As in Redis, and not as in the RFC: any value may satisfy a comparison, and one must. */
        {"$[?@.b[*] > 4].id", "[3,4]"},
        {"$[?@.b.* == $[*].id].id", "[3]"},
        {"$[?@.a != 1].id", "[2,3]"},
        {"$[?@.x == @.y].id", "[]"},
    };
    check_examples(
        "[{`id`:1,`a`:1},{`id`:2,`a`:null},{`id`:3,`a`:false,`b`:[5,1]},{`id`:4,`b`:[6]}]",
        examples, COUNT(examples));
}
END_TEST

START_TEST(functions)
{
    static const struct example examples[] = {
        {"$[?length(@) == 2]", "[`é𝄞`,[1,[2]],{`a`:1,`b`:2}]"},
        {"$[?length(@) < 2]", "[[7]]"},
        {"$[?count(@..*) == 3]", "[[1,[2]]]"},
        {"$[?count(@.*) == 0]", "[`é𝄞`,22]"},
        {"$[?value(@.*) > 0]", "[[7]]"},
        {"$[?length(value(@[1])) == length('x')]", "[[1,[2]]]"},
    };
    check_examples("[`é𝄞`,[1,[2]],{`a`:1,`b`:2},22,[7]]", examples, COUNT(examples));
}
END_TEST

START_TEST(regular_expressions)
{
    static const struct example examples[] = {
        {"$[?@ =~ 'b']", "[`ab`,`abc`,`ab\\n`,`a\\rb`,`b.`]"},
        {"$[?search(@, 'b$')]", "[`ab`,`a\\rb`]"},
        {"$[?match(@, 'a|ab')]", "[`ab`]"},
        {"$[?match(@, 'a.b')]", "[]"},
        {"$[?match(@, 'c') || search(@, 'c')]", "[`abc`]"},
        {"$[?@ =~ '(?i)^é']", "[`É 12`]"},
        {"$[?match(@, '\\\\p{Lu}.*')]", "[`É 12`]"},
        {"$[?@ =~ '\\b\\d{2}$']", "[`É 12`]"},
        {"$[?@ =~ \"^\\\\w \\\\d\"]", "[`É 12`]"},
        {"$[?@ =~ '\\.']", "[`b.`]"},
        {"$[?@ =~ '(?P<x>a)(?<y>b)(?i:C)(?:)']", "[`abc`]"},
        {"$[?@ =~ $[-2]]", "[`abc`,`b.`]"},
        {"$[?@ =~ $[-1]]", "[]"},
        {"$[?match(@, '')]", "[``]"},
        /* Invalid patterns. */
        {"$[?@ =~ '(']", "[]"},
        {"$[?@ =~ '(?<x>a)\\k<x>?']", "[]"},
        {"$[?@ =~ 'a(?=b)']", "[]"},
        {"$[?@ =~ '(?<!x)a']", "[]"},
        {"$[?@ =~ 'a(?R)?']", "[]"},
        {"$[?@ =~ 'a(*ACCEPT)']", "[]"},
        {"$[?@ =~ '\\X']", "[]"},
        {"$[?@ =~ '\\C']", "[]"},
    };
    check_examples("[`ab`,`abc`,`ab\\n`,`a\\rb`,`É 12`,``,`b.`,12]", examples, COUNT(examples));
}
END_TEST

START_TEST(more_patterns_than_the_cache_holds)
{
    struct buf json = {0};
    for (int i = 0; i < 100; i++) {
        buf_append_format(&json, "%c[`%d`,`^%d$`]", i == 0 ? '[' : ',', i % 20, i % 40);
    }
    buf_append(&json, "]", 2);
    struct json_document document = document_of(json.data);
    ck_assert_uint_eq(evaluate("$[?@[0] =~ @[1]]", &document, JSON_PATH_STEPS_MAX).count, 60);
    json_document_deinit(&document);
    buf_deinit(&json);
}
END_TEST

START_TEST(a_bad_path_is_refused_with_the_position)
{
    static const struct {
        const char *path;
        size_t at;
    } cases[] = {
        {"", 0},
        {" $", 0},
        {"$ ", 1},
        {"$*", 1},
        {"$.", 2},
        {"$..", 3},
        {"$...a", 3},
        {"a.", 2},
        {"$.a b", 3},
        {"$.a\xff", 3},
        {"$.a.length()", 10},
        {"$[]", 2},
        {"$[a]", 2},
        {"$[1", 3},
        {"$[1,]", 4},
        {"$[01]", 2},
        {"$[-]", 2},
        {"$[1:2:3:4]", 7},
        {"$[9223372036854775808]", 2},
        {"$['a", 4},
        {"$['a\\", 5},
        {"$['a\\q']", 4},
        {"$['\\\"']", 3},
        {"$['\\ud800']", 3},
        {"$['\\udc00\\udc00']", 3},
        {"$['\n']", 3},
        {"$['\xed\xa0\x80']", 3},
        {"$['\xc0\x80']", 3},
        {"$[?]", 3},
        {"$[?(@.a]", 7},
        {"$[?@.a = 1]", 7},
        {"$[?@.a == 1.]", 10},
        {"$[?@.a == 1e999]", 10},
        {"$[?@.a == b]", 10},
        {"$[?@.a && ]", 10},
        {"$[?true]", 7},
        {"$[?!@.a == 1]", 8},
        {"$[?length(@)]", 12},
        {"$[?length(@.*) > 1]", 3},
        {"$[?count(1) > 1]", 3},
        {"$[?match(@)]", 3},
        {"$[?match(@,'a') == true]", 19},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct json_path path;
        struct json_error error = {0};
        ck_assert_msg(json_path_parse(bytes_of(cases[i].path), &path, &error) == TORC_EINVAL, "%s",
                      cases[i].path);
        ck_assert_msg(error.at == cases[i].at, "%s: %s at %zu", cases[i].path, error.what,
                      error.at);
    }
}
END_TEST

START_TEST(size_and_nesting_are_limited)
{
    static const char *const openers[] = {"(", "@[?", "length("};
    struct json_path path;
    struct json_error error;
    for (size_t i = 0; i < COUNT(openers); i++) {
        char *text = repeated("$[?", openers[i], 5000, "");
        require(json_path_parse(bytes_of(text), &path, &error) == TORC_EINVAL);
        ck_assert_str_eq(error.what, "nested too deeply");
        free(text);
    }
    char *longest = repeated("$[0", ",0", (JSON_PATH_SIZE_MAX - 5) / 2, " ]");
    struct json_document document = document_of("[1]");
    ck_assert_uint_eq(strlen(longest), JSON_PATH_SIZE_MAX);
    ck_assert_uint_eq(evaluate(longest, &document, JSON_PATH_STEPS_MAX).count, 32766);
    char *too_long = repeated(longest, "", 0, "*");
    require(json_path_parse(bytes_of(too_long), &path, &error) == TORC_EINVAL);
    ck_assert_str_eq(error.what, "path too long");
    json_document_deinit(&document);
    free(too_long);
    free(longest);
}
END_TEST

START_TEST(what_a_command_asks_about_a_path)
{
    static const struct {
        const char *path;
        bool is_legacy, is_root, is_singular;
        const char *last_name;
        size_t parents;
    } cases[] = {
        {"$", false, true, true, NULL, 0},
        {".", true, true, true, NULL, 0},
        {"new", true, false, true, "new", 1},
        {"$.a[-1]['\\n']", false, false, true, "\n", 1},
        {"$.a[*].b", false, false, false, "b", 2},
        {"$.x.b", false, false, true, "b", 0},
        {"$.a[5]", false, false, true, NULL, 1},
        {"..b", true, false, false, NULL, 1},
        {"$['a','b']", false, false, false, NULL, 1},
        {"$.a[0:1]", false, false, false, NULL, 1},
    };
    struct json_document document = document_of("{`a`:[{},{}]}");
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct json_path path = path_of(cases[i].path);
        require(path.is_legacy == cases[i].is_legacy);
        require(json_path_is_root(&path) == cases[i].is_root);
        require(path.is_singular == cases[i].is_singular);
        struct bytes name;
        require(json_path_last_name(&path, &name) == (cases[i].last_name != NULL));
        require(cases[i].last_name == NULL || bytes_equal(name, bytes_of(cases[i].last_name)));
        struct matches parents = {0};
        struct json_budget steps = {.steps_left = 100};
        require(cases[i].is_root || json_path_find_parents(&path, json_document_root(&document),
                                                           &steps, collect, &parents) == 0);
        require(parents.count == cases[i].parents);
        json_path_deinit(&path);
    }
    json_document_deinit(&document);
}
END_TEST

START_TEST(a_common_path_allocates_nothing)
{
    const struct json_path path = path_of("$.a.b[3]['c d'].e.f[-1].g");
    ck_assert_ptr_null(path.allocated_terms);
    ck_assert_ptr_null(path.unescaped);
}
END_TEST

START_TEST(the_work_in_a_large_array_follows_the_path)
{
    char *json = repeated("[", "{`a`:1},", 99999, "{`a`:2}]");
    struct json_document document = document_of(json);
    ck_assert_uint_lt(evaluate("$[-1].a", &document, JSON_PATH_STEPS_MAX).steps, 200);
    ck_assert_uint_lt(evaluate("$[70000:70010]", &document, JSON_PATH_STEPS_MAX).steps, 300);
    ck_assert_uint_eq(evaluate("$[::-1000]", &document, JSON_PATH_STEPS_MAX).count, 100);

    const struct outcome all = evaluate("$[?@.a == 2]", &document, JSON_PATH_STEPS_MAX);
    require(all.status == 0 && all.count == 1 && all.steps >= 100000);
    ck_assert_int_eq(evaluate("$[?@.a == 2]", &document, all.steps).status, 0);
    ck_assert_int_eq(evaluate("$[?@.a == 2]", &document, all.steps - 1).status, TORC_ETOOBIG);

    struct json_path path = path_of("$..a");
    struct matches matches = {.enough = 3};
    struct json_budget steps = {.steps_left = 100};
    require(json_path_find(&path, json_document_root(&document), &steps, collect, &matches) == 0);
    ck_assert_uint_eq(matches.count, 3);
    json_document_deinit(&document);
    free(json);
}
END_TEST

/* Without the budget, each of these would run for much longer than the test may. */
START_TEST(explosive_paths_end_with_the_budget)
{
    char *closers = repeated("", "]", JSON_DEPTH_MAX, "");
    char *deep = repeated("", "[", JSON_DEPTH_MAX, closers);
    char *short_text = repeated("[`", "a", 60, "!`]");
    char *long_text = repeated("[`", "a", 1000000, "!b`]");
    char *unions = repeated("$", "[0,0]", 100, ".x");
    const struct {
        const char *json, *path;
    } cases[] = {
        {deep, unions},
        {deep, "$..*..*..*..*..*..*..*..*..x"},
        {deep, "$..[?$..[?$..[?$..[?$..[?$..[?!$..[?$..x] && @.x]]]]]]"},
        {short_text, "$[?@ =~ '^(a+)+$']"},
        {long_text, "$[?@ =~ 'a*b$b']"},
        {long_text, "$[?@ =~ 'a{65000}b']"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct json_document document = document_of(cases[i].json);
        const struct outcome outcome = evaluate(cases[i].path, &document, 1000000);
        ck_assert_msg(outcome.status == TORC_ETOOBIG && outcome.count == 0, "%s", cases[i].path);
        json_document_deinit(&document);
    }
    /* Here the limit is the memory for backtracking. */
    struct json_document document = document_of(long_text);
    const struct outcome outcome = evaluate("$[?@ =~ '^(a|b)*$']", &document, JSON_PATH_STEPS_MAX);
    require(outcome.status == TORC_ETOOBIG && outcome.steps < JSON_PATH_STEPS_MAX / 10);
    json_document_deinit(&document);
    free(unions);
    free(long_text);
    free(short_text);
    free(deep);
    free(closers);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("json_path");
    TCase *tests = tcase_create("json_path");
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, names_and_wildcards);
    tcase_add_test(tests, indexes_and_slices);
    tcase_add_test(tests, a_value_comes_before_its_descendants);
    tcase_add_test(tests, comparisons);
    tcase_add_test(tests, conditions);
    tcase_add_test(tests, functions);
    tcase_add_test(tests, regular_expressions);
    tcase_add_test(tests, more_patterns_than_the_cache_holds);
    tcase_add_test(tests, a_bad_path_is_refused_with_the_position);
    tcase_add_test(tests, size_and_nesting_are_limited);
    tcase_add_test(tests, what_a_command_asks_about_a_path);
    tcase_add_test(tests, a_common_path_allocates_nothing);
    tcase_add_test(tests, the_work_in_a_large_array_follows_the_path);
    tcase_add_test(tests, explosive_paths_end_with_the_budget);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
