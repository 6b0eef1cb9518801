#include "node/core/excess.h"

int64_t excess_noise(const struct node *node)
{
    return (int64_t)ledger_mark(node, MARK_OVER) - (int64_t)ledger_mark(node, MARK_LIMIT);
}

int64_t excess_passing(const struct node *node)
{
    return excess_of_buffers(node) + (int64_t)(ledger_requests(&node->ledger) +
                                               ledger_balance(&node->ledger, ACCOUNT_REPLIES) +
                                               ledger_balance(&node->ledger, ACCOUNT_READ_AHEAD));
}

int64_t excess_arriving(const struct ledger *ledger)
{
    return (int64_t)(ledger_balance(ledger, ACCOUNT_EFFECTS) +
                     ledger_balance(ledger, ACCOUNT_REFILLS));
}

int64_t excess_of_all(const struct node *node, uint64_t limit)
{
    return node_kept_memory(node) + excess_passing(node) + excess_arriving(&node->ledger) -
           (int64_t)ledger_data_part(limit, &node->ledger.overhead);
}

bool excess_reserve_refill(struct node *node, uint64_t size, bool makes_room)
{
    struct ledger *ledger = &node->ledger;
    const uint64_t mark = ledger_mark(node, MARK_FULL);
    const bool is_alone = ledger_balance(ledger, ACCOUNT_REFILLS) == 0;
    ledger_enter(node, ACCOUNT_REFILLS, (int64_t)size); /* first, so that other workers see it */
    /* Allow for noise: a node that was full must get back all the slots that it had. */
    const int64_t excess = excess_of_all(node, mark) - excess_noise(node);
    if (mark == 0 || excess + (int64_t)node_freeing(node) <= 0) {
        atomic_store(&ledger->refusing, 0); /* or the refill would count twice */
        atomic_store(&ledger->refused, 0);
        return true;
    }
    ledger_enter(node, ACCOUNT_REFILLS, -(int64_t)size);
    if (makes_room && is_alone && excess > 0) {
        atomic_store(&ledger->refusing, size);
    }
    return false;
}
