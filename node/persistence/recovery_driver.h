/*
 * Brings slots back from the files. A recovery runs under each view in which this node is syncing
 * and some slots have no owner up. The node makes a plan (replication/disk/recovery.h) and follows
 * it. Until it has done so, it takes no slot over, and answers no takeover request. If it lacks
 * slots, it also waits for the view that marks it. Control thread.
 *
 *                the node has files
 *      NONE ───► READING ───► ASKING ───► LOADING
 *        │                     ▲ │ ▲         │
 *        └─────────────────────┘ │ └─────────┘ it plans again, to see what is left
 *                                ▼
 *                     NONE, WAITING or STUCK
 *
 * While slots have no owner up, the node asks again every second and after each view, whatever the
 * last plan was. So NONE, WAITING and STUCK can lead wherever ASKING can. READING and LOADING end
 * only when the loader is done. The stages are `enum recovery_stage`, which INFO shows.
 */
#ifndef TORC_NODE_PERSISTENCE_RECOVERY_DRIVER_H
#define TORC_NODE_PERSISTENCE_RECOVERY_DRIVER_H

#include "node/persistence/files/loader.h"
#include "node/persistence/persistence.h"

struct recovery_driver {
    enum recovery_stage stage;
    struct loader loader;
    bool has_plan;             /* loader.plan is for this view, and nothing was loaded since */
    bool accepts_loss;         /* TORC.RECOVER ACCEPT-LOSS */
    bool lacks_all_files;      /* see recovery_driver_awaits_folder */
    bool lacks_slots;          /* see persistence_lacks_slots */
    bool doubts_own_files;     /* stays set: a node that comes up no longer shows its cuts */
    struct slot_set salvaged;  /* see persistence_salvaged */
    uint64_t salvaged_epoch;   /* of the last load of such slots; 0 = there are none */
    bool writes_thinned;       /* LOADING: the loader is done, and its checkpoint is not */
    struct holdings **answers; /* by view->nodes; owned. NULL while this node is not asking */
    size_t answer_count;
    struct holdings own;                                 /* this node's last answer */
    uint64_t ask_at_ms, scan_at_ms, say_at_ms, began_ms; /* monotonic clock */

    /* for INFO */
    uint64_t began_wall_ms;
    uint64_t damaged_files, total_bytes;
    unsigned waiting_slots;
    struct node_id awaited;
};

void recovery_driver_deinit(struct recovery_driver *recovery);
void recovery_driver_follow_view(struct persistence_driver *driver);
/* `kind` is MESSAGE_ASK or MESSAGE_HOLDINGS; any other is ignored. */
void recovery_driver_receive(struct persistence_driver *driver, size_t sender, uint8_t kind,
                             struct bytes content);
void recovery_driver_step(struct persistence_driver *driver, uint64_t now_ms);
void recovery_driver_accept_loss(struct persistence_driver *driver);
/* True if this node's files do not count, or the scan has found no damage in them. */
bool recovery_driver_rules_out_damage(const struct persistence_driver *driver);
/* True if the scan is over, and the recovery does not use the loader now. */
bool recovery_driver_may_recheck(const struct recovery_driver *recovery);
/* True while the log must stay closed under `view`. The node has started without any of its files,
 * and some slot is not served. If its disk is not mounted yet, the mount would hide a new segment,
 * and the next start would take that for damage. */
bool recovery_driver_awaits_folder(const struct persistence_driver *driver,
                                   const struct view *view);

#endif
