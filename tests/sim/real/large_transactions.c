#include "tests/sim/real/large_transactions.h"

#include "node/core/node.h"
#include "tests/sim/real/network.h"

#include <stdio.h>

#define NODES 3
#define CLIENTS 8
#define KEYS 400 /* with more, the requests would already wait for their buffers */
#define TAG_SIZE 16
#define TIMEOUT_MS 200
#define DELAY (40 * MS) /* so that the last client waits for longer than the timeout */
#define GAP (5 * MS)    /* between two clients; far less than a transaction takes */
/* A SORT takes much longer. Even on a preempted thread, two must not make their steps at once. */
#define SORT_GAP (50 * MS)

/* What the watcher has seen since the clients began. */
static struct seen {
    int64_t running_bytes; /* the most at the first node, without those of the waiters */
    uint64_t queued_time;
    bool has_counted[NODES];
} seen;

/* Of slots that the first node leads, which therefore coordinates. The small transaction has its
 * own, since a worker advances only a few transactions of one home slot. */
static char tag[TAG_SIZE], small_tag[TAG_SIZE];

void large_transactions_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES,
                                 .copies = 2,
                                 .threads = 2,
                                 .is_calm = true,
                                 .memory_is_limited = true,
                                 .eviction = "none"};
    fibers_init(10);
}

static struct ledger *ledger_at(unsigned node)
{
    return &host_at(node)->node->ledger;
}

static void watch(struct client *client)
{
    (void)client;
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(MS)) {
        const int64_t running = (int64_t)ledger_balance(ledger_at(0), ACCOUNT_STEPS) -
                                ledger_at(0)->queues.held[ACCOUNT_STEPS];
        if (ledger_has_queue(ledger_at(0), ACCOUNT_STEPS)) {
            seen.queued_time += MS;
        }
        seen.running_bytes = running > seen.running_bytes ? running : seen.running_bytes;
        for (unsigned i = 0; i < NODES; i++) {
            seen.has_counted[i] |= ledger_balance(ledger_at(i), ACCOUNT_STEPS) > 0;
        }
    }
}

/* Finds a tag whose slot the first node leads, and returns that slot. */
static unsigned find_tag(struct client *client, char found[TAG_SIZE], unsigned avoided_slot)
{
    for (unsigned i = 0;; i++) {
        snprintf(found, TAG_SIZE, "{%u}", i);
        const unsigned slot =
            (unsigned)must(client, client_call(client, "CLUSTER KEYSLOT %s", found))->number;
        if (slot != avoided_slot && slot_leads(&host_at(0)->node->slots[slot])) {
            return slot;
        }
    }
}

/* The first node ends up at 104 %, which leaves too little room for even one transaction. */
static void prepare(struct client *client)
{
    client_connect_to(client, host_at(0));
    const unsigned slot = find_tag(client, tag, SLOT_COUNT);
    (void)find_tag(client, small_tag, slot);
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "RPUSH list%s %u", tag, i));
    }
    must(client, client_call(client, "CONFIG SET proxy-timeout-ms %d", TIMEOUT_MS));
    for (unsigned i = 0; node_memory(host_at(0)->node) < MEMORY_LIMIT / 100 * 4; i++) {
        must(client, client_call(client, "SET filler:%u%s #2000", i, tag));
    }
    must(client, client_call(client, "DEBUG OVERHEAD %ld", MEMORY_LIMIT));
    for (unsigned i = 1; i < NODES; i++) {
        network_route(host_at(i), host_at(0))->delay = DELAY;
    }
    scenario_add_listener("step watcher", watch);
}

/* The keys of a union are known before its first lock, and those of SORT only afterwards. */
static void send_large(struct client *client, bool sorts)
{
    if (sorts) {
        client_queue(client, "SORT_RO list%s BY nosort GET k*", tag);
    } else {
        struct buf keys = {0};
        for (unsigned i = 0; i < KEYS; i++) {
            buf_append_format(&keys, " %x", i);
        }
        client_queue(client, "SUNION set%s%.*s", tag, (int)buf_size(&keys), buf_head(&keys));
        buf_deinit(&keys);
    }
    client_send(client);
}

static void pass_the_queue(struct client *client)
{
    must(client, client_call(client, "SUNION set%s 0 1", small_tag));
    if (!ledger_has_queue(ledger_at(0), ACCOUNT_STEPS)) {
        fail("turns", "no large transaction waits, or a small one has waited behind them");
    }
}

static void run_many(struct client *client, bool sorts)
{
    static struct client others[CLIENTS];
    seen = (struct seen){0};
    send_large(client, sorts);
    must(client, client_read(client));
    const int64_t alone = seen.running_bytes;
    for (unsigned i = 0; i < CLIENTS; i++) {
        others[i] = (struct client){.name = "large", .is_steady = true};
        client_connect_to(&others[i], host_at(0));
        send_large(&others[i], sorts);
        fiber_sleep(sorts ? SORT_GAP : GAP);
    }
    pass_the_queue(client);
    for (unsigned i = 0; i < CLIENTS; i++) {
        const struct reply *reply = client_read(&others[i]);
        if (reply == NULL || reply->type != REPLY_LIST || reply->count != (sorts ? KEYS : 0)) {
            fail("turns", "a large transaction gets `%s`", reply == NULL ? "" : reply->text);
        }
        client_close(&others[i]);
    }
    /* A SORT has made its steps when it finds that they do not fit. */
    if (seen.running_bytes > alone * (sorts ? 5 : 3) / 2) {
        fail("turns", "the steps take %ld bytes, and those of one transaction %ld",
             (long)seen.running_bytes, (long)alone);
    }
    if (seen.queued_time <= TIMEOUT_MS * MS) {
        fail("turns", "no transaction has waited for longer than the timeout");
    }
    for (unsigned i = 0; i < NODES; i++) {
        if (!seen.has_counted[i]) {
            fail("turns", "%s has counted no step", host_at(i)->name);
        }
    }
}

void large_transactions_take_turns(struct client *client)
{
    prepare(client);
    run_many(client, false);
    run_many(client, true);
    for (unsigned i = 1; i < NODES; i++) {
        network_route(host_at(i), host_at(0))->delay = 0;
    }
    must(client, client_call(client, "DEBUG OVERHEAD 0"));
    scenario_end_load(client);
}
