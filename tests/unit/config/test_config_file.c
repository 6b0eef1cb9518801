/* Config files as they are saved: characters, line ends, quotes and comments. */
#include "base/error.h"
#include "base/text.h"
#include "node/config/config_file.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

static int decode(const char *content, size_t size, struct buf *text)
{
    *text = (struct buf){0};
    buf_append(text, content, size);
    return text_decode(text);
}

static void expect_text(const char *content, size_t size, const char *expected)
{
    struct buf text;
    ck_assert_int_eq(decode(content, size, &text), TORC_OK);
    ck_assert(bytes_equal(buf_bytes(&text), bytes_of(expected)));
    buf_deinit(&text);
}

#define EXPECT_TEXT(content, expected) expect_text(content, sizeof(content) - 1, expected)

START_TEST(characters_and_line_ends)
{
    EXPECT_TEXT("", "");
    EXPECT_TEXT("a\nb", "a\nb");
    EXPECT_TEXT("a\r\nb\rc\r\r\n", "a\nb\nc\n\n");
    EXPECT_TEXT("\xef\xbb\xbf"
                "a",
                "a");
    EXPECT_TEXT("\xff\xfe"
                "a\0\r\0\n\0\xe9\0",
                "a\n\xc3\xa9");
    EXPECT_TEXT("\xfe\xff"
                "\0a\x20\xac",
                "a\xe2\x82\xac");
    EXPECT_TEXT("a\n\xef\xbb\xbfz", "a\nz"); /* two files in one */
    EXPECT_TEXT("a\0b\0", "ab");             /* without a mark */
    EXPECT_TEXT("\0a\0b", "ab");
    EXPECT_TEXT("\xff\xfe\x3d\xd8\x00\xde", "\xf0\x9f\x98\x80");
}
END_TEST

START_TEST(what_is_no_text)
{
    static const struct bytes bad[] = {
        BYTES_LITERAL("port 1\0\0"),
        BYTES_LITERAL("\xff\xfe"
                      "a"),
        BYTES_LITERAL("\xff\xfe\0\xd8"),
        BYTES_LITERAL("\xff\xfe\0\xd8"
                      "a\0"),
        BYTES_LITERAL("\xff\xfe\0\0a\0\0\0"),
        BYTES_LITERAL("\0\0"),
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct buf text;
        ck_assert_msg(decode(bad[i].data, bad[i].size, &text) == TORC_ECORRUPT, "%zu", i);
        buf_deinit(&text);
    }
}
END_TEST

/* Reads one line, and expects "number name|value". */
static void expect_line(const char *text, const char *expected)
{
    struct config_file_reader reader = {.rest = bytes_of(text)};
    struct config_line line;
    char found[256];
    ck_assert_int_eq(config_file_next(&reader, &line), 1);
    snprintf(found, sizeof(found), "%u %.*s|%.*s", line.number, (int)line.name.size, line.name.data,
             (int)line.value.size, line.value.size == 0 ? "" : line.value.data);
    ck_assert_str_eq(found, expected);
    ck_assert_int_eq(config_file_next(&reader, &line), 0);
    buf_deinit(&reader.scratch);
}

START_TEST(names_and_values)
{
    expect_line("port 7001", "1 port|7001");
    expect_line("\n # no\n; no\n\t port\t 7001 \t# yes\n", "4 port|7001");
    expect_line("port = 7001", "1 port|7001");
    expect_line("port=7001", "1 port|7001");
    expect_line("port =7001", "1 port|7001");
    expect_line("announce", "1 announce|");
    expect_line("announce # none", "1 announce|");
    expect_line("zone a#b", "1 zone|a#b");
    expect_line("join a:1,b:2", "1 join|a:1,b:2");
}
END_TEST

START_TEST(a_value_may_begin_with_the_sign_of_comments)
{
    expect_line("requirepass #Zq8xk2Lm", "1 requirepass|#Zq8xk2Lm");
    expect_line("requirepass = #Zq8xk2Lm", "1 requirepass|#Zq8xk2Lm");
    expect_line("requirepass=#Zq8xk2Lm # comment", "1 requirepass|#Zq8xk2Lm");
    expect_line("requirepass #", "1 requirepass|#");
    expect_line("requirepass \"a #b\" c # comment", "1 requirepass|\"a #b\" c");
}
END_TEST

START_TEST(quotes)
{
    expect_line("zone \"eu 1\"", "1 zone|eu 1");
    expect_line("zone = 'eu # 1'  # comment", "1 zone|eu # 1");
    expect_line("zone \"\"", "1 zone|");
    expect_line("zone \"a\\x41\\\"\\\\\\t\"", "1 zone|aA\"\\\t");
    expect_line("zone 'a\\'b\\n'", "1 zone|a'b\\n");
    expect_line("zone it's", "1 zone|it's");
    expect_line("title \"{a}\" 1", "1 title|\"{a}\" 1");

    struct config_file_reader reader = {.rest = BYTES_LITERAL("\nzone \"eu\n")};
    struct config_line line;
    ck_assert_int_eq(config_file_next(&reader, &line), TORC_EINVAL);
    ck_assert_uint_eq(line.number, 2);
    ck_assert(bytes_equal(line.name, BYTES_LITERAL("zone")));
    buf_deinit(&reader.scratch);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("config_file");
    TCase *tcase = tcase_create("config_file");
    tcase_add_test(tcase, characters_and_line_ends);
    tcase_add_test(tcase, what_is_no_text);
    tcase_add_test(tcase, names_and_values);
    tcase_add_test(tcase, a_value_may_begin_with_the_sign_of_comments);
    tcase_add_test(tcase, quotes);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
