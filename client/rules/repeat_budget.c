#include "client/rules/repeat_budget.h"

#include "client/rules/limits.h"

void repeat_budget_spend(struct repeat_budget *budget, uint64_t now_ms)
{
    const uint64_t full_ms =
        (budget->full_ms > now_ms ? budget->full_ms : now_ms) + REPEAT_TOKEN_MS;
    const uint64_t latest_ms =
        now_ms + (uint64_t)REPEAT_TOKENS_MAX * REPEAT_TOKEN_MS + REPEAT_DEBT_MS;
    budget->full_ms = full_ms < latest_ms ? full_ms : latest_ms;
}

size_t repeat_budget_allowance(const struct repeat_budget *budget, struct repeat_counts counts,
                               uint64_t now_ms)
{
    const uint64_t filling_ms = budget->full_ms > now_ms ? budget->full_ms - now_ms : 0;
    const size_t spent = (size_t)((filling_ms + REPEAT_TOKEN_MS - 1) / REPEAT_TOKEN_MS);
    if (spent >= REPEAT_TOKENS_MAX) {
        return 0;
    }
    const size_t at_once = 1 + counts.answered * (REPEAT_TOKENS_MAX - spent) / REPEAT_TOKENS_MAX;
    return at_once > counts.pending ? at_once - counts.pending : 0;
}
