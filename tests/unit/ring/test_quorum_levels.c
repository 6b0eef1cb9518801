/* A voter takes no view that its software cannot read, whoever sends it and in whatever message. */
#include "base/codec.h"
#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/quorum/quorum.h"
#include "ring/quorum/quorum_message.h"
#include "tests/unit/ring/support/quorum_disk.h"

#include <check.h>
#include <stdlib.h>
#include <xxhash.h>

#define NOW_MS 1000

static const struct node_id self = {{1}};
static const struct node_id other = {{2}};

/* The view at epoch 5 has level 1, as has the software. */
static struct view *make_view(uint64_t epoch, uint16_t level)
{
    struct view *view = view_create();
    view->epoch = epoch;
    view->level = level;
    view->cluster_id = (struct node_id){{100}};
    for (uint8_t i = 1; i <= 3; i++) {
        struct view_node node = {.id = {{i}}, .incarnation = 1, .host = "host", .status = NODE_UP};
        ck_assert_int_eq(view_put_node(view, &node), 0);
        view->voters[view->voter_count++] = node.id;
    }
    ck_assert_int_eq(view_seal(view), 0);
    return view;
}

/* What a client of level 0 is given of it. */
static struct view *outline_of(const struct view *view)
{
    struct buf bytes = {0};
    struct view *outline = NULL;
    view_encode_for(view, 0, &bytes);
    ck_assert_int_eq(view_decode(&outline, buf_bytes(&bytes), NULL), 0);
    ck_assert(outline->outline);
    buf_deinit(&bytes);
    return outline;
}

static struct quorum *make_quorum(void)
{
    struct view *view = make_view(5, 1);
    struct quorum_options options = {.self = self, .incarnation = 1, .seed = 1, .level = 1};
    struct quorum *quorum = quorum_create(&options, view, (struct bytes){NULL, 0}, NOW_MS);
    ck_assert_ptr_nonnull(quorum);
    view_release(view);
    return quorum;
}

static int receive(struct quorum *quorum, struct quorum_wire wire)
{
    struct buf bytes = {0};
    wire.cluster_tag = XXH3_64bits(quorum_view(quorum)->cluster_id.bytes, NODE_ID_SIZE);
    wire.sender = other;
    wire.incarnation = 1;
    wire.epoch = 5;
    quorum_wire_encode(&wire, &bytes);
    int result = quorum_receive(quorum, buf_bytes(&bytes), NOW_MS);
    buf_deinit(&bytes);
    return result;
}

static int accept(struct quorum *quorum, const struct view *view)
{
    return receive(quorum, (struct quorum_wire){.kind = QUORUM_AGREEMENT,
                                                .agreement = {.kind = AGREEMENT_ACCEPT,
                                                              .instance = view->epoch,
                                                              .ballot = {1, other},
                                                              .view = view}});
}

static void expect_refused(struct view *view)
{
    struct quorum *quorum = make_quorum();
    write_at_once(quorum, NOW_MS);
    ck_assert(!quorum_offer(quorum, view, NOW_MS));
    ck_assert_int_eq(receive(quorum, (struct quorum_wire){.kind = QUORUM_VIEW, .view = view}),
                     TORC_EVERSION);
    ck_assert_int_eq(accept(quorum, view), TORC_EVERSION);
    ck_assert(!quorum_must_write(quorum)); /* no vote */
    ck_assert_uint_eq(quorum_view(quorum)->epoch, 5);
    quorum_destroy(quorum);
    view_release(view);
}

START_TEST(a_view_of_a_higher_level_is_refused)
{
    expect_refused(make_view(6, 2));
}
END_TEST

/* A node of level 0 that fetched one as a client would take it for the view, and propose what
 * follows it: the level would fall. */
START_TEST(an_outline_is_refused)
{
    struct view *view = make_view(6, 1);
    expect_refused(outline_of(view));
    view_release(view);
}
END_TEST

START_TEST(a_view_of_the_same_level_is_taken)
{
    struct quorum *quorum = make_quorum();
    struct view *view = make_view(6, 1);
    write_at_once(quorum, NOW_MS);
    ck_assert_int_eq(accept(quorum, view), TORC_OK);
    ck_assert(quorum_offer(quorum, view, NOW_MS));
    ck_assert_uint_eq(quorum_view(quorum)->epoch, 6);
    quorum_destroy(quorum);
    view_release(view);
}
END_TEST

/* An older release cannot go on from a vote for a view that it does not read. */
START_TEST(a_vote_for_a_higher_level_is_not_gone_on_from)
{
    struct quorum *quorum = make_quorum();
    struct view *view = make_view(6, 1);
    struct buf durable = {0};
    struct quorum_options options = {.self = self, .incarnation = 2, .seed = 1};
    ck_assert_int_eq(accept(quorum, view), TORC_OK);
    quorum_encode(quorum, &durable);
    ck_assert_int_eq(quorum_check_durable(buf_bytes(&durable), 1), TORC_OK);
    ck_assert_int_eq(quorum_check_durable(buf_bytes(&durable), 0), TORC_EVERSION);
    ck_assert_ptr_null(quorum_create(&options, view, buf_bytes(&durable), NOW_MS));
    buf_deinit(&durable);
    quorum_destroy(quorum);
    view_release(view);
}
END_TEST

/* What a release of level 0 has written can be opened, also if it voted for an outline. */
START_TEST(a_vote_for_an_outline_is_forgotten)
{
    struct view *views[2] = {make_view(5, 1), make_view(6, 1)};
    struct view *outline = outline_of(views[1]);
    struct buf vote = {0};
    struct buf durable = {0};
    struct buf again = {0};
    view_encode(outline, &vote);
    write_u8(&durable, 1);
    write_u64(&durable, 6);
    for (size_t i = 0; i < 2; i++) { /* the promised ballot, and the accepted one */
        write_u64(&durable, 1);
        buf_append(&durable, other.bytes, NODE_ID_SIZE);
    }
    write_bytes32(&durable, buf_bytes(&vote));
    ck_assert_int_eq(quorum_check_durable(buf_bytes(&durable), FEATURE_LEVEL), TORC_OK);

    const struct quorum_options options = {
        .self = self, .incarnation = 1, .seed = 1, .level = FEATURE_LEVEL};
    struct quorum *quorum = quorum_create(&options, views[0], buf_bytes(&durable), NOW_MS);
    ck_assert_ptr_nonnull(quorum);
    quorum_encode(quorum, &again); /* up to the accepted ballot, that is the promise */
    ck_assert_mem_eq(buf_head(&again), buf_head(&durable), 37);
    ck_assert_uint_lt(buf_size(&again), buf_size(&durable));
    buf_deinit(&again);
    buf_deinit(&durable);
    quorum_destroy(quorum);
    buf_deinit(&vote);
    view_release(outline);
    view_release(views[0]);
    view_release(views[1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("quorum_levels");
    TCase *tests = tcase_create("core");
    tcase_add_test(tests, a_view_of_a_higher_level_is_refused);
    tcase_add_test(tests, an_outline_is_refused);
    tcase_add_test(tests, a_view_of_the_same_level_is_taken);
    tcase_add_test(tests, a_vote_for_a_higher_level_is_not_gone_on_from);
    tcase_add_test(tests, a_vote_for_an_outline_is_forgotten);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
