/* Bloom filters in different slots, which grow under load. Their error rate is so low that every
 * answer must be right. In some runs one filter is large enough to be sent in pieces. */
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <string.h>

#define FILTERS 2
#define ITEMS_MAX 2000

static struct item {
    struct span add;
    unsigned filters; /* a bit for each filter that is to get the item; a transaction adds to all */
} items[ITEMS_MAX];
static size_t item_count;

static bool is_true(const struct reply *reply)
{
    return reply->number == 1 || strcmp(reply->text, "t") == 0; /* in RESP2 and in RESP3 */
}

/* Every new item must be reported as new, also if a node has retried the request. */
static void expect_new(const struct reply *reply, size_t number)
{
    if (!is_true(reply)) {
        fail("filters", "item %zu was there before it was added", number);
    }
}

static void add(struct client *client)
{
    assert(item_count < ITEMS_MAX);
    const size_t number = item_count++;
    struct item *item = &items[number];
    const struct reply *reply = NULL;
    item->add = span_begin();
    if (chance(0.6)) {
        const unsigned filter = draw_index(FILTERS);
        item->filters = 1u << filter;
        reply = client_call(client, "BF.ADD filter:%u %zu", filter, number);
    } else {
        item->filters = (1u << FILTERS) - 1;
        client_queue(client, "MULTI");
        for (unsigned filter = 0; filter < FILTERS; filter++) {
            client_queue(client, "BF.ADD filter:%u %zu", filter, number);
        }
        client_queue(client, "EXEC");
        reply = client_read_exec(client, FILTERS);
    }
    span_end(&item->add, client, reply);
    for (size_t i = 0; item->add.outcome == OUTCOME_DONE && i < (reply->count > 0 ? FILTERS : 1);
         i++) {
        expect_new(reply->count > 0 ? &reply->items[i] : reply, number);
    }
}

static void look(struct client *client)
{
    const size_t number = draw_index((unsigned)item_count + 1);
    const unsigned filter = draw_index(FILTERS);
    const bool was_added = number < item_count && items[number].add.outcome == OUTCOME_DONE &&
                           (items[number].filters >> filter & 1) != 0;
    const struct reply *reply = client_call(client, "BF.EXISTS filter:%u %zu", filter, number);
    if (outcome_of(client, reply) == OUTCOME_DONE && was_added && !is_true(reply)) {
        fail("filters", "filter %u denies item %zu", filter, number);
    }
}

/* `found` has a bit for each filter that has the item. */
static bool is_possible(const struct item *item, unsigned found)
{
    if (item->add.outcome == OUTCOME_DONE || item->add.outcome == OUTCOME_REFUSED) {
        return found == (item->add.outcome == OUTCOME_DONE ? item->filters : 0);
    }
    /* As in Redis, a transaction keeps what it has written before an error. */
    return scenario.allocations_fail ? (found & ~item->filters) == 0
                                     : found == 0 || found == item->filters;
}

static void check(struct client *client)
{
    int64_t counts[FILTERS] = {0};
    for (size_t i = 0; i < item_count; i++) {
        unsigned found = 0;
        for (unsigned filter = 0; filter < FILTERS; filter++) {
            const bool has =
                is_true(must(client, client_call(client, "BF.EXISTS filter:%u %zu", filter, i)));
            found |= (unsigned)has << filter;
            counts[filter] += has;
        }
        if (!is_possible(&items[i], found)) {
            fail("filters", "item %zu is in the filters %#x", i, found);
        }
    }
    for (unsigned filter = 0; filter < FILTERS; filter++) {
        if (must(client, client_call(client, "BF.CARD filter:%u", filter))->number !=
            counts[filter]) {
            fail("filters", "filter %u has counted an item twice, or not at all", filter);
        }
    }
}

static void start(struct client *client)
{
    must(client,
         client_call(client, "BF.RESERVE filter:0 1e-12 3 EXPANSION %u", 1 + draw_index(2)));
    must(client, client_call(client, "BF.RESERVE filter:1 1e-12 %d EXPANSION %d", 2,
                             scenario.has_large_values ? 20000 : 3));
    scenario_add_client("filler", add);
    scenario_add_client("doubter", look);
}

const struct workload filters_workload = {"filters", 0.15, start, check};
