/*
 * Decides which reads may run in a slot that a transaction has locked: see replication/copy_lock.h.
 * Such a call changes nothing. If it meets an expired key, or one that it must not read, it sets
 * *must_wait, and its reply is dropped. Slot lock held.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_LOCKED_READ_H
#define TORC_NODE_REQUESTS_EXECUTE_LOCKED_READ_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command;
struct worker;

/* True if the command only reads, and names no key that the transaction has written. Each command
 * inside a script or a batch must be checked again. */
bool locked_read_may_run(struct worker *thread, uint16_t slot, const struct command *command,
                         const struct bytes *argv, size_t argc);

#endif
