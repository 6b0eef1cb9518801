#include "ring/settings/settings_agreement.h"

#include "base/error.h"
#include "base/limits.h"
#include "ring/settings/settings_message.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define NODES_USED 5
#define STEP_MS 10
#define LIMIT_MS 5000
#define NOBODY 99

/* A few nodes, and what is under way between them: it arrives at the next step. */
struct net {
    struct settings_agreement *nodes[NODES_USED];
    const struct settings *disks[NODES_USED];
    uint64_t incarnations[NODES_USED];
    size_t count;
    bool cut[NODES_USED][NODES_USED]; /* from, to */
    bool disk_stuck[NODES_USED];
    bool cut_off[NODES_USED]; /* from the voters, and knows it */
    enum node_status statuses[NODES_USED];
    bool lost[NODES_USED];
    bool replaced[NODES_USED]; /* a ring change gives its share to others */
    uint64_t epoch;
    struct {
        size_t from, to;
        struct buf bytes;
    } flights[256];
    size_t flight_count;
    size_t bytes_sent;
    uint64_t now_ms;
};

static struct node_id id_of(size_t i)
{
    return (struct node_id){{(uint8_t)(i + 1), 1}};
}

static struct view *make_view(const struct net *net)
{
    struct view *view = view_create();
    view->epoch = net->epoch;
    view->copies = 1;
    view->cluster_id = id_of(100);
    view->lease_ms = 1000;
    for (size_t i = 0; i < net->count; i++) {
        struct view_node node = {.id = id_of(i),
                                 .incarnation = net->incarnations[i],
                                 .host = "host",
                                 .status = net->statuses[i],
                                 .lost = net->lost[i],
                                 .weight_current = 100,
                                 .weight_target = net->replaced[i] ? 0 : 100};
        ck_assert_int_eq(view_put_node(view, &node), 0);
        view->changing = view->changing || net->replaced[i];
    }
    for (size_t i = 0; i < net->count && i < 3; i++) {
        view->voters[view->voter_count++] = id_of(i);
    }
    ck_assert_int_eq(view_seal(view), 0);
    return view;
}

static void install_at(struct net *net, size_t i)
{
    struct view *view = make_view(net);
    settings_agreement_install(net->nodes[i], view, net->now_ms);
    view_release(view);
}

/* The next view, with the statuses as they are, at every node that runs. */
static void install(struct net *net)
{
    net->epoch++;
    for (size_t i = 0; i < net->count; i++) {
        if (net->nodes[i] != NULL) {
            install_at(net, i);
        }
    }
}

static void start(struct net *net, size_t i)
{
    struct settings_options options = {
        .self = id_of(i), .incarnation = ++net->incarnations[i], .cluster_id = id_of(100)};
    net->nodes[i] = settings_agreement_create(&options, net->disks[i]);
    ck_assert_ptr_nonnull(net->nodes[i]);
}

static void stop(struct net *net, size_t i)
{
    settings_agreement_destroy(net->nodes[i]);
    net->nodes[i] = NULL;
}

static void net_init(struct net *net, size_t count)
{
    *net = (struct net){.count = count, .epoch = 4, .now_ms = 100000};
    for (size_t i = 0; i < count; i++) {
        net->statuses[i] = NODE_UP;
        start(net, i);
    }
    install(net);
}

static void net_deinit(struct net *net)
{
    for (size_t i = 0; i < net->count; i++) {
        stop(net, i);
        settings_release(net->disks[i]);
    }
    for (size_t i = 0; i < net->flight_count; i++) {
        buf_deinit(&net->flights[i].bytes);
    }
}

static void write_down(struct net *net, size_t i)
{
    const struct settings *settings = settings_agreement_settings(net->nodes[i]);
    if (!net->disk_stuck[i] && settings_agreement_must_write(net->nodes[i])) {
        settings_release(net->disks[i]);
        net->disks[i] = settings_retain(settings);
        settings_agreement_written(net->nodes[i], settings->number, net->now_ms);
    }
}

static void collect(struct net *net, size_t from)
{
    struct settings_message message;
    while (settings_agreement_take(net->nodes[from], &message)) {
        size_t to = (size_t)message.to.bytes[0] - 1;
        net->bytes_sent += buf_size(&message.bytes);
        if (net->cut[from][to] || net->nodes[to] == NULL) {
            buf_deinit(&message.bytes);
            continue;
        }
        ck_assert_uint_lt(net->flight_count, 256);
        net->flights[net->flight_count].from = from;
        net->flights[net->flight_count].to = to;
        net->flights[net->flight_count++].bytes = message.bytes;
    }
}

static void step(struct net *net)
{
    size_t arriving = net->flight_count;
    net->now_ms += STEP_MS;
    for (size_t i = 0; i < arriving; i++) {
        struct settings_agreement *to = net->nodes[net->flights[i].to];
        if (to != NULL && !net->cut[net->flights[i].from][net->flights[i].to]) {
            ck_assert_int_eq(
                settings_agreement_receive(to, buf_bytes(&net->flights[i].bytes), net->now_ms),
                TORC_OK);
        }
        buf_deinit(&net->flights[i].bytes);
    }
    net->flight_count = 0;
    for (size_t i = 0; i < net->count; i++) {
        if (net->nodes[i] != NULL) {
            settings_agreement_tick(net->nodes[i], !net->cut_off[i], net->now_ms);
            write_down(net, i);
            collect(net, i);
        }
    }
}

static void run(struct net *net, uint64_t for_ms)
{
    for (uint64_t end_ms = net->now_ms + for_ms; net->now_ms < end_ms;) {
        step(net);
    }
}

static const struct settings_number anything = {0}; /* a change rests on no set */

static uint64_t ask_for(struct net *net, size_t node, const char *name, const char *value)
{
    struct setting_edit edit = {.name = bytes_of(name), .value = bytes_of(value)};
    uint64_t id = 0;
    ck_assert_int_eq(settings_agreement_request(net->nodes[node], &edit, 1, anything,
                                                net->now_ms + LIMIT_MS, &id),
                     TORC_OK);
    return id;
}

/* What became of it by now. */
static enum settings_outcome outcome_of(struct net *net, size_t node, uint64_t id)
{
    uint64_t answered = 0;
    enum settings_outcome outcome = SETTINGS_PENDING;
    if (settings_agreement_outcome(net->nodes[node], &answered, &outcome)) {
        ck_assert_uint_eq(answered, id);
    }
    return outcome;
}

static bool has(const struct net *net, size_t node, const char *name, const char *expected)
{
    struct bytes value;
    return settings_find(settings_agreement_settings(net->nodes[node]), bytes_of(name), &value) &&
           bytes_equal(value, bytes_of(expected));
}

static void assert_everywhere(const struct net *net, const char *name, const char *expected)
{
    for (size_t i = 0; i < net->count; i++) {
        ck_assert_msg(net->nodes[i] == NULL || has(net, i, name, expected), "not at node %zu", i);
    }
}

START_TEST(a_change_at_any_node_is_soon_at_all)
{
    struct net net;
    net_init(&net, 4);
    run(&net, 100);
    for (size_t i = 0; i < 4; i++) {
        const char *value = (const char *[]){"0", "1", "2", "3"}[i];
        ck_assert(settings_agreement_is_current(net.nodes[i]));
        uint64_t id = ask_for(&net, i, "a", value);
        run(&net, 60);
        ck_assert_int_eq(outcome_of(&net, i, id), SETTINGS_DONE);
        assert_everywhere(&net, "a", value);
    }
    net_deinit(&net);
}
END_TEST

START_TEST(changes_that_come_together_are_made_together)
{
    struct net net;
    uint64_t ids[20];
    char names[20][4];
    net_init(&net, 3);
    run(&net, 100);
    uint64_t before = settings_agreement_settings(net.nodes[0])->number.count;
    for (size_t i = 0; i < 20; i++) {
        snprintf(names[i], sizeof(names[i]), "%zu", i);
        ids[i] = ask_for(&net, i % 3, names[i], "1");
    }
    run(&net, 150);
    for (size_t node = 0; node < 3; node++) {
        for (size_t i = node; i < 20; i += 3) {
            ck_assert_int_eq(outcome_of(&net, node, ids[i]), SETTINGS_DONE);
            assert_everywhere(&net, names[i], "1");
        }
    }
    ck_assert_uint_le(settings_agreement_settings(net.nodes[0])->number.count, before + 4);
    net_deinit(&net);
}
END_TEST

START_TEST(a_silent_node_is_waited_for_until_a_view_says_that_it_is_down)
{
    struct net net;
    net_init(&net, 4);
    run(&net, 100);
    net.cut[0][3] = net.cut[3][0] = true;
    uint64_t id = ask_for(&net, 1, "a", "1");
    run(&net, 1000);
    ck_assert_int_eq(outcome_of(&net, 1, id), SETTINGS_PENDING);
    net.statuses[3] = NODE_DOWN;
    install(&net);
    run(&net, 60);
    ck_assert_int_eq(outcome_of(&net, 1, id), SETTINGS_DONE);
    ck_assert(!has(&net, 3, "a", "1"));
    ck_assert(!settings_agreement_is_current(net.nodes[3]));
    /* It comes back, and has the set before it counts again. */
    net.cut[0][3] = net.cut[3][0] = false;
    net.statuses[3] = NODE_SYNCING;
    install(&net);
    ck_assert(!settings_agreement_is_current(net.nodes[3]));
    run(&net, 60);
    ck_assert(settings_agreement_is_current(net.nodes[3]));
    ck_assert(has(&net, 3, "a", "1"));
    net_deinit(&net);
}
END_TEST

START_TEST(nobody_says_that_it_has_a_set_before_it_tried_to_write_it)
{
    struct net net;
    net_init(&net, 3);
    run(&net, 100);
    net.disk_stuck[2] = true;
    uint64_t id = ask_for(&net, 0, "a", "1");
    run(&net, 1000);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_PENDING);
    net.disk_stuck[2] = false;
    run(&net, 60);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_DONE);
    net_deinit(&net);
}
END_TEST

START_TEST(a_new_leader_goes_on_with_the_newest_set)
{
    struct net net;
    net_init(&net, 4);
    run(&net, 100);
    uint64_t first = ask_for(&net, 3, "a", "1");
    run(&net, 60);
    ck_assert_int_eq(outcome_of(&net, 3, first), SETTINGS_DONE);
    /* Of the next change only the last node hears. */
    net.cut[0][1] = net.cut[0][2] = true;
    uint64_t second = ask_for(&net, 3, "b", "2");
    run(&net, 60);
    ck_assert(has(&net, 3, "b", "2"));
    stop(&net, 0);
    net.statuses[0] = NODE_DOWN;
    install(&net);
    run(&net, 100);
    ck_assert_int_eq(outcome_of(&net, 3, second), SETTINGS_DONE);
    assert_everywhere(&net, "a", "1");
    assert_everywhere(&net, "b", "2");
    const struct settings *settings = settings_agreement_settings(net.nodes[1]);
    ck_assert_uint_eq(settings->number.reign, net.epoch);
    ck_assert_uint_eq(settings->change_count, 2); /* it was asked for twice, and made once */
    net_deinit(&net);
}
END_TEST

START_TEST(a_leader_that_was_replaced_completes_nothing)
{
    struct net net;
    net_init(&net, 4);
    run(&net, 100);
    /* The leader hears nothing of the next view, in which it is down. */
    for (size_t i = 1; i < 4; i++) {
        net.cut[0][i] = net.cut[i][0] = true;
    }
    uint64_t id = ask_for(&net, 0, "a", "old");
    run(&net, 50);
    net.statuses[0] = NODE_DOWN;
    net.epoch++;
    install_at(&net, 1);
    install_at(&net, 2);
    /* All have answered the new leader's question but the last, when the old one is heard again. */
    net.cut[1][3] = true;
    run(&net, 50);
    for (size_t i = 1; i < 4; i++) {
        net.cut[0][i] = net.cut[i][0] = false;
    }
    run(&net, 300);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_PENDING);
    ck_assert(!has(&net, 1, "a", "old"));
    ck_assert(!has(&net, 2, "a", "old"));
    install_at(&net, 0);
    install_at(&net, 3);
    net.cut[1][3] = false;
    run(&net, 500);
    /* The last node took it from the old leader, and so it is kept, and answered for sure. */
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_DONE);
    ck_assert(has(&net, 1, "a", "old"));
    net_deinit(&net);
}
END_TEST

START_TEST(after_a_restart_of_all_the_newest_set_is_found)
{
    struct net net;
    net_init(&net, 3);
    run(&net, 100);
    net.statuses[2] = NODE_DOWN;
    net.cut[0][2] = net.cut[2][0] = net.cut[1][2] = net.cut[2][1] = true;
    install(&net);
    uint64_t id = ask_for(&net, 0, "a", "1");
    run(&net, 60);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_DONE);
    /* The first stays away; the second has the set, and is listed as down at first. */
    memset(net.cut, 0, sizeof(net.cut));
    for (size_t i = 0; i < 3; i++) {
        stop(&net, i);
    }
    start(&net, 1);
    start(&net, 2);
    net.statuses[0] = net.statuses[1] = NODE_DOWN;
    net.statuses[2] = NODE_SYNCING;
    install(&net);
    net.cut[1][2] = true;
    run(&net, 500);
    ck_assert(!settings_agreement_is_current(net.nodes[2])); /* it waits for a majority */
    net.cut[1][2] = false;
    run(&net, 300);
    ck_assert(settings_agreement_is_current(net.nodes[2]));
    ck_assert(has(&net, 2, "a", "1"));
    net_deinit(&net);
}
END_TEST

/* A node that has founded a cluster, and changed a setting. */
static void found(struct net *net)
{
    *net = (struct net){.count = 1, .now_ms = 100000, .statuses = {NODE_UP}};
    start(net, 0);
    install(net);
    uint64_t id = ask_for(net, 0, "a", "1");
    run(net, 30);
    ck_assert_int_eq(outcome_of(net, 0, id), SETTINGS_DONE);
}

START_TEST(nodes_that_are_new_do_not_begin_with_empty_settings)
{
    struct net net;
    found(&net);
    /* Two join, and vote; the founder fails before they have heard of it. */
    stop(&net, 0);
    net.count = 3;
    net.statuses[0] = NODE_DOWN;
    for (size_t i = 1; i < 3; i++) {
        net.statuses[i] = NODE_UP;
        start(&net, i);
    }
    install(&net);
    run(&net, 1000);
    ck_assert(!settings_agreement_is_current(net.nodes[1]));
    start(&net, 0);
    net.statuses[0] = NODE_SYNCING;
    install(&net);
    run(&net, 300);
    ck_assert(settings_agreement_is_current(net.nodes[1]));
    assert_everywhere(&net, "a", "1");
    net_deinit(&net);
}
END_TEST

/* The change waits for nodes that wait for the settings, so these must not wait for its end. */
START_TEST(the_first_settings_wait_for_no_node_that_a_ring_change_replaces)
{
    struct net net = {.count = 4,
                      .epoch = 4,
                      .now_ms = 100000,
                      .statuses = {NODE_UP, NODE_UP, NODE_UP, NODE_DOWN},
                      .lost = {[3] = true}};
    for (size_t i = 0; i < 3; i++) {
        start(&net, i);
    }
    install(&net);
    run(&net, 1000);
    ck_assert(!settings_agreement_is_current(net.nodes[1])); /* the last node may have a set */
    net.replaced[3] = true;
    install(&net);
    run(&net, 100);
    ck_assert(settings_agreement_is_current(net.nodes[1]));
    net_deinit(&net);
}
END_TEST

/* The first leader ends before it has made a set. The second would have any set that was answered,
 * unless a view has had it as down. */
START_TEST(a_leader_that_was_there_from_the_start_waits_for_no_node_that_is_down)
{
    const bool was_down = _i == 1;
    struct net net = {.count = 3, .now_ms = 100000};
    for (size_t i = 0; i < 3; i++) {
        net.statuses[i] = NODE_UP;
        start(&net, i);
    }
    install(&net);
    stop(&net, 0);
    net.statuses[1] = was_down ? NODE_DOWN : NODE_UP;
    install(&net);
    net.statuses[0] = NODE_DOWN;
    net.statuses[1] = NODE_UP;
    install(&net);
    const uint64_t id = ask_for(&net, 2, "a", "1");
    run(&net, 1000);
    ck_assert_int_eq(outcome_of(&net, 2, id), was_down ? SETTINGS_PENDING : SETTINGS_DONE);
    net_deinit(&net);
}
END_TEST

START_TEST(without_a_leader_in_reach_nothing_is_tried)
{
    struct net net;
    net_init(&net, 3);
    run(&net, 100);
    net.cut_off[1] = true;
    step(&net);
    uint64_t id = ask_for(&net, 1, "a", "1");
    run(&net, LIMIT_MS + 100);
    ck_assert_int_eq(outcome_of(&net, 1, id), SETTINGS_UNTRIED);
    net.cut_off[0] = true; /* the leader itself */
    step(&net);
    id = ask_for(&net, 0, "a", "1");
    run(&net, LIMIT_MS + 100);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_UNTRIED);
    net.cut_off[0] = net.cut_off[1] = false;
    run(&net, 300);
    ck_assert(!has(&net, 0, "a", "1"));
    /* Sent, and never heard of again: nobody can know. */
    net.cut[0][1] = true;
    id = ask_for(&net, 1, "a", "1");
    run(&net, LIMIT_MS + 100);
    ck_assert_int_eq(outcome_of(&net, 1, id), SETTINGS_UNCERTAIN);
    net_deinit(&net);
}
END_TEST

START_TEST(what_does_not_fit_is_refused_by_whoever_knows)
{
    struct net net;
    struct setting_edit edit = {.name = bytes_of("a")};
    char *large = calloc(1, SETTINGS_BYTES_MAX);
    uint64_t ids[2];
    net_init(&net, 3);
    run(&net, 100);
    edit.value = (struct bytes){large, SETTINGS_BYTES_MAX};
    ck_assert_int_eq(
        settings_agreement_request(net.nodes[1], &edit, 1, anything, net.now_ms + LIMIT_MS, ids),
        TORC_ETOOBIG);
    /* Each fits, and both do not. */
    edit.value.size = SETTINGS_BYTES_MAX / 8 * 5;
    for (size_t i = 0; i < 2; i++) {
        edit.name = bytes_of(i == 0 ? "a" : "b");
        ck_assert_int_eq(settings_agreement_request(net.nodes[i], &edit, 1, anything,
                                                    net.now_ms + LIMIT_MS, &ids[i]),
                         TORC_OK);
    }
    run(&net, 1000);
    ck_assert_int_eq(outcome_of(&net, 0, ids[0]), SETTINGS_DONE);
    ck_assert_int_eq(outcome_of(&net, 1, ids[1]), SETTINGS_REFUSED);
    free(large);
    net_deinit(&net);
}
END_TEST

START_TEST(of_changes_that_rest_on_one_set_one_is_made)
{
    struct net net;
    struct setting_edit edit = {.name = bytes_of("a"), .value = bytes_of("1")};
    enum settings_outcome outcomes[3];
    uint64_t ids[3];
    size_t made = 0;
    net_init(&net, 3);
    run(&net, 100);
    const struct settings_number seen = settings_agreement_settings(net.nodes[0])->number;
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(settings_agreement_request(net.nodes[i], &edit, 1, seen,
                                                    net.now_ms + LIMIT_MS, &ids[i]),
                         TORC_OK);
    }
    run(&net, 300);
    for (size_t i = 0; i < 3; i++) {
        outcomes[i] = outcome_of(&net, i, ids[i]);
        made += outcomes[i] == SETTINGS_DONE;
        ck_assert(outcomes[i] == SETTINGS_DONE || outcomes[i] == SETTINGS_OUTDATED);
    }
    ck_assert_uint_eq(made, 1);
    ck_assert_uint_eq(settings_agreement_settings(net.nodes[0])->change_count, 1);
    net_deinit(&net);
}
END_TEST

START_TEST(a_large_set_is_sent_to_each_node_once)
{
    struct net net;
    char *large = calloc(1, SETTINGS_BYTES_MAX);
    struct setting_edit edit = {.name = bytes_of("a"),
                                .value = {large, SETTINGS_BYTES_MAX / 4 * 3}};
    uint64_t id = 0;
    net_init(&net, 3);
    run(&net, 100);
    net.disk_stuck[2] = true; /* it is slow to answer */
    net.bytes_sent = 0;
    ck_assert_int_eq(
        settings_agreement_request(net.nodes[0], &edit, 1, anything, net.now_ms + LIMIT_MS, &id),
        TORC_OK);
    run(&net, 2000);
    net.disk_stuck[2] = false;
    run(&net, 100);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_DONE);
    ck_assert_uint_lt(net.bytes_sent, 2 * edit.value.size + 100000);
    free(large);
    net_deinit(&net);
}
END_TEST

START_TEST(the_first_set_has_what_the_leader_had)
{
    struct net net;
    struct setting_edit edit = {.name = bytes_of("a"), .value = bytes_of("mine")};
    net_init(&net, 3);
    for (size_t i = 0; i < 3; i++) {
        stop(&net, i);
        settings_release(net.disks[i]);
        net.disks[i] = NULL;
        start(&net, i);
    }
    /* Nobody has a set yet, as after a start from the files of the first release. */
    ck_assert_int_eq(settings_agreement_set_first(net.nodes[0], &edit, 1), TORC_OK);
    edit.value = bytes_of("another's");
    ck_assert_int_eq(settings_agreement_set_first(net.nodes[1], &edit, 1), TORC_OK);
    install(&net);
    run(&net, 100);
    assert_everywhere(&net, "a", "mine");
    net_deinit(&net);
}
END_TEST

START_TEST(strange_messages_change_nothing)
{
    struct net net;
    struct buf message = {0};
    net_init(&net, 3);
    run(&net, 100);
    struct settings_wire wire = {.kind = SETTINGS_QUESTION,
                                 .cluster_tag = 1, /* another cluster's */
                                 .sender = id_of(1),
                                 .reign = 1000};
    settings_wire_encode(&wire, &message);
    ck_assert_int_eq(settings_agreement_receive(net.nodes[0], buf_bytes(&message), net.now_ms),
                     TORC_EINVAL);
    for (size_t size = 0; size < buf_size(&message); size++) {
        struct bytes cut = {buf_head(&message), size};
        ck_assert_int_eq(settings_agreement_receive(net.nodes[0], cut, net.now_ms), TORC_ECORRUPT);
    }
    uint64_t id = ask_for(&net, 0, "a", "1");
    run(&net, 60);
    ck_assert_int_eq(outcome_of(&net, 0, id), SETTINGS_DONE);
    buf_deinit(&message);
    net_deinit(&net);
}
END_TEST

START_TEST(the_leader_is_a_voter_that_is_up_and_stays)
{
    struct net net = {.count = 5, .epoch = 1};
    static const struct {
        enum node_status statuses[NODES_USED];
        size_t leaving, leader;
    } cases[] = {
        {{NODE_UP, NODE_UP, NODE_UP, NODE_UP, NODE_UP}, NOBODY, 0},
        {{NODE_UP, NODE_UP, NODE_UP, NODE_UP, NODE_UP}, 0, 1},
        {{NODE_DOWN, NODE_SYNCING, NODE_UP, NODE_UP, NODE_UP}, NOBODY, 2},
        {{NODE_DOWN, NODE_SYNCING, NODE_UP, NODE_UP, NODE_UP}, 2, 2},
        {{NODE_DOWN, NODE_SYNCING, NODE_SYNCING, NODE_UP, NODE_UP}, NOBODY, 1},
        {{NODE_DOWN, NODE_DOWN, NODE_DOWN, NODE_UP, NODE_UP}, NOBODY, NOBODY},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        memcpy(net.statuses, cases[i].statuses, sizeof(net.statuses));
        struct view *sealed = make_view(&net);
        struct view *view = view_clone(sealed);
        for (size_t j = 0; j < net.count; j++) {
            view->nodes[j].leaving = j == cases[i].leaving;
        }
        ck_assert_int_eq(view_seal(view), 0);
        const struct view_node *leader = settings_leader(view);
        size_t found = leader == NULL ? NOBODY : (size_t)leader->id.bytes[0] - 1;
        ck_assert_msg(found == cases[i].leader, "case %zu: %zu", i, found);
        view_release(view);
        view_release(sealed);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("settings_agreement");
    TCase *tcase = tcase_create("settings_agreement");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_change_at_any_node_is_soon_at_all);
    tcase_add_test(tcase, changes_that_come_together_are_made_together);
    tcase_add_test(tcase, a_silent_node_is_waited_for_until_a_view_says_that_it_is_down);
    tcase_add_test(tcase, nobody_says_that_it_has_a_set_before_it_tried_to_write_it);
    tcase_add_test(tcase, a_new_leader_goes_on_with_the_newest_set);
    tcase_add_test(tcase, a_leader_that_was_replaced_completes_nothing);
    tcase_add_test(tcase, after_a_restart_of_all_the_newest_set_is_found);
    tcase_add_test(tcase, nodes_that_are_new_do_not_begin_with_empty_settings);
    tcase_add_test(tcase, the_first_settings_wait_for_no_node_that_a_ring_change_replaces);
    tcase_add_loop_test(
        tcase, a_leader_that_was_there_from_the_start_waits_for_no_node_that_is_down, 0, 2);
    tcase_add_test(tcase, without_a_leader_in_reach_nothing_is_tried);
    tcase_add_test(tcase, what_does_not_fit_is_refused_by_whoever_knows);
    tcase_add_test(tcase, of_changes_that_rest_on_one_set_one_is_made);
    tcase_add_test(tcase, a_large_set_is_sent_to_each_node_once);
    tcase_add_test(tcase, the_first_set_has_what_the_leader_had);
    tcase_add_test(tcase, strange_messages_change_nothing);
    tcase_add_test(tcase, the_leader_is_a_voter_that_is_up_and_stays);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
