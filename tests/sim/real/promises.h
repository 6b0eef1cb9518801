/*
 * What persistence has promised: from the mode, the replies to SAVE, and what has happened to the
 * nodes, it follows which writes an outage may lose. It knows only what an operator knows.
 */
#ifndef TORC_TESTS_SIM_REAL_PROMISES_H
#define TORC_TESTS_SIM_REAL_PROMISES_H

#include "tests/sim/real/scenario.h"

/* What clients know of a write, as times. */
struct write_times {
    uint64_t sent;
    uint64_t known;   /* it was acknowledged or shown; NEVER = not yet */
    uint64_t synced;  /* WAITAOF has said so; NEVER = not yet */
    uint64_t shown;   /* the last read that has shown it was sent; 0 = none */
    uint64_t checked; /* the same for a read of all keys */
};

enum loss {
    LOSS_NONE,
    LOSS_TO_ONE_MOMENT, /* all nodes have lost their memory together */
    LOSS_IN_SOME_SLOTS, /* a transaction may be torn, and later writes may have survived */
};

/* The worst that may have happened to that write. */
enum loss promises_allow(const struct write_times *write);
/* When the last node of the last outage of all nodes has ended; 0 = there was none. */
uint64_t promises_last_blackout(void);

/* ---- what the operator does ---- */

void promises_ask_for_mode(enum persist_mode mode);
/* The reply to that was OK. */
void promises_get_mode(void);
/* The weakest that the cluster may be in. */
enum persist_mode promises_mode(void);
/* A SAVE that was sent at that time has succeeded. */
void promises_saved(uint64_t sent);

/* ---- what happens ---- */

/* All nodes are up, and no fault is under way. */
void promises_all_well(void);
/* A fault begins that may take a node out of the view. */
void promises_trouble(void);
void promises_node_ends(const struct host *host, bool in_order);
void promises_node_is_removed(void);
void promises_node_starts(const struct host *host);

#endif
