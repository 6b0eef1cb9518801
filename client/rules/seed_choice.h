/*
 * Decides which seed's answer a handle uses. Seeds are asked side by side, but they may belong to
 * different clusters, or be a primary and its replica. So their order decides, not their speed.
 *
 * The *best* answer is that of the earliest seed. It wins once each seed that could give a better
 * one has failed, has had its *share* of the timeout, or is a node of the answering cluster. The
 * answer of a later seed does not wait longer than a connection may take to open. An attempt goes
 * on after that, and can still win while there is no other answer.
 *
 * A Sentinel port has no keys, so its answer ranks behind those of all other seeds.
 *
 * Seeds are named by their index. In a set of seeds, bit i stands for seed i. Pure.
 */
#ifndef TORC_CLIENT_RULES_SEED_CHOICE_H
#define TORC_CLIENT_RULES_SEED_CHOICE_H

#include "client/rules/limits.h"
#include "client/rules/options.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How an attempt has ended. */
enum seed_result {
    SEED_FAILED,
    SEED_NOT_READY, /* its cluster has no view yet; it will have keys, so no Sentinel port wins */
    SEED_SENTINEL,  /* it has answered, and is a Sentinel port */
    SEED_ANSWERED,
};

struct seed_choice {
    size_t count;
    unsigned share_ms;
    unsigned connect_timeout_ms;
    size_t best_rank; /* a seed's index, plus `count` for a Sentinel port; SIZE_MAX = no answer */
    bool has_unready_seed;
    uint64_t asked_ms[SEEDS_MAX]; /* 0 = not asked */
    unsigned running[SEEDS_MAX];  /* attempts; a name may be asked at several addresses */
};

static inline uint64_t seed_bit(size_t seed)
{
    return UINT64_C(1) << seed;
}

void seed_choice_init(struct seed_choice *choice, const struct client_options *options);
/* True if the seed could give a better answer than the best one. */
bool seed_choice_is_worth_asking(const struct seed_choice *choice, size_t seed);
/* The seed's share begins with its first attempt. */
void seed_choice_begin_attempt(struct seed_choice *choice, size_t seed, uint64_t now_ms);
/* True if this is the best answer now. Unless it is SEED_ANSWERED, the caller asks the next seed
 * before it calls seed_choice_due_ms. */
bool seed_choice_end_attempt(struct seed_choice *choice, size_t seed, enum seed_result result);
/* The set of seeds that are being asked, and could give a better answer than the best one. */
uint64_t seed_choice_awaited(const struct seed_choice *choice);
/* From when on the best answer wins. `listed` is the set of seeds that its cluster lists.
 * UINT64_MAX: there is no answer that may win. */
uint64_t seed_choice_due_ms(const struct seed_choice *choice, uint64_t listed);

#endif
