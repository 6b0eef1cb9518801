/*
 * This node's part in the rounds that make a cut durable (replication/disk/cut_rounds.h): it
 * answers the leader of the rounds, and is that leader if cut_rounds_leader names this node.
 * Control thread.
 *
 *             DRAIN                all is acknowledged
 *      IDLE ────────► DRAINING ─────────────────────────────────────► ANSWERED
 *        │                                                               ▲
 *        │    CLAIM                the claim is logged,                  │ synced, or not
 *        └──────────► CLAIMING ─── if the log can give it ──► SYNCING ───┘ to be had
 *
 * A later message of the leader begins DRAINING or CLAIMING from any state. A new view leads to
 * IDLE, and so does an effect that a replica has skipped.
 */
#ifndef TORC_NODE_PERSISTENCE_CUTS_DRIVER_H
#define TORC_NODE_PERSISTENCE_CUTS_DRIVER_H

#include "node/core/streams.h"
#include "replication/disk/cut_rounds.h"
#include "ring/slot_set.h"

struct persistence_driver;

enum cut_step {
    STEP_IDLE,     /* the leader has asked nothing under this view */
    STEP_DRAINING, /* waits for replicas to acknowledge, and for prepared transactions to settle */
    STEP_CLAIMING, /* waits for helpers that still apply acknowledged effects */
    STEP_SYNCING,  /* the claim is in the log; waits for the writer */
    STEP_ANSWERED, /* the answer is sent, and is sent again if the leader repeats its message */
};

/* The work on the leader's last message. */
struct cut_part {
    enum cut_step step;
    struct cut_message asked; /* zeroed in STEP_IDLE */
    enum cut_state answer;    /* STEP_ANSWERED */
    uint32_t slot;            /* the next slot to visit */
    struct ack_set acks;      /* that STEP_DRAINING waits for */
    struct buf prepared;      /* of struct prepared_slot, which STEP_DRAINING waits for */
};

/* A claim that this node has logged. */
struct own_claim {
    uint64_t cut; /* 0 = none */
    uint64_t position;
    uint32_t opening;
    uint32_t needs; /* see disk_log_needs */
};

/* The last claim of slots that return with this node, so that it is not logged again. */
struct return_claim {
    struct slot_set slots;
    uint64_t recovery_epoch;
    uint32_t opening;
};

struct cuts_driver {
    struct cut_progress progress;
    int leader;                /* in view->nodes; -1 = none */
    struct cut_leader leading; /* while this node is the leader */
    struct cut_part part;
    struct own_claim unsynced, synced;
    struct return_claim returned;
    struct cut_poll poll;
    uint64_t polled_at; /* this node's counter when some node last polled it */
};

void cuts_driver_deinit(struct cuts_driver *cuts);
void cuts_driver_follow_view(struct persistence_driver *driver);
void cuts_driver_receive(struct persistence_driver *driver, size_t sender, struct bytes content);
void cuts_driver_step(struct persistence_driver *driver, uint64_t now_ms);
/* True once this node's counter has reached the count of every write that was acknowledged before
 * the first call. *poll is 0 for the first call. */
bool cuts_driver_has_polled(struct persistence_driver *driver, uint64_t *poll, uint64_t now_ms);
/* Asks the leader for a cut above `count`; with `rewrites`, also all nodes for a new generation. */
void cuts_driver_want(struct persistence_driver *driver, uint64_t count, bool rewrites);
/* The node is about to be up: claims the slots that return with it. See
 * replication/disk/recovery.h. */
void cuts_driver_claim_return(struct persistence_driver *driver);

#endif
