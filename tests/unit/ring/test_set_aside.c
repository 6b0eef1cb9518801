/* Voters hear accusations and findings, and decide which node gives way, and when it returns. */
#include "ring/feature_level.h"
#include "ring/membership/voters.h"
#include "tests/unit/ring/support/quorum_net.h"

#define BAD 0 /* it has the lowest id, so it would win a tie */
#define FIRST_WAIT (5 * LEASE / 2)
#define SLOW (FINDING_LAGS | FINDING_SLOW)
#define WAITED_FOR (SLOW | FINDING_WRITES_WAIT)

static struct probe_finding findings[NODES_USED][NODES_USED];
static struct node_id accused[NODES_USED][NODES_USED];

static void begin_with(struct net *net, size_t count, uint8_t copies, uint64_t replace_after_ms)
{
    *net = (struct net){.count = count, .now_ms = 100000};
    struct view *old = make_view(count, count >= 3 ? 3 : 1);
    struct view *view = view_clone(old);
    view->copies = copies;
    ck_assert_int_eq(view_seal(view), 0);
    for (size_t i = 0; i < count; i++) {
        const struct quorum_options options = {
            .self = id_of(i), .incarnation = 10, .level = FEATURE_LEVEL, .seed = i + 1};
        net->nodes[i] = quorum_create(&options, view, (struct bytes){NULL, 0}, net->now_ms);
        quorum_set_replace_after(net->nodes[i], replace_after_ms);
        net->reports[i] = (struct quorum_report){.slow = accused[i], .findings = findings[i]};
        net->facts[net->fact_count++] =
            (struct member_fact){.node = view->nodes[i], .level = FEATURE_LEVEL};
    }
    view_release(view);
    view_release(old);
    run(net, 2 * LEASE);
}

static void begin(struct net *net, size_t count)
{
    begin_with(net, count, 2, 0);
}

static void accuse(struct net *net, size_t accuser, size_t node)
{
    accused[accuser][net->reports[accuser].slow_count++] = id_of(node);
}

static void find(struct net *net, size_t witness, size_t node, uint8_t flags)
{
    findings[witness][net->reports[witness].finding_count++] =
        (struct probe_finding){.id = id_of(node), .flags = flags, .wait_ms = 100, .usual_ms = 1};
}

/* All other nodes find that, and nothing else. */
static void all_find(struct net *net, uint8_t flags)
{
    for (size_t i = 0; i < net->count; i++) {
        net->reports[i].finding_count = 0;
        if (i != BAD && flags != 0) {
            find(net, i, BAD, flags);
        }
    }
}

static void set_policy(struct net *net, struct set_aside_policy policy)
{
    for (size_t i = 0; i < net->count; i++) {
        quorum_set_policy(net->nodes[i], policy);
    }
}

static const struct view_node *bad(const struct net *net)
{
    return &view_of(net, 1)->nodes[BAD];
}

static size_t count_primary_slots(const struct view *view)
{
    size_t count = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        count += view_is_primary(view, (uint16_t)slot, &view->nodes[BAD].id);
    }
    return count;
}

/* The first node that stops being up. */
static size_t run_until_excluded(struct net *net, uint64_t limit_ms)
{
    for (const uint64_t end_ms = net->now_ms + limit_ms; net->now_ms < end_ms; step(net)) {
        for (size_t i = 0; i < net->count; i++) {
            if (status_of(net, 1, i) != NODE_UP) {
                return i;
            }
        }
    }
    ck_abort_msg("all nodes stay up");
    return 0;
}

/* ---- blame ---- */

enum { SEVERAL, OWN_PROBES, LATE_WITNESS, ONE_BAD_PAIR, CERTAIN, BLAME_CASES };

START_TEST(of_accuser_and_accused_the_one_with_more_bad_links_gives_way)
{
    struct net net;
    begin(&net, 3);
    accuse(&net, BAD, 2);
    if (_i == SEVERAL || _i == CERTAIN) {
        accuse(&net, BAD, 1);
    }
    net.reports[BAD].certain_count = _i == CERTAIN ? 2 : 0;
    if (_i == OWN_PROBES) {
        find(&net, BAD, 1, FINDING_FAILS);
    }
    if (_i == LATE_WITNESS) {
        run(&net, LEASE * 6 / 10);
        find(&net, 1, BAD, FINDING_FAILS);
    }
    if (_i == ONE_BAD_PAIR) {
        find(&net, 2, BAD, FINDING_FAILS);
        find(&net, BAD, 2, FINDING_FAILS);
    }
    const size_t expected = _i >= ONE_BAD_PAIR ? 2 : BAD;
    for (int i = 0; i < 8; i++) {
        run(&net, LEASE / 10);
        ck_assert(has_lease(&net, 1) && (expected == 2 || has_lease(&net, 2)));
    }
    ck_assert_uint_eq(run_until_excluded(&net, 2 * LEASE), expected);
    net_deinit(&net);
}
END_TEST

START_TEST(an_accuser_with_a_last_copy_stays)
{
    struct net net;
    begin_with(&net, 3, 1, 0);
    accuse(&net, BAD, 1);
    accuse(&net, BAD, 2);
    ck_assert_uint_eq(run_until_excluded(&net, 2 * LEASE), 2);
    net_deinit(&net);
}
END_TEST

START_TEST(a_node_stays_out_while_its_probes_fail)
{
    struct net net;
    begin(&net, 3);
    set_policy(&net, (struct set_aside_policy){.only_reports = true, .min_replicas = 1});
    accuse(&net, 1, BAD);
    all_find(&net, FINDING_FAILS);
    ck_assert_uint_eq(run_until_excluded(&net, LEASE * 3 / 2), BAD);
    net.reports[1].slow_count = 0;
    const uint64_t epoch = view_of(&net, 1)->epoch;
    run(&net, 20 * LEASE);
    ck_assert_uint_eq(view_of(&net, 1)->epoch, epoch);
    ck_assert_int_eq((int)bad(&net)->status, NODE_DOWN);
    ck_assert_uint_eq(bad(&net)->trouble.kind, TROUBLE_UNREACHABLE);
    all_find(&net, 0);
    run_until_status(&net, 1, BAD, NODE_UP, LEASE);
    net_deinit(&net);
}
END_TEST

/* ---- slow nodes ---- */

START_TEST(a_slow_node_leads_nothing_and_is_excluded_only_if_writes_wait)
{
    struct net net;
    begin(&net, 3);
    find(&net, 1, BAD, WAITED_FOR); /* one witness is not enough */
    run(&net, 5 * LEASE);
    ck_assert_uint_eq(view_of(&net, 1)->epoch, 5);
    all_find(&net, SLOW);
    run(&net, 20 * LEASE);
    ck_assert_uint_eq(view_of(&net, 1)->epoch, 6);
    ck_assert_int_eq((int)bad(&net)->status, NODE_UP);
    ck_assert_uint_eq(count_primary_slots(view_of(&net, 1)), 0);
    const struct trouble expected = {TROUBLE_SLOW, true, 2, 100, 1, 3};
    ck_assert_mem_eq(&bad(&net)->trouble, &expected, sizeof(expected));
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, LEASE * 3 / 2);
    ck_assert(!has_lease(&net, BAD));
    net_deinit(&net);
}
END_TEST

START_TEST(older_readers_find_the_same_primaries)
{
    struct net net;
    begin(&net, 3);
    all_find(&net, SLOW);
    run(&net, LEASE);
    for (uint16_t level = 0; level <= FEATURE_LEVEL; level++) {
        struct buf bytes = {0};
        struct view *read = NULL;
        view_encode_for(view_of(&net, 1), level, &bytes);
        ck_assert_int_eq(view_decode(&read, buf_bytes(&bytes), NULL), TORC_OK);
        ck_assert_uint_eq(count_primary_slots(read), 0);
        ck_assert(read->nodes[BAD].trouble.set_aside == level_has(level, FEATURE_PROBES));
        ck_assert(read->nodes[BAD].leaving != level_has(level, FEATURE_PROBES));
        view_release(read);
        buf_deinit(&bytes);
    }
    net_deinit(&net);
}
END_TEST

START_TEST(each_relapse_doubles_the_wait_and_a_long_time_forgives)
{
    struct net net;
    begin(&net, 3);
    const uint64_t waits[] = {FIRST_WAIT, 2 * FIRST_WAIT, 4 * FIRST_WAIT, FIRST_WAIT};
    for (size_t i = 0; i < 4; i++) {
        run(&net, i == 3 ? 45 * LEASE : LEASE);
        all_find(&net, WAITED_FOR);
        run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
        all_find(&net, 0);
        ck_assert_uint_ge(run_until_status(&net, 1, BAD, NODE_UP, waits[i] + LEASE), waits[i]);
        run(&net, LEASE);
        ck_assert_uint_eq(bad(&net)->trouble.kind, TROUBLE_NONE);
    }
    ck_assert_uint_eq(set_aside_wait_ms(view_of(&net, 1), 1000), 600000);
    net_deinit(&net);
}
END_TEST

START_TEST(a_node_returns_when_most_neighbours_find_it_well)
{
    struct net net;
    begin(&net, (size_t)_i);
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    all_find(&net, 0);
    find(&net, 1, BAD, SLOW);
    run(&net, 2 * FIRST_WAIT);
    ck_assert_int_eq((int)bad(&net)->status, _i == 3 ? NODE_DOWN : NODE_UP);
    net_deinit(&net);
}
END_TEST

START_TEST(a_node_that_keeps_freezing_stays_out_after_the_second_time)
{
    struct net net;
    begin(&net, 3);
    for (int round = 0; round < 5; round++) {
        net.dead[BAD] = true;
        run(&net, LEASE * 3 / 2);
        net.dead[BAD] = false;
        run(&net, LEASE * 7 / 2);
        ck_assert_int_eq((int)bad(&net)->status, round == 0 ? NODE_UP : NODE_DOWN);
        ck_assert_uint_eq(bad(&net)->trouble.kind, round == 0 ? TROUBLE_NONE : TROUBLE_UNSTABLE);
    }
    run_until_status(&net, 1, BAD, NODE_UP, 2 * FIRST_WAIT);
    net_deinit(&net);
}
END_TEST

START_TEST(where_keys_are_kept_a_node_that_keeps_freezing_returns_as_a_replica)
{
    struct net net;
    begin(&net, 3);
    set_policy(&net, (struct set_aside_policy){.keeps_keys = true});
    for (int round = 0; round < 3; round++) {
        net.dead[BAD] = true;
        run(&net, LEASE * 3 / 2);
        net.dead[BAD] = false;
        run(&net, LEASE * 3 / 2);
        ck_assert_int_eq((int)bad(&net)->status, NODE_UP);
        ck_assert_uint_eq(bad(&net)->trouble.kind, round == 0 ? TROUBLE_NONE : TROUBLE_UNSTABLE);
        ck_assert((count_primary_slots(view_of(&net, 1)) > 0) == (round == 0));
    }
    run(&net, bad(&net)->trouble.return_after_s * UINT64_C(1000));
    ck_assert_uint_eq(bad(&net)->trouble.kind, TROUBLE_NONE);
    net_deinit(&net);
}
END_TEST

enum { TWO_NODES, ONE_COPY, ONLY_REPORTS, MIN_REPLICAS, KEEPS_KEYS, NEVER_EXCLUDES, LIMIT_CASES };

START_TEST(a_slow_node_that_is_needed_is_named_and_stays_up)
{
    struct net net;
    begin_with(&net, _i == TWO_NODES ? 2 : 3, _i == ONE_COPY ? 1 : 2, 0);
    set_policy(&net, (struct set_aside_policy){.only_reports = _i == ONLY_REPORTS,
                                               .min_replicas = _i == MIN_REPLICAS,
                                               .keeps_keys = _i == KEEPS_KEYS,
                                               .never_excludes = _i == NEVER_EXCLUDES});
    all_find(&net, WAITED_FOR);
    run(&net, 10 * LEASE);
    ck_assert_uint_eq(view_of(&net, 1)->epoch, 6);
    ck_assert_int_eq((int)bad(&net)->status, NODE_UP);
    ck_assert_uint_eq(bad(&net)->trouble.kind, TROUBLE_SLOW);
    ck_assert(bad(&net)->trouble.set_aside == (_i >= MIN_REPLICAS));
    net_deinit(&net);
}
END_TEST

START_TEST(all_voters_follow_the_most_careful_member)
{
    struct net net;
    begin(&net, 4);
    const size_t careful = _i < 2 ? 2 : 3; /* the last node is no voter */
    const bool only_reports = _i % 2 == 0;
    quorum_set_policy(net.nodes[careful],
                      (struct set_aside_policy){.only_reports = only_reports,
                                                .min_replicas = only_reports ? 0 : 1000});
    run(&net, LEASE);
    all_find(&net, WAITED_FOR);
    run(&net, 10 * LEASE);
    ck_assert_uint_eq(view_of(&net, 1)->epoch, 6);
    ck_assert(bad(&net)->trouble.set_aside != only_reports);
    quorum_set_policy(net.nodes[careful], (struct set_aside_policy){0});
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    net_deinit(&net);
}
END_TEST

START_TEST(a_third_copy_is_spared_despite_min_replicas)
{
    struct net net;
    begin_with(&net, 3, 3, 0);
    set_policy(&net, (struct set_aside_policy){.min_replicas = 1});
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    set_policy(&net, (struct set_aside_policy){.min_replicas = 2});
    run_until_status(&net, 1, BAD, NODE_UP, LEASE);
    net_deinit(&net);
}
END_TEST

START_TEST(of_two_slow_nodes_one_is_set_aside)
{
    struct net net;
    begin(&net, 4);
    for (size_t witness = 2; witness < 4; witness++) {
        find(&net, witness, 0, WAITED_FOR);
        find(&net, witness, 1, WAITED_FOR);
    }
    run(&net, 10 * LEASE);
    const struct view_node *nodes = view_of(&net, 2)->nodes;
    ck_assert_int_eq(nodes[0].trouble.set_aside + nodes[1].trouble.set_aside, 1);
    ck_assert_int_eq((nodes[0].status == NODE_UP) + (nodes[1].status == NODE_UP), 1);
    net_deinit(&net);
}
END_TEST

START_TEST(another_node_that_leaves_or_fails_lets_the_slow_node_back)
{
    struct net net;
    begin(&net, 3);
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    run(&net, LEASE);
    net.lazy[BAD] = true;
    net.reports[2].node.leaving = _i == 0;
    net.dead[2] = _i == 1;
    const uint64_t epoch = view_of(&net, 1)->epoch;
    run(&net, 3 * LEASE);
    const struct view *view = view_of(&net, 1);
    /* In the same view as the leaver, which would otherwise think that nobody stays. */
    ck_assert_uint_le(view->epoch, epoch + (_i == 0 ? 1 : 2));
    ck_assert_int_eq((int)bad(&net)->status, NODE_SYNCING);
    ck_assert(_i == 0 ? view->nodes[2].leaving : view->nodes[2].status == NODE_DOWN);
    ck_assert(!view->changing); /* the leaver waits, and keeps its share */
    net_deinit(&net);
}
END_TEST

START_TEST(an_overdue_leaver_bypasses_the_slow_node_if_the_kept_keys_fit)
{
    const bool fits = _i == 0;
    struct net net;
    begin(&net, 3);
    for (size_t i = 0; i < net.count; i++) {
        net.reports[i].node.capacity = (struct capacity){.unevictable_bytes = 100000000,
                                                         .bytes_max = fits ? 200000000 : 110000000};
    }
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    net.lazy[BAD] = true;
    net.reports[2].node.leaving = true;
    run_until_status(&net, 1, BAD, NODE_SYNCING, LEASE);
    net.reports[2].node.leave_is_overdue = true;
    run(&net, LEASE);
    const uint64_t epoch = view_of(&net, 1)->epoch;
    run(&net, 3 * LEASE);
    const struct view *view = view_of(&net, 1);
    ck_assert_uint_eq(view->epoch, epoch);
    ck_assert_int_eq((int)bad(&net)->status, fits ? NODE_DOWN : NODE_SYNCING);
    ck_assert((bad(&net)->weight_target == 0) == fits);
    ck_assert((view->nodes[2].weight_target == 0) == fits);
    ck_assert_uint_eq(view->voter_count, 3);
    net_deinit(&net);
}
END_TEST

START_TEST(a_replaced_node_keeps_its_vote_while_it_answers)
{
    struct net net;
    begin_with(&net, 3, 2, 2 * LEASE);
    all_find(&net, WAITED_FOR);
    run(&net, 10 * LEASE);
    ck_assert_uint_eq(bad(&net)->weight_target, 0);
    ck_assert_uint_eq(view_of(&net, 1)->voter_count, 3);
    net.dead[BAD] = true;
    run(&net, 7 * LEASE);
    ck_assert_uint_eq(view_of(&net, 1)->voter_count, 1);
    net_deinit(&net);
}
END_TEST

START_TEST(an_excluded_node_gets_a_vote_that_no_healthy_node_can_take)
{
    const bool has_removal = _i == 1;
    struct view *old = make_view(has_removal ? 4 : 3, has_removal ? 3 : 1);
    struct view *view = view_clone(old);
    struct view_node *excluded = &view->nodes[view->node_count - 1];
    excluded->status = NODE_DOWN;
    excluded->trouble = (struct trouble){.kind = TROUBLE_SLOW, .set_aside = true};
    if (has_removal) {
        view->nodes[0].removing = true;
        view->nodes[0].status = NODE_DOWN;
    }
    ck_assert(voters_choose(view, NULL));
    ck_assert_uint_eq(view->voter_count, 3);
    ck_assert(view_is_voter(view, &excluded->id));
    ck_assert(view_is_voter(view, &view->nodes[0].id) != has_removal);
    ck_assert(!voters_choose(view, NULL));
    view_release(view);
    view_release(old);
}
END_TEST

START_TEST(a_node_whose_refill_falls_behind_is_excluded_again)
{
    struct net net;
    begin(&net, 3);
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    net.lazy[BAD] = true;
    all_find(&net, 0);
    run_until_status(&net, 1, BAD, NODE_SYNCING, 2 * FIRST_WAIT);
    all_find(&net, FINDING_LAGS);
    run(&net, 10 * LEASE);
    ck_assert_int_eq((int)bad(&net)->status, NODE_SYNCING);
    all_find(&net, FINDING_LAGS | FINDING_BACKLOG);
    run_until_status(&net, 1, BAD, NODE_DOWN, LEASE);
    ck_assert(bad(&net)->trouble.set_aside);
    net_deinit(&net);
}
END_TEST

START_TEST(replacement_counts_from_the_first_exclusion)
{
    struct net net;
    begin_with(&net, 4, 2, 20 * LEASE);
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    const uint64_t excluded_ms = net.now_ms;
    all_find(&net, 0);
    run_until_status(&net, 1, BAD, NODE_UP, 2 * FIRST_WAIT);
    run(&net, 5 * LEASE);
    all_find(&net, WAITED_FOR);
    while (!bad(&net)->lost) {
        step(&net);
        ck_assert_uint_le(net.now_ms, excluded_ms + 21 * LEASE);
    }
    ck_assert_uint_ge(net.now_ms, excluded_ms + 19 * LEASE);
    net_deinit(&net);
}
END_TEST

START_TEST(a_last_copy_gets_the_whole_time_before_its_replacement)
{
    struct net net;
    begin_with(&net, 4, 2, 20 * LEASE);
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    all_find(&net, 0);
    run_until_status(&net, 1, BAD, NODE_UP, 2 * FIRST_WAIT);
    all_find(&net, SLOW);
    run(&net, 20 * LEASE);
    ck_assert(bad(&net)->trouble.set_aside);
    net.dead[BAD] = net.dead[3] = true;
    run(&net, 10 * LEASE);
    ck_assert(view_has_last_copy(view_of(&net, 1), BAD));
    ck_assert(!bad(&net)->lost);
    net_deinit(&net);
}
END_TEST

START_TEST(a_node_that_dies_is_no_longer_called_slow)
{
    struct net net;
    begin(&net, 3);
    all_find(&net, WAITED_FOR);
    run_until_status(&net, 1, BAD, NODE_DOWN, 4 * LEASE);
    net.dead[BAD] = true;
    run(&net, 7 * LEASE);
    ck_assert_uint_eq(bad(&net)->trouble.kind, TROUBLE_NONE);
    net_deinit(&net);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("set_aside");
    TCase *tcase = tcase_create("set_aside");
    tcase_add_loop_test(tcase, of_accuser_and_accused_the_one_with_more_bad_links_gives_way, 0,
                        BLAME_CASES);
    tcase_add_test(tcase, an_accuser_with_a_last_copy_stays);
    tcase_add_test(tcase, a_node_stays_out_while_its_probes_fail);
    tcase_add_test(tcase, a_slow_node_leads_nothing_and_is_excluded_only_if_writes_wait);
    tcase_add_test(tcase, older_readers_find_the_same_primaries);
    tcase_add_test(tcase, each_relapse_doubles_the_wait_and_a_long_time_forgives);
    tcase_add_loop_test(tcase, a_node_returns_when_most_neighbours_find_it_well, 3, 5);
    tcase_add_test(tcase, a_node_that_keeps_freezing_stays_out_after_the_second_time);
    tcase_add_loop_test(tcase, a_slow_node_that_is_needed_is_named_and_stays_up, 0, LIMIT_CASES);
    tcase_add_loop_test(tcase, all_voters_follow_the_most_careful_member, 0, 4);
    tcase_add_test(tcase, a_third_copy_is_spared_despite_min_replicas);
    tcase_add_test(tcase, of_two_slow_nodes_one_is_set_aside);
    tcase_add_loop_test(tcase, another_node_that_leaves_or_fails_lets_the_slow_node_back, 0, 2);
    tcase_add_test(tcase, where_keys_are_kept_a_node_that_keeps_freezing_returns_as_a_replica);
    tcase_add_loop_test(tcase, an_overdue_leaver_bypasses_the_slow_node_if_the_kept_keys_fit, 0, 2);
    tcase_add_test(tcase, a_replaced_node_keeps_its_vote_while_it_answers);
    tcase_add_loop_test(tcase, an_excluded_node_gets_a_vote_that_no_healthy_node_can_take, 0, 2);
    tcase_add_test(tcase, a_node_whose_refill_falls_behind_is_excluded_again);
    tcase_add_test(tcase, replacement_counts_from_the_first_exclusion);
    tcase_add_test(tcase, a_last_copy_gets_the_whole_time_before_its_replacement);
    tcase_add_test(tcase, a_node_that_dies_is_no_longer_called_slow);
    tcase_set_timeout(tcase, 60);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
