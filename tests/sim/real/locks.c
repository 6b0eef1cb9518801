#include "tests/sim/real/locks.h"

#include "tests/sim/real/healing.h"
#include "tests/sim/real/scenario.h"

#define HOT_KEYS 4
#define HOT_CLIENTS 8
#define TURN (150 * MS) /* many times what a transaction takes */

/* ---- a read passes a transaction that will write its key ---- */

#define RESCUE                                                                                     \
    "`local found = redis.call('exists', KEYS[1]) "                                                \
    "for i = 1, 4 do found = found + redis.call('incrby', 'step:' .. i, ARGV[1]) end "             \
    "return found > 0 and redis.call('set', KEYS[2], 1) and redis.call('persist', KEYS[1])`"
#define LOOK_AT_MARK "`return {redis.call('time'), redis.call('exists', KEYS[1])}`"

/* The key that a script is about to keep from expiring. It sets a mark if it does. */
static struct rescue {
    unsigned number;
    int64_t expires_ms;
    bool is_set, was_gone, was_kept;
} rescue;

static void check_rescue(void)
{
    if (rescue.was_gone && rescue.was_kept && scenario.wall_skew_max == 0 &&
        !scenario.memory_is_limited) {
        fail("expiry", "rescued:%u has expired for a reader, and lives on", rescue.number);
    }
}

static void rescue_key(struct client *client)
{
    rescue = (struct rescue){.number = rescue.number + 1,
                             .expires_ms =
                                 (int64_t)(WALL_CLOCK_START_MS + world_now() / MS + draw(2, 7))};
    const struct reply *reply = client_call(client, "SET rescued:%u 1 PXAT %lld", rescue.number,
                                            (long long)rescue.expires_ms);
    rescue.is_set = outcome_of(client, reply) == OUTCOME_DONE;
    if (rescue.is_set) {
        reply = client_call(client, "EVAL " RESCUE " 2 rescued:%u {rescued:%u}mark %u",
                            rescue.number, rescue.number, 1 + draw_index(99));
        rescue.was_kept = outcome_of(client, reply) == OUTCOME_DONE && reply->number == 1;
        check_rescue();
    }
}

/* True if the key's time is over, and there is no mark. */
static bool is_too_late(const struct reply *look)
{
    const struct reply *time = look->items[0].items;
    return time[0].number * 1000 + time[1].number / 1000 >= rescue.expires_ms &&
           look->items[1].number == 0;
}

static void look_at_rescued(struct client *client)
{
    for (unsigned i = 0; i < 8 && rescue.is_set && client->fd != 0; i++) {
        const unsigned number = rescue.number;
        const bool at_mark = chance(0.8);
        const struct reply *reply =
            at_mark ? client_call(client, "EVAL_RO " LOOK_AT_MARK " 1 {rescued:%u}mark", number)
                    : client_call(client, "EXISTS rescued:%u", number);
        if (outcome_of(client, reply) == OUTCOME_DONE && number == rescue.number) {
            rescue.was_gone =
                rescue.was_gone || (at_mark ? is_too_late(reply) : reply->number == 0);
            check_rescue();
        }
    }
}

void locks_add_rescuers(void)
{
    scenario_add_client("rescuer", rescue_key);
    scenario_add_client("onlooker", look_at_rescued);
}

void read_before_a_script_writes(struct client *client)
{
    scenario.pause_max = MS;
    locks_add_rescuers();
    fiber_sleep(300 * MS);
    scenario_end_load(client);
}

/* ---- turns ---- */

static void use_hot_keys(struct client *client, const char *command)
{
    client_queue(client, "MULTI");
    for (unsigned key = 0; key < HOT_KEYS; key++) {
        client_queue(client, "%s {hot:%u}", command, key);
    }
    client_queue(client, "EXEC");
    const struct reply *reply = client_read_exec(client, HOT_KEYS);
    if (outcome_of(client, reply) == OUTCOME_DONE &&
        reply->items[0].number != reply->items[HOT_KEYS - 1].number) {
        fail("transactions", "the hot keys differ");
    }
}

static void write_hot_keys(struct client *client)
{
    use_hot_keys(client, "INCR");
}

static void read_hot_keys(struct client *client)
{
    use_hot_keys(client, "GET");
}

void write_between_transactions(struct client *client)
{
    const double writing = chance(0.5) ? 1 : chance(0.5) ? 0.5 : 0;
    scenario.pause_max = 0;
    for (unsigned i = 0; i < HOT_CLIENTS; i++) {
        scenario_add_client("hot", chance(writing) ? write_hot_keys : read_hot_keys);
    }
    for (unsigned round = 0; round < 4 * HOT_KEYS; round++) {
        const uint64_t began = world_now();
        must(client, round % 5 == 4
                         ? client_call(client, "DBSIZE")
                         : client_call(client, "SET {hot:%u}:plain 1", round % HOT_KEYS));
        if (world_now() - began > TURN) {
            fail("locks", "a command does not get its turn between transactions");
        }
    }
    scenario_start_node(host_at(scenario.node_count++));
    healing_await(client);
    scenario_end_load(client);
}
