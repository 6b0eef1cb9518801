#include "base/error.h"
#include "bench/trace.h"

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
    ck_assert_int_eq(trace_load(&trace, path, NULL, error), TORC_OK);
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
    ck_assert_int_eq(trace_load(&trace, "/nonexistent/keys", NULL, error), TORC_EIO);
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
    ck_assert_msg(trace_load(&trace, path, NULL, error) == TORC_OK, "%s", error);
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
    ck_assert_int_ne(trace_load(&trace, path, column, error), TORC_OK);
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
        ck_assert_msg(trace_load(&trace, path, columns[i], error) == TORC_OK, "%s", error);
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
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char path[64];
        char error[TRACE_ERROR_SIZE] = "";
        struct trace trace;
        make_file(path, "", files[i][0]);
        ck_assert_msg(trace_load(&trace, path, files[i][1], error) == TORC_OK, "%s", error);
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
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
