#include "tests/sim/real/compression.h"

#include "base/prng.h"
#include "node/compression/compression.h"
#include "node/compression/walks.h"
#include "node/core/node.h"
#include "node/core/value_notes.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/memory.h"
#include "tests/sim/real/planted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 2000
#define BATCH 16
#define SETTLE_LIMIT (30 * SECOND)
#define LONG_WALK (2 * SECOND)

static bool is_forced_in_all_runs;
static unsigned written;
static unsigned second_kind_from = UINT32_MAX; /* the first key whose value is of another kind */

/* ---- what the nodes call ---- */

void compression_force_in_all_runs(void)
{
    is_forced_in_all_runs = true;
}

bool compression_is_forced(bool is_random_run)
{
    return !scenario.memory_is_limited &&
           (is_forced_in_all_runs || (is_random_run && chance(0.25)));
}

int __real_compression_create(struct node *node);
REPLACE(int, compression_create, struct node *node)
{
    const int result = __real_compression_create(node);
    if (result == 0 && scenario.compresses_all) {
        compression_force(node, true);
    }
    return result;
}

bool __real_compression_will_make_room(const struct node *node, bool in_primary);
REPLACE(bool, compression_will_make_room, const struct node *node, bool in_primary)
{
    return !is_planted(EVICTS_FIRST) && __real_compression_will_make_room(node, in_primary);
}

int64_t __real_compression_make_room(struct worker *thread, int64_t wanted);
REPLACE(int64_t, compression_make_room, struct worker *thread, int64_t wanted)
{
    return is_planted(EVICTS_FIRST) ? 0 : __real_compression_make_room(thread, wanted);
}

void __real_compression_take_loaded(struct worker *helper, struct slot *slot, bool all);
REPLACE(void, compression_take_loaded, struct worker *helper, struct slot *slot, bool all)
{
    if (!is_planted(LOAD_STAYS_PLAIN)) {
        __real_compression_take_loaded(helper, slot, all);
    }
}

void __real_value_notes_add(struct worker *thread, struct keyspace *keys, uint64_t hash);
REPLACE(void, value_notes_add, struct worker *thread, struct keyspace *keys, uint64_t hash)
{
    if (!is_planted(REFILL_STAYS_PLAIN)) {
        __real_value_notes_add(thread, keys, hash);
    }
}

struct kind_training;
static uint64_t training_time; /* values stay plain meanwhile */

void __real_kind_training_run(struct kind_training *training);
REPLACE(void, kind_training_run, struct kind_training *training)
{
    if (training_time > 0) {
        fiber_sleep(training_time);
    }
    __real_kind_training_run(training);
}

static uint64_t walks_stand_until; /* as long as a round takes in a node with many keys */

int64_t __real_walk_some(struct compressor *compressor, enum walk_goal goal, unsigned steps,
                         int64_t wanted);
REPLACE(int64_t, walk_some, struct compressor *compressor, enum walk_goal goal, unsigned steps,
        int64_t wanted)
{
    return world_now() < walks_stand_until ? 0 : __real_walk_some(compressor, goal, steps, wanted);
}

/* ---- values ---- */

/* Text that shrinks to about a fifth with the dictionary of its kind. It follows from the key. */
static void make_value(unsigned key, char out[VALUE_SIZE + 1])
{
    struct prng names;
    struct prng numbers;
    prng_init(&names, key >= second_kind_from);
    prng_init(&numbers, key + 2);
    for (size_t at = 0; at < VALUE_SIZE; at++) {
        out[at] = at % 32 < 27 ? (char)('a' + prng_next(&names) % 26)
                               : (char)('0' + prng_next(&numbers) % 10);
    }
    out[VALUE_SIZE] = '\0';
}

/* How many keys fill the memory of the cluster if their values are plain. */
static unsigned fitting_count(void)
{
    const unsigned copies =
        scenario.copies < scenario.node_count ? scenario.copies : scenario.node_count;
    return (unsigned)(MEMORY_LIMIT / VALUE_SIZE) * scenario.node_count / copies;
}

static void write_keys(struct client *client, unsigned count)
{
    char value[VALUE_SIZE + 1];
    client_connect(client);
    for (const unsigned end = written + count; written < end; written += BATCH) {
        for (unsigned key = written; key < written + BATCH; key++) {
            make_value(key, value);
            client_queue(client, "SET value:%u %s", key, value);
        }
        for (unsigned i = 0; i < BATCH; i++) {
            must(client, client_read(client));
        }
        /* Keys must be evicted if they fill a node while its helper stands still. */
        fiber_sleep(draw(2 * MS, 8 * MS));
    }
}

static void check_some_values(struct client *client)
{
    char value[VALUE_SIZE + 1];
    for (unsigned key = 0; key < written; key += 7) {
        const struct reply *reply = must(client, client_call(client, "GET value:%u", key));
        make_value(key, value);
        if (reply->type != REPLY_NIL && strcmp(reply->text, value) != 0) {
            fail("compression", "value:%u has changed", key);
        }
    }
}

static void expect_keys(struct client *client, unsigned least, const char *when)
{
    client_connect(client);
    const int64_t count = must(client, client_call(client, "DBSIZE"))->number;
    trace("%ld of %u keys are left %s; %u fit if plain", (long)count, written, when,
          fitting_count());
    if (count < least) {
        fail("compression", "only %ld of %u keys are left %s", (long)count, written, when);
    }
    check_some_values(client);
}

static long figure_of_all(struct client *client, const char *name)
{
    long sum = 0;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        const char *text = must(client, client_call(client, "INFO memory"))->text;
        sum += strtol(strstr(text, name) + strlen(name), NULL, 10);
    }
    return sum;
}

/* ---- the scenarios ---- */

static void set_up(unsigned node_count, enum persist_mode persist)
{
    scenario = (struct scenario){.node_count = node_count,
                                 .copies = 2,
                                 .memory_is_limited = true,
                                 .eviction = evictions_draw_policy(),
                                 .persist = persist};
}

void compression_set_up(void)
{
    set_up(chance(0.5) ? 1 : 3, PERSIST_OFF);
    scenario.is_calm = true;
}

static void switch_on(struct client *client)
{
    client_connect(client);
    must(client, client_call(client, "CONFIG SET compress auto"));
}

/* Nothing is evicted while compression can make room, also if it begins in a cache that is nearly
 * full. Dictionaries follow the values, and go with a flush. */
void compression_of_a_full_cache(struct client *client)
{
    memory_watch_nodes();
    write_keys(client, chance(0.5) ? 0 : fitting_count() * 7 / 10);
    switch_on(client);
    write_keys(client, 2 * fitting_count() - written);
    expect_keys(client, written, "in twice the memory");
    second_kind_from = written;
    write_keys(client, 4 * fitting_count());
    expect_keys(client, 5 * fitting_count() / 2, "after the values have changed");
    must(client, client_call(client, "FLUSHALL"));
    for (const uint64_t until = world_now() + SETTLE_LIMIT;
         figure_of_all(client, "compress_dictionaries:") > 0; fiber_sleep(50 * MS)) {
        if (world_now() > until) {
            fail("compression", "a dictionary outlives the flush");
        }
    }
    scenario_end_load(client);
}

/* The values are still plain when the room runs out. Eviction must wait for the walk. */
void compression_at_a_lower_limit(struct client *client)
{
    switch_on(client);
    write_keys(client, fitting_count() * 6 / 10);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        must(client, client_call(client, "CONFIG SET memory %ld", MEMORY_LIMIT / 2));
    }
    fiber_sleep(3 * SECOND);
    expect_keys(client, written, "at half the limit");
    if (figure_of_all(client, "used_memory:") > scenario.node_count * MEMORY_LIMIT / 2) {
        fail("compression", "the nodes stay beyond their limit");
    }
    scenario_end_load(client);
}

void compression_set_up_kills(void)
{
    set_up(3,
           chance(0.5) ? PERSIST_OFF : (enum persist_mode)draw(PERSIST_SNAPSHOT, PERSIST_ALWAYS));
}

/* Each node holds twice what fits if plain. That survives a refill, and a start from files. */
void compression_through_kills(struct client *client)
{
    const bool kills_all = scenario.persist != PERSIST_OFF;
    memory_watch_nodes();
    switch_on(client);
    write_keys(client, 2 * fitting_count());
    expect_keys(client, written, "before the kill");
    if (kills_all) {
        must(client, client_call(client, "SAVE"));
    }
    client_close(client);
    training_time = draw(50 * MS, 200 * MS);
    const unsigned first = kills_all ? 0 : draw_index(scenario.node_count);
    const unsigned end = kills_all ? scenario.node_count : first + 1;
    for (unsigned i = first; i < end; i++) {
        host_kill(host_at(i), kills_all);
    }
    for (unsigned i = first; i < end; i++) {
        fiber_sleep(draw(MS, LEASE));
        scenario_start_node(host_at(i));
    }
    healing_await(client);
    expect_keys(client, written, "after the kill");
    scenario_end_load(client);
}

void compression_set_up_change(void)
{
    set_up(3, PERSIST_OFF);
    scenario.is_calm = true;
}

/* Full nodes receive slots, and a new kind of value makes a walk through all their keys urgent.
 * Writes share the streams with the refills, and must not wait for that walk. */
void compression_in_a_ring_change(struct client *client)
{
    char value[VALUE_SIZE + 1];
    memory_watch_nodes();
    switch_on(client);
    write_keys(client, 5 * fitting_count());
    walks_stand_until = world_now() + 2 * LONG_WALK;
    second_kind_from = written;
    write_keys(client, fitting_count() / 8);
    walks_stand_until = world_now() + LONG_WALK;
    must(client, client_call(client, "TORC.RING COPIES %016llx 3",
                             (unsigned long long)view_ring_tag(host_at(0)->node->view)));
    for (; world_now() < walks_stand_until; fiber_sleep(20 * MS)) {
        const uint64_t began = world_now();
        make_value(written, value);
        must(client, client_call(client, "SET value:%u %s", written++, value));
        if (world_now() > began + LONG_WALK / 2) {
            fail("compression", "a write has waited for a walk");
        }
    }
    healing_await(client);
    expect_keys(client, fitting_count(), "after the change");
    scenario_end_load(client);
}
