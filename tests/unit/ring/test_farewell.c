/* A node that leaves looks whether others still have what it holds. */
#include "ring/gossip/farewell.h"

#include "ring/gossip/gossip_message.h"
#include "tests/unit/ring/support/membership_rig.h"

#define TAG 99u

static struct rig rig;
static struct gossip *gossip; /* of node 1, which leaves */
static struct farewell farewell;

static struct gossip_address address_of(size_t number)
{
    return (struct gossip_address){.ip = {[15] = (uint8_t)number}, .port = (uint16_t)number};
}

static void setup(void)
{
    struct gossip_options options = {.self = id_of(1),
                                     .incarnation = 10,
                                     .address = address_of(1),
                                     .cluster_tag = TAG,
                                     .seed = 5};
    rig_init(&rig, 3);
    farewell = (struct farewell){0};
    gossip = gossip_create(&options, 0);
    ck_assert_ptr_nonnull(gossip);
    for (size_t i = 2; i <= 3; i++) {
        struct node_id id = id_of(i);
        struct gossip_address address = address_of(i);
        ck_assert_int_eq(gossip_introduce(gossip, &id, 10, &address, (struct bytes){NULL, 0}, 0),
                         0);
    }
}

static void teardown(void)
{
    gossip_destroy(gossip);
    rig_deinit(&rig);
}

static bool may_go(uint64_t now_ms)
{
    struct node_id self = id_of(1);
    return farewell_may_go(&farewell, rig.view, &self, gossip, now_ms);
}

/* The run `incarnation` of a node answers all pings to it. Returns how many there were. */
static size_t answer(size_t number, uint64_t incarnation, uint64_t epoch, uint64_t now_ms)
{
    size_t count = 0;
    struct gossip_datagram datagram;
    while (gossip_take_datagram(gossip, &datagram)) {
        struct gossip_message ping;
        struct buf ack = {0};
        ck_assert_int_eq(
            gossip_message_decode(&ping, (struct bytes){(char *)datagram.data, datagram.size}, TAG),
            TORC_OK);
        if (datagram.to.port != number || ping.type != GOSSIP_PING) {
            continue;
        }
        struct gossip_message message = {
            .type = GOSSIP_ACK,
            .sequence = ping.sequence,
            .sender = {.id = id_of(number), .incarnation = incarnation, .epoch = epoch},
            .subject = id_of(number)};
        gossip_message_encode(&message, TAG, &ack);
        ck_assert_int_eq(gossip_receive(gossip, &datagram.to, buf_bytes(&ack), now_ms), TORC_OK);
        buf_deinit(&ack);
        count++;
    }
    return count;
}

/* Both other nodes are the only ones that share some slot with node 1. */
START_TEST(it_goes_when_all_owners_have_answered)
{
    ck_assert(!may_go(1000));
    ck_assert_uint_eq(answer(2, 10, 10, 1010), 1); /* drops the ping to node 3, */
    ck_assert(!may_go(1020));
    ck_assert_uint_eq(answer(3, 10, 10, 1020), 0);
    ck_assert(!may_go(1050)); /* which is repeated */
    ck_assert_uint_eq(answer(3, 10, 10, 1060), 1);
    ck_assert(may_go(1070));
}
END_TEST

START_TEST(answers_must_come_close_together)
{
    ck_assert(!may_go(1000));
    answer(2, 10, 10, 1010);
    ck_assert(!may_go(1200)); /* begins anew: node 2 may have ended since */
    answer(3, 10, 10, 1210);
    ck_assert(!may_go(1250));
    answer(2, 10, 10, 1260);
    ck_assert(may_go(1270));
}
END_TEST

static bool goes_after_answers(uint64_t incarnation, uint64_t epoch)
{
    (void)may_go(2000);
    answer(2, 10, 10, 2010);
    (void)may_go(2060);
    answer(3, incarnation, epoch, 2070);
    return may_go(2080);
}

START_TEST(a_new_run_of_an_owner_has_nothing)
{
    ck_assert(!goes_after_answers(11, 10));
}
END_TEST

START_TEST(an_owner_of_an_older_view_may_be_about_to_leave)
{
    ck_assert(!goes_after_answers(10, 9));
}
END_TEST

START_TEST(old_answers_do_not_count)
{
    ck_assert(goes_after_answers(10, 10));
    farewell.epoch = 0; /* something else had to be done meanwhile */
    ck_assert(!may_go(2400));
}
END_TEST

START_TEST(of_two_that_leave_the_lower_id_goes_first)
{
    CHANGE_VIEW(&rig, (view->nodes[0].leaving = view->nodes[2].leaving = true));
    ck_assert(goes_after_answers(10, 10));
    struct node_id third = id_of(3);
    /* Node 3 sees the same from the other side. */
    struct gossip_options options = {
        .self = third, .incarnation = 10, .address = address_of(3), .cluster_tag = TAG, .seed = 6};
    gossip_destroy(gossip);
    gossip = gossip_create(&options, 0);
    farewell = (struct farewell){0};
    for (size_t i = 1; i <= 2; i++) {
        struct node_id id = id_of(i);
        struct gossip_address address = address_of(i);
        ck_assert_int_eq(gossip_introduce(gossip, &id, 10, &address, (struct bytes){NULL, 0}, 0),
                         0);
    }
    for (uint64_t now_ms = 1000; now_ms < 3000; now_ms += 50) {
        ck_assert(!farewell_may_go(&farewell, rig.view, &third, gossip, now_ms));
        answer(1 + now_ms / 50 % 2, 10, 10, now_ms + 10);
    }
}
END_TEST

/* Node 1 was taken down while it stood still. It shares its slots with node 2 alone. */
START_TEST(one_that_is_down_stays_while_it_has_the_last_copy)
{
    const bool is_last = _i == 0;
    CHANGE_VIEW(&rig, {
        view->voter_count = 1;
        view->voters[0] = id_of(3);
        view->nodes[2].weight_current = view->nodes[2].weight_target = 0;
        view->nodes[0].status = view->nodes[1].status = NODE_DOWN;
        view->nodes[0].last_up = is_last ? 9 : 7;
        view->nodes[1].last_up = 8;
    });
    ck_assert(goes_after_answers(10, 10) == !is_last);
}
END_TEST

/* Node 3 owns nothing. If it has crashed, node 2 alone is no majority. */
START_TEST(a_voter_goes_only_if_a_majority_of_the_others_answers)
{
    CHANGE_VIEW(&rig, view->nodes[2].weight_current = view->nodes[2].weight_target = 0);
    for (uint64_t now_ms = 1000; now_ms < 1500; now_ms += 50) {
        ck_assert(!may_go(now_ms));
        answer(2, 10, 10, now_ms + 10);
    }
    ck_assert(goes_after_answers(10, 10));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("farewell");
    TCase *tcase = tcase_create("farewell");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, it_goes_when_all_owners_have_answered);
    tcase_add_test(tcase, answers_must_come_close_together);
    tcase_add_test(tcase, a_new_run_of_an_owner_has_nothing);
    tcase_add_test(tcase, an_owner_of_an_older_view_may_be_about_to_leave);
    tcase_add_test(tcase, old_answers_do_not_count);
    tcase_add_test(tcase, of_two_that_leave_the_lower_id_goes_first);
    tcase_add_loop_test(tcase, one_that_is_down_stays_while_it_has_the_last_copy, 0, 2);
    tcase_add_test(tcase, a_voter_goes_only_if_a_majority_of_the_others_answers);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
