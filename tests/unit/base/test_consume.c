#include "base/consume.h"

#include "base/buf.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SIZE (32u * 1024 * 1024 + 4321)

static size_t resident_bytes(void)
{
    unsigned long total = 0;
    unsigned long resident = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_eq(fscanf(file, "%lu %lu", &total, &resident), 2);
    fclose(file);
    return resident * (size_t)sysconf(_SC_PAGESIZE);
}

static char *make_pattern(size_t size)
{
    char *data = malloc(size);
    ck_assert_ptr_nonnull(data);
    for (size_t i = 0; i < size; i++) {
        data[i] = (char)(i * 2654435761u >> 13);
    }
    return data;
}

START_TEST(every_byte_arrives_wherever_it_lay)
{
    char *pattern = make_pattern(SIZE);
    for (size_t offset = 0; offset < 4097; offset += 1365) {
        char *from = malloc(SIZE + offset);
        char *to = malloc(SIZE);
        ck_assert(from != NULL && to != NULL);
        memset(from, 7, offset);
        memcpy(from + offset, pattern, SIZE);
        bytes_consume(to, from + offset, SIZE);
        ck_assert_int_eq(memcmp(to, pattern, SIZE), 0);
        for (size_t i = 0; i < offset; i++) {
            ck_assert_int_eq(from[i], 7); /* what lies before it stays */
        }
        free(from);
        free(to);
    }
    free(pattern);
}
END_TEST

START_TEST(it_does_not_take_memory_twice)
{
    char *from = make_pattern(SIZE);
    char *to = malloc(SIZE);
    ck_assert_ptr_nonnull(to);
    size_t before = resident_bytes();
    bytes_consume(to, from, SIZE);
    ck_assert_uint_lt(resident_bytes(), before + SIZE / 4);
    free(from);
    free(to);
}
END_TEST

START_TEST(a_small_one_is_only_copied)
{
    struct buf buf = {0};
    static const char text[] = "constant";
    buf_append_consuming(&buf, text, sizeof(text));
    buf_append_consuming(&buf, NULL, 0);
    ck_assert_str_eq(buf_head(&buf), "constant");
    ck_assert_uint_eq(buf_size(&buf), sizeof(text));
    buf_deinit(&buf);
}
END_TEST

START_TEST(a_huge_buffer_shrinks_as_it_is_consumed)
{
    char *pattern = make_pattern(SIZE);
    struct buf buf = {0};
    buf_append(&buf, pattern, SIZE);
    const size_t before = resident_bytes();
    const size_t step = 70001;
    for (size_t at = 0; buf_size(&buf) > step; at += step) {
        ck_assert_int_eq(memcmp(buf_head(&buf), pattern + at, step), 0);
        buf_consume_releasing(&buf, step);
    }
    ck_assert_uint_lt(resident_bytes(), before - SIZE / 2);
    buf_deinit(&buf);
    free(pattern);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("consume");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, every_byte_arrives_wherever_it_lay);
    tcase_add_test(tests, a_huge_buffer_shrinks_as_it_is_consumed);
    tcase_add_test(tests, it_does_not_take_memory_twice);
    tcase_add_test(tests, a_small_one_is_only_copied);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
