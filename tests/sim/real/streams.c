/* Two streams in different slots. A group works them off, and a follower reads all in order. */
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define STREAMS 2
#define ENTRIES_MAX 2000
#define ID_SIZE 48
#define IDLE_STREAMS "calm:0 calm:1 calm:2 calm:3 calm:4 calm:5 calm:6"
#define IDLE_STREAM_COUNT 7

static struct entry {
    struct span add;
    size_t partner; /* added to the other stream in the same transaction; 0 = none */
    bool is_delivered, is_acknowledged, is_there;
} entries[ENTRIES_MAX];
static size_t entry_count = 1;
static bool reads_were_unanswered;

static struct {
    char id[ID_SIZE];
    size_t entries[ENTRIES_MAX], count;
} followed[STREAMS];

static size_t number_of(const struct reply *entry)
{
    if (entry->count != 2 || entry->items[1].count != 2) {
        fail("streams", "an entry has no field");
    }
    return (size_t)entry->items[1].items[1].number;
}

static unsigned stream_of(const struct reply *key)
{
    return (unsigned)(key->text[strlen("stream:")] - '0');
}

static size_t queue_add(struct client *client, unsigned stream)
{
    assert(entry_count < ENTRIES_MAX);
    entries[entry_count].add = span_begin();
    client_queue(client, "XADD stream:%u * number %zu", stream, entry_count);
    return entry_count++;
}

/* Sends one message up to three times, whatever became of the earlier attempts. */
static void add_idempotently(struct client *client)
{
    assert(entry_count < ENTRIES_MAX);
    const size_t number = entry_count++;
    const unsigned stream = draw_index(STREAMS);
    struct span *add = &entries[number].add;
    char id[ID_SIZE] = "";
    *add = span_begin();
    enum outcome best = OUTCOME_REFUSED;
    for (uint64_t attempts = draw(2, 3); attempts > 0; attempts--) {
        (void)client_connect(client);
        const struct reply *reply = client_call(
            client, "XADD stream:%u IDMP adder %zu * number %zu", stream, number, number);
        const bool is_done = span_end(add, client, reply);
        if (is_done && id[0] != 0 && strcmp(id, reply->text) != 0) {
            fail("streams", "entry %zu has the ids %s and %s", number, id, reply->text);
        }
        if (is_done) {
            snprintf(id, sizeof(id), "%s", reply->text);
        }
        best = best == OUTCOME_DONE || add->outcome == OUTCOME_REFUSED ? best : add->outcome;
        add->outcome = best == OUTCOME_DONE ? best : OUTCOME_UNKNOWN;
    }
    add->outcome = best;
}

static void add(struct client *client)
{
    if (chance(0.3)) {
        add_idempotently(client);
        return;
    }
    if (chance(0.6)) {
        const size_t number = queue_add(client, draw_index(STREAMS));
        span_end(&entries[number].add, client, client_read(client));
        return;
    }
    client_queue(client, "MULTI");
    const size_t first = queue_add(client, 0);
    const size_t second = queue_add(client, 1);
    client_queue(client, "EXEC");
    entries[first].partner = second;
    entries[second].partner = first;
    span_end(&entries[first].add, client, client_read_exec(client, 2));
    entries[second].add = entries[first].add;
}

static void work_off(struct client *client, unsigned stream, const struct reply *entry)
{
    struct entry *known = &entries[number_of(entry)];
    if (known->is_delivered) {
        fail("streams", "entry %zu is delivered to the group twice", number_of(entry));
    }
    known->is_delivered = true;
    const struct reply *reply =
        client_call(client, "XACK stream:%u group %s", stream, entry->items[0].text);
    known->is_acknowledged = outcome_of(client, reply) == OUTCOME_DONE;
    if (known->is_acknowledged && reply->number != 1) {
        fail("streams", "entry %zu was delivered, and is not pending", number_of(entry));
    }
}

static void consume(struct client *client)
{
    static const char *const sources[] = {"stream:0 >", "stream:1 >", "stream:0 stream:1 > >",
                                          "stream:0 stream:1 " IDLE_STREAMS " > > > > > > > > >"};
    const struct reply *reply =
        client_call(client, "XREADGROUP GROUP group %u COUNT 2 BLOCK %u STREAMS %s",
                    client->connection, (unsigned)draw(1, 80), sources[draw_index(4)]);
    const enum outcome outcome = outcome_of(client, reply);
    reads_were_unanswered |= outcome == OUTCOME_UNKNOWN || outcome == OUTCOME_PARTIAL;
    for (size_t i = 0; outcome == OUTCOME_DONE && i < reply->count; i += 2) {
        for (size_t j = 0; j < reply->items[i + 1].count; j++) {
            work_off(client, stream_of(&reply->items[i]), &reply->items[i + 1].items[j]);
        }
    }
}

static void follow(struct client *client)
{
    const bool many = chance(0.5); /* then each node has several */
    const struct reply *reply =
        client_call(client, "XREAD BLOCK %u STREAMS stream:0 stream:1%s %s %s%s",
                    (unsigned)draw(1, 200), many ? " none:0 none:1 none:2 none:3 none:4" : "",
                    followed[0].id, followed[1].id, many ? " $ 0 $ + $" : "");
    if (outcome_of(client, reply) != OUTCOME_DONE) {
        return;
    }
    bool is_in_reply[ENTRIES_MAX] = {0};
    for (size_t i = 0; i < reply->count; i += 2) {
        const unsigned stream = stream_of(&reply->items[i]);
        for (size_t j = 0; j < reply->items[i + 1].count; j++) {
            const struct reply *entry = &reply->items[i + 1].items[j];
            followed[stream].entries[followed[stream].count++] = number_of(entry);
            snprintf(followed[stream].id, ID_SIZE, "%s", entry->items[0].text);
            is_in_reply[number_of(entry)] = true;
        }
    }
    for (size_t i = 1; i < entry_count && !scenario.allocations_fail; i++) {
        if (is_in_reply[i] && entries[i].partner != 0 && !is_in_reply[entries[i].partner]) {
            fail("streams", "XREAD sees entry %zu, but not the other of its transaction", i);
        }
    }
}

/* ---- checking ---- */

static void read_back(struct client *client, unsigned stream)
{
    const struct reply *all = must(client, client_call(client, "XRANGE stream:%u - +", stream));
    for (size_t i = 0; i < all->count || i < followed[stream].count; i++) {
        if (i >= all->count || entries[number_of(&all->items[i])].is_there ||
            (i < followed[stream].count &&
             followed[stream].entries[i] != number_of(&all->items[i]))) {
            fail("streams", "place %zu of stream %u is doubled, or not what was read", i, stream);
        }
        entries[number_of(&all->items[i])].is_there = true;
    }
    /* All that the group has not acknowledged: what is pending, and what it has not read. */
    const struct reply *pending =
        must(client, client_call(client, "XPENDING stream:%u group - + %d", stream, ENTRIES_MAX));
    const struct reply *groups =
        must(client, client_call(client, "XINFO GROUPS stream:%u", stream));
    const char *last_delivered = groups->items[0].items[7].text;
    bool is_read = strcmp(last_delivered, "0-0") != 0;
    for (size_t i = 0, next = 0; i < all->count; i++) {
        const char *id = all->items[i].items[0].text;
        const size_t number = number_of(&all->items[i]);
        const struct entry *entry = &entries[number];
        const bool is_pending =
            next < pending->count && strcmp(pending->items[next].items[0].text, id) == 0;
        next += is_pending;
        if (entry->is_delivered ? !is_read || (is_pending && entry->is_acknowledged)
                                : is_read && !(is_pending && reads_were_unanswered)) {
            fail("streams", "the group is wrong about entry %zu", number);
        }
        is_read = is_read && strcmp(id, last_delivered) != 0;
    }
}

static void check(struct client *client)
{
    for (unsigned stream = 0; stream < STREAMS; stream++) {
        read_back(client, stream);
    }
    for (size_t i = 1; i < entry_count; i++) {
        const struct entry *entry = &entries[i];
        if (entry->is_there ? entry->add.outcome == OUTCOME_REFUSED
                            : entry->add.outcome == OUTCOME_DONE || entry->is_delivered) {
            fail("streams", "entry %zu is %s", i, entry->is_there ? "there, but refused" : "lost");
        }
    }
}

static void start(struct client *client)
{
    for (unsigned stream = 0; stream < STREAMS; stream++) {
        must(client, client_call(client, "XGROUP CREATE stream:%u group 0 MKSTREAM", stream));
        strcpy(followed[stream].id, "0");
    }
    for (unsigned stream = 0; stream < IDLE_STREAM_COUNT; stream++) {
        must(client, client_call(client, "XGROUP CREATE calm:%u group 0 MKSTREAM", stream));
    }
    scenario_add_client("adder", add);
    scenario_add_client("follower", follow)->needs_resp3 = true;
    for (uint64_t count = draw(1, 2); count > 0; count--) {
        scenario_add_client("consumer", consume)->needs_resp3 = true;
    }
}

const struct workload streams_workload = {"streams", 0.2, start, check};
