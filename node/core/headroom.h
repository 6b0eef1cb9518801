/*
 * Room under --memory for a second copy of a large value: a reply, or an argument while it is being
 * stored. Whoever is about to make one waits until eviction and compaction have made that room,
 * one at a time. Nobody is refused: after some seconds the copy is made anyway. Any thread.
 */
#ifndef TORC_NODE_CORE_HEADROOM_H
#define TORC_NODE_CORE_HEADROOM_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command;
struct node;

/* One claim. Zeroed = none. */
struct headroom {
    uint64_t since_ms; /* when it began to wait; monotonic clock */
    bool has_turn;     /* node->headroom_bytes is this one's */
    bool granted;
};

/* True if the copy may be made now. Otherwise ask again soon. */
bool headroom_ask(struct node *node, struct headroom *claim, uint64_t size) TORC_MUST_USE;
/* For helpers: sleeps until it may. */
void headroom_await(struct node *node, struct headroom *claim, uint64_t size);
/* The copy has been made, or is not wanted. */
void headroom_end(struct node *node, struct headroom *claim);

/* How much of its arguments a command holds twice while it stores them. */
uint64_t headroom_for_arguments(const struct command *command, const struct bytes *argv,
                                size_t argc);

#endif
