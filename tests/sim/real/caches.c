/* Clients with CLIENT TRACKING, which keep what they read of the lists until it is invalidated. */
#include "tests/sim/real/lists.h"
#include "tests/sim/real/machines.h"

#include <string.h>

/* How long after a write's reply its invalidation may come. */
#define STALE_WHEN_CALM (100 * MS)
#define STALE_UNDER_FAULTS machines_stretch(5 * SECOND)
#define SPLIT_TIME_MAX (20 * MS) /* between the parts into which the network cuts one send */
#define READS_MAX 300

static struct entry {
    struct entry *next;
    const struct transaction *read;
    const char *name; /* of the client */
    unsigned list;
    size_t writer;       /* whose append it saw last */
    uint64_t dropped_at; /* NEVER: it was kept to the end */
} * entries;

struct cache {
    struct entry *kept[LISTS];
    bool opts_in;
    const struct span *last_read; /* that was answered; NULL = none yet */
};

static void drop(struct cache *cache, const char *key)
{
    /* An invalidation waits behind the reply that the client waits for. That time does not count.
     * It is sent with the reply, but may arrive a little later. */
    const struct span *read = cache->last_read;
    const bool has_waited =
        read != NULL && read->ended <= world_now() && world_now() - read->ended <= SPLIT_TIME_MAX;
    const uint64_t now = world_now() - (has_waited ? read->ended - read->began : 0);
    for (unsigned list = 0; list < LISTS; list++) {
        if (cache->kept[list] != NULL && (key == NULL || strcmp(key, list_key(list)) == 0)) {
            cache->kept[list]->dropped_at = now;
            cache->kept[list] = NULL;
        }
    }
}

static void on_push(struct client *client, const struct reply *push)
{
    const struct reply *keys = &push->items[1];
    if (keys->type == REPLY_NIL) {
        drop(client->context, NULL);
    }
    for (size_t i = 0; i < keys->count; i++) {
        drop(client->context, keys->items[i].text);
    }
}

static void read_missing(struct client *client, struct cache *cache)
{
    unsigned missing[3];
    size_t count = 0;
    for (unsigned i = 0, first = draw_index(LISTS); i < LISTS && count < COUNT_OF(missing); i++) {
        if (cache->kept[(first + i) % LISTS] == NULL) {
            missing[count++] = (first + i) % LISTS;
        }
    }
    if (count == 0) {
        return;
    }
    struct transaction *read = lists_choose_reads(missing, draw(1, count));
    if (cache->opts_in &&
        outcome_of(client, client_call(client, "CLIENT CACHING YES")) != OUTCOME_DONE) {
        return;
    }
    lists_send(client, read);
    const bool is_done = lists_receive(client, read);
    cache->last_read = &read->span;
    for (size_t i = 0; i < read->step_count && is_done; i++) {
        struct entry *entry = world_allocate(sizeof(*entry));
        const struct step *step = &read->steps[i];
        *entry = (struct entry){entries, read, client->name, step->list, (size_t)step->seen, NEVER};
        entries = cache->kept[step->list] = entry;
    }
}

static void track(struct client *client)
{
    static const char *const modes[] = {"", "OPTIN", "BCAST PREFIX list:"};
    struct cache cache = {0};
    client->context = &cache;
    client->on_push = on_push;
    client->needs_resp3 = true;
    for (unsigned reads = 0; scenario.phase != PHASE_CHECKING;) {
        client_connect(client);
        const unsigned mode = draw_index(COUNT_OF(modes));
        cache.opts_in = mode == 1;
        const struct reply *reply = client_call(client, "CLIENT TRACKING ON %s", modes[mode]);
        if (outcome_of(client, reply) != OUTCOME_DONE) {
            client_close(client);
            fiber_sleep(10 * MS);
        }
        while (client->fd != 0 && scenario.phase != PHASE_CHECKING) {
            if (scenario.phase == PHASE_LOAD && reads++ < READS_MAX) {
                read_missing(client, &cache);
            }
            client_listen(client, draw(0, scenario.pause_max / 4));
        }
        if (client->fd == 0 || client_call(client, "PING") == NULL) {
            drop(&cache, NULL);
        }
    }
}

static void check(struct client *client)
{
    (void)client;
    const uint64_t stale_max = scenario.is_calm ? STALE_WHEN_CALM : STALE_UNDER_FAULTS;
    for (const struct entry *entry = entries; entry != NULL; entry = entry->next) {
        const struct transaction *write = lists_next_writer(entry->list, entry->writer);
        if (write != NULL && (entry->dropped_at == NEVER ||
                              (write->span.outcome == OUTCOME_DONE &&
                               entry->dropped_at > write->span.ended + stale_max &&
                               entry->dropped_at > entry->read->span.ended + stale_max))) {
            fail("invalidations", "%s keeps %s, read at %.3f ms, after %u has changed it",
                 entry->name, list_key(entry->list), (double)entry->read->span.began / MS,
                 write->number);
        }
    }
}

static void start(struct client *client)
{
    (void)client;
    for (uint64_t count = draw(1, 2); count > 0; count--) {
        scenario_add_listener("cache", track);
    }
}

const struct workload caches_workload = {"caches", 0.3, start, check};
