/* Unmapping read-only data. */
#include "node/os/allocator.h"
#include "node/os/loader_pages.h"

#include <check.h>

#define TABLE_SIZE (4u * 1024 * 1024) /* the kernel counts resident pages only roughly */

static const unsigned char table[TABLE_SIZE] = {1, [TABLE_SIZE / 2] = 2};
/* Read-only too, but only since the loader has written the addresses. */
static const char *const relocated[4096] = {[2048] = "relocated"};

static unsigned sum_of_table(void)
{
    unsigned sum = 0;
    for (size_t at = 0; at < TABLE_SIZE; at += 1024) {
        sum += ((const volatile unsigned char *)table)[at];
    }
    return sum;
}

START_TEST(pages_leave_the_resident_size_and_come_back_unchanged)
{
    ck_assert_uint_eq(sum_of_table(), 3);
    const uint64_t before = allocator_resident_bytes();
    loader_pages_release();
#ifdef __x86_64__ /* elsewhere, linkers put read-only data into the segment of the code */
    ck_assert_uint_lt(allocator_resident_bytes(), before - TABLE_SIZE / 2);
#else
    (void)before;
#endif
    ck_assert_uint_eq(sum_of_table(), 3);
    const volatile size_t index = 2048;
    ck_assert_str_eq(relocated[index], "relocated");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("loader_pages");
    TCase *tests = tcase_create("loader_pages");
    tcase_add_test(tests, pages_leave_the_resident_size_and_come_back_unchanged);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
