/* Parses whole FT.SEARCH commands, and compares a description of the result, or the error. */
#include "node/index/query/search_options.h"

#include "base/error.h"
#include "base/text.h"
#include "node/index/schema/schema.h"

#include <check.h>
#include <stdio.h>

#define ARGUMENTS_MAX 96
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Eight printable bytes are two finite floats. */
#define D2 "DIALECT 2 PARAMS 14 v AAAABBBB k 3 n 5 w Dogs stop the empty  evil a|b}(@t:*"

static struct schema *schema;
static struct analyzer *analyzer;
static struct search_options options;
static struct buf out;

/* At each space, so two spaces give an empty argument. */
static size_t split(const char *line, struct bytes *argv, size_t argc)
{
    for (struct bytes rest = bytes_of(line); rest.size > 0; argc++) {
        ck_assert_uint_lt(argc, ARGUMENTS_MAX);
        argv[argc] = text_take_until(&rest, ' ');
    }
    return argc;
}

static void set_up(void)
{
    struct bytes argv[ARGUMENTS_MAX];
    const size_t argc =
        split("FT.CREATE i SCHEMA t TEXT u TEXT INDEXEMPTY hidden TEXT SORTABLE NOINDEX g TAG "
              "c TAG CASESENSITIVE INDEXEMPTY INDEXMISSING n NUMERIC a.b NUMERIC p GEO "
              "off NUMERIC SORTABLE NOINDEX v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
              argv, 0);
    struct schema_error error;
    ck_assert_int_eq(schema_parse(argv, argc, 0, &schema, &error), 0);
    analyzer = analyzer_create();
}

static void tear_down(void)
{
    search_options_deinit(&options);
    analyzer_destroy(analyzer);
    schema_release(schema);
    buf_deinit(&out);
}

static void put(struct bytes text)
{
    buf_append(&out, text.data, text.size);
}

static void describe_pattern(const struct pattern *pattern)
{
    static const char *const kinds[] = {"", "prefix:", "suffix:", "infix:", "wild:", "fuzzy"};
    buf_append_text(&out, kinds[pattern->kind]);
    if (pattern->kind == PATTERN_FUZZY) {
        buf_append_format(&out, "%u:", pattern->edits);
    }
    put(pattern->text);
}

/* Names the fields unless they are all TEXT fields, and the stem unless it is the word. A word that
 * is not stemmed ends in a full stop. */
static void describe_word(const struct query_word *word)
{
    for (uint32_t i = 0; i < schema->field_count; i++) {
        ck_assert(i < 2 || !word->in_field[i]);
    }
    buf_append_text(&out, word->in_field[0] ? (word->in_field[1] ? "" : "t:")
                                            : (word->in_field[1] ? "u:" : "nowhere:"));
    describe_pattern(&word->pattern);
    if (word->stem.size == 0) {
        buf_append_text(&out, word->pattern.kind == PATTERN_EXACT ? "." : "");
    } else if (!bytes_equal(word->stem, word->pattern.text)) {
        buf_append_text(&out, "+");
        put(word->stem);
    }
}

static void describe_vector(const struct query_vector *vector)
{
    ck_assert(bytes_equal(vector->vector, BYTES_LITERAL("AAAABBBB")));
    ck_assert_uint_eq((uintptr_t)vector->vector.data % sizeof(double), 0);
    buf_append_format(&out, "<k=%u r=%g ef=%u ", vector->k, vector->radius, vector->ef);
    put(vector->distance == QUERY_NO_DISTANCE ? BYTES_LITERAL("-")
                                              : options.query.distance_names[vector->distance]);
    buf_append_text(&out, ">");
}

static void describe_field_term(const struct query_node *node)
{
    put(schema->fields[node->field].name);
    if (node->kind == QUERY_TAG) {
        buf_append_text(&out, "{");
        describe_pattern(&node->tag);
        buf_append_text(&out, "}");
    } else if (node->kind == QUERY_NUMERIC) {
        buf_append_format(&out, "%c%g %g%c", node->range.excludes_min ? '(' : '[', node->range.min,
                          node->range.max, node->range.excludes_max ? ')' : ']');
    } else if (node->kind == QUERY_RADIUS) {
        buf_append_format(&out, "[%g %g %gm]", node->radius.longitude, node->radius.latitude,
                          node->radius.radius_m);
    } else if (node->kind == QUERY_VECTOR_RANGE) {
        describe_vector(&node->vector);
    } else {
        buf_append_text(&out, "?");
    }
}

static void describe(const struct query_node *node)
{
    switch (node->kind) {
    case QUERY_ALL: buf_append_text(&out, "ALL"); break;
    case QUERY_NONE: buf_append_text(&out, "NONE"); break;
    case QUERY_AND: buf_append_text(&out, "AND"); break;
    case QUERY_OR: buf_append_text(&out, "OR"); break;
    case QUERY_NOT: buf_append_text(&out, "NOT"); break;
    case QUERY_OPTIONAL: buf_append_text(&out, "MAY"); break;
    case QUERY_WORD: describe_word(&node->word); break;
    case QUERY_KEYS: buf_append_format(&out, "KEYS%u", node->keys.count); break;
    case QUERY_PHRASE:
        buf_append_format(&out, "%s%d", node->phrase.in_order ? "ORDER" : "NEAR",
                          (int32_t)node->phrase.slop);
        break;
    default: describe_field_term(node);
    }
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        buf_append_text(&out, child == node->children ? "(" : " ");
        describe(child);
        buf_append_text(&out, child->next == NULL ? ")" : "");
    }
    if (node->weight != 1) {
        buf_append_format(&out, "^%g", node->weight);
    }
}

static const char *parse(const char *text, const char *rest)
{
    static struct bytes argv[ARGUMENTS_MAX];
    argv[2] = bytes_of(text);
    const size_t argc = split(rest, argv, 3);
    buf_reset(&out, SIZE_MAX);
    search_options_deinit(&options);
    const int status = search_options_parse(&options, schema, analyzer, argv, argc, NULL, &out);
    ck_assert_int_eq(status, buf_size(&out) > 0 ? TORC_EINVAL : 0);
    if (status == 0) {
        describe(options.query.root);
    }
    if (options.query.has_knn) {
        describe_vector(&options.query.knn);
    }
    buf_append(&out, "", 1);
    return buf_head(&out);
}

struct example {
    const char *text, *options, *expected;
};

static const struct example trees[] = {
    /* words */
    {"*", "", "ALL"},
    {"", "", "NONE"},
    {"Running STRAßE", D2, "AND(running+run straße)"},
    {"“x”—y\u00a0\"z、z\"😀", D2, "AND(x y ORDER0(z. z.) 😀)"},
    {"@t:-47 x-19 -4x -\\5 -(6) -7*", D2,
     "AND(OR(t:47 t:-47) x 19 NOT(4x) NOT(5) NOT(6) OR(prefix:7 prefix:-7))"},
    {"— | x | … | (“) @t:—", D2, "x"},
    {"@t:x -47", "", "AND(t:x OR(t:47 t:-47))"},
    {"@c:{\"lab\\42\"|'a\\-\\\\b'}", D2, "OR(c{lab\\42} c{a-\\b})"},
    {"x | (y) $w", "PARAMS 2 w z", "OR(x AND(y z))"},
    {"x | (y) z", "PARAMS 2 w z", "AND(OR(x y) z)"},
    {"dogs", "VERBATIM", "dogs."},
    {"Kindern", "LANGUAGE german", "kindern+kind"},
    {"x, y. z!", D2, "AND(x y z)"},
    {"x\\-z x-y", D2, "AND(x-z x NOT(y))"},
    {"don't", D2, "AND(don t)"},
    {"Do* *gs *og* %dog% %%%dog%%%", D2, "AND(prefix:do suffix:gs infix:og fuzzy1:dog fuzzy3:dog)"},
    {"w'D?g\\**' \"w'x*'\"", D2, "AND(wild:d?g\\** wild:x*)"},
    {"\"Dogs of war\" 'x y'", D2, "AND(ORDER0(dogs. war.) ORDER0(x. y.))"},
    {"@u:\"\" @u:$empty", D2, "AND(u:. u:.)"},
    {"@t|u:x @u:(y|z)", D2, "AND(x OR(u:y u:z))"},
    {"x @t:y", "INFIELDS 1 u " D2, "AND(u:x nowhere:y)"},
    /* stop words */
    {"the -a ~(of|an)", D2, "NONE"},
    {"x AND @g:{the}", D2, "AND(x g{the})"},
    {"the x", "NOSTOPWORDS", "AND(the x)"},
    /* precedence, as in Redis's page on dialects */
    {"@t:x y", "", "AND(t:x t:y)"},
    {"@t:x y", D2, "AND(t:x y)"},
    {"-x y", "", "NOT(AND(x y))"},
    {"-x y", D2, "AND(NOT(x) y)"},
    {"x y | \"z\" q", "", "AND(OR(AND(x y) z.) q)"},
    {"x y | \"z\" q", D2, "OR(AND(x y) AND(z. q))"},
    {"-@g:{x} ~@g:{y}", "", "AND(NOT(g{x}) MAY(g{y}))"},
    {"@t:(@n:[0 10])", "DIALECT 1", "n[0 10]"},
    /* tags */
    {"@g:{ New York | Los\\ Angeles\\  }", "", "OR(g{new york} g{los angeles })"},
    {"@c:{AB|1e-4f|\\$\\{\\|\\*\\\\}", D2, "OR(c{AB} c{1e-4f} c{${|*\\})"},
    {"@g:{x y*|*y|*z*|w'x?'}", D2, "OR(g{prefix:x y} g{suffix:y} g{infix:z} g{wild:x?})"},
    {"@g:{\"x|y's\"} @c:{\"\"|$empty}", D2, "AND(g{x|y's} OR(c{} c{}))"},
    {"-ismissing(@c)", D2, "NOT(c?)"},
    /* numbers and points */
    {"@n:[(1 +inf] @n:[-inf, (2.5e1] @n:[-3]", D2, "AND(n(1 inf] n[-inf 25) n[-3 -3])"},
    {"@n:[(-$n ($n] @n:[( 1 ( 2]", D2, "AND(n(-5 5) n(1 2))"},
    {"@n==1 @n>2 @n >= 3 (@n<4|@n<=$n)", D2,
     "AND(n[1 1] n(2 inf] n[3 inf] OR(n[-inf 4) n[-inf 5]))"},
    {"@n!=1", D2, "OR(n[-inf 1) n(1 inf])"},
    {"@p:[-81.5 41 $n KM]", D2, "p[-81.5 41 5000m]"},
    {"x", "FILTER n (1 inf GEOFILTER p 1 2 3 m", "AND(x n(1 inf] p[1 2 3m])"},
    {"*", "INKEYS 3 b a b", "KEYS2"},
    /* fields that match nothing */
    {"(@g:{x}) (@other:[1 1])", "", "NONE"},
    {"@g:{x} | @other:{y} | @other:[1 2 3 m] | @n:{1}", "", "g{x}"},
    {"-@other:{y} @other:x", "", "nowhere:x"},
    {"@hidden:x | @off:[1 2]", D2, "nowhere:x"},
    /* parameters are values */
    {"$w $w* %$w%", D2, "AND(dogs+dog prefix:dogs fuzzy1:dogs)"},
    {"@g:{$evil} $evil", "VERBATIM " D2, "AND(g{a|b}(@t:*} a|b}(@t:*.)"},
    {"@g:{x} @t:$stop", D2, "AND(g{x} t:the)"},
    /* attributes */
    {"@t:(x|y=>{$weight:3}) => { $weight: 2.0; }", D2, "OR(t:x t:y^3)^2"},
    {"(x y)=>{$slop: 1; $inorder: true; $phonetic: false}", D2, "ORDER1(x y)"},
    {"x @g:{y} z -q", "SLOP 2 " D2, "AND(NEAR2(x z) g{y} NOT(q))"},
    {"x y", "INORDER", "ORDER-1(x y)"},
    {"(x y)=>{$inorder:false} | \"x y\"", "INORDER " D2, "OR(AND(x y) ORDER0(x. y.))"},
    /* LangGraph, LangChain, redis-om and RedisVL */
    {"(*) (@g:{k\\.1})", "", "g{k.1}"},
    {"(*)=>[KNN 10 @v $v]", D2, "ALL<k=10 r=0 ef=0 __v_score>"},
    {"@a.b:[1 +inf] @g:({x}|{y}) => [KNN $k @v $v AS d]", D2,
     "AND(a.b[1 inf] OR(g{x} g{y}))<k=3 r=0 ef=0 d>"},
    {"( (@t:'some dogs') | (-@t:'do*') )", "", "OR(AND(t:some t:dogs+dog) NOT(t:prefix:do))"},
    {"*=>[KNN 3 @v $v HYBRID_POLICY BATCHES BATCH_SIZE 5 EF_RUNTIME $n AS d]", D2,
     "ALL<k=3 r=0 ef=5 d>"},
    {"@n>1=>[knn 0 @v $v]=>{$EF_RUNTIME: 7; $YIELD_DISTANCE_AS: d}", D2,
     "n(1 inf]<k=0 r=0 ef=7 d>"},
    {"(@v:[VECTOR_RANGE $n $v]=>{$YIELD_DISTANCE_AS: d; $EPSILON: 0.01} @g:{x})", D2,
     "AND(v<k=0 r=5 ef=0 d> g{x})"},
};

START_TEST(queries_become_trees)
{
    ck_assert_str_eq(parse(trees[_i].text, trees[_i].options), trees[_i].expected);
}
END_TEST

static const struct example errors[] = {
    {"x (y", D2, "Syntax error at offset 4 near the end: expected `)`"},
    {"x y)", D2, "Syntax error at offset 3 near )"},
    {"x | | y", D2, "Syntax error at offset 4 near |"},
    {"()", D2, "Syntax error at offset 1 near )"},
    {"x \"yz", D2, "Syntax error at offset 2 near \\\"yz: the quotation does not end"},
    {"%%x%", D2, "Syntax error at offset 0 near %: a fuzzy word"},
    {"@g:{}", D2, "Syntax error at offset 4 near }: expected a tag"},
    {"@g:{x*y}", D2, "Syntax error at offset 6 near y: expected `|` or `}`"},
    {"@g:{$empty*}", D2, "Syntax error at offset 4 near $empty: the pattern is empty"},
    {"{x}", D2, "Syntax error at offset 0 near {x: expected one @field"},
    {"@t:(@n:[0 1])", D2, "Syntax error at offset 4 near n: a field cannot"},
    {"@n:[1 nan]", D2, "Syntax error at offset 6 near nan: expected a number"},
    {"@n:[1 2 3]", D2, "Syntax error at offset 8 near 3: expected `]`"},
    {"@n:[$evil 2]", D2, "Syntax error at offset 4 near $evil: expected a number"},
    {"@p:[1 90 3 km]", D2, "Syntax error at offset 4 near 1: expected a longitude"},
    {"w'$w'", D2, "Syntax error at offset 0 near w: a parameter cannot"},
    {"$w", "PARAMS 2 w x DIALECT 1",
     "Syntax error at offset 0 near $w: parameters and vectors need DIALECT 2"},
    {"x $y", D2, "No such parameter at offset 2 near $y"},
    {"x @other:{y}", D2, "Unknown field at offset 2 near other"},
    {"@n:{y}", D2, "Expected a TAG field at offset 0 near n"},
    {"@g:y", D2, "Expected a TEXT field at offset 0 near g"},
    {"@t:''", D2, "Empty string at offset 3 near ': Use `INDEXEMPTY` in field creation"},
    {"@g:{$empty}", D2, "Empty string at offset 4"},
    {"ismissing(@g)", D2, "Unsupported field at offset 10 near g"},
    {"x=>{$phonetic:true}", D2, "Unsupported attribute at offset 4 near $phonetic"},
    {"x=>{$weight:-1}", D2, "Invalid value at offset 12 near -1"},
    {"x y*", "SLOP 1", "Unsupported term at offset 2 near y"},
    {"(*=>[KNN 1 @v $v])", D2, "Syntax error at offset 2 near ="},
    {"*=>[KNN 1 @v $v", D2, "Syntax error at offset 15 near the end: expected `]`"},
    {"*=>[KNN 1 @v AAAABBBB]", D2, "Syntax error at offset 13 near AAAABBBB: the vector must"},
    {"*=>[KNN 1 @v $w]", D2, "Invalid vector at offset 13 near $w: query vector blob size (4)"},
    {"*=>[KNN 1 @v $x]", "DIALECT 2 PARAMS 2 x AAAA\xff\xff\xff\xff",
     "Invalid vector at offset 13"},
    {"*=>[KNN 1 @n $v]", D2, "Expected a VECTOR field at offset 10 near n"},
    {"*=>[KNN 10001 @v $v]", D2, "Query is too large at offset 8 near 10001: the limit is 10000"},
    {"*=>[KNN 1 @v $v AS n]", D2, "Invalid name at offset 19 near n"},
    {"*=>[KNN 1 @v $v RERANK 1]", D2, "Unsupported attribute at offset 16 near RERANK"},
    {"@v:[VECTOR_RANGE -1 $v]", D2, "Invalid value at offset 17"},
    {"*", "NOCONTENT HIGHLIGHT", "ERR The option is not supported, at argument 4: `HIGHLIGHT`"},
    {"*", "a\r\nb", "ERR Unknown argument, at argument 3: `a\\r\\nb`"},
    {"*", "LIMIT 1", "ERR The option needs more arguments, at argument 3: `LIMIT`"},
    {"*", "LIMIT 1 1000000", "ERR LIMIT needs a whole number from 0 to 999999, at argument 5"},
    {"*", "DIALECT 5", "ERR DIALECT needs a whole number from 1 to 4"},
    {"*", "PARAMS 4 a 1 a 2", "ERR Duplicate parameter, at argument 7: `a`"},
    {"*", "PARAMS 1 a", "ERR Parameters must be pairs"},
    {"*", "RETURN 1 a RETURN 1 b", "ERR The option is given twice, at argument 6"},
    {"*", "RETURN 2 a AS b", "ERR Unknown argument, at argument 7"},
    {"*", "RETURN 2 a AS", "ERR The option needs more arguments, at argument 5"},
    {"*", "SORTBY x", "ERR Property not loaded nor in schema, at argument 4: `x`"},
    {"*", "FILTER n 1 x", "ERR FILTER needs two numbers, at argument 4"},
    {"*", "LANGUAGE klingon", "ERR No such language, at argument 4"},
    {"x", "SCORER TFIDF", "ERR SCORER `TFIDF` is not supported"},
};

START_TEST(errors_name_the_place)
{
    const char *error = parse(errors[_i].text, errors[_i].options);
    ck_assert_msg(bytes_begin_with(bytes_of(error), bytes_of(errors[_i].expected)), "%s", error);
}
END_TEST

static bool is_too_large(const char *before, const char *middle, const char *after, size_t count,
                         const char *rest)
{
    struct buf text = {0};
    for (size_t i = 0; i < 2 * count + 1; i++) {
        buf_append_text(&text, i < count ? before : i == count ? middle : after);
    }
    buf_append(&text, "", 1);
    const bool is_refused = strstr(parse(buf_head(&text), rest), "Query is too large") != NULL;
    ck_assert(is_refused || options.query.root != NULL);
    buf_deinit(&text);
    return is_refused;
}

START_TEST(limits_are_exact)
{
    for (size_t more = 0; more < 2; more++) {
        ck_assert(is_too_large("(", "x", ")", QUERY_DEPTH_MAX + more, D2) == more);
        ck_assert(is_too_large("-", "x", "", QUERY_DEPTH_MAX + more, D2) == more);
        ck_assert(is_too_large("x ", "", "", QUERY_TERMS_MAX + more, "") == more);
        ck_assert(is_too_large("@g:{x} ", "", "", QUERY_TERMS_MAX + more, D2) == more);
        ck_assert(is_too_large("x ", "", "", QUERY_PHRASE_WORDS_MAX + more, "SLOP 1") == more);
        ck_assert(is_too_large(" ", "", "", QUERY_TEXT_SIZE_MAX + more, D2) == more);
    }
    char rest[2048];
    snprintf(rest, sizeof rest, "DIALECT 2 PARAMS 2 x %02000d", 1);
    ck_assert(!is_too_large("$x ", "", "", 3000, rest));
    ck_assert(is_too_large("$x ", "", "", 5000, rest));
    ck_assert(is_too_large("%$x%", "", "", 1, rest));
    ck_assert(is_too_large("(x ", "", ")=>{$weight:1000}", 4, D2));
}
END_TEST

START_TEST(order_and_page)
{
    parse("x", "");
    ck_assert(options.order.kind == SEARCH_BY_SCORE && options.order.descending);
    ck_assert(options.offset == 0 && options.limit == 10 && options.query.ranks_by_text);
    parse("x", "sortby n DESC limit 5 0 SCORER TFIDF TIMEOUT 70 WITHCOUNT");
    ck_assert(options.order.kind == SEARCH_BY_FIELD && options.order.descending);
    ck_assert(options.order.index == 5 && options.offset == 5 && options.limit == 0);
    ck_assert(options.common.has_timeout && options.common.timeout_ms == 70);
    parse("-x=>[KNN 1 @v $v]", D2);
    ck_assert(options.order.kind == SEARCH_BY_DISTANCE && !options.order.descending);
    parse("~x=>[KNN 1 @v $v]", D2);
    ck_assert(options.order.kind == SEARCH_BY_SCORE);
    parse("@v:[VECTOR_RANGE 1 $v]=>{$yield_distance_as:r}=>[KNN 1 @v $v AS d]", "SORTBY d " D2);
    ck_assert(options.order.kind == SEARCH_BY_DISTANCE && options.order.index == 1);
}
END_TEST

START_TEST(returned_fields_and_keys)
{
    parse("*=>[KNN 1 @v $v AS d]", "RETURN 6 $.a AS x d x INKEYS " D2);
    ck_assert(options.return_count == 3 && !options.no_content);
    ck_assert(bytes_equal(options.returns[0].identifier, BYTES_LITERAL("$.a")));
    ck_assert(bytes_equal(options.returns[0].name, BYTES_LITERAL("x")));
    ck_assert(options.returns[0].distance == QUERY_NO_DISTANCE && options.returns[1].distance == 0);
    parse("*", "RETURN 0 INKEYS 3 c a b");
    ck_assert(options.no_content);
    ck_assert(query_keys_contain(&options.query.root->keys, BYTES_LITERAL("c")));
    ck_assert(!query_keys_contain(&options.query.root->keys, BYTES_LITERAL("bb")));
}
END_TEST

static const struct {
    enum pattern_kind kind;
    uint32_t edits;
    const char *text, *prefix, *matches, *misses;
} patterns[] = {
    {PATTERN_EXACT, 0, "ab", "ab", "ab", "a abc"},
    {PATTERN_PREFIX, 0, "ab", "ab", "ab abc", "a cab"},
    {PATTERN_SUFFIX, 0, "ab", "", "ab cab", "b abc"},
    {PATTERN_INFIX, 0, "ab", "", "ab aabc", "a acb"},
    {PATTERN_WILDCARD, 0, "a?c*d", "a", "abcd aécd abcdxd", "acd abbcd abcdx"},
    {PATTERN_WILDCARD, 0, "*\\**", "", "* a*b", "ab \\"},
    {PATTERN_FUZZY, 1, "café", "", "café cafe caf xcafé cäfé", "cfe acfé cafés!"},
    {PATTERN_FUZZY, 2, "ab", "", "x xy ba abxy", "xyz abxyz"},
};

START_TEST(patterns_match)
{
    const struct pattern pattern = {patterns[_i].kind, patterns[_i].edits,
                                    bytes_of(patterns[_i].text)};
    ck_assert(bytes_equal(pattern_prefix(&pattern), bytes_of(patterns[_i].prefix)));
    for (struct bytes rest = bytes_of(patterns[_i].matches); rest.size > 0;) {
        ck_assert(pattern_matches(&pattern, text_take_until(&rest, ' ')));
    }
    for (struct bytes rest = bytes_of(patterns[_i].misses); rest.size > 0;) {
        ck_assert(!pattern_matches(&pattern, text_take_until(&rest, ' ')));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("query");
    TCase *tcase = tcase_create("query");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, queries_become_trees, 0, COUNT(trees));
    tcase_add_loop_test(tcase, errors_name_the_place, 0, COUNT(errors));
    tcase_add_test(tcase, limits_are_exact);
    tcase_add_test(tcase, order_and_page);
    tcase_add_test(tcase, returned_fields_and_keys);
    tcase_add_loop_test(tcase, patterns_match, 0, COUNT(patterns));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
