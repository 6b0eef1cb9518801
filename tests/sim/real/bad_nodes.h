/*
 * Nodes that turn bad but do not die, and the checker of who pays for that: no view may exclude a
 * healthy node or set it aside, unless a bad node has the last copy of a slot.
 */
#ifndef TORC_TESTS_SIM_REAL_BAD_NODES_H
#define TORC_TESTS_SIM_REAL_BAD_NODES_H

#include "ring/view/view.h"
#include "tests/sim/real/host.h"

#define PACKET_SIZE_MAX 1372            /* of the payload, on a link with an MTU of 1400 */
#define BAD_NODE_FADE_TIME (3 * SECOND) /* for which probes still find that a cured node lags */

/* Only links between nodes are affected. */
enum defect {
    DEFECT_NONE,
    DEFECT_LOSES_LARGE, /* packets above PACKET_SIZE_MAX vanish in both directions */
    DEFECT_SENDS_NO_LARGE,
    DEFECT_GETS_NO_LARGE,
    DEFECT_LATE,      /* by 100 ms */
    DEFECT_LOSSY,     /* 20 % of the packets that it sends */
    DEFECT_NARROW,    /* 1 Mbit/s in each direction */
    DEFECT_MODEST,    /* 20 Mbit/s */
    DEFECT_STARVED,   /* it runs for 10 ms in every 200 */
    DEFECT_FREEZES,   /* for one and a half leases in every five */
    DEFECT_SLOW_DISK, /* a sync takes 300 ms */
    DEFECTS
};

/* The defect lasts until it is cured, also through a restart. A host has one at a time. */
void bad_node_begin(const struct host *host, enum defect defect);
/* Returns when the host's process runs freely again. */
void bad_node_cure(const struct host *host);
/* A fault of the random runs. Returns when it has ended. `is_alone`: the cluster is whole, and no
 * other fault begins meanwhile. */
void bad_node_happen(const struct host *host, bool is_alone);

/* From now on the checker takes all other hosts for healthy. Further calls add bad hosts. */
void bad_nodes_check_begin(const struct host *bad);
void bad_nodes_check_end(void);

/* What the views have said of a host's node since the run began. */
struct standing {
    struct view_node now;                 /* in the newest view */
    unsigned namings, asides, exclusions; /* how often each has begun */
    uint64_t excluded_at;                 /* the last time */
};

const struct standing *bad_nodes_standing(const struct host *host);
/* The most nodes that one view has set aside. */
unsigned bad_nodes_most_set_aside(void);

#endif
