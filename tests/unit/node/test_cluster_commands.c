/* The subcommands of CLUSTER, asked of a node that is put together by hand. */
#include "tests/unit/node/support/command_fixture.h"

#define SYNTAX "-ERR syntax error\r\n"
#define NOT_JOINED "-CLUSTERDOWN the node has not joined a cluster yet\r\n"

START_TEST(test_cluster_before_joining)
{
    struct fixture *fixture = fixture_create();
    expect_part(fixture, "CLUSTER INFO", "cluster_state:fail\r\ncluster_slots_assigned:0\r\n");
    EXPECT("CLUSTER SLOTS", NOT_JOINED);
    EXPECT("CLUSTER SHARDS", NOT_JOINED);
    EXPECT("CLUSTER NODES", NOT_JOINED);
    EXPECT("CLUSTER COUNT-FAILURE-REPORTS 0101010101010101010101010101010101010101", NOT_JOINED);
    EXPECT("CLUSTER FORGET 0202020202020202020202020202020202020202", NOT_JOINED);
    EXPECT("CLUSTER MYID", "$40\r\n0101010101010101010101010101010101010101\r\n");
    EXPECT("CLUSTER KEYSLOT a", ":15495\r\n");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_cluster)
{
    struct fixture *fixture = fixture_create();
    join(fixture, 0);
    expect_part(fixture, "CLUSTER INFO",
                "cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:16384\r\n"
                "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:1\r\n"
                "cluster_size:1\r\ncluster_current_epoch:3\r\ncluster_my_epoch:3\r\n");
    expect_part(fixture, "CLUSTER SLOTS",
                "*1\r\n*3\r\n:0\r\n:16383\r\n*4\r\n$8\r\n10.0.0.1\r\n:800"
                "1\r\n");
    expect_part(fixture, "CLUSTER NODES",
                " 10.0.0.1:8001@17001 myself,master - 0 0 3 connected "
                "0-16383\n");
    expect_part(fixture, "CLUSTER SHARDS", "*1\r\n*4\r\n$5\r\nslots\r\n*2\r\n:0\r\n:16383\r\n");
    EXPECT("CLUSTER COUNT-FAILURE-REPORTS 0101010101010101010101010101010101010101", ":0\r\n");
    EXPECT("CLUSTER COUNT-FAILURE-REPORTS abc", "-ERR Unknown node abc\r\n");
    EXPECT("CLUSTER COUNT-FAILURE-REPORTS 0201010101010101010101010101010101010101",
           "-ERR Unknown node 0201010101010101010101010101010101010101\r\n");
    expect_part(fixture, "CLUSTER RESET", "-ERR CLUSTER RESET is not supported");
    expect_part(fixture, "CLUSTER ADDSLOTS 1", "-ERR CLUSTER ADDSLOTS is not supported");
    expect_part(fixture, "CLUSTER MEET a 1", "-ERR CLUSTER MEET is not supported");
    fixture_destroy(fixture);
}
END_TEST

/* A member that gossip holds dead takes its slots out of what is ok. */
START_TEST(test_cluster_gossip)
{
    struct fixture *fixture = fixture_create();
    struct node *node = &fixture->node;
    join(fixture, 1);
    struct gossip_options options = {
        .self = node->id, .incarnation = 1, .address = {.port = 17001}, .seed = 1};
    uint64_t now_ms = 1000;
    node->gossip = gossip_create(&options, now_ms);
    ck_assert_ptr_nonnull(node->gossip);
    expect_part(fixture, "CLUSTER INFO", "cluster_state:ok\r\n"); /* not known yet: not dead */
    struct gossip_address address = {.port = 17002};
    ck_assert_int_eq(gossip_introduce(node->gossip, &node->view->nodes[1].id, 1, &address,
                                      (struct bytes){NULL, 0}, now_ms),
                     TORC_OK);
    const struct gossip_member *member = gossip_find(node->gossip, &node->view->nodes[1].id);
    struct gossip_datagram datagram;
    for (unsigned i = 0; i < 10000 && member != NULL && member->status != GOSSIP_DEAD; i++) {
        now_ms += 50;
        gossip_tick(node->gossip, now_ms);
        while (gossip_take_datagram(node->gossip, &datagram)) {
        }
        member = gossip_find(node->gossip, &node->view->nodes[1].id);
        if (member != NULL && member->status == GOSSIP_SUSPECT) {
            expect_part(fixture, "CLUSTER INFO", "cluster_state:ok\r\n");
            ck_assert_ptr_null(strstr(ask(fixture, "CLUSTER INFO"), "cluster_slots_pfail:0\r\n"));
            expect_part(fixture, "CLUSTER NODES", " master,fail? - 0 0 3 connected");
        }
    }
    ck_assert(member != NULL && member->status == GOSSIP_DEAD);
    expect_part(fixture, "CLUSTER INFO", "cluster_state:fail\r\ncluster_slots_assigned:16384\r\n");
    ck_assert_ptr_null(strstr(ask(fixture, "CLUSTER INFO"), "cluster_slots_fail:0\r\n"));
    expect_part(fixture, "CLUSTER NODES", " master,fail? - 0 0 3 disconnected");
    expect_part(fixture, "CLUSTER SHARDS", "$4\r\nfail\r\n");
    gossip_destroy(node->gossip);
    node->gossip = NULL;
    fixture_destroy(fixture);
}
END_TEST

/* Takes the proposal that waits for the control thread, so that the next one can be seen. */
static bool take_proposal(struct fixture *fixture, bool *prefer, struct node_id *forget)
{
    struct view_proposals *proposed = &fixture->control.quorum_driver.proposed;
    *prefer = proposed->prefer;
    *forget = proposed->forget;
    proposed->prefer = false;
    proposed->forget = (struct node_id){0};
    return *prefer || !node_id_is_zero(forget);
}

START_TEST(test_cluster_failover)
{
    struct fixture *fixture = fixture_create();
    struct copy *copy = &fixture->node.slots[SLOT_COUNT - 1].copy;
    bool prefer = false;
    struct node_id forget;
    join(fixture, 1);
    EXPECT("CLUSTER FAILOVER now", SYNTAX);
    EXPECT("CLUSTER FAILOVER FORCE TAKEOVER", SYNTAX);
    expect_part(fixture, "CLUSTER FAILOVER", "-ERR You should send CLUSTER FAILOVER to a replica");
    copy->role = COPY_PRIMARY;
    copy->owner = true;
    expect_part(fixture, "CLUSTER FAILOVER", "-ERR You should send CLUSTER FAILOVER to a replica");
    copy->role = COPY_FOLLOWER;
    copy->owner = false; /* is to become one: it holds nothing as yet */
    expect_part(fixture, "CLUSTER FAILOVER", "-ERR You should send CLUSTER FAILOVER to a replica");
    ck_assert(!take_proposal(fixture, &prefer, &forget));

    copy->owner = true;
    static const char *const forms[] = {"CLUSTER FAILOVER", "CLUSTER FAILOVER force",
                                        "CLUSTER FAILOVER TAKEOVER"};
    for (size_t i = 0; i < 3; i++) {
        EXPECT(forms[i], "+OK\r\n");
        ck_assert(take_proposal(fixture, &prefer, &forget));
        ck_assert(prefer && node_id_is_zero(&forget));
    }
    EXPECT("CLUSTER FAILOVER now", SYNTAX);
    ck_assert(!take_proposal(fixture, &prefer, &forget));
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_cluster_forget)
{
    struct fixture *fixture = fixture_create();
    bool prefer = false;
    struct node_id forget;
    join_with(fixture, 2, NODE_DOWN);
    EXPECT("CLUSTER FORGET abc", "-ERR Unknown node abc\r\n");
    EXPECT("CLUSTER FORGET 0909090909090909090909090909090909090909",
           "-ERR Unknown node 0909090909090909090909090909090909090909\r\n");
    EXPECT("CLUSTER FORGET 0101010101010101010101010101010101010101",
           "-ERR I tried hard but I can't forget myself...\r\n");
    expect_part(fixture, "CLUSTER FORGET 0202020202020202020202020202020202020202",
                "-ERR the node is not down: stop it first");
    ck_assert(!take_proposal(fixture, &prefer, &forget));
    EXPECT("CLUSTER FORGET 0303030303030303030303030303030303030303", "+OK\r\n");
    ck_assert(take_proposal(fixture, &prefer, &forget));
    ck_assert(!prefer && node_id_equal(&forget, &fixture->node.view->nodes[2].id));
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_cluster_keys)
{
    struct fixture *fixture = fixture_create();
    struct keyspace *keys = store_keyspace(fixture->node.store, 7);
    EXPECT("CLUSTER COUNTKEYSINSLOT 7", ":0\r\n");
    EXPECT("CLUSTER GETKEYSINSLOT 7 10", "*0\r\n");
    for (int i = 0; i < 5; i++) {
        char name[2] = {(char)('a' + i), '\0'};
        ck_assert_int_eq(keyspace_set_string(keys, bytes_of(name), key_hash(bytes_of(name)),
                                             BYTES_LITERAL("v"), 0, NULL),
                         TORC_OK);
    }
    /* In a copy that is not complete, they are the spare keys of a kept flash file. */
    EXPECT("CLUSTER COUNTKEYSINSLOT 7", ":0\r\n");
    EXPECT("CLUSTER GETKEYSINSLOT 7 10", "*0\r\n");
    fixture->node.slots[7].copy.complete = true;
    EXPECT("CLUSTER COUNTKEYSINSLOT 7", ":5\r\n");
    EXPECT("CLUSTER COUNTKEYSINSLOT 8", ":0\r\n");
    EXPECT("CLUSTER COUNTKEYSINSLOT 16384", "-ERR Invalid slot\r\n");
    EXPECT("CLUSTER COUNTKEYSINSLOT -1", "-ERR Invalid slot\r\n");
    EXPECT("CLUSTER GETKEYSINSLOT 7 0", "*0\r\n");
    ck_assert_int_eq(strncmp(ask(fixture, "CLUSTER GETKEYSINSLOT 7 3"), "*3\r\n", 4), 0);
    const char *reply = ask(fixture, "CLUSTER GETKEYSINSLOT 7 100");
    ck_assert_int_eq(strncmp(reply, "*5\r\n", 4), 0);
    for (int i = 0; i < 5; i++) {
        ck_assert_ptr_nonnull(strchr(reply, 'a' + i));
    }
    EXPECT("CLUSTER GETKEYSINSLOT 7 -1", "-ERR Invalid slot or number of keys\r\n");
    EXPECT("CLUSTER GETKEYSINSLOT x 1", "-ERR Invalid slot or number of keys\r\n");
    ck_assert(slot_try_lock(&fixture->node.slots[7])); /* nobody left it locked */
    slot_unlock(&fixture->node.slots[7]);
    fixture_destroy(fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cluster_commands");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_cluster_before_joining);
    tcase_add_test(tests, test_cluster);
    tcase_add_test(tests, test_cluster_gossip);
    tcase_add_test(tests, test_cluster_failover);
    tcase_add_test(tests, test_cluster_forget);
    tcase_add_test(tests, test_cluster_keys);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
