/*
 * Bounds the reads that engine/spare_reads.h sends to a node for a second time. A client cannot
 * tell a call that waits from one that keeps the node busy, and a busy node executes both copies.
 *
 * The budget has REPEAT_TOKENS_MAX tokens, and gains one every REPEAT_TOKEN_MS. A repeat that is
 * slow too uses one up, and without a token nothing is repeated. Quick repeats earn no tokens, so
 * they never pay for slow ones. Compare the throttling of gRPC's hedging (proposal A6).
 * Pure; a value.
 */
#ifndef TORC_CLIENT_RULES_REPEAT_BUDGET_H
#define TORC_CLIENT_RULES_REPEAT_BUDGET_H

#include <stddef.h>
#include <stdint.h>

/* Zeroed = full. */
struct repeat_budget {
    uint64_t full_ms; /* when it has all its tokens again */
};

struct repeat_counts {
    size_t pending;  /* repeats at the node that are neither answered nor found to be slow */
    size_t answered; /* repeats that have passed the same waiting call */
};

/* A repeat has turned out to be slow. Without a token the budget goes into debt, for up to
 * REPEAT_DEBT_MS. */
void repeat_budget_spend(struct repeat_budget *budget, uint64_t now_ms);
/* How many more reads may be repeated now. The first goes alone, since a burst of slow repeats
 * would make other calls time out. With a full budget, each answer allows one more at a time, as in
 * TCP's slow start. So thousands of quick reads move in a few round trips. */
size_t repeat_budget_allowance(const struct repeat_budget *budget, struct repeat_counts counts,
                               uint64_t now_ms);

#endif
