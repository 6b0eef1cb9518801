#include "node/hotkeys/key_stats.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/resp/number.h"
#include "node/store/databases.h"

#define SAMPLE_WEIGHT_MIN 64
#define FIRST_CALLS 2048 /* of a command; sampled densely, so that a short trial shows its keys */
#define SLOW_NS 20000    /* a sample costs less than 1 % of such a call */

static size_t count_keys(const struct call *call)
{
    const struct command *command = call->command;
    const size_t end = command_keys_end(command, call->argv, call->argc);
    size_t count = 0;
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        count++;
    }
    return count;
}

/* `number` counts the call's keys from 0. Only the step behind the first key may differ. */
static struct bytes key_at(const struct call *call, size_t number, uint64_t *hash)
{
    const struct command *command = call->command;
    size_t index = (size_t)command->first_key;
    if (number > 0) {
        index = command_key_next(command, index) + (number - 1) * (size_t)command->key_step;
    }
    *hash = key_hash(call->argv[index]);
    return call->argv[index];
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
    for (size_t i = 0; i < key_count; i++) {
        use.key = key_at(call, i, &use.hash);
        profile_record(profile, &use);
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
    uint64_t hash = 0;
    const struct bytes key =
        key_at(call, key_count == 1 ? 0 : prng_below(call->prng, key_count), &hash);
    const unsigned database = keyspace_number(call->keys);
    const struct key_sample sample = {
        .key = key, .id = hash + database, .database = database, .weight = weight * key_count};
    hot_keys_add(&stats->hot, &sample, now_ms);

    if (!call->from_replica && keyspace_memory(call->keys) >= BIG_KEY_BYTES_MIN) {
        const struct object *object = keyspace_find(call->keys, key, hash);
        if (object != NULL) {
            big_keys_offer(&stats->big, call->keys, object);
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
