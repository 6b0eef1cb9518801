/* Commands on all keys within transactions and scripts. They see their own transaction's writes,
 * all writes that were answered before, and none that are not committed. */
#include "tests/sim/real/scenario.h"

#include <string.h>

#define KEPT 3             /* keys that every transaction leaves as they were */
#define FLUSHED_DATABASE 9 /* no other workload uses it */

/* After a failed allocation any command may be missing, so that the keys prove nothing. */
static bool is_checked(struct client *client, const struct reply *reply)
{
    if (scenario.allocations_fail) {
        return false;
    }
    return outcome_of(client, reply) == OUTCOME_DONE;
}

static void expect(const struct client *client, const char *what, int64_t got, int64_t wanted)
{
    if (got != wanted) {
        fail("all keys", "%s: %s: %lld, not %lld", client->name, what, (long long)got,
             (long long)wanted);
    }
}

/* Its two drafts, and the absence of one kept key, never last beyond the transaction. */
static void look_in_multi(struct client *client)
{
    const unsigned kept = draw_index(KEPT);
    const unsigned draft = draw_index(100);
    client_queue(client, "MULTI");
    client_queue(client, "RENAME kept:%u draft:%u", kept, draft);
    client_queue(client, "SET draft:{kept:%u} 1", draw_index(KEPT));
    client_queue(client, "KEYS draft:*");
    client_queue(client, "KEYS kept:*");
    client_queue(client, "RENAME draft:%u kept:%u", draft, kept);
    client_queue(client, "DEL draft:{kept:0} draft:{kept:1} draft:{kept:2}");
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, 6);
    if (is_checked(client, reply)) {
        expect(client, "drafts in MULTI", (int64_t)reply->items[2].count, 2);
        expect(client, "kept keys in MULTI", (int64_t)reply->items[3].count, KEPT - 1);
    }
}

static void look_in_script(struct client *client)
{
    const struct reply *reply = client_call(
        client,
        "EVAL `redis.call('del', ARGV[1]) redis.call('set', ARGV[2], 1) "
        "local drafts, kept, cursor, seen = redis.call('keys', 'draft:*'), 0, '0', {} "
        "repeat local page = redis.call('scan', cursor, 'match', 'kept:*', 'count', 200) "
        "for _, key in ipairs(page[2]) do kept = kept + (seen[key] or 1) seen[key] = 0 end "
        "cursor = page[1] until cursor == '0' "
        "redis.call('del', unpack(drafts)) redis.call('set', ARGV[1], 1) "
        "return {#drafts, kept}` 0 kept:%u draft:%u",
        draw_index(KEPT), draw_index(100));
    if (is_checked(client, reply)) {
        expect(client, "drafts in a script", reply->items[0].number, 1);
        expect(client, "kept keys in a script", reply->items[1].number, KEPT - 1);
    }
}

/* The reply to a transaction comes before its slots have heard of the decision. */
static void look_after_reply(struct client *client)
{
    const unsigned name = draw_index(1000000000);
    const struct reply *reply = client_call(client, "MSETNX new:%u:a 1 new:%u:b 1", name, name);
    if (!is_checked(client, reply)) {
        return;
    }
    reply = client_call(client,
                        "EVAL `local keys = redis.call('keys', ARGV[1]) "
                        "for _, key in ipairs(keys) do redis.call('del', key) end "
                        "return #keys` 0 new:%u:*",
                        name);
    if (is_checked(client, reply)) {
        expect(client, "answered keys", reply->number, 2);
    }
}

/* Whatever became of earlier ones, a whole run of this leaves exactly one key. */
static void flush(struct client *client)
{
    const struct reply *reply = client_call(
        client,
        "EVAL `redis.call('select', %d) local before = redis.call('dbsize') "
        "redis.call('set', ARGV[1], 1) redis.call('flushdb') redis.call('set', ARGV[2], 1) "
        "return {before, redis.call('dbsize')}` 0 early:%u later:%u",
        FLUSHED_DATABASE, draw_index(100), draw_index(100));
    if (is_checked(client, reply)) {
        expect(client, "keys after FLUSHDB", reply->items[1].number >= 1, true);
        /* An earlier run without a reply may still be under way. */
        if (scenario.is_calm && scenario.vanishing == 0) {
            expect(client, "keys before FLUSHDB", reply->items[0].number <= 1, true);
            expect(client, "keys after FLUSHDB", reply->items[1].number, 1);
        }
    }
}

static void step(struct client *client)
{
    (chance(0.4) ? look_in_multi : chance(0.6) ? look_in_script : look_after_reply)(client);
}

static void start(struct client *client)
{
    must(client, client_call(client, "MSET kept:0 1 kept:1 1 kept:2 1"));
    scenario_add_client("lister", step);
    scenario_add_client("lister", step);
    if (chance(0.5)) {
        scenario_add_client("flusher", flush);
    }
}

static void check(struct client *client)
{
    if (!scenario.allocations_fail) {
        expect(client, "drafts", (int64_t)must(client, client_call(client, "KEYS draft:*"))->count,
               0);
        expect(client, "kept keys",
               (int64_t)must(client, client_call(client, "KEYS kept:*"))->count, KEPT);
    }
}

const struct workload all_keys_workload = {"all keys", 0.2, start, check};
