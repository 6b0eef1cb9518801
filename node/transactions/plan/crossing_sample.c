#include "node/transactions/plan/crossing_sample.h"

#include "node/core/worker.h"
#include "node/hotkeys/key_stats.h"
#include "node/os/clock.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/plan/transaction_plan.h"

#include <stdlib.h>

/* One request in so many is sampled. A prime, so that an application that cycles through a few
 * transactions does not always show the same one. */
#define SAMPLE_EVERY 31
/* One more request is sampled for each pause of PAUSE_MS, and unused pauses add up to
 * PAUSES_SAVED_MS. So rare requests are all seen, even in a burst such as Sidekiq's heartbeat. */
#define PAUSE_MS 10
#define PAUSES_SAVED_MS 80

struct crossing_sample {
    struct worker *worker;
    uint64_t weight;
    bool is_for_all_nodes; /* the keys of its steps only route them */
    bool has_group;        /* one of the keys is in a key group already */
    struct crossing crossing;
};

static enum crossing_use use_of(const struct command *command)
{
    switch (command->group) {
    case GROUP_LIST:
    case GROUP_SET:
    case GROUP_SORTED_SET:
    case GROUP_GEO:
    case GROUP_STREAM: return CROSSING_COLLECTION;
    case GROUP_HASH:
    case GROUP_JSON:
    case GROUP_SCRIPTING: return CROSSING_RECORD;
    default: return CROSSING_VALUE;
    }
}

static bool is_full(const struct crossing_sample *self)
{
    return self->crossing.key_count >= CROSSING_KEYS_MAX;
}

/* The internal form of a script command has a routing key even if the client has named no key. */
static bool has_client_keys(const struct command *command, const struct bytes *argv)
{
    if ((command->flags & COMMAND_INTERNAL) == 0) {
        return command->first_key != 0;
    }
    return (command->flags & COMMAND_SCRIPT) != 0 && !bytes_equal(argv[2], BYTES_LITERAL("0"));
}

/* Only the first key of a script is counted, because the script might not use the others. */
static void add_command(struct crossing_sample *self, const struct bytes *argv, size_t argc)
{
    const struct command *command = command_find(self->worker->node->commands, *argv);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    if (command == NULL || !command_arity_ok(command, argc) || !has_client_keys(command, argv)) {
        return;
    }
    const struct key_groups *groups = self->worker->groups.now;
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t at = (size_t)command->first_key; at < end && !is_full(self);
         at = command_key_next(command, at)) {
        self->has_group = self->has_group || key_groups_find(groups, argv[at]) != NULL;
        crossing_add_key(&self->crossing, argv[at], key_groups_slot(groups, argv[at]),
                         use_of(command));
        if ((command->flags & COMMAND_SCRIPT) != 0) {
            break;
        }
    }
}

struct crossing_sample *crossing_sample_begin(struct worker *worker, const struct bytes *argv,
                                              size_t argc)
{
    struct worker_transactions *state = &worker->transactions;
    if (worker->now_wall_ms - state->sampled_ms > PAUSES_SAVED_MS) {
        state->sampled_ms = worker->now_wall_ms - PAUSES_SAVED_MS;
    }
    const bool has_paused = worker->now_wall_ms - state->sampled_ms >= PAUSE_MS;
    if (++state->unsampled < SAMPLE_EVERY && !has_paused) {
        return NULL;
    }
    state->sampled_ms += has_paused ? PAUSE_MS : 0;
    struct crossing_sample *self = calloc(1, sizeof(*self));
    if (self != NULL) {
        self->worker = worker;
        self->weight = state->unsampled;
        add_command(self, argv, argc);
    }
    state->unsampled = 0;
    return self;
}

/* `slot`: of its watched keys. */
static void add_batch(struct crossing_sample *self, const struct bytes *batch, size_t batch_argc,
                      uint16_t slot)
{
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    const struct bytes *argv;
    size_t argc;
    batch_reader_init(&reader, batch, batch_argc);
    while (batch_next_watch(&reader, &key, &state)) {
        if (is_full(self)) {
            return;
        }
        crossing_add_key(&self->crossing, key, slot, CROSSING_VALUE);
    }
    for (size_t i = 0; i < CROSSING_KEYS_MAX && !is_full(self) && batch_next(&reader, &argv, &argc);
         i++) {
        add_command(self, argv, argc);
    }
}

void crossing_sample_steps(struct crossing_sample *sample, const struct step *steps)
{
    for (; sample != NULL && steps != NULL && !sample->is_for_all_nodes && !is_full(sample);
         steps = steps->next) {
        sample->is_for_all_nodes = steps->command != NULL;
        if (!sample->is_for_all_nodes) {
            add_batch(sample, steps->argv, steps->argc, steps->slot);
        }
    }
}

void crossing_sample_end(struct crossing_sample *sample)
{
    if (sample != NULL && !sample->is_for_all_nodes && !sample->has_group) {
        group_advice_add(&sample->worker->node->key_stats->advice, &sample->crossing,
                         sample->weight, clock_monotonic_ms());
    }
    free(sample);
}

void crossing_sample_batch(struct worker *worker, const struct bytes *argv, size_t argc)
{
    struct crossing_sample *sample = crossing_sample_begin(worker, argv, argc);
    if (sample != NULL) {
        add_batch(sample, argv, argc, SLOT_COUNT);
        crossing_sample_end(sample);
    }
}
