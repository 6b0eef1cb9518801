/*
 * Large requests and effects while they arrive. With --memory, one of a megabyte and more is
 * reserved in the ledger, and read only as fast as eviction and compaction make room for it.
 * Smaller ones reserve nothing, but clients who send many bytes wait while the node is full.
 */
#ifndef TORC_NODE_MEMORY_INTAKE_H
#define TORC_NODE_MEMORY_INTAKE_H

#include "base/attributes.h"
#include "node/core/ledger.h"

#include <stdbool.h>
#include <stdint.h>

struct worker;

#define INTAKE_SIZE_MIN (1024u * 1024) /* smaller requests need not ask */
#define INTAKE_STEP (1024u * 1024)
#define INTAKE_BURST (16u * 1024) /* whoever sends so much at once is paced */

/* The error for a request that is refused. */
#define INTAKE_ERROR                                                                               \
    "OOM command not allowed when used memory > 'maxmemory': there is no room for a request of "   \
    "this size"

enum intake_answer {
    INTAKE_READ,   /* read the next INTAKE_STEP bytes */
    INTAKE_WAIT,   /* ask again at the next tick, or call ledger_stop_waiting */
    INTAKE_REFUSE, /* there is no room for the request, and there will be none */
};

/* Asks whether more may be read of a request or effect that has `size` bytes. An effect is never
 * refused. This worker; no slot lock may be held. */
enum intake_answer intake_ask(struct worker *worker, struct reservation *reservation,
                              enum account account, uint64_t size,
                              struct ledger_waiter *waiter) TORC_MUST_USE;
/* True if a client that sends many smaller requests has to wait. Evicted keys free their pages only
 * after compaction, which a burst of writes would outrun. Call ledger_stop_waiting afterwards. */
bool intake_must_pause(struct node *node, struct ledger_waiter *waiter) TORC_MUST_USE;

#endif
