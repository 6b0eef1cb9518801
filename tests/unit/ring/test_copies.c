/* A ring change whose two rings have different numbers of copies. */
#include "base/error.h"
#include "ring/membership/ring_proposal.h"

#include <check.h>
#include <stdlib.h>

#define NODES 4
#define LEVEL 4

static struct view *make_view(uint16_t level, unsigned copies)
{
    struct view *view = view_create();
    ck_assert_ptr_nonnull(view);
    view->epoch = 5;
    view->level = level;
    view->copies = (uint8_t)copies;
    for (uint8_t i = 1; i <= NODES; i++) {
        const struct view_node node = {.id = {{i}},
                                       .host = "host",
                                       .status = NODE_UP,
                                       .weight_current = WEIGHT_UNIT,
                                       .weight_target = WEIGHT_UNIT};
        ck_assert_int_eq(view_put_node(view, &node), TORC_OK);
    }
    return view;
}

static struct view *seal(struct view *view)
{
    ck_assert_int_eq(view_seal(view), TORC_OK);
    return view;
}

/* Only slot 1 has moved. */
static struct view *make_changing(unsigned from, unsigned to)
{
    struct view *view = make_view(LEVEL, from);
    view->changing = true;
    view->copies_target = (uint8_t)to;
    view_set_slot_moved(view, 1);
    return seal(view);
}

static void expect_owners(const struct view *view, size_t of_slot_0, size_t of_slot_1)
{
    uint16_t owners[COPIES_MAX];
    ck_assert_uint_eq(view_owners(view, 0, owners), of_slot_0);
    ck_assert_uint_eq(view_owners(view, 1, owners), of_slot_1);
}

static struct view *as_read_by(const struct view *view, uint16_t level)
{
    struct buf bytes = {0};
    struct view *read = NULL;
    view_encode_for(view, level, &bytes);
    ck_assert_int_eq(view_decode(&read, buf_bytes(&bytes), view), TORC_OK);
    buf_deinit(&bytes);
    return read;
}

static const unsigned changes[][2] = {{2, 3}, {3, 2}, {1, 4}, {4, 1}};

START_TEST(a_slot_has_the_copies_of_its_ring)
{
    const unsigned from = changes[_i][0];
    const unsigned to = changes[_i][1];
    struct view *view = make_changing(from, to);
    expect_owners(view, from, to);

    struct view *back = view_clone(view);
    view_turn_back(back);
    expect_owners(seal(back), from, to);
    ck_assert_uint_eq(view_target_copies(back), from);
    ck_assert_uint_ne(view_ring_tag(back), view_ring_tag(view));

    struct view *done = view_clone(view);
    view_finish_change(done);
    expect_owners(seal(done), to, to);
    view_release(done);
    view_release(back);
    view_release(view);
}
END_TEST

START_TEST(older_readers_get_the_smaller_number_and_the_same_primaries)
{
    struct view *view = make_changing(changes[_i][0], changes[_i][1]);
    struct view *same = as_read_by(view, LEVEL);
    struct view *older = as_read_by(view, LEVEL - 1);
    expect_owners(same, changes[_i][0], changes[_i][1]);
    expect_owners(older, view_least_copies(view), view_least_copies(view));
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t real[COPIES_MAX];
        uint16_t seen[COPIES_MAX];
        ck_assert(view_owners(view, slot, real) > 0 && view_owners(older, slot, seen) > 0 &&
                  real[0] == seen[0]);
    }
    view_release(older);
    view_release(same);
    view_release(view);
}
END_TEST

START_TEST(a_second_number_needs_a_change_and_the_level)
{
    static const struct {
        uint16_t level;
        bool changing;
        uint8_t target;
    } invalid[] = {
        {LEVEL - 1, true, 3}, {LEVEL, false, 3}, {LEVEL, true, 2}, {LEVEL, true, COPIES_MAX + 1}};
    struct view *view = make_view(invalid[_i].level, 2);
    view->changing = invalid[_i].changing;
    view->copies_target = invalid[_i].target;
    ck_assert_int_eq(view_seal(view), TORC_EINVAL);
    view_release(view);
}
END_TEST

static int check(struct view *view, uint8_t copies)
{
    const struct ring_proposal proposal = {.tag = view_ring_tag(seal(view)), .copies = copies};
    const int result = ring_proposal_check(&proposal, view);
    view_release(view);
    return result;
}

static struct view *with_two_nodes_down(struct view *view)
{
    view->nodes[0].status = view->nodes[1].status = NODE_DOWN;
    return view;
}

START_TEST(proposals_that_are_refused)
{
    ck_assert_int_eq(check(make_view(LEVEL, 2), 4), TORC_OK);
    ck_assert_int_eq(check(make_view(LEVEL, 2), 2), TORC_ESTALE); /* a late one that was granted */
    ck_assert_int_eq(check(with_two_nodes_down(make_view(LEVEL, 2)), 3), TORC_ETOOBIG);
    ck_assert_int_eq(check(with_two_nodes_down(make_view(LEVEL, 4)), 3), TORC_OK);
}
END_TEST

START_TEST(a_proposal_carries_its_number)
{
    struct buf bytes = {0};
    ring_proposal_write(&(struct ring_proposal){.tag = 1, .copies = 3}, &bytes);
    ck_assert(bytes_equal(buf_bytes(&bytes), BYTES_LITERAL("\1\0\0\0\0\0\0\0\2\3\0\0")));
    for (uint8_t copies = 0; copies <= COPIES_MAX + 1; copies++) {
        struct reader reader;
        struct ring_proposal read;
        buf_head(&bytes)[9] = (char)copies;
        reader_init(&reader, buf_bytes(&bytes));
        const bool is_valid =
            ring_proposal_read(&reader, &read) == TORC_OK && reader_finish(&reader) == TORC_OK;
        ck_assert_int_eq(is_valid, copies >= 1 && copies <= COPIES_MAX);
        ck_assert(!is_valid || read.copies == copies);
        ring_proposal_deinit(&read);
    }
    buf_deinit(&bytes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("copies");
    TCase *tests = tcase_create("core");
    tcase_add_loop_test(tests, a_slot_has_the_copies_of_its_ring, 0, 4);
    tcase_add_loop_test(tests, older_readers_get_the_smaller_number_and_the_same_primaries, 0, 4);
    tcase_add_loop_test(tests, a_second_number_needs_a_change_and_the_level, 0, 4);
    tcase_add_test(tests, proposals_that_are_refused);
    tcase_add_test(tests, a_proposal_carries_its_number);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
