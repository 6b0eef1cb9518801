/*
 * Key misses (class m of keyspace events) in transactions over slots. A command on several slots is
 * made of reads that the client has not sent. These *probes* must not report a miss.
 * docs/internals/protocol.md, "Transactions over slots", has the format.
 */
#ifndef TORC_NODE_TRANSACTIONS_PROBE_H
#define TORC_NODE_TRANSACTIONS_PROBE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct node;
struct plan;

/* True if misses have events. Then a transaction holds each slot alone, where they wait for the
 * decision (core/held_events.h), and its scripts read nothing on a guess. */
bool misses_have_events(const struct node *node);

#define PROBE_ARGUMENTS_MAX 3
/* Adds a command to the round that reads the key argv[1]. Large arguments are borrowed until the
 * round's steps are forgotten. 0 or TORC_ENOMEM. */
int probe_add(struct plan *plan, const struct node *node, const struct bytes *argv,
              size_t argc) TORC_MUST_USE;

#endif
