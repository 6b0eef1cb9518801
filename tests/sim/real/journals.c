#include "tests/sim/real/journals.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define PARTS_MAX 3
#define SETS_MAX 24
#define LARGE_SIZE 300000 /* such a value is copied in pieces */
#define LARGE_ELEMENTS 100

struct journals journals;

/* What a client remembers of its connection. */
struct writer {
    unsigned connection;
    struct witness *witness;
    struct journal_write *last; /* that was acknowledged */
};

/* ---- the history ---- */

static struct witness *witness_of(const struct process *process)
{
    for (size_t i = 0; i < journals.witness_count; i++) {
        if (journals.witnesses[i].process == process) {
            return &journals.witnesses[i];
        }
    }
    assert(journals.witness_count < COUNT_OF(journals.witnesses));
    journals.witnesses[journals.witness_count].process = process;
    return &journals.witnesses[journals.witness_count++];
}

static unsigned number_of(const struct journal_write *write)
{
    return (unsigned)(write - journals.writes);
}

static struct journal_write *begin(struct client *client, enum write_kind kind, unsigned parts)
{
    const struct writer *writer = client->context;
    assert(journals.count < WRITES_MAX);
    struct journal_write *write = &journals.writes[journals.count++];
    *write = (struct journal_write){.kind = kind,
                                    .times = {.sent = world_now(), .known = NEVER, .synced = NEVER},
                                    .witness = writer->witness,
                                    .witnessed = writer->witness->count,
                                    .parts = parts};
    trace("%s begins write %u", client->name, number_of(write));
    return write;
}

static void learn_of(struct client *client, struct journal_write *write)
{
    struct witness *witness = ((struct writer *)client->context)->witness;
    assert(witness->count < COUNT_OF(witness->writes));
    witness->writes[witness->count++] = (uint16_t)number_of(write);
    write->times.known = write->times.known == NEVER ? world_now() : write->times.known;
}

static bool end(struct client *client, struct journal_write *write, const struct reply *reply)
{
    write->outcome = outcome_of(client, reply);
    if (write->kind > WRITE_SET && write->outcome == OUTCOME_DONE && reply->number == 0) {
        write->outcome = OUTCOME_REFUSED; /* the key was gone */
    }
    if (write->outcome == OUTCOME_DONE) {
        learn_of(client, write);
        ((struct writer *)client->context)->last = write;
    }
    return write->outcome == OUTCOME_DONE;
}

/* `length` is that of the journal when the write was its last. */
static void note_place(struct journal_write *write, unsigned journal, int64_t length)
{
    const int64_t place = (length - journals.paddings[journal]) / (journal % 2 ? NUMBER_SIZE : 1);
    if (place < 1 || (write->places[journal] != 0 && write->places[journal] != place)) {
        fail("journals", "write %u is at place %lld of journal %u, and was at %lld",
             number_of(write), (long long)place, journal, (long long)write->places[journal]);
    }
    write->places[journal] = place;
}

/* ---- clients ---- */

static const char *verb_of(unsigned journal)
{
    return journal % 2 ? "APPEND" : "RPUSH";
}

static const struct reply *append_by_script(struct client *client, unsigned number,
                                            const unsigned *chosen, size_t count)
{
    char keys[64] = "";
    char verbs[64] = "";
    for (size_t i = 0; i < count; i++) {
        APPEND(keys, " journal:%x", chosen[i]);
        APPEND(verbs, " %s", verb_of(chosen[i]));
    }
    return client_call(client,
                       "EVAL `local r = {} for i, key in ipairs(KEYS) do "
                       "r[i] = redis.call(ARGV[i + 1], key, ARGV[1]) end return r` %zu%s %04u,%s",
                       count, keys, number, verbs);
}

static const struct reply *append_by_commands(struct client *client, unsigned number,
                                              const unsigned *chosen, size_t count)
{
    if (count > 1) {
        client_queue(client, "MULTI");
    }
    for (size_t i = 0; i < count; i++) {
        client_queue(client, "%s journal:%x %04u,", verb_of(chosen[i]), chosen[i], number);
    }
    if (count == 1) {
        return client_read(client);
    }
    client_queue(client, "EXEC");
    return client_read_exec(client, count);
}

static void append(struct client *client)
{
    unsigned chosen[PARTS_MAX];
    unsigned parts = 0;
    const size_t count = chance(0.6) ? 1 : draw(2, PARTS_MAX);
    for (size_t i = 0; i < count; parts |= 1u << chosen[i++]) {
        do {
            chosen[i] = draw_index(JOURNALS);
        } while (parts & 1u << chosen[i]);
    }
    struct journal_write *write = begin(client, WRITE_APPEND, parts);
    const struct reply *reply = (scenario.has_scripts && chance(0.2)
                                     ? append_by_script
                                     : append_by_commands)(client, number_of(write), chosen, count);
    for (size_t i = end(client, write, reply) ? 0 : count; i < count; i++) {
        note_place(write, chosen[i], (reply->count > 0 ? &reply->items[i] : reply)->number);
    }
}

static void read_last(struct client *client)
{
    const unsigned journal = draw_index(JOURNALS);
    const uint64_t sent = world_now();
    const struct reply *reply =
        journal % 2 ? client_call(client, "GETRANGE journal:%x -%d -1", journal, NUMBER_SIZE)
                    : client_call(client, "LINDEX journal:%x -1", journal);
    if (outcome_of(client, reply) != OUTCOME_DONE || strchr(reply->text, ',') == NULL) {
        return;
    }
    struct journal_write *write = &journals.writes[reply->number];
    if (write->lost & 1u << journal) {
        fail("journals", "write %u is back in journal %u", number_of(write), journal);
    }
    learn_of(client, write);
    write->times.shown = sent > write->times.shown ? sent : write->times.shown;
}

/* A key that has expired by the time of a recovery must stay, if a later write has kept it. */
static void set_and_change(struct client *client)
{
    static unsigned count;
    if (++count > SETS_MAX) {
        return;
    }
    struct journal_write *set = begin(client, WRITE_SET, 1);
    char expiry[32] = "";
    if (chance(0.7)) {
        set->expires_ms = (int64_t)(WALL_CLOCK_START_MS + world_now() / MS +
                                    (chance(0.7) ? draw(20, 500) : 1000000));
        APPEND(expiry, " PXAT %lld", (long long)set->expires_ms);
    }
    if (!end(client, set, client_call(client, "SET note:%u 1%s", number_of(set), expiry)) ||
        chance(0.3)) {
        return;
    }
    fiber_wait(draw(0, scenario.pause_max));
    const bool deletes = set->expires_ms == 0 || chance(0.3);
    set->change = begin(client, deletes ? WRITE_DELETE : WRITE_PERSIST, 1);
    end(client, set->change,
        client_call(client, "%s note:%u", deletes ? "DEL" : "PERSIST", number_of(set)));
}

static void wait_for_disk(struct client *client)
{
    struct journal_write *last = ((struct writer *)client->context)->last;
    if (last == NULL || promises_mode() < PERSIST_EVERYSEC) {
        return;
    }
    const struct reply *reply = client_call(client, "WAITAOF 1 0 %u", (unsigned)draw(1, 600));
    if (reply != NULL && reply->count == 2 && reply->items[0].number == 1) {
        last->times.synced = last->times.synced == NEVER ? world_now() : last->times.synced;
        journals.relies_on_one_disk = reply->items[1].number == 0;
    } else if (promises_mode() >= PERSIST_EVERYSEC) {
        (void)outcome_of(client, reply);
    }
}

static void step(struct client *client)
{
    struct writer *writer = client->context;
    if (writer->connection != client->connection) {
        *writer = (struct writer){client->connection, witness_of(client->host->process), NULL};
    }
    const unsigned choice = draw_index(100);
    (choice < 70   ? append
     : choice < 88 ? read_last
     : choice < 97 ? set_and_change
                   : wait_for_disk)(client);
}

static void pad(struct client *client, unsigned journal)
{
    char elements[8 * LARGE_ELEMENTS] = "";
    for (unsigned i = 0; i < (journal % 2 ? 1 : LARGE_ELEMENTS); i++) {
        APPEND(elements, " #%d", journal % 2 ? LARGE_SIZE : LARGE_SIZE / LARGE_ELEMENTS);
    }
    journals.paddings[journal] =
        must(client, client_call(client, "%s journal:%x%s", verb_of(journal), journal, elements))
            ->number;
}

void journals_start(struct client *client)
{
    if (scenario.has_large_values) {
        client_connect(client);
        pad(client, draw_index(JOURNALS));
        must(client, client_call(client, "SAVE"));
    }
    for (uint64_t count = draw(2, 4); count > 0; count--) {
        scenario_add_client("writer", step)->context = world_allocate(sizeof(struct writer));
    }
}
