/*
 * Checks all commands of a transaction before it begins (requests/execute/write_checks.h). As in
 * Redis, one command that would be refused makes the whole transaction fail. A script counts as a
 * write only if its `#!lua` line says so, or if it is a function. Any other script is checked as it
 * runs. Any thread.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_BATCH_CHECKS_H
#define TORC_NODE_TRANSACTIONS_BATCH_BATCH_CHECKS_H

#include "node/requests/execute/write_checks.h"

/* Why the whole request must be refused, if it must. It is a batch (batch.h), or one command. A
 * script outside of a batch passes, because it checks itself. */
enum write_refusal batch_check_writes(struct worker *thread, const struct write_limits *limits,
                                      uint16_t database, const struct bytes *argv,
                                      size_t argc) TORC_MUST_USE;

#endif
