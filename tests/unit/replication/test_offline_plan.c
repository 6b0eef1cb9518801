/* What is taken from the files of stopped nodes, without a view. Of three slots, A has 0 and 1, B
 * has 1 and 2, and C has 2 and 0. A plan reads as a word with a letter for each slot: its node, in
 * lower case if the slot is older, or a dash if it is missing. */
#include "replication/disk/offline_plan.h"
#include "tests/unit/replication/support/memory_files.h"

#include <check.h>

#define NODES 3
#define SLOTS 3
#define CUT(number) (persistence_first_count(5) + (number))

enum { A, B, C };

static struct memory_files files[NODES];
static struct slot_set owned[NODES];
static bool is_whole[NODES];
static struct offline_node nodes[NODES];
static struct offline_plan plan;

static uint64_t add(int node, enum op_kind kind, uint16_t slot, uint64_t count, uint64_t sequence)
{
    const struct op op = {
        .kind = (uint8_t)kind, .slot = slot, .view_epoch = count, .epoch = 5, .sequence = sequence};
    return memory_add_op(&files[node], &op);
}

static void add_copy(int node, uint16_t slot)
{
    add(node, OP_REFILL_BEGIN, slot, CUT(1), 0);
    add(node, OP_REFILL_END, slot, CUT(1), 0);
}

static void claim_leaving_out(int node, uint64_t cut, uint64_t durable, int left_out)
{
    struct disk_claim claim = {.cut = cut, .durable = durable, .slots = owned[node]};
    struct buf bytes = {0};
    if (left_out >= 0) {
        slot_set_put(&claim.left_out, (unsigned)left_out, true);
    }
    disk_claim_encode(&claim, false, &bytes);
    memory_add_batch(&files[node], BATCH_CLAIM, buf_bytes(&bytes));
    memory_sync(&files[node]);
    buf_deinit(&bytes);
}

static void claim(int node, uint64_t cut, uint64_t durable)
{
    claim_leaving_out(node, cut, durable, -1);
}

static void set_up(void)
{
    for (int node = 0; node < NODES; node++) {
        owned[node] = (struct slot_set){0};
        is_whole[node] = false;
        memory_begin_segment(&files[node]);
        for (int i = 0; i < 2; i++) {
            slot_set_put(&owned[node], (unsigned)(node + i) % SLOTS, true);
            add_copy(node, (uint16_t)((node + i) % SLOTS));
        }
        claim(node, CUT(2), 0);
    }
}

static void tear_down(void)
{
    for (int node = 0; node < NODES; node++) {
        memory_files_deinit(&files[node]);
    }
}

/* `given` has the letters of the nodes whose files are there. */
static const char *plan_of(const char *given)
{
    static char word[SLOTS + 1];
    struct disk_index *indexes[NODES];
    const size_t count = strlen(given);
    for (size_t i = 0; i < count; i++) {
        const int node = given[i] - 'A';
        const struct disk_source source = memory_source(&files[node]);
        ck_assert_int_eq(disk_index_create(&source, 1, files[node].last, 0, &indexes[i]), 0);
        memset(&nodes[i], 0, sizeof(nodes[i]));
        nodes[i].index = indexes[i];
        nodes[i].files.is_whole = is_whole[node];
        holdings_read_index(&nodes[i].files, indexes[i]);
        ck_assert_int_eq(offline_read_positions(&nodes[i], &source), 0);
    }
    offline_plan(NULL, nodes, count, &plan);
    for (size_t slot = 0; slot < SLOTS; slot++) {
        const struct offline_choice *choice = &plan.slots[slot];
        const int letter = given[choice->node] + (choice->is_current ? 0 : 'a' - 'A');
        word[slot] = (char)(choice->target.place == 0 ? '-' : letter);
    }
    for (size_t i = 0; i < count; i++) {
        disk_index_destroy(indexes[i]);
    }
    return word;
}

START_TEST(the_highest_cut_with_most_slots_is_taken)
{
    claim(B, CUT(3), CUT(2));
    ck_assert_str_eq(plan_of("ABC"), "AAB");
    ck_assert_uint_eq(plan.slots[2].target.limit, CUT(2));
    ck_assert(!plan.is_whole);
    ck_assert_str_eq(plan_of("B"), "-BB");
    ck_assert_uint_eq(plan.slots[2].target.limit, CUT(3));
    claim(C, CUT(3), CUT(2));
    ck_assert_str_eq(plan_of("ABC"), "CBB");
    ck_assert_uint_eq(plan.slots[0].target.limit, CUT(3));
}
END_TEST

START_TEST(no_slot_goes_back_behind_a_durable_cut)
{
    claim(B, CUT(3), CUT(2));
    claim(B, CUT(4), CUT(3));
    ck_assert_str_eq(plan_of("AB"), "aBB");
    ck_assert_uint_eq(plan.slots[0].target.limit, CUT(2));
    ck_assert_uint_eq(plan.slots[1].target.limit, CUT(4));
}
END_TEST

START_TEST(of_whole_copies_the_highest_position_is_taken)
{
    is_whole[A] = is_whole[B] = is_whole[C] = true;
    add(B, OP_EFFECT, 1, CUT(2), 1);
    add(C, OP_EFFECT, 0, CUT(2), 1);
    ck_assert_str_eq(plan_of("ABC"), "CBB");
    ck_assert(plan.is_whole);
    ck_assert_uint_eq(plan.slots[1].target.limit, UINT64_MAX);
}
END_TEST

START_TEST(one_slot_without_whole_files_takes_all_to_the_cut)
{
    is_whole[A] = true;
    ck_assert_str_eq(plan_of("AB"), "AAB");
    ck_assert(!plan.is_whole);
    ck_assert_uint_eq(plan.slots[0].target.limit, CUT(2));
}
END_TEST

START_TEST(whole_files_of_a_node_that_has_stopped_earlier_are_older)
{
    is_whole[A] = is_whole[B] = true;
    claim(B, CUT(3), CUT(2));
    claim(B, CUT(4), CUT(3));
    ck_assert_str_eq(plan_of("AB"), "aBB");
}
END_TEST

START_TEST(whole_files_fit_a_cut_that_leaves_their_slot_out)
{
    is_whole[A] = true;
    claim_leaving_out(B, CUT(3), CUT(2), 0);
    claim_leaving_out(B, CUT(4), CUT(3), 0);
    ck_assert_str_eq(plan_of("AB"), "ABB");
    ck_assert_uint_eq(plan.slots[0].target.limit, UINT64_MAX);
    is_whole[A] = false;
    ck_assert_str_eq(plan_of("AB"), "aBB");
}
END_TEST

START_TEST(a_slot_that_has_moved_away_is_missing)
{
    is_whole[A] = _i != 0;
    slot_set_put(&owned[A], 0, false);
    claim(A, CUT(3), CUT(2));
    claim(A, CUT(4), CUT(3));
    ck_assert_str_eq(plan_of("A"), "-A-");
}
END_TEST

START_TEST(a_slot_that_has_just_moved_away_does_not_bring_an_earlier_cut)
{
    slot_set_put(&owned[A], 0, false);
    claim(A, CUT(3), CUT(2));
    ck_assert_str_eq(plan_of("A"), "-A-");
    ck_assert_uint_eq(plan.slots[1].target.limit, CUT(3));
}
END_TEST

START_TEST(only_whole_files_give_a_slot_that_came_after_their_last_claim)
{
    add_copy(A, 2);
    ck_assert_str_eq(plan_of("A"), "AA-");
    is_whole[A] = true;
    ck_assert_str_eq(plan_of("A"), "AAA");
}
END_TEST

START_TEST(damaged_files_count_only_where_no_other_has_the_slot)
{
    const uint64_t place = add(A, OP_EFFECT, 0, CUT(2), 1);
    memory_sync(&files[A]);
    memory_flip(&files[A], place);
    ck_assert_str_eq(plan_of("AB"), "aBB");
    ck_assert_int_eq(plan.slots[0].kind, LOAD_SALVAGE);
    ck_assert_str_eq(plan_of("ABC"), "CBB");
}
END_TEST

START_TEST(nothing_goes_back_behind_a_recovery_that_was_served)
{
    claim(B, persistence_first_count(6), 0);
    claim(B, persistence_last_count(6), 0);
    ck_assert_str_eq(plan_of("AB"), "aBB");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("offline_plan");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, the_highest_cut_with_most_slots_is_taken);
    tcase_add_test(tests, no_slot_goes_back_behind_a_durable_cut);
    tcase_add_test(tests, of_whole_copies_the_highest_position_is_taken);
    tcase_add_test(tests, one_slot_without_whole_files_takes_all_to_the_cut);
    tcase_add_test(tests, whole_files_of_a_node_that_has_stopped_earlier_are_older);
    tcase_add_test(tests, whole_files_fit_a_cut_that_leaves_their_slot_out);
    tcase_add_loop_test(tests, a_slot_that_has_moved_away_is_missing, 0, 2);
    tcase_add_test(tests, a_slot_that_has_just_moved_away_does_not_bring_an_earlier_cut);
    tcase_add_test(tests, only_whole_files_give_a_slot_that_came_after_their_last_claim);
    tcase_add_test(tests, damaged_files_count_only_where_no_other_has_the_slot);
    tcase_add_test(tests, nothing_goes_back_behind_a_recovery_that_was_served);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
