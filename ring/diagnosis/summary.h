/*
 * The facts from which a cluster is diagnosed: the slot counts of a view, and what each node says
 * in its INFO. torc-ring asks all nodes for that; a node uses what it has at hand. Pure; one owner.
 *
 *      summary_init       counts the view
 *      summary_read_info  for each node that answers
 *      summary_judge      totals, imbalance, and the findings of rules.h
 */
#ifndef TORC_RING_DIAGNOSIS_SUMMARY_H
#define TORC_RING_DIAGNOSIS_SUMMARY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "ring/diagnosis/advice.h"
#include "ring/diagnosis/findings.h"
#include "ring/diagnosis/info.h"
#include "ring/membership/trouble.h"
#include "ring/view/view.h"
#include "ring/view/waits.h"

#include <stdbool.h>

#define IMBALANCE_MAX 0.10    /* a larger excess over a fair share causes a warning */
#define SUMMARY_TEXT_SIZE 272 /* has room for a host and a port */

struct node_summary {
    uint32_t primaries;      /* slots that it leads now */
    uint32_t replicas;       /* slots of which it holds another copy that is up */
    double due;              /* its fair share of the primaries, by weight */
    double due_bytes;        /* its fair share of the used memory; set by summary_judge */
    struct waits waits;      /* slots that wait for it to be up */
    uint32_t awaiting_slots; /* that wait for its files, as a node that recovers says */
    bool has_successor;      /* another node answers at its address */
    struct node_info info;
    uint64_t lag_bytes; /* its replication backlog at its primaries, or INFO_UNKNOWN */

    /* The caller may set these. */
    bool is_heard;                   /* it runs, although it has given no INFO */
    uint32_t unconfirmed_slots;      /* the caller waits for this node, to take them over */
    char refusal[SUMMARY_TEXT_SIZE]; /* why it gives no INFO, if that is not silence */
};

/* A node that answers at an address of the operator's, but not as a member at its own address. */
struct stray_node {
    char address[SUMMARY_TEXT_SIZE]; /* "" = there is none */
    int index;                       /* in view->nodes; -1 = it is no member */
    struct node_info info;
};

/* The largest excess of any node over its fair share (due.h): 0.1 = 10 %; 0 if unknown. */
struct imbalance {
    double slots;
    double keys;
    double bytes;
    double ops;
};

/* How far a ring change has come, counted in slots that it moves. */
struct change_progress {
    uint32_t slots_total;
    uint32_t slots_moved;
};

struct summary {
    const struct view *view;    /* borrowed */
    struct node_summary *nodes; /* owned; one for each of the view's */
    uint32_t slots_without_owner;
    uint32_t slots_unserved;                  /* without an owner, or led by a node that syncs */
    uint32_t slots_by_copies[COPIES_MAX + 1]; /* the other slots, by their number of owners */
    uint32_t slots_short; /* with an owner, but fewer copies that are up than agreed */
    int waits_for; /* the node that keeps slots from being served, or from moving; -1 = none */
    struct change_progress progress; /* while changing */
    uint64_t asked_ms; /* set by the caller: the time span in which the clocks were read */
    const struct summary *earlier; /* likewise: of some seconds ago, for rates; borrowed, or NULL */
    struct stray_node stray;       /* the first one */
    struct advice advice;
    struct info_tenant tenants[TENANTS_MAX]; /* each as the node that sees it largest has told it */
    size_t tenant_count;
    struct slot_set current_slots; /* not served, but a refill had finished them at some node */

    /* By summary_judge: sums over the nodes that answer, and what is wrong. */
    uint64_t keys;
    uint64_t memory_bytes;
    uint64_t ops_per_second; /* INFO_UNKNOWN if nobody says */
    uint64_t clock_us;       /* the median of the nodes' clocks; 0 = not reported */
    uint64_t disk_bytes;
    uint64_t flash_size, flash_bytes;
    uint64_t refill_slots,
        refill_seconds;      /* until the last node has sent its slots; 0 s = not known */
    uint64_t persist_age_ms; /* age of the data on disk; INFO_UNKNOWN if no node reports it */
    struct imbalance imbalance;
    bool has_majority, has_zones, any_is_set_aside;
    bool is_stalled;       /* see shortage_stalls_change */
    uint32_t slots_served; /* their primary is up, answers, and is not known to lack a lease */
    struct findings findings;
};

/* Counts each node's slots. The view must be sealed, and must outlive *out. 0 or TORC_ENOMEM. */
int summary_init(struct summary *out, const struct view *view) TORC_MUST_USE;
void summary_deinit(struct summary *summary);

/* Takes what node `index` says of itself, and of its replicas, out of its reply to INFO. */
void summary_read_info(struct summary *summary, size_t index, struct bytes info);
/* After that: takes the reply to INFO from an address that the operator has given. */
void summary_read_seed(struct summary *summary, const char *address, struct bytes info);
/* Notes that a recovery keeps so many slots waiting for the files of the node with this id, which
 * may be short. The view alone does not always show that. summary_read_info calls it. */
void summary_note_awaited(struct summary *summary, struct bytes id, uint64_t slots);

/* The index of the tenant in summary->tenants; tenant_count if there is none of that name. */
size_t summary_find_tenant(const struct summary *summary, const char *name);

/* After all nodes were asked. 0 or TORC_ENOMEM. */
int summary_judge(struct summary *summary) TORC_MUST_USE;

/* The --replace-after of the nodes that tell it. Until CONFIG SET they may differ, and any of them
 * may be the voter that proposes, so this is the shortest. 0 = never; or INFO_UNKNOWN. */
uint64_t summary_replace_after_s(const struct summary *summary);

/* Counts the slots that the running ring change moves, and those that have moved already. Zeros if
 * no change is under way. */
struct change_progress summary_progress(const struct view *view);

/* "up", "syncing", "down". */
const char *summary_status_name(enum node_status status);
/* The same, or where that says more: "excluded", "aside", "silent", "no lease", "loading",
 * "leaving", "removing", "slow" or "faulty". */
const char *summary_state_name(const struct summary *summary, size_t index);

static inline bool summary_runs(const struct summary *summary, size_t index)
{
    return summary->nodes[index].info.answers || summary->nodes[index].is_heard;
}
/* Only a node that is up should have a lease. */
static inline bool summary_lacks_lease(const struct summary *summary, size_t index)
{
    return summary->view->nodes[index].status == NODE_UP &&
           summary->nodes[index].info.lease_ms_left == 0;
}
/* Where the node is: its --zone if it has told that, or else its zone in the view. */
static inline const char *summary_zone(const struct summary *summary, size_t index)
{
    const struct node_info *info = &summary->nodes[index].info;
    return info->tells_zone ? info->zone : summary->view->nodes[index].zone;
}
/* How many slots are not served until this node, which is down, is back or forgotten. 0 without a
 * majority: the view may then be old. From summary_judge on. */
uint32_t summary_slots_awaiting(const struct summary *summary, size_t index);
/* The strictest options of the nodes that have answered. */
struct set_aside_policy summary_policy(const struct summary *summary);

#endif
