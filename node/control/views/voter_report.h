/*
 * What this node reports to the voters: whether it has applied the present view, which slots may
 * move, which replicas delay writes, and whether it wants to leave. Control thread.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_VOTER_REPORT_H
#define TORC_NODE_CONTROL_VIEWS_VOTER_REPORT_H

#include "base/limits.h"
#include "node/control/views/held_writes.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct readiness;
struct sweep_driver;

struct voter_report {
    struct control_thread *thread;
    struct readiness *readiness;
    struct sweep_driver *sweeps;

    _Atomic uint64_t complete_epoch; /* of the view that is applied; any thread may read it */
    uint64_t look_at_ms;             /* when to check next whether the view is applied */
    uint64_t moves_at_ms;            /* when to check next which slots may move */
    uint64_t ready_since_ms; /* since when some slots have been ready to move; 0 = none are */
    bool any_ready;          /* `ready` is reported */
    uint8_t ready[SLOT_COUNT / 8];
    uint8_t on_disk[SLOT_COUNT / 8]; /* ready slots that are on their new owners' disks */
    uint8_t syncing[SLOT_COUNT / 8]; /* becomes `on_disk` after a sync; if `is_syncing` */
    bool is_syncing;
    uint64_t sync_count;               /* see persistence_lets_move */
    uint64_t watched[SLOT_COUNT / 64]; /* see view_progress_look_at */
    struct held_writes held;
    uint64_t machine_room_bytes; /* without --memory: see capacity.room_bytes */
    uint64_t machine_at_ms;      /* when to look at the machine next */
};

/* Does the checks that are due, and passes the result to the quorum. */
void voter_report_update(struct voter_report *report, uint64_t now_ms);
/* Drops what it has noted of a peer that was forgotten. */
void voter_report_forget_peer(struct voter_report *report, uint16_t peer);
/* Forgets the results that belong to the view before the one just installed. */
void voter_report_view_changed(struct voter_report *report);

#endif
