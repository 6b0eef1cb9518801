/* What files give. Each operation has a letter as its payload, so a state reads as a word. */
#include "tests/unit/replication/support/memory_files.h"

#include <check.h>

#define NONE "(none)"

static struct memory_files files;
static struct disk_index *indexed;
static char word[64];

static void set_up(void)
{
    memory_begin_segment(&files);
}

static void tear_down(void)
{
    disk_index_destroy(indexed);
    indexed = NULL;
    memory_files_deinit(&files);
}

static uint64_t add(enum op_kind kind, uint16_t slot, uint64_t count, const char *letter)
{
    const struct op op = {
        .kind = (uint8_t)kind, .slot = slot, .view_epoch = count, .payload = bytes_of(letter)};
    return memory_add_op(&files, &op);
}

static void add_whole(uint16_t slot, uint64_t count, const char *letter)
{
    add(OP_REFILL_BEGIN, slot, count, "[");
    add(OP_REFILL_KEY, slot, count, letter);
    add(OP_REFILL_END, slot, count, "]");
}

static void add_resume(uint16_t slot, uint64_t count, struct disk_target from)
{
    memory_add_op(&files, &(struct op){.kind = OP_STORED_RESUME,
                                       .slot = slot,
                                       .view_epoch = count,
                                       .epoch = from.place,
                                       .sequence = from.limit});
}

static void read_from(uint32_t first, uint64_t synced)
{
    const struct disk_source source = memory_source(&files);
    disk_index_destroy(indexed);
    ck_assert_int_eq(disk_index_create(&source, first, files.last, synced, &indexed), 0);
}

static void spell(void *context, const struct op *op)
{
    (void)context;
    strncat(word, op->payload.data, op->payload.size);
}

static const char *state(uint16_t slot, struct disk_target target)
{
    static struct disk_target targets[SLOT_COUNT];
    const struct disk_source source = memory_source(&files);
    if (disk_index_needs(indexed, slot, target) == 0) {
        return NONE;
    }
    word[0] = '\0';
    targets[slot] = target;
    ck_assert_int_eq(disk_index_visit(indexed, &source, targets, spell, NULL), 0);
    targets[slot] = (struct disk_target){0};
    return word;
}

static const char *all_of(uint16_t slot)
{
    return state(slot, disk_index_all(indexed));
}

static const char *at_cut(uint16_t slot, uint64_t cut)
{
    return state(slot, disk_index_cut(indexed, slot, cut));
}

static void expect_damage(uint64_t place, int error)
{
    size_t count = 0;
    const struct disk_damage *damages = disk_index_damages(indexed, &count);
    ck_assert_uint_eq(count, 1);
    ck_assert_uint_eq(damages[0].place, place);
    ck_assert_int_eq(damages[0].error, error);
}

START_TEST(a_slot_is_its_whole_copy_and_the_effects_after_it)
{
    add(OP_EFFECT, 0, 1, "x");
    add_whole(0, 1, "A");
    add_whole(1, 1, "B");
    add(OP_EFFECT, 0, 2, "a");
    add(OP_EFFECT, 1, 2, "b");
    add(OP_EFFECT, 2, 2, "x");
    read_from(1, 0);
    ck_assert_str_eq(all_of(0), "[A]a");
    ck_assert_str_eq(all_of(1), "[B]b");
    ck_assert_str_eq(all_of(2), NONE);
    ck_assert_uint_eq(indexed->key_count, 2);
}
END_TEST

START_TEST(a_cut_needs_a_claim_and_has_only_what_is_below_it)
{
    add_whole(0, 1, "A");
    add_whole(1, 1, "B");
    add(OP_EFFECT, 0, 4, "a");
    add(OP_EFFECT, 0, 5, "b");
    memory_add_claim(&files, 5, 0, 1);
    add(OP_EFFECT, 0, 6, "c");
    read_from(1, 0);
    ck_assert_str_eq(at_cut(0, 5), "[A]a");
    ck_assert_str_eq(at_cut(0, 6), NONE);
    ck_assert_str_eq(at_cut(1, 5), NONE);
}
END_TEST

/* The effects that come during a checkpoint belong to the old chain: the new copy has them. */
START_TEST(a_checkpoint_counts_when_it_has_ended_below_the_cut)
{
    add_whole(0, 1, "A");
    memory_begin_segment(&files);
    add(OP_REFILL_BEGIN, 0, 2, "[");
    add(OP_EFFECT, 0, 2, "a");
    add(OP_REFILL_KEY, 0, 2, "B");
    read_from(1, 0);
    ck_assert_str_eq(all_of(0), "[A]a");

    add(OP_REFILL_END, 0, 3, "]");
    add(OP_EFFECT, 0, 3, "b");
    memory_add_claim(&files, 3, 0, 1);
    memory_add_claim(&files, 4, 3, 1);
    read_from(1, 0);
    ck_assert_str_eq(at_cut(0, 3), "[A]a");
    ck_assert_str_eq(at_cut(0, 4), "[B]b");
    ck_assert_uint_eq(disk_index_needs(indexed, 0, disk_index_cut(indexed, 0, 3)), 1);
    ck_assert_uint_eq(disk_index_needs(indexed, 0, disk_index_cut(indexed, 0, 4)), 2);
    read_from(2, 0);
    ck_assert_str_eq(at_cut(0, 3), NONE);
    ck_assert_str_eq(at_cut(0, 4), "[B]b");
}
END_TEST

START_TEST(a_copy_whose_beginning_was_deleted_gives_nothing)
{
    add(OP_REFILL_BEGIN, 0, 1, "[");
    memory_begin_segment(&files);
    add(OP_REFILL_KEY, 0, 1, "A");
    add(OP_REFILL_END, 0, 1, "]");
    read_from(2, 0);
    ck_assert_str_eq(all_of(0), NONE);
}
END_TEST

START_TEST(a_slot_that_has_moved_away_still_gives_its_earlier_cut)
{
    add_whole(0, 1, "A");
    memory_add_claim(&files, 2, 0, 1);
    add(OP_STORED_GONE, 0, 3, "");
    read_from(1, 0);
    ck_assert_str_eq(all_of(0), NONE);
    ck_assert_str_eq(at_cut(0, 2), "[A]");
}
END_TEST

START_TEST(what_lay_beyond_a_loaded_cut_never_comes_back)
{
    add_whole(0, 1, "A");
    add(OP_EFFECT, 0, 1, "a");
    add(OP_EFFECT, 0, 2, "x");
    const uint64_t claim = memory_add_claim(&files, 2, 0, 1);
    add_whole(0, 3, "X");
    memory_begin_segment(&files);
    add_resume(0, 10, (struct disk_target){claim, 2});
    add(OP_EFFECT, 0, 10, "b");
    const uint64_t end = memory_end(&files);
    memory_begin_segment(&files);
    add_resume(0, 20, (struct disk_target){end, UINT64_MAX});
    add(OP_EFFECT, 0, 20, "c");
    read_from(1, 0);
    ck_assert_str_eq(all_of(0), "[A]abc");
    ck_assert_uint_eq(disk_index_needs(indexed, 0, disk_index_all(indexed)), 1);
}
END_TEST

START_TEST(damage_takes_the_chains_that_cross_it)
{
    add_whole(0, 1, "A");
    add_whole(1, 1, "B");
    memory_add_claim(&files, 2, 0, 2);
    add(OP_EFFECT, 0, 2, "a");
    const uint64_t place = add(OP_EFFECT, 1, 2, "b");
    memory_sync(&files);
    memory_begin_segment(&files);
    add_whole(1, 3, "C");
    memory_flip(&files, place);
    read_from(1, 0);
    expect_damage(place - BATCH_HEADER_SIZE, TORC_ECORRUPT);
    ck_assert_str_eq(all_of(0), NONE);
    ck_assert_str_eq(all_of(1), "[C]");
    ck_assert_str_eq(at_cut(0, 2), NONE); /* a later cut may have been durable */
    ck_assert_str_eq(state(0, disk_index_before_damage(indexed)), "[A]a");
}
END_TEST

START_TEST(a_torn_end_is_damage_only_if_somebody_has_relied_on_it)
{
    add_whole(0, 1, "A");
    const uint64_t place = add(OP_EFFECT, 0, 1, "a");
    const uint64_t end = memory_end(&files);
    memory_truncate(&files, place);
    read_from(1, 0);
    ck_assert_str_eq(all_of(0), "[A]");

    read_from(1, end);
    expect_damage(place - BATCH_HEADER_SIZE, TORC_ECORRUPT);
    ck_assert_str_eq(all_of(0), NONE);

    memory_begin_segment(&files);
    add_resume(0, 10, (struct disk_target){end, UINT64_MAX});
    read_from(1, 0);
    ck_assert_str_eq(all_of(0), NONE);
}
END_TEST

START_TEST(a_missing_file_is_damage)
{
    add_whole(0, 1, "A");
    memory_begin_segment(&files);
    add(OP_EFFECT, 0, 1, "a");
    files.missing[2] = true;
    read_from(1, 0);
    expect_damage(disk_place(2, 0), TORC_ENOTFOUND);
    ck_assert_str_eq(all_of(0), NONE);
}
END_TEST

START_TEST(a_good_checksum_does_not_excuse_its_content)
{
    add_whole(0, 1, "A");
    const uint64_t end = memory_end(&files);
    add_resume(0, 2, (struct disk_target){end + 1000, 1});
    read_from(1, 0);
    expect_damage(end, TORC_ECORRUPT);
    memory_truncate(&files, end);
    memory_add_batch(&files, BATCH_OPS, BYTES_LITERAL("no operation"));
    read_from(1, 0);
    expect_damage(end, TORC_ECORRUPT);
}
END_TEST

static bool damage_is_gone(void)
{
    const struct disk_source source = memory_source(&files);
    size_t count = 0;
    const struct disk_damage *damages = disk_index_damages(indexed, &count);
    bool is_gone;
    ck_assert_uint_eq(count, 1);
    ck_assert_int_eq(disk_damage_recheck(damages, &source, &is_gone), 0);
    return is_gone;
}

START_TEST(damage_is_gone_when_its_place_can_be_read)
{
    add_whole(0, 1, "A");
    const uint64_t places[] = {disk_place(1, 20), add(OP_EFFECT, 0, 1, "a")};
    memory_sync(&files);
    for (size_t i = 0; i < 2; i++) {
        memory_flip(&files, places[i]);
        read_from(1, 0);
        ck_assert(!damage_is_gone());
        memory_flip(&files, places[i]);
        ck_assert(damage_is_gone());
    }
}
END_TEST

START_TEST(a_missing_file_is_back_even_if_it_cannot_be_read)
{
    files.missing[1] = true;
    read_from(1, 0);
    ck_assert(!damage_is_gone());
    files.missing[1] = false;
    files.read_result = TORC_EIO;
    ck_assert(damage_is_gone());
    read_from(1, 0);
    ck_assert(!damage_is_gone());
}
END_TEST

START_TEST(a_batch_that_makes_no_sense_stays_damage)
{
    memory_add_batch(&files, BATCH_OPS, BYTES_LITERAL("no operation"));
    add_whole(0, 1, "A");
    read_from(1, 0);
    ck_assert(!damage_is_gone());
}
END_TEST

START_TEST(the_claim_of_the_durable_cut_outlasts_many_later_ones)
{
    add_whole(0, 1, "A");
    for (uint64_t cut = 2; cut < 3 * (uint64_t)DISK_CLAIMS_KEPT; cut++) {
        memory_add_claim(&files, cut, cut > 5 ? 5 : 0, 1);
    }
    read_from(1, 0);
    ck_assert_str_eq(at_cut(0, 5), "[A]");
    ck_assert_str_eq(at_cut(0, 6), NONE);
    ck_assert_str_eq(at_cut(0, 3 * DISK_CLAIMS_KEPT - 1), "[A]");
}
END_TEST

START_TEST(a_read_that_is_ended_is_no_damage)
{
    const struct disk_source source = memory_source(&files);
    files.read_result = TORC_ECLOSED;
    ck_assert_int_eq(disk_index_create(&source, 1, 1, 0, &indexed), TORC_ECLOSED);
    files.read_result = TORC_EIO;
    read_from(1, 0);
    expect_damage(disk_place(1, 0), TORC_EIO);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("disk_index");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, a_slot_is_its_whole_copy_and_the_effects_after_it);
    tcase_add_test(tests, a_cut_needs_a_claim_and_has_only_what_is_below_it);
    tcase_add_test(tests, a_checkpoint_counts_when_it_has_ended_below_the_cut);
    tcase_add_test(tests, a_copy_whose_beginning_was_deleted_gives_nothing);
    tcase_add_test(tests, a_slot_that_has_moved_away_still_gives_its_earlier_cut);
    tcase_add_test(tests, what_lay_beyond_a_loaded_cut_never_comes_back);
    tcase_add_test(tests, damage_takes_the_chains_that_cross_it);
    tcase_add_test(tests, a_torn_end_is_damage_only_if_somebody_has_relied_on_it);
    tcase_add_test(tests, a_missing_file_is_damage);
    tcase_add_test(tests, a_good_checksum_does_not_excuse_its_content);
    tcase_add_test(tests, damage_is_gone_when_its_place_can_be_read);
    tcase_add_test(tests, a_missing_file_is_back_even_if_it_cannot_be_read);
    tcase_add_test(tests, a_batch_that_makes_no_sense_stays_damage);
    tcase_add_test(tests, the_claim_of_the_durable_cut_outlasts_many_later_ones);
    tcase_add_test(tests, a_read_that_is_ended_is_no_damage);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
