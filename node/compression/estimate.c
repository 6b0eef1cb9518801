#include "node/compression/estimate.h"

#include "node/compression/walks.h"
#include "node/store/keys/compress.h"
#include "node/store/keys/on_flash.h"

#include <stdlib.h>

#define EVERY_MS (10u * 60 * 1000)
#define STEPS_PER_TICK 16
#define STEPS_MAX 4096    /* if these give too few samples, there is little to gain */
#define ENTRY_SIZE 12     /* what a key takes in its table, on average */
#define HEAD_SIZE 12      /* of a compressed object, with the allocator's least rounding */
#define ROUNDING_SHARE 12 /* of a value, that the allocator adds on average */

struct estimate_task {
    struct task task;
    struct node *node;
    unsigned permille;
};

static void finish(struct node *node, unsigned permille)
{
    struct estimate *estimate = &node->compression->estimate;
    const uint64_t values = estimate->value_bytes * permille / 1000;
    const uint64_t after = estimate->fixed_bytes + values + values / ROUNDING_SHARE;
    const bool gains = compression_pays(1000, permille) && after < estimate->all_bytes;
    atomic_store(&node->compression->estimate_percent,
                 gains ? estimate->all_bytes * 100 / after : 100);
    samples_deinit(&estimate->samples);
    estimate->is_sampling = estimate->is_training = false;
}

static void train(struct task *task, struct worker *helper, bool stopping)
{
    struct estimate_task *self = (struct estimate_task *)task;
    if (!stopping) {
        const struct trained trained =
            dictionary_train(&helper->node->compression->estimate.samples, NULL);
        dictionary_destroy(trained.dictionary);
        self->permille = trained.permille;
    }
}

static void on_trained(struct task *task)
{
    struct estimate_task *self = (struct estimate_task *)task;
    finish(self->node, self->permille);
    free(self);
}

static void post_training(struct worker *worker)
{
    struct estimate_task *self = malloc(sizeof(*self));
    if (self == NULL) {
        finish(worker->node, 1000);
        return;
    }
    *self = (struct estimate_task){
        {.slot = SLOT_COUNT, .run = train, .done = on_trained}, worker->node, 1000};
    worker->node->compression->estimate.is_sampling = false;
    worker->node->compression->estimate.is_training = true;
    helpers_post(worker, &self->task);
}

struct sampler {
    const struct worker *worker;
    bool has_enough;
};

static void sample(void *context, const struct object *object)
{
    struct sampler *sampler = context;
    if (sampler->has_enough) {
        return;
    }
    struct estimate *estimate = &sampler->worker->node->compression->estimate;
    const struct bytes plain = compression_candidate(sampler->worker, estimate->place.keys, object);
    const struct bytes key = object_key(object);
    /* Values on flash are plain, so compression gains nothing for them. */
    const size_t memory = object_memory(object) + object_absent_size(object);
    const bool is_candidate = plain.size > 0 && kind_of(0, key, plain) != KIND_NOISE;
    estimate->all_bytes += ENTRY_SIZE + memory;
    estimate->fixed_bytes += ENTRY_SIZE + (is_candidate ? HEAD_SIZE + key.size : memory);
    if (is_candidate) {
        estimate->value_bytes += plain.size;
        sampler->has_enough = samples_add(&estimate->samples, plain);
    }
}

static void sample_some(struct worker *worker)
{
    struct node *node = worker->node;
    struct estimate *estimate = &node->compression->estimate;
    struct sampler sampler = {.worker = worker};
    const struct key_visitor visitor = {sample, &sampler, .step_bytes = WALK_STEP_BYTES,
                                        .wants_incoming = true};
    for (unsigned i = 0; i < STEPS_PER_TICK; i++) {
        /* No value may be sampled twice, or the dictionary would know the ones that test it. */
        if (++estimate->steps > STEPS_MAX || !key_walk_find_keys(&estimate->place, node)) {
            finish(node, 1000);
            return;
        }
        struct slot *slot = &node->slots[estimate->place.slot];
        if (!slot_try_lock(slot)) {
            key_walk_skip_slot(&estimate->place);
            continue;
        }
        key_walk_step(&estimate->place, slot, &visitor);
        slot_unlock(slot);
        if (sampler.has_enough) {
            post_training(worker);
            return;
        }
    }
}

void estimate_tick(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    struct estimate *estimate = &node->compression->estimate;
    if (estimate->is_sampling) {
        sample_some(worker);
    } else if (!estimate->is_training && now_ms >= estimate->due_ms && !compression_is_on(node) &&
               compression_fill(node) >= FILL_PRIMARY &&
               NODE_STAT(node, evicted) != estimate->evicted) {
        *estimate = (struct estimate){
            .is_sampling = true, .due_ms = now_ms + EVERY_MS, .evicted = NODE_STAT(node, evicted)};
    }
}
