/* JSON documents in different slots, which change under load. Each has a log of numbers and a
 * stamp. In some runs one document is large enough to be sent in pieces. */
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <string.h>

#define DOCUMENTS 2
#define APPENDS_MAX 2000
#define PADDING_DOUBLINGS 12

static struct append {
    struct span span;
    unsigned documents; /* a bit for each document that is to get the number */
} appends[APPENDS_MAX];
static size_t append_count;
static unsigned stamp_count;

static void append(struct client *client)
{
    assert(append_count < APPENDS_MAX);
    const size_t number = append_count++;
    struct append *item = &appends[number];
    const struct reply *reply = NULL;
    item->span = span_begin();
    if (chance(0.6)) {
        const unsigned document = draw_index(DOCUMENTS);
        item->documents = 1u << document;
        reply = client_call(client, "JSON.ARRINSERT document:%u $.log 0 %zu", document, number);
    } else {
        item->documents = (1u << DOCUMENTS) - 1;
        client_queue(client, "MULTI");
        for (unsigned document = 0; document < DOCUMENTS; document++) {
            client_queue(client, "JSON.ARRAPPEND document:%u .log %zu", document, number);
        }
        client_queue(client, "EXEC");
        reply = client_read_exec(client, DOCUMENTS);
    }
    span_end(&item->span, client, reply);
}

/* Gives all documents the same stamp. Now and then the last triple fails, and no stamp may change.
 */
static void stamp(struct client *client)
{
    const unsigned number = ++stamp_count;
    if (chance(0.7)) {
        (void)outcome_of(client,
                         client_call(client, "JSON.MSET document:0 .stamp %u document:1 .stamp %u",
                                     number, number));
        return;
    }
    const struct reply *reply = client_call(
        client, "JSON.MSET document:0 .stamp -1 document:1 .stamp -1 document:1 .no.parent 1");
    if ((reply == NULL || strstr(reply->text, "does not exist") == NULL) &&
        outcome_of(client, reply) == OUTCOME_DONE) {
        fail("documents", "JSON.MSET has set a member that has no parent");
    }
}

static const struct reply *ask_stamps(struct client *client)
{
    return client_call(client, "JSON.MGET document:0 document:1 .stamp");
}

static void expect_same_stamps(const struct reply *stamps)
{
    if (stamps->items[0].number != stamps->items[1].number || stamps->items[0].number < 0) {
        fail("documents", "the stamps are %s and %s", stamps->items[0].text, stamps->items[1].text);
    }
}

static void look(struct client *client)
{
    const struct reply *reply = ask_stamps(client);
    if (outcome_of(client, reply) == OUTCOME_DONE) {
        expect_same_stamps(reply);
    }
}

/* `found` has a bit for each document that has the number. */
static bool is_possible(const struct append *item, unsigned found)
{
    if (item->span.outcome == OUTCOME_DONE || item->span.outcome == OUTCOME_REFUSED) {
        return found == (item->span.outcome == OUTCOME_DONE ? item->documents : 0);
    }
    /* As in Redis, a transaction keeps what it has written before an error. */
    return scenario.allocations_fail ? (found & ~item->documents) == 0
                                     : found == 0 || found == item->documents;
}

static void check(struct client *client)
{
    static unsigned found[APPENDS_MAX];
    for (unsigned document = 0; document < DOCUMENTS; document++) {
        const struct reply *log =
            must(client, client_call(client, "JSON.RESP document:%u .log", document));
        for (size_t i = 1; i < log->count; i++) {
            const size_t number = (size_t)log->items[i].number;
            if (number >= append_count || (found[number] >> document & 1) != 0) {
                fail("documents", "document %u has the number %zu too often", document, number);
            }
            found[number] |= 1u << document;
        }
    }
    for (size_t i = 0; i < append_count; i++) {
        if (!is_possible(&appends[i], found[i])) {
            fail("documents", "the number %zu is in the documents %#x", i, found[i]);
        }
    }
    expect_same_stamps(must(client, ask_stamps(client)));
}

static void start(struct client *client)
{
    for (unsigned document = 0; document < DOCUMENTS; document++) {
        must(client,
             client_call(client, "JSON.SET document:%u $ {\"log\":[],\"padding\":[[]],\"stamp\":0}",
                         document));
    }
    /* Each round doubles the arrays that lie between the two members that change. */
    const bool is_large = scenario.has_large_values && !scenario.memory_is_limited;
    for (unsigned i = 0; i < (is_large ? PADDING_DOUBLINGS : 3); i++) {
        must(client, client_call(client, "JSON.ARRAPPEND document:1 $.padding..* [\"%064d\"]", 0));
    }
    scenario_add_client("appender", append);
    scenario_add_client("stamper", stamp);
    scenario_add_client("comparer", look);
}

const struct workload documents_workload = {"documents", 0.15, start, check};
