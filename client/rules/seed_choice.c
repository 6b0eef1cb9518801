#include "client/rules/seed_choice.h"

#include <assert.h>

static_assert(SEEDS_MAX <= 64, "a set of seeds is a uint64_t");

void seed_choice_init(struct seed_choice *choice, size_t count, unsigned timeout_ms)
{
    assert(count > 0);
    assert(count <= SEEDS_MAX);
    *choice = (struct seed_choice){
        .count = count, .share_ms = timeout_ms / (unsigned)count, .best_rank = SIZE_MAX};
}

bool seed_choice_is_worth_asking(const struct seed_choice *choice, size_t seed)
{
    assert(seed < choice->count);
    const bool is_best_sentinel = choice->best_rank == choice->count + seed;
    return seed < choice->best_rank && !is_best_sentinel;
}

void seed_choice_begin_attempt(struct seed_choice *choice, size_t seed, uint64_t now_ms)
{
    assert(seed < choice->count);
    if (choice->share_end_ms[seed] == 0) {
        choice->share_end_ms[seed] = now_ms + choice->share_ms;
    }
    choice->running[seed]++;
}

bool seed_choice_end_attempt(struct seed_choice *choice, size_t seed, enum seed_result result)
{
    assert(seed < choice->count);
    assert(choice->running[seed] > 0);
    choice->running[seed]--;
    size_t rank = SIZE_MAX;
    switch (result) {
    case SEED_FAILED: break;
    case SEED_NOT_READY: choice->has_unready_seed = true; break;
    case SEED_SENTINEL: rank = choice->count + seed; break;
    case SEED_ANSWERED: rank = seed; break;
    }
    if (rank >= choice->best_rank) {
        return false;
    }
    choice->best_rank = rank;
    return true;
}

uint64_t seed_choice_awaited(const struct seed_choice *choice)
{
    uint64_t awaited = 0;
    for (size_t seed = 0; seed < choice->count; seed++) {
        if (choice->running[seed] > 0 && seed_choice_is_worth_asking(choice, seed)) {
            awaited |= seed_bit(seed);
        }
    }
    return awaited;
}

uint64_t seed_choice_due_ms(const struct seed_choice *choice, uint64_t listed)
{
    const bool has_keys = choice->best_rank < choice->count;
    if (choice->best_rank == SIZE_MAX || (!has_keys && choice->has_unready_seed)) {
        return UINT64_MAX;
    }
    const uint64_t awaited = seed_choice_awaited(choice) & ~listed;
    uint64_t due_ms = 0;
    for (size_t seed = 0; seed < choice->count; seed++) {
        if ((awaited & seed_bit(seed)) != 0 && choice->share_end_ms[seed] > due_ms) {
            due_ms = choice->share_end_ms[seed];
        }
    }
    return due_ms;
}
