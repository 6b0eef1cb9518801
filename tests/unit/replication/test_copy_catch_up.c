#include "replication/copy_catch_up.h"

#include "replication/copy_sink.h"
#include "tests/unit/replication/support/fake_cluster.h"

#include <check.h>

static const struct history_limits ample = {1 << 20, 1 << 20};

static struct fake_cluster cluster;
static struct view *view; /* the newest; three copies */
static uint16_t slot;     /* led by node 0, then by node 1 */

static struct copy *copy_of(uint16_t node)
{
    return fake_copy(&cluster, node, slot);
}

static const struct copy_host *host_of(uint16_t node)
{
    return &cluster.nodes[node]->host;
}

/* The next view, in which the node has that status. Nodes that are down do not install it. */
static void change(uint16_t node, enum node_status status)
{
    struct view *next = fake_next(view);
    if (status != NODE_SYNCING) {
        next->nodes[node].last_up = status == NODE_DOWN ? view->epoch : 0;
    }
    next->nodes[node].status = (uint8_t)status;
    fake_seal(next);
    view_release(view);
    view = next;
    for (uint16_t i = 0; i < 3; i++) {
        if (status == NODE_DOWN) {
            fake_break_stream(&cluster, i, node);
            fake_break_stream(&cluster, node, i);
        }
        if (view->nodes[i].status != NODE_DOWN) {
            fake_install(&cluster, i, view, slot, i == node && status != NODE_UP);
        }
    }
}

/* All three have "a1" and a history that begins after it. */
static void setup(void)
{
    view = fake_lead(&cluster, 3, &slot);
    change(0, NODE_UP);
    fake_join(&cluster, 0, slot);
    fake_write(&cluster, 0, slot, 'a', '1');
    fake_deliver_all(&cluster);
    for (uint16_t i = 0; i < 3; i++) {
        copy_limit_history(copy_of(i), ample);
        ck_assert(copy_of(i)->has_history);
    }
}

static void teardown(void)
{
    view_release(view);
    fake_cluster_deinit(&cluster);
}

static void expect_sent(uint16_t from, uint16_t to, const char *expected)
{
    char kinds[64];
    fake_kinds(&cluster, from, to, kinds);
    ck_assert_str_eq(kinds, expected);
    fake_expect_equal(&cluster, from, to, slot);
}

static void step(uint16_t node)
{
    copy_step(copy_of(node), host_of(node), 1);
}

/* Node 2 misses two writes, and is back. */
static void miss_writes(void)
{
    change(2, NODE_DOWN);
    fake_write(&cluster, 0, slot, 'b', '2');
    fake_write(&cluster, 0, slot, 'a', 0);
    fake_deliver_all(&cluster);
    change(2, NODE_SYNCING);
}

/* Node 0 is lost, and node 1 has the answer of node 2. */
static void fail_over(void)
{
    change(0, NODE_DOWN);
    const struct copy_answers answers = {.best = copy_position(copy_of(2)), .best_peer = 2};
    ck_assert(copy_resolve(copy_of(1), host_of(1), &answers));
}

static void deliver_to(uint16_t node)
{
    while (fake_deliver(&cluster, 0, node)) {
    }
}

static void fetch(void)
{
    for (unsigned i = 0; !copy_send_whole(copy_of(2), host_of(2), 1); i++) {
        ck_assert_uint_lt(i, 5);
        fake_deliver_all(&cluster);
    }
    fake_deliver_all(&cluster);
}

START_TEST(a_copy_that_was_away_gets_what_it_has_missed)
{
    miss_writes();
    fake_join(&cluster, 0, slot);
    expect_sent(0, 2, "UMMNC");
    ck_assert(copy_is_ready(copy_of(2)));
    ck_assert_uint_eq(cluster.nodes[2]->catch_ups, 1);
}
END_TEST

START_TEST(effects_are_kept_while_there_is_no_member)
{
    change(1, NODE_DOWN);
    change(2, NODE_DOWN);
    copy_limit_history(copy_of(0), ample);
    ck_assert(copy_has_readers(copy_of(0)));
    ck_assert(!copy_publish_unread(copy_of(0), NULL));
    const struct request_id name = {.origin = 7, .id = 1};
    fake_write_once(&cluster, 0, slot, "c3", &name, bytes_of("+OK"));
    change(2, NODE_SYNCING);
    fake_join(&cluster, 0, slot);
    expect_sent(0, 2, "UMNC");
    ck_assert(bytes_equal(outcomes_find(copy_of(2)->outcomes, &name), bytes_of("+OK")));
}
END_TEST

START_TEST(writes_go_on_while_a_member_catches_up)
{
    miss_writes();
    step(0);
    fake_write(&cluster, 0, slot, 'c', '3');
    fake_deliver_all(&cluster);
    step(0); /* sends one block: that of the earlier epoch */
    fake_deliver_all(&cluster);
    ck_assert(!copy_of(2)->attached);
    fake_write(&cluster, 0, slot, 'd', '4');
    fake_join(&cluster, 0, slot);
    expect_sent(0, 2, "UMMMMNC");
}
END_TEST

START_TEST(a_new_primary_sends_a_replica_what_it_lacks)
{
    fake_write(&cluster, 0, slot, 'b', '2');
    fake_deliver_all(&cluster);
    fake_write(&cluster, 0, slot, 'b', '3');
    deliver_to(1);
    fail_over();
    step(1);
    ck_assert(!copy_serves(copy_of(1)));
    fake_join(&cluster, 1, slot);
    ck_assert(copy_serves(copy_of(1)));
    expect_sent(1, 2, "UMMN");
}
END_TEST

START_TEST(a_new_primary_fetches_only_what_it_lacks)
{
    fake_write(&cluster, 0, slot, 'b', '2');
    deliver_to(2);
    fail_over();
    ck_assert_int_eq(copy_of(1)->stage, COPY_FETCHING);
    fetch();
    ck_assert_int_eq(copy_of(1)->stage, COPY_JOINING);
    expect_sent(2, 1, "UMN");
}
END_TEST

START_TEST(a_new_primary_at_which_a_missed_effect_fails_fetches_all)
{
    fake_write(&cluster, 0, slot, 'b', '2');
    deliver_to(2);
    fail_over();
    cluster.nodes[1]->fails_effects = true;
    fetch();
    ck_assert(!copy_of(1)->complete);
    ck_assert_int_eq(copy_of(1)->stage, COPY_FETCHING);
    ck_assert_uint_eq(copy_of(1)->source, 2);
    fetch();
    ck_assert_int_eq(copy_of(1)->stage, COPY_JOINING);
    expect_sent(2, 1, "UMNUBKKN");
}
END_TEST

START_TEST(a_deposed_primary_without_a_tail_catches_up)
{
    fail_over();
    fake_join(&cluster, 1, slot);
    fake_write(&cluster, 1, slot, 'c', '3');
    change(0, NODE_SYNCING);
    fake_join(&cluster, 1, slot);
    expect_sent(1, 0, "UMNC");
}
END_TEST

START_TEST(a_deposed_primary_whose_numbers_were_used_again_is_refilled)
{
    fake_write(&cluster, 0, slot, 'b', '2');
    fail_over();
    fake_join(&cluster, 1, slot);
    fake_write(&cluster, 1, slot, 'c', '3');
    fake_write(&cluster, 1, slot, 'c', '4');
    change(0, NODE_SYNCING);
    fake_join(&cluster, 1, slot);
    expect_sent(1, 0, "UBKKNC");
    ck_assert_uint_eq(cluster.nodes[0]->catch_ups, 0);
    ck_assert_uint_eq(copy_of(0)->history->base.sequence, copy_of(1)->sequence);
}
END_TEST

START_TEST(a_copy_that_is_older_than_the_history_is_refilled)
{
    miss_writes();
    copy_limit_history(copy_of(0), (struct history_limits){1, 1});
    fake_join(&cluster, 0, slot);
    expect_sent(0, 2, "UBKNC");
}
END_TEST

START_TEST(a_history_that_moves_on_after_the_offer_leaves_no_gap)
{
    miss_writes();
    step(0);
    fake_deliver_all(&cluster);
    ck_assert(copy_of(2)->catching_up);
    copy_limit_history(copy_of(0), (struct history_limits){1, 1});
    copy_limit_history(copy_of(0), ample);
    fake_write(&cluster, 0, slot, 'c', '3');
    fake_join(&cluster, 0, slot);
    expect_sent(0, 2, "UMNUBKKNC");
}
END_TEST

START_TEST(missed_effects_of_a_deposed_primary_are_skipped)
{
    miss_writes();
    step(0);
    fake_deliver_all(&cluster);
    step(0);
    struct view *next = fake_next(view);
    next->nodes[1].preferred = true; /* node 0 stays up */
    fake_seal(next);
    fake_install(&cluster, 2, next, slot, false);
    view_release(next);
    deliver_to(2);
    ck_assert_uint_eq(copy_of(2)->sequence, 1);
    ck_assert(!copy_of(2)->attached);
}
END_TEST

START_TEST(a_learner_that_falls_behind_is_not_refilled)
{
    miss_writes();
    step(0);
    fake_deliver_all(&cluster);
    step(0);
    ck_assert_int_eq(fake_member(&cluster, 0, slot, 2)->stage, MEMBER_FOLLOWING);
    cluster.streams[0][2]->full = true;
    fake_write(&cluster, 0, slot, 'c', '3');
    cluster.streams[0][2]->full = false;
    fake_write(&cluster, 0, slot, 'd', '4');
    fake_join(&cluster, 0, slot);
    expect_sent(0, 2, "UMMNMMNC");
}
END_TEST

START_TEST(the_history_is_long_only_while_it_is_needed)
{
    const struct history_limits limits = {.usual = 1, .needed = ample.needed};
    fake_write(&cluster, 0, slot, 'b', '2');
    ck_assert_uint_eq(copy_limit_history(copy_of(0), limits), 0);
    change(2, NODE_DOWN);
    fake_write(&cluster, 0, slot, 'b', '3');
    ck_assert_uint_gt(copy_limit_history(copy_of(0), limits), 0);
    change(2, NODE_SYNCING);
    fake_join(&cluster, 0, slot);
    change(2, NODE_UP);
    ck_assert_uint_eq(copy_limit_history(copy_of(0), limits), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("copy_catch_up");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_copy_that_was_away_gets_what_it_has_missed);
    tcase_add_test(tests, effects_are_kept_while_there_is_no_member);
    tcase_add_test(tests, writes_go_on_while_a_member_catches_up);
    tcase_add_test(tests, a_new_primary_sends_a_replica_what_it_lacks);
    tcase_add_test(tests, a_new_primary_fetches_only_what_it_lacks);
    tcase_add_test(tests, a_new_primary_at_which_a_missed_effect_fails_fetches_all);
    tcase_add_test(tests, a_deposed_primary_without_a_tail_catches_up);
    tcase_add_test(tests, a_deposed_primary_whose_numbers_were_used_again_is_refilled);
    tcase_add_test(tests, a_copy_that_is_older_than_the_history_is_refilled);
    tcase_add_test(tests, a_history_that_moves_on_after_the_offer_leaves_no_gap);
    tcase_add_test(tests, missed_effects_of_a_deposed_primary_are_skipped);
    tcase_add_test(tests, a_learner_that_falls_behind_is_not_refilled);
    tcase_add_test(tests, the_history_is_long_only_while_it_is_needed);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
