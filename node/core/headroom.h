/*
 * Reserves room under --memory for the copies that a command makes of large values: replies,
 * arguments being stored, effects, Lua strings. Only helper threads make such copies, and they
 * sleep until there is room (ledger.h).
 *
 * If no room can be made, a request that can fail as a whole is refused. Plain reads, and effects
 * at a replica, make their copies anyway.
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

/* A helper's state, until its task ends. Zeroed at first. */
struct headroom {
    struct reservation reservation; /* for the copy that is being made */
    uint64_t unasked;               /* bytes of small copies since it last asked for room */
    bool can_undo; /* a script or a transaction runs, which fails as a whole if `refused` */
    bool loads;    /* it loads data files, and makes room itself: see persistence/files/load.h */
    bool refused;
};

/* A helper sleeps until there is room; a worker makes only small copies, and never waits. `kept`:
 * bytes that cannot be evicted meanwhile. False: there is no room, and thread->headroom.refused is
 * set. */
bool headroom_await(struct worker *thread, uint64_t size, uint64_t kept) TORC_MUST_USE;
/* As headroom_await, but only checks, and evicts nothing. For work that will ask in several
 * steps. */
bool headroom_is_possible(struct worker *helper, uint64_t size, uint64_t kept) TORC_MUST_USE;
/* For small copies that add up, on any thread. True if the node is so far beyond its limit with
 * `size` more bytes that eviction does not keep up. */
bool headroom_is_used_up(struct node *node, uint64_t size);
/* Call it when the copies that the thread has asked for are made. */
void headroom_pass_turn(struct worker *thread);
/* Call it when a helper's task ends. */
void headroom_end(struct worker *helper);
/* Calls the handler. A helper first makes room for what it copies, or replies HEADROOM_ERROR. With
 * compression, the call's values are noted: see value_notes.h. */
void headroom_call(struct call *call);
/* Call it after a write. A large value may exceed the eviction policy's whole share for new keys,
 * and would be evicted at once. So it is marked as read twice. Slot lock held. */
void headroom_protect_value(const struct call *call);

#endif
