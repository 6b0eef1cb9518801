/* Key groups in views: their encoding, the view that follows, and a proposal at a voter. */
#include "ring/feature_level.h"
#include "ring/quorum/quorum.h"
#include "ring/view/key_groups_sweep.h"
#include "tests/unit/ring/support/groups_rig.h"
#include "tests/unit/ring/support/membership_rig.h"
#include "tests/unit/ring/support/quorum_disk.h"

#include <stdio.h>

#define STEP_MS 10

/* Takes the groups over. */
static void begin(struct rig *rig, size_t count, const struct key_groups *groups)
{
    rig_init(rig, count);
    CHANGE_VIEW(rig, { view->groups = groups; });
}

/* The view that grants the proposal, which is taken over. */
static const struct view *grant(struct rig *rig, const struct key_groups *proposal)
{
    rig->input.groups = proposal;
    const struct view *view = next_of(rig);
    ck_assert_ptr_eq(view->groups, proposal);
    rig->input.groups = NULL;
    key_groups_release(proposal);
    return view;
}

START_TEST(only_readers_of_their_level_get_the_groups)
{
    struct rig rig;
    struct buf bytes = {0};
    struct view *read = NULL;
    begin(&rig, 3, groups_changed(NULL, "+jobs q:"));
    view_encode_for(rig.view, (uint16_t)_i, &bytes);
    ck_assert_int_eq(view_decode(&read, buf_bytes(&bytes), NULL), TORC_OK);
    ck_assert((read->groups != NULL) == level_has((uint16_t)_i, FEATURE_KEY_GROUPS));
    ck_assert(key_groups_protect_key(read->groups, BYTES_LITERAL("q:1")) ==
              level_has((uint16_t)_i, FEATURE_KEY_GROUPS));
    view_release(read);
    for (size_t size = 0; size < buf_size(&bytes); size++) {
        ck_assert_int_ne(view_decode(&read, (struct bytes){buf_head(&bytes), size}, NULL), TORC_OK);
    }
    buf_deinit(&bytes);
    rig_deinit(&rig);
}
END_TEST

START_TEST(steps_end_when_all_have_carried_them_out_or_on_a_proposal)
{
    struct rig rig;
    begin(&rig, 3, NULL);
    ck_assert(grant(&rig, groups_begun(NULL, "jobs q:"))->groups->step == GROUPS_MEASURE);
    expect_nothing(&rig);
    (void)grant(&rig, key_groups_next(rig.view->groups, GROUPS_NO_FAILURE));
    for (enum key_groups_step step = GROUPS_COPY; step <= GROUPS_CLEAN; step += 2) {
        rig.states[2].report.complete_epoch--;
        expect_nothing(&rig);
        rig.states[2].report.complete_epoch++;
        ck_assert(next_of(&rig)->groups->step == step);
        expect_nothing(&rig);
        (void)grant(&rig, key_groups_next(rig.view->groups, GROUPS_NO_FAILURE));
    }
    ck_assert(rig.view->groups->step == GROUPS_STEADY);
    ck_assert_uint_eq(rig.view->groups->in_force, 1);
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_proposal_waits_for_all_nodes_and_counts_once)
{
    struct rig rig;
    const struct key_groups *proposal = groups_begun(NULL, "jobs q:");
    rig_init(&rig, 3);
    rig.input.groups = proposal;
    rig.states[1].report.complete_epoch--;
    expect_nothing(&rig);
    CHANGE_VIEW(&rig, view->groups = groups_changed(NULL, "mail m:"));
    expect_nothing(&rig); /* it was made for other groups */
    key_groups_release(proposal);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_slot_without_an_owner_undoes_a_change_until_the_switch)
{
    struct rig rig;
    const enum key_groups_step step = (enum key_groups_step)_i;
    begin(&rig, 5, groups_at(groups_begun(NULL, "jobs q:"), step));
    CHANGE_VIEW(&rig, {
        view->nodes[3].status = view->nodes[4].status = NODE_DOWN;
        view->nodes[3].last_up = view->nodes[4].last_up = view->epoch - 1;
    });
    ck_assert(!view_serves_all_slots(rig.view));
    const struct key_groups *groups = next_of(&rig)->groups;
    ck_assert(groups->step == (step == GROUPS_SWITCH    ? GROUPS_CLEAN
                               : step == GROUPS_MEASURE ? GROUPS_STEADY
                                                        : GROUPS_SWITCH));
    ck_assert(groups->failure == (step == GROUPS_SWITCH ? GROUPS_NO_FAILURE : GROUPS_NO_OWNER));
    ck_assert_uint_eq(groups->in_force, step == GROUPS_SWITCH);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_slot_without_an_owner_makes_unsaved_deletions_be_repeated)
{
    struct rig rig;
    const struct key_groups *groups = groups_unsaved(NULL, "jobs q:");
    rig_init(&rig, 5);
    CHANGE_VIEW(&rig, {
        view->groups = _i == 0 ? groups : groups_begun(groups, "mail m:");
        view->nodes[3].status = view->nodes[4].status = NODE_DOWN;
        view->nodes[3].last_up = view->nodes[4].last_up = view->epoch - 1;
    });
    rig.input.groups = key_groups_next(rig.view->groups, GROUPS_NO_FAILURE);
    groups = next_of(&rig)->groups;
    ck_assert(groups->step == GROUPS_CLEAN);
    ck_assert(key_groups_move_key(groups, BYTES_LITERAL("q:1")));
    ck_assert(!key_groups_move_key(groups, BYTES_LITERAL("m:1")));
    key_groups_release(rig.input.groups);
    rig_deinit(&rig);
}
END_TEST

static void expect_readable(const struct key_groups *groups, uint16_t level, bool is_swept)
{
    struct buf bytes = {0};
    const struct key_groups *read = NULL;
    key_groups_write(groups, level, &bytes);
    struct reader reader;
    reader_init(&reader, buf_bytes(&bytes));
    ck_assert_int_eq(key_groups_read(&reader, &read), TORC_OK);
    ck_assert(key_groups_are_swept(read) == is_swept);
    key_groups_release(read);
    buf_deinit(&bytes);
}

/* Node 4 has outlived node 3, and is given up. */
static const struct key_groups *give_up(struct rig *rig, const struct key_groups *groups,
                                        bool always_older, bool asks)
{
    rig_init(rig, 5);
    CHANGE_VIEW(rig, {
        view->groups = groups;
        view->keeps_older = always_older;
        view->nodes[3].status = view->nodes[4].status = NODE_DOWN;
        view->nodes[3].last_up = view->epoch - 2;
        view->nodes[4].last_up = view->epoch - 1;
    });
    const struct node_id lost = rig->view->nodes[4].id;
    rig->input.persistence = (struct persistence_proposal){asks ? PROPOSE_KEEP_OLDER : 0, 4};
    rig->input.forget = asks ? NULL : &lost;
    groups = next_of(rig)->groups;
    rig->input.forget = NULL;
    return groups;
}

START_TEST(only_older_copies_cause_a_sweep)
{
    struct rig rig;
    const struct key_groups *groups =
        give_up(&rig, groups_changed(NULL, "jobs q:"), _i & 1, _i & 2);
    ck_assert(key_groups_are_swept(groups) == (_i != 0));
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_sweep_begins_in_any_step_and_holds_no_key)
{
    struct rig rig;
    const enum key_groups_step step = (enum key_groups_step)_i;
    const bool holds = step >= GROUPS_DRAIN && step <= GROUPS_SWITCH;
    const struct key_groups *before = groups_at(groups_begun(NULL, "jobs q: *"), step);
    const uint16_t slot = key_groups_slot(before, BYTES_LITERAL("q:1"));
    const struct key_groups *groups = key_groups_retain(give_up(&rig, before, false, true));
    ck_assert(groups->step == (holds ? GROUPS_SWITCH : GROUPS_CLEAN));
    ck_assert_uint_eq(key_groups_slot(groups, BYTES_LITERAL("q:1")), slot);
    ck_assert(key_groups_move_key(groups, BYTES_LITERAL("q:1")) || !holds);
    ck_assert(!key_groups_move_key(groups, BYTES_LITERAL("other")));
    ck_assert(key_groups_move_any(groups, BYTES_LITERAL("other")));
    expect_readable(groups, FEATURE_LEVEL, true);
    expect_readable(groups, feature_levels[FEATURE_KEEP_OLDER_ONCE] - 1, false);

    groups = groups_at(groups, GROUPS_CLEAN);
    const struct key_groups *unsaved = key_groups_end_unsaved(groups);
    const struct key_groups *again = key_groups_clean_again(unsaved);
    expect_readable(unsaved, FEATURE_LEVEL, false);
    expect_readable(again, FEATURE_LEVEL, true);
    groups = groups_at(groups_begun(groups_at(groups, GROUPS_STEADY), "mail m:"), GROUPS_CLEAN);
    ck_assert(!key_groups_are_swept(groups));
    key_groups_release(groups);
    key_groups_release(again);
    key_groups_release(unsaved);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_sweep_needs_no_room_among_the_prefixes)
{
    const struct key_groups *groups = NULL;
    for (unsigned i = 0; i < GROUP_PREFIXES_MAX; i++) {
        char text[32];
        (void)snprintf(text, sizeof(text), "jobs %u:", i);
        groups = groups_changed(groups, text);
    }
    struct rig rig;
    expect_readable(give_up(&rig, groups, false, true), FEATURE_LEVEL, true);
    rig_deinit(&rig);
}
END_TEST

/* Nodes 3 and 4 have lost their memory together, and have loaded their files. */
static void bring_back_two(struct rig *rig, const struct key_groups *groups)
{
    rig_init(rig, 5);
    CHANGE_VIEW(rig, {
        view->groups = groups;
        view->nodes[3].status = view->nodes[4].status = NODE_SYNCING;
        view->nodes[3].last_up = view->nodes[4].last_up = view->epoch - 1;
    });
    rig->states[3].report.complete_epoch = rig->states[4].report.complete_epoch = 0;
}

START_TEST(gathering_holds_all_keys_until_the_slots_are_back_and_all_nodes_are_done)
{
    struct rig rig;
    const struct bytes key = BYTES_LITERAL("other");
    char routing_key[SLOT_KEY_SIZE];
    slot_make_key(1, routing_key);
    bring_back_two(&rig,
                   groups_at(groups_begun(NULL, "jobs q:"), _i ? GROUPS_CLEAN : GROUPS_STEADY));
    const uint32_t switches = rig.view->groups->switches;
    rig.states[0].report.complete_epoch--; /* a sweep does not wait for a settled view */
    const struct key_groups *groups =
        grant(&rig, key_groups_gather_and_sweep(rig.view->groups))->groups;
    ck_assert(key_groups_are_gathering(groups) && key_groups_hold_keys(groups));
    ck_assert(key_groups_move_key(groups, key) && !key_groups_protect_key(groups, key));
    ck_assert(!key_groups_move_key(groups, (struct bytes){routing_key, sizeof(routing_key)}));
    expect_readable(groups, FEATURE_LEVEL, true);

    rig.states[3].report.complete_epoch = rig.states[4].report.complete_epoch = 0;
    expect_nothing(&rig);
    rig.states[3].report.complete_epoch = rig.states[4].report.complete_epoch = rig.view->epoch;
    ck_assert(key_groups_are_gathering(next_of(&rig)->groups));
    ck_assert(view_serves_all_slots(rig.view));
    rig.states[3].report.complete_epoch--;
    expect_nothing(&rig);
    rig.states[3].report.complete_epoch++;
    groups = next_of(&rig)->groups; /* slots take keys again while clients still wait */
    ck_assert(!key_groups_are_gathering(groups) && key_groups_hold_keys(groups));
    ck_assert(key_groups_move_key(groups, key));
    groups = next_of(&rig)->groups;
    ck_assert(groups->step == GROUPS_CLEAN && key_groups_are_swept(groups));
    ck_assert(!key_groups_move_key(groups, key));
    ck_assert_uint_eq(groups->switches, switches + 1);
    rig_deinit(&rig);
}
END_TEST

/* Node 1 is the only voter. What the nodes send arrives at once. */
static void run(struct quorum *nodes[2], uint64_t *now_ms, uint64_t length_ms)
{
    for (const uint64_t end_ms = *now_ms + length_ms; *now_ms < end_ms; *now_ms += STEP_MS) {
        for (size_t i = 0; i < 2; i++) {
            const struct quorum_report report = {.node.complete_epoch =
                                                     quorum_view(nodes[i])->epoch};
            ck_assert_int_eq(quorum_set_report(nodes[i], &report), TORC_OK);
            quorum_tick(nodes[i], *now_ms);
            quorum_consider(nodes[i], NULL, 0, *now_ms);
            write_at_once(nodes[i], *now_ms);
            for (struct quorum_message message; quorum_take(nodes[i], &message);) {
                ck_assert_int_eq(quorum_receive(nodes[message.to.bytes[0] - 1],
                                                buf_bytes(&message.bytes), *now_ms),
                                 TORC_OK);
                buf_deinit(&message.bytes);
            }
        }
    }
}

START_TEST(the_voters_hear_a_proposal_of_any_node)
{
    struct rig rig;
    struct quorum *nodes[2];
    uint64_t now_ms = 100000;
    begin(&rig, 2, NULL);
    CHANGE_VIEW(&rig, view->lease_ms = 1000);
    for (size_t i = 0; i < 2; i++) {
        const struct quorum_options options = {
            .self = id_of(i + 1), .incarnation = 10, .seed = 1, .level = FEATURE_LEVEL};
        nodes[i] = quorum_create(&options, rig.view, (struct bytes){NULL, 0}, now_ms);
    }
    run(nodes, &now_ms, 2000);
    const struct key_groups *proposal = groups_begun(NULL, "jobs q:");
    for (size_t repeat = 0; repeat < 2; repeat++) {
        quorum_propose_groups(nodes[_i], proposal, now_ms);
        run(nodes, &now_ms, 2000);
        ck_assert(key_groups_step(quorum_view(nodes[1])->groups) == GROUPS_MEASURE);
        ck_assert_uint_eq(quorum_view(nodes[1])->epoch, rig.view->epoch + 1);
    }
    key_groups_release(proposal);
    quorum_destroy(nodes[0]);
    quorum_destroy(nodes[1]);
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring/membership_groups");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, only_readers_of_their_level_get_the_groups, 0,
                        feature_levels[FEATURE_KEY_GROUPS] + 1);
    tcase_add_test(tests, steps_end_when_all_have_carried_them_out_or_on_a_proposal);
    tcase_add_test(tests, a_proposal_waits_for_all_nodes_and_counts_once);
    tcase_add_loop_test(tests, a_slot_without_an_owner_undoes_a_change_until_the_switch,
                        GROUPS_MEASURE, GROUPS_CLEAN);
    tcase_add_loop_test(tests, a_slot_without_an_owner_makes_unsaved_deletions_be_repeated, 0, 2);
    tcase_add_loop_test(tests, only_older_copies_cause_a_sweep, 0, 4);
    tcase_add_loop_test(tests, a_sweep_begins_in_any_step_and_holds_no_key, 0, GROUPS_CLEAN + 1);
    tcase_add_test(tests, a_sweep_needs_no_room_among_the_prefixes);
    tcase_add_loop_test(
        tests, gathering_holds_all_keys_until_the_slots_are_back_and_all_nodes_are_done, 0, 2);
    tcase_add_loop_test(tests, the_voters_hear_a_proposal_of_any_node, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
