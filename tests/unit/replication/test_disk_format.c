/* The bytes of a segment, and how its reader tells the end from damage. */
#include "tests/unit/replication/support/memory_files.h"

#include <check.h>
#include <xxhash.h>

#define BATCHES 3

static struct memory_files files;
static uint64_t ends[BATCHES]; /* offsets */

static void set_up(void)
{
    memory_begin_segment(&files);
    for (size_t i = 0; i < BATCHES; i++) {
        memory_add_batch(&files, BATCH_OPS, BYTES_LITERAL("content"));
        ends[i] = buf_size(&files.segments[1]);
        if (i == 1) {
            memory_sync(&files); /* the last batch is not synced */
        }
    }
}

static void tear_down(void)
{
    memory_files_deinit(&files);
}

/* The number of good batches, or the error. */
static int read_as(uint32_t segment, bool only_checks)
{
    const struct disk_source source = memory_source(&files);
    struct segment_reader reader = {.only_checks = only_checks};
    struct read_batch batch = {0};
    int count = 0;
    int result = segment_reader_open(&reader, &source, segment);
    while (result == TORC_OK && (result = segment_reader_next(&reader, &batch)) == TORC_OK &&
           batch.kind != 0) {
        ck_assert_uint_eq(reader.offset, ends[count++]);
        if (!only_checks) {
            ck_assert(bytes_equal(batch.content, BYTES_LITERAL("content")));
            ck_assert_uint_eq(batch.place,
                              disk_place(segment, ends[count - 1] - batch.content.size));
        }
    }
    segment_reader_deinit(&reader);
    return result == TORC_OK ? count : result;
}

/* A reader that only checks must come to the same verdict. */
static int read_all(uint32_t segment)
{
    const int result = read_as(segment, false);
    ck_assert_int_eq(read_as(segment, true), result);
    return result;
}

START_TEST(a_header_comes_back)
{
    const struct segment_header written = memory_header(1);
    struct segment_header header;
    uint64_t synced = 0;
    ck_assert_int_eq(segment_header_decode(buf_bytes(&files.segments[1]), &header, &synced), 0);
    ck_assert(node_id_equal(&header.cluster_id, &written.cluster_id));
    ck_assert(node_id_equal(&header.node_id, &written.node_id));
    ck_assert_uint_eq(header.on_epoch, written.on_epoch);
    ck_assert_uint_eq(header.number, 1);
    ck_assert_uint_eq(synced, ends[1]);
    ck_assert_int_eq(read_all(1), BATCHES);
}
END_TEST

START_TEST(a_flip_is_damage_before_the_sync_point_and_the_end_after_it)
{
    for (uint64_t at = 0; at < ends[2]; at = at == 135 ? SEGMENT_BATCHES_AT : at + 1) {
        memory_flip(&files, disk_place(1, at));
        ck_assert_int_eq(read_all(1), at < ends[1] ? TORC_ECORRUPT : 2);
        memory_flip(&files, disk_place(1, at));
    }
}
END_TEST

START_TEST(a_cut_is_damage_before_the_sync_point_and_the_end_after_it)
{
    for (uint64_t size = ends[2] - 1; size > 0; size -= size > SEGMENT_BATCHES_AT - 8 ? 1 : 8) {
        memory_truncate(&files, disk_place(1, size));
        ck_assert_int_eq(read_all(1), size < ends[1] ? TORC_ECORRUPT : 2);
    }
    memory_truncate(&files, disk_place(1, 0));
    ck_assert_int_eq(read_all(1), TORC_ECORRUPT);
}
END_TEST

START_TEST(a_torn_sync_point_leaves_the_other_one)
{
    struct segment_header header;
    uint64_t synced = 0;
    memory_sync(&files);
    memory_flip(&files, disk_place(1, 2 * (uint64_t)SEGMENT_SECTOR_SIZE));
    ck_assert_int_eq(segment_header_decode(buf_bytes(&files.segments[1]), &header, &synced), 0);
    ck_assert_uint_eq(synced, ends[1]);
    memory_flip(&files, disk_place(1, SEGMENT_SECTOR_SIZE));
    ck_assert_int_eq(read_all(1), TORC_ECORRUPT);
}
END_TEST

START_TEST(a_batch_passes_only_at_its_place_in_its_file)
{
    const struct bytes batch = {buf_head(&files.segments[1]) + ends[0], ends[1] - ends[0]};
    struct segment_header other = memory_header(1);
    ck_assert_uint_eq(batch_check(batch, segment_seed(&other), ends[0]), BATCH_OPS);
    ck_assert_uint_eq(batch_check(batch, segment_seed(&other), ends[1]), 0);
    ck_assert_uint_eq(batch_check(batch, memory_seed(2), ends[0]), 0);
    other.on_epoch++;
    ck_assert_uint_eq(batch_check(batch, segment_seed(&other), ends[0]), 0);
    other = memory_header(1);
    other.node_id.bytes[0]++;
    ck_assert_uint_eq(batch_check(batch, segment_seed(&other), ends[0]), 0);
}
END_TEST

START_TEST(a_renamed_file_is_damage)
{
    files.last = 2;
    buf_append(&files.segments[2], buf_head(&files.segments[1]), ends[2]);
    ck_assert_int_eq(read_all(2), TORC_ECORRUPT);
    ck_assert_int_eq(read_all(3), TORC_ENOTFOUND);
}
END_TEST

START_TEST(a_later_version_is_not_taken_for_damage)
{
    char *header = buf_head(&files.segments[1]);
    header[8] = SEGMENT_VERSION_LAST + 1;
    const uint64_t sum = htole64(XXH3_64bits(header, 128));
    memcpy(header + 128, &sum, sizeof(sum));
    ck_assert_int_eq(read_all(1), TORC_EVERSION);
}
END_TEST

START_TEST(a_claim_may_leave_its_sets_to_the_one_before)
{
    struct disk_claim claim = {.cut = 9, .durable = 8, .wall_ms = 7};
    struct disk_claim read = {0};
    struct buf bytes = {0};
    slot_set_put(&claim.slots, 5, true);
    slot_set_put(&claim.left_out, SLOT_COUNT - 1, true);
    for (int same_sets = 0; same_sets <= 1; same_sets++) {
        claim.cut++;
        buf_reset(&bytes, 0);
        disk_claim_encode(&claim, same_sets, &bytes);
        ck_assert_int_eq(disk_claim_decode(buf_bytes(&bytes), &read), 0);
        ck_assert_mem_eq(&read, &claim, sizeof(claim));
    }
    ck_assert_uint_eq(buf_size(&bytes), 24);
    buf_append_text(&bytes, "x");
    ck_assert_int_eq(disk_claim_decode(buf_bytes(&bytes), &read), TORC_ECORRUPT);
    buf_deinit(&bytes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("disk_format");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, a_header_comes_back);
    tcase_add_test(tests, a_flip_is_damage_before_the_sync_point_and_the_end_after_it);
    tcase_add_test(tests, a_cut_is_damage_before_the_sync_point_and_the_end_after_it);
    tcase_add_test(tests, a_torn_sync_point_leaves_the_other_one);
    tcase_add_test(tests, a_batch_passes_only_at_its_place_in_its_file);
    tcase_add_test(tests, a_renamed_file_is_damage);
    tcase_add_test(tests, a_later_version_is_not_taken_for_damage);
    tcase_add_test(tests, a_claim_may_leave_its_sets_to_the_one_before);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
