/* Keys that expire while transactions look at them. A transaction has one clock: whatever it waits
 * for, a key lives through all of it or not at all, as its TIME says. */
#include "tests/sim/real/groups.h"
#include "tests/sim/real/lists.h"
#include "tests/sim/real/locks.h"

#define LOOKS 6

/* Looks at two keys that expire, and in between at a list that others often lock. If the first key
 * lives, it is counted up, as by a rate limiter. */
#define SCRIPT                                                                                     \
    "`local began, first = redis.call('time'), redis.call('pttl', ARGV[1]) "                       \
    "local length = redis.call('llen', ARGV[3]) "                                                  \
    "if first >= 0 and length >= 0 then redis.call('incr', ARGV[1]) end "                          \
    "return {began, first, length, redis.call('pttl', ARGV[2]), redis.call('pttl', ARGV[1]), "     \
    "redis.call('time')}`"

struct timed_key {
    unsigned number;
    int64_t expires_ms;
};

static int64_t true_ms(uint64_t time)
{
    return (int64_t)(WALL_CLOCK_START_MS + time / MS);
}

static int64_t time_ms(const struct reply *time)
{
    return time->items[0].number * 1000 + time->items[1].number / 1000;
}

static void check_ttl(const struct timed_key *key, int64_t ttl, int64_t now_ms)
{
    /* The clock of the key's node may be ahead of the transaction's. */
    const int64_t latest_ms =
        scenario.wall_skew_max == 0 ? now_ms : true_ms(world_now() + scenario.wall_skew_max);
    const bool may_be_gone = key->expires_ms <= latest_ms || scenario.memory_is_limited;
    if (ttl == -2 ? !may_be_gone : ttl != key->expires_ms - now_ms) {
        fail("expiry", "timed:%u expires at %lld, and its PTTL at %lld is %lld", key->number,
             (long long)key->expires_ms, (long long)now_ms, (long long)ttl);
    }
}

static void check_looks(const struct timed_key *keys, const struct span *span,
                        const struct reply *looks)
{
    const int64_t now_ms = time_ms(&looks[0]);
    if (now_ms != time_ms(&looks[5]) || looks[1].number != looks[4].number) {
        fail("expiry", "time passes within a transaction on timed:%u", keys[0].number);
    }
    if (now_ms < true_ms(span->began) || now_ms > true_ms(span->ended + scenario.wall_skew_max)) {
        fail("expiry", "TIME lies outside its transaction on timed:%u", keys[0].number);
    }
    check_ttl(&keys[0], looks[1].number, now_ms);
    check_ttl(&keys[1], looks[3].number, now_ms);
}

static const struct reply *look(struct client *client, const struct timed_key *keys)
{
    const char *list = list_key(draw_index(3));
    const unsigned first = keys[0].number;
    const unsigned second = keys[1].number;
    if (chance(0.6)) {
        return client_call(client, "EVAL " SCRIPT " 1 timed:%u timed:%u timed:%u %s", first, first,
                           second, list);
    }
    client_queue(client, "MULTI");
    client_queue(client, "TIME");
    client_queue(client, "PTTL timed:%u", first);
    client_queue(client, "LLEN %s", list);
    client_queue(client, "PTTL timed:%u", second);
    client_queue(client, "PTTL timed:%u", first);
    client_queue(client, "TIME");
    client_queue(client, "EXEC");
    return client_read_exec(client, LOOKS);
}

/* A key that expires after WATCH has changed. One that had expired before has not. */
static void watch(struct client *client, const struct timed_key *key)
{
    const bool had_expired = key->expires_ms <= true_ms(world_now());
    const uint64_t began = world_now();
    (void)outcome_of(client, client_call(client, "WATCH timed:%u", key->number));
    const struct reply *before = client_call(client, "EXISTS timed:%u", key->number);
    if (outcome_of(client, before) != OUTCOME_DONE) {
        client_close(client);
        return;
    }
    fiber_sleep(draw(0, 3 * MS));
    client_queue(client, "MULTI");
    client_queue(client, "LLEN %s", list_key(draw_index(3)));
    client_queue(client, "EXISTS timed:%u", key->number);
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, 2);
    if (outcome_of(client, reply) != OUTCOME_DONE || scenario.wall_skew_max > 0) {
        return; /* with clocks that differ, a key may be gone for one node and not for the next */
    }
    if (reply->type == REPLY_NIL ? had_expired && scenario.is_calm &&
                                       !groups_may_have_moved("timed:", began, world_now())
                                 : reply->items[1].number != before->number) {
        fail("expiry", "EXEC is wrong about the watched key timed:%u", key->number);
    }
}

void expiry_look_at_new_keys(struct client *client)
{
    static unsigned key_count;
    struct timed_key keys[2];
    const int64_t expires_ms = true_ms(world_now()) + (int64_t)draw(1, chance(0.7) ? 8 : 200);
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        keys[i] = (struct timed_key){++key_count, expires_ms + (int64_t)draw(0, 2)};
        const struct reply *reply = client_call(client, "SET timed:%u 5 PXAT %lld", keys[i].number,
                                                (long long)keys[i].expires_ms);
        if (outcome_of(client, reply) != OUTCOME_DONE) {
            return;
        }
    }
    if (chance(0.3)) {
        watch(client, &keys[0]);
    }
    for (uint64_t count = draw(1, 2); count > 0 && client->fd != 0; count--) {
        struct span span = span_begin();
        const struct reply *reply = look(client, keys);
        if (span_end(&span, client, reply)) {
            if (reply->count != LOOKS) {
                fail("protocol", "%s gets %zu replies", client->name, reply->count);
            }
            check_looks(keys, &span, reply->items);
        }
    }
}

static void start(struct client *client)
{
    (void)client;
    scenario_add_client("limiter", expiry_look_at_new_keys);
    if (chance(0.5)) {
        locks_add_rescuers();
    }
}

const struct workload expiry_workload = {"expiry", 0.3, start, NULL};
