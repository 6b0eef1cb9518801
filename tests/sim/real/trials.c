#include "tests/sim/real/trials.h"

#include "node/core/node.h"
#include "ring/membership/rebuild.h"
#include "tests/sim/real/bad_nodes.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/crowd.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define DEFAULT_LEASE (2 * SECOND)
#define TRIALS 46
#define KEYS 200                  /* so many that nearly every slot has one */
#define REQUESTS_PER_SECOND 48    /* at all healthy nodes together */
#define SLOW (50 * MS)            /* a request that takes longer, or fails */
#define SLOW_DISKS (100 * MS)     /* the same with `always`, where sound syncs take up to 15 ms */
#define SLOW_PERCENT_MAX 5        /* of the requests, once the bad node has given way */
#define WARM_UP (2 * SECOND)      /* in which the nodes learn what their links are like */
#define NOTICE_TIME (15 * SECOND) /* after which a bad node must cost nothing */
#define RETURN_TIME (30 * SECOND)
#define REFILL_TIME (300 * SECOND) /* enough for four attempts on a narrow link */
#define REPLACE_AFTER (REBUILD_EARLY_MS * MS)
#define CATCH_UP_TIME (5 * SECOND) /* for the refill of a few keys over a sound link */
#define REBUILD_TIME (90 * SECOND) /* for the exclusion, and the early move of rebuild.h */
#define SHORT_LEAVE "--leave-timeout 3"
#define SHORT_LEAVE_TIME (20 * SECOND) /* one timeout for the bad node, and then the move */

/* The worst that a view has said of the bad node. */
enum fate { FATE_UNNAMED, FATE_NAMED, FATE_LEADS_NOTHING, FATE_EXCLUDED };

struct trial {
    const char *name;
    void (*play)(struct client *client);
    enum defect defect;
    enum fate fate;
    bool (*request)(struct client *client); /* the load; NULL = none */
    unsigned nodes, copies;                 /* 0 = three or five; 0 = two */
    enum persist_mode persist;
    const char *options;
    const char *first_command; /* NULL = none */
    bool joins_later;          /* the bad node is not started with the others */
    uint64_t command_time;     /* of scenario.h, while the trial plays */
};

static const struct trial *trial;
static struct host *bad;

/* ---- the load ---- */

static struct counter {
    int64_t sent, acknowledged;
} counters[KEYS];

static struct {
    struct crowd crowds[NODE_HOSTS];
    struct fiber *fibers[NODE_HOSTS];
    unsigned per_second; /* at each node */
    bool has_ended;
    unsigned count, slow_count; /* of the requests that have ended */
} load;

static bool is_done(struct client *client, const struct reply *reply)
{
    return outcome_of(client, reply) == OUTCOME_DONE;
}

static bool count_up(struct client *client, unsigned key)
{
    counters[key].sent++;
    const bool done = is_done(client, client_call(client, "INCR count:%u", key));
    counters[key].acknowledged += done;
    return done;
}

static bool only_read(struct client *client)
{
    return is_done(client, client_call(client, "GET count:%u", draw_index(KEYS)));
}

static bool read_or_write(struct client *client)
{
    return chance(0.3) ? only_read(client) : count_up(client, draw_index(KEYS));
}

static bool write_large(struct client *client)
{
    return chance(0.1)
               ? read_or_write(client)
               : is_done(client, client_call(client, "SET large:%u #10000", draw_index(64)));
}

static bool write_hot_key(struct client *client)
{
    return count_up(client, 0);
}

static bool send_timed(struct client *client)
{
    const uint64_t limit = world_now() + (scenario.persist == PERSIST_ALWAYS ? SLOW_DISKS : SLOW);
    const bool done = trial->request(client);
    load.count++;
    load.slow_count += !done || world_now() > limit;
    return done;
}

static void *offer_load(void *crowd)
{
    while (!load.has_ended) {
        (void)crowd_offer(crowd, load.per_second, SECOND / 2);
    }
    crowd_end(crowd);
    return NULL;
}

static void begin_load(void)
{
    load.per_second = REQUESTS_PER_SECOND / (scenario.node_count - !trial->joins_later);
    for (unsigned i = 0; i < scenario.node_count && trial->request != NULL; i++) {
        if (host_at(i) != bad) {
            load.crowds[i] =
                (struct crowd){.request = send_timed, .patience = 2 * SECOND, .host = host_at(i)};
            load.fibers[i] = fiber_start(NULL, "load", offer_load, &load.crowds[i]);
        }
    }
}

static void move_load(const struct host *from, struct host *to)
{
    load.crowds[from->index].host = to;
    crowd_end(&load.crowds[from->index]); /* closes its connections */
}

static void end_load(void)
{
    load.has_ended = true;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        if (load.fibers[i] != NULL) {
            fiber_join(load.fibers[i]);
            load.fibers[i] = NULL;
        }
    }
}

/* With two copies, each node gets about twice `count`. */
static void add_large_values(struct client *client, unsigned count, unsigned size)
{
    for (unsigned i = 0; i < count * (scenario.node_count + trial->joins_later); i++) {
        must(client, client_call(client, "SET large:%u #%u", i, size));
    }
}

/* ---- what must hold ---- */

/* The node that follows the bad one by so many places. */
static struct host *other(unsigned places)
{
    return host_at((bad->index + places) % scenario.node_count);
}

static void expect_few_slow_requests(uint64_t time)
{
    load.count = load.slow_count = 0;
    fiber_sleep(time);
    trace("trial: %u of %u requests are slow", load.slow_count, load.count);
    if (load.count == 0 || load.slow_count * 100 > load.count * SLOW_PERCENT_MAX) {
        fail(trial->name, "%u of %u requests are slow", load.slow_count, load.count);
    }
}

static enum fate fate_of(const struct host *host)
{
    const struct standing *standing = bad_nodes_standing(host);
    return standing->exclusions > 0 ? FATE_EXCLUDED
           : standing->asides > 0   ? FATE_LEADS_NOTHING
           : standing->namings > 0  ? FATE_NAMED
                                    : FATE_UNNAMED;
}

static void expect_fate(const struct host *host, enum fate fate)
{
    static const char *const names[] = {"not named", "only named", "up without slots to lead",
                                        "excluded"};
    if (fate_of(host) != fate) {
        fail(trial->name, "%s is %s, and should be %s", host->name, names[fate_of(host)],
             names[fate]);
    }
}

/* Reads the reply to the key's GET. */
static void expect_count(struct client *client, unsigned key)
{
    const int64_t count = must(client, client_read(client))->number;
    if (count < counters[key].acknowledged || count > counters[key].sent) {
        fail(trial->name, "count:%u is %lld after %lld acknowledged writes", key, (long long)count,
             (long long)counters[key].acknowledged);
    }
}

static void expect_all_keys(struct client *client)
{
    for (unsigned key = 0; key < KEYS; key++) {
        client_queue(client, "GET count:%u", key);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        expect_count(client, key);
    }
}

static bool is_well(const struct view_node *node)
{
    return node->status == NODE_UP && node->trouble.kind == TROUBLE_NONE;
}

static bool is_syncing(const struct view_node *node)
{
    return node->status == NODE_SYNCING;
}

static bool is_kept_out(const struct view_node *node)
{
    return node->status == NODE_DOWN && node->trouble.set_aside;
}

static bool is_let_back(const struct view_node *node)
{
    return node->status != NODE_DOWN && !node->trouble.set_aside;
}

static bool is_replaced(const struct view_node *node)
{
    return node->weight_target == 0;
}

static void await(const struct host *host, bool (*holds)(const struct view_node *node),
                  uint64_t limit, const char *what)
{
    const uint64_t began = world_now();
    for (; !holds(&bad_nodes_standing(host)->now); fiber_sleep(20 * MS)) {
        if (world_now() > began + limit) {
            fail(trial->name, "%s is not %s within %.1f s", host->name, what,
                 (double)limit / SECOND);
        }
    }
    trace("trial: %s is %s after %.1f s", host->name, what, (double)(world_now() - began) / SECOND);
}

/* ---- a bad node gives way ---- */

static void turn_bad(void)
{
    bad_nodes_check_begin(bad);
    bad_node_begin(bad, trial->defect);
}

/* The others' writes wait for nobody, so they have nobody to accuse. */
static void accuse_alone(struct client *client)
{
    turn_bad();
    struct crowd crowd = {.request = write_large, .patience = 2 * SECOND, .host = bad};
    (void)crowd_offer(&crowd, 400, SECOND / 10);
    crowd_end(&crowd);
    fiber_sleep(7 * SECOND);
    expect_fate(bad, trial->fate);
    host_kill(bad, false);
    scenario_start_node(bad);
    fiber_sleep(5 * DEFAULT_LEASE);
    client_connect_to(client, other(1));
    /* One by one. If its refill had no large value, the node is up, and would lose a pipeline. */
    for (unsigned key = 0; key < KEYS; key++) {
        client_queue(client, "GET count:%u", key);
        expect_count(client, key);
    }
}

static void give_way(struct client *client)
{
    (void)client;
    turn_bad();
    fiber_sleep(NOTICE_TIME);
    expect_few_slow_requests(trial->defect == DEFECT_FREEZES ? 30 * SECOND : 15 * SECOND);
    expect_fate(bad, trial->fate);
}

/* Probes meet the losses only by chance, so slow-nodes.md promises no time for a lossy link. */
static void give_way_by_chance(struct client *client)
{
    (void)client;
    turn_bad();
    fiber_sleep(NOTICE_TIME);
    await(bad, is_kept_out, NOTICE_TIME, "excluded");
    expect_few_slow_requests(15 * SECOND);
}

/* A restart clears the node's record, but does not cure it. */
static void restart_in_vain(struct client *client)
{
    add_large_values(client, 100, 10000);
    turn_bad();
    await(bad, is_kept_out, NOTICE_TIME, "excluded");
    host_kill(bad, false);
    scenario_start_node(bad);
    await(bad, is_syncing, 2 * DEFAULT_LEASE, "syncing");
    fiber_sleep(NOTICE_TIME);
    expect_few_slow_requests(15 * SECOND);
}

/* Large packets are lost between two nodes, and nowhere else. */
static void break_one_pair(struct client *client)
{
    (void)client;
    struct route *routes[] = {network_route(bad, other(1)), network_route(other(1), bad)};
    bad_nodes_check_begin(bad);
    bad_nodes_check_begin(other(1));
    routes[0]->size_max = routes[1]->size_max = PACKET_SIZE_MAX;
    move_load(other(1), other(2));
    fiber_sleep(NOTICE_TIME);
    expect_few_slow_requests(15 * SECOND);
    if ((fate_of(bad) == FATE_EXCLUDED) == (fate_of(other(1)) == FATE_EXCLUDED)) {
        fail(trial->name, "both nodes give way, or neither");
    }
    routes[0]->size_max = routes[1]->size_max = 0;
}

static void hang_two_disks(struct client *client)
{
    (void)client;
    for (unsigned i = 0; i < 2; i++) {
        bad_nodes_check_begin(other(i));
        disk_misbehave(other(i), DISK_STALLS, NOTICE_TIME + 5 * SECOND);
    }
    move_load(other(1), other(2));
    fiber_sleep(NOTICE_TIME);
    expect_few_slow_requests(5 * SECOND);
    expect_fate(bad, trial->fate);
    expect_fate(other(1), trial->fate);
}

static void slow_down_all_disks(struct client *client)
{
    (void)client;
    turn_bad();
    await(bad, is_kept_out, NOTICE_TIME, "excluded");
    end_load();
    for (unsigned places = 1; places < scenario.node_count; places++) {
        bad_nodes_check_begin(other(places));
        bad_node_begin(other(places), trial->defect);
    }
    await(bad, is_let_back, RETURN_TIME, "let back");
    for (unsigned places = 1; places < scenario.node_count; places++) {
        bad_node_cure(other(places));
    }
}

static void relapse_until_replaced(struct client *client)
{
    (void)client;
    turn_bad();
    await(bad, is_kept_out, NOTICE_TIME, "excluded");
    const uint64_t due = bad_nodes_standing(bad)->excluded_at + REPLACE_AFTER;
    bad_node_cure(bad);
    await(bad, is_well, NOTICE_TIME, "back");
    bad_node_begin(bad, trial->defect);
    await(bad, is_kept_out, NOTICE_TIME, "excluded again");
    await(bad, is_replaced, due + REPLACE_AFTER / 8 - world_now(), "replaced");
    if (world_now() < due - REPLACE_AFTER / 8) { /* clocks may be 8 % fast or slow */
        fail(trial->name, "%s is replaced too early", bad->name);
    }
}

/* ---- setting aside never makes it worse ---- */

static void stay(struct client *client)
{
    (void)client;
    turn_bad();
    fiber_sleep(NOTICE_TIME);
    expect_fate(bad, trial->fate);
}

static void slow_down_two(struct client *client)
{
    (void)client;
    turn_bad();
    bad_nodes_check_begin(other(1));
    bad_node_begin(other(1), trial->defect);
    fiber_sleep(NOTICE_TIME + 5 * SECOND);
    /* Of three nodes, the healthy one has nobody to compare the others with. */
    if (bad_nodes_most_set_aside() > 1 ||
        (bad_nodes_most_set_aside() == 0 && scenario.node_count > 3)) {
        fail(trial->name, "%u nodes are set aside", bad_nodes_most_set_aside());
    }
    bad_node_cure(other(1));
}

static void cut_off_another(struct client *client)
{
    (void)client;
    turn_bad();
    await(bad, is_kept_out, NOTICE_TIME, "excluded");
    bad_nodes_check_begin(other(1));
    faults_set_apart(other(1), true);
    /* It takes a lease, and more if the slow node first has to fetch the last view elsewhere. */
    await(bad, is_let_back, 2 * DEFAULT_LEASE, "let back");
    fiber_sleep(DEFAULT_LEASE);
    faults_set_apart(other(1), false);
}

static void stop_another(struct client *client)
{
    struct host *leaver = other(1);
    turn_bad();
    /* Beside small writes, only the rare large probes find a narrow link. */
    await(bad, is_kept_out, 2 * NOTICE_TIME, "excluded");
    client_connect_to(client, other(2));
    add_large_values(client, 20, 10000); /* a narrow link takes seconds for them */
    bad_nodes_check_begin(leaver);
    host_ask_to_stop(leaver);
    await(bad, is_let_back, SECOND, "let back");
    faults_await_stop(leaver, NOTICE_TIME);
    end_load();
    expect_all_keys(client);
    scenario_start_node(leaver);
}

/* ---- no loss beside a slow node. No view excuses one: only the faults count ---- */

static bool has_share(const struct view_node *node)
{
    return node->status == NODE_UP && !node->leaving && node->weight_current > 0;
}

static void stop_without_loss(struct client *client)
{
    struct host *leaver = other(1);
    bad_nodes_check_begin(leaver);
    host_ask_to_stop(leaver);
    faults_await_stop(leaver, SHORT_LEAVE_TIME);
    end_load();
    client_connect_to(client, other(2));
    expect_all_keys(client);
    scenario_start_node(leaver);
    await(leaver, has_share, NOTICE_TIME, "back with its slots");
}

/* A narrow link needs more than ten timeouts for these values. */
static void stop_beside_long_refill(struct client *client)
{
    turn_bad();
    await(bad, is_kept_out, 2 * NOTICE_TIME, "excluded");
    client_connect_to(client, other(2));
    add_large_values(client, 30, 100000);
    stop_without_loss(client);
}

static void stop_with_a_pause(struct client *client)
{
    turn_bad();
    await(bad, is_kept_out, 2 * NOTICE_TIME, "excluded");
    client_connect_to(client, other(2));
    add_large_values(client, 30, 100000);
    bad_nodes_check_begin(other(1));
    host_ask_to_stop(other(1));
    fiber_sleep(SECOND);
    faults_pause(other(1), 4 * DEFAULT_LEASE);
    faults_await_stop(other(1), 2 * NOTICE_TIME);
    scenario_start_node(other(1));
    fiber_sleep(2 * DEFAULT_LEASE);
}

static void stop_all_but_the_slow(struct client *client)
{
    turn_bad();
    await(bad, is_kept_out, NOTICE_TIME, "excluded");
    end_load();
    bad_nodes_check_end();
    host_ask_to_stop(other(1));
    host_ask_to_stop(other(2));
    faults_await_stop(other(1), NOTICE_TIME);
    faults_await_stop(other(2), NOTICE_TIME);
    client_connect_to(client, bad);
    expect_all_keys(client);
    scenario_start_node(other(1));
    scenario_start_node(other(2));
}

/* The restart clears the node's record, so the view does not call it slow. */
static void stop_beside_restarted(struct client *client)
{
    add_large_values(client, 30, 100000);
    turn_bad();
    host_kill(bad, false);
    scenario_start_node(bad);
    fiber_sleep(NOTICE_TIME);
    stop_without_loss(client);
}

static void crash_and_restart(struct host *host)
{
    bad_nodes_check_begin(host);
    host_kill(host, false);
    scenario_start_node(host);
    fiber_sleep(2 * DEFAULT_LEASE);
}

static void crash_beside_slow(struct client *client)
{
    (void)client;
    turn_bad();
    fiber_sleep(NOTICE_TIME);
    crash_and_restart(other(1));
}

static void crash_after_rebuild(struct client *client)
{
    (void)client;
    turn_bad();
    fiber_sleep(REBUILD_TIME);
    crash_and_restart(other(1));
}

static void crash_after_pauses(struct client *client)
{
    (void)client;
    bad_nodes_check_begin(bad);
    for (int i = 0; i < 3; i++) {
        faults_pause(bad, DEFAULT_LEASE * 3 / 2);
        fiber_sleep(CATCH_UP_TIME);
    }
    crash_and_restart(other(1));
}

/* The first voter would be the only one of three, if the slow node had lost its vote. */
static void lose_voter_after_replacement(struct client *client)
{
    turn_bad();
    await(bad, is_replaced, 2 * NOTICE_TIME, "replaced");
    fiber_sleep(CATCH_UP_TIME);
    const bool is_first = node_id_equal(&other(1)->node->view->voters[0], &other(1)->node->id);
    struct host *victim = other(is_first ? 1 : 2);
    bad_nodes_check_begin(victim);
    bad_node_cure(bad);
    host_kill(victim, false);
    fiber_sleep(2 * DEFAULT_LEASE);
    end_load();
    client_connect_to(client, other(is_first ? 2 : 1));
    expect_all_keys(client);
    scenario_start_node(victim);
}

static bool is_set_aside(const struct view_node *node)
{
    return node->trouble.set_aside;
}

static void end_delay_before_exclusion(struct client *client)
{
    (void)client;
    turn_bad();
    await(bad, is_set_aside, NOTICE_TIME, "set aside");
    fiber_sleep(draw(1500 * MS, 2500 * MS));
    bad_node_cure(bad);
    fiber_sleep(4 * DEFAULT_LEASE);
    expect_fate(bad, trial->fate);
}

/* ---- nobody is slow ---- */

static void expect_nobody_named(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        expect_fate(host_at(i), FATE_UNNAMED);
    }
}

static void join_with_defect(struct client *client)
{
    bad_node_begin(bad, trial->defect);
    scenario.node_count++;
    scenario_start_node(bad);
    if (!healing_succeeds(client, REFILL_TIME)) {
        fail(trial->name, "%s does not join", bad->name);
    }
}

static void join_from_afar(struct client *client)
{
    join_with_defect(client);
    fiber_sleep(NOTICE_TIME);
    expect_nobody_named();
}

static void restart_and_refill(struct client *client)
{
    host_kill(bad, false);
    scenario_start_node(bad);
    await(bad, is_syncing, 2 * DEFAULT_LEASE, "syncing");
    if (!healing_succeeds(client, REFILL_TIME)) {
        fail(trial->name, "%s is not refilled", bad->name);
    }
}

/* Each of the two refills saturates the link for some ten seconds. */
static void refill_on_a_modest_link(struct client *client)
{
    add_large_values(client, 120, 100000);
    join_with_defect(client);
    expect_nobody_named();
    restart_and_refill(client);
    fiber_sleep(5 * SECOND);
    if (bad_nodes_standing(bad)->namings > 0 || bad_nodes_standing(bad)->exclusions > 1) {
        fail(trial->name, "%s is taken for slow", bad->name);
    }
}

/* Here writes wait for seconds behind the refill, so the node may be excluded. But not for ever. */
static void refill_on_a_narrow_link(struct client *client)
{
    add_large_values(client, 100, 10000);
    join_with_defect(client);
    restart_and_refill(client);
}

static void overload(struct client *client)
{
    /* Commands are dear so that few are needed. A batch of them must not look like a hang. */
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        must(client, client_call(client, "CONFIG SET stuck-after-ms -1"));
    }
    scenario.command_time = trial->command_time;
    load.per_second *= 2;
    causes_note(CAUSE_OVERLOAD, bad, NOTICE_TIME);
    load.count = load.slow_count = 0;
    fiber_sleep(NOTICE_TIME);
    scenario.command_time = 0;
    if (load.slow_count < load.count / 2) {
        fail("simulator", "the nodes are not overloaded");
    }
    expect_nobody_named();
}

static void run_long_script(struct client *client)
{
    const unsigned calls = 2000;
    scenario.command_time = trial->command_time;
    client_connect_to(client, bad);
    causes_note(CAUSE_LONG_SCRIPT, bad, calls * trial->command_time);
    must(client, client_call(client,
                             "EVAL `redis.call('incr', KEYS[1]) "
                             "for i = 1, %u do redis.call('strlen', KEYS[1]) end` 1 long",
                             calls));
    scenario.command_time = 0;
    expect_nobody_named();
}

/* ---- the table ---- */

static const struct trial trials[] = {
    {"lone accuser", accuse_alone, DEFECT_LOSES_LARGE, FATE_EXCLUDED, .request = NULL},
    {"wrong MTU", give_way, DEFECT_LOSES_LARGE, FATE_EXCLUDED, .request = write_large},
    {"sends no large", give_way, DEFECT_SENDS_NO_LARGE, FATE_EXCLUDED, .request = write_large},
    {"gets no large", give_way, DEFECT_GETS_NO_LARGE, FATE_EXCLUDED, .request = write_large},
    {"narrow", give_way, DEFECT_NARROW, FATE_EXCLUDED, .request = write_large},
    {"late", give_way, DEFECT_LATE, FATE_EXCLUDED, .request = read_or_write},
    {"lossy", give_way_by_chance, DEFECT_LOSSY, .request = read_or_write},
    {"starved", give_way, DEFECT_STARVED, FATE_EXCLUDED, .request = read_or_write},
    {"slow disk", give_way, DEFECT_SLOW_DISK, FATE_EXCLUDED, read_or_write,
     .persist = PERSIST_ALWAYS},
    {"freezes", give_way, DEFECT_FREEZES, FATE_EXCLUDED, .request = read_or_write},
    {"only reads", give_way, DEFECT_LATE, FATE_LEADS_NOTHING, .request = only_read},
    {"restart", restart_in_vain, DEFECT_NARROW, .request = write_large},
    {"bad pair", break_one_pair, .request = write_large},
    {"two hanging disks", hang_two_disks, DEFECT_NONE, FATE_EXCLUDED, read_or_write, .nodes = 5,
     .copies = 3, .persist = PERSIST_ALWAYS},
    {"replacement", relapse_until_replaced, DEFECT_LATE, .request = read_or_write},

    {"two nodes", stay, DEFECT_LATE, FATE_NAMED, read_or_write, .nodes = 2},
    {"one copy", stay, DEFECT_LATE, FATE_NAMED, read_or_write, .copies = 1},
    {"only reports", stay, DEFECT_LATE, FATE_NAMED, read_or_write, .options = "--slow-node-ms 0"},
    {"needed replica", stay, DEFECT_LATE, FATE_LEADS_NOTHING, read_or_write,
     .options = "--min-replicas-to-write 1"},
    {"disk without waiters", stay, DEFECT_SLOW_DISK, FATE_UNNAMED, read_or_write,
     .persist = PERSIST_EVERYSEC},
    {"two slow nodes", slow_down_two, DEFECT_LATE, .request = read_or_write},
    {"another fails", cut_off_another, DEFECT_LATE, .request = read_or_write},
    {"another leaves", stop_another, DEFECT_LATE, .request = read_or_write},
    {"another leaves its files", stop_another, DEFECT_NARROW, .request = read_or_write,
     .persist = PERSIST_EVERYSEC},

    {"far away", join_from_afar, DEFECT_LATE, .request = read_or_write, .joins_later = true},
    {"modest refill", refill_on_a_modest_link, DEFECT_MODEST, .request = read_or_write,
     .joins_later = true},
    {"narrow refill", refill_on_a_narrow_link, DEFECT_NARROW, .request = read_or_write,
     .joins_later = true},
    {"overload", overload, .request = read_or_write, .command_time = 100 * MS},
    {"hot key", overload, .request = write_hot_key, .command_time = 25 * MS},
    {"long script", run_long_script, .request = read_or_write, .command_time = 5 * MS},

    {"stop beside a narrow link", stop_beside_long_refill, DEFECT_NARROW, .request = read_or_write,
     .options = SHORT_LEAVE},
    {"stop beside a restarted node", stop_beside_restarted, DEFECT_NARROW, .request = only_read,
     .options = SHORT_LEAVE},
    {"stop with a pause", stop_with_a_pause, DEFECT_NARROW, .request = read_or_write,
     .options = SHORT_LEAVE},
    {"two stops", stop_all_but_the_slow, DEFECT_LATE, .request = read_or_write, .nodes = 3},
    {"kept tenant", crash_beside_slow, DEFECT_LATE, .request = read_or_write,
     .first_command = "TORC.TENANT SET counts PREFIX count: EVICT never LIMIT 10mb"},
    {"kept after pauses", crash_after_pauses, .request = read_or_write,
     .options = "--eviction none"},
    {"replaced voter", lose_voter_after_replacement, DEFECT_LATE, .request = read_or_write,
     .options = "--replace-after 5"},
    {"delay is over", end_delay_before_exclusion, DEFECT_LATE, FATE_LEADS_NOTHING,
     .request = read_or_write},
    {"kept group", stay, DEFECT_LATE, FATE_LEADS_NOTHING, read_or_write,
     .first_command = "TORC.GROUP ADD jobs KEEP PREFIXES job:"},
    {"kept with three copies", stay, DEFECT_LATE, FATE_EXCLUDED, read_or_write, .copies = 3,
     .options = "--eviction volatile-lru"},
    {"always excludes", stay, DEFECT_LATE, FATE_EXCLUDED, read_or_write,
     .options = "--eviction none", .first_command = "CONFIG SET slow-node-exclude yes"},
    {"never excludes", stay, DEFECT_LATE, FATE_LEADS_NOTHING, read_or_write, .copies = 3,
     .options = "--slow-node-exclude no"},

    {"rebuild beside a narrow link", crash_after_rebuild, DEFECT_NARROW, .request = write_large},
    {"rebuild beside a lossy link", crash_after_rebuild, DEFECT_LOSSY, .request = read_or_write},
    {"rebuild beside a starved node", crash_after_rebuild, DEFECT_STARVED,
     .request = read_or_write},
    {"all disks slow", slow_down_all_disks, DEFECT_SLOW_DISK, .request = read_or_write,
     .persist = PERSIST_ALWAYS}};
static_assert(COUNT_OF(trials) == TRIALS, "CMakeLists.txt has a seed for each trial");

void trials_set_up(void)
{
    const uint64_t number = world_seed() - 1;
    const unsigned node_count = number / TRIALS % 2 == 0 ? 3 : 5;
    trial = &trials[number % TRIALS];
    scenario = (struct scenario){.node_count = (trial->nodes != 0 ? trial->nodes : node_count) -
                                               trial->joins_later,
                                 .copies = trial->copies != 0 ? trial->copies : 2,
                                 .threads = (unsigned)draw(1, 2),
                                 .lease = DEFAULT_LEASE,
                                 .persist = trial->persist,
                                 .command_time = trial->command_time > 0};
    if (trial->options != NULL) {
        APPEND(scenario.options, "%s ", trial->options);
    }
    trace("trial: %s", trial->name);
}

void trials_play(struct client *client)
{
    bad = trial->joins_later ? host_at(scenario.node_count) : scenario_any_host();
    client_connect(client);
    if (trial->first_command != NULL) {
        must(client, client_call(client, "%s", trial->first_command));
    }
    for (unsigned key = 0; key < KEYS; key++) {
        counters[key] = (struct counter){.sent = 1, .acknowledged = 1};
        must(client, client_call(client, "SET count:%u 1", key));
    }
    begin_load();
    fiber_sleep(WARM_UP);
    trial->play(client);
    bad_node_cure(bad);
    end_load();
    for (unsigned i = 0; i < scenario.node_count; i++) {
        await(host_at(i), is_well, RETURN_TIME, "well again");
    }
    bad_nodes_check_end();
    scenario_end_load(client);
    expect_all_keys(client);
}
