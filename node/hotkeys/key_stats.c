#include "node/hotkeys/key_stats.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/resp/number.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>

#define SAMPLE_WEIGHT_MIN 64
#define FIRST_CALLS 2048 /* of each command are sampled densely, so a short trial shows keys */
#define SLOW_NS 20000    /* a sample costs less than 1 % of such a call */

/* Goes through the keys that a call has used: its arguments, or those of the commands that it has
 * executed. */
struct used_keys {
    const struct call *call;
    size_t at, end;
};

static struct used_keys walk_keys(const struct call *call)
{
    const struct command *command = call->command;
    if ((command->flags & (COMMAND_BATCH | COMMAND_ANY_KEY)) != 0) {
        return (struct used_keys){call, 0, 0};
    }
    return (struct used_keys){call, (size_t)command->first_key,
                              command_keys_end(command, call->argv, call->argc)};
}

static bool next_key(struct used_keys *walk, struct key_log_entry *out)
{
    const struct call *call = walk->call;
    if ((call->command->flags & COMMAND_BATCH) != 0) {
        while (key_log_next(&call->log, &walk->at, out)) {
            if (out->use == KEY_USE_READ || out->use == KEY_USE_NAMED) {
                return true;
            }
        }
        return false;
    }
    if (walk->at >= walk->end) {
        return false;
    }
    *out = (struct key_log_entry){KEY_USE_NAMED, (uint16_t)keyspace_number(call->keys),
                                  call->argv[walk->at]};
    walk->at = command_key_next(call->command, walk->at);
    return true;
}

static size_t count_keys(const struct call *call)
{
    struct key_log_entry entry;
    size_t count = 0;
    for (struct used_keys walk = walk_keys(call); next_key(&walk, &entry);) {
        count++;
    }
    return count;
}

/* The size of "$12\r\n" or "*3\r\n". */
static size_t header_size(size_t number)
{
    char digits[NUMBER_INT64_SIZE];
    return 1 + format_uint64(digits, number) + 2;
}

static size_t request_size(const struct call *call)
{
    size_t size = header_size(call->argc);
    for (size_t i = 0; i < call->argc; i++) {
        size += header_size(call->argv[i].size) + call->argv[i].size + 2;
    }
    return size;
}

/* The keys share the cost evenly, as in Redis. */
static void record_all_keys(struct profile *profile, const struct call *call,
                            const struct timed_call *timed)
{
    const size_t key_count = count_keys(call);
    if (key_count == 0) {
        return;
    }
    struct profile_use use = {.slot = call->copy->index, .random = prng_next(call->prng)};
    use.cost[PROFILE_CPU] = timed->time_ns / key_count;
    use.cost[PROFILE_NET] = (request_size(call) + timed->reply_size) / key_count;
    struct key_log_entry entry;
    for (struct used_keys walk = walk_keys(call); next_key(&walk, &entry);) {
        use.key = entry.key;
        use.hash = key_hash(entry.key);
        profile_record(profile, call->worker->is_helper ? PROFILE_HELPERS : call->worker->index,
                       &use);
    }
}

/* Some commands, such as scripts, have every call timed. Skip most of those calls, and let the rest
 * count for more. Returns the calls that this one stands for; 0 = skip it. */
static uint64_t thinned_weight(const struct call *call, const struct timed_call *timed)
{
    const struct command_count *count = &call->worker->command_stats.counts[call->command->number];
    if (timed->weight >= SAMPLE_WEIGHT_MIN || timed->time_ns >= SLOW_NS ||
        stat_read(&count->calls) < FIRST_CALLS) {
        return timed->weight;
    }
    return prng_next(call->prng) % SAMPLE_WEIGHT_MIN < timed->weight ? SAMPLE_WEIGHT_MIN : 0;
}

/* One random key stands for all, so that a sample costs little however many there are. */
static void sample_one_key(struct key_stats *stats, const struct call *call, uint64_t weight,
                           uint64_t now_ms)
{
    const size_t key_count = count_keys(call);
    if (key_count == 0) {
        return;
    }
    struct used_keys walk = walk_keys(call);
    struct key_log_entry entry = {0};
    for (uint64_t left = 1 + (key_count == 1 ? 0 : prng_below(call->prng, key_count)); left > 0;
         left--) {
        (void)next_key(&walk, &entry);
    }
    const struct bytes key = entry.key;
    const uint64_t hash = key_hash(key);
    const unsigned database = entry.database;
    const struct key_sample sample = {
        .key = key, .id = hash + database, .database = database, .weight = weight * key_count};
    hot_keys_add(&stats->hot, &sample, now_ms);

    struct keyspace *keys = keyspace_find_in(call->keys, database);
    if (!call->from_replica && !call->for_primary && keys != NULL &&
        keyspace_memory(keys) >= BIG_KEY_BYTES_MIN) {
        const struct object *object = keyspace_find(keys, key, hash);
        if (object != NULL) {
            big_keys_offer(&stats->big, keys, object);
        }
    }
}

void key_stats_sample(const struct call *call, const struct timed_call *timed)
{
    if (call->keys == NULL) {
        return;
    }
    struct key_stats *stats = call->worker->node->key_stats;
    const uint64_t now_ms = timed->ended_ns / 1000000;
    const uint64_t weight = thinned_weight(call, timed);
    if (weight > 0) {
        sample_one_key(stats, call, weight, now_ms);
    }
    if (TORC_UNLIKELY(profile_is_active(&stats->profile, now_ms))) {
        record_all_keys(&stats->profile, call, timed);
        command_stats_time_next(&call->worker->command_stats, call->command->number);
    }
}

void key_stats_destroy(struct key_stats *stats)
{
    if (stats != NULL) {
        (void)profile_stop(&stats->profile);
        free(stats);
    }
}

bool key_stats_start_profile(struct node *node, const struct profile_options *options)
{
    if (!profile_start(&node->key_stats->profile, options)) {
        return false;
    }
    for (unsigned i = 0; i < node->worker_count + node->helper_count; i++) {
        for (size_t number = 0; number < COMMANDS_MAX; number++) {
            command_stats_time_next(&node->workers[i]->command_stats, number);
        }
    }
    return true;
}
