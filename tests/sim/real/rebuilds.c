#include "tests/sim/real/rebuilds.h"

#include "node/core/node.h"
#include "node/core/totals.h"
#include "node/memory/memory.h"
#include "node/os/machine_memory.h"
#include "ring/feature_level.h"
#include "ring/membership/rebuild_room.h"
#include "ring/view/naming.h"
#include "tests/sim/real/bad_nodes.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define DEFAULT_LEASE (2 * SECOND)
#define ROWS 20
#define VALUE_SIZE 2000
#define EARLY (REBUILD_EARLY_MS * MS)
#define NOT_YET (EARLY * 7 / 8)      /* clocks may be 8 % fast or slow */
#define SURELY_BEGUN (EARLY * 3 / 2) /* after the fault */
#define MOVE_TIME (20 * SECOND)      /* for a few megabytes */
#define FREEZE_TIME (90 * SECOND)    /* longer than gossip remembers a dead node */
#define SIZES_REPORTED (3 * SECOND)  /* after the last write */
#define MACHINE_BYTES (INT64_C(6) << 20)

enum failure { FAILURE_CRASH, FAILURE_FREEZE, FAILURE_CUT, FAILURE_STOP };

struct row {
    const char *name;
    const char *state; /* in INFO */
    enum failure failure;
    unsigned nodes;  /* 0 = three */
    unsigned copies; /* 0 = two */
    unsigned zones;
    unsigned fill_percent; /* 0 = a third */
    enum persist_mode persist;
    bool has_no_limit; /* the nodes are judged by MACHINE_BYTES */
    bool is_held_back; /* at the level of the last release */
    const char *options;
    void (*prepare)(struct client *client);
};

static const struct row *row;
static struct host *absent;
static unsigned key_count;

/* ---- the machines, and the planted fault ---- */

REPLACE(bool, machine_memory_available, uint64_t *bytes)
{
    const bool is_small = row != NULL && row->has_no_limit;
    const int64_t left = MACHINE_BYTES - (int64_t)node_memory(host_self()->node);
    *bytes = is_small ? (uint64_t)(left > 0 ? left : 0) : UINT64_C(64) << 30;
    return true;
}

struct rebuild_room __real_rebuild_room_check(const struct view *view,
                                              const struct member_state *states,
                                              const struct view *next);
REPLACE(struct rebuild_room, rebuild_room_check, const struct view *view,
        const struct member_state *states, const struct view *next)
{
    return is_planted(ROOM_IGNORED) ? (struct rebuild_room){0}
                                    : __real_rebuild_room_check(view, states, next);
}

/* ---- keys ---- */

static struct host *other(unsigned places)
{
    return host_at((absent->index + places) % scenario.node_count);
}

static uint64_t fullest_percent(void)
{
    uint64_t most = 0;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        struct node *node = host_at(i)->node;
        const uint64_t room = scenario.memory_is_limited ? MEMORY_LIMIT : MACHINE_BYTES;
        const uint64_t percent = 100 * node_memory(node) / room;
        most = percent > most ? percent : most;
    }
    return most;
}

/* `tagged`: the share of the keys that go into two large slots. */
static void fill(struct client *client, unsigned percent, double tagged)
{
    for (; fullest_percent() < percent; key_count++) {
        const char *tag = !chance(tagged) ? "" : chance(0.5) ? "{a}" : "{b}";
        must(client, client_call(client, "SET %skey:%u #%d", tag, key_count, VALUE_SIZE));
    }
    fiber_sleep(SIZES_REPORTED);
}

static void expect_keys(struct client *client, int64_t expected)
{
    const int64_t count = must(client, client_call(client, "DBSIZE"))->number;
    if (count != expected) {
        fail("rebuilds", "%lld of %lld keys are left", (long long)count, (long long)expected);
    }
}

/* ---- the view ---- */

static const struct view_node *in_view(void)
{
    return &bad_nodes_standing(absent)->now;
}

static bool is_down(void)
{
    return in_view()->status == NODE_DOWN;
}

static bool loses_share(void)
{
    return in_view()->weight_target == 0;
}

static bool has_no_share(void)
{
    return in_view()->weight_current == 0;
}

static bool has_share(void)
{
    return in_view()->status == NODE_UP && in_view()->weight_current == WEIGHT_UNIT;
}

static void await(bool (*holds)(void), uint64_t limit, const char *what)
{
    for (const uint64_t began = world_now(); !holds(); fiber_sleep(20 * MS)) {
        if (world_now() > began + limit) {
            fail("rebuilds", "%s has not %s in time", absent->name, what);
        }
    }
}

static void expect_share(uint64_t time)
{
    fiber_sleep(time);
    if (loses_share()) {
        fail("rebuilds", "%s has lost its share too early", absent->name);
    }
}

/* Only voters have a verdict. */
static void expect_state(struct client *client, const char *state)
{
    char line[64];
    snprintf(line, sizeof(line), "rebuild_state:%s\r\n", state);
    for (unsigned places = 1; places < scenario.node_count; places++) {
        const struct node *node = other(places)->node;
        if (host_runs(other(places)) && view_is_voter(node->view, &node->id) &&
            client_connect_to(client, other(places)) &&
            strstr(must(client, client_call(client, "INFO torc"))->text, line) == NULL) {
            fail("rebuilds", "the verdict of %s is not %s", other(places)->name, state);
        }
    }
}

/* ---- what a row may prepare ---- */

static void add_group(struct client *client)
{
    must(client, client_call(client, "TORC.GROUP ADD some KEEP PREFIXES key:10"));
    fiber_sleep(5 * DEFAULT_LEASE);
}

static void pin(struct client *client, const struct host *first, const struct host *second)
{
    const struct view *view = first->node->view;
    uint16_t slot = 0;
    while (slot_leads(&first->node->slots[slot])) {
        slot++;
    }
    must(client, client_call(client, "TORC.RING PIN %016llx %u %s,%s",
                             (unsigned long long)view_ring_tag(view), slot,
                             naming_short_id(&first->node->id).text,
                             naming_short_id(&second->node->id).text));
    fiber_sleep(DEFAULT_LEASE);
    healing_await(client);
}

static void pin_to_absent(struct client *client)
{
    pin(client, absent, other(1));
}

static void pin_to_others(struct client *client)
{
    pin(client, other(1), other(2));
}

static void change_weight(struct client *client)
{
    faults_change_weight(absent);
    fiber_sleep(DEFAULT_LEASE);
    healing_await(client);
}

static void wait_for_rebalance(struct client *client)
{
    const size_t size = strlen(scenario.options);
    APPEND(scenario.options, " --auto-rebalance no");
    client_close(client);
    host_ask_to_stop(absent);
    faults_await_stop(absent, MOVE_TIME);
    scenario_start_node(absent);
    scenario.options[size] = '\0';
    healing_await(client);
}

static void crash_another(struct client *client)
{
    client_close(client);
    host_kill(other(2), false);
}

/* ---- the rows ---- */

static const struct row rows[] = {
    {"crash", "early", .failure = FAILURE_CRASH},
    {"freeze", "early", .failure = FAILURE_FREEZE},
    {"cut", "early", .failure = FAILURE_CUT},
    {"zones", "early", FAILURE_CUT, .nodes = 4, .zones = 2},
    {"key group", "early", FAILURE_FREEZE, .prepare = add_group},
    {"pin of others", "early", FAILURE_CRASH, .nodes = 4, .prepare = pin_to_others},
    {"log", "early", FAILURE_CRASH, .persist = PERSIST_EVERYSEC},
    {"synced log", "early", FAILURE_CUT, .persist = PERSIST_ALWAYS},
    {"last release", "early", FAILURE_CUT, .is_held_back = true},
    {"roomy machines", "early", FAILURE_CRASH, .has_no_limit = true},

    {"stop", "stopped", .failure = FAILURE_STOP},
    {"too few nodes", "too-few-nodes", FAILURE_CRASH, .copies = 3},
    {"two crashes", "other-fault", FAILURE_CRASH, .nodes = 5, .copies = 3,
     .prepare = crash_another},
    {"pin", "pinned", FAILURE_CRASH, .prepare = pin_to_absent},
    {"weight", "other-share", FAILURE_CUT, .prepare = change_weight},
    {"manual rebalance", "other-share", FAILURE_CUT, .prepare = wait_for_rebalance},
    {"longer time", "by-option", FAILURE_CRASH, .options = "--replace-after 601"},
    {"never", "never", FAILURE_CRASH, .options = "--replace-after 0"},
    {"machines of the last release", "room-unknown", FAILURE_CRASH, .has_no_limit = true,
     .is_held_back = true},
    {"full machines", "machine-full", FAILURE_CRASH, .fill_percent = 70, .has_no_limit = true,
     .options = "--replace-after 10"}};
static_assert(COUNT_OF(rows) == ROWS, "CMakeLists.txt has a seed for each row");

static void set_up(unsigned nodes, unsigned copies)
{
    scenario = (struct scenario){.node_count = nodes,
                                 .copies = copies,
                                 .threads = 1,
                                 .lease = DEFAULT_LEASE,
                                 .memory_is_limited = true,
                                 .eviction = "s3fifo"};
}

void rebuilds_set_up_row(void)
{
    row = &rows[(world_seed() - 1) % ROWS];
    set_up(row->nodes != 0 ? row->nodes : 3, row->copies != 0 ? row->copies : 2);
    scenario.zones = row->zones;
    scenario.persist = row->persist;
    scenario.memory_is_limited = !row->has_no_limit;
    if (row->is_held_back) {
        APPEND(scenario.options, "--feature-level-max %d ", FEATURE_LEVEL_OLDEST);
    }
    if (row->options != NULL) {
        APPEND(scenario.options, "%s ", row->options);
    }
    trace("rebuilds: %s", row->name);
}

static void *freeze(void *host)
{
    faults_pause(host, FREEZE_TIME);
    return NULL;
}

/* Returns the fiber that ends with a freeze; NULL for other failures. */
static struct fiber *begin_failure(enum failure failure)
{
    switch (failure) {
    case FAILURE_CRASH: host_kill(absent, false); break;
    case FAILURE_FREEZE: return fiber_start(NULL, "freeze", freeze, absent);
    case FAILURE_CUT: faults_set_apart(absent, true); break;
    case FAILURE_STOP: host_ask_to_stop(absent); break;
    }
    return NULL;
}

void rebuilds_play_row(struct client *client)
{
    absent = scenario_any_host();
    client_connect_to(client, other(1));
    fill(client, row->fill_percent != 0 ? row->fill_percent : 33, 0);
    if (row->prepare != NULL) {
        row->prepare(client);
    }
    client_close(client);
    struct fiber *freezer = begin_failure(row->failure);
    await(is_down, 5 * DEFAULT_LEASE, "gone down");
    expect_share(NOT_YET / 2);
    expect_state(client, row->state);
    expect_share(NOT_YET / 2);
    if (strcmp(row->state, "early") == 0) {
        await(loses_share, SURELY_BEGUN - NOT_YET, "begun to lose its share");
        await(has_no_share, MOVE_TIME, "lost its share");
        client_close(client);
        host_kill(other(1), false);
        scenario_start_node(other(1));
    } else {
        expect_share(FREEZE_TIME - NOT_YET);
        expect_state(client, row->state);
    }
    if (freezer != NULL) {
        fiber_join(freezer);
    } else if (row->failure == FAILURE_CUT) {
        faults_set_apart(absent, false);
    }
    scenario_end_load(client);
    if (strcmp(row->state, "early") == 0) {
        await(has_share, MOVE_TIME, "got its share back");
        healing_await(client);
    }
    expect_keys(client, key_count);
}

/* ---- no eviction ---- */

void rebuilds_set_up_any_fill(void)
{
    set_up((unsigned)draw(3, 5), 2);
}

void rebuilds_evict_nothing(struct client *client)
{
    absent = scenario_any_host();
    client_connect_to(client, other(1));
    fill(client, (unsigned)draw(35, 75), chance(0.5) ? 0 : 0.4);
    const int64_t before = must(client, client_call(client, "DBSIZE"))->number;
    host_kill(absent, false);
    fiber_sleep(SURELY_BEGUN + MOVE_TIME);
    trace("rebuilds: %s %s its share", absent->name, has_no_share() ? "has lost" : "keeps");
    expect_keys(client, before);
    if (loses_share() != has_no_share()) {
        fail("rebuilds", "the ring change stalls");
    }
    scenario_end_load(client);
}

/* ---- flaps ---- */

void rebuilds_set_up_flaps(void)
{
    set_up(3, 2);
}

void rebuilds_beside_flaps(struct client *client)
{
    absent = scenario_any_host();
    client_connect_to(client, other(1));
    fill(client, 10, 0);
    for (unsigned strikes = 1; strikes <= 5; strikes++) {
        faults_set_apart(absent, true);
        await(has_no_share, SURELY_BEGUN + MOVE_TIME, "lost its share");
        faults_set_apart(absent, false);
        const uint64_t wait = set_aside_wait_ms(other(1)->node->view, strikes) * MS;
        const uint64_t healed_at = world_now();
        await(has_share, 2 * wait + MOVE_TIME, "got its share back");
        if (strikes > 1 && world_now() < healed_at + wait * 7 / 8) {
            fail("rebuilds", "after %u failures, %s returns too soon", strikes, absent->name);
        }
    }
    scenario_end_load(client);
    expect_keys(client, key_count);
}
