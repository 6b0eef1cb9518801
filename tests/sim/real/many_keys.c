/* MGET, MSET and their kind, in pipelines. Each row of keys has one writer, which gives all of them
 * the next version with one command. Keys of a slot must have the same version, and no key may go
 * back, whichever parts of a command wait, take long, or are sent again. */
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define WRITERS 2
#define TAGS "abacdefb" /* of the keys of a row */
#define KEYS (sizeof(TAGS) - 1)
#define PIPELINE_MAX 4
#define ROWS_MAX 4096

struct row {
    int64_t sent;        /* the last version */
    int64_t settled;     /* no write up to this version has failed, so none of them comes late */
    int64_t known[KEYS]; /* the highest version that was acknowledged or read */
};

static struct row rows[ROWS_MAX];
static unsigned row_count = WRITERS;
static unsigned row_of[WRITERS] = {0, 1};

static const char *key_of(unsigned row, size_t key)
{
    static char text[32];
    snprintf(text, sizeof(text), "row:%u:%zu{%c}", row, key, TAGS[key]);
    return text;
}

/* ---- reading ---- */

struct read {
    size_t count;
    size_t keys[KEYS + 2]; /* one may be there twice */
};

static struct read queue_read(struct client *client, unsigned row)
{
    struct read read = {.count = draw(1, COUNT_OF(read.keys))};
    char request[400] = "MGET";
    for (size_t i = 0; i < read.count; i++) {
        read.keys[i] = draw_index(KEYS);
        APPEND(request, " %s", key_of(row, read.keys[i]));
    }
    client_queue(client, "%s", request);
    return read;
}

/* `least`: by key, what the read must see. It is raised for the next read of the pipeline. */
static void check_read(unsigned row, const struct read *read, const struct reply *reply,
                       int64_t least[KEYS])
{
    int64_t of_tag[UINT8_MAX] = {0}; /* 1 + the version */
    if (reply->count != read->count) {
        fail("many-keys", "MGET of %zu keys has %zu replies", read->count, reply->count);
    }
    for (size_t i = 0; i < read->count; i++) {
        const size_t key = read->keys[i];
        const bool is_there = reply->items[i].type != REPLY_NIL;
        const int64_t version = reply->items[i].number / (int64_t)KEYS;
        int64_t *in_slot = &of_tag[(uint8_t)TAGS[key]];
        if (!is_there && scenario.memory_is_limited) {
            continue;
        }
        if ((is_there && (size_t)reply->items[i].number % KEYS != key) || version < least[key] ||
            version > rows[row].sent) {
            fail("many-keys", "%s is `%s`, after version %lld", key_of(row, key),
                 reply->items[i].text, (long long)least[key]);
        }
        if (*in_slot != 0 && *in_slot != version + 1 && !scenario.allocations_fail) {
            fail("many-keys", "%s differs from another key of its slot", key_of(row, key));
        }
        *in_slot = version + 1;
        /* The write after the settled ones may fail, and then be made after its followers. */
        const int64_t lasting = version <= rows[row].settled ? version : rows[row].settled + 1;
        least[key] = lasting > least[key] ? lasting : least[key];
        rows[row].known[key] = lasting > rows[row].known[key] ? lasting : rows[row].known[key];
    }
}

static void read_row(struct client *client)
{
    const unsigned row = row_of[draw_index(WRITERS)];
    const size_t count = draw(1, PIPELINE_MAX);
    struct read reads[PIPELINE_MAX];
    int64_t least[KEYS];
    memcpy(least, rows[row].known, sizeof(least));
    for (size_t i = 0; i < count; i++) {
        reads[i] = queue_read(client, row);
    }
    for (size_t i = 0; i < count; i++) {
        const struct reply *reply = client_read(client);
        if (outcome_of(client, reply) == OUTCOME_DONE) {
            check_read(row, &reads[i], reply, least);
        }
    }
}

/* A transaction over slots, behind which parts have to wait. */
static void lock_row(struct client *client)
{
    const unsigned row = row_of[draw_index(WRITERS)];
    client_queue(client, "MULTI");
    client_queue(client, "PERSIST %s", key_of(row, draw_index(KEYS)));
    client_queue(client, "PERSIST %s", key_of(row, draw_index(KEYS)));
    client_queue(client, "EXEC");
    (void)outcome_of(client, client_read_exec(client, 2));
}

/* ---- writing ---- */

static void queue_write(struct client *client, unsigned row)
{
    char request[400] = "MSET";
    const size_t first = draw_index(KEYS);
    const int64_t version = ++rows[row].sent;
    for (size_t i = 0; i < KEYS; i++) {
        const size_t key = (first + i) % KEYS;
        APPEND(request, " %s %lld", key_of(row, key),
               (long long)(version * (int64_t)KEYS + (int64_t)key));
    }
    client_queue(client, "%s", request);
}

/* False: a write has failed, and may yet be made at any time. */
static bool write_and_read(struct client *client, unsigned row)
{
    const size_t count = draw(1, PIPELINE_MAX);
    const int64_t before = rows[row].sent;
    struct read reads[PIPELINE_MAX] = {0};
    bool all_done = true;
    for (size_t i = 0; i < count; i++) {
        queue_write(client, row);
        if (chance(0.4)) {
            reads[i] = queue_read(client, row);
        }
    }
    for (size_t i = 0; i < count; i++) {
        int64_t least[KEYS];
        all_done = outcome_of(client, client_read(client)) == OUTCOME_DONE && all_done;
        for (size_t key = 0; all_done && key < KEYS; key++) {
            least[key] = rows[row].settled = before + 1 + (int64_t)i;
            rows[row].known[key] =
                least[key] > rows[row].known[key] ? least[key] : rows[row].known[key];
        }
        const struct reply *reply = reads[i].count > 0 ? client_read(client) : NULL;
        if (outcome_of(client, reply) == OUTCOME_DONE && all_done) {
            check_read(row, &reads[i], reply, least);
            for (size_t at = 0; at < reply->count; at++) {
                if (reply->items[at].number / (int64_t)KEYS > before + 1 + (int64_t)i) {
                    fail("many-keys", "MGET has seen the MSET behind it in row %u", row);
                }
            }
        }
    }
    return all_done;
}

static void write_row(struct client *client, unsigned writer)
{
    if (row_count < ROWS_MAX && !write_and_read(client, row_of[writer])) {
        row_of[writer] = row_count++;
    }
}

static void write_first_row(struct client *client)
{
    write_row(client, 0);
}

static void write_second_row(struct client *client)
{
    write_row(client, 1);
}

/* ---- counting ---- */

/* A DEL that is executed twice counts too few keys. One value is so long that a helper reads it. */
static void count_keys(struct client *client)
{
    static const char *const commands[] = {"EXISTS", "TOUCH", "MGET", "DEL", "UNLINK"};
    static unsigned round;
    char pairs[400] = "", keys[400] = "";
    round++;
    for (size_t key = 0; key < KEYS; key++) {
        APPEND(keys, " counted:%u:%zu{%c}", round, key, TAGS[key]);
        APPEND(pairs, " counted:%u:%zu{%c} #%d", round, key, TAGS[key], key == 3 ? 7000 : 1);
    }
    client_queue(client, "MSET%s", pairs);
    for (size_t i = 0; i < COUNT_OF(commands); i++) {
        client_queue(client, "%s%s", commands[i], keys);
    }
    bool all_done = outcome_of(client, client_read(client)) == OUTCOME_DONE;
    for (size_t i = 0; i < COUNT_OF(commands); i++) {
        const struct reply *reply = client_read(client);
        all_done = outcome_of(client, reply) == OUTCOME_DONE && all_done;
        if (!all_done || scenario.memory_is_limited) {
            continue;
        }
        int64_t count = reply->number;
        for (size_t key = 0; key < reply->count; key++) {
            count += strlen(reply->items[key].text) == (key == 3 ? 7000 : 1);
        }
        if (count != (i == COUNT_OF(commands) - 1 ? 0 : (int64_t)KEYS)) {
            fail("many-keys", "%s finds %lld keys", commands[i], (long long)count);
        }
    }
}

static void start(struct client *client)
{
    (void)client;
    scenario_add_client("row writer", write_first_row);
    scenario_add_client("row writer", write_second_row);
    scenario_add_client("row reader", read_row);
    scenario_add_client("row reader", read_row);
    scenario_add_client("key counter", count_keys);
    if (chance(0.5)) {
        scenario_add_client("row locker", lock_row);
    }
}

const struct workload many_keys_workload = {"many-keys", 0.3, start, NULL};
