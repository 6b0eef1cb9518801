/*
 * How the cluster makes a cut (cut.h) durable. The first node that is up leads a round, twice a
 * second, and each round belongs to one view. Pure; one owner.
 *
 *      PASS k ──► each node raises its counter to k, and waits until the members of the slots
 *                 that it leads have acknowledged all that came before ──► PASSED
 *      CLAIM k ─► so each owner's log has every effect below k. It says so in its files, and syncs
 *                 them ──► CLAIMED
 *      NEWS       k is durable, if every slot has an owner that has claimed it
 *
 * While slots move, one of the new owners must have claimed it too. So the last durable cut of a
 * slot is always on the disk of a node that the ring places there.
 *
 * A message may be lost or repeated. docs/internals/protocol.md, "Cuts", is normative.
 */
#ifndef TORC_REPLICATION_DISK_CUT_ROUNDS_H
#define TORC_REPLICATION_DISK_CUT_ROUNDS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "ring/view.h"

#include <stdbool.h>
#include <stdint.h>

#define CUT_PERIOD_MS 500

/* Every message carries it. The numbers are counts, and only grow; 0 = none. */
struct cut_news {
    uint64_t durable;    /* the last cut that is */
    uint64_t covered;    /* files have all below it: `durable`, or later if nothing has changed */
    uint64_t saved;      /* the same, and no node was still writing its copies */
    uint64_t everywhere; /* the same, and every owner has claimed it */
    uint64_t failed;     /* disks that fail have kept this cut from becoming durable */
    uint64_t wanted;     /* somebody waits until `saved` is higher */
    uint64_t rewrite;    /* somebody has asked all nodes for a new generation, at this count */
    uint64_t rewritten;  /* all have written the one that was asked for at this count */
    uint64_t covered_ms; /* when `covered` was; wall clock */
    uint64_t saved_ms;
    uint64_t movable; /* slots that their new owners had below this count are on their disks */
};

void cut_news_merge(struct cut_news *news, const struct cut_news *other);

enum cut_message_kind {
    CUT_PASS = 1,
    CUT_PASSED = 2,
    CUT_CLAIM = 3,
    CUT_CLAIMED = 4,
    CUT_NEWS = 5,
    CUT_POLL = 6, /* any node asks for the others' counters; `cut` is its number for that */
    CUT_POLLED = 7,
};

enum cut_state {
    CUT_SILENT,    /* no answer yet */
    CUT_READY,     /* it can claim the cut; in CUT_CLAIMED, it has */
    CUT_UNCHANGED, /* the same, and it has written nothing since the durable cut */
    CUT_PREPARING, /* its copies are being written, or its disk is slow */
    CUT_FAILING,
};

struct cut_message {
    uint8_t kind;   /* enum cut_message_kind */
    uint8_t state;  /* answers: enum cut_state */
    bool logs;      /* of the leader: false between two snapshots */
    uint64_t epoch; /* of the sender's view */
    uint64_t cut;
    uint64_t counter;   /* of the sender */
    uint64_t wall_ms;   /* of the leader: when the round began */
    uint64_t rewritten; /* answers: as in the news, of the sender alone */
    struct cut_news news;
};

void cut_message_encode(const struct cut_message *message, struct buf *out);
int cut_message_decode(struct bytes input, struct cut_message *out) TORC_MUST_USE;

/* The node that leads the rounds, in view->nodes; -1 = there are none under this view. */
int cut_rounds_leader(const struct view *view);

/* Zeroed = it has not led yet. */
struct cut_leader {
    struct cut_message round; /* what it has sent last; kind 0 = no round is under way */
    uint64_t began_ms, sent_ms, stage_ms; /* monotonic clock */
    uint64_t snapshot_ms;                 /* the same: when the last one was wanted */
    uint64_t shape;                       /* of the cluster at that time */
    uint64_t rewritten;                   /* the least that the answers have said */
    uint8_t states[NODES_MAX];            /* enum cut_state, by view->nodes */
    bool was_preparing;                   /* a node, in its answer to PASS */
};

struct cut_clock {
    uint64_t now_ms, wall_ms;
    uint64_t counter;
    uint64_t snapshot_every_ms; /* 0 = never */
};

/* An answer of view->nodes[node]. */
void cut_leader_receive(struct cut_leader *leader, size_t node, const struct cut_message *answer);
/* Does what is due, and updates the news. True: *out is to be sent to every node that is not down,
 * this one included. */
bool cut_leader_step(struct cut_leader *leader, const struct view *view,
                     const struct cut_clock *clock, struct cut_news *news, struct cut_message *out);

/* A node's counter may lag behind that of a write which another node has acknowledged. So whoever
 * waits for a cut with all earlier writes first hears from every node, under one view. */
struct cut_poll {
    uint64_t wanted, begun, done; /* numbers of polls */
    uint64_t epoch, repeat_ms;
    bool has_answered[NODES_MAX]; /* by view->nodes */
};

/* Asks for a poll that begins after this call. It is over when `done` has reached the result. */
uint64_t cut_poll_want(struct cut_poll *poll);
/* An answer of view->nodes[node]. */
void cut_poll_receive(struct cut_poll *poll, size_t node, const struct cut_message *answer);
/* As cut_leader_step. */
bool cut_poll_step(struct cut_poll *poll, const struct view *view, uint64_t now_ms,
                   struct cut_message *out);

#endif
