/*
 * Keeps strays (ring/view/key_groups_sweep.h) away from clients. The rule: a node searches its
 * copies before it brings back a slot that has no owner up. If it finds a stray, it comes up only
 * under a view that has a sweep. So it does not matter how the slot has gone back in time.
 *
 * Each run of a node searches at least once, for strays in files of an earlier release. A node
 * with salvaged slots asks for gathering too, and has applied the view only when it has gathered.
 * Control thread.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_SWEEP_DRIVER_H
#define TORC_NODE_CONTROL_VIEWS_SWEEP_DRIVER_H

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct readiness;

struct sweep_driver {
    struct control_thread *thread;
    const struct readiness *readiness;
    uint64_t searching_epoch; /* in which the last search was ordered */
    uint64_t searched_epoch;  /* the same, of the last search that has ended; 0 = none has */
    bool wants_sweep;         /* until a view has one */
    uint64_t gather_version;  /* of the last groups that were seen to gather */
    uint64_t gather_seen_ms;
    /* Since the node has salvaged slots. It asks only once, because all clients wait. */
    bool has_seen_gathering;
    uint64_t waits_epoch; /* of the view under which the node waits for a sweep */
    uint64_t waits_since_ms;
    uint64_t propose_at_ms;
};

void sweep_driver_tick(struct sweep_driver *driver);
/* Call it when all copies have the roles that the view gives them. False: the node must not yet
 * report the view as applied. */
bool sweep_driver_may_complete(struct sweep_driver *driver);

#endif
