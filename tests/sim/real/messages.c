/* Subscribers to what the transactions of lists.h publish, and to their keyspace events. */
#include "tests/sim/real/disk.h"
#include "tests/sim/real/lists.h"

#include <stdlib.h>
#include <string.h>

#define SUBSCRIPTIONS 2
#define LISTEN_TIME (20 * MS)

enum kind { KIND_MESSAGE, KIND_EVENT, KIND_COUNT };
static const char *const kind_names[] = {"message", "event"};

/* One connection of a subscriber. */
static struct subscription {
    struct subscription *next;
    const char *name;
    unsigned confirmations;
    uint64_t confirmed_at;
    bool lasted; /* to the end of the run */
    unsigned count;
    unsigned places[KIND_COUNT]
                   [TRANSACTIONS_MAX]; /* in the order of arrival; 0 = it has not come */
} * subscriptions;

static void on_push(struct client *client, const struct reply *push)
{
    struct subscription *subscription = client->context;
    const char *text = push->items[push->count - 1].text;
    if (strstr(push->items[0].text, "subscribe") != NULL) {
        subscription->confirmed_at =
            ++subscription->confirmations == SUBSCRIPTIONS ? world_now() : NEVER;
        return;
    }
    const enum kind kind = strcmp(push->items[0].text, "message") == 0 ? KIND_MESSAGE : KIND_EVENT;
    if (kind == KIND_EVENT && strncmp(text, "mark:", 5) != 0) {
        return;
    }
    const size_t number = strtoul(kind == KIND_EVENT ? text + 5 : text, NULL, 10);
    if (subscription->places[kind][lists_transaction(number)->number] != 0) {
        fail("messages", "%s gets the %s of %zu twice", client->name, kind_names[kind], number);
    }
    subscription->places[kind][number] = ++subscription->count;
}

static bool ping(struct client *client)
{
    const struct reply *reply = client_call(client, "PING");
    if (outcome_of(client, reply) != OUTCOME_DONE) {
        client_close(client); /* the error may be that of SUBSCRIBE */
    }
    return client->fd != 0;
}

static void subscribe(struct client *client)
{
    client->on_push = on_push;
    client->needs_resp3 = true;
    while (scenario.phase != PHASE_CHECKING) {
        client_connect(client);
        struct subscription *subscription = world_allocate(sizeof(*subscription));
        subscription->next = subscriptions;
        subscription->name = client->name;
        subscription->confirmed_at = NEVER;
        subscriptions = client->context = subscription;
        client_queue(client, "SUBSCRIBE news");
        client_queue(client, "PSUBSCRIBE __keyevent@*__:set");
        ping(client);
        while (client->fd != 0 && scenario.phase != PHASE_CHECKING && !chance(0.003)) {
            client_listen(client, LISTEN_TIME);
        }
        subscription->lasted = scenario.phase == PHASE_CHECKING && ping(client);
        client_close(client);
    }
}

/* ---- checking ---- */

static void check_one(const struct subscription *subscription, enum kind kind,
                      const struct transaction *transaction)
{
    const bool has_come = subscription->places[kind][transaction->number] != 0;
    /* A script may publish, and then get MISCONF for its first write. */
    const bool may_be_partial = kind == KIND_MESSAGE && transaction->form >= FORM_SCRIPT &&
                                transaction->span.outcome == OUTCOME_UNKNOWN &&
                                scenario.persist == PERSIST_ALWAYS && disks_have_misbehaved();
    if (has_come && !may_be_partial && !lists_may_have_run(transaction)) {
        fail("messages", "%s gets the %s of %u, which had no effect", subscription->name,
             kind_names[kind], transaction->number);
    }
    const bool is_promised =
        kind == KIND_MESSAGE ? transaction->publishes : transaction->marks && scenario.is_calm;
    if (!has_come && is_promised && subscription->lasted &&
        transaction->span.outcome == OUTCOME_DONE &&
        transaction->span.began >= subscription->confirmed_at) {
        fail("messages", "%s never gets the %s of %u", subscription->name, kind_names[kind],
             transaction->number);
    }
}

/* What was answered before a message was sent, or was sent before it on the same connection, comes
 * before it, with no gap. */
static void check_order(const struct subscription *subscription, const struct transaction *later)
{
    const unsigned *places = subscription->places[KIND_MESSAGE];
    for (size_t number = later->number - 1; number > 0; number--) {
        const struct transaction *earlier = lists_transaction(number);
        const bool is_in_pipeline = earlier->connection == later->connection &&
                                    earlier->span.outcome == OUTCOME_DONE &&
                                    later->span.outcome == OUTCOME_DONE;
        if (!earlier->publishes ||
            !(is_in_pipeline || span_precedes(&earlier->span, &later->span))) {
            continue;
        }
        if (places[number] > places[later->number] ||
            (places[number] == 0 && earlier->span.began >= subscription->confirmed_at)) {
            fail("messages", "%s gets the message of %u, and has not got that of %zu yet",
                 subscription->name, later->number, number);
        }
    }
}

static void check(struct client *client)
{
    (void)client;
    for (const struct subscription *at = subscriptions; at != NULL; at = at->next) {
        for (size_t number = 1; number <= lists_transaction_count(); number++) {
            check_one(at, KIND_MESSAGE, lists_transaction(number));
            check_one(at, KIND_EVENT, lists_transaction(number));
            if (at->places[KIND_MESSAGE][number] != 0) {
                check_order(at, lists_transaction(number));
            }
        }
    }
}

static void start(struct client *client)
{
    (void)client;
    for (uint64_t count = draw(1, 3); count > 0; count--) {
        scenario_add_listener("subscriber", subscribe);
    }
}

const struct workload messages_workload = {"messages", 0.6, start, check};
