/*
 * How the cluster saves one moment on all disks. A *cut* k is the state after all effects with a
 * count below k (cut.h). The *leader* of the rounds is the first node in the view's list that is
 * up; it is not a slot's primary. It begins a round twice a second. A round belongs to one view,
 * and has three messages from the leader:
 *
 *      DRAIN k ──► each node raises its counter to k, and waits until its replicas have
 *                  acknowledged all earlier effects ──► DRAINED
 *      CLAIM k ──► each owner's log now has every effect below k. The node writes a record that
 *                  says so, its *claim*, and syncs its files ──► CLAIMED
 *      PROGRESS    k is durable if every slot has an owner that has claimed k
 *
 * The leader skips CLAIM if nothing has changed, or if too few nodes are ready. While slots move,
 * one of the new owners must have claimed k too. So the last durable cut of a slot is always on the
 * disk of a node that the ring places the slot on.
 *
 * Messages may be lost or repeated. docs/internals/protocol.md, "Cuts", is normative. Pure; one
 * owner.
 */
#ifndef TORC_REPLICATION_DISK_CUT_ROUNDS_H
#define TORC_REPLICATION_DISK_CUT_ROUNDS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

#define CUT_PERIOD_MS 500

/* What is saved and what is asked for, in the whole cluster. Every message carries it. The fields
 * are counts, which only grow, unless their name says otherwise; 0 = none. */
struct cut_progress {
    uint64_t durable; /* the newest cut that is on disk for every slot that is served */
    uint64_t covered; /* all writes below it are on disk; above `durable` in an idle cluster */
    uint64_t saved;   /* as `covered`, of a round in which no node was writing a first checkpoint */
    uint64_t everywhere; /* as `covered`, but on the disk of every owner */
    uint64_t failed;     /* the newest cut that failing disks have kept from becoming durable */
    uint64_t wanted;     /* somebody waits until `saved` is above this count */
    uint64_t rewrite;    /* the count of the last BGREWRITEAOF */
    uint64_t rewritten;  /* the count of the last BGREWRITEAOF that all nodes have finished */
    uint64_t covered_ms; /* the time of `covered`; wall clock */
    uint64_t saved_ms;   /* the time of `saved`; wall clock */
    uint64_t movable;    /* new owners of moving slots have synced what they got below this count */
};

/* Keeps the higher of each count. A time goes with its count, since a clock may be set back. */
void cut_progress_merge(struct cut_progress *progress, const struct cut_progress *other);

enum cut_message_kind {
    CUT_NO_MESSAGE = 0, /* never sent */
    CUT_DRAIN = 1,
    CUT_DRAINED = 2,
    CUT_CLAIM = 3,
    CUT_CLAIMED = 4,
    CUT_PROGRESS = 5,
    CUT_POLL = 6, /* any node asks for the others' counters; `cut` is the number of the poll */
    CUT_POLLED = 7,
};

/* A node's answer to the leader. */
enum cut_state {
    CUT_SILENT,    /* no answer yet */
    CUT_READY,     /* the node can claim the cut; in CUT_CLAIMED, it has claimed it */
    CUT_UNCHANGED, /* as CUT_READY, and the node has logged nothing since the durable cut */
    CUT_PREPARING, /* the node is writing its first checkpoint, or its disk is slow */
    CUT_FAILING,   /* the node cannot write to its disk */
};

struct cut_message {
    uint8_t kind;  /* enum cut_message_kind */
    uint8_t state; /* answers: enum cut_state */
    bool logs;     /* from the leader: nodes are to keep their logs open. False between snapshots */
    uint64_t epoch; /* of the sender's view */
    uint64_t cut;
    uint64_t counter;   /* of the sender */
    uint64_t wall_ms;   /* from the leader: when the round began */
    uint64_t rewritten; /* answers: the last BGREWRITEAOF that the sender has finished */
    struct cut_progress progress;
};

void cut_message_encode(const struct cut_message *message, struct buf *out);
int cut_message_decode(struct bytes input, struct cut_message *out) TORC_MUST_USE;

/* The node that leads the rounds, as an index in view->nodes; -1 = this view has no rounds. */
int cut_rounds_leader(const struct view *view);

/* Zeroed = this node has not led yet. */
struct cut_leader {
    /* The message of the present stage. Its kind is the state of the round:
     *
     *      NO_MESSAGE ──► DRAIN ──► CLAIM ──► PROGRESS ──► NO_MESSAGE
     *                       └────────────────────▲              a new view ends any stage
     */
    struct cut_message round;
    uint64_t began_ms, sent_ms, stage_ms; /* of the round, message and stage; monotonic clock */
    uint64_t snapshot_ms;                 /* when a snapshot was last under way; monotonic clock */
    uint64_t shape;                       /* a hash of who owned what at the last snapshot */
    uint64_t rewritten;                   /* the lowest `rewritten` in the answers of this round */
    uint8_t states[NODES_MAX];            /* enum cut_state, by view->nodes */
    bool was_preparing;                   /* some node has answered DRAIN with CUT_PREPARING */
};

struct cut_clock {
    uint64_t now_ms, wall_ms;
    uint64_t counter;
    uint64_t snapshot_every_ms; /* 0 = never */
};

/* Takes an answer of view->nodes[node]. */
void cut_leader_receive(struct cut_leader *leader, size_t node, const struct cut_message *answer);
/* Does what is due, and updates *progress. True: *out is to be sent to every node that is not down,
 * this one included. */
bool cut_leader_step(struct cut_leader *leader, const struct view *view,
                     const struct cut_clock *clock, struct cut_progress *progress,
                     struct cut_message *out);
/* When cut_leader_step is due again, unless an answer, a view or new progress comes first. */
uint64_t cut_leader_due_ms(const struct cut_leader *leader, const struct cut_progress *progress,
                           uint64_t now_ms);

/* A node's counter may lag behind that of a write which another node has acknowledged. So whoever
 * waits for a cut with all earlier writes first hears from every node, under one view. */
struct cut_poll {
    uint64_t wanted, begun, done; /* numbers of polls */
    uint64_t epoch, repeat_ms;
    bool has_answered[NODES_MAX]; /* by view->nodes */
};

/* Asks for a poll that begins after this call, and returns its number. The poll is over when `done`
 * has reached that number. */
uint64_t cut_poll_want(struct cut_poll *poll);
/* Takes an answer of view->nodes[node]. */
void cut_poll_receive(struct cut_poll *poll, size_t node, const struct cut_message *answer);
/* As cut_leader_step. While a poll is under way, the next step is due at `repeat_ms`. */
bool cut_poll_step(struct cut_poll *poll, const struct view *view, uint64_t now_ms,
                   struct cut_message *out);

#endif
