#include "client/rules/seed_choice.h"

#include <assert.h>

static_assert(SEEDS_MAX <= 64, "a set of seeds is a uint64_t");

void seed_choice_init(struct seed_choice *choice, const struct client_options *options)
{
    assert(options->seed_count > 0);
    assert(options->seed_count <= SEEDS_MAX);
    *choice = (struct seed_choice){.count = options->seed_count,
                                   .share_ms = options->timeout_ms / (unsigned)options->seed_count,
                                   .connect_timeout_ms = options->connect_timeout_ms,
                                   .best_rank = SIZE_MAX};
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
    if (choice->asked_ms[seed] == 0) {
        choice->asked_ms[seed] = now_ms;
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

/* Until when the best answer waits for this seed. */
static uint64_t end_of_wait_ms(const struct seed_choice *choice, size_t seed)
{
    const bool is_earlier = seed < choice->best_rank % choice->count;
    const bool is_cut = is_earlier && choice->connect_timeout_ms < choice->share_ms;
    return choice->asked_ms[seed] + (is_cut ? choice->connect_timeout_ms : choice->share_ms);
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
        if ((awaited & seed_bit(seed)) != 0 && end_of_wait_ms(choice, seed) > due_ms) {
            due_ms = end_of_wait_ms(choice, seed);
        }
    }
    return due_ms;
}
