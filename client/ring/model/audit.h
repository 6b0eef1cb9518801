/*
 * The logic of `torc-ring check`. It checks that every node has the same view, that each slot has
 * exactly one primary and all its replicas, and that each replica equals its primary. It reads the
 * nodes' replies, and writes a line for each problem. Pure; one owner.
 *
 *      audit_read_view, audit_read_slots      one look at all nodes, judged by audit_judge_look
 *      audit_read_start                       each node begins to compare (TORC.CHECK)
 *      audit_read_status                      again and again, until audit_is_running is false
 *      audit_read_received                    what was found then, judged by audit_judge_copies
 */
#ifndef TORC_CLIENT_RING_AUDIT_H
#define TORC_CLIENT_RING_AUDIT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/limits.h"
#include "ring/view/view.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define AUDIT_TROUBLE_SIZE 40
#define AUDIT_NAMED_MAX 20 /* differing copies that get a line; the rest are only counted */

/* One node of the view. */
struct audit_node {
    bool answers;                     /* it has answered TORC.VIEW */
    uint64_t epoch;                   /* of the node's view; 0 = the view cannot be decoded */
    bool same_view;                   /* the node's view equals audit.view */
    bool lacks_slots;                 /* it has not said which slots it leads */
    char trouble[AUDIT_TROUBLE_SIZE]; /* why it does not compare, in 33 columns; "" = it does */

    /* The node's *run*: as a primary, it has its replicas compare their slots with its own. */
    uint64_t run; /* 0 = not begun */
    bool running;
    uint64_t slots_to_check, slots_checked, slots_gone;
    uint64_t ranges_sent, ranges_unsent;
    /* What the node's replicas report about that run. */
    uint64_t ranges_compared, ranges_passed, ranges_differing;
};

/* A replica of a slot that differs from its primary. The nodes are indexes into the view. */
struct audit_difference {
    uint16_t slot, primary, replica;
};

struct audit {
    const struct view *view;            /* one reference */
    struct buf view_bytes;              /* its encoding */
    struct audit_node *nodes;           /* owned; one for each of the view's */
    uint16_t primary[SLOT_COUNT];       /* the last node that has claimed to be the primary */
    uint8_t primary_count[SLOT_COUNT];  /* how many nodes claim that; at most 255 */
    bool busy[SLOT_COUNT];              /* its primary has not compared it, because it was busy */
    struct audit_difference *differing; /* owned; in the order of slots after the judgement */
    size_t differing_count;
    size_t differing_capacity;
    uint32_t slots_changed; /* differed, but have other owners by now */
    struct buf problems;    /* lines, each with its '\n' */
    size_t problem_count;
    bool lacks_ranges; /* one problem is that copies were busy, or were being filled */
    struct buf notes;  /* lines about what could not be checked, but is no problem */
};

/* Takes a reference. 0 or TORC_ENOMEM. */
int audit_init(struct audit *out, const struct view *view) TORC_MUST_USE;
void audit_deinit(struct audit *audit);

/* Each audit_read_ function takes a reply of node `index` of the view; NULL = no reply. */

/* Reads a reply to TORC.VIEW. A later reply replaces an earlier one. */
void audit_read_view(struct audit *audit, size_t index, const redisReply *reply);
/* Reads a reply to CLUSTER SLOT-STATS SLOTSRANGE 0 16383. */
void audit_read_slots(struct audit *audit, size_t index, const redisReply *reply);
/* True if every node that answers has the audit's view. While views change, this may hold only now
 * and then. */
bool audit_agrees(const struct audit *audit);
/* True if each slot is led only by the primary that the view names. After a new view this takes a
 * moment, because the old primary serves until the new one asks it to stop. */
bool audit_primaries_fit(const struct audit *audit);
/* Records the problems with views, primaries and numbers of copies. `since_epoch` is the epoch of
 * some seconds ago. If it differs from the audit's, views are changing: then a node may have an
 * older view, and primaries are not checked. 0 or TORC_ENOMEM. */
int audit_judge_look(struct audit *audit, uint64_t since_epoch) TORC_MUST_USE;

/* Reads a reply to TORC.CHECK START. False: another check is running at that node; ask again. */
bool audit_read_start(struct audit *audit, size_t index, const redisReply *reply);
/* Reads a reply to TORC.CHECK STATUS, from a node that has begun a run. False if there is no
 * reply. */
bool audit_read_status(struct audit *audit, size_t index, const redisReply *reply);
/* True while some node's run has not ended. */
bool audit_is_running(const struct audit *audit);
/* Returns how many slots are done, and sets *total to the number of slots to check. */
uint64_t audit_slots_done(const struct audit *audit, uint64_t *total);
/* Stops waiting for the node. `trouble` says why. */
void audit_give_up(struct audit *audit, size_t index, const char *trouble);
/* Reads what the node found as a replica, from its reply to TORC.CHECK STATUS. Call it once for
 * each node, after all runs have ended. 0 or TORC_ENOMEM. */
int audit_read_received(struct audit *audit, size_t index, const redisReply *reply) TORC_MUST_USE;
/* Records the problems with the copies. `now` is the view after the runs. 0 or TORC_ENOMEM. */
int audit_judge_copies(struct audit *audit, const struct view *now) TORC_MUST_USE;

/* Sums over the nodes. */
struct audit_totals {
    uint64_t slots_checked, slots_gone;
    uint64_t ranges_sent, ranges_unsent, ranges_compared, ranges_passed, ranges_differing;
};
struct audit_totals audit_totals(const struct audit *audit);

#endif
