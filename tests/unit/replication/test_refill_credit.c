/* The credit that a disk gives, beside a queue that is modelled here. */
#include "base/min_max.h"
#include "replication/disk/refill_credit.h"

#include <check.h>

#define MIB (UINT64_C(1) << 20)
#define STEP_MS 10
#define DISK_BYTES (MIB / 8) /* in each step: 12 MB a second */

static struct refill_credit credit;
static struct queue_look queue;

static void setup(void)
{
    credit = (struct refill_credit){0};
    queue = (struct queue_look){.now_ms = 1, .bound = UINT64_MAX / 2};
}

/* Returns the credit after a step in which so many bytes have come, and the disk has had time for
 * `written`. */
static int64_t step(uint64_t added, uint64_t written)
{
    queue.now_ms += STEP_MS;
    queue.end += added;
    queue.done += min_u64(written, queue.end - queue.done);
    queue.size = queue.end - queue.done;
    return refill_credit_follow(&credit, &queue);
}

/* The first credit that is not 0, after refills have overfilled the queue. */
static int64_t await_credit(uint64_t of_clients)
{
    int64_t given = step(24 * MIB, 0);
    for (unsigned steps = 0; given == 0; steps++) {
        ck_assert_uint_lt(steps, 2000);
        given = step(of_clients, DISK_BYTES);
    }
    return given;
}

START_TEST(the_credit_is_the_room_in_a_part_of_the_queue)
{
    ck_assert_int_eq(step(0, 0), 16 * MIB);
    ck_assert_int_eq(step(10 * MIB, 0), 6 * MIB);
    ck_assert_int_eq(step(10 * MIB, 0), 0);
    queue.bound = 3 * MIB;
    ck_assert_int_eq(step(0, 19 * MIB), MIB);
}
END_TEST

START_TEST(refills_wait_beside_clients_that_leave_the_disk_some_time)
{
    ck_assert_int_le(await_credit(DISK_BYTES / 10 * 9), DISK_BYTES);
}
END_TEST

START_TEST(refills_do_not_wait_beside_clients_that_take_all_of_it)
{
    static const uint64_t rates[] = {DISK_BYTES - 1, DISK_BYTES, 2 * DISK_BYTES};
    ck_assert_int_eq(await_credit(rates[_i]), REFILL_CREDIT_UNLIMITED);
    ck_assert_int_eq(step(0, DISK_BYTES), REFILL_CREDIT_UNLIMITED);
    ck_assert_int_eq(step(0, UINT64_MAX), 16 * MIB);
    ck_assert_int_eq(step(16 * MIB, 0), 0);
}
END_TEST

START_TEST(neither_a_long_sync_nor_a_short_burst_ends_the_wait)
{
    ck_assert_int_eq(step(20 * MIB, 0), 0);
    for (unsigned i = 0; i < 3000 / STEP_MS; i++) {
        ck_assert_int_eq(step(0, 0), 0);
    }
    ck_assert_int_gt(step(0, UINT64_MAX), 0);
    ck_assert_int_eq(step(20 * MIB, 0), 0);
    for (unsigned i = 0; i < 500 / STEP_MS; i++) {
        ck_assert_int_eq(step(MIB, MIB), 0);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("refill_credit");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, the_credit_is_the_room_in_a_part_of_the_queue);
    tcase_add_test(tests, refills_wait_beside_clients_that_leave_the_disk_some_time);
    tcase_add_loop_test(tests, refills_do_not_wait_beside_clients_that_take_all_of_it, 0, 3);
    tcase_add_test(tests, neither_a_long_sync_nor_a_short_burst_ends_the_wait);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
