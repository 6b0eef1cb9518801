/* A few quorums, and the network between them. */
#ifndef TORC_TESTS_UNIT_RING_SUPPORT_QUORUM_NET_H
#define TORC_TESTS_UNIT_RING_SUPPORT_QUORUM_NET_H

#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/quorum/quorum.h"
#include "ring/quorum/quorum_message.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define NODES_USED 4
#define STEP_MS 10
#define LEASE 1000
#define KIND_AT 5 /* of a message */
#define BODY_AT 50

/* A message arrives at the step after it was sent. */
struct net {
    struct quorum *nodes[NODES_USED];
    struct buf disks[NODES_USED];
    size_t count;
    bool cut[NODES_USED][NODES_USED];
    bool dead[NODES_USED];
    bool disk_stuck[NODES_USED];
    uint64_t write_ms[NODES_USED];  /* how long a write takes */
    struct buf writing[NODES_USED]; /* empty = no write is under way */
    uint64_t written_at_ms[NODES_USED];
    bool lazy[NODES_USED]; /* does not carry out views */
    struct quorum_report reports[NODES_USED];
    struct member_fact facts[NODES_USED];
    size_t fact_count;
    struct {
        size_t from, to;
        struct buf bytes;
    } flights[2048];
    size_t flight_count;
    uint64_t now_ms;
};

static inline struct node_id id_of(size_t i)
{
    return (struct node_id){{(uint8_t)(i + 1), 1}};
}

/* `count` nodes that are up, the first `voters` of them vote. */
static inline struct view *make_view(size_t count, size_t voters)
{
    struct view *view = view_create();
    view->epoch = 5;
    view->level = FEATURE_LEVEL;
    view->copies = 2;
    view->cluster_id = id_of(100);
    view->lease_ms = LEASE;
    for (size_t i = 0; i < count; i++) {
        struct view_node node = {.id = id_of(i),
                                 .incarnation = 10,
                                 .host = "host",
                                 .status = NODE_UP,
                                 .weight_current = 100,
                                 .weight_target = 100};
        ck_assert_int_eq(view_put_node(view, &node), 0);
    }
    for (size_t i = 0; i < voters; i++) {
        view->voters[view->voter_count++] = id_of(i);
    }
    ck_assert_int_eq(view_seal(view), 0);
    return view;
}

static inline void start(struct net *net, size_t i, const struct view *view, uint64_t incarnation)
{
    struct quorum_options options = {
        .self = id_of(i), .incarnation = incarnation, .level = view->level, .seed = i + 1};
    net->nodes[i] = quorum_create(&options, view, buf_bytes(&net->disks[i]), net->now_ms);
    ck_assert_ptr_nonnull(net->nodes[i]);
}

static inline void net_init(struct net *net, size_t count, size_t voters)
{
    memset(net, 0, sizeof(*net));
    net->count = count;
    net->now_ms = 100000;
    struct view *view = make_view(count, voters);
    for (size_t i = 0; i < count; i++) {
        start(net, i, view, 10);
        net->facts[net->fact_count++] =
            (struct member_fact){.node = view->nodes[i], .level = FEATURE_LEVEL};
    }
    view_release(view);
}

static inline void net_deinit(struct net *net)
{
    for (size_t i = 0; i < net->flight_count; i++) {
        buf_deinit(&net->flights[i].bytes);
    }
    for (size_t i = 0; i < net->count; i++) {
        quorum_destroy(net->nodes[i]);
        buf_deinit(&net->disks[i]);
        buf_deinit(&net->writing[i]);
    }
}

static inline const struct view *view_of(const struct net *net, size_t i)
{
    return quorum_view(net->nodes[i]);
}

static inline int status_of(const struct net *net, size_t observer, size_t i)
{
    struct node_id id = id_of(i);
    int index = view_find(view_of(net, observer), &id);
    return index < 0 ? 0 : (int)view_of(net, observer)->nodes[index].status;
}

static inline void write_disk(struct net *net, size_t i)
{
    while (!net->disk_stuck[i]) {
        if (quorum_must_write(net->nodes[i])) {
            quorum_begin_write(net->nodes[i], &net->writing[i], net->now_ms);
            net->written_at_ms[i] = net->now_ms + net->write_ms[i];
        }
        if (buf_size(&net->writing[i]) == 0 || net->now_ms < net->written_at_ms[i]) {
            return;
        }
        buf_deinit(&net->disks[i]);
        net->disks[i] = net->writing[i];
        net->writing[i] = (struct buf){0};
        quorum_end_write(net->nodes[i], true, net->now_ms);
    }
}

static inline void collect(struct net *net, size_t i)
{
    struct quorum_message message;
    write_disk(net, i);
    while (quorum_take(net->nodes[i], &message)) {
        size_t to = (size_t)message.to.bytes[0] - 1;
        /* Nothing of a vote leaves before it is on disk. A PREPARE is no vote. */
        ck_assert(!net->disk_stuck[i] || !quorum_must_write(net->nodes[i]) ||
                  buf_head(&message.bytes)[KIND_AT] != QUORUM_AGREEMENT ||
                  buf_head(&message.bytes)[BODY_AT] == AGREEMENT_PREPARE);
        if (to >= net->count || net->cut[i][to] || net->dead[to] || net->flight_count == 2048) {
            buf_deinit(&message.bytes);
            continue;
        }
        net->flights[net->flight_count].from = i;
        net->flights[net->flight_count].to = to;
        net->flights[net->flight_count++].bytes = message.bytes;
    }
}

static inline void step(struct net *net)
{
    net->now_ms += STEP_MS;
    size_t arriving = net->flight_count;
    for (size_t i = 0; i < arriving; i++) {
        size_t to = net->flights[i].to;
        if (!net->dead[to] && !net->cut[net->flights[i].from][to]) {
            ck_assert_int_eq(
                quorum_receive(net->nodes[to], buf_bytes(&net->flights[i].bytes), net->now_ms),
                TORC_OK);
            collect(net, to);
        }
        buf_deinit(&net->flights[i].bytes);
    }
    net->flight_count -= arriving;
    memmove(&net->flights[0], &net->flights[arriving], net->flight_count * sizeof(net->flights[0]));
    for (size_t i = 0; i < net->count; i++) {
        if (net->dead[i]) {
            continue;
        }
        if (!net->lazy[i]) {
            net->reports[i].node.complete_epoch = view_of(net, i)->epoch;
        }
        ck_assert_int_eq(quorum_set_report(net->nodes[i], &net->reports[i]), TORC_OK);
        quorum_tick(net->nodes[i], net->now_ms);
        quorum_consider(net->nodes[i], net->facts, net->fact_count, net->now_ms);
        collect(net, i);
    }
}

static inline void run(struct net *net, uint64_t length_ms)
{
    for (uint64_t end = net->now_ms + length_ms; net->now_ms < end;) {
        step(net);
    }
}

/* Runs until the observer's view says so of that node; how long it took. */
static inline uint64_t run_until_status(struct net *net, size_t observer, size_t i, int status,
                                        uint64_t limit_ms)
{
    uint64_t start_ms = net->now_ms;
    while (status_of(net, observer, i) != status) {
        step(net);
        ck_assert_uint_le(net->now_ms - start_ms, limit_ms);
    }
    return net->now_ms - start_ms;
}

static inline bool has_lease(const struct net *net, size_t i)
{
    return quorum_lease_until_ms(net->nodes[i]) > net->now_ms;
}

#endif
