#include "base/error.h"
#include "bench/torc_bench/trace.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void load_text(struct trace *trace, const char *text)
{
    memset(trace, 0, sizeof(*trace));
    buf_append_text(&trace->text, text);
}

static struct trace_columns keys_in(const char *column)
{
    return (struct trace_columns){.key = column};
}

static void expect(const struct trace *trace, size_t index, const char *key)
{
    ck_assert(bytes_equal(trace_key(trace, index), bytes_of(key)));
}

/* A file of its own in the temporary folder; the caller removes it. */
static void make_file(char path[64], const char *suffix, const char *text)
{
    (void)snprintf(path, 64, "/tmp/torc-trace-XXXXXX%s", suffix);
    int fd = mkstemps(path, (int)strlen(suffix));
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    ck_assert_int_eq(close(fd), 0);
}

START_TEST(keys_are_lines)
{
    struct trace trace;
    load_text(&trace, "one\ntwo\r\n\n\r\nthree words here\none");
    ck_assert_int_eq(trace_index(&trace), TORC_OK);
    ck_assert_uint_eq(trace.count, 4);
    expect(&trace, 0, "one");
    expect(&trace, 1, "two");
    expect(&trace, 2, "three words here");
    expect(&trace, 3, "one");
    trace_deinit(&trace);
}
END_TEST

START_TEST(no_key_is_an_error)
{
    static const char *const texts[] = {"", "\n", "\r\n\n"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct trace trace;
        load_text(&trace, texts[i]);
        ck_assert_int_eq(trace_index(&trace), TORC_EINVAL);
        trace_deinit(&trace);
    }
}
END_TEST

START_TEST(long_line_is_refused)
{
    char text[TRACE_KEY_SIZE_MAX + 2];
    struct trace trace;
    memset(text, 'k', sizeof(text));
    text[TRACE_KEY_SIZE_MAX] = '\0';
    load_text(&trace, text);
    ck_assert_int_eq(trace_index(&trace), TORC_OK);
    trace_deinit(&trace);
    text[TRACE_KEY_SIZE_MAX] = 'k';
    text[TRACE_KEY_SIZE_MAX + 1] = '\0';
    load_text(&trace, text);
    ck_assert_int_eq(trace_index(&trace), TORC_ETOOBIG);
    trace_deinit(&trace);
}
END_TEST

START_TEST(plain_file_is_read)
{
    char path[64];
    char error[TRACE_ERROR_SIZE];
    struct trace trace;
    make_file(path, "", "a\nb\n");
    ck_assert_int_eq(trace_load(&trace, path, keys_in(NULL), error), TORC_OK);
    ck_assert_uint_eq(trace.count, 2);
    expect(&trace, 1, "b");
    trace_deinit(&trace);
    ck_assert_int_eq(unlink(path), 0);
}
END_TEST

START_TEST(missing_file_is_named)
{
    char error[TRACE_ERROR_SIZE] = "";
    struct trace trace;
    ck_assert_int_eq(trace_load(&trace, "/nonexistent/keys", keys_in(NULL), error), TORC_EIO);
    ck_assert_ptr_nonnull(strstr(error, "/nonexistent/keys"));
}
END_TEST

/* Formats are told by content: the compressed file has a name that says nothing. */
START_TEST(compressed_file_is_expanded)
{
    static const char *const programs[] = {"gzip", "zstd", "xz"};
    char path[64];
    char command[400];
    char error[TRACE_ERROR_SIZE] = "";
    struct trace trace;
    make_file(path, ".keys", "a\nb\n");
    (void)snprintf(command, sizeof(command), "%s -c <%s >%s.new && mv %s.new %s", programs[_i],
                   path, path, path, path);
    ck_assert_int_eq(system(command), 0);
    ck_assert_msg(trace_load(&trace, path, keys_in(NULL), error) == TORC_OK, "%s", error);
    ck_assert_uint_eq(trace.count, 2);
    expect(&trace, 1, "b");
    trace_deinit(&trace);
    ck_assert_int_eq(unlink(path), 0);
}
END_TEST

static void expect_refused(const char *suffix, const char *text, const char *column,
                           const char *reason)
{
    char path[64];
    char error[TRACE_ERROR_SIZE] = "";
    struct trace trace;
    make_file(path, suffix, text);
    ck_assert_int_ne(trace_load(&trace, path, keys_in(column), error), TORC_OK);
    ck_assert_msg(strstr(error, reason) != NULL, "%s", error);
    ck_assert_int_eq(unlink(path), 0);
}

START_TEST(what_is_no_text_is_refused)
{
    expect_refused(".gz", "\x1f\x8b is not all of it", NULL, "gzip could not read");
    expect_refused(".xz",
                   "\xfd"
                   "7zXZ is not all of it",
                   NULL, "xz could not read");
    expect_refused("", "PK\x03\x04 a zip file\n", NULL, "no text");
}
END_TEST

START_TEST(missing_program_is_named)
{
    /* The test runs in a process of its own: its PATH is nobody else's. */
    ck_assert_int_eq(setenv("PATH", "/nonexistent", 1), 0);
    expect_refused("",
                   "\xfd"
                   "7zXZ",
                   NULL, "xz-utils");
}
END_TEST

START_TEST(csv_has_the_keys_in_a_column)
{
    static const char text[] =
        "time,\"the key\",size\r\n1,a,2\r\n2,\"b,\"\"c\"\"\",3\r\n3,,1\r\n\r\n4,d,5";
    static const char *const columns[] = {"the key", "2"};
    char path[64];
    char error[TRACE_ERROR_SIZE] = "";
    struct trace trace;
    make_file(path, ".csv", text);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_msg(trace_load(&trace, path, keys_in(columns[i]), error) == TORC_OK, "%s", error);
        ck_assert_uint_eq(trace.count, 3 + i); /* without names the first line has a key */
        expect(&trace, i, "a");
        expect(&trace, 1 + i, "b,\"c\"");
        expect(&trace, 2 + i, "d");
        trace_deinit(&trace);
    }
    ck_assert_int_eq(unlink(path), 0);
    expect_refused(".csv", text, NULL, "--trace-column");
    expect_refused(".csv", text, "key", "no such column");
    expect_refused(".csv", "a,b\n1,2\n3\n", "b", "no such column");
    expect_refused(".csv", "a,b\n1,\"2\n", "b", "not closed");
    expect_refused(".csv", "a,b\n1,\"2\n3\"\n", "b", "line break");
}
END_TEST

START_TEST(keys_are_the_same_however_the_file_was_saved)
{
    static const char *const files[][2] = {
        {"\xef\xbb\xbfx \r\n y\t\r\n", NULL},
        {"x\ry\r", NULL},
        {"\xef\xbb\xbfkey;size\nx;0,5\ny;1\n", "key"},
        {"size\t Key\n1\t x\n2\ty \n", "key"},
        {"x;0,5\ny;1\n", "1"},
        {"x\t1,5\ny\t2,5\n", "1"},
        {"sep=;\nx;0,5\ny;1,5\n", "1"},
        {"1 x 100\n2 y 200\n", "2"},
        {"   9  x 100 \n\n  10  y  20", "2"},
        {"time id size\n1 x 100\n2 \"y\" 200\n", "id"},
        {"a b,x\nc d,y,more\n", "2"},
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char path[64];
        char error[TRACE_ERROR_SIZE] = "";
        struct trace trace;
        make_file(path, "", files[i][0]);
        ck_assert_msg(trace_load(&trace, path, keys_in(files[i][1]), error) == TORC_OK, "%s",
                      error);
        ck_assert_uint_eq(trace.count, 2);
        expect(&trace, 0, "x");
        expect(&trace, 1, "y");
        trace_deinit(&trace);
        ck_assert_int_eq(unlink(path), 0);
    }
    expect_refused(".csv", "x;0,5\ny;1,5\n", "1", "sep=;");
    expect_refused(".csv", "x;1\n", NULL, "--trace-column");
    expect_refused("", "x\t1\n", NULL, "--trace-column");
}
END_TEST

static void load_file(struct trace *trace, const char *text, struct trace_columns columns)
{
    char path[64];
    char error[TRACE_ERROR_SIZE] = "";
    make_file(path, "", text);
    ck_assert_msg(trace_load(trace, path, columns, error) == TORC_OK, "%s", error);
    ck_assert_int_eq(unlink(path), 0);
}

START_TEST(lines_that_look_like_a_table_are_keys_but_in_doubt)
{
    static const struct {
        const char *text;
        const char *first_key;
        bool is_in_doubt;
    } files[] = {
        {"1 x 100\n2 y 200\n", "1 x 100", true},
        {"1,x\n2,y\n", "1,x", true},
        {"1|x\n2|y\n", "1|x", true},
        {"new york\nparis\n", "new york", false},
        {" x \n y \n", "x", false},
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct trace trace;
        load_file(&trace, files[i].text, keys_in(NULL));
        expect(&trace, 0, files[i].first_key);
        ck_assert_int_eq(trace.may_have_columns, files[i].is_in_doubt);
        trace_deinit(&trace);
    }
}
END_TEST

START_TEST(a_miss_without_a_size_gets_the_next_size_of_its_key)
{
    static const uint32_t sizes[] = {10, 0, 10, 7, 30, 30, 30, 7};
    struct trace trace;
    load_file(&trace, "a,0\nb,0\na,10\nc,7\na,0\na,30\na,0\nc,0\n",
              (struct trace_columns){"1", "2"});
    ck_assert_mem_eq(trace_value_sizes(&trace), sizes, sizeof(sizes));
    trace_deinit(&trace);
}
END_TEST

START_TEST(a_wrong_line_is_named)
{
    char text[2 * TRACE_KEY_SIZE_MAX];
    const int size = TRACE_KEY_SIZE_MAX + 1;
    expect_refused(".csv", "a,b\n\"1\n1\",2\n\n3\n", "b", "line 5: it has no such column");
    expect_refused(".csv", "a,b\n1,2\n1,\"2\n3\n", "b", "line 3: a quote");
    (void)snprintf(text, sizeof(text), "key\n\na\n%0*d\nb\n", size, 0);
    expect_refused("", text, NULL, "line 4: a key is longer");
    expect_refused("", text, "key", "line 4: a key is longer");
    (void)snprintf(text, sizeof(text), "OK\n1.000000 [0 h:1] \"get\" \"%0*d\"\n", size, 0);
    expect_refused("", text, NULL, "line 2: a key is longer");
}
END_TEST

START_TEST(output_of_monitor_has_the_keys_that_were_read)
{
    static const char *const files[] = {
        "OK\n"
        "1798772400.107412 [0 127.0.0.1:60866] \"get\" \"a b\"\n"
        "1798772400.107500 [0 127.0.0.1:60866] \"SET\" \"a b\" \"1.000000 [0 x] \\\"get\\\" v\"\n"
        "1798772400.107600 [0 [::1]:60868] \"MGET\" \"\\xc3\\xa4\\n\\\"\\\\\" \"\"\n"
        "1798772400.107700 [12 lua] \"GetEx\" \"k\" \"EX\" \"10\"\n"
        "1798772400.107800 [0 unix:/run/redis.sock] \"get\" \"cut o",
        /* From a socket, saved on Windows; Torc has cut a long line. */
        "\xef\xbb\xbf+OK\r\n"
        "+1798772400.107412 [0 127.0.0.1:60866] \"GET\" \"a b\"\r\n"
        "+1798772400.107600 [0 127.0.0.1:60866] \"mget\" \"\\xc3\\xa4\\n\\\"\\\\\" \"\" "
        "\"x... (9 more bytes)\" \"... (7 more arguments)\"\r\n"
        "+1798772400.107700 [12 127.0.0.1:60866] \"get\" \"k\"\r\n"
        "+1798772400.107800 [0 ?:0] \"(lines were lost)\"\r\n",
    };
    char path[64];
    char error[TRACE_ERROR_SIZE] = "";
    struct trace trace;
    make_file(path, "", files[_i]);
    ck_assert_msg(trace_load(&trace, path, keys_in(NULL), error) == TORC_OK, "%s", error);
    ck_assert_uint_eq(trace.count, 4);
    expect(&trace, 0, "a b");
    expect(&trace, 1, "\xc3\xa4\n\"\\");
    expect(&trace, 2, "");
    expect(&trace, 3, "db12:k");
    ck_assert_uint_eq(trace.lines_left_out, 2);
    trace_deinit(&trace);
    ck_assert_int_eq(unlink(path), 0);
    expect_refused("", files[_i], "1", "omit --trace-column");
}
END_TEST

START_TEST(what_is_no_trace_is_named)
{
    static const char *const files[][2] = {
        {"OK\n1798772400.107412 [0 127.0.0.1:60866] \"ping\"\n", "has no GET"},
        {"\"OK\"\n\"1798772400.107412 [0 127.0.0.1:60866] \\\"get\\\" \\\"k\\\"\"\n", "MONITOR"},
        {"REDIS0012\xfa\tredis-ver\x05", "RDB"},
        {"VALKEY080\xfa", "RDB"},
        {"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", "append-only"},
        {"{\"key\": \"a\"}\n{\"key\": \"b\"}\n", "JSON"},
        {"\xef\xbb\xbf[\r\n  \"a\"\r\n]\r\n", "JSON"},
        {"\n<!DOCTYPE html>\n<title>404</title>\n", "web page"},
        {"version https://git-lfs.github.com/spec/v1\noid sha256:0\n", "Git LFS"},
        {" 1) \"a\"\n 2) \"b\"\n", "--raw"},
        {"0,a,1,20,7,get,0\n0,b,1,20,7,get,0\n", "--trace-column"},
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        expect_refused("", files[i][0], NULL, files[i][1]);
    }
}
END_TEST

START_TEST(odd_keys_are_still_keys)
{
    static const char *const files[] = {"OK\nOK\n", "{user1}:a\n{user1}:b\n", "[1]\n[2]\n",
                                        "at:1.500000,2.5\nat:1,2\n", "a,b,c,d\ne\n"};
    char path[64];
    char error[TRACE_ERROR_SIZE] = "";
    struct trace trace;
    make_file(path, "", files[_i]);
    ck_assert_msg(trace_load(&trace, path, keys_in(NULL), error) == TORC_OK, "%s", error);
    ck_assert_uint_eq(trace.count, 2);
    trace_deinit(&trace);
    ck_assert_int_eq(unlink(path), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("trace");
    TCase *tcase = tcase_create("trace");
    tcase_add_test(tcase, keys_are_lines);
    tcase_add_test(tcase, no_key_is_an_error);
    tcase_add_test(tcase, long_line_is_refused);
    tcase_add_test(tcase, plain_file_is_read);
    tcase_add_test(tcase, missing_file_is_named);
    tcase_add_loop_test(tcase, compressed_file_is_expanded, 0, 3);
    tcase_add_test(tcase, what_is_no_text_is_refused);
    tcase_add_test(tcase, missing_program_is_named);
    tcase_add_test(tcase, csv_has_the_keys_in_a_column);
    tcase_add_test(tcase, keys_are_the_same_however_the_file_was_saved);
    tcase_add_test(tcase, lines_that_look_like_a_table_are_keys_but_in_doubt);
    tcase_add_test(tcase, a_miss_without_a_size_gets_the_next_size_of_its_key);
    tcase_add_test(tcase, a_wrong_line_is_named);
    tcase_add_loop_test(tcase, output_of_monitor_has_the_keys_that_were_read, 0, 2);
    tcase_add_test(tcase, what_is_no_trace_is_named);
    tcase_add_loop_test(tcase, odd_keys_are_still_keys, 0, 5);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
