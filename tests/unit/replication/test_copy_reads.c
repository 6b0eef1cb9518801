#include "replication/copy_reads.h"
#include "tests/unit/replication/support/fake_cluster.h"

#include <check.h>

static struct fake_cluster cluster;
static struct view *view; /* the newest */
static uint16_t slot;     /* primary 0, first replica 1 */

static struct copy *copy_at(uint16_t node)
{
    return fake_copy(&cluster, node, slot);
}

static void advance(struct view *next)
{
    fake_seal(next);
    view_release(view);
    view = next;
}

static void install_at(uint16_t node)
{
    fake_install(&cluster, node, view, slot, false);
}

static void install_everywhere(struct view *next)
{
    advance(next);
    for (uint16_t i = 0; i < 3; i++) {
        install_at(i);
    }
    fake_join(&cluster, 0, slot);
}

static void begin(uint8_t copies)
{
    view = fake_lead(&cluster, copies, &slot);
    install_everywhere(fake_next(view));
    copy_share_reads(copy_at(0), &cluster.nodes[0]->host);
}

static void teardown(void)
{
    view_release(view);
    fake_cluster_deinit(&cluster);
}

static void write_everywhere(void)
{
    fake_write(&cluster, 0, slot, 'a', '1');
    fake_deliver_all(&cluster);
}

static void allow(uint16_t peer)
{
    ck_assert(copy_may_allow_reads(copy_at(0), peer));
    copy_allow_reads(copy_at(0), &cluster.nodes[0]->host, peer);
}

START_TEST(the_only_replica_reads_what_it_has_applied)
{
    begin(2);
    ck_assert(!copy_at(1)->readable);
    write_everywhere();
    ck_assert(copy_at(1)->readable);
    ck_assert(!copy_may_allow_reads(copy_at(0), 1));
}
END_TEST

START_TEST(one_of_two_replicas_reads_when_it_is_told_that_both_have_all)
{
    begin(3);
    fake_write(&cluster, 0, slot, 'a', '1');
    ck_assert(fake_deliver(&cluster, 0, 1));
    allow(1);
    ck_assert(!fake_deliver(&cluster, 0, 1) && !copy_at(1)->readable);
    ck_assert(fake_deliver(&cluster, 0, 2));
    allow(1);
    ck_assert(fake_is_acked(&cluster, 0, slot)); /* no reply waits for that */
    fake_deliver_all(&cluster);
    ck_assert(copy_at(1)->readable && !copy_at(2)->readable);
    write_everywhere();
    ck_assert(!copy_at(1)->readable);
}
END_TEST

START_TEST(what_the_primary_has_said_ends_with_its_reign)
{
    begin(3);
    allow(1);
    fake_deliver_all(&cluster);
    allow(2);
    struct view *next = fake_next(view);
    next->nodes[0].leaving = true;
    advance(next);
    install_at(1);
    install_at(2);
    advance(fake_next(view));
    next = fake_next(view);
    next->nodes[0].leaving = false; /* it leads again, and its word comes late */
    advance(next);
    install_at(2);
    fake_deliver_all(&cluster);
    ck_assert(!copy_at(1)->readable && !copy_at(2)->readable);
}
END_TEST

/* The slot leaves node 1. With _i, node 0 hands it over in the same view, and acts. */
START_TEST(a_former_owner_is_awaited_until_it_reads_no_more)
{
    begin(2);
    write_everywhere();
    struct view *next = fake_next(view);
    next->changing = true;
    next->nodes[1].weight_target = 0;
    install_everywhere(next);
    ck_assert(copy_at(1)->readable && !copy_may_allow_reads(copy_at(0), 2));
    next = fake_next(view);
    next->nodes[2].preferred = _i == 1;
    view_set_slot_moved(next, slot);
    advance(next);
    install_at(0);
    ck_assert(copy_serves(copy_at(0)) && !copy_commits_at_replica(copy_at(0)));
    ck_assert(copy_step(copy_at(0), &cluster.nodes[0]->host, 0));
    ck_assert_uint_eq(copy_at(0)->former_count, 1);
    fake_deliver_all(&cluster);
    ck_assert(!copy_at(1)->readable);
    ck_assert(!copy_step(copy_at(0), &cluster.nodes[0]->host, 0));
    ck_assert_uint_eq(copy_at(0)->former_count, 0);
}
END_TEST

START_TEST(after_a_recall_no_replica_reads_until_one_asks_again)
{
    begin(2);
    const struct copy_host *host = &cluster.nodes[0]->host;
    write_everywhere();
    ck_assert(!copy_recall_reads(copy_at(0), host) && copy_at(1)->readable);
    copy_share_reads(copy_at(0), host); /* too early */
    fake_deliver_all(&cluster);
    ck_assert(copy_recall_reads(copy_at(0), host) && !copy_at(1)->readable);
    write_everywhere();
    ck_assert(!copy_at(1)->readable && !copy_may_allow_reads(copy_at(0), 1));
    copy_share_reads(copy_at(0), host);
    write_everywhere();
    ck_assert(copy_at(1)->readable);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("copy_reads");
    TCase *tcase = tcase_create("copy_reads");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_test(tcase, the_only_replica_reads_what_it_has_applied);
    tcase_add_test(tcase, one_of_two_replicas_reads_when_it_is_told_that_both_have_all);
    tcase_add_test(tcase, what_the_primary_has_said_ends_with_its_reign);
    tcase_add_loop_test(tcase, a_former_owner_is_awaited_until_it_reads_no_more, 0, 2);
    tcase_add_test(tcase, after_a_recall_no_replica_reads_until_one_asks_again);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
