/* Exports while others write. A file that is whole must show one moment: amounts that transactions
 * move add up to 0, a big value fits its counter, and a connection's writes have no gap. */
#include "tests/sim/real/exports.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/resp/number.h"
#include "rdb/rdb_file.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_sync.h"
#include "rdb/rdb_type.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ACCOUNTS 24
#define LINKS 8 /* keys of a chain, which its writes go through in turn */
#define CHAINS_MAX 2048
#define BIG_SIZE 300000
#define EXPORTS_MAX 12 /* in a run */

/* The writes of one connection, each after the reply to the one before: 1, 2, 3 ... */
static struct chain {
    unsigned connection;
    int64_t answered;
} chains[CHAINS_MAX];
static size_t chain_count;
static bool has_big;
static unsigned export_count;

/* A transaction whose allocation fails keeps what it has written before. --memory refuses it as a
 * whole, and evicts no account, since accounts have no expiry. */
static bool transactions_are_whole(void)
{
    return !scenario.allocations_fail;
}

/* ---- writers ---- */

static void transfer(struct client *client)
{
    const unsigned from = draw_index(ACCOUNTS);
    const unsigned to = draw_index(ACCOUNTS);
    const bool grows = has_big && chance(0.05);
    client_queue(client, "MULTI");
    client_queue(client, grows ? "APPEND export:big x" : "DECRBY export:account:%u 7", from);
    client_queue(client, grows ? "INCR export:appended" : "INCRBY export:account:%u 7", to);
    client_queue(client, "EXEC");
    (void)outcome_of(client, client_read_exec(client, 2));
}

static void extend_chain(struct client *client)
{
    struct chain *chain = client->context;
    if (chain == NULL || chain->connection != client->connection) {
        if (chain_count == CHAINS_MAX) {
            return;
        }
        chain = client->context = &chains[chain_count++];
        chain->connection = client->connection;
    }
    const long long next = chain->answered + 1;
    const struct reply *reply =
        client_call(client, "SET export:chain:%td:%lld %lld", chain - chains, next % LINKS, next);
    if (outcome_of(client, reply) == OUTCOME_DONE) {
        chain->answered = next;
    } else {
        client->context = NULL;
    }
}

/* ---- what a file has ---- */

struct contents {
    int64_t sum, appended;
    size_t big_size;
    int64_t links[CHAINS_MAX][LINKS]; /* 0 = absent */
    bool has_account[ACCOUNTS];
};

static void note_key(struct contents *contents, const struct rdb_record *record)
{
    char name[64] = "";
    struct buf scratch = {0};
    struct reader reader;
    int64_t number = 0;
    APPEND(name, "%.*s", record->name.size < 40 ? (int)record->name.size : 0, record->name.data);
    if (strncmp(name, "export:", strlen("export:")) != 0) {
        return;
    }
    reader_init(&reader, record->value);
    const struct bytes value = rdb_read_string(&reader, &scratch);
    number = parse_int64(value, &number) ? number : 0;
    const size_t last = strtoul(strrchr(name, ':') + 1, NULL, 10);
    bool is_repeated = false;
    if (strcmp(name, "export:big") == 0) {
        is_repeated = contents->big_size > 0;
        contents->big_size = value.size;
    } else if (strcmp(name, "export:appended") == 0) {
        contents->appended = number;
    } else if (strstr(name, ":account:") != NULL) {
        is_repeated = contents->has_account[last];
        contents->has_account[last] = true;
        contents->sum += number;
    } else {
        int64_t *link = &contents->links[strtoul(name + strlen("export:chain:"), NULL, 10)][last];
        is_repeated = *link != 0;
        *link = number;
    }
    buf_deinit(&scratch);
    if (is_repeated) {
        fail("exports", "the file has %s twice", name);
    }
}

/* Other workloads make such records at any time, also just before the cut. */
static void check_version(const struct rdb_file *file, const struct rdb_record *record)
{
    const bool is_key = record->kind == RDB_RECORD_KEY;
    const unsigned needed = record->kind == RDB_RECORD_LIBRARY ? RDB_VERSION_OF_REDIS_7_0
                            : !is_key                          ? 0
                            : record->type == RDB_HASH_TIMED   ? RDB_VERSION_OF_REDIS_7_4
                            : record->type == RDB_STREAM_7_2   ? RDB_VERSION_OF_REDIS_7_2
                            : record->type == RDB_STREAM_7_0   ? RDB_VERSION_OF_REDIS_7_0
                                                               : 0;
    if (file->version < needed) {
        fail("exports", "a file of version %u has a record of version %u", file->version, needed);
    }
}

static void read_file(struct bytes input, struct contents *contents)
{
    struct rdb_file file = {0};
    struct rdb_record record = {0};
    do {
        const int result = rdb_file_next(&file, input, &record);
        if (result != TORC_OK) {
            fail("exports", "the file cannot be read: %s", torc_strerror(result));
        }
        check_version(&file, &record);
        if (record.kind == RDB_RECORD_KEY) {
            note_key(contents, &record);
        }
        input = (struct bytes){input.data + record.size, input.size - record.size};
    } while (record.kind != RDB_RECORD_END);
    rdb_file_deinit(&file);
    if (input.size != RDB_SYNC_DELIMITER_SIZE) {
        fail("exports", "%zu bytes follow the file", input.size);
    }
}

/* `answered`: when the export was asked for. */
static void check_chain(size_t index, const int64_t links[LINKS], int64_t answered)
{
    int64_t last = 0;
    for (size_t i = 0; i < LINKS; i++) {
        last = links[i] > last ? links[i] : last;
    }
    if (last < answered) {
        fail("exports", "chain %zu ends at %lld, before %lld", index, (long long)last,
             (long long)answered);
    }
    for (int64_t at = last; at > 0 && at > last - LINKS; at--) {
        if (links[at % LINKS] != at) {
            fail("exports", "chain %zu has write %lld without %lld", index, (long long)last,
                 (long long)at);
        }
    }
}

static void check_file(struct bytes file, const struct chain *before)
{
    static struct contents contents;
    memset(&contents, 0, sizeof(contents));
    read_file(file, &contents);
    for (size_t i = 0; i < chain_count; i++) {
        check_chain(i, contents.links[i], before[i].answered);
    }
    if (transactions_are_whole() && contents.sum != 0) {
        fail("exports", "the accounts add up to %lld", (long long)contents.sum);
    }
    if (has_big && (int64_t)contents.big_size != BIG_SIZE + contents.appended) {
        fail("exports", "the big value has %zu bytes after %lld were appended", contents.big_size,
             (long long)contents.appended);
    }
}

/* ---- the exporter ---- */

/* True if it has got a whole file. */
static bool export_once(struct client *client, bool may_vanish)
{
    static struct chain before[CHAINS_MAX];
    const size_t head = strlen(RDB_SYNC_BEGINNING) + RDB_SYNC_DELIMITER_SIZE + 2;
    const struct buf *in = &client->in;
    const struct reply *reply = client_call(client, "REPLCONF capa eof rdb-only 1");
    if (outcome_of(client, reply) != OUTCOME_DONE) {
        return false;
    }
    memcpy(before, chains, sizeof(before));
    client_queue(client, "SYNC");
    bool is_whole = false;
    bool is_refused = false;
    while (!is_whole && !is_refused && !(may_vanish && chance(0.2)) && client_receive(client)) {
        is_refused = *buf_head(in) == '-' && buf_tail(in)[-1] == '\n';
        is_whole = buf_size(in) > head + RDB_SYNC_DELIMITER_SIZE &&
                   memcmp(buf_tail(in) - RDB_SYNC_DELIMITER_SIZE,
                          buf_head(in) + strlen(RDB_SYNC_BEGINNING), RDB_SYNC_DELIMITER_SIZE) == 0;
    }
    const int shown = is_whole ? 0 : buf_size(in) < 200 ? (int)buf_size(in) : 200;
    trace("%s has %s file %.*s", client->name, is_whole ? "a" : "no", shown,
          shown > 0 ? buf_tail(in) - shown : "");
    if (is_whole) {
        check_file((struct bytes){buf_head(in) + head, buf_size(in) - head}, before);
    }
    client_close(client);
    return is_whole;
}

/* Changes when any node gets a view. An export that begins at that moment may fail. Calm runs only.
 */
static uint64_t sum_of_epochs(void)
{
    uint64_t sum = 0;
    for (unsigned i = 0; scenario.is_calm && i < scenario.node_count; i++) {
        sum += atomic_load(&host_at(i)->node->epoch);
    }
    return sum;
}

static void export(struct client *client)
{
    const bool may_vanish = chance(0.15);
    const uint64_t began = world_now();
    const uint64_t epochs = sum_of_epochs();
    if (export_count++ < EXPORTS_MAX && !export_once(client, may_vanish) && !may_vanish &&
        scenario.is_calm && !scenario.memory_is_limited && sum_of_epochs() == epochs &&
        !groups_may_have_moved(NULL, began, world_now())) {
        fail("exports", "an export fails, with no fault");
    }
}

static void check(struct client *client)
{
    /* What a lost exporter has left behind ends by itself. */
    for (unsigned tries = 0; !scenario.memory_is_limited && !export_once(client, false); tries++) {
        if (tries == 4) {
            fail("exports", "a cluster that is well cannot be exported");
        }
        client_connect(client);
    }
    client_connect(client);
}

static void start(struct client *client)
{
    has_big = transactions_are_whole() && !scenario.memory_is_limited && chance(0.3);
    if (has_big) {
        client_connect(client);
        (void)must(client, client_call(client, "SET export:big #%d", BIG_SIZE));
    }
    for (uint64_t count = draw(1, 3); count > 0; count--) {
        scenario_add_client("teller", transfer);
        scenario_add_client("chain", extend_chain);
    }
    scenario_add_client("exporter", export);
}

const struct workload exports_workload = {"exports", 0.15, start, check};

void export_under_load(struct client *client)
{
    scenario.pause_max = 2 * MS;
    start(client);
    fiber_sleep(150 * MS);
    scenario_end_load(client);
    check(client);
}

/* ---- the pace ---- */

#define PACED_KEYS 600
#define FULL_KEYS 3100
#define FULL_LIMIT (1100L << 10)
#define LONG_NAME 300 /* so that each changed key costs the snapshot much memory */

static uint64_t time_export(struct client *client)
{
    client_connect_to(client, host_at(0));
    fiber_sleep(50 * MS); /* so that earlier requests no longer count as load */
    const uint64_t began = world_now();
    if (!export_once(client, false)) {
        fail("exports", "an export fails, with no fault");
    }
    trace("the export took %llu ms", (unsigned long long)((world_now() - began) / MS));
    return world_now() - began;
}

/* The collecting node learns nothing of this client. */
static void ping_another_node(struct client *client)
{
    for (client_connect_to(client, host_at(1)); scenario.phase == PHASE_LOAD; fiber_sleep(MS)) {
        must(client, client_call(client, "PING"));
    }
}

void export_by_the_load(struct client *client)
{
    for (unsigned i = 0; i < PACED_KEYS; i++) {
        must(client, client_call(client, "SET paced:%u #250", i));
    }
    const uint64_t idle = time_export(client);
    scenario_add_listener("pinger", ping_another_node)->is_steady = true;
    const uint64_t busy = time_export(client);
    /* With one key in each step, a node needs about PACED_KEYS / 3 steps, and as many pauses. */
    if (busy < PACED_KEYS / 4 * MS || busy < 3 * idle) {
        fail("exports", "an export takes %llu ms beside a client, and %llu ms alone",
             (unsigned long long)(busy / MS), (unsigned long long)(idle / MS));
    }
    scenario_end_load(client);
}

void export_set_up_full_node(void)
{
    scenario = (struct scenario){.node_count = 1, .copies = 1, .threads = 2, .is_calm = true};
    APPEND(scenario.options, "--memory %ld ", FULL_LIMIT);
}

static void set_long_name(struct client *client, unsigned key)
{
    must(client, client_call(client, "SET %0*u 1", LONG_NAME, key));
}

static void overwrite_all_the_time(struct client *client)
{
    for (client_connect(client); scenario.phase == PHASE_LOAD; fiber_sleep(MS / 2)) {
        set_long_name(client, draw_index(FULL_KEYS));
    }
}

/* At the gentle pace, the names of the changed keys could outgrow the memory for snapshots. */
void export_at_a_full_node(struct client *client)
{
    for (unsigned key = 0; key < FULL_KEYS; key++) {
        set_long_name(client, key);
    }
    scenario_add_listener("writer", overwrite_all_the_time)->is_steady = true;
    const uint64_t tight = time_export(client);
    client_connect(client);
    must(client, client_call(client, "CONFIG SET memory 0"));
    const uint64_t roomy = time_export(client);
    if (tight > roomy * 4 / 5) {
        fail("exports", "an export takes %llu ms at a full node, and %llu ms without a limit",
             (unsigned long long)(tight / MS), (unsigned long long)(roomy / MS));
    }
    scenario_end_load(client);
}
