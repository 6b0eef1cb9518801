#include "node/usage/sampling.h"

#include "node/commands/key_access.h"
#include "node/core/tenancy.h"
#include "node/resp/request_text.h"
#include "node/store/keys/compress.h"
#include "node/store/keys/databases.h"
#include "node/usage/usage_state.h"

#define BATCH_SIZE 16      /* samples that are evaluated together: some microseconds */
#define REPEATS_MAX 3      /* hits that a stamp can count */
#define KEY_TABLE_BYTES 16 /* about what a key takes beside its object */

/* Draws the next gap. It varies, so that no place in a pipeline is favored, but only by a half, so
 * that a count of samples says more. */
static inline void restart_countdown(struct worker *thread)
{
    const struct usage *usage = thread->node->usage;
    struct worker_usage *own = &thread->usage;
    own->gap =
        usage == NULL ? PREFIX_GAP_MAX : atomic_load_explicit(&usage->gap, memory_order_relaxed);
    own->noise = own->noise * 1664525u + 1013904223u;
    own->countdown = (int32_t)(own->gap / 2 - 1 + ((uint64_t)own->noise * (own->gap + 1) >> 32));
}

static __attribute__((noinline)) void try_to_take_samples(struct node *node)
{
    if (pthread_mutex_trylock(&node->usage->lock) == 0) {
        usage_take_samples_locked(node);
        pthread_mutex_unlock(&node->usage->lock);
    }
}

/* `name`: NULL unless the countdown has ended. A full queue loses the sample. That happens only if
 * the thread that has the lock loses its core. */
static inline __attribute__((always_inline)) void submit(struct worker *thread,
                                                         const struct sampled_use *use,
                                                         bool for_curve, const struct bytes *name)
{
    struct usage *usage = thread->node->usage;
    uint64_t number = 0;
    struct sample *sample = usage == NULL ? NULL : sample_queue_claim(&usage->queue, &number);
    if (sample != NULL) {
        sample->use = *use;
        sample->for_curve = for_curve;
        sample->weight = name == NULL ? 0 : (uint8_t)thread->usage.gap;
        if (name != NULL) {
            sample->name_size =
                (uint8_t)(name->size < PATTERN_NAME_SIZE ? name->size : PATTERN_NAME_SIZE);
            memcpy(sample->name, name->size == 0 ? "" : name->data, sample->name_size);
        }
        sample_queue_add(sample);
    }
    if (name != NULL) {
        restart_countdown(thread);
    }
    if (usage != NULL && (sample == NULL || number % BATCH_SIZE == 0)) {
        try_to_take_samples(thread->node);
    }
}

/* A hot key may be in the sample. More of the same use within a millisecond changes no model. */
static bool is_repeated(struct worker *thread, uint64_t hash, unsigned database,
                        const struct command *command)
{
    struct worker_usage *own = &thread->usage;
    const uint64_t use = hash + (uintptr_t)command + (thread->now_wall_ms << 16) + database;
    own->repeats = use == own->last_use ? own->repeats + 1 : 0;
    own->last_use = use;
    return own->repeats > REPEATS_MAX;
}

/* Fills in what the key is now. */
static void describe(struct sampled_use *use, const struct worker *thread, struct keyspace *keys,
                     struct bytes key)
{
    const struct object *object =
        keyspace_find_with_expiry(keys, key, use->hash, &use->expire_at_ms);
    use->now_ms = thread->now_wall_ms;
    use->monotonic_ms = thread->now_monotonic_ms;
    use->slot = keyspace_slot(keys);
    use->database = (uint16_t)keyspace_number(keys);
    if (object != NULL && !object_expired_at(use->expire_at_ms, use->now_ms)) {
        const size_t size = object_plain_memory(object) + KEY_TABLE_BYTES;
        struct keep_rules rules = worker_keep_rules(thread);
        rules.policy = EVICT_ANY; /* the models apply the policy themselves */
        use->size = size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
        use->flags |=
            keep_rules_keep(&rules, use->database, key, use->expire_at_ms != 0) ? USE_PROTECTED : 0;
    }
}

/* What a call has done with its keys. With both USE_HIT and USE_MISS, each key tells which. */
static unsigned flags_of(const struct call *call, const struct call *outer)
{
    const bool writes = (call->command->flags & COMMAND_WRITE) != 0;
    return (call->hits > (outer == NULL ? 0 : outer->hits) ? USE_HIT : 0u) |
           (call->misses > (outer == NULL ? 0 : outer->misses) ? USE_MISS : 0u) |
           (writes ? USE_WRITE : 0u) | (call->no_touch ? USE_NO_TOUCH : 0u) |
           (call->for_primary || call->from_replica ? USE_AT_REPLICA : 0u);
}

/* The thread's countdown has counted the key already. */
static inline __attribute__((always_inline)) void
sample_key(const struct call *call, struct bytes key, uint64_t hash, unsigned flags)
{
    struct worker *thread = call->worker;
    const unsigned both = USE_HIT | USE_MISS;
    const bool for_prefixes = thread->usage.countdown < 0;
    const bool for_curve = usage_curve_wants(thread, hash) && (flags & USE_AT_REPLICA) == 0 &&
                           ((flags & USE_MISS) != 0 ||
                            !is_repeated(thread, hash, keyspace_number(call->keys), call->command));
    if (!for_prefixes && !for_curve) {
        return;
    }
    struct sampled_use use = {.hash = hash, .flags = (uint16_t)flags};
    if (for_curve || (flags & both) == both) {
        describe(&use, thread, call->keys, key);
    }
    if ((flags & both) == both) {
        use.flags &= (uint16_t) ~(use.size > 0 ? USE_MISS : USE_HIT);
    }
    submit(thread, &use, for_curve, for_prefixes ? &key : NULL);
}

/* A command may read some of its keys, and replace others. `access`: enum key_access. */
static unsigned flags_for(unsigned access, unsigned flags)
{
    return (access & KEY_READ_ONLY) != 0   ? flags & ~(unsigned)USE_WRITE
           : (access & KEY_OVERWRITE) != 0 ? flags & ~(unsigned)(USE_HIT | USE_MISS)
                                           : flags;
}

static __attribute__((noinline)) void sample_keys(const struct call *call, unsigned flags)
{
    const struct command *command = call->command;
    const size_t first = (size_t)command->first_key;
    const size_t end = command_keys_end(command, call->argv, call->argc);
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        const uint64_t hash = i == first ? call->hash : key_hash(call->argv[i]);
        call->worker->usage.countdown -= i != first;
        if (call->worker->usage.countdown < 0 || usage_curve_wants(call->worker, hash)) {
            sample_key(call, call->argv[i], hash,
                       flags_for(i == first ? command->access : command->access_rest, flags));
        }
    }
}

void usage_sample_call(const struct call *call, const struct call *outer)
{
    const struct command *command = call->command;
    const unsigned flags = flags_of(call, outer);
    /* The commands inside a script or a transaction come here themselves. */
    if (command->first_key == 0 || call->keys == NULL || call->applying || call->is_uncharged ||
        (command->flags & (COMMAND_BATCH | COMMAND_ANY_KEY | COMMAND_TOGETHER)) != 0 ||
        (flags & (USE_HIT | USE_MISS | USE_WRITE)) == 0 ||
        (call->must_wait != NULL && *call->must_wait)) {
        if (call->worker->usage.countdown < 0) {
            restart_countdown(call->worker);
        }
        return;
    }
    if (command->last_key == command->first_key) {
        sample_key(call, call->argv[command->first_key], call->hash, flags);
    } else {
        sample_keys(call, flags);
    }
}

void usage_sample_eviction(struct worker *thread, struct bytes key)
{
    submit(thread, &(struct sampled_use){.flags = USE_EVICTION}, false, &key);
}

void usage_note_refusal(const struct call *call)
{
    const struct command *command = call->command;
    if (!usage_curve_wants(call->worker, call->hash) || call->keys == NULL ||
        command->last_key != command->first_key || (command->flags & COMMAND_BATCH) != 0) {
        return;
    }
    struct sampled_use use = {.hash = call->hash, .flags = USE_WRITE};
    describe(&use, call->worker, call->keys, call->argv[command->first_key]);
    if (use.size == 0) { /* the new key would have been about as large as its request */
        const size_t size = arguments_size(call->argv, call->argc) + KEY_TABLE_BYTES;
        use.size = size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
    }
    submit(call->worker, &use, true, NULL);
}

void usage_note_replica_hit(struct worker *thread, struct keyspace *keys, struct bytes key,
                            uint64_t hash)
{
    if (usage_curve_wants(thread, hash)) {
        struct sampled_use use = {.hash = hash, .flags = USE_HIT};
        describe(&use, thread, keys, key);
        submit(thread, &use, use.size > 0, NULL);
    }
}
