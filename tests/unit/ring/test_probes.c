/* One node probes its peers over made-up links, and says what it finds. */
#include "ring/membership/probes.h"
#include "tests/unit/ring/support/membership_rig.h"

#define MS UINT64_C(1000)
#define STEP_US (5 * MS)
#define NEVER UINT32_MAX
#define SLOW (FINDING_LAGS | FINDING_SLOW)

/* Node 0 of the view probes. The other arrays are by the index in the view. */
struct world {
    struct rig rig;
    struct probes probes;
    uint32_t delay_ms[NODES_USED][PROBE_SIZES];
    struct probe_answer answers[NODES_USED];
    unsigned lose_every; /* of the probes of node 1; they take 300 ms. 0 = none */
    unsigned sent[NODES_USED][PROBE_SIZES];
    uint8_t ever[NODES_USED]; /* flags that were found */
};

static void follow(struct world *world)
{
    probes_follow_view(&world->probes, world->rig.view, &world->rig.view->nodes[0].id);
}

static void world_init(struct world *world, size_t count)
{
    *world = (struct world){.probes = {.slow_ms = SLOW_NODE_MS_DEFAULT, .now_us = 1000000 * MS}};
    rig_init(&world->rig, count);
    follow(world);
}

static void delay(struct world *world, size_t node, uint32_t ms)
{
    world->delay_ms[node][PROBE_SMALL] = world->delay_ms[node][PROBE_LARGE] = ms;
}

static void step_target(struct world *world, struct probe_target *target, int node)
{
    struct probes *probes = &world->probes;
    const unsigned count = world->sent[node][0] + world->sent[node][1];
    const bool is_lost = node == 1 && world->lose_every != 0 && count % world->lose_every == 0;
    const uint64_t delay_us = (is_lost ? 300 : world->delay_ms[node][target->size]) * MS;
    if (target->sent_us != 0 && probes->now_us >= target->sent_us + delay_us) {
        probes_answered(probes, target, &world->answers[node]);
    }
    if (probes_step(probes, target) == PROBE_SEND) {
        probes_sent(probes, target);
        world->sent[node][target->size]++;
    }
    world->ever[node] |= probes_finding(probes, target).flags;
}

static void run(struct world *world, uint64_t ms)
{
    for (const uint64_t end_us = world->probes.now_us + ms * MS; world->probes.now_us < end_us;) {
        probes_set_time(&world->probes, world->probes.now_us + STEP_US);
        for (size_t i = 0; i < PROBE_TARGETS_MAX; i++) {
            const int node = view_find(world->rig.view, &world->probes.targets[i].id);
            if (node >= 0) {
                step_target(world, &world->probes.targets[i], node);
            }
        }
    }
}

static struct probe_finding found(const struct world *world, size_t node)
{
    for (size_t i = 0; i < PROBE_TARGETS_MAX; i++) {
        if (view_find(world->rig.view, &world->probes.targets[i].id) == (int)node) {
            return probes_finding(&world->probes, &world->probes.targets[i]);
        }
    }
    return (struct probe_finding){0};
}

START_TEST(neighbours_are_few_and_mutual)
{
    struct rig rig;
    rig_init(&rig, (size_t)_i);
    for (size_t i = 0; i < rig.view->node_count; i++) {
        uint16_t own[NEIGHBOURS_MAX];
        uint16_t theirs[NEIGHBOURS_MAX];
        const size_t count = probes_neighbours(rig.view, i, own);
        ck_assert_uint_eq(count, _i <= 5 ? (size_t)_i - 1 : 4);
        for (size_t j = 0; j < count; j++) {
            ck_assert_uint_ne(own[j], i);
            ck_assert(view_list_has(theirs, probes_neighbours(rig.view, own[j], theirs), (int)i));
        }
    }
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_calm_node_sends_few_probes_and_only_to_neighbours)
{
    struct world world;
    world_init(&world, 8);
    run(&world, 60000);
    for (size_t node = 1; node < 8; node++) {
        const bool is_neighbour = node <= 2 || node >= 6;
        ck_assert_uint_eq(world.sent[node][PROBE_SMALL], is_neighbour ? 119 : 0);
        ck_assert_uint_eq(world.sent[node][PROBE_LARGE], is_neighbour ? 8 : 0);
        ck_assert_uint_eq(world.ever[node], 0);
    }
    rig_deinit(&world.rig);
}
END_TEST

START_TEST(a_peer_that_becomes_late_is_slow_after_five_seconds_and_recovers)
{
    struct world world;
    world_init(&world, 3);
    run(&world, 10000);
    delay(&world, 1, 100);
    run(&world, 4900);
    ck_assert_uint_eq(world.ever[1], FINDING_LAGS);
    run(&world, 1000);
    ck_assert_uint_eq(found(&world, 1).flags, SLOW);
    ck_assert_uint_eq(found(&world, 1).wait_ms, 100);
    ck_assert_uint_eq(found(&world, 1).usual_ms, 5);
    run(&world, 600000); /* it never becomes usual */
    ck_assert_uint_eq(found(&world, 1).flags, SLOW);
    delay(&world, 1, 0);
    run(&world, 200);
    ck_assert_uint_eq(found(&world, 1).flags, FINDING_LAGS); /* which excludes nobody */
    run(&world, 4000);
    ck_assert_uint_eq(found(&world, 1).flags, 0);
    ck_assert_uint_eq(world.ever[2], 0);
    rig_deinit(&world.rig);
}
END_TEST

START_TEST(a_narrow_link_stays_slow_while_its_queue_is_empty)
{
    struct world world;
    world_init(&world, 3);
    run(&world, 10000);
    delay(&world, 1, 300);
    run(&world, 10000);
    world.delay_ms[1][PROBE_SMALL] = 0;
    for (int i = 0; i < 50; i++) {
        run(&world, 100);
        ck_assert_uint_eq(found(&world, 1).flags, SLOW);
    }
    rig_deinit(&world.rig);
}
END_TEST

START_TEST(other_kinds_of_slowness)
{
    const uint8_t expected[] = {SLOW, SLOW, SLOW | FINDING_DISK, SLOW | FINDING_FAILS};
    struct world world;
    world_init(&world, 3);
    run(&world, 10000);
    world.lose_every = _i == 0 ? 8 : 0;
    world.delay_ms[1][PROBE_LARGE] = _i == 1 ? 160 : _i == 3 ? NEVER : 0;
    world.answers[1].disk_us = _i == 2 ? 300 * MS : 0;
    run(&world, 20000);
    ck_assert_uint_eq(found(&world, 1).flags, expected[_i]);
    rig_deinit(&world.rig);
}
END_TEST

enum { ALWAYS_FAR, ALL_LATE, BELOW_THE_LIMIT, BRIEF, RARE_LOSS, REFILL, FROZEN, NOT_SLOW_CASES };

START_TEST(what_is_not_slowness)
{
    struct world world;
    world_init(&world, 3);
    delay(&world, 1, _i == ALWAYS_FAR ? 100 : 0);
    run(&world, 10000);
    if (_i == REFILL) {
        CHANGE_VIEW(&world.rig, view->nodes[2].status = NODE_SYNCING);
        follow(&world);
    }
    world.lose_every = _i == RARE_LOSS ? 50 : 0;
    delay(&world, 1, _i == BELOW_THE_LIMIT ? 45 : _i == RARE_LOSS ? 0 : _i == FROZEN ? NEVER : 100);
    delay(&world, 2, _i == ALL_LATE ? 60 : 0);
    run(&world, _i == BRIEF ? 4000 : 60000);
    CHANGE_VIEW(&world.rig, view->nodes[2].status = NODE_UP);
    follow(&world);
    delay(&world, 1, _i == ALWAYS_FAR ? 100 : 0);
    delay(&world, 2, 0);
    ck_assert_uint_eq(world.ever[1] & FINDING_SLOW, 0);
    run(&world, 10000);
    ck_assert_uint_eq(world.ever[1] & FINDING_SLOW, 0);
    ck_assert_uint_eq(found(&world, 1).flags, 0);
    rig_deinit(&world.rig);
}
END_TEST

START_TEST(a_restarted_node_learns_what_was_usual)
{
    struct world world;
    world_init(&world, 3);
    delay(&world, 1, 100);
    world.answers[1].usual_us = MS;
    run(&world, 6000);
    ck_assert_uint_eq(found(&world, 1).flags, SLOW);
    CHANGE_VIEW(&world.rig, view->nodes[1].incarnation++);
    follow(&world);
    world.answers[1].usual_us = 0;
    ck_assert_uint_eq(found(&world, 1).flags, 0);
    run(&world, 6000);
    ck_assert_uint_eq(found(&world, 1).flags, SLOW);
    rig_deinit(&world.rig);
}
END_TEST

START_TEST(a_node_that_has_stood_still_blames_nobody)
{
    struct world world;
    world_init(&world, 3);
    delay(&world, 1, 20);
    for (int i = 0; i < 2000; i++) {
        run(&world, 10);
        probes_set_time(&world.probes, world.probes.now_us + 3000 * MS);
    }
    ck_assert_uint_eq(world.ever[1] | world.ever[2], 0);
    rig_deinit(&world.rig);
}
END_TEST

START_TEST(a_suspect_gets_a_large_probe_at_once_and_stays_a_target_while_it_fails)
{
    struct world world;
    world_init(&world, 8);
    run(&world, 1000);
    world.delay_ms[4][PROBE_LARGE] = NEVER;
    probes_suspect(&world.probes, &world.rig.view->nodes[3]);
    probes_suspect(&world.probes, &world.rig.view->nodes[4]);
    run(&world, 10);
    ck_assert_uint_eq(world.sent[3][PROBE_LARGE] + world.sent[4][PROBE_LARGE], 2);
    run(&world, world.rig.view->lease_ms / 2);
    ck_assert_uint_eq(found(&world, 4).flags, FINDING_FAILS);
    run(&world, 30000);
    ck_assert_uint_eq(found(&world, 4).flags, FINDING_FAILS);
    ck_assert_uint_le(world.sent[3][PROBE_LARGE], 2);
    world.delay_ms[4][PROBE_LARGE] = 0;
    run(&world, 5000);
    const unsigned sent = world.sent[4][PROBE_LARGE];
    run(&world, 30000);
    ck_assert_uint_eq(world.sent[4][PROBE_LARGE], sent);
    ck_assert_uint_eq(world.ever[3] | found(&world, 4).flags, 0);
    rig_deinit(&world.rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("probes");
    TCase *tcase = tcase_create("probes");
    tcase_add_loop_test(tcase, neighbours_are_few_and_mutual, 1, NODES_USED + 1);
    tcase_add_test(tcase, a_calm_node_sends_few_probes_and_only_to_neighbours);
    tcase_add_test(tcase, a_peer_that_becomes_late_is_slow_after_five_seconds_and_recovers);
    tcase_add_test(tcase, a_narrow_link_stays_slow_while_its_queue_is_empty);
    tcase_add_loop_test(tcase, other_kinds_of_slowness, 0, 4);
    tcase_add_loop_test(tcase, what_is_not_slowness, 0, NOT_SLOW_CASES);
    tcase_add_test(tcase, a_restarted_node_learns_what_was_usual);
    tcase_add_test(tcase, a_node_that_has_stood_still_blames_nobody);
    tcase_add_test(tcase, a_suspect_gets_a_large_probe_at_once_and_stays_a_target_while_it_fails);
    tcase_set_timeout(tcase, 60);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
