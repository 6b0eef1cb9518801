#include "tests/sim/real/ledgers.h"

#include <assert.h>

#define LEDGER_WRITES_MAX 8192

static struct ledger_write writes[LEDGER_WRITES_MAX];
static unsigned write_count;

static struct {
    uint64_t until; /* 0 = nothing may be lost */
    enum ledger_loss kind;
} losses[LEDGERS];

const char *ledger_key(unsigned ledger)
{
    static const char *const keys[LEDGERS] = {"ledger:a", "ledger:b", "ledger:c", "ledger:d",
                                              "ledger:e", "ledger:f", "ledger:g", "ledger:h",
                                              "ledger:i", "ledger:j", "ledger:k", "ledger:l"};
    return keys[ledger];
}

struct ledger_write *ledgers_begin_write(size_t part_count)
{
    assert(write_count + 1 < LEDGER_WRITES_MAX);
    struct ledger_write *write = &writes[++write_count];
    *write = (struct ledger_write){
        .number = write_count, .span = span_begin(), .part_count = part_count};
    write->parts[0].ledger = draw_index(LEDGERS);
    write->parts[1].ledger = (write->parts[0].ledger + 1 + draw_index(LEDGERS - 1)) % LEDGERS;
    return write;
}

bool ledgers_end_write(struct ledger_write *write, const struct client *client,
                       const struct reply *reply)
{
    const bool is_done = span_end(&write->span, client, reply);
    for (size_t i = 0; is_done && i < write->part_count; i++) {
        write->parts[i].replied = write->part_count == 1 ? reply->number : reply->items[i].number;
    }
    return is_done;
}

void ledgers_write(struct client *client, size_t part_count)
{
    struct ledger_write *write = ledgers_begin_write(part_count);
    if (part_count > 1) {
        client_queue(client, "MULTI");
    }
    for (size_t i = 0; i < part_count; i++) {
        client_queue(client, "RPUSH %s %u", ledger_key(write->parts[i].ledger), write->number);
    }
    if (part_count > 1) {
        client_queue(client, "EXEC");
    }
    (void)ledgers_end_write(
        write, client, part_count > 1 ? client_read_exec(client, part_count) : client_read(client));
}

void ledgers_allow_loss(unsigned ledger, enum ledger_loss loss)
{
    losses[ledger].until = world_now();
    losses[ledger].kind = loss;
}

/* ---- checking ---- */

static struct ledger_part *part_in(struct ledger_write *write, unsigned ledger)
{
    for (size_t i = 0; i < write->part_count; i++) {
        if (write->parts[i].ledger == ledger) {
            return &write->parts[i];
        }
    }
    return NULL;
}

static void read_back(struct client *client, unsigned ledger)
{
    const char *key = ledger_key(ledger);
    const struct reply *all = must(client, client_call(client, "LRANGE %s 0 -1", key));
    const struct ledger_write *latest = NULL; /* of those so far, the last to be sent */
    for (size_t i = 0; i < all->count; i++) {
        const int64_t number = all->items[i].number;
        struct ledger_write *write = &writes[number > 0 && number <= write_count ? number : 0];
        struct ledger_part *part = part_in(write, ledger);
        if (part == NULL || write->span.outcome == OUTCOME_REFUSED) {
            fail("ledgers", "%s has %lld, which was refused or never sent", key, (long long)number);
        }
        if (part->found != 0) {
            fail("ledgers", "write %u was applied to %s twice", write->number, key);
        }
        if (latest != NULL && span_precedes(&write->span, &latest->span)) {
            fail("ledgers", "%s has write %u after write %u", key, write->number, latest->number);
        }
        part->found = i + 1;
        latest = latest == NULL || write->span.began > latest->span.began ? write : latest;
    }
}

/* A transaction is only as safe as the least safe of its slots. */
static bool may_be_lost(const struct ledger_write *write)
{
    bool may = false;
    for (size_t i = 0; i < write->part_count; i++) {
        may = may || write->span.began <= losses[write->parts[i].ledger].until;
    }
    return may;
}

static void check_write(const struct ledger_write *write)
{
    for (size_t i = 0; i < write->part_count; i++) {
        const struct ledger_part *part = &write->parts[i];
        const char *key = ledger_key(part->ledger);
        if (part->found == 0 && !may_be_lost(write) &&
            (part->replied != 0 || write->parts[write->part_count - 1 - i].found != 0)) {
            fail("ledgers", "write %u is lost in %s", write->number, key);
        }
        const bool may_have_moved =
            may_be_lost(write) && losses[part->ledger].kind == LEDGER_LOSES_SOME;
        if (part->found != 0 && part->replied != 0 && (int64_t)part->found != part->replied &&
            !may_have_moved) {
            fail("ledgers", "write %u was told that %s has the length %lld, and is at %zu",
                 write->number, key, (long long)part->replied, part->found);
        }
    }
}

/* A ledger that has lost an acknowledged write has begun empty, so it has no earlier write. */
static void check_nothing_older_is_left(unsigned ledger)
{
    uint64_t kept_since = NEVER;
    for (unsigned number = 1; number <= write_count; number++) {
        struct ledger_write *write = &writes[number];
        const struct ledger_part *part = part_in(write, ledger);
        if (part == NULL || part->replied == 0) {
            continue;
        }
        if (part->found != 0 && write->span.ended < kept_since) {
            kept_since = write->span.ended;
        } else if (part->found == 0 && write->part_count == 1 && write->span.began >= kept_since) {
            fail("ledgers", "%s has gone back to a state before write %u", ledger_key(ledger),
                 number);
        }
    }
}

void ledgers_check(struct client *client)
{
    for (unsigned number = 1; number <= write_count; number++) {
        writes[number].parts[0].found = writes[number].parts[1].found = 0;
    }
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        read_back(client, ledger);
    }
    for (unsigned number = 1; number <= write_count; number++) {
        check_write(&writes[number]);
    }
    for (unsigned ledger = 0; ledger < LEDGERS; ledger++) {
        if (losses[ledger].kind == LEDGER_LOSES_ALL) {
            check_nothing_older_is_left(ledger);
        }
    }
}
