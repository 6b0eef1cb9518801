/* Runs whole FT.AGGREGATE commands on lists of keys, which are divided among parts. All listed keys
 * are hits: the index has its own tests. */
#include "node/index/aggregate/aggregation.h"

#include "base/prng.h"
#include "base/text.h"
#include "node/index/aggregate/clauses.h"
#include "node/index/aggregate/hit_row.h"
#include "tests/unit/failing_malloc.h"
#include "tests/unit/index/schema/fixture.h"

#define PARTS_MAX 5
#define KNN "'*=>[KNN 2 @v $p AS d]' DIALECT 2 PARAMS 2 p AAAABBBB "

/* Key i is called "k" and the digit i. */
static const struct {
    const char *fields;
    double distance;
} hashes[] = {
    {"t red n 3 s Pear x 10", 0.5},   {"t blue n 1.50 s apple x 9", 0.25},
    {"t red n 4 s Apple", 0.25},      {"n -2 x word", 0.125},
    {"t green s \xc3\x89mile", 0.75},
};

static const char *const documents[] = {
    "{\"t\":[\"a\",\"b\"],\"n\":[null,7],\"x\":10,\"y\":\"10\"}",
    "{\"t\":[\"b\"],\"n\":2.5,\"x\":9,\"y\":\"9\"}",
    "{\"n\":null}",
};

static const char *const documents_with_arrays[] = {
    "{\"t\":[\"a\",\"c\"],\"n\":[10,2],\"x\":1}",
    "{\"t\":[\"a\",\"b\"],\"n\":[9,30.5],\"x\":2}",
    "{\"t\":[\"a\",\"c\"],\"n\":[10.0,2.0],\"x\":[3,4]}",
    "{\"t\":[\"\\\"1.0,\"],\"n\":[0,1.05],\"x\":0.5}",
    "{\"t\":[],\"n\":[null]}",
};

static struct schema *schema;
static struct analyzer *analyzer;
static struct store *store;
static struct buf out;

/* What a run is given. */
static struct setting {
    int protocol;
    size_t bytes_max;
    struct meter meter;
    struct prng *prng;            /* chooses the parts; NULL: one part */
    int key_count;                /* of made-up keys; 0: the keys above */
    size_t allocations;           /* that succeed */
    const char *const *documents; /* if the schema is for JSON */
    int document_count;
} setting;

static void set_up(void)
{
    schema = schema_of("SCHEMA t TAG n NUMERIC s TEXT SORTABLE "
                       "v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2");
    analyzer = analyzer_create();
    store = store_create();
    setting = (struct setting){2,        AGGREGATE_BYTES_MAX, METER_UNLIMITED, NULL, 0,
                               SIZE_MAX, documents,           COUNT(documents)};
}

static void tear_down(void)
{
    store_destroy(store);
    analyzer_destroy(analyzer);
    schema_release(schema);
    buf_deinit(&out);
}

static int add_key(struct aggregation *aggregation, int number)
{
    char name[16];
    char fields[64];
    snprintf(name, sizeof(name), "k%d", number);
    snprintf(fields, sizeof(fields), "%s %d n %.1f x %d", number % 9 == 0 ? "u" : "t", number % 7,
             (number * 37 % 23 - 9) / 10.0, number % 4);
    const double distance = setting.key_count > 0 ? (number * 5 + 3) % 11 : hashes[number].distance;
    const struct hit hit = {.key = bytes_of(name), .score = 0.5, .distances = &distance};
    const size_t allocations = allocations_left;
    allocations_left = SIZE_MAX;
    const struct object *object =
        put_key(store_keyspace(store, 0), schema->source,
                setting.key_count > 0           ? fields
                : schema->source == OBJECT_JSON ? setting.documents[number]
                                                : hashes[number].fields);
    allocations_left = allocations;
    struct hit_row row = {0};
    int status = hit_row_read(&row, aggregation->plan, &hit, object, 1, &aggregation->allowance);
    status = status == 0 ? aggregation_add(aggregation, row.cells) : status;
    hit_row_deinit(&row);
    return status;
}

static int run_plan(const struct aggregate_plan *plan)
{
    struct aggregation nodes[PARTS_MAX + 1];
    for (size_t i = 0; i <= PARTS_MAX; i++) {
        aggregation_init(&nodes[i], plan, &setting.meter, setting.bytes_max);
    }
    const int count = setting.key_count > 0           ? setting.key_count
                      : schema->source == OBJECT_JSON ? setting.document_count
                                                      : COUNT(hashes);
    int status = 0;
    for (int i = count - 1; i >= 0 && status == 0; i--) {
        status = add_key(&nodes[setting.prng == NULL ? 0 : prng_below(setting.prng, PARTS_MAX)], i);
    }
    struct aggregation *coordinator = &nodes[PARTS_MAX];
    for (size_t i = 0; i < PARTS_MAX && status == 0; i++) {
        struct buf part = {0};
        status = aggregation_encode(&nodes[i], &part);
        status = status == 0 ? aggregation_merge(coordinator, buf_bytes(&part)) : status;
        buf_deinit(&part);
    }
    struct reply_writer writer = {.out = &out, .protocol = setting.protocol};
    status = status == 0 ? aggregation_reply(coordinator, &writer) : status;
    for (size_t i = 0; i <= PARTS_MAX; i++) {
        aggregation_deinit(&nodes[i]);
    }
    return status;
}

/* Leaves the reply or the error in `out`. */
static int run(const char *arguments)
{
    const struct command_line line = command_line_create("FT.AGGREGATE i", arguments);
    struct aggregate_plan plan;
    buf_reset(&out, 0);
    allocations_left = setting.allocations;
    int status = aggregate_plan_init(&plan, schema, analyzer, line.argv, line.argc, NULL, &out);
    status = status == 0 ? run_plan(&plan) : status;
    allocations_left = SIZE_MAX;
    aggregate_plan_deinit(&plan);
    command_line_destroy(line);
    return status;
}

/* Takes one element of a reply. An array is in brackets, and a map in braces. */
static void describe(struct bytes *rest, struct buf *text)
{
    const struct bytes line = text_take_line(rest);
    const long number = strtol(line.data + 1, NULL, 10);
    const char kind = line.data[0];
    if (kind == '*' || kind == '%') {
        buf_append_text(text, kind == '*' ? "[" : "{");
        for (long i = 0; i < (kind == '*' ? number : 2 * number); i++) {
            buf_append_text(text, i > 0 ? " " : "");
            describe(rest, text);
        }
        buf_append_text(text, kind == '*' ? "]" : "}");
    } else if (kind == '_' || (kind == '$' && number < 0)) {
        buf_append_text(text, "nil");
    } else if (kind == '$') {
        buf_append(text, text_take_line(rest).data, (size_t)number);
    } else {
        buf_append(text, line.data + 1, line.size - 2);
    }
}

static void expect_reply(const char *arguments, const char *expected)
{
    const int status = run(arguments);
    ck_assert_msg(status == 0, "%.200s: %d %s", arguments, status, text_of(&out));
    struct bytes rest = buf_bytes(&out);
    struct buf text = {0};
    describe(&rest, &text);
    ck_assert_uint_eq(rest.size, 0);
    ck_assert_msg(strcmp(text_of(&text), expected) == 0, "%.200s: %s", arguments, text_of(&text));
    buf_deinit(&text);
}

static void expect_error(const char *arguments, const char *expected)
{
    ck_assert_msg(run(arguments) == TORC_EINVAL, "%.200s", arguments);
    ck_assert_msg(strstr(text_of(&out), expected) != NULL, "%.200s: %s", arguments, text_of(&out));
}

static const char *const replies[][2] = {
    {"*", "[5 [] [] [] [] []]"},
    {"* LOAD 6 @__key n AS m @x absent LIMIT 1 2", "[5 [__key k1 m 1.50 x 9] [__key k2 m 4]]"},
    {"* LOAD * LIMIT 0 1", "[5 [t red n 3 s Pear x 10]]"},
    {"* LOAD * FILTER '@x < 10 && @n > 1' APPLY 7 AS t", "[1 [t 7 n 1.50 s apple x 9]]"},
    {"* LIMIT 0 0", "[5]"},
    {"* LIMIT 9 9223372036854775807", "[5]"},
    /* A field of the schema needs no LOAD. Null comes last, and the key breaks ties. */
    {"* SORTBY 2 @n DESC", "[5 [n 4] [n 3] [n 1.5] [n -2] []]"},
    {"* LOAD 1 __key SORTBY 2 t DESC MAX 3",
     "[5 [__key k0 t red] [__key k2 t red] [__key k4 t green]]"},
    {"* SORTBY 3 @t @n DESC MAX 4 WITHCOUNT LIMIT 2 9", "[5 [t red n 4] [t red n 3] [n -2]]"},
    {"* SORTBY 1 @s MAX 0", "[5 [s apple] [s apple] [s pear] [s émile] []]"},
    {"* LOAD 1 s SORTBY 1 @s MAX 2", "[5 [s Apple] [s Pear]]"},
    {"* LOAD 1 x SORTBY 1 @x MAX 2", "[5 [x 10] [x 9]]"},
    /* SORTBY, MAX and LIMIT are one step, which sorts and then cuts. */
    {"* LIMIT 0 2 SORTBY 1 @n", "[5 [n -2] [n 1.5]]"},
    {"* LIMIT 1 9 APPLY -@n AS m SORTBY 1 @m MAX 1", "[5 [n 3 m -3]]"},
    {"* SORTBY 1 @n FILTER @n>0 LIMIT 0 2", "[5 [n 1.5]]"},
    {"* FILTER @n>0 SORTBY 1 @n LIMIT 0 1", "[3 [n 1.5]]"},
    {"* LOAD 1 __key LIMIT 0 1 LIMIT 3 9", "[5 [__key k3] [__key k4]]"},
    {"* SORTBY 1 n MAX 2 SORTBY 2 n DESC", "[5 [n 1.5] [n -2]]"},
    {"* GROUPBY 1 t REDUCE COUNT 0 AS c LIMIT 0 1 SORTBY 2 c DESC", "[4 [t red c 2]]"},
    {"* APPLY -@n AS __key APPLY 0 AS n SORTBY 1 @n MAX 2", "[5 [n 0 __key -3] [n 0 __key -1.5]]"},
    {"* APPLY @n*2 LIMIT 4 1", "[5 [@n*2 nil]]"},
    {"* GROUPBY 1 @t REDUCE COUNT 0 REDUCE SUM 1 @n",
     "[4 [t blue __generated_aliascount 1 __generated_aliassumn 1.5] "
     "[t green __generated_aliascount 1 __generated_aliassumn 0] "
     "[t red __generated_aliascount 2 __generated_aliassumn 7] "
     "[t nil __generated_aliascount 1 __generated_aliassumn -2]]"},
    {"* LOAD 1 x GROUPBY 0 REDUCE MIN 1 n AS a REDUCE MAX 1 x AS b REDUCE AVG 1 x AS c "
     "REDUCE AVG 1 t AS d REDUCE TOLIST 1 t AS e REDUCE TOLIST 1 n AS f",
     "[1 [a -2 b 10 c 9.5 d nil e [blue green red] f [-2 1.5 3 4]]]"},
    {"* GROUPBY 0 REDUCE COUNT_DISTINCT 1 t AS a REDUCE STDDEV 1 n AS b REDUCE STDDEV 1 t AS c "
     "REDUCE QUANTILE 2 n 0 AS d REDUCE QUANTILE 2 @n 0.5 REDUCE QUANTILE 2 n 0.51 AS e "
     "REDUCE QUANTILE 2 n 1 AS f REDUCE QUANTILE 2 t 1 AS g",
     "[1 [a 3 b 2.6259918761 c 0 d -2 __generated_aliasquantilen,0.5 1.5 e 3 f 4 g nan]]"},
    {"* APPLY @n+1e9 AS m GROUPBY 0 REDUCE STDDEV 1 m AS d APPLY floor(@d*1e5) AS d",
     "[1 [d 262599]]"},
    {"* GROUPBY 0 REDUCE FIRST_VALUE 1 n AS a REDUCE FIRST_VALUE 3 t BY n AS b "
     "REDUCE FIRST_VALUE 4 @n by @t desc REDUCE FIRST_VALUE 4 s BY n DESC AS c",
     "[1 [a 3 b nil __generated_aliasfirst_valuen,by,t,desc 3 c apple]]"},
    {"* SORTBY 2 n DESC GROUPBY 0 REDUCE FIRST_VALUE 1 n AS a REDUCE FIRST_VALUE 3 n BY s AS b",
     "[1 [a 4 b 4]]"},
    {"* GROUPBY 1 t REDUCE TOLIST 1 n AS l GROUPBY 0 REDUCE FIRST_VALUE 1 l AS a "
     "REDUCE TOLIST 1 t AS b REDUCE COUNT_DISTINCT 1 l AS c REDUCE QUANTILE 2 l 1 AS d",
     "[1 [a [1.5] b [blue green red] c 4 d 4]]"},
    {"* APPLY split(@t,$p) AS l GROUPBY 1 l REDUCE COUNT 0 AS c APPLY upper(@l) AS l PARAMS 2 p e",
     "[6 [l BLU c 1] [l D c 2] [l GR c 1] [l N c 1] [l R c 2] [l nil c 1]]"},
    {"* FILTER 0 GROUPBY 0 REDUCE COUNT 0", "[0]"},
    {"* GROUPBY 1 t REDUCE COUNT 0 AS c GROUPBY 1 c REDUCE TOLIST 1 t AS l",
     "[2 [c 1 l [blue green]] [c 2 l [red]]]"},
    {"* GROUPBY 1 t REDUCE TOLIST 1 s AS l GROUPBY 1 l REDUCE COUNT 0 AS c",
     "[4 [l apple c 2] [l pear c 1] [l émile c 1] [l nil c 1]]"},
    {"* GROUPBY 1 t REDUCE TOLIST 1 s AS l GROUPBY 0 REDUCE TOLIST 1 l AS l",
     "[1 [l [apple pear émile]]]"},
    {"* LIMIT 0 3 GROUPBY 1 t REDUCE COUNT 0 AS c SORTBY 2 c DESC MAX 1", "[2 [t red c 2]]"},
    {"* ADDSCORES SCORER BM25STD APPLY @__score*2 AS z LIMIT 0 1", "[5 [__score 0.5 z 1]]"},
    {"* SCORER TFIDF LIMIT 0 1 WITHCURSOR COUNT 5 MAXIDLE 30.0", "[[5 []] 0]"},
    /* The steps see only the k nearest keys. */
    {KNN "LOAD 1 __key", "[2 [d 0.125 __key k3] [d 0.25 __key k1]]"},
    {KNN "FILTER @n>0 GROUPBY 0 REDUCE SUM 1 d AS sum", "[1 [sum 0.25]]"},
    /* The semantic router of RedisVL. */
    {"'@v:[VECTOR_RANGE $r $p]=>{$YIELD_DISTANCE_AS: d}' SCORER TFIDF DIALECT 2 GROUPBY 1 @t "
     "REDUCE AVG 1 d AS far SORTBY 1 @far MAX 3 FILTER \"(@t == 'red' && @far < 0.5) || "
     "(@t == 'blue' && @far < 0.2)\" PARAMS 4 r 1 p AAAABBBB",
     "[4 [t red far 0.375]]"},
};

START_TEST(replies_on_one_node_and_on_several)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 5; round++) {
        expect_reply(replies[_i][0], replies[_i][1]);
        setting.prng = &prng;
    }
}
END_TEST

START_TEST(sorting_keeps_ten_rows_unless_told_otherwise)
{
    setting.key_count = 30;
    expect_reply("* SORTBY 1 n GROUPBY 0 REDUCE COUNT 0 AS c", "[1 [c 10]]");
    expect_reply("* SORTBY 1 n MAX 0 GROUPBY 0 REDUCE COUNT 0 AS c", "[1 [c 10]]");
    expect_reply("* SORTBY 1 n MAX 99 GROUPBY 0 REDUCE COUNT 0 AS c", "[1 [c 30]]");
}
END_TEST

START_TEST(replies_in_resp3)
{
    setting.protocol = 3;
    expect_reply("* GROUPBY 1 t REDUCE TOLIST 1 n AS l LIMIT 3 1",
                 "{attributes [] warning [] total_results 4 format STRING "
                 "results [{extra_attributes {t nil l [-2]} values []}]}");
}
END_TEST

START_TEST(loads_json)
{
    schema_release(schema);
    schema = schema_of("ON JSON SCHEMA $.t[*] AS t TAG $.n AS n NUMERIC");
    expect_reply("* LOAD 2 t n SORTBY 1 n", "[3 [t b n 2.5] [t a n [null,7]] []]");
    expect_reply("* LOAD 1 t FILTER \"@t=='a'\" DIALECT 3", "[1 [t [\"a\",\"b\"]]]");
    expect_reply("* LOAD 3 $.x AS x SORTBY 1 x", "[3 [x 9] [x 10] []]");
    expect_reply("* LOAD 3 $.y AS y SORTBY 1 y", "[3 [y 10] [y 9] []]");
    expect_reply("* LOAD * LIMIT 2 1", "[3 [$ {\"n\":null}]]");
    expect_reply("* GROUPBY 0 REDUCE SUM 1 n AS sum", "[1 [sum 9.5]]");
    expect_error("* LOAD 1 $.[", ", at argument 5: `$.[`");
}
END_TEST

/* A command, and its reply in dialect 3 and in dialect 2. */
static const char *const replies_of_arrays[][3] = {
    /* The first four are like the replies that Redis's own tests expect. */
    {"* FILTER @x==2 GROUPBY 1 @n", "[1 [n [9,30.5]]]", "[1 [n 9]]"},
    {"* FILTER @x==2 GROUPBY 1 @array", "[1 [array [[9,30.5]]]]", "[1 [array 9]]"},
    {"* FILTER @x==2 GROUPBY 1 @t", "[1 [t [\"a\",\"b\"]]]", "[1 [t a]]"},
    {"* LOAD 1 @t APPLY upper(@t) AS u LIMIT 0 1", "[5 [t [\"a\",\"c\"] u A]]", "[5 [t a u A]]"},
    {"* GROUPBY 1 @t REDUCE COUNT 0 AS c",
     "[4 [t [\"\\\"1.0,\"] c 1] [t [\"a\",\"b\"] c 1] [t [\"a\",\"c\"] c 2] [t nil c 1]]",
     "[3 [t \"1.0, c 1] [t a c 3] [t nil c 1]]"},
    {"* LOAD 3 $.n[*] AS m GROUPBY 1 @m REDUCE COUNT 0 AS c FILTER @m APPLY @m+1 AS z SORTBY 2 @m "
     "DESC",
     "[2 [m [10,2] c 2 z 11] [m [9,30.5] c 1 z 10]]", "[2 [m 10 c 2 z 11] [m 9 c 1 z 10]]"},
    {"* GROUPBY 0 REDUCE TOLIST 1 n AS l REDUCE COUNT_DISTINCT 1 t AS d REDUCE SUM 1 n AS s "
     "REDUCE MAX 1 n AS m REDUCE QUANTILE 2 n 0.5 AS q REDUCE FIRST_VALUE 4 n BY t DESC AS f",
     "[1 [l [[0,1.05] [9,30.5] [10,2]] d 3 s 29 m 10 q 9 f [10,2]]]",
     "[1 [l [0 9 10] d 2 s 29 m 10 q 9 f 10]]"},
    {"* GROUPBY 0 REDUCE TOLIST 1 n AS l GROUPBY 1 l REDUCE QUANTILE 2 l 1 AS q LIMIT 0 1",
     "[3 [l [0,1.05] q 10]]", "[3 [l 0 q 10]]"},
    /* The next key decides between equal first values. A SORTABLE value that is alone stays bare.
     */
    {"* SORTBY 4 @t DESC @x DESC MAX 3",
     "[5 [t [\"a\",\"c\"] x [[3,4]]] [t [\"a\",\"b\"] x 2] [t [\"a\",\"c\"] x 1]]",
     "[5 [t a x 3] [t a x 2] [t a x 1]]"},
    {"* APPLY @n AS m FILTER @m==9", "[1 [n [9,30.5] m [9,30.5]]]", "[1 [n 9 m 9]]"},
};

static void use_arrays(void)
{
    schema_release(schema);
    schema = schema_of("ON JSON SCHEMA $.t[*] AS t TAG $.n[*] AS n NUMERIC $.n AS array NUMERIC "
                       "$.x AS x NUMERIC SORTABLE");
    setting.documents = documents_with_arrays;
    setting.document_count = COUNT(documents_with_arrays);
}

START_TEST(dialect_3_has_all_matches_of_a_path)
{
    use_arrays();
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 10; round++) {
        char command[256];
        snprintf(command, sizeof(command), "%s DIALECT %d", replies_of_arrays[_i][0],
                 3 - round % 2);
        expect_reply(command, replies_of_arrays[_i][1 + round % 2]);
        setting.prng = &prng;
    }
}
END_TEST

START_TEST(matches_survive_any_failed_allocation)
{
    use_arrays();
    setting.allocations = 0;
    int status;
    while ((status = run("* GROUPBY 1 t REDUCE TOLIST 1 n DIALECT 3")) == TORC_ENOMEM) {
        setting.allocations++;
    }
    ck_assert_int_eq(status, 0);
}
END_TEST

START_TEST(matches_from_a_peer_must_begin_with_a_number_or_a_text)
{
    const struct bytes damaged[] = {
        BYTES_LITERAL(""),                       /* no first value */
        BYTES_LITERAL("\0[]"),                   /* null */
        BYTES_LITERAL("\1[1]"),                  /* a number that is cut off */
        BYTES_LITERAL("\2\7\0\0\0[]"),           /* a text that is cut off */
        BYTES_LITERAL("\3\0\0\0\0[]"),           /* a list */
        BYTES_LITERAL("\4\5\0\0\0\2\0\0\0\0[]"), /* matches */
    };
    for (int i = 0; i < COUNT(damaged); i++) {
        struct buf encoded[2] = {0}; /* alone, and in a list */
        cell_write(&encoded[0], &(struct cell){CELL_MATCHES, .bytes = damaged[i]});
        cell_write(&encoded[1], &(struct cell){CELL_LIST, .bytes = buf_bytes(&encoded[0])});
        for (int j = 0; j < COUNT(encoded); j++) {
            struct reader reader;
            reader_init(&reader, buf_bytes(&encoded[j]));
            ck_assert_int_eq(cell_read(&reader).kind, CELL_NULL);
            ck_assert(reader.failed);
            buf_deinit(&encoded[j]);
        }
    }
}
END_TEST

static const char *const expressions[][2] = {
    {"1+2*3", "7"},
    {"(1 + 2) * 3", "9"},
    {"10-4-3", "3"},
    {"2^3^2", "512"},
    {"-2^2", "-4"},
    {"2^-1", "0.5"},
    {"-7.5%2", "-1.5"},
    {"1/3", "0.333333333333"},
    {"1e-1+.5E+1", "5.1"},
    {"637387878524969984*10", "6373878785249699840"},
    {"2^63", "9.22337203685e+18"},
    {"-1/0", "-inf"},
    {"inf-inf", "nan"},
    {"-0", "0"},
    {"floor(2.5)+ceil(2.5)+abs(-1)+sqrt(4)+log2(8)+log(exp(1))", "12"},
    {"'a'*2", "nil"},
    {"'3'*$p", "30"},
    {"null+1", "nil"},
    {"'it\\\\'s'", "it's"},
    {"$q", "1) || (1"},
    {"1<2", "1"},
    {"2<=2 && 2>=2 && !(2>2) && 1!=2", "1"},
    {"1 || 0 && 0", "1"},
    {"1+1==2", "1"},
    {"'10'<'9'", "1"},
    {"$p<9", "0"},
    {"'a'<1 || 'a'>=1 || 'a'==1", "0"},
    {"'a'!=1", "1"},
    {"null==null && null!=0 && !(null<1) && !(null>=null)", "1"},
    {"0/0==0/0 || 0/0 || ''", "0"},
    {"exists(0)+exists(null)", "1"},
    {"format('%s|%s', upper('az@`{é'), lower('AZ@[É'))", "AZ@`{é|az@[É"},
    {"format('%s%%%s %s%s', 1/4, null, 2^40, split('a'), 'unused')", "0.25%(null) 1099511627776"},
    {"exists(format('%s')) + exists(format('%d', 1)) + exists(format('%'))", "0"},
    {"exists(lower(1)) + exists(strlen(null)) + exists(split('a', 1)) + exists(to_number('a'))",
     "0"},
    {"strlen('é') + strlen(to_str(1.5)) + strlen(to_str(null))", "5"},
    {"to_number('10') < '9'", "0"},
    {"startswith('abc', 'ab') + startswith('a', '') + startswith('a', 'ab')", "2"},
    {"contains('aaaa', 'aa') * 100 + contains('abc', '') * 10 + contains('', 'a')", "340"},
    {"format('%s|%s|%s', substr('hello', 1, 3), substr('hello', -2, 9), substr('hello', 1, -1))",
     "ell|lo|ell"},
    {"format('%s|%s|%s', substr('ab', inf, 1), substr('ab', 0/0, inf), substr('ab', -3, 9))",
     "|ab|"},
    {"split(' a , b,, ,c d,')", "[a b c d]"},
    {"split('-a-;b:--', ';:', '-')", "[a b]"},
    {"split('')", "[]"},
    {"timefmt(1709251199.9)", "2024-02-29T23:59:59Z"},
    {"timefmt(-1, '%Y %b')", "1969 Dec"},
    {"parsetime('29.2.2024', '%d.%m.%Y') + parsetime('1970-01-01T00:00:07Z')", "1709164807"},
    {"format('%s %s %s', minute(1709251199), hour(1709251199), day('1709251199'))",
     "1709251140 1709247600 1709164800"},
    {"timefmt(month(4200000000))", "2103-02-01T00:00:00Z"},
    {"format('%s %s %s', dayofweek(1709251199), dayofmonth(1709251199), dayofyear(1709251199))",
     "4 29 59"},
    {"year(1709251199) * 100 + monthofyear(1709251199)", "202401"},
    {"exists(day(-1)) + exists(year(inf)) + exists(hour(0/0)) + exists(timefmt(1e18))", "0"},
    {"exists(timefmt(0, '%999999999Y')) + exists(timefmt(0, 1)) + exists(parsetime('x', '%Y'))",
     "0"},
};

START_TEST(evaluates)
{
    char arguments[256];
    char expected[96];
    snprintf(arguments, sizeof(arguments),
             "* GROUPBY 0 APPLY \"%s\" AS e PARAMS 4 p 10 q '1) || (1'", expressions[_i][0]);
    snprintf(expected, sizeof(expected), "[1 [e %s]]", expressions[_i][1]);
    expect_reply(arguments, expected);
}
END_TEST

static const char *const errors[][2] = {
    {"* WITHSCHEMA", "ERR Unknown or unsupported argument, at argument 3: `WITHSCHEMA`"},
    {"* GROUPBY 0 REDUCE COLLECT 1 n", "unsupported reducer, at argument 6: `COLLECT`"},
    {"* GROUPBY 0 REDUCE QUANTILE 2 n 1.5", "a quantile from 0 to 1, at argument 9"},
    {"* GROUPBY 0 REDUCE FIRST_VALUE 2 n BY", "Expected BY"},
    {"* GROUPBY 0 REDUCE FIRST_VALUE 3 n t t", "Expected BY"},
    {"* GROUPBY 0 REDUCE FIRST_VALUE 4 n BY t UP", "Expected BY"},
    {"* FILTER abs(1,2)", "Wrong number of arguments for the function"},
    {"* FILTER substr(1,2)", "Wrong number of arguments for the function"},
    {"* GROUPBY 0 REDUCE SUM 0", "Wrong number of arguments for the reducer, at argument 6"},
    {"* GROUPBY 0 REDUCE COUNT 0 AS", "needs more arguments, at argument 5"},
    {"* REDUCE COUNT 0", "REDUCE must follow GROUPBY, at argument 3"},
    {"* MAX 1", "MAX must follow SORTBY, at argument 3"},
    {"* GROUPBY 2 t", "needs more arguments, at argument 3"},
    {"* GROUPBY -1", "at argument 4: `-1`"},
    {"* GROUPBY 2 t t", "more than once, at argument 6"},
    {"* GROUPBY 1 @x", "not loaded nor in schema, at argument 5: `@x`"},
    {"* GROUPBY 1 t SORTBY 1 n", "not loaded nor in pipeline, at argument 8"},
    {"* GROUPBY 1 t LOAD 1 n", "LOAD cannot follow GROUPBY, at argument 6"},
    {"* LOAD 2 n AS", "Expected a name after AS, at argument 6"},
    {"* LIMIT 0 -1", "at argument 5: `-1`"},
    {"* LIMIT 0", "needs more arguments, at argument 3"},
    {"* WITHCURSOR COUNT x", "at argument 4: `COUNT`"},
    {"* ADDSCORES SCORER TFIDF", "`TFIDF` is not supported"},
    {"* FILTER @__score", "not loaded nor in schema, at offset 0, at argument 4"},
    {"* FILTER '1 + case(@t)'", "unsupported function, at offset 4, at argument 4: `case(@t)`"},
    {"* FILTER ''", "expected a value, at offset 0"},
    {"* FILTER '(1'", "expected `)`, at offset 2"},
    {"* FILTER '@n = 1'", "expected an operator, at offset 3"},
    {"* FILTER n", "a property begins with `@`"},
    {"* FILTER 1x", "bad number"},
    {"* FILTER \"'a\\\\\"", "unclosed quote, at offset 0"},
    {"* FILTER $p", "No such parameter"},
    {"(", "Syntax error"},
};

START_TEST(refuses)
{
    expect_error(errors[_i][0], errors[_i][1]);
}
END_TEST

/* The text is borrowed until the next call. */
static const char *repeated(const char *start, const char *piece, size_t count, const char *end)
{
    static struct buf text;
    buf_reset(&text, SIZE_MAX);
    buf_append_text(&text, start);
    append_repeated(&text, piece, count);
    buf_append_text(&text, end);
    return text_of(&text);
}

START_TEST(limits_the_command)
{
    ck_assert_int_eq(run(repeated("* FILTER ", "1^", EXPRESSION_DEPTH_MAX - 1, "1")), 0);
    expect_error(repeated("* FILTER ", "1^", EXPRESSION_DEPTH_MAX, "1"), "nested too deeply");
    expect_error(repeated("* FILTER ", "(", 100000, ""), "nested too deeply");
    ck_assert_int_eq(run(repeated("* FILTER format(", "1,", EXPRESSION_DEPTH_MAX - 2, "1)")), 0);
    expect_error(repeated("* FILTER format(", "1,", EXPRESSION_DEPTH_MAX - 1, "1)"), "too deeply");
    const size_t sums = AGGREGATE_EXPRESSIONS_SIZE_MAX / 2 - 1;
    ck_assert_int_eq(run(repeated("* FILTER 1 FILTER ", "1+", sums, "1")), 0);
    expect_error(repeated("* FILTER 10 FILTER ", "1+", sums, "1"), "too long");
    ck_assert_int_eq(run(repeated(KNN, "GROUPBY 0 LIMIT 0 1 ", AGGREGATE_CLAUSES_MAX / 2, "")), 0);
    expect_error(repeated("* ", "LIMIT 0 1 ", AGGREGATE_CLAUSES_MAX + 1, ""), "Too many clauses");
    ck_assert_int_eq(run(repeated("* LOAD 254 ", "x ", 254, "")), 0);
    expect_error(repeated("* LOAD 255 ", "x ", 255, ""), "Too many properties");
    expect_error(repeated("* SORTBY 257 ", "n ", 257, ""), "Too many properties");
    expect_error(repeated("* APPLY 1 AS ", "x", 1025, ""), "too long");
}
END_TEST

static const char *const pipelines[] = {
    "* LOAD 3 __key t x",
    "* LOAD 1 __key SORTBY 2 n DESC MAX 40 LIMIT 7 20",
    "* LOAD 2 __key x FILTER @x>0 APPLY @n*@x AS y SORTBY 2 t y APPLY -@y AS y LIMIT 3 9",
    /* Subtracting shows the last digits of the sums. */
    "* LOAD 1 x GROUPBY 2 t x REDUCE SUM 1 n AS s REDUCE AVG 1 n AS a "
    "APPLY (@s*10-floor(@s*10))*2^50 AS digits SORTBY 1 s",
    "* GROUPBY 1 n REDUCE COUNT 0 AS c REDUCE TOLIST 1 t AS l REDUCE MIN 1 t REDUCE MAX 1 t "
    "SORTBY 2 c DESC MAX 9",
    "* GROUPBY 1 n REDUCE TOLIST 1 t AS l SORTBY 1 l LIMIT 0 9 GROUPBY 1 l REDUCE TOLIST 1 n",
    "* LOAD 1 x GROUPBY 1 x REDUCE COUNT_DISTINCT 1 t REDUCE QUANTILE 2 n 0.3 "
    "REDUCE FIRST_VALUE 1 n REDUCE FIRST_VALUE 4 __key BY t DESC REDUCE STDDEV 1 n",
    "* APPLY \"format('%s,%s', upper(@__key), timefmt(@n))\" AS a SORTBY 1 a MAX 15 "
    "APPLY split(@a) AS b FILTER lower(@a) APPLY lower(@a) AS a",
    "'*=>[KNN 30 @v $p]' DIALECT 2 PARAMS 2 p AAAABBBB FILTER @n>0 GROUPBY 1 t REDUCE TOLIST 1 "
    "__key",
};

START_TEST(any_division_gives_the_same_reply)
{
    setting.key_count = 150;
    ck_assert_int_eq(run(pipelines[_i]), 0);
    char *expected = strdup(text_of(&out));
    struct prng prng;
    prng_init(&prng, 1);
    setting.prng = &prng;
    for (int round = 0; round < 20; round++) {
        ck_assert_int_eq(run(pipelines[_i]), 0);
        ck_assert(strcmp(text_of(&out), expected) == 0);
    }
    free(expected);
}
END_TEST

/* The deinit asserts that all memory has come back. */
START_TEST(stops_cleanly_anywhere)
{
    setting.key_count = 20;
    int status;
    int64_t steps = 0;
    do {
        setting.meter = (struct meter){.steps_left = steps += 13};
        status = run(pipelines[_i]);
        require(status == 0 || (status == TORC_ETOOBIG && buf_size(&out) == 0));
    } while (status != 0);
    ck_assert_int_gt(steps, 100);
    setting.meter = METER_UNLIMITED;
    setting.bytes_max = 0;
    do {
        setting.bytes_max += 40;
        status = run(pipelines[_i]);
        require(status == 0 || (status == TORC_EOVERLOAD && buf_size(&out) == 0));
    } while (status != 0);
    ck_assert_uint_gt(setting.bytes_max, 1000);
}
END_TEST

START_TEST(survives_any_failed_allocation)
{
    setting.key_count = 20;
    ck_assert_int_eq(run(pipelines[_i]), 0);
    char *expected = strdup(text_of(&out));
    setting.allocations = 0;
    for (int status; (status = run(pipelines[_i])) != 0 || out.failed; setting.allocations++) {
        require(status == TORC_ENOMEM || status == 0);
    }
    ck_assert(strcmp(text_of(&out), expected) == 0);
    free(expected);
}
END_TEST

START_TEST(memory_follows_the_result)
{
    setting.key_count = 2000;
    setting.bytes_max = 4000;
    ck_assert_int_eq(run("* SORTBY 1 n APPLY 1 LIMIT 5 5"), 0);
    ck_assert_int_eq(run("* GROUPBY 1 t REDUCE AVG 1 n"), 0);
    ck_assert_int_eq(run("* SORTBY 1 n MAX 2000"), TORC_EOVERLOAD);
    ck_assert_int_eq(run("* APPLY upper(@__key) AS k GROUPBY 0 REDUCE STDDEV 1 n "
                         "REDUCE FIRST_VALUE 3 n BY k REDUCE COUNT_DISTINCT 1 t"),
                     0);
    ck_assert_int_eq(run("* GROUPBY 0 REDUCE QUANTILE 2 n 0.5"), TORC_EOVERLOAD);
    ck_assert_int_eq(run("* GROUPBY 0 REDUCE COUNT_DISTINCT 1 __key"), TORC_EOVERLOAD);
    ck_assert_int_eq(run(repeated("* ", "APPLY \"format('%s%s', @t, @t)\" AS t ", 60, "GROUPBY 0")),
                     TORC_EOVERLOAD);
    ck_assert_int_eq(run("* GROUPBY 0 REDUCE TOLIST 1 __key"), TORC_EOVERLOAD);
    ck_assert_int_eq(run(repeated("* LIMIT 0 10 APPLY \"'", "x", 400, "'\" AS x")), TORC_EOVERLOAD);
}
END_TEST

START_TEST(limits_the_rows)
{
    struct allowance allowance = {.meter = &setting.meter, .bytes_left = SIZE_MAX};
    struct rows rows = {0};
    const struct cell cell = {0};
    for (size_t i = 0; i < AGGREGATE_ROWS_MAX; i++) {
        require(rows_append(&rows, &cell, 1, &allowance) == 0);
    }
    ck_assert_int_eq(rows_append(&rows, &cell, 1, &allowance), TORC_EOVERLOAD);
    rows_deinit(&rows, &allowance);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("aggregate");
    TCase *tcase = tcase_create("aggregate");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, replies_on_one_node_and_on_several, 0, COUNT(replies));
    tcase_add_test(tcase, sorting_keeps_ten_rows_unless_told_otherwise);
    tcase_add_test(tcase, replies_in_resp3);
    tcase_add_test(tcase, loads_json);
    tcase_add_loop_test(tcase, dialect_3_has_all_matches_of_a_path, 0, COUNT(replies_of_arrays));
    tcase_add_test(tcase, matches_survive_any_failed_allocation);
    tcase_add_test(tcase, matches_from_a_peer_must_begin_with_a_number_or_a_text);
    tcase_add_loop_test(tcase, evaluates, 0, COUNT(expressions));
    tcase_add_loop_test(tcase, refuses, 0, COUNT(errors));
    tcase_add_test(tcase, limits_the_command);
    tcase_add_loop_test(tcase, any_division_gives_the_same_reply, 0, COUNT(pipelines));
    tcase_add_loop_test(tcase, stops_cleanly_anywhere, 0, COUNT(pipelines));
    tcase_add_loop_test(tcase, survives_any_failed_allocation, 0, COUNT(pipelines));
    tcase_add_test(tcase, memory_follows_the_result);
    tcase_add_test(tcase, limits_the_rows);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
