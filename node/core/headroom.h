/*
 * Room under --memory for copies of large values: replies, arguments while they are stored,
 * effects, Lua's strings. Whoever is about to make one reserves it in the ledger, and waits until
 * eviction and compaction have made that room. The measure is the resident size, so earlier copies
 * count too.
 *
 * If there will be no room, a request that can fail as a whole is refused. Other copies are made
 * anyway: plain reads, and effects at a replica. For those, other nodes evict too if they must:
 * see memory/replica_room.h. But such a read first waits until earlier replies have left.
 */
#ifndef TORC_NODE_CORE_HEADROOM_H
#define TORC_NODE_CORE_HEADROOM_H

#include "base/attributes.h"
#include "node/core/ledger.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;
struct worker;

#define HEADROOM_ERROR                                                                             \
    "OOM command not allowed when used memory > 'maxmemory': there is no room for the copies of "  \
    "its values"

/* Somebody who waits until replies have left. Zeroed = it does not. */
struct reply_waiter {
    struct ledger_waiter waiter;
    bool starves; /* it counts in ledger.starving */
};

/* The claim of one link or helper. Zeroed = none. */
struct headroom {
    struct reservation reservation; /* while it is its turn */
    struct ledger_waiter waiter;
    struct reply_waiter behind;
    uint64_t judged_ms; /* how long it had waited when it last set the ceiling for eviction */
    int64_t led;        /* node_led_memory at that time */
    bool copies;        /* it counts in ledger.copiers */
    bool granted;       /* of a link */
    /* of a helper, until its task ends */
    uint64_t unasked;  /* bytes of small copies since it last asked */
    uint64_t asked_ms; /* when that ended */
    bool can_undo;     /* a script or a transaction runs, which fails as a whole if `refused` */
    bool loads;        /* files. Nobody evicts meanwhile, so only compaction can make room */
    bool refused;
};

/* Asks the primaries to shrink this node's copies, which have `copied` bytes, by `lacking` bytes.
 * False: they cannot. Any thread. */
bool headroom_shrink_copies(struct node *node, int64_t copied, int64_t lacking);

/* True if replies that clients have not read have put the node under pressure. Any thread. */
bool headroom_lacks_for_replies(const struct node *node);
/* True if the waiter is to wait for that to end. Otherwise, or without `wanted`, its wait is over.
 */
bool headroom_await_replies(struct node *node, struct reply_waiter *waiter, bool wanted);

/* For a link: true if the copy may be made now. Otherwise ask again soon. */
bool headroom_ask(struct node *node, struct headroom *claim, uint64_t size) TORC_MUST_USE;
/* The copies have been made, or are not wanted. */
void headroom_end(struct node *node, struct headroom *claim);

/* A helper sleeps until there is room; a worker makes only small copies, and never waits. `kept`:
 * bytes that cannot be evicted meanwhile. False: there is no room, and thread->headroom.refused is
 * set. */
bool headroom_await(struct worker *thread, uint64_t size, uint64_t kept) TORC_MUST_USE;
/* The same, but only looks, and evicts nothing: before work that will ask in several steps. */
bool headroom_is_possible(struct worker *helper, uint64_t size, uint64_t kept) TORC_MUST_USE;
/* For small copies that add up, on any thread. True if the node is far beyond its limit with this
 * one, so that eviction does not keep up. */
bool headroom_is_used_up(struct node *node, uint64_t size);
/* For a task that may run for long: lets others have their turn if its last copy is old. */
void headroom_pass_turn(struct worker *helper);
/* Calls the handler. A helper first makes room for what it copies, or replies HEADROOM_ERROR. */
void headroom_call(struct call *call);
/* Call it after a write. A large value may exceed all the room for keys that are new, and would be
 * evicted at once. So it counts as read twice. Slot lock held. */
void headroom_protect_value(const struct call *call);

#endif
