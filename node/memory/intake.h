/*
 * Limits the memory of requests and effects while they arrive, at a node with --memory. A message
 * of 1 MiB or more is reserved in the ledger, and read only as fast as eviction and compaction make
 * room for it. For a smaller request, a client reserves a buffer out of free memory. Requests of a
 * few KiB need no reservation, so that small commands always get through.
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
/* The largest request that needs no reservation; also the size of a read while memory is short. */
#define INTAKE_SMALL (4u * 1024)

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
/* As intake_ask, for a client's buffer that needs `size` bytes and has `filled` bytes already. */
enum intake_answer intake_ask_for_buffer(struct node *node, struct reservation *buffer,
                                         uint64_t size, uint64_t filled,
                                         struct ledger_waiter *waiter) TORC_MUST_USE;
/* Call it for a buffer whose client has sent nothing for `idle_ms`, while other clients wait for
 * memory. The buffer may lose its unfilled part. False: the node cannot spare the buffer's memory,
 * so refuse the request. `in_value`: the client has stopped within a long argument. */
bool intake_may_stall(struct node *node, struct reservation *buffer, uint64_t idle_ms,
                      bool in_value) TORC_MUST_USE;
/* True if input from clients is to be read only INTAKE_SMALL bytes at a time. */
static inline bool intake_is_short(const struct ledger *ledger)
{
    return ledger_is_under_pressure(ledger) || ledger_has_queue(ledger, ACCOUNT_CLIENT_BUFFERS);
}

#endif
