#include "node/hotkeys/hot_keys.h"

/* A sample stands for about 128 calls, so a cold key that is drawn by chance would look hot. */
#define SAMPLES_MIN 4

static void age_locked(struct hot_shard *shard, uint64_t now_ms)
{
    const uint64_t period = now_ms / HOT_KEYS_PERIOD_MS;
    if (period <= shard->period) {
        return;
    }
    if (period == shard->period + 1) {
        key_sketch_age(&shard->sketch);
    } else {
        key_sketch_clear(&shard->sketch);
    }
    shard->period = period;
}

void hot_keys_add(struct hot_keys *hot, const struct key_sample *sample, uint64_t now_ms)
{
    struct hot_shard *shard = &hot->shards[sample->id % SKETCH_SHARDS];
    spin_lock(&shard->lock);
    age_locked(shard, now_ms);
    key_sketch_add(&shard->sketch, sample);
    spin_unlock(&shard->lock);
}

void hot_keys_rank(struct hot_keys *hot, uint64_t now_ms, struct key_ranking *out)
{
    out->count = 0;
    for (size_t i = 0; i < SKETCH_SHARDS; i++) {
        struct hot_shard *shard = &hot->shards[i];
        spin_lock(&shard->lock);
        age_locked(shard, now_ms);
        key_sketch_rank(&shard->sketch, SAMPLES_MIN, out);
        spin_unlock(&shard->lock);
    }
    const uint64_t window_ms = HOT_KEYS_PERIOD_MS + now_ms % HOT_KEYS_PERIOD_MS;
    for (size_t i = 0; i < out->count; i++) {
        out->keys[i].weight = (out->keys[i].weight * 1000 + window_ms - 1) / window_ms;
    }
}
