#include "base/error.h"
#include "bench/torc_bench/request.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct dataset dataset; /* of the format or template that was made last */

static void make_dataset(struct dataset_options options)
{
    dataset_deinit(&dataset);
    ck_assert_int_eq(dataset_init(&dataset, &options), TORC_OK);
}

static struct request_format make_format(bool is_memcached)
{
    struct request_format format;
    ck_assert_int_eq(request_format_init(&format, &dataset, is_memcached), TORC_OK);
    return format;
}

static struct request_format make(const char *prefix, uint64_t keys, size_t size)
{
    make_dataset((struct dataset_options){
        .prefix = bytes_of(prefix), .key_count = keys, .sizes = {.min = size, .max = size}});
    return make_format(false);
}

static void expect(struct buf *buf, const char *expected)
{
    ck_assert(!buf->failed);
    ck_assert_uint_eq(buf_size(buf), strlen(expected));
    ck_assert(bytes_equal(buf_bytes(buf), bytes_of(expected)));
    buf_reset(buf, SIZE_MAX);
}

START_TEST(get_has_padded_digits)
{
    struct request_format format = make("key:", 1000000, 64);
    struct buf buf = {0};
    request_append_get(&format, &buf, 0);
    expect(&buf, "*2\r\n$3\r\nGET\r\n$10\r\nkey:000000\r\n");
    request_append_get(&format, &buf, 999999);
    request_append_get(&format, &buf, 1203);
    expect(&buf, "*2\r\n$3\r\nGET\r\n$10\r\nkey:999999\r\n"
                 "*2\r\n$3\r\nGET\r\n$10\r\nkey:001203\r\n");
    buf_deinit(&buf);
    request_format_deinit(&format);
}
END_TEST

START_TEST(set_carries_the_value)
{
    struct request_format format = make("", 11, 3);
    struct bytes value = dataset_value(&dataset, 10);
    char expected[100];
    struct buf buf = {0};
    ck_assert_uint_eq(value.size, 3);
    (void)snprintf(expected, sizeof(expected), "*3\r\n$3\r\nSET\r\n$2\r\n10\r\n$3\r\n%.3s\r\n",
                   value.data);
    request_append_set(&format, &buf, 10);
    expect(&buf, expected);
    buf_deinit(&buf);
    request_format_deinit(&format);
}
END_TEST

START_TEST(empty_value_and_one_key)
{
    struct request_format format = make("p", 1, 0);
    struct buf buf = {0};
    request_append_set(&format, &buf, 0);
    expect(&buf, "*3\r\n$3\r\nSET\r\n$2\r\np0\r\n$0\r\n\r\n");
    buf_deinit(&buf);
    request_format_deinit(&format);
}
END_TEST

START_TEST(digits_suit_the_largest_index)
{
    static const struct {
        uint64_t keys;
        unsigned digits;
    } cases[] = {{1, 1}, {10, 1}, {11, 2}, {100, 2}, {101, 3}, {UINT64_C(1) << 48, 15}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct request_format format = make("k", cases[i].keys, 1);
        char key[DATASET_KEY_SIZE_MAX + 1] = "";
        ck_assert_uint_eq(dataset.digits, cases[i].digits);
        size_t size = dataset_key(&dataset, cases[i].keys - 1, key).size;
        ck_assert_uint_eq(size, 1 + cases[i].digits);
        key[size] = '\0';
        ck_assert_uint_eq(strtoull(key + 1, NULL, 10), cases[i].keys - 1);
        request_format_deinit(&format);
    }
}
END_TEST

START_TEST(key_is_the_one_that_is_sent)
{
    struct request_format format = make("key:", 1000, 8);
    char key[DATASET_KEY_SIZE_MAX];
    size_t size = dataset_key(&dataset, 42, key).size;
    struct buf buf = {0};
    request_append_get(&format, &buf, 42);
    ck_assert_ptr_nonnull(memmem(buf_head(&buf), buf_size(&buf), key, size));
    ck_assert_uint_eq(size, 7);
    ck_assert(memcmp(key, "key:042", 7) == 0);
    buf_deinit(&buf);
    request_format_deinit(&format);
}
END_TEST

START_TEST(trace_keys_have_any_length)
{
    struct trace trace = {0};
    buf_append_text(&trace.text, "a key\nb\n");
    ck_assert_int_eq(trace_index(&trace), TORC_OK);
    make_dataset(
        (struct dataset_options){.prefix = bytes_of("t:"), .key_count = 1, .trace = &trace});
    struct request_format format = make_format(false);
    struct buf buf = {0};
    request_append_get(&format, &buf, 0);
    expect(&buf, "*2\r\n$3\r\nGET\r\n$7\r\nt:a key\r\n");
    request_append_set(&format, &buf, 1);
    expect(&buf, "*3\r\n$3\r\nSET\r\n$3\r\nt:b\r\n$0\r\n\r\n");
    trace_deinit(&trace);
    buf_deinit(&buf);
    request_format_deinit(&format);
}
END_TEST

START_TEST(set_carries_the_ttl)
{
    static const char *const requests[] = {
        "*5\r\n$3\r\nSET\r\n$2\r\nk3\r\n$0\r\n\r\n$2\r\nEX\r\n$2\r\n60\r\n",
        "set k3 16 60 0\r\n\r\n"};
    make_dataset(
        (struct dataset_options){.prefix = bytes_of("k"), .key_count = 9, .ttl = {60, 60}});
    for (int is_memcached = 0; is_memcached <= 1; is_memcached++) {
        struct request_format format = make_format(is_memcached);
        struct buf buf = {0};
        request_append_set(&format, &buf, 3);
        expect(&buf, requests[is_memcached]);
        buf_deinit(&buf);
        request_format_deinit(&format);
    }
}
END_TEST

START_TEST(a_value_belongs_to_the_key_before_it)
{
    make_dataset((struct dataset_options){
        .prefix = bytes_of("k"), .key_count = 9, .sizes = {.min = 1, .max = 50}});
    struct request_template template = {.dataset = &dataset};
    ck_assert_int_eq(template_add(&template, "MSET __key__ __value__ __key__ <__value__>"),
                     TORC_OK);
    const struct bytes a = dataset_value(&dataset, 3);
    const struct bytes b = dataset_value(&dataset, 5);
    char expected[200];
    (void)snprintf(expected, sizeof(expected),
                   "*5\r\n$4\r\nMSET\r\n$2\r\nk3\r\n$%zu\r\n%.*s\r\n$2\r\nk5\r\n$%zu\r\n<%.*s>\r\n",
                   a.size, (int)a.size, a.data, b.size + 2, (int)b.size, b.data);
    struct buf buf = {0};
    template_write(&template, (const uint64_t[]){3, 5}, &buf);
    expect(&buf, expected);
    template_write_word(&template, 3, (const uint64_t[]){3, 5}, &buf);
    expect(&buf, "k5");
    buf_deinit(&buf);
    template_deinit(&template);
}
END_TEST

static int make_commands(struct request_template *template, const char *first, const char *second)
{
    make_dataset((struct dataset_options){.prefix = bytes_of("k"), .key_count = 100});
    *template = (struct request_template){.dataset = &dataset};
    int result = template_add(template, first);
    if (result == TORC_OK) {
        result = template_add(template, second);
    }
    if (result != TORC_OK) {
        template_deinit(template);
    }
    return result;
}

START_TEST(commands_have_their_keys_in_place)
{
    struct request_template template;
    struct buf buf = {0};
    ck_assert_int_eq(make_commands(&template, " MGET  __key__ {__key__}_", "X __same__ __value__ "),
                     TORC_OK);
    ck_assert_uint_eq(template.key_count, 2);
    template_write(&template, (const uint64_t[]){7, 42}, &buf);
    expect(&buf, "*3\r\n$4\r\nMGET\r\n$3\r\nk07\r\n$6\r\n{k42}_\r\n"
                 "*3\r\n$1\r\nX\r\n$3\r\nk42\r\n$0\r\n\r\n");
    buf_deinit(&buf);
    template_deinit(&template);
}
END_TEST

START_TEST(quotes_keep_a_word_together)
{
    struct request_template template;
    struct buf buf = {0};
    ck_assert_int_eq(make_commands(&template, "EVAL \"return \\\"a\\\" \\\\\" '' '__key__ \\'\\n'",
                                   "X {\"a\":1} it's \"a__key_\""),
                     TORC_OK);
    template_write(&template, (const uint64_t[]){7}, &buf);
    expect(&buf, "*4\r\n$4\r\nEVAL\r\n$12\r\nreturn \"a\" \\\r\n$0\r\n\r\n$7\r\nk07 '\\n\r\n"
                 "*4\r\n$1\r\nX\r\n$7\r\n{\"a\":1}\r\n$4\r\nit's\r\n$7\r\na__key_\r\n");
    buf_deinit(&buf);
    template_deinit(&template);
    ck_assert_int_eq(make_commands(&template, "PING", "ECHO \"a b"), TORC_EINVAL);
    ck_assert_int_eq(make_commands(&template, "PING", "ECHO 'a'b"), TORC_EINVAL);
    ck_assert_int_eq(make_commands(&template, "PING", "ECHO \"a\\"), TORC_EINVAL);
}
END_TEST

START_TEST(wrong_commands_are_refused)
{
    struct request_template template;
    struct buf many = {0};
    ck_assert_int_eq(make_commands(&template, "PING", " "), TORC_EINVAL);
    ck_assert_int_eq(make_commands(&template, "GET __same__", "GET __key__"), TORC_EINVAL);
    for (int i = 0; i < TEMPLATE_KEYS_MAX; i++) {
        buf_append_format(&many, "__key__ ");
    }
    buf_append(&many, "", 1);
    ck_assert_int_eq(make_commands(&template, buf_head(&many), "GET __key__"), TORC_ETOOBIG);
    ck_assert_int_eq(make_commands(&template, buf_head(&many), "GET __same__"), TORC_OK);
    template_deinit(&template);
    buf_deinit(&many);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("request");
    TCase *tcase = tcase_create("request");
    tcase_add_test(tcase, get_has_padded_digits);
    tcase_add_test(tcase, set_carries_the_value);
    tcase_add_test(tcase, empty_value_and_one_key);
    tcase_add_test(tcase, digits_suit_the_largest_index);
    tcase_add_test(tcase, key_is_the_one_that_is_sent);
    tcase_add_test(tcase, trace_keys_have_any_length);
    tcase_add_test(tcase, set_carries_the_ttl);
    tcase_add_test(tcase, a_value_belongs_to_the_key_before_it);
    tcase_add_test(tcase, commands_have_their_keys_in_place);
    tcase_add_test(tcase, quotes_keep_a_word_together);
    tcase_add_test(tcase, wrong_commands_are_refused);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
