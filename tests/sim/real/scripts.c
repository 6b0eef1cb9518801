/* Scripts that are suspended many times, in every kind of place. They move amounts between accounts
 * whose sum is 0, with replies that they use, drop or get guessed. Some fail at a call whose reply
 * they drop, and must not go on from there. */
#include "tests/sim/real/scripts.h"

#include "tests/sim/real/faults.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define ACCOUNTS 5
#define MOVES_MAX 3

/* ARGV: for each move its way and two accounts. Replies with the sum if the last way is `total`. */
#define SCRIPT                                                                                     \
    "`local way = {} "                                                                             \
    "local function get(key) return tonumber(redis.call('get', key) or 0) end "                    \
    "local function add(key, amount) return redis.call('incrby', key, amount) end "                \
    "function way.dropped(a, b) add(a, -1) add(b, 1) end "                                         \
    "function way.read(a, b) redis.call('set', b, get(a) + get(b)) redis.call('del', a) end "      \
    "function way.nested(a, b) table.sort({1, 2}, function() string.gsub('x', 'x', function() "    \
    "  pcall(coroutine.wrap(function() way.read(a, b) end)) end) end) end "                        \
    "function way.clock(a, b) get(a) local n = math.floor(os.clock() * 1e6) %% 7 "                 \
    "  add(a, -n) add(b, n) end "                                                                  \
    "function way.many(a, b) local last for i = 1, 78 do last = get(i < 78 and a or b) end "       \
    "  redis.call('set', b, last + 1) add(a, -1) end "                                             \
    "function way.long(a, b) add(a, -1) for i = 1, 200000 do end add(b, 1) end "                   \
    "function way.fails(a, b) add(a, 'no number') add(b, 1) redis.call('set', 'unreached', 1) "    \
    "end "                                                                                         \
    "function way.total() local sum = 0 "                                                          \
    "  for i = 0, %d do sum = sum + get('account:' .. i) end return sum end "                      \
    "local sum for i = 1, #ARGV, 3 do sum = way[ARGV[i]](ARGV[i + 1], ARGV[i + 2]) end "           \
    "return sum or 0`"

/* A script whose allocation fails keeps what it has written before. --memory refuses only a first
 * write, and evicts no account, since accounts have no expiry. */
static bool sum_is_kept(void)
{
    return !scenario.allocations_fail;
}

static const char *choose_way(void)
{
    static const char *const usual[] = {"dropped", "read", "read", "nested", "clock"};
    return chance(0.03) ? "many" : chance(0.02) ? "long" : usual[draw_index(COUNT_OF(usual))];
}

static void run(struct client *client, size_t move_count, const char *last)
{
    char moves[256] = "";
    for (size_t i = 0; i <= move_count; i++) {
        const unsigned from = draw_index(ACCOUNTS);
        const unsigned to = (from + 1 + draw_index(ACCOUNTS - 1)) % ACCOUNTS;
        APPEND(moves, " %s account:%u account:%u", i < move_count ? choose_way() : last, from, to);
    }
    const struct reply *reply = client_call(client, "EVAL " SCRIPT " 1 account:%u%s", ACCOUNTS - 1,
                                            draw_index(ACCOUNTS), moves);
    const bool must_fail = strcmp(last, "fails") == 0;
    if (must_fail && reply != NULL && strstr(reply->text, "not an integer") != NULL) {
        return;
    }
    if (outcome_of(client, reply) == OUTCOME_DONE && must_fail) {
        fail("scripts", "a script goes on after an error");
    }
    if (outcome_of(client, reply) == OUTCOME_DONE && reply->number != 0 && sum_is_kept()) {
        fail("scripts", "the accounts add up to %lld", (long long)reply->number);
    }
}

static void step(struct client *client)
{
    run(client, draw(0, MOVES_MAX - 1), chance(0.15) ? "fails" : chance(0.2) ? "total" : "read");
}

static void check(struct client *client)
{
    run(client, 0, "total");
    if (must(client, client_call(client, "EXISTS unreached"))->number != 0) {
        fail("scripts", "a script has written after an error");
    }
}

static void start(struct client *client)
{
    (void)client;
    for (uint64_t count = draw(1, 3); count > 0; count--) {
        scenario_add_client("banker", step);
    }
}

const struct workload scripts_workload = {"scripts", 0.2, start, check};

void suspend_scripts(struct client *client)
{
    start(client);
    fiber_sleep(100 * MS);
    scenario_end_load(client);
    check(client);
}

/* The open scripts of a worker wait behind older transactions, for longer than the timeout. Its
 * queued scripts once got TRYAGAIN then, although all were moving up. */
void queue_scripts_for_long(struct client *client)
{
    enum { TRANSACTIONS = 40, SCRIPTS = 20 };
    struct client others[TRANSACTIONS + SCRIPTS];
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        others[i] = (struct client){.name = "contender", .is_steady = true};
        client_connect_to(&others[i], host_at(0));
    }
    faults_slow_all_links(40 * MS);
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        if (i < TRANSACTIONS) {
            client_queue(&others[i], "MSETNX own:%zu 1 {shared}%zu 1", i, i);
        } else {
            client_queue(&others[i],
                         "EVAL `redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])` "
                         "2 own:%zu {shared}%zu",
                         i, i);
        }
        client_send(&others[i]);
        fiber_sleep(2 * MS);
    }
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        if (must(&others[i], client_read(&others[i]))->number != 1) {
            fail("scripts", "request %zu was not executed exactly once", i);
        }
        client_close(&others[i]);
    }
    faults_slow_all_links(0);
    scenario_end_load(client);
}
