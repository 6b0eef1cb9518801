/*
 * Keeps keymiss events (class m of keyspace notifications) exact in transactions over several
 * slots. A command on several slots is carried out with reads that the client has not sent. These
 * reads are *probes*, and must not raise keymiss. docs/internals/protocol.md, "Transactions over
 * slots", has the format.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_PROBE_H
#define TORC_NODE_TRANSACTIONS_PLAN_PROBE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct node;
struct plan;

/* True if keymiss events are enabled. A transaction then locks every slot exclusively, so that the
 * events can wait there for the decision (core/slots/held_events.h), and its scripts do not read
 * speculatively. */
bool misses_have_events(const struct node *node);

#define PROBE_ARGUMENTS_MAX 3
/* Adds a probe of the key argv[1] to the round. Large arguments are borrowed until the round's
 * steps are dropped. 0 or TORC_ENOMEM. */
int probe_add(struct plan *plan, const struct node *node, const struct bytes *argv,
              size_t argc) TORC_MUST_USE;

#endif
