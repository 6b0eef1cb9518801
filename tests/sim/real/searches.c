/*
 * The index has two kinds of keys. *Counters* always exist, and their numbers only grow. So a
 * number that any client has seen is a lower bound from then on. *Passing* keys are written once,
 * and are later deleted or evicted. A passing key that a client has seen go must stay away.
 */
#include "tests/sim/real/searches.h"

#include "tests/sim/real/faults.h"
#include "tests/sim/real/network.h"

#include <stdlib.h>
#include <string.h>

#define NODES 3
#define COUNTERS 12 /* so many that each node leads some */
#define PASSING_MAX 512
#define PASSING_ALIVE 8
#define COUNTER "found:counter:"
#define PASSING "found:passing:"
#define MANY_KEYS 300
#define FILLER_SIZE 30000

/* What clients have been told so far. A request is judged by the copy from when it began. */
static struct knowledge {
    int64_t counts[COUNTERS];
    bool is_written[PASSING_MAX], is_gone[PASSING_MAX];
} known;
static bool deletion_has_begun[PASSING_MAX];
static unsigned passing_count;

static void see_count(const struct client *client, const struct knowledge *before, unsigned counter,
                      int64_t count)
{
    if (count < before->counts[counter]) {
        fail("searches", "%s sees counter %u at %lld, after %lld was seen", client->name, counter,
             (long long)count, (long long)before->counts[counter]);
    }
    known.counts[counter] = count > known.counts[counter] ? count : known.counts[counter];
}

/* ---- searching ---- */

/* Positions in the replies of RESP3. */
enum { RESULTS = 5, TOTAL = 7 };
enum { ID = 1, SORT_KEY = 3, FIELDS = 5 };

/* The hits; NULL if the search has failed. */
static const struct reply *hits_of(const struct client *client, const struct reply *reply)
{
    return outcome_of(client, reply) == OUTCOME_DONE ? &reply->items[RESULTS] : NULL;
}

static void expect_total(const struct client *client, const struct reply *reply, size_t total)
{
    if (reply->items[TOTAL].number != (int64_t)total) {
        fail("searches", "%s is told of %lld matches, not %zu", client->name,
             (long long)reply->items[TOTAL].number, total);
    }
}

/* The number in the hit's key, which must not have come before. */
static unsigned take_key(const struct client *client, const struct reply *hit, bool *is_listed)
{
    const char *key = hit->items[ID].text;
    const unsigned number = (unsigned)strtoul(strrchr(key, ':') + 1, NULL, 10);
    if (is_listed[number]) {
        fail("searches", "%s finds %s twice", client->name, key);
    }
    is_listed[number] = true;
    return number;
}

/* The counters with the lowest numbers, which keep leaving that page. */
static void find_counters(struct client *client)
{
    const struct knowledge before = known;
    const unsigned limit = chance(0.6) ? COUNTERS : (unsigned)draw(1, 3);
    const bool has_fields = chance(0.5);
    const struct reply *reply = client_call(
        client, "FT.SEARCH found @kind:{counter} SORTBY count WITHSORTKEYS LIMIT 0 %u RETURN %s",
        limit, has_fields ? "1 count" : "0");
    const struct reply *hits = hits_of(client, reply);
    if (hits == NULL) {
        return;
    }
    expect_total(client, reply, COUNTERS);
    if (hits->count != limit) {
        fail("searches", "%s gets %zu counters, not %u", client->name, hits->count, limit);
    }
    bool is_listed[COUNTERS] = {0};
    int64_t last = 0;
    for (const struct reply *hit = hits->items; hit < hits->items + hits->count; hit++) {
        const int64_t count = strtoll(hit->items[SORT_KEY].text + strlen("#"), NULL, 10);
        if (count < last || (has_fields && hit->items[FIELDS].items[1].number != count)) {
            fail("searches", "%s gets %s out of order", client->name, hit->items[ID].text);
        }
        last = count;
        see_count(client, &before, take_key(client, hit, is_listed), count);
    }
}

/* All counters have the same words, so only a node that ranks by its own counts gives them another
 * score than the other nodes. */
static void rank_counters(struct client *client)
{
    const struct reply *reply =
        client_call(client, "FT.SEARCH found counted WITHSCORES NOCONTENT LIMIT 0 100");
    const struct reply *hits = hits_of(client, reply);
    for (size_t i = 0; hits != NULL && i < hits->count; i++) {
        expect_total(client, reply, COUNTERS);
        if (strcmp(hits->items[i].items[SORT_KEY].text, hits->items->items[SORT_KEY].text) != 0) {
            fail("searches", "%s gets different scores for equal keys", client->name);
        }
    }
}

/* After a failed allocation, a transaction may lack its last command. */
static void find_drafts(struct client *client)
{
    const struct reply *reply =
        client_call(client, "FT.SEARCH found @stage:{draft} %s", chance(0.5) ? "NOCONTENT" : "");
    if (hits_of(client, reply) != NULL && !scenario.allocations_fail) {
        expect_total(client, reply, 0);
    }
}

static void find_passing(struct client *client)
{
    const struct knowledge before = known;
    const struct reply *reply =
        client_call(client, "FT.SEARCH found @kind:{passing} LIMIT 0 %d %s", PASSING_MAX,
                    chance(0.7) ? "NOCONTENT" : "RETURN 1 kind");
    const struct reply *hits = hits_of(client, reply);
    if (hits == NULL) {
        return;
    }
    expect_total(client, reply, hits->count);
    bool is_listed[PASSING_MAX] = {0};
    for (size_t i = 0; i < hits->count; i++) {
        known.is_written[take_key(client, &hits->items[i], is_listed)] = true;
    }
    for (unsigned key = 0; key < passing_count; key++) {
        const bool has_gone = before.is_written[key] && !is_listed[key];
        if (is_listed[key] && before.is_gone[key]) {
            fail("searches", "%s finds " PASSING "%u, which had gone", client->name, key);
        }
        if (has_gone && !deletion_has_begun[key] && !scenario.memory_is_limited) {
            fail("searches", "%s misses " PASSING "%u", client->name, key);
        }
        known.is_gone[key] = known.is_gone[key] || has_gone;
    }
}

static void search(struct client *client)
{
    static void (*const searches[])(struct client *) = {find_counters, find_counters, find_passing,
                                                        find_drafts, rank_counters};
    searches[draw_index(COUNT_OF(searches))](client);
}

/* ---- writing ---- */

static void count_once(struct client *client)
{
    const struct knowledge before = known;
    const unsigned counter = draw_index(COUNTERS);
    const struct reply *reply = client_call(client, "HINCRBY " COUNTER "%u count 1", counter);
    if (outcome_of(client, reply) == OUTCOME_DONE) {
        see_count(client, &before, counter, reply->number - 1);
        see_count(client, &before, counter, reply->number);
    }
}

/* Transactions that want the same slots undo each other. No draft outlasts its transaction. */
static void count_in_transaction(struct client *client)
{
    const struct knowledge before = known;
    const unsigned first = draw_index(COUNTERS);
    const unsigned second = (first + (unsigned)draw(1, 3)) % COUNTERS;
    client_queue(client, "MULTI");
    client_queue(client, "HINCRBY " COUNTER "%u count 1", first);
    client_queue(client, "HSET " COUNTER "%u stage draft", first);
    client_queue(client, "HINCRBY " COUNTER "%u count 1", second);
    client_queue(client, "HDEL " COUNTER "%u stage", first);
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, 4);
    if (outcome_of(client, reply) == OUTCOME_DONE) {
        see_count(client, &before, first, reply->items[0].number);
        see_count(client, &before, second, reply->items[2].number);
    }
}

static void count_and_search(struct client *client)
{
    chance(0.6) ? count_once(client) : count_in_transaction(client);
    if (client->fd != 0 && chance(0.3)) {
        find_counters(client);
    }
}

/* The keys expire before any other, so that the policy `ttl` evicts them first. */
static void pass_a_key(struct client *client)
{
    if (passing_count == PASSING_MAX) {
        return;
    }
    const unsigned key = passing_count++, old = key - PASSING_ALIVE;
    client_queue(client, "HSET " PASSING "%u kind passing", key);
    client_queue(client, "EXPIRE " PASSING "%u 500", key);
    const bool is_written = outcome_of(client, client_read(client)) == OUTCOME_DONE;
    known.is_written[key] = known.is_written[key] || is_written;
    (void)outcome_of(client, client_read(client));
    if (key >= PASSING_ALIVE && known.is_written[old] && client->fd != 0 && chance(0.8)) {
        deletion_has_begun[old] = true;
        const struct reply *reply = client_call(client, "DEL " PASSING "%u", old);
        known.is_gone[old] = known.is_gone[old] || outcome_of(client, reply) == OUTCOME_DONE;
    }
}

/* ---- the workload ---- */

static void create_index(struct client *client)
{
    must(client, client_call(client, "FT.CREATE found PREFIX 2 " COUNTER " " PASSING " SCHEMA kind "
                                     "TAG stage TAG count NUMERIC SORTABLE words TEXT"));
}

static void write_counters(struct client *client)
{
    for (unsigned counter = 0; counter < COUNTERS; counter++) {
        must(client,
             client_call(client, "HSET " COUNTER "%u kind counter count 0 words counted", counter));
    }
}

static void add_client(const char *name, void (*step)(struct client *client))
{
    scenario_add_client(name, step)->needs_resp3 = true;
}

static void start(struct client *client)
{
    const bool index_is_first = chance(0.5);
    (index_is_first ? create_index : write_counters)(client);
    (index_is_first ? write_counters : create_index)(client);
    add_client("searcher", search);
    add_client("counter", count_and_search);
    add_client("counter", count_and_search);
    add_client("passer", pass_a_key);
}

/* The index agrees with the keys, at whichever node the search begins. */
static void check(struct client *client)
{
    for (unsigned counter = 0; counter < COUNTERS; counter++) {
        const struct reply *count = client_call(client, "HGET " COUNTER "%u count", counter);
        see_count(client, &known, counter, must(client, count)->number);
    }
    for (unsigned key = 0; key < passing_count; key++) {
        const bool exists = must(client, client_call(client, "EXISTS " PASSING "%u", key))->number;
        if (exists && known.is_gone[key]) {
            fail("searches", PASSING "%u is back", key);
        }
        known.is_gone[key] = !exists && known.is_written[key];
        known.is_written[key] = known.is_written[key] || exists;
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        find_counters(client);
        find_passing(client);
    }
}

const struct workload searches_workload = {"searches", 0.15, start, check};

/* ---- scripted ---- */

void searches_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2, .threads = 2};
    scenario.pause_max = 10 * MS;
}

void searches_set_up_calm(void)
{
    searches_set_up();
    scenario.is_calm = true;
    fibers_init(10);
}

static void end(struct client *client)
{
    scenario_end_load(client);
    check(client);
}

/* No search fails or starves, however often its hits change. */
void searches_beside_writes(struct client *client)
{
    scenario.pause_max = MS;
    start(client);
    add_client("searcher", find_counters);
    add_client("counter", count_once);
    add_client("counter", count_in_transaction);
    faults_slow_all_links(draw(0, 3 * MS));
    fiber_sleep(80 * MS);
    faults_slow_all_links(0);
    end(client);
}

static void write_many_keys(struct client *client)
{
    for (; passing_count < MANY_KEYS; passing_count++) {
        client_queue(client, "HSET " PASSING "%u kind passing", passing_count);
    }
    for (unsigned key = 0; key < MANY_KEYS; key++) {
        known.is_written[key] = must(client, client_read(client))->number == 1;
    }
}

void searches_of_a_new_index(struct client *client)
{
    write_many_keys(client);
    create_index(client);
    find_passing(client);
    scenario_end_load(client);
}

void searches_set_up_growth(void)
{
    searches_set_up();
    scenario.node_count = (unsigned)draw(1, NODES);
    scenario.copies = (unsigned)draw(1, 2);
}

/* The new node gets the definition of the index and its first slots at about the same time. */
void searches_while_a_node_joins(struct client *client)
{
    write_many_keys(client);
    start(client);
    scenario_start_node(host_at(scenario.node_count++));
    fiber_sleep(LEASE);
    end(client);
}

/* With both prefixes in the group, a search asks one node. */
void searches_beside_groups(struct client *client)
{
    static const char *const changes[] = {"ADD found PREFIXES " COUNTER,
                                          "ADD found PREFIXES " PASSING, "REMOVE found"};
    start(client);
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        fiber_sleep(draw(10 * MS, 30 * MS));
        must(client, client_call(client, "TORC.GROUP %s", changes[i]));
    }
    end(client);
}

/* On slow links, the nodes answer one search under different views. */
void searches_during_hand_overs(struct client *client)
{
    start(client);
    add_client("searcher", find_counters);
    add_client("searcher", find_counters);
    faults_slow_all_links(draw(MS, LEASE / 10));
    faults_hand_over(client, 3);
    faults_slow_all_links(0);
    end(client);
}

/* A node dies while a replica lacks its last writes, which its index already has. */
void searches_during_a_crash(struct client *client)
{
    struct host *dying = scenario_any_host();
    struct host *behind = host_at((dying->index + (unsigned)draw(1, 2)) % NODES);
    struct client writer = {.name = "writer", .is_steady = true};
    struct client searcher = {.name = "searcher", .needs_resp3 = true, .is_steady = true};
    create_index(client);
    write_counters(client);
    client_connect_to(&writer, dying);
    client_connect_to(&searcher, host_at(NODES * (NODES - 1) / 2 - dying->index - behind->index));
    network_route(dying, behind)->delay = LEASE; /* what is on the wire is lost with the power */
    for (unsigned counter = 0; counter < COUNTERS; counter++) {
        client_queue(&writer, "HINCRBY " COUNTER "%u count 1", counter);
    }
    client_send(&writer);
    fiber_sleep(5 * MS);
    add_client("searcher", find_counters);
    add_client("searcher", find_counters);
    fiber_sleep(draw(5 * MS, 30 * MS));
    host_kill(dying, true);
    find_counters(&searcher);
    client_close(&writer);
    client_close(&searcher);
    faults_slow_all_links(0);
    scenario_start_node(dying);
    end(client);
}

/* A node dies after a transaction was answered, and before the node has heard of the decision. Its
 * replicas take over slots with prepared changes, of which their indexes know nothing. */
void searches_after_a_lost_commit(struct client *client)
{
    const unsigned victim = draw_index(NODES);
    create_index(client);
    write_counters(client);
    faults_slow_all_links(LEASE / 8);
    client_queue(client, "MULTI");
    for (unsigned counter = 0; counter < COUNTERS; counter++) {
        client_queue(client, "HINCRBY " COUNTER "%u count 1", counter);
    }
    client_queue(client, "EXEC");
    const struct reply *reply = must(client, client_read_exec(client, COUNTERS));
    host_kill(host_at(victim), true);
    for (unsigned counter = 0; counter < COUNTERS; counter++) {
        see_count(client, &known, counter, reply->items[counter].number);
    }
    for (unsigned i = 0; i < 2 * NODES; i++) {
        add_client("searcher", find_counters);
    }
    fiber_sleep(4 * LEASE);
    faults_slow_all_links(0);
    scenario_start_node(host_at(victim));
    end(client);
}

/* Replicas have their indexes already, so a search needs no more time than a read of all keys. */
void searches_after_a_failover(struct client *client)
{
    const unsigned victim = draw_index(NODES);
    struct client searcher = {.name = "searcher", .needs_resp3 = true, .is_steady = true};
    create_index(client);
    write_counters(client);
    client_connect_to(client, host_at((victim + 1) % NODES));
    client_connect_to(&searcher, host_at((victim + (unsigned)draw(1, 2)) % NODES));
    fibers_init(0); /* or a preempted helper may add 20 ms to each round of the search */
    host_kill(host_at(victim), chance(0.5));
    client_queue(&searcher, "FT.SEARCH found counted");
    client_send(&searcher);
    must(client, client_call(client, "DBSIZE")); /* it waits until all slots are served */
    const uint64_t served = world_now();
    expect_total(&searcher, must(&searcher, client_read(&searcher)), COUNTERS);
    if (world_now() > served + LEASE / 10) {
        fail("searches", "the answer comes %.0f ms after the slots are served",
             (double)(world_now() - served) / MS);
    }
    client_close(&searcher);
    scenario_start_node(host_at(victim));
    end(client);
}

void searches_set_up_eviction(void)
{
    searches_set_up();
    scenario.memory_is_limited = true;
    scenario.eviction = "ttl";
}

void searches_beside_eviction(struct client *client)
{
    start(client);
    for (unsigned i = 0; i < NODES * MEMORY_LIMIT / FILLER_SIZE; i++) {
        (void)outcome_of(client, client_call(client, "SET filler:%u #%d EX 2000", i, FILLER_SIZE));
    }
    end(client);
    bool has_evicted = false;
    for (unsigned key = 0; key < passing_count; key++) {
        has_evicted = has_evicted || (known.is_gone[key] && !deletion_has_begun[key]);
    }
    if (!has_evicted) {
        fail("searches", "no key of the index was evicted, so the scenario proves nothing");
    }
}
