/* Which members a node pings beside gossip's probes, how often, and when that ends. */
#include "ring/gossip/missing_members.h"

#include "ring/gossip/gossip_message.h"
#include "tests/unit/ring/support/membership_rig.h"

#define TAG 99u
#define MANY 50

static struct rig rig;
static struct gossip *gossip; /* of node 1 */
static struct missing_members missing;
static unsigned pings[MANY + 1]; /* by the number of the node */

static struct gossip_address address_of(size_t number)
{
    return (struct gossip_address){.ip = {[15] = (uint8_t)number}, .port = (uint16_t)number};
}

static void receive(const struct gossip_message *message)
{
    const struct gossip_address from = address_of(message->sender.id.bytes[0]);
    struct buf datagram = {0};
    gossip_message_encode(message, TAG, &datagram);
    ck_assert_int_eq(gossip_receive(gossip, &from, buf_bytes(&datagram), 0), TORC_OK);
    buf_deinit(&datagram);
}

static void hear_that(size_t number, enum gossip_status status)
{
    receive(&(struct gossip_message){.type = GOSSIP_UPDATE,
                                     .sender = {.id = id_of(2), .incarnation = 10},
                                     .update_count = 1,
                                     .updates = {{.status = status,
                                                  .id = id_of(number),
                                                  .incarnation = 10,
                                                  .accuser = id_of(2),
                                                  .address = address_of(number),
                                                  .meta = bytes_of("meta")}}});
}

static void introduce(size_t number)
{
    const struct node_id id = id_of(number);
    const struct gossip_address address = address_of(number);
    ck_assert_int_eq(gossip_introduce(gossip, &id, 10, &address, (struct bytes){NULL, 0}, 0), 0);
}

static void setup(void)
{
    struct gossip_options options = {.self = id_of(1),
                                     .incarnation = 10,
                                     .address = address_of(1),
                                     .cluster_tag = TAG,
                                     .seed = 5};
    rig_init(&rig, 3);
    missing = (struct missing_members){0};
    memset(pings, 0, sizeof(pings));
    gossip = gossip_create(&options, 0);
    ck_assert_ptr_nonnull(gossip);
    hear_that(2, GOSSIP_ALIVE);
}

static void teardown(void)
{
    gossip_destroy(gossip);
    rig_deinit(&rig);
}

static size_t tick(uint64_t now_ms)
{
    const struct node_id self = id_of(1);
    size_t indexes[MISSING_PINGS_MAX];
    const size_t count = missing_members_tick(&missing, rig.view, &self, gossip, now_ms, indexes);
    for (size_t i = 0; i < count; i++) {
        pings[rig.view->nodes[indexes[i]].id.bytes[0]]++;
    }
    return count;
}

static unsigned take_datagrams_to(size_t number)
{
    struct gossip_datagram datagram;
    unsigned count = 0;
    while (gossip_take_datagram(gossip, &datagram)) {
        count += datagram.to.port == number;
    }
    return count;
}

START_TEST(nobody_is_pinged_in_a_healthy_cluster)
{
    hear_that(3, GOSSIP_ALIVE);
    ck_assert_uint_eq(tick(0), 0);
}
END_TEST

START_TEST(a_down_member_is_pinged_twice_a_second_also_by_a_resting_node)
{
    const uint64_t step_ms = _i == 0 ? 10 : 260;
    hear_that(3, GOSSIP_ALIVE);
    CHANGE_VIEW(&rig, view->nodes[2].status = NODE_DOWN);
    for (uint64_t now_ms = 0; now_ms < 100000; now_ms += step_ms) {
        tick(now_ms);
    }
    ck_assert_uint_eq(pings[3], 200);
    ck_assert_uint_eq(pings[1] + pings[2], 0);
}
END_TEST

START_TEST(without_a_new_view_gossip_says_who_is_missing)
{
    ck_assert_uint_eq(tick(0), 1); /* unknown */
    introduce(3);
    ck_assert_uint_eq(tick(500), 1);
    hear_that(3, GOSSIP_ALIVE);
    ck_assert_uint_eq(tick(1000), 0);
    hear_that(3, (enum gossip_status)_i);
    ck_assert_uint_eq(tick(1500), 1);
    ck_assert_uint_eq(pings[3], 3);
}
END_TEST

START_TEST(many_missing_members_take_turns)
{
    struct view *view = view_clone(rig.view);
    for (size_t number = 4; number <= MANY; number++) {
        const struct view_node node = node_of(number);
        ck_assert_int_eq(view_put_node(view, &node), 0);
    }
    view_release(rig.view);
    rig.view = view;
    for (uint64_t round = 0; round < 3; round++) {
        ck_assert_uint_eq(tick(500 * round), MISSING_PINGS_MAX);
    }
    for (size_t number = 3; number <= MANY; number++) {
        ck_assert_uint_eq(pings[number], 1);
    }
}
END_TEST

START_TEST(such_a_ping_names_the_member_and_spends_no_rumour)
{
    const struct node_id id = id_of(3);
    const struct gossip_address address = address_of(3);
    struct gossip_datagram datagram;
    struct gossip_message message;
    gossip_ping(gossip, &id, &address, 0);
    ck_assert(gossip_take_datagram(gossip, &datagram));
    ck_assert_uint_eq(datagram.to.port, 3);
    const struct bytes data = {(const char *)datagram.data, datagram.size};
    ck_assert_int_eq(gossip_message_decode(&message, data, TAG), TORC_OK);
    ck_assert_int_eq(message.type, GOSSIP_PING);
    ck_assert(node_id_equal(&message.subject, &id));
    ck_assert_uint_eq(message.update_count, 0);
}
END_TEST

/* Node 4 is not in the view. Gossip has only been told of it, suspects it, or takes it for dead. */
START_TEST(a_removed_member_gets_nothing_but_answers)
{
    const struct node_id removed = id_of(4);
    if (_i == GOSSIP_ALIVE) {
        introduce(4);
    } else {
        hear_that(4, GOSSIP_ALIVE);
        hear_that(4, (enum gossip_status)_i);
    }
    CHANGE_VIEW(&rig, ck_assert_int_eq(view_note_removed(view, &removed), 0));
    for (uint64_t now_ms = 0; now_ms < 30000; now_ms += 10) {
        tick(now_ms);
        gossip_tick(gossip, now_ms);
        ck_assert_uint_eq(take_datagrams_to(4), 0);
    }
    /* From the answer it learns of the view that has removed it. */
    receive(&(struct gossip_message){
        .type = GOSSIP_PING, .sender = {.id = removed, .incarnation = 10}, .subject = id_of(1)});
    ck_assert_uint_eq(take_datagrams_to(4), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("missing_members");
    TCase *tests = tcase_create("missing_members");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, nobody_is_pinged_in_a_healthy_cluster);
    tcase_add_loop_test(tests, a_down_member_is_pinged_twice_a_second_also_by_a_resting_node, 0, 2);
    tcase_add_loop_test(tests, without_a_new_view_gossip_says_who_is_missing, GOSSIP_SUSPECT,
                        GOSSIP_LEFT + 1);
    tcase_add_test(tests, many_missing_members_take_turns);
    tcase_add_test(tests, such_a_ping_names_the_member_and_spends_no_rumour);
    tcase_add_loop_test(tests, a_removed_member_gets_nothing_but_answers, GOSSIP_ALIVE,
                        GOSSIP_DEAD + 1);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
