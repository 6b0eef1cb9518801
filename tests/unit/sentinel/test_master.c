/* Which node the Sentinel port names to a client. */
#include "node/sentinel/master.h"

#include <check.h>
#include <stdio.h>

#define NODES 5
#define HOSTS 1000

static struct view_node nodes[NODES];
static const struct view view = {.nodes = nodes, .node_count = NODES};

static void begin(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        nodes[i] =
            (struct view_node){.id = {{(uint8_t)(i + 1)}}, .client_port = 7001, .status = NODE_UP};
    }
}

/* The index of the node; -1 = none. */
static int master_of(unsigned number, bool tls)
{
    char host[32];
    snprintf(host, sizeof(host), "10.0.%u.%u", number / 256, number % 256);
    const struct view_node *master =
        master_choose(&view, bytes_of("mymaster"), bytes_of(host), tls);
    return master == NULL ? -1 : (int)(master - nodes);
}

START_TEST(hosts_are_spread_evenly)
{
    unsigned counts[NODES] = {0};
    for (unsigned host = 0; host < HOSTS; host++) {
        counts[master_of(host, false)]++;
    }
    for (unsigned i = 0; i < NODES; i++) {
        ck_assert_uint_gt(counts[i], HOSTS / NODES * 3 / 4);
    }
}
END_TEST

START_TEST(only_the_clients_of_a_node_that_goes_move)
{
    int before[HOSTS];
    for (unsigned host = 0; host < HOSTS; host++) {
        before[host] = master_of(host, false);
    }
    nodes[2].status = _i == 0 ? NODE_DOWN : _i == 1 ? NODE_SYNCING : NODE_UP;
    nodes[2].leaving = _i == 2;
    nodes[2].removing = _i == 3;
    for (unsigned host = 0; host < HOSTS; host++) {
        const int now = master_of(host, false);
        ck_assert(before[host] == 2 ? now != 2 && now >= 0 : now == before[host]);
    }
}
END_TEST

START_TEST(a_node_that_leaves_is_better_than_none)
{
    for (unsigned i = 1; i < NODES; i++) {
        nodes[i].status = NODE_DOWN;
    }
    nodes[0].leaving = true;
    ck_assert_int_eq(master_of(0, false), 0);
    nodes[0].status = NODE_DOWN;
    ck_assert_int_eq(master_of(0, false), -1);
}
END_TEST

START_TEST(a_client_gets_a_port_of_its_kind)
{
    ck_assert_int_eq(master_of(0, true), -1);
    nodes[3].tls_port = nodes[3].client_port; /* it has no plain port */
    for (unsigned host = 0; host < HOSTS; host++) {
        ck_assert_int_eq(master_of(host, true), 3);
        ck_assert_int_ne(master_of(host, false), 3);
    }
    nodes[3].tls_port = 7101;
    ck_assert_uint_eq(master_port(&nodes[3], true), 7101);
    ck_assert_uint_eq(master_port(&nodes[3], false), 7001);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("master");
    TCase *tests = tcase_create("master");
    tcase_add_checked_fixture(tests, begin, NULL);
    tcase_add_test(tests, hosts_are_spread_evenly);
    tcase_add_loop_test(tests, only_the_clients_of_a_node_that_goes_move, 0, 4);
    tcase_add_test(tests, a_node_that_leaves_is_better_than_none);
    tcase_add_test(tests, a_client_gets_a_port_of_its_kind);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
