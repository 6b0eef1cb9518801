/* Reads all keys of journals.c in one transaction. Each write must be there, whole and in its
 * place, unless an outage was allowed to lose it. What was lost must stay lost. */
#include "tests/sim/real/journals.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TRIES_MAX 5

struct reading {
    uint64_t sent;
    size_t write_count;         /* then */
    unsigned found[WRITES_MAX]; /* the parts of each write */
    bool is_hidden[WRITES_MAX]; /* its key does not tell whether it is there */
};

static _Noreturn void refuse(size_t number, const char *complaint)
{
    const struct journal_write *write = &journals.writes[number];
    fail("journals", "write %zu %s; sent at %.3f ms, known at %.3f ms, parts %x", number, complaint,
         (double)write->times.sent / MS,
         write->times.known == NEVER ? -1 : (double)write->times.known / MS, write->parts);
}

/* ---- reading ---- */

static const struct reply *read_all(struct client *client, struct reading *reading)
{
    size_t count = JOURNALS;
    client_connect(client);
    reading->sent = world_now();
    reading->write_count = journals.count;
    client_queue(client, "MULTI");
    for (unsigned i = 0; i < JOURNALS; i++) {
        client_queue(client, "%s journal:%x %lld -1", i % 2 ? "GETRANGE" : "LRANGE", i,
                     (long long)journals.paddings[i]);
    }
    for (size_t i = 0; i < reading->write_count; i++) {
        if (journals.writes[i].kind == WRITE_SET) {
            client_queue(client, "PEXPIRETIME note:%zu", i);
            count++;
        }
    }
    client_queue(client, "EXEC");
    return client_read_exec(client, count);
}

static void note_journal(struct reading *reading, unsigned journal, const struct reply *reply)
{
    const size_t count = journal % 2 ? strlen(reply->text) / NUMBER_SIZE : reply->count;
    for (size_t i = 0; i < count; i++) {
        const char *text = journal % 2 ? reply->text + i * NUMBER_SIZE : reply->items[i].text;
        char *end = NULL;
        const size_t number = strtoul(text, &end, 10);
        if (end != text + NUMBER_SIZE - 1 || number >= journals.count ||
            journals.writes[number].kind != WRITE_APPEND ||
            !(journals.writes[number].parts & 1u << journal)) {
            fail("journals", "journal %u has '%.*s'", journal, NUMBER_SIZE, text);
        }
        int64_t *place = &journals.writes[number].places[journal];
        if (reading->found[number] & 1u << journal) {
            refuse(number, "is there twice");
        }
        if (*place != 0 && *place != (int64_t)i + 1) {
            refuse(number, "has changed its place");
        }
        *place = (int64_t)i + 1;
        reading->found[number] |= 1u << journal;
    }
}

/* `expiry` is the reply to PEXPIRETIME. */
static void note_key(struct reading *reading, size_t number, int64_t expiry)
{
    const struct journal_write *set = &journals.writes[number];
    struct journal_write *change = set->change;
    const bool exists = expiry != -2;
    const bool is_kept = expiry == -1 && change != NULL && change->kind == WRITE_PERSIST;
    const bool may_be_deleted = !exists && change != NULL && change->kind == WRITE_DELETE &&
                                change->outcome != OUTCOME_REFUSED;
    const bool may_have_expired =
        set->expires_ms != 0 &&
        set->expires_ms <= (int64_t)(WALL_CLOCK_START_MS + world_now() / MS);
    if (exists && !is_kept && expiry != (set->expires_ms == 0 ? -1 : set->expires_ms)) {
        refuse(number, "has another expiry time");
    }
    reading->found[number] = exists;
    reading->is_hidden[number] = may_be_deleted || (!exists && may_have_expired);
    if (change != NULL) {
        reading->found[change - journals.writes] = is_kept;
        reading->is_hidden[change - journals.writes] = may_be_deleted;
    }
    if (may_be_deleted && change->times.known < reading->sent) {
        change->times.checked = reading->sent; /* so the key must not come back */
    }
}

/* ---- judging ---- */

static bool is_missing(const struct reading *reading, size_t number)
{
    const struct journal_write *write = &journals.writes[number];
    return (write->parts & ~write->lost & ~reading->found[number]) != 0 &&
           !reading->is_hidden[number] &&
           (number < reading->write_count || write->kind == WRITE_APPEND);
}

static void check_write(const struct reading *reading, size_t number)
{
    const struct journal_write *write = &journals.writes[number];
    const unsigned found = reading->found[number];
    if (found != 0 && write->outcome == OUTCOME_REFUSED) {
        refuse(number, "was refused, and is there");
    }
    if (found & write->lost) {
        refuse(number, "was lost, and is back");
    }
    if (!is_missing(reading, number)) {
        return;
    }
    const enum loss allowed = promises_allow(&write->times);
    if (found != 0 && allowed != LOSS_IN_SOME_SLOTS) {
        refuse(number, "is there only in part");
    }
    if (write->times.known < reading->sent && allowed == LOSS_NONE) {
        refuse(number, "is lost");
    }
}

/* No write is there without those that its node had acknowledged or shown before. */
static void check_order(const struct reading *reading, const struct witness *witness)
{
    size_t witnessed = 0;
    size_t last = 0;
    for (size_t i = 0; i < journals.count; i++) {
        if (journals.writes[i].witness == witness && reading->found[i] != 0) {
            witnessed = journals.writes[last = i].witnessed;
        }
    }
    for (size_t i = 0; i < witnessed; i++) {
        const size_t number = witness->writes[i];
        if (is_missing(reading, number) &&
            promises_allow(&journals.writes[number].times) != LOSS_IN_SOME_SLOTS) {
            char complaint[64] = "";
            APPEND(complaint, "is lost, and the later write %zu is not", last);
            refuse(number, complaint);
        }
    }
}

static void remember(const struct reading *reading, size_t number)
{
    struct journal_write *write = &journals.writes[number];
    const bool is_found = reading->found[number] != 0;
    if (is_missing(reading, number) && (is_found || write->times.known < reading->sent ||
                                        write->times.sent < promises_last_blackout())) {
        write->lost = write->parts & ~reading->found[number];
    }
    if (is_found) {
        write->times.known = write->times.known == NEVER ? world_now() : write->times.known;
        write->times.checked = reading->sent;
    }
}

void journals_check(struct client *client)
{
    static struct reading reading;
    memset(&reading, 0, sizeof(reading));
    const struct reply *reply = read_all(client, &reading);
    for (unsigned tries = 1; tries < TRIES_MAX && outcome_of(client, reply) != OUTCOME_DONE;
         tries++) {
        fiber_sleep(LEASE); /* keys may be moving to a group */
        reply = read_all(client, &reading);
    }
    const struct reply *next = must(client, reply)->items;
    for (unsigned i = 0; i < JOURNALS; i++) {
        note_journal(&reading, i, next++);
    }
    for (size_t i = 0; i < reading.write_count; i++) {
        if (journals.writes[i].kind == WRITE_SET) {
            note_key(&reading, i, next++->number);
        }
    }
    for (size_t i = 0; i < journals.count; i++) {
        check_write(&reading, i);
    }
    for (size_t i = 0; i < journals.witness_count; i++) {
        check_order(&reading, &journals.witnesses[i]);
    }
    for (size_t i = 0; i < journals.count; i++) {
        remember(&reading, i);
    }
}
