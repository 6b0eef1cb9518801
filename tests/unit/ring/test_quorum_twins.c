/*
 * Somebody has copied the state directory of a voter that was stopped, and both start at the same
 * time. Each of the two other voters reaches another of the twins at the address that it knows.
 */
#include "base/error.h"
#include "base/prng.h"
#include "ring/feature_level.h"
#include "ring/quorum/quorum.h"
#include "tests/unit/ring/support/quorum_disk.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define STEP_MS 5
#define RUN_MS 3000
#define DELAY_MS 60 /* of a message, at most */
#define FLIGHTS_MAX 4096
#define EPOCH 5
#define EPOCHS_MAX 40
#define SEEDS 40

enum process { TWIN_1, TWIN_2, VOTER_2, VOTER_3, PROCESSES };

struct flight {
    uint64_t at_ms;
    enum process to;
    struct buf bytes;
};

struct net {
    struct quorum *quorums[PROCESSES];
    struct member_fact twins[2]; /* by what each of the other voters has heard */
    struct flight flights[FLIGHTS_MAX];
    size_t flight_count;
    struct buf views[EPOCHS_MAX]; /* as they were decided first */
    struct prng prng;
    uint64_t now_ms;
    bool differ; /* two views were decided for one epoch */
};

static struct node_id id_of(enum process process)
{
    return (struct node_id){{(uint8_t)(process == TWIN_1 ? 2 : process + 1), 1}};
}

static struct view *make_view(void)
{
    struct view *view = view_create();
    view->epoch = EPOCH;
    view->level = FEATURE_LEVEL;
    view->copies = 2;
    view->cluster_id = (struct node_id){{100}};
    view->lease_ms = 1000;
    for (enum process i = TWIN_2; i < PROCESSES; i++) {
        struct view_node node = {.id = id_of(i),
                                 .incarnation = 10,
                                 .host = "host",
                                 .status = NODE_UP,
                                 .weight_current = 100,
                                 .weight_target = 100};
        ck_assert_int_eq(view_put_node(view, &node), 0);
        view->voters[view->voter_count++] = node.id;
    }
    ck_assert_int_eq(view_seal(view), 0);
    return view;
}

static void net_init(struct net *net, uint64_t seed, uint32_t vote_wait_ms)
{
    memset(net, 0, sizeof(*net));
    net->now_ms = 100000;
    prng_init(&net->prng, seed);
    struct view *view = make_view();
    struct buf votes = {0};
    struct quorum_options options = {
        .self = id_of(TWIN_1), .incarnation = 10, .level = FEATURE_LEVEL};
    struct quorum *stopped = quorum_create(&options, view, (struct bytes){NULL, 0}, 0);
    quorum_encode(stopped, &votes);
    quorum_destroy(stopped);
    for (enum process i = TWIN_1; i < PROCESSES; i++) {
        bool twin = i <= TWIN_2;
        options.self = id_of(i);
        options.incarnation = twin ? 11 + prng_below(&net->prng, 1000) : 10;
        options.seed = prng_next(&net->prng);
        options.vote_wait_ms = vote_wait_ms;
        net->quorums[i] = quorum_create(
            &options, view, twin ? buf_bytes(&votes) : (struct bytes){NULL, 0}, net->now_ms);
        if (twin) {
            net->twins[i] = (struct member_fact){.node = view->nodes[0], .level = FEATURE_LEVEL};
            net->twins[i].node.incarnation = options.incarnation;
        }
    }
    buf_deinit(&votes);
    view_release(view);
}

static void net_deinit(struct net *net)
{
    for (size_t i = 0; i < net->flight_count; i++) {
        buf_deinit(&net->flights[i].bytes);
    }
    for (size_t i = 0; i < EPOCHS_MAX; i++) {
        buf_deinit(&net->views[i]);
    }
    for (enum process i = TWIN_1; i < PROCESSES; i++) {
        quorum_destroy(net->quorums[i]);
    }
}

static void check_view(struct net *net, enum process process)
{
    const struct view *view = quorum_view(net->quorums[process]);
    struct buf bytes = {0};
    ck_assert_uint_lt(view->epoch, EPOCHS_MAX);
    struct buf *known = &net->views[view->epoch];
    view_encode(view, &bytes);
    if (buf_size(known) == 0) {
        *known = bytes;
        return;
    }
    net->differ = net->differ || !bytes_equal(buf_bytes(known), buf_bytes(&bytes));
    buf_deinit(&bytes);
}

static void send_all(struct net *net, enum process from)
{
    struct quorum_message message;
    write_at_once(net->quorums[from], net->now_ms);
    check_view(net, from);
    while (quorum_take(net->quorums[from], &message)) {
        enum process to = VOTER_3;
        struct node_id twins = id_of(TWIN_1);
        if (node_id_equal(&message.to, &twins)) {
            to = from == VOTER_2 ? TWIN_1 : TWIN_2;
        } else if (message.to.bytes[0] == id_of(VOTER_2).bytes[0]) {
            to = VOTER_2;
        }
        ck_assert_uint_lt(net->flight_count, FLIGHTS_MAX);
        net->flights[net->flight_count++] =
            (struct flight){net->now_ms + prng_below(&net->prng, DELAY_MS), to, message.bytes};
    }
}

static void step(struct net *net)
{
    net->now_ms += STEP_MS;
    for (size_t i = 0; i < net->flight_count;) {
        struct flight flight = net->flights[i];
        if (flight.at_ms > net->now_ms) {
            i++;
            continue;
        }
        net->flights[i] = net->flights[--net->flight_count];
        (void)!quorum_receive(net->quorums[flight.to], buf_bytes(&flight.bytes), net->now_ms);
        buf_deinit(&flight.bytes);
        send_all(net, flight.to);
    }
    for (enum process i = TWIN_1; i < PROCESSES; i++) {
        struct quorum_report report = {.node.complete_epoch = quorum_view(net->quorums[i])->epoch};
        ck_assert_int_eq(quorum_set_report(net->quorums[i], &report), TORC_OK);
        quorum_tick(net->quorums[i], net->now_ms);
        const struct member_fact *fact = &net->twins[i == TWIN_1 || i == VOTER_2 ? 0 : 1];
        quorum_consider(net->quorums[i], fact, 1, net->now_ms);
        send_all(net, i);
    }
}

/* Returns in how many of the runs two views were decided for one epoch. */
static unsigned count_splits(uint32_t vote_wait_ms)
{
    static struct net net;
    unsigned splits = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        net_init(&net, seed, vote_wait_ms);
        for (uint64_t end_ms = net.now_ms + RUN_MS; net.now_ms < end_ms && !net.differ;) {
            step(&net);
        }
        splits += net.differ;
        if (!net.differ) { /* the later run is the node */
            const struct view *view = quorum_view(net.quorums[VOTER_3]);
            bool first = net.twins[0].node.incarnation > net.twins[1].node.incarnation;
            ck_assert_uint_eq(view->nodes[0].incarnation,
                              net.twins[first ? 0 : 1].node.incarnation);
            ck_assert_int_eq(view->nodes[0].status, NODE_UP);
        }
        net_deinit(&net);
    }
    return splits;
}

START_TEST(twins_that_start_together_do_not_decide_two_views)
{
    ck_assert_uint_eq(count_splits(500), 0);
    ck_assert_uint_gt(count_splits(0), 0); /* that is what the wait is for */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("quorum_twins");
    TCase *tests = tcase_create("core");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, twins_that_start_together_do_not_decide_two_views);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
