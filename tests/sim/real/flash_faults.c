#include "tests/sim/real/flash_faults.h"

#include "node/core/node.h"
#include "node/flash/flash.h"
#include "ring/slot.h"
#include "tests/sim/real/compared_copies.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/flash.h"
#include "tests/sim/real/flash_disk.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/memory.h"
#include "tests/sim/real/network.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES 3
#define KEYS 90
#define VALUE_SIZE 2000
#define TEXT_AT 1000       /* so far from other records that no read of theirs has the text */
#define FAILED_READS_MAX 8 /* as in node/flash/flash.c */
#define SETTLE_LIMIT (10 * SECOND)
#define STALL (500 * MS)
#define HOT_LIMIT (50 * MS)    /* threads are preempted for a part of that */
#define FADE_TIME (3 * SECOND) /* for which probes still find a disk slow that is cured */
#define LARGE_KEYS 6
#define LARGE_SIZE 400000 /* a refill sends it in pieces */
#define BATCH 16

/* ---- keys ---- */

static const char *text_of(unsigned key)
{
    static char text[16];
    snprintf(text, sizeof(text), "<%u>", key);
    return text;
}

static const char *value_of(unsigned key)
{
    static char value[VALUE_SIZE + 1];
    memset(value, 'a' + (int)(key % 26), VALUE_SIZE);
    memcpy(value + TEXT_AT, text_of(key), strlen(text_of(key)));
    return value;
}

static uint16_t slot_of(unsigned key)
{
    char tag[16];
    snprintf(tag, sizeof(tag), "%u", key);
    return slot_of_key(bytes_of(tag));
}

static struct host *owner_of(unsigned key, enum copy_role role)
{
    unsigned i = 0;
    while (host_at(i)->node->slots[slot_of(key)].copy.role != role) {
        i++;
    }
    return host_at(i);
}

static long metric(struct client *client, struct host *host, const char *name)
{
    client_connect_to(client, host);
    const char *text = must(client, client_call(client, "INFO flash"))->text;
    return strtol(strstr(text, name) + strlen(name), NULL, 10);
}

static void set_keys(struct client *client)
{
    for (unsigned key = 0; key < KEYS; key++) {
        must(client, client_call(client, "SET value{%u} %s", key, value_of(key)));
    }
}

/* Returns when all copies of the values are absent, and no buffer has them. */
static void write_keys(struct client *client)
{
    set_keys(client);
    const uint64_t until = world_now() + SETTLE_LIMIT;
    for (long absent = 0; absent < 2L * KEYS * VALUE_SIZE; fiber_sleep(150 * MS)) {
        if (world_now() > until) {
            fail("flash", "only %ld bytes have moved", absent);
        }
        absent = 0;
        for (unsigned i = 0; i < NODES; i++) {
            absent += metric(client, host_at(i), "flash_value_bytes:");
        }
    }
}

/* False: the key is gone. Errors must end. */
static bool has_key(struct client *client, unsigned key)
{
    for (const uint64_t until = world_now() + SETTLE_LIMIT;; fiber_sleep(20 * MS)) {
        client_connect(client);
        const struct reply *reply = client_call(client, "GET value{%u}", key);
        if (outcome_of(client, reply) == OUTCOME_DONE) {
            if (reply->type != REPLY_NIL && strcmp(reply->text, value_of(key)) != 0) {
                fail("flash", "value{%u} has wrong bytes", key);
            }
            return reply->type != REPLY_NIL;
        }
        if (world_now() > until) {
            fail("flash", "value{%u} stays unreadable: %s", key, reply == NULL ? "" : reply->text);
        }
    }
}

static void expect_keys(struct client *client, unsigned lost_max)
{
    unsigned lost = 0;
    for (unsigned key = 0; key < KEYS; key++) {
        lost += !has_key(client, key);
    }
    trace("%u keys are lost", lost);
    if (lost > lost_max) {
        fail("flash", "%u keys are lost, and at most %u may be", lost, lost_max);
    }
}

/* `text`: as in struct flash_faults. */
static void spoil_reads(const struct host *host, const char *text)
{
    struct flash_faults *faults = flash_disk_faults(host);
    snprintf(faults->bad_text, sizeof(faults->bad_text), "%s", text);
    faults->corrupts_reads = world_seed() % 2 == 1;
    faults->fails_reads = !faults->corrupts_reads;
}

static void cure_all(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        *flash_disk_faults(host_at(i)) = (struct flash_faults){0};
    }
}

static void end(struct client *client, unsigned lost_max)
{
    scenario_end_load(client);
    expect_keys(client, lost_max);
}

/* ---- bad disks ---- */

void flash_set_up(void)
{
    scenario = (struct scenario){
        .node_count = NODES, .copies = 2, .pause_max = 5 * MS, .flash = FLASH_FORCED};
}

/* Whichever way a request reads the bad record, that costs only its key. */
void flash_with_a_bad_record(struct client *client)
{
    static const char *const requests[] = {
        "GET @", "MGET @ other", "EVAL `return redis.call('get', ARGV[1])` 0 @",
        "EVAL `redis.call('incr', KEYS[1]) return redis.call('get', KEYS[2])` 2 other @"};
    write_keys(client);
    for (unsigned key = 0; key < COUNT_OF(requests); key++) {
        const char *at = strchr(requests[key], '@');
        spoil_reads(owner_of(key, COPY_PRIMARY), text_of(key));
        const struct reply *reply = client_call(
            client, "%.*svalue{%u}%s", (int)(at - requests[key]), requests[key], key, at + 1);
        if (outcome_of(client, reply) == OUTCOME_DONE &&
            (reply->count > 0 ? reply->items : reply)->size > 0 &&
            strcmp((reply->count > 0 ? reply->items : reply)->text, value_of(key)) != 0) {
            fail("flash", "%s gets wrong bytes", requests[key]);
        }
        (void)has_key(client, key);
    }
    end(client, COUNT_OF(requests));
}

/* Effects need values that a replica has lost. It is refilled, and then has to lead the slots. */
void flash_with_a_bad_replica(struct client *client)
{
    write_keys(client);
    const unsigned key = draw_index(KEYS);
    struct host *primary = owner_of(key, COPY_PRIMARY);
    spoil_reads(owner_of(key, COPY_FOLLOWER), text_of(key));
    const unsigned kind = draw_index(4);
    const struct reply *reply =
        kind == 0   ? client_call(client, "APPEND value{%u} !", key)
        : kind == 1 ? client_call(client, "RENAME value{%u} new{%u}", key, key)
        : kind == 2 ? client_call(client, "COPY value{%u} new{%u}", key, key)
                    : client_call(client,
                                  "EVAL `redis.call('incr', KEYS[1]) redis.call('append', KEYS[2], "
                                  "'!')` 2 other value{%u}",
                                  key);
    (void)outcome_of(client, reply); /* it is uncertain, but the primary has kept the write */
    cure_all();
    fiber_sleep(LEASE);
    healing_await(client);
    client_close(client);
    host_kill(primary, false);
    scenario_end_load(client);
    const bool appends = kind == 0 || kind == 3;
    reply = must(client, client_call(client, "GET %s{%u}", appends ? "value" : "new", key));
    if (reply->size != VALUE_SIZE + (size_t)appends ||
        memcmp(reply->text, value_of(key), VALUE_SIZE) != 0) {
        fail("flash", "a write is lost with a replica's value");
    }
    must(client, client_call(client, "SET value{%u} %s", key, value_of(key)));
    expect_keys(client, 0);
}

/* A write that fails costs no key. One that is lost costs a few, and then the node's flash fails.
 */
void flash_with_bad_writes(struct client *client)
{
    struct flash_faults *faults = flash_disk_faults(scenario_any_host());
    const bool loses = world_seed() % 2 == 1;
    faults->lost_writes = loses;
    faults->fails_writes = !loses;
    set_keys(client);
    fiber_sleep(LEASE);
    expect_keys(client, loses ? FAILED_READS_MAX : 0);
    fiber_sleep(LEASE);
    end(client, loses ? FAILED_READS_MAX : 0);
    set_keys(client); /* a replica that has lost a value differs from its primary */
}

/* No read succeeds. The healthy copies keep nearly all keys, and all that are kept by now. */
void flash_with_a_corrupt_disk(struct client *client)
{
    const bool keeps = chance(0.5);
    write_keys(client);
    if (keeps) {
        must(client,
             client_call(client, "TORC.TENANT SET kept PREFIX value EVICT never LIMIT 9000000"));
        healing_await(client);
    }
    spoil_reads(scenario_any_host(), "");
    expect_keys(client, keeps ? 0 : FAILED_READS_MAX);
    cure_all();
    end(client, keeps ? 0 : FAILED_READS_MAX);
}

/* The same under edits and transactions, whose keys are kept: no acknowledged write may be lost. */
void flash_with_edits_on_a_corrupt_disk(struct client *client)
{
    scenario.pause_max = 100 * MS;
    faults_slow_all_links(2 * MS);
    flash_workload.start(client);
    fiber_sleep(draw(2 * LEASE, 4 * LEASE));
    must(client, client_call(client, "TORC.TENANT SET kept PREFIX cell EVICT never LIMIT 9000000"));
    fiber_sleep(20 * MS); /* until all nodes know it */
    spoil_reads(scenario_any_host(), "");
    fiber_sleep(4 * LEASE);
    cure_all();
    fiber_sleep(LEASE);
    scenario_end_load(client);
    flash_workload.check(client);
}

/* ---- slow disks ---- */

static unsigned draw_key(bool is_hot)
{
    unsigned key;
    do {
        key = draw_index(KEYS);
    } while ((slot_of(key) % 2 == 0) != is_hot);
    return key;
}

static void read_cold_key(struct client *client)
{
    if (!has_key(client, draw_key(false))) {
        fail("flash", "a slow disk costs a key");
    }
}

/* Cold reads delay only their own connections and slots. */
void flash_with_a_stall(struct client *client)
{
    write_keys(client);
    scenario.is_calm = true;
    const uint64_t until = world_now() + STALL;
    for (unsigned i = 0; i < NODES; i++) {
        flash_disk_faults(host_at(i))->stalled_until = until;
    }
    for (unsigned i = 0; i < 8; i++) {
        scenario_add_client("cold", read_cold_key);
    }
    while (world_now() < until) {
        const unsigned key = draw_key(true);
        const uint64_t began = world_now();
        must(client, client_call(client, chance(0.5) ? "INCR hot{%u}" : "STRLEN value{%u}", key));
        if (world_now() > began + HOT_LIMIT) {
            fail("flash", "a hot key waits for the disk");
        }
    }
    long waiting = 0;
    for (unsigned i = 0; i < NODES; i++) {
        waiting += metric(client, host_at(i), "flash_reads:");
    }
    if (waiting == 0) {
        fail("flash", "no read has met the stall");
    }
    end(client, 0);
}

/* A disk is slow or hangs under edits, for longer than any request may wait. */
void flash_with_a_hanging_disk(struct client *client)
{
    write_keys(client);
    scenario.pause_max = 100 * MS;
    flash_workload.start(client);
    fiber_sleep(LEASE);
    struct flash_faults *faults = flash_disk_faults(scenario_any_host());
    const bool hangs = world_seed() % 2 == 1;
    faults->stalled_until = hangs ? NEVER : 0;
    faults->delay = hangs ? 0 : 400 * MS;
    fiber_sleep(draw(2 * SECOND, 12 * SECOND));
    *faults = (struct flash_faults){0};
    fiber_sleep(FADE_TIME);
    end(client, 0);
    flash_workload.check(client);
}

/* ---- a failover ---- */

void flash_set_up_tiny(void)
{
    flash_set_up();
    scenario.flash = FLASH_TINY;
}

/* A node dies amid transactions. The new primaries have the values for the commits on flash. */
void flash_through_a_failover(struct client *client)
{
    struct host *dying = scenario_any_host();
    faults_slow_all_links(4 * MS);
    flash_workload.start(client);
    fiber_sleep(draw(2 * LEASE, 4 * LEASE));
    client_close(client);
    host_kill(dying, chance(0.5));
    scenario.pause_max = 100 * MS;
    fiber_sleep(3 * LEASE);
    faults_slow_all_links(0);
    scenario_start_node(dying);
    fiber_sleep(LEASE);
    scenario_end_load(client);
    flash_workload.check(client);
}

void flash_set_up_three_copies(void)
{
    flash_set_up();
    scenario.node_count = 5;
    scenario.copies = 3;
}

static unsigned appends_done, appends_sent;

static void append_to_both(struct client *client)
{
    client_queue(client, "MULTI");
    client_queue(client, "APPEND value{0} !");
    client_queue(client, "APPEND value{1} !");
    client_queue(client, "EXEC");
    appends_sent++;
    appends_done += outcome_of(client, client_read_exec(client, 2)) == OUTCOME_DONE;
}

/* The primary dies amid a transaction, and a replica's disk turns corrupt. In a few seeds that
 * replica takes over, and has lost the value that the commit needs. The third copy commits it. */
void flash_lost_in_a_failover(struct client *client)
{
    const unsigned key = draw_index(2);
    must(client, client_call(client, "MSET value{0} %s value{1} %s", value_of(0), value_of(0)));
    faults_slow_all_links(4 * MS);
    scenario_add_client("appends", append_to_both);
    fiber_sleep(draw(LEASE, 2 * LEASE));
    must(client, client_call(client, "TORC.TENANT SET kept PREFIX value EVICT never LIMIT 900000"));
    struct host *dying = owner_of(key, COPY_PRIMARY);
    struct host *corrupt = owner_of(key, COPY_FOLLOWER);
    client_close(client);
    host_kill(dying, false);
    fiber_sleep(LEASE / 4); /* so that no effect is the first to meet the bad disk */
    spoil_reads(corrupt, "");
    fiber_sleep(6 * LEASE);
    faults_slow_all_links(0);
    *flash_disk_faults(corrupt) = (struct flash_faults){0};
    scenario_start_node(dying);
    fiber_sleep(LEASE);
    scenario_end_load(client);
    const struct reply *both = must(client, client_call(client, "MGET value{0} value{1}"))->items;
    if (both[0].size != both[1].size || both[0].size < VALUE_SIZE + appends_done ||
        both[0].size > VALUE_SIZE + appends_sent) {
        fail("flash", "%zu and %zu bytes after %u appends", both[0].size, both[1].size,
             appends_done);
    }
}

void flash_set_up_large(void)
{
    flash_set_up_tiny();
    scenario.has_large_values = true;
}

/* The first pieces of a value move to flash before the last ones arrive. */
void flash_during_a_refill(struct client *client)
{
    for (unsigned key = 0; key < LARGE_KEYS; key++) {
        must(client, client_call(client, "SET large:%u #%d", key, LARGE_SIZE));
    }
    client_close(client);
    host_kill(scenario_any_host(), false);
    scenario_end_load(client);
    for (unsigned key = 0; key < LARGE_KEYS; key++) {
        if (must(client, client_call(client, "GET large:%u", key))->size != LARGE_SIZE) {
            fail("flash", "large:%u is not whole", key);
        }
    }
}

/* ---- full files ---- */

void flash_set_up_limit(void)
{
    scenario = (struct scenario){.node_count = NODES,
                                 .copies = 2,
                                 .memory_is_limited = true,
                                 .eviction = evictions_draw_policy(),
                                 .flash = FLASH_USUAL};
}

/* Twice as much is written as memory and flash can hold. One node's file may take nothing, and as a
 * replica it cannot evict. */
void flash_at_a_full_replica(struct client *client)
{
    const unsigned fitting = (unsigned)(MEMORY_LIMIT / VALUE_SIZE) * NODES / 2; /* in memory */
    const bool are_all_well = world_seed() % 2 == 1;
    unsigned refused = 0;
    flash_disk_faults(scenario_any_host())->fails_writes = !are_all_well;
    for (unsigned first = 0; first < 4 * fitting; first += BATCH) {
        for (unsigned key = first; key < first + BATCH; key++) {
            client_queue(client, "SET value{%u} %s", key, value_of(key));
        }
        for (unsigned i = 0; i < BATCH; i++) {
            refused += outcome_of(client, client_read(client)) != OUTCOME_DONE;
        }
        fiber_sleep(draw(2 * MS, 6 * MS));
    }
    scenario_end_load(client);
    const int64_t count = must(client, client_call(client, "DBSIZE"))->number;
    trace("%ld keys are left, and %u fit in memory; %u were refused", (long)count, fitting,
          refused);
    if (count < (are_all_well ? fitting : fitting / 2) || refused > fitting / 20) {
        fail("flash", "%ld keys are left, and %u writes were refused", (long)count, refused);
    }
    for (unsigned key = 0; key < 4 * fitting; key += 23) {
        (void)has_key(client, key);
    }
    for (unsigned i = 0; i < NODES; i++) {
        if (metric(client, host_at(i), "flash_failed_reads:") > 0) {
            fail("flash", "a read of a healthy disk has failed");
        }
    }
}

/* ---- files with room ---- */

#define ROOMY_MEMORY (4 * MEMORY_LIMIT) /* with less, the write buffers alone make a node full */
#define COLD_SIZE 32000
#define COLD_KEYS (2 * ROOMY_MEMORY / COLD_SIZE) /* a half more than the memory holds */
#define OVERSIZED_BYTES (2 * MEMORY_LIMIT)       /* as much as the memory and the file of a node */
/* The credit of a node of 1 MiB is less than one value, so it gets one with each credit: ten a
 * second. */
#define OVERSIZED_REFILL_LIMIT (OVERSIZED_BYTES / COLD_SIZE * SECOND / 10)
#define HELD_CHANGE_LIMIT (30 * SECOND) /* the quota lets about 2 MB pass in a second */
#define HOT_KEYS 20
#define FLOOD_ROUNDS 50
#define WRITE_RATE (ROOMY_MEMORY / 8)

void flash_set_up_roomy(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2, .flash = FLASH_ROOMY};
    APPEND(scenario.options, "--memory %ld --eviction %s ", ROOMY_MEMORY, evictions_draw_policy());
}

static long sum_of(struct client *client, const char *name)
{
    long sum = 0;
    for (unsigned i = 0; i < NODES; i++) {
        sum += metric(client, host_at(i), name);
    }
    return sum;
}

static size_t count_cold_keys(struct client *client)
{
    return must(client, client_call(client, "KEYS cold:*"))->count;
}

/* Returns how many there are afterwards. */
static size_t write_cold_keys(struct client *client, const char *tag)
{
    for (unsigned key = 0; key < COLD_KEYS; key++) {
        must(client, client_call(client, "SET cold:%u%s #%d", key, tag, COLD_SIZE));
    }
    return count_cold_keys(client);
}

/* Values that cannot move take the memory. Cold keys stay on flash, and hot ones in memory. */
void flash_beside_a_flood(struct client *client)
{
    const bool expire = world_seed() % 2 == 1;
    (void)write_cold_keys(client, "");
    long reads = 0;
    long misses = 0;
    for (unsigned round = 0; round < FLOOD_ROUNDS; round++) {
        if (round == FLOOD_ROUNDS / 2) {
            reads = sum_of(client, "flash_reads:");
            misses = 0;
        }
        for (unsigned i = 0; i < COLD_KEYS / FLOOD_ROUNDS; i++) {
            must(client,
                 client_call(client,
                             expire ? "SET new:%u:%u #%d EX 50" : "HSET new:%u:%u field #%d", round,
                             i, COLD_SIZE));
        }
        for (unsigned key = 0; key < HOT_KEYS; key++) {
            misses += must(client, client_call(client, "GET cold:%u", key))->type == REPLY_NIL;
        }
        fiber_sleep(20 * MS);
    }
    misses += sum_of(client, "flash_reads:") - reads;
    const long evicted = sum_of(client, "flash_evicted_keys:");
    if (evicted > COLD_KEYS / 50 || misses > HOT_KEYS * (FLOOD_ROUNDS / 2) / 10) {
        fail("flash", "%ld keys on flash were evicted; %ld hot reads missed the memory", evicted,
             misses);
    }
    scenario_end_load(client);
}

/* A node returns whose file takes values more slowly than its peers could send them. */
static void refill_at_the_rate(struct client *client, struct host *host, const char *tag)
{
    const size_t before = write_cold_keys(client, tag);
    client_close(client);
    host_kill(host, false);
    APPEND(scenario.options, " --flash-write-rate %ld", WRITE_RATE);
    scenario_end_load(client);
    const size_t after = count_cold_keys(client);
    if (after < before) {
        fail("flash", "a refill has cost %zu of %zu keys", before - after, before);
    }
}

void flash_refilled_at_its_rate(struct client *client)
{
    refill_at_the_rate(client, scenario_any_host(), "");
}

void flash_refilled_with_a_huge_slot(struct client *client)
{
    refill_at_the_rate(client, owner_of(0, chance(0.5) ? COPY_PRIMARY : COPY_FOLLOWER), "{0}");
}

void flash_set_up_four_roomy_nodes(void)
{
    flash_set_up_roomy();
    scenario.node_count = 4;
}

/* The first host from `from` on that has no copy of the slot of {0}. */
static struct host *next_without_copy(unsigned from)
{
    while (host_at(from)->node->slots[slot_of(0)].copy.role != COPY_NONE) {
        from++;
    }
    return host_at(from);
}

static bool has_all_its_slots(const struct host *host)
{
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const struct copy *copy = &host->node->slots[i].copy;
        if (copy->role != COPY_NONE && !copy->complete) {
            return false;
        }
    }
    return true;
}

static bool gives_a_quota(const struct host *host)
{
    const struct budget budget = ledger_budget(host->node);
    return budget_credit(&budget) > 0;
}

static void set_write_rate(struct client *client, struct host *host, long rate)
{
    client_connect_to(client, host);
    must(client, client_call(client, "CONFIG SET flash-write-rate %ld", rate));
}

/* The nodes of a ring change that gives all of them the huge slot of {0}. */
struct held_change {
    struct host *replica;  /* has had the slot before */
    struct host *receiver; /* has got all its new slots */
    struct host *slow;     /* holds the change up, by its write rate */
};

static struct held_change hold_a_change(struct client *client)
{
    (void)write_cold_keys(client, "{0}");
    struct held_change change = {.replica = owner_of(0, COPY_FOLLOWER),
                                 .receiver = next_without_copy(0)};
    change.slow = next_without_copy(change.receiver->index + 1);
    const struct node *receiver = change.receiver->node;
    set_write_rate(client, change.slow, 1);
    must(client,
         client_call(client, "TORC.RING COPIES %016llx %u",
                     (unsigned long long)view_ring_tag(receiver->view), scenario.node_count));
    while (!receiver->slots[slot_of(0)].copy.complete || !has_all_its_slots(change.receiver)) {
        fiber_sleep(10 * MS);
    }
    fiber_sleep(2 * SECOND); /* longer than a quota holds */
    return change;
}

static void fail_over_and_release(struct client *client, const struct held_change *change)
{
    client_connect_to(client, change->replica);
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    set_write_rate(client, change->slow, 0);
}

static void await_end_of_change(struct client *client)
{
    if (!healing_succeeds(client, HELD_CHANGE_LIMIT)) {
        fail("flash", "the ring change does not end");
    }
    scenario_end_load(client);
}

/* The slot's new primary sends it again. That refill once had no quota. */
void flash_sent_a_huge_slot_again(struct client *client)
{
    compared_copies_force(0); /* no catch-up, as when the slot's history is too short */
    const struct held_change change = hold_a_change(client);
    const struct copy *copy = &change.receiver->node->slots[slot_of(0)].copy;
    /* With more copies the primary has less of its file, which may have cost it some keys. */
    const size_t before = count_cold_keys(client);
    memory_watch_nodes();
    set_write_rate(client, change.receiver, 4 * WRITE_RATE);
    fail_over_and_release(client, &change);
    for (const uint64_t until = world_now() + SETTLE_LIMIT; !copy->receiving; fiber_sleep(MS)) {
        if (world_now() > until) {
            fail("flash", "the slot is not sent again, so the scenario has missed its case");
        }
    }
    await_end_of_change(client);
    const size_t after = count_cold_keys(client);
    if (after < before) {
        fail("flash", "a refill has cost %zu of %zu keys", before - after, before);
    }
}

/* The receiver's quota is 0, because new values wait for its write rate. It lacks nothing, so the
 * slot's new primary must not wait for that quota. */
void flash_catches_up_without_a_quota(struct client *client)
{
    const struct held_change change = hold_a_change(client);
    set_write_rate(client, change.receiver, 1);
    for (unsigned key = 0; gives_a_quota(change.receiver); key++) {
        must(client, client_call(client, "SET new:%u{0} #%d", key, COLD_SIZE));
        fiber_sleep(10 * MS);
    }
    fail_over_and_release(client, &change);
    await_end_of_change(client);
}

/* The slot fits neither into the memory of its empty replica, nor into the file. That node once
 * refused it for ever, and waited for its own values to move. With even seeds it returns with less
 * memory, so that the primary must evict. */
void flash_refilled_with_a_slot_beyond_its_file(struct client *client)
{
    const bool shrinks = world_seed() % 2 == 0;
    for (unsigned key = 0; key < OVERSIZED_BYTES / COLD_SIZE; key++) {
        (void)outcome_of(client, client_call(client, "SET cold:%u{0} #%d", key, COLD_SIZE));
        fiber_sleep(10 * MS); /* so that values move, and are not evicted */
    }
    const size_t before = count_cold_keys(client);
    if (before * COLD_SIZE <= MEMORY_LIMIT) {
        fail("flash", "the slot is too small, so the scenario has missed its case");
    }
    client_close(client);
    host_kill(owner_of(0, COPY_FOLLOWER), false);
    if (shrinks) {
        APPEND(scenario.options, " --memory %ld", MEMORY_LIMIT / 4);
    }
    if (!healing_succeeds(client, OVERSIZED_REFILL_LIMIT)) {
        fail("flash", "the node does not get its slot");
    }
    scenario_end_load(client);
    const size_t after = count_cold_keys(client);
    if (after < before * (shrinks ? 50 : 95) / 100) {
        fail("flash", "a refill has cost %zu of %zu keys", before - after, before);
    }
}

/* ---- files that a stop keeps ---- */

#define CHANGED_KEYS 10
#define REUSING_ROUNDS 40 /* of set_keys: they write more than a file holds */
#define LONG_NAME_SIZE 1000
#define HASH_SIZE 32000

static void stop(struct client *client, struct host *host)
{
    client_close(client);
    host_ask_to_stop(host);
    for (const uint64_t until = world_now() + SETTLE_LIMIT; host_runs(host); fiber_sleep(MS)) {
        if (world_now() > until) {
            fail("flash", "%s does not stop", host->name);
        }
    }
    fiber_sleep(LEASE);
    client_connect_to(client, scenario_any_host());
}

static void expect_no_failed_read(struct client *client)
{
    if (sum_of(client, "flash_failed_reads:") > 0) {
        fail("flash", "a stub does not find its record");
    }
}

/* The node writes only the values that have changed while it was away. */
void flash_kept_over_a_restart(struct client *client)
{
    struct host *host = scenario_any_host();
    write_keys(client);
    for (unsigned key = 0; key < CHANGED_KEYS; key++) {
        must(client, client_call(client, "SET value{%u} %s", key, value_of(key + 1)));
        must(client, client_call(client, "SET gone:%u %s", key, value_of(key)));
    }
    fiber_sleep(LEASE);
    stop(client, host);
    for (unsigned key = 0; key < CHANGED_KEYS; key++) {
        must(client, client_call(client, "SET value{%u} %s", key, value_of(key)));
        must(client, client_call(client, "DEL gone:%u", key));
    }
    end(client, 0);
    const long moved = metric(client, host, "flash_moved_values:");
    const int64_t count = must(client, client_call(client, "DBSIZE"))->number;
    if (moved > CHANGED_KEYS || count != KEYS) {
        fail("flash", "%ld values were written again, and there are %ld keys", moved, (long)count);
    }
    expect_no_failed_read(client);
}

/* The keys are deleted while the node is away, and then some slots lose their only copy. */
void flash_kept_without_a_copy(struct client *client)
{
    struct host *host = scenario_any_host();
    write_keys(client);
    stop(client, host);
    must(client, client_call(client, "FLUSHALL"));
    client_close(client);
    host_kill(scenario_any_host(), false);
    scenario_start_node(host);
    fiber_sleep(draw(0, 6 * LEASE));
    scenario_end_load(client);
    if (must(client, client_call(client, "DBSIZE"))->number != 0) {
        fail("flash", "deleted keys have come back from a kept file");
    }
}

/* After the restart all pages are reused, for the same values. The old list would still match. */
void flash_kept_and_then_a_crash(struct client *client)
{
    struct host *host = scenario_any_host();
    write_keys(client);
    stop(client, host);
    scenario_start_node(host);
    healing_await(client);
    for (unsigned round = 0; round < REUSING_ROUNDS; round++) {
        set_keys(client);
    }
    client_close(client);
    host_kill(host, chance(0.5));
    end(client, 0);
    expect_no_failed_read(client);
}

/* Nodes restart in turn, while their pages are collected. Some lose power after the stop, which
 * tears the list, and some are stopped again during the refill. */
void flash_kept_under_edits(struct client *client)
{
    scenario.pause_max = 100 * MS;
    flash_workload.start(client);
    for (unsigned i = 0; i < NODES; i++) {
        fiber_sleep(draw(LEASE, 2 * LEASE));
        do {
            stop(client, host_at(i));
            if (chance(0.3)) {
                disk_lose_power(host_at(i));
            }
            scenario_start_node(host_at(i));
            fiber_sleep(draw(50 * MS, 200 * MS));
        } while (chance(0.3));
        fiber_sleep(2 * LEASE);
    }
    scenario_end_load(client);
    flash_workload.check(client);
}

/* Spare keys of one slot take the memory that hashes in other slots need. They must make way. */
void flash_kept_in_the_way(struct client *client)
{
    struct host *host = owner_of(0, COPY_FOLLOWER);
    struct host *primary = owner_of(0, COPY_PRIMARY);
    flash_force(host->node, true);
    for (unsigned key = 0; key < ROOMY_MEMORY / 10 * 7 / LONG_NAME_SIZE; key++) {
        must(client, client_call(client, "SET {0}%0*u value", LONG_NAME_SIZE, key));
    }
    fiber_sleep(LEASE);
    stop(client, host);
    must(client, client_call(client, "FLUSHALL"));
    for (unsigned key = 0; key < ROOMY_MEMORY / HASH_SIZE * 6 / 5; key++) {
        must(client, client_call(client, "HSET cold:%u field #%d", key, HASH_SIZE));
    }
    const size_t before = count_cold_keys(client);
    client_connect_to(client, primary);
    must(client, client_call(client, "CONFIG SET migration-rate 1")); /* so that slot comes late */
    scenario_start_node(host);
    fiber_sleep(2 * SECOND);
    must(client, client_call(client, "CONFIG SET migration-rate 0"));
    scenario_end_load(client);
    const size_t after = count_cold_keys(client);
    if (after < before) {
        fail("flash", "spare keys have cost %zu of %zu keys", before - after, before);
    }
}
