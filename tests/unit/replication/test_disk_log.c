#include "replication/disk/disk_log.h"

#include <check.h>
#include <stdlib.h>

static struct disk_log *disk;
static const struct slot_set slot_0 = {{1}};

static void set_up(void)
{
    disk = calloc(1, sizeof(*disk));
    disk->queued_max = UINT64_MAX;
    disk_log_open(disk, 1);
}

static void tear_down(void)
{
    disk_log_deinit(disk);
    ck_assert_uint_eq(disk->queued, 0);
    free(disk);
}

/* True if the log has taken it. */
static bool add(enum op_kind kind, uint64_t count, enum disk_cause cause)
{
    const uint64_t queued = disk->queued;
    disk_log_add(disk, &(struct op){.kind = (uint8_t)kind, .view_epoch = count}, cause, NULL);
    return disk->queued > queued;
}

static void add_whole(uint64_t count, enum disk_cause cause)
{
    ck_assert(add(OP_REFILL_BEGIN, count, cause));
    ck_assert(add(OP_REFILL_END, count, cause));
}

/* Writes what is queued. Returns the number of batches, and the size of the last one. */
static unsigned drain(size_t *last_size)
{
    unsigned count = 0;
    for (; disk->first != NULL; count++) {
        struct disk_batch *batch = disk_log_take(disk);
        *last_size = disk_batch_size(batch) - BATCH_HEADER_SIZE;
        disk_batch_destroy(disk_log_give_back(disk, batch));
    }
    ck_assert_uint_eq(disk->queued, 0);
    ck_assert_uint_eq(disk->held, 0);
    ck_assert_uint_eq(disk->done, disk->end);
    return count;
}

START_TEST(effects_are_taken_only_after_a_whole_copy)
{
    ck_assert(!add(OP_EFFECT, 1, DISK_CHANGE));
    ck_assert(!add(OP_REFILL_KEY, 1, DISK_CHANGE));
    ck_assert_uint_eq(disk->position, 2 * (uint64_t)OP_HEADER_SIZE);
    add_whole(1, DISK_CHECKPOINT);
    ck_assert(add(OP_EFFECT, 1, DISK_CHANGE));
    ck_assert(add(OP_STORED_GONE, 1, DISK_CHANGE));
    ck_assert(!add(OP_EFFECT, 1, DISK_CHANGE));
}
END_TEST

START_TEST(of_encoded_effects_only_those_with_a_chain_are_taken)
{
    static const uint16_t slots[] = {1, 0, 0, 1, 0, 1};
    struct buf all = {0};
    struct buf chained = {0};
    size_t size = 0;
    add_whole(1, DISK_CHECKPOINT);
    (void)drain(&size);
    for (uint64_t i = 0; i < sizeof(slots) / sizeof(*slots); i++) {
        const struct op op = {
            .kind = OP_EFFECT, .slot = slots[i], .view_epoch = 10 + i, .payload = {"abcdef", i}};
        op_encode(&all, &op);
        if (op.slot == 0) {
            op_encode(&chained, &op);
        }
    }
    const uint64_t position = disk->position;
    disk_log_add_effects(disk, buf_bytes(&all));
    ck_assert_uint_eq(disk->position, position + buf_size(&all));
    ck_assert_uint_eq(disk->end, disk->position - (OP_HEADER_SIZE + 5));
    ck_assert_uint_eq(disk->effect_bytes, buf_size(&chained));
    ck_assert_uint_eq(disk->highest_count, 14);
    ck_assert_uint_eq(disk->queued, BATCH_HEADER_SIZE + buf_size(&chained));
    ck_assert_mem_eq(buf_head(&disk->first->bytes) + BATCH_HEADER_SIZE, buf_head(&chained),
                     buf_size(&chained));
    disk->queued_max = 0;
    disk_log_add_effects(disk, buf_bytes(&all));
    ck_assert_int_eq(disk->state, DISK_LOG_BROKEN);
    ck_assert_uint_eq(disk->position, position + 2 * buf_size(&all));
    buf_deinit(&all);
    buf_deinit(&chained);
}
END_TEST

START_TEST(chains_end_when_the_log_closes)
{
    add_whole(1, DISK_CHECKPOINT);
    disk_log_close(disk);
    ck_assert(!add(OP_EFFECT, 1, DISK_CHANGE));
    disk_log_open(disk, 2);
    ck_assert(!add(OP_EFFECT, 1, DISK_CHANGE));
    ck_assert(!disk_log_can_claim(disk, &slot_0, 5));
}
END_TEST

START_TEST(a_checkpoint_keeps_earlier_cuts_and_a_refill_does_not)
{
    ck_assert(!disk_log_can_claim(disk, &slot_0, 5));
    add_whole(3, DISK_CHECKPOINT);
    ck_assert(!disk_log_can_claim(disk, &slot_0, 3));
    ck_assert(disk_log_can_claim(disk, &slot_0, 4));
    add_whole(7, DISK_CHECKPOINT);
    ck_assert(disk_log_can_claim(disk, &slot_0, 4));
    add_whole(9, DISK_CHANGE);
    ck_assert(!disk_log_can_claim(disk, &slot_0, 9));
    ck_assert(disk_log_can_claim(disk, &slot_0, 10));
}
END_TEST

START_TEST(an_effect_that_comes_late_ends_earlier_cuts)
{
    const struct op missed = {.kind = OP_EFFECT, .flags = OP_FLAG_MISSED, .view_epoch = 6};
    add_whole(1, DISK_CHECKPOINT);
    disk_log_add(disk, &missed, DISK_CHANGE, NULL);
    ck_assert(!disk_log_can_claim(disk, &slot_0, 6));
    ck_assert(disk_log_can_claim(disk, &slot_0, 7));
}
END_TEST

START_TEST(old_segments_stay_until_the_cut_has_passed_what_replaces_them)
{
    add_whole(1, DISK_CHECKPOINT);
    disk->segment = 2;
    ck_assert(add(OP_REFILL_BEGIN, 4, DISK_CHECKPOINT));
    disk->segment = 3;
    ck_assert_uint_eq(disk_log_needs(disk, 9), 1);
    ck_assert(add(OP_REFILL_END, 5, DISK_CHECKPOINT));
    ck_assert_uint_le(disk_log_needs(disk, 5), 1);
    ck_assert_uint_eq(disk_log_needs(disk, 6), 2);
}
END_TEST

START_TEST(a_queue_over_its_limit_breaks_the_log)
{
    add_whole(1, DISK_CHECKPOINT);
    disk->queued_max = disk->queued;
    ck_assert(add(OP_EFFECT, 1, DISK_CHANGE));
    ck_assert(!add(OP_EFFECT, 1, DISK_CHANGE));
    ck_assert(disk->state == DISK_LOG_BROKEN && disk->queued == 0);
    ck_assert(!disk_log_can_claim(disk, &slot_0, 5));
    ck_assert_uint_eq(disk_log_needs(disk, 5), 0);
}
END_TEST

START_TEST(operations_share_a_batch_within_a_segment)
{
    size_t size = 0;
    add_whole(1, DISK_CHECKPOINT);
    ck_assert_uint_eq(drain(&size), 1);
    ck_assert_uint_eq(size, 2 * (size_t)OP_HEADER_SIZE);
    add(OP_EFFECT, 1, DISK_CHANGE);
    disk->segment = 2;
    add(OP_EFFECT, 1, DISK_CHANGE);
    ck_assert_uint_eq(drain(&size), 2);
}
END_TEST

START_TEST(a_large_batch_is_moved_only_if_it_is_taken)
{
    const struct op op = {.kind = OP_EFFECT, .payload = BYTES_LITERAL("large")};
    struct disk_batch *large = disk_batch_create(&op, false);
    size_t size = 0;
    disk_log_add(disk, &op, DISK_CHANGE, &large);
    ck_assert_ptr_nonnull(large);
    add_whole(1, DISK_CHECKPOINT);
    disk_log_add(disk, &op, DISK_CHANGE, &large);
    ck_assert_ptr_null(large);
    ck_assert_uint_eq(drain(&size), 2);
    ck_assert_uint_eq(size, op_size(&op));
}
END_TEST

START_TEST(a_break_ends_a_loan_and_frees_all_but_the_batch_that_is_being_written)
{
    static const char value[2 * DISK_BATCH_SIZE];
    const struct op op = {.kind = OP_EFFECT, .more = {{value, sizeof(value)}}};
    struct disk_batch *lent = disk_batch_create(&op, true);
    size_t size = 0;
    add_whole(1, DISK_CHECKPOINT);
    drain(&size);
    disk_log_add(disk, &op, DISK_CHANGE, &lent);
    ck_assert_uint_lt(disk->held, DISK_BATCH_SIZE);
    ck_assert(add(OP_EFFECT, 1, DISK_CHANGE));
    lent = disk_log_take(disk);
    ck_assert_uint_eq(disk_batch_size(lent), BATCH_HEADER_SIZE + op_size(&op));
    ck_assert_uint_lt(disk->done, lent->end);
    disk_log_break(disk);
    ck_assert_uint_ge(disk->done, lent->end);
    ck_assert_uint_eq(disk_log_memory(disk), lent->bytes.capacity);
    disk_batch_destroy(disk_log_give_back(disk, lent));
}
END_TEST

START_TEST(a_claim_has_its_sets_when_they_change_and_in_each_segment)
{
    struct disk_claim claim = {.slots = slot_0};
    const bool has_sets[] = {true, false, true, true, false};
    for (size_t i = 0; i < sizeof(has_sets); i++) {
        size_t size = 0;
        disk->segment += i == 2;
        slot_set_put(&claim.left_out, 1, i >= 3);
        disk_log_claim(disk, &claim);
        ck_assert_uint_eq(drain(&size), 1);
        ck_assert_int_eq(size > sizeof(slot_0), has_sets[i]);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("disk_log");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, effects_are_taken_only_after_a_whole_copy);
    tcase_add_test(tests, of_encoded_effects_only_those_with_a_chain_are_taken);
    tcase_add_test(tests, chains_end_when_the_log_closes);
    tcase_add_test(tests, a_checkpoint_keeps_earlier_cuts_and_a_refill_does_not);
    tcase_add_test(tests, an_effect_that_comes_late_ends_earlier_cuts);
    tcase_add_test(tests, old_segments_stay_until_the_cut_has_passed_what_replaces_them);
    tcase_add_test(tests, a_queue_over_its_limit_breaks_the_log);
    tcase_add_test(tests, operations_share_a_batch_within_a_segment);
    tcase_add_test(tests, a_large_batch_is_moved_only_if_it_is_taken);
    tcase_add_test(tests, a_break_ends_a_loan_and_frees_all_but_the_batch_that_is_being_written);
    tcase_add_test(tests, a_claim_has_its_sets_when_they_change_and_in_each_segment);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
