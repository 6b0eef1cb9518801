/* A parent and its children, which the test answers itself. */
#include "node/core/peers.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/request.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>

static struct fake_node *fake;
static struct join join;
static struct buf events; /* the part of each reply as a digit, and a dot for `done` */

static void take_reply(void *owner, struct request *child)
{
    buf_append_format(owner, "%zu", child->part);
}

static void done(void *owner)
{
    buf_append_text(owner, ".");
}

static void setup(void)
{
    fake = fake_node_create();
    join = (struct join){
        .worker = &fake->worker, .owner = &events, .take_reply = take_reply, .done = done};
}

static void teardown(void)
{
    ck_assert_ptr_null(join.children);
    buf_deinit(&events);
    fake_node_destroy(fake);
}

#define EXPECT_EVENTS(text) ck_assert(bytes_equal(buf_bytes(&events), BYTES_LITERAL(text)))

START_TEST(done_comes_after_the_last_reply_and_never_before_the_wait)
{
    request_finish(join_add(&join, 0));
    EXPECT_EVENTS("0");
    struct request *one = join_add(&join, 1);
    struct request *two = join_add(&join, 2);
    join_wait(&join);
    request_fail(two, "ERR no");
    EXPECT_EVENTS("02");
    request_finish(one);
    EXPECT_EVENTS("021.");
    join_wait(&join); /* without children */
    EXPECT_EVENTS("021..");
}
END_TEST

START_TEST(a_result_cancels_the_other_children)
{
    struct request *first = join_add(&join, 0);
    struct request *cancelled = join_add(&join, 1);
    join_wait(&join);
    join.has_result = true;
    request_finish(first);
    EXPECT_EVENTS("0.");

    struct request *next = join_add(&join, 2);
    join_wait(&join);
    request_finish(cancelled);
    EXPECT_EVENTS("0.");
    request_finish(next);
    EXPECT_EVENTS("0.2.");
}
END_TEST

START_TEST(moved_children_reply_to_their_new_parent)
{
    struct join old = {.worker = &fake->worker};
    struct request *child = join_add(&old, 7);
    join_move(&old, &join);
    ck_assert_ptr_null(old.children);
    join_wait(&join);
    request_finish(child);
    EXPECT_EVENTS("7.");
}
END_TEST

/* Otherwise the index of a node that is removed meanwhile may go to another node. */
START_TEST(a_child_that_waits_retains_its_target)
{
    const enum wait_reason reason = _i == 0 ? WAIT_PRIMARY : WAIT_ARGUMENTS;
    const struct node_id id = fake_id(1);
    const struct peer *peer = peers_get(fake->node.peers, &id);
    struct request *child = join_add(&join, 0);
    child->target = peer->index;
    request_wait(child, reason);
    ck_assert_uint_eq(atomic_load(&peer->references), 1);
    request_wake(child, reason);
    ck_assert_uint_eq(atomic_load(&peer->references), 0);
    request_finish(child);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("requests/join");
    TCase *tests = tcase_create("join");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 30);
    tcase_add_test(tests, done_comes_after_the_last_reply_and_never_before_the_wait);
    tcase_add_test(tests, a_result_cancels_the_other_children);
    tcase_add_test(tests, moved_children_reply_to_their_new_parent);
    tcase_add_loop_test(tests, a_child_that_waits_retains_its_target, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
