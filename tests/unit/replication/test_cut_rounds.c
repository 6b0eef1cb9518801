/* The leader of three nodes with two copies of each slot: any two nodes have all slots. */
#include "replication/disk/cut_rounds.h"
#include "tests/unit/ring/support/membership_rig.h"

static struct rig rig;
static struct cut_leader leader;
static struct cut_clock now;
static struct cut_progress progress;
static struct cut_message sent;

static void set_up(void)
{
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, {
        view->persistence =
            ((struct persistence){.mode = PERSIST_EVERYSEC, .mode_epoch = 2, .on_epoch = 2});
    });
    leader = (struct cut_leader){0};
    progress = (struct cut_progress){0};
    now = (struct cut_clock){.now_ms = 10000, .counter = persistence_first_count(rig.view->epoch)};
}

static void tear_down(void)
{
    rig_deinit(&rig);
}

/* What the leader sends after so long; 0 = nothing. */
static int step(uint64_t ms)
{
    now.now_ms += ms;
    now.wall_ms += ms;
    if (!cut_leader_step(&leader, rig.view, &now, &progress, &sent)) {
        return 0;
    }
    now.counter = sent.cut;
    return sent.kind;
}

static void answer(enum cut_state first, enum cut_state second, enum cut_state third)
{
    const enum cut_state states[] = {first, second, third};
    for (size_t i = 0; i < 3; i++) {
        const struct cut_message message = {.kind = (uint8_t)(sent.kind + 1),
                                            .state = (uint8_t)states[i],
                                            .epoch = sent.epoch,
                                            .cut = sent.cut};
        cut_leader_receive(&leader, i, &message);
    }
}

static void drain(void)
{
    ck_assert_int_eq(step(CUT_PERIOD_MS), CUT_DRAIN);
    answer(CUT_READY, CUT_READY, CUT_READY);
}

static void make_durable(void)
{
    drain();
    ck_assert_int_eq(step(1), CUT_CLAIM);
    ck_assert_uint_lt(progress.durable, sent.cut);
    answer(CUT_READY, CUT_READY, CUT_READY);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.durable, sent.cut);
}

START_TEST(the_first_node_that_is_up_leads)
{
    ck_assert_int_eq(cut_rounds_leader(rig.view), 0);
    CHANGE_VIEW(&rig, (view->nodes[0].status = NODE_DOWN, view->nodes[0].last_up = 9));
    ck_assert_int_eq(cut_rounds_leader(rig.view), 1);
    CHANGE_VIEW(&rig, view->persistence = (struct persistence){0});
    ck_assert_int_eq(cut_rounds_leader(rig.view), -1);
}
END_TEST

START_TEST(a_cut_is_durable_when_all_have_claimed_it)
{
    make_durable();
    ck_assert_uint_eq(progress.saved, sent.cut);
    ck_assert_uint_eq(progress.everywhere, sent.cut);
    ck_assert_uint_eq(progress.covered_ms, sent.wall_ms);
    ck_assert_int_eq(step(1), 0);
}
END_TEST

START_TEST(nobody_claims_before_every_node_has_drained)
{
    ck_assert_int_eq(step(0), CUT_DRAIN);
    const uint64_t cut = sent.cut;
    answer(CUT_READY, CUT_READY, CUT_SILENT);
    ck_assert_int_eq(step(60000), CUT_DRAIN);
    ck_assert_uint_eq(sent.cut, cut);
    sent.cut--; /* answers to another round */
    answer(CUT_READY, CUT_READY, CUT_READY);
    ck_assert_int_eq(step(1), 0);
}
END_TEST

START_TEST(a_slow_disk_is_passed_over_only_if_the_others_cover_its_slots)
{
    drain();
    ck_assert_int_eq(step(1), CUT_CLAIM);
    answer(CUT_READY, CUT_SILENT, CUT_SILENT);
    ck_assert_int_eq(step(60000), CUT_CLAIM);
    answer(CUT_READY, CUT_READY, CUT_SILENT);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.durable, sent.cut);
    ck_assert_uint_eq(progress.everywhere, 0);
}
END_TEST

/* Nothing happens before the time that the leader names, and then it sends `kind`. */
static void expect_when_due(int kind)
{
    const uint64_t due_ms = cut_leader_due_ms(&leader, &progress, now.now_ms);
    ck_assert_uint_gt(due_ms, now.now_ms);
    ck_assert_int_eq(step(due_ms - 1 - now.now_ms), 0);
    ck_assert_int_eq(step(1), kind);
}

START_TEST(the_leader_names_the_time_of_its_next_step)
{
    ck_assert_int_eq(step(0), CUT_DRAIN);
    expect_when_due(CUT_DRAIN);
    answer(CUT_READY, CUT_READY, CUT_READY);
    ck_assert_int_eq(step(1), CUT_CLAIM);
    answer(CUT_READY, CUT_READY, CUT_SILENT);
    ck_assert_int_eq(step(900), CUT_CLAIM);
    expect_when_due(CUT_PROGRESS); /* without the slow disk, and before the next repetition */
    drain();
    ck_assert_int_eq(step(1), CUT_CLAIM);
    answer(CUT_READY, CUT_READY, CUT_READY);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    expect_when_due(CUT_DRAIN);
}
END_TEST

START_TEST(disks_that_fail_in_all_owners_of_a_slot_fail_the_cut)
{
    ck_assert_int_eq(step(0), CUT_DRAIN);
    answer(CUT_READY, CUT_FAILING, CUT_PREPARING);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.failed, 0);
    ck_assert_int_eq(step(CUT_PERIOD_MS), CUT_DRAIN);
    answer(CUT_READY, CUT_FAILING, CUT_FAILING);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.failed, sent.cut);
    ck_assert_uint_eq(progress.durable, 0);
}
END_TEST

START_TEST(an_idle_cluster_writes_no_claims)
{
    make_durable();
    const uint64_t durable = progress.durable;
    ck_assert_int_eq(step(CUT_PERIOD_MS), CUT_DRAIN);
    answer(CUT_UNCHANGED, CUT_UNCHANGED, CUT_UNCHANGED);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.durable, durable);
    ck_assert_uint_eq(progress.covered, sent.cut);
}
END_TEST

START_TEST(a_new_view_ends_the_round)
{
    drain();
    ck_assert_int_eq(step(1), CUT_CLAIM);
    CHANGE_VIEW(&rig, view->epoch++);
    answer(CUT_READY, CUT_READY, CUT_READY);
    ck_assert_int_eq(step(1), CUT_DRAIN);
    ck_assert_uint_eq(progress.durable, 0);
}
END_TEST

START_TEST(between_snapshots_nothing_is_logged)
{
    CHANGE_VIEW(&rig, view->persistence.mode = PERSIST_SNAPSHOT);
    now.snapshot_every_ms = 60000;
    make_durable();
    drain();
    ck_assert(!sent.logs);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    now.now_ms += now.snapshot_every_ms;
    make_durable();
    progress.wanted = now.counter; /* as by SAVE */
    make_durable();
}
END_TEST

START_TEST(no_cut_leaves_out_all_slots)
{
    CHANGE_VIEW(&rig, {
        view->nodes[0].weight_current = view->nodes[0].weight_target = 0;
        view->nodes[1].status = view->nodes[2].status = NODE_SYNCING;
        view->nodes[1].last_up = view->nodes[2].last_up = 9;
    });
    ck_assert_int_eq(cut_rounds_leader(rig.view), -1);
}
END_TEST

static void move_all_to_the_last_node(void)
{
    CHANGE_VIEW(&rig, {
        view->changing = true;
        view->nodes[0].weight_target = view->nodes[1].weight_target = 0;
    });
    progress.wanted = now.counter;
    ck_assert_int_eq(step(CUT_PERIOD_MS), CUT_DRAIN);
}

START_TEST(slots_do_not_move_from_good_disks_to_one_that_fails)
{
    move_all_to_the_last_node();
    answer(CUT_READY, CUT_READY, CUT_FAILING);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.movable, 0);
    make_durable();
    ck_assert_uint_eq(progress.movable, sent.cut);
}
END_TEST

START_TEST(slots_move_away_from_disks_that_fail)
{
    move_all_to_the_last_node();
    answer(CUT_FAILING, CUT_FAILING, CUT_READY);
    ck_assert_int_eq(step(1), CUT_CLAIM);
    answer(CUT_FAILING, CUT_FAILING, CUT_READY);
    ck_assert_int_eq(step(1), CUT_PROGRESS);
    ck_assert_uint_eq(progress.movable, sent.cut);
    ck_assert_uint_eq(progress.durable, 0);
}
END_TEST

START_TEST(a_message_comes_back_and_no_part_of_it_passes)
{
    const struct cut_message message = {.kind = CUT_DRAINED,
                                        .state = CUT_FAILING,
                                        .logs = true,
                                        .epoch = 1,
                                        .cut = 2,
                                        .counter = 3,
                                        .progress = {.durable = 4, .saved_ms = 5}};
    struct cut_message read;
    struct buf bytes = {0};
    cut_message_encode(&message, &bytes);
    ck_assert_int_eq(cut_message_decode(buf_bytes(&bytes), &read), 0);
    ck_assert(read.kind == CUT_DRAINED && read.state == CUT_FAILING && read.logs);
    ck_assert(read.epoch == 1 && read.cut == 2 && read.counter == 3);
    ck_assert_mem_eq(&read.progress, &message.progress, sizeof(read.progress));
    for (size_t size = 0; size < buf_size(&bytes); size++) {
        ck_assert_int_ne(cut_message_decode((struct bytes){buf_head(&bytes), size}, &read), 0);
    }
    buf_deinit(&bytes);
}
END_TEST

START_TEST(a_time_goes_with_its_count)
{
    const struct cut_progress ahead = {
        .covered = 5, .covered_ms = 9000, .saved = 5, .saved_ms = 9000};
    const struct cut_progress corrected = {
        .covered = 7, .covered_ms = 200, .saved = 6, .saved_ms = 100};
    struct cut_progress merged = ahead;
    cut_progress_merge(&merged, &corrected);
    ck_assert_mem_eq(&merged, &corrected, sizeof(merged));
    cut_progress_merge(&merged, &ahead);
    ck_assert_mem_eq(&merged, &corrected, sizeof(merged));
}
END_TEST

static void answer_poll(struct cut_poll *poll, const struct cut_message *asked, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        cut_poll_receive(poll, i, asked);
    }
}

START_TEST(a_poll_ends_with_all_answers_to_a_later_question)
{
    struct cut_poll poll = {0};
    struct cut_message first;
    const uint64_t early = cut_poll_want(&poll);
    ck_assert(cut_poll_step(&poll, rig.view, 1000, &first));
    answer_poll(&poll, &first, 2);
    const uint64_t late = cut_poll_want(&poll);
    ck_assert(!cut_poll_step(&poll, rig.view, 1001, &sent));
    ck_assert(cut_poll_step(&poll, rig.view, 2000, &sent)); /* one answer was lost */
    ck_assert_uint_lt(poll.done, early);
    answer_poll(&poll, &sent, 3);
    ck_assert(cut_poll_step(&poll, rig.view, 2001, &sent));
    ck_assert_uint_ge(poll.done, early);
    answer_poll(&poll, &first, 3);
    ck_assert(!cut_poll_step(&poll, rig.view, 2002, &first));
    ck_assert_uint_lt(poll.done, late);
    answer_poll(&poll, &sent, 3);
    ck_assert(!cut_poll_step(&poll, rig.view, 2003, &sent));
    ck_assert_uint_ge(poll.done, late);
}
END_TEST

START_TEST(a_poll_begins_again_under_a_new_view)
{
    struct cut_poll poll = {0};
    const uint64_t wanted = cut_poll_want(&poll);
    ck_assert(cut_poll_step(&poll, rig.view, 1000, &sent));
    answer_poll(&poll, &sent, 3);
    CHANGE_VIEW(&rig, {
        view->epoch++;
        view->nodes[2].status = NODE_DOWN;
    });
    ck_assert(cut_poll_step(&poll, rig.view, 1001, &sent));
    ck_assert_uint_lt(poll.done, wanted);
    answer_poll(&poll, &sent, 2);
    ck_assert(!cut_poll_step(&poll, rig.view, 1002, &sent));
    ck_assert_uint_ge(poll.done, wanted);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cut_rounds");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, the_first_node_that_is_up_leads);
    tcase_add_test(tests, a_cut_is_durable_when_all_have_claimed_it);
    tcase_add_test(tests, nobody_claims_before_every_node_has_drained);
    tcase_add_test(tests, a_slow_disk_is_passed_over_only_if_the_others_cover_its_slots);
    tcase_add_test(tests, the_leader_names_the_time_of_its_next_step);
    tcase_add_test(tests, disks_that_fail_in_all_owners_of_a_slot_fail_the_cut);
    tcase_add_test(tests, an_idle_cluster_writes_no_claims);
    tcase_add_test(tests, a_new_view_ends_the_round);
    tcase_add_test(tests, between_snapshots_nothing_is_logged);
    tcase_add_test(tests, no_cut_leaves_out_all_slots);
    tcase_add_test(tests, slots_do_not_move_from_good_disks_to_one_that_fails);
    tcase_add_test(tests, slots_move_away_from_disks_that_fail);
    tcase_add_test(tests, a_message_comes_back_and_no_part_of_it_passes);
    tcase_add_test(tests, a_time_goes_with_its_count);
    tcase_add_test(tests, a_poll_ends_with_all_answers_to_a_later_question);
    tcase_add_test(tests, a_poll_begins_again_under_a_new_view);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
