#include "node/core/slots/slot_turns.h"

void slot_await(const struct worker *thread, struct slot *slot)
{
    if (!thread->is_helper && (atomic_load(&slot->waiting_workers) & thread->bit) == 0) {
        atomic_fetch_or(&slot->waiting_workers, thread->bit);
    }
}
