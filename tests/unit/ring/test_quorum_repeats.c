/* What is repeated must be cheap: in a large cluster it would take all of a voter's time. */
#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/quorum/quorum_internal.h"

#include <check.h>

#define START_MS 100000

static struct node_id id_of(size_t i)
{
    return (struct node_id){{(uint8_t)(i + 1), 1}};
}

/* One of four nodes; the first three vote. */
static struct quorum *start(size_t self)
{
    struct view *view = view_create();
    view->level = FEATURE_LEVEL;
    view->epoch = 5;
    view->copies = 2;
    view->cluster_id = id_of(100);
    view->lease_ms = 1000;
    for (size_t i = 0; i < 4; i++) {
        const struct view_node node = {.id = id_of(i),
                                       .incarnation = 10,
                                       .host = "host",
                                       .status = NODE_UP,
                                       .weight_current = 100,
                                       .weight_target = 100};
        ck_assert_int_eq(view_put_node(view, &node), TORC_OK);
    }
    for (size_t i = 0; i < 3; i++) {
        view->voters[view->voter_count++] = id_of(i);
    }
    ck_assert_int_eq(view_seal(view), TORC_OK);
    const struct quorum_options options = {
        .self = id_of(self), .incarnation = 10, .level = FEATURE_LEVEL, .seed = 1};
    struct quorum *quorum = quorum_create(&options, view, (struct bytes){NULL, 0}, START_MS);
    view_release(view);
    return quorum;
}

START_TEST(a_proposal_that_comes_again_is_placed_once)
{
    struct quorum *proposer = start(0);
    struct quorum *voter = start(1);
    struct view *next = view_clone(quorum_view(proposer));
    next->epoch++;
    next->changing = true;
    next->nodes[3].weight_target = 200;
    ck_assert_int_eq(view_seal_proposal(next), TORC_OK);
    const struct view *accepted[2];
    for (uint64_t i = 0; i < 2; i++) {
        struct buf bytes = {0};
        struct quorum_wire wire = quorum_wire_begin(proposer, QUORUM_AGREEMENT);
        wire.agreement = (struct agreement_message){.kind = AGREEMENT_ACCEPT,
                                                    .instance = next->epoch,
                                                    .ballot = {i + 1, id_of(0)},
                                                    .view = next};
        quorum_wire_encode(&wire, &bytes);
        ck_assert_int_eq(quorum_receive(voter, buf_bytes(&bytes), START_MS + 2000), TORC_OK);
        accepted[i] = view_retain(voter->agreement.accepted_view);
        buf_deinit(&bytes);
    }
    ck_assert_ptr_ne(accepted[0], accepted[1]);
    ck_assert_ptr_eq(accepted[0]->target, accepted[1]->target);
    view_release(accepted[0]);
    view_release(accepted[1]);
    view_release(next);
    quorum_destroy(proposer);
    quorum_destroy(voter);
}
END_TEST

/* How many reports go to each of the three voters in that time. */
static size_t count_reports(struct quorum *quorum, const uint8_t *ready, uint64_t length_ms)
{
    size_t count = 0;
    const struct quorum_report report = {.ready = ready};
    for (const uint64_t end_ms = quorum->now_ms + length_ms; quorum->now_ms < end_ms;) {
        ck_assert_int_eq(quorum_set_report(quorum, &report), TORC_OK);
        quorum_tick(quorum, quorum->now_ms + 10);
        for (struct quorum_message message; quorum_take(quorum, &message);) {
            count += !message.datagram;
            buf_deinit(&message.bytes);
        }
    }
    return count / 3;
}

START_TEST(ready_slots_are_reported_at_once_and_repeated_rarely)
{
    uint8_t ready[SLOT_COUNT / 8] = {1};
    struct quorum *quorum = start(3);
    ck_assert_uint_eq(count_reports(quorum, ready, 10), 1);
    ck_assert_uint_eq(count_reports(quorum, ready, 1100), 2);
    ready[0] = 3;
    ck_assert_uint_eq(count_reports(quorum, ready, 10), 1);
    quorum_destroy(quorum);
}
END_TEST

START_TEST(only_members_are_remembered)
{
    struct quorum *voter = start(0);
    for (unsigned i = 0; i < 2 * NODES_MAX; i++) {
        struct quorum_wire wire =
            quorum_wire_begin(voter, i % 2 ? QUORUM_REPORT : QUORUM_LEASE_REQUEST);
        struct buf bytes = {0};
        wire.sender = i < 8 ? id_of(i / 2) : (struct node_id){{(uint8_t)i, (uint8_t)(i >> 8), 7}};
        wire.epoch++;
        wire.answered = true;
        quorum_wire_encode(&wire, &bytes);
        ck_assert_int_eq(quorum_receive(voter, buf_bytes(&bytes), START_MS), TORC_OK);
        buf_deinit(&bytes);
    }
    ck_assert_uint_eq(voter->peers.count, 4);
    ck_assert_uint_eq(voter->supports.count, 4);

    struct view *next = view_clone(quorum_view(voter));
    const struct node_id removed = id_of(3);
    next->epoch++;
    ck_assert(view_remove_node(next, &removed));
    ck_assert_int_eq(view_seal(next), TORC_OK);
    ck_assert(quorum_offer(voter, next, START_MS));
    ck_assert_ptr_null(quorum_peers_find(&voter->peers, &removed));
    ck_assert_ptr_null(supports_find(&voter->supports, &removed));
    view_release(next);
    quorum_destroy(voter);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("quorum repeats");
    TCase *tcase = tcase_create("quorum repeats");
    tcase_add_test(tcase, a_proposal_that_comes_again_is_placed_once);
    tcase_add_test(tcase, ready_slots_are_reported_at_once_and_repeated_rarely);
    tcase_add_test(tcase, only_members_are_remembered);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
