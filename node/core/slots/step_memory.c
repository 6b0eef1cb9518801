#include "node/core/slots/step_memory.h"

#include "node/core/node.h"
#include "replication/copy_transaction.h"

void step_memory_count(struct node *node, struct slot *slot)
{
    size_t bytes = 0;
    if (ledger_watermark(node, WATERMARK_LIMIT) != 0) {
        bytes = copy_transaction_memory(&slot->copy);
        bytes = bytes < STEP_MEMORY_MAX ? bytes : STEP_MEMORY_MAX;
    }
    if (bytes != slot->step_bytes) {
        ledger_enter(node, ACCOUNT_STEPS, (int64_t)bytes - slot->step_bytes);
        slot->step_bytes = (uint32_t)bytes;
        node_note_transaction(node, slot); /* so that the scan comes back to the slot */
    }
}
