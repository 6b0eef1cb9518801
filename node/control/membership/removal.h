/*
 * A node's removal from the cluster, as that node sees it. Control thread, unless marked otherwise.
 *
 * A signal asks a node to remove itself, as `torc-ring remove` would. The signal needs no password,
 * so the hook of a container can send it. The request ends with the process: a node that restarts
 * before it is removed gets its share of the slots back.
 *
 *      REMOVAL_NONE ──► REMOVAL_WAITS ◄──► REMOVAL_MOVES ──► REMOVAL_DONE ──► REMOVAL_IDLE
 *           │                ▲▼                                   ▲
 *           │      REMOVAL_LACKS_ROOM, REMOVAL_LACKS_REPLICAS     │
 *           └───────────────────── by an operator ────────────────┘
 *
 * A node that is removed stops, because its identity can never return. With --rejoin it then gives
 * up that identity, and joins as a new node. If it was removed while it served, it first waits for
 * a restart: otherwise it would undo its removal.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_REMOVAL_H
#define TORC_NODE_CONTROL_MEMBERSHIP_REMOVAL_H

#include "base/attributes.h"
#include "base/buf.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct gossip_driver;
struct leave;
struct quorum_driver;
struct settings_driver;
struct wait_log;

enum removal_state {
    REMOVAL_NONE,
    REMOVAL_WAITS,          /* for another ring change, or for the voters */
    REMOVAL_LACKS_ROOM,     /* the other nodes would have to evict keys that are persisted */
    REMOVAL_LACKS_REPLICAS, /* the other nodes could not meet --min-replicas-to-write */
    REMOVAL_MOVES,          /* its slots move, and then its vote */
    REMOVAL_DONE,           /* it is no member any more, and stops */
    REMOVAL_IDLE,           /* see SEQUEL_IDLE */
    REMOVAL_STAYS_OUT,      /* see SEQUEL_STAY_OUT */
};

/* What the process does when the node has stopped. */
enum sequel {
    SEQUEL_EXIT,
    SEQUEL_NEW_NODE, /* it starts again, with a new identity */
    SEQUEL_IDLE,     /* it starts again, and only answers probes until it is told to stop */
    /* After its flash has failed (step_down.h), it starts again with the same identity: */
    SEQUEL_NEW_FLASH,
    SEQUEL_NO_FLASH,
    SEQUEL_STAY_OUT, /* as SEQUEL_IDLE */
};

/* Times are monotonic. */
struct removal {
    /* constant */
    struct control_thread *thread;
    struct quorum_driver *quorum_driver;
    struct gossip_driver *gossip;
    struct leave *leave;
    struct wait_log *wait_log;
    const struct settings_driver *settings;

    /* any thread */
    _Atomic bool is_asked;
    _Atomic int state; /* enum removal_state */

    bool has_served; /* this run of the node has been up before its removal began */
    uint64_t step_at_ms;
    uint64_t ring_changed_ms; /* when this node last saw slots move */
    uint64_t say_at_ms;       /* when to log a refusal again */
};

/* Any thread. Asks the node to remove itself. */
void removal_ask(struct removal *removal);
/* Any thread. Appends a line on the removal, unless there is none. */
void removal_explain(const struct removal *removal, struct buf *out);
/* Any thread. */
bool removal_is_idle(const struct removal *removal);

/* Before the node joins. True, logged, if it was removed, and must go on to removal_finish.
 * `remembered` is the view of the state file, or NULL. */
bool removal_is_remembered(struct removal *removal, const struct view *remembered);
/* Does what is due. Call it at every tick. */
void removal_tick(struct removal *removal, uint64_t now_ms);
/* When all other threads have ended. With --rejoin, puts the files of a removed node aside, and
 * sets *sequel. Without it, tells systemd that the exit is no failure. TORC_EIO, logged. */
int removal_finish(struct removal *removal, enum sequel *sequel) TORC_MUST_USE;

#endif
