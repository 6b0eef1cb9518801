#include "base/error.h"
#include "ring/membership/ring_proposal.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

static struct node_id id_of(size_t number)
{
    return (struct node_id){{(uint8_t)number, 1}};
}

/* Nodes 1, 2 and 3, the third of them down; `change` makes the third leave the ring. */
static struct view *view_of_three(bool change, bool turned_back)
{
    struct view *view = view_create();
    ck_assert_ptr_nonnull(view);
    view->epoch = 5;
    view->changing = change;
    view->turned_back = turned_back;
    for (size_t i = 1; i <= 3; i++) {
        struct view_node node = {.id = id_of(i),
                                 .host = "host",
                                 .status = i == 3 ? NODE_DOWN : NODE_UP,
                                 .weight_current = WEIGHT_UNIT,
                                 .weight_target = change && i == 3 ? 0 : WEIGHT_UNIT};
        ck_assert_int_eq(view_put_node(view, &node), TORC_OK);
    }
    ck_assert_int_eq(view_seal(view), TORC_OK);
    return view;
}

static void add(struct ring_proposal *proposal, size_t number, uint32_t weight, bool remove)
{
    struct ring_proposal_node node = {id_of(number), weight, remove};
    ck_assert_int_eq(ring_proposal_add(proposal, &node), TORC_OK);
}

START_TEST(a_change_starts_from_the_ring_that_it_names)
{
    struct view *view = view_of_three(false, false);
    struct ring_proposal proposal = {.tag = view_ring_tag(view)};
    add(&proposal, 1, 2 * WEIGHT_UNIT, false);
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_OK);
    proposal.tag++;
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_ESTALE);
    proposal.tag--;
    add(&proposal, 9, WEIGHT_UNIT, false);
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_ENOTFOUND);
    ring_proposal_deinit(&proposal);
    ck_assert_uint_eq(proposal.tag, 0);
    view_release(view);
}
END_TEST

START_TEST(somebody_must_be_left_who_is_there)
{
    struct view *view = view_of_three(false, false);
    struct ring_proposal proposal = {.tag = view_ring_tag(view)};
    add(&proposal, 1, 0, true);
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_OK);
    add(&proposal, 2, 0, false);
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_EINVAL); /* the third is down */
    add(&proposal, 2, 1, false); /* of a node that is named twice the last counts */
    ck_assert_uint_eq(proposal.count, 2);
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_OK);
    add(&proposal, 2, WEIGHT_MAX + 1, false);
    ck_assert_int_eq(ring_proposal_check(&proposal, view), TORC_EINVAL);
    ring_proposal_deinit(&proposal);
    view_release(view);
}
END_TEST

START_TEST(one_change_at_a_time)
{
    struct view *still = view_of_three(false, false);
    struct view *changing = view_of_three(true, false);
    struct view *turned = view_of_three(true, true);
    struct ring_proposal cancel = {.cancel = true, .tag = view_ring_tag(changing)};
    struct ring_proposal change = {.tag = view_ring_tag(changing)};
    ck_assert_uint_ne(view_ring_tag(changing), view_ring_tag(still));
    ck_assert_int_eq(ring_proposal_check(&change, changing), TORC_EAGAIN);
    ck_assert_int_eq(ring_proposal_check(&cancel, changing), TORC_OK);
    ck_assert_int_eq(ring_proposal_check(&cancel, still), TORC_ENOTFOUND);
    ck_assert_int_eq(ring_proposal_check(&cancel, turned), TORC_EEXIST);
    cancel.tag++;
    ck_assert_int_eq(ring_proposal_check(&cancel, changing), TORC_ESTALE);
    view_release(still);
    view_release(changing);
    view_release(turned);
}
END_TEST

START_TEST(it_is_put_into_the_view)
{
    struct view *view = view_of_three(false, false);
    struct view *next = view_clone(view);
    struct ring_proposal proposal = {.tag = view_ring_tag(view)};
    add(&proposal, 1, 0, true);
    add(&proposal, 2, 3 * WEIGHT_UNIT, false);
    add(&proposal, 3, 0, true);
    ring_proposal_apply(&proposal, next);
    ck_assert(next->nodes[0].removing);
    ck_assert(!next->nodes[0].lost); /* it owns what it owns until that has moved */
    ck_assert_uint_eq(next->nodes[0].weight_target, 0);
    ck_assert_uint_eq(next->nodes[1].weight_target, 3 * WEIGHT_UNIT);
    ck_assert(!next->nodes[1].removing);
    ck_assert(next->nodes[2].removing);
    ck_assert(next->nodes[2].lost);
    ring_proposal_deinit(&proposal);

    struct ring_proposal cancel = {.cancel = true};
    ring_proposal_apply(&cancel, next);
    ck_assert(!next->nodes[0].removing);
    ck_assert(next->nodes[2].removing); /* what it held is given up */
    view_release(next);
    view_release(view);
}
END_TEST

static int decode(const struct buf *bytes, size_t size, struct ring_proposal *out)
{
    struct reader reader;
    reader_init(&reader, (struct bytes){buf_head(bytes), size});
    int result = ring_proposal_read(&reader, out);
    return result == TORC_OK ? reader_finish(&reader) : result;
}

START_TEST(its_bytes)
{
    static const char expected[] = "\x05\0\0\0\0\0\0\0"
                                   "\0"
                                   "\x01\0"
                                   "\x07\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                                   "\xe8\x03\0\0"
                                   "\0";
    struct ring_proposal proposal = {.tag = 5};
    struct ring_proposal back;
    struct buf bytes = {0};
    add(&proposal, 7, WEIGHT_UNIT, false);
    ring_proposal_write(&proposal, &bytes);
    ck_assert_uint_eq(buf_size(&bytes), sizeof(expected) - 1);
    ck_assert_mem_eq(buf_head(&bytes), expected, sizeof(expected) - 1);
    for (size_t size = 0; size < buf_size(&bytes); size++) {
        ck_assert_int_eq(decode(&bytes, size, &back), TORC_ECORRUPT);
        ring_proposal_deinit(&back);
    }
    ck_assert_int_eq(decode(&bytes, buf_size(&bytes), &back), TORC_OK);
    ck_assert_uint_eq(back.count, 1);
    ck_assert_uint_eq(back.nodes[0].weight, WEIGHT_UNIT);
    ring_proposal_deinit(&back);
    static const struct {
        size_t at;
        char value;
    } invalid[] = {{8, 1}, {8, 2}, {9, 2}, {10, 0x7f}, {33, 2}, {35, 1}, {35, 2}};
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        char before = buf_head(&bytes)[invalid[i].at];
        buf_head(&bytes)[invalid[i].at] = invalid[i].value;
        ck_assert_int_eq(decode(&bytes, buf_size(&bytes), &back), TORC_ECORRUPT);
        ring_proposal_deinit(&back);
        buf_head(&bytes)[invalid[i].at] = before;
    }
    ring_proposal_deinit(&proposal);
    buf_deinit(&bytes);
}
END_TEST

/* A letter for each node: U is up, D is down, G is given up; J joins and L leaves in a change. */
static struct view *view_of(const char *nodes, uint8_t copies, uint8_t copies_target)
{
    struct view *view = view_create();
    view->copies = copies;
    view->copies_target = copies_target;
    for (size_t i = 0; nodes[i] != '\0'; i++) {
        const struct view_node node = {.id = id_of(i + 1),
                                       .status =
                                           nodes[i] == 'D' || nodes[i] == 'G' ? NODE_DOWN : NODE_UP,
                                       .removing = nodes[i] == 'G',
                                       .lost = nodes[i] == 'G',
                                       .weight_current = nodes[i] == 'J' ? 0 : WEIGHT_UNIT,
                                       .weight_target = nodes[i] == 'L' ? 0 : WEIGHT_UNIT};
        ck_assert_int_eq(view_put_node(view, &node), TORC_OK);
    }
    return view;
}

START_TEST(no_change_takes_away_the_replicas_that_writes_need)
{
    enum verb { CANCEL, COPIES_1, COPIES_2, DRAIN, REMOVE, WEIGHT }; /* the last three: of node 1 */
    static const struct {
        const char *nodes;
        uint8_t copies, copies_target, replicas_min;
        enum verb verb;
        bool stops;
    } cases[] = {
        {"UUU", 1, 2, 1, CANCEL, true},   {"UUU", 1, 2, 0, CANCEL, false},
        {"UUU", 2, 3, 1, CANCEL, false},  {"UUU", 2, 1, 1, CANCEL, false},
        {"UJ", 2, 0, 1, CANCEL, true},    {"UUJ", 2, 0, 1, CANCEL, false},
        {"UGJ", 2, 0, 1, CANCEL, true},   {"UL", 2, 0, 1, CANCEL, false},
        {"UUU", 2, 0, 1, COPIES_1, true}, {"UUU", 3, 0, 1, COPIES_2, false},
        {"UUD", 3, 0, 2, COPIES_2, true}, {"UUU", 1, 0, 2, COPIES_2, false},
        {"UU", 2, 0, 1, DRAIN, true},     {"UU", 2, 0, 1, REMOVE, true},
        {"UUU", 2, 0, 1, REMOVE, false},  {"UUD", 2, 0, 1, REMOVE, true},
        {"DU", 2, 0, 1, DRAIN, true},     {"DU", 2, 0, 1, REMOVE, false},
        {"UD", 2, 0, 1, WEIGHT, false},   {"UUU", 2, 0, 3, REMOVE, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const enum verb verb = cases[i].verb;
        struct view *view = view_of(cases[i].nodes, cases[i].copies, cases[i].copies_target);
        struct ring_proposal proposal = {.cancel = verb == CANCEL};
        if (verb >= DRAIN) {
            add(&proposal, 1, verb == WEIGHT ? 2 * WEIGHT_UNIT : 0, verb == REMOVE);
        } else if (verb != CANCEL) {
            proposal.copies = verb == COPIES_1 ? 1 : 2;
        }
        ck_assert_msg(ring_proposal_stops_writes(&proposal, view, cases[i].replicas_min) ==
                          cases[i].stops,
                      "case %zu", i);
        ring_proposal_deinit(&proposal);
        view_release(view);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring_proposal");
    TCase *tcase = tcase_create("ring_proposal");
    tcase_add_test(tcase, a_change_starts_from_the_ring_that_it_names);
    tcase_add_test(tcase, somebody_must_be_left_who_is_there);
    tcase_add_test(tcase, one_change_at_a_time);
    tcase_add_test(tcase, it_is_put_into_the_view);
    tcase_add_test(tcase, its_bytes);
    tcase_add_test(tcase, no_change_takes_away_the_replicas_that_writes_need);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
