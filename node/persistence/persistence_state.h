/*
 * What the files of this folder share. Three state machines do the work, each with its own header:
 * the log, the cuts, and the recovery. Control thread, unless said.
 *
 *      a view   a message   a client   the writer   a checkpoint   the loader   a deadline
 *         └─────────┴──────────┴─────┬──────┴─────────────┴─────────────┴────────────┘
 *                                    ▼ disk_wake_control, or the timer
 *          step: log ──► health ──► recovery ──► cuts ──► waiting clients ──► status for INFO
 *
 * Every event runs all of them. A machine that waits for a time says so with persistence_step_at.
 */
#ifndef TORC_NODE_PERSISTENCE_PERSISTENCE_STATE_H
#define TORC_NODE_PERSISTENCE_PERSISTENCE_STATE_H

#include "node/core/node.h"
#include "node/persistence/cuts_driver.h"
#include "node/persistence/disk_credit.h"
#include "node/persistence/disk_health.h"
#include "node/persistence/log_driver.h"
#include "node/persistence/persistence.h"
#include "node/persistence/recheck_driver.h"
#include "node/persistence/recovery_driver.h"

#include <assert.h>

struct persist_request;

struct persistence_driver {
    /* constant */
    struct node *node;
    struct persistence_host host;
    pthread_t thread;

    /* any thread */
    struct mailbox messages; /* of other nodes */
    struct mailbox posted;   /* requests of clients */
    pthread_mutex_t status_lock;
    struct persistence_status status; /* status_lock; only the control thread writes it */

    ev_timer timer;
    uint64_t step_at_ms; /* the earliest deadline that the present step has named */

    /* from the view */
    const struct view *view;         /* retained; NULL until a view has this run of the node */
    int self;                        /* in view->nodes */
    struct slot_set owned, left_out; /* see struct disk_claim */
    bool has_last_copy[NODES_MAX];   /* by view->nodes: it is the only owner of some slot */
    uint64_t first_epoch;            /* the first epoch that has this run of the node */
    uint64_t left_out_epoch;         /* the last epoch in which a slot had no owner up */
    uint64_t moved_epoch;            /* the last epoch in which slots were moving */
    bool snapshot_runs;     /* by the leader's last message; true after a change of the mode */
    bool wants_option;      /* the node has yet to ask for the mode of config.persist_asked */
    uint64_t propose_at_ms; /* no proposal goes to the voters before */

    /* coming up: see persistence_may_complete */
    bool serves;        /* the node has been up in this run, or is about to be */
    bool has_completed; /* its files were ready once, so they delay no view while it is up */
    uint64_t complete_epoch, complete_position; /* that view needs the log synced up to there */

    struct log_driver log;
    struct disk_health health;
    struct disk_credit credit;
    struct cuts_driver cuts;
    struct recovery_driver recovery;
    struct recheck_driver recheck;
    struct persist_request *requests; /* clients that wait */
    struct save_history history;
    uint64_t bgsave_count; /* the count of the last BGSAVE at this node */
};

/* The first byte of a message in torc.disk. */
enum disk_message_kind {
    MESSAGE_CUT = 1,
    MESSAGE_ASK = 2,
    MESSAGE_HOLDINGS = 3,
    MESSAGE_CONDITION = 4,
    MESSAGE_RECHECK = 5,
    MESSAGE_RECHECKED = 6
};

static inline bool is_control_thread(const struct persistence_driver *driver)
{
    return pthread_equal(driver->thread, pthread_self());
}
static inline enum persist_mode mode_of(const struct persistence_driver *driver)
{
    return driver->view == NULL ? PERSIST_OFF : (enum persist_mode)driver->view->persistence.mode;
}
static inline bool is_up(const struct persistence_driver *driver)
{
    return driver->view != NULL && driver->view->nodes[driver->self].status == NODE_UP;
}
static inline bool has_joined(const struct persistence_driver *driver)
{
    return driver->view != NULL && driver->host.quorum(driver->host.context) != NULL;
}
/* True if persistence is on, and some slots have no owner up. */
static inline bool leaves_slots_out(const struct persistence_driver *driver)
{
    return mode_of(driver) != PERSIST_OFF && driver->left_out_epoch == driver->view->epoch;
}
/* True if this node's files do not follow its keys. */
static inline bool disk_fails(const struct persistence_driver *driver)
{
    return log_driver_is_failing(&driver->log) || driver->health.hangs;
}
/* Returns `cut`, or 0 if the cut may have left out slots that had no owner up. */
static inline uint64_t of_all_slots(const struct persistence_driver *driver, uint64_t cut)
{
    return cut >= persistence_first_count(driver->left_out_epoch + 1) ? cut : 0;
}
/* Schedules the next step for `at_ms` at the latest, by the monotonic clock. Call it only during a
 * step. */
static inline void persistence_step_at(struct persistence_driver *driver, uint64_t at_ms)
{
    driver->step_at_ms = at_ms < driver->step_at_ms ? at_ms : driver->step_at_ms;
}

/* persistence.c */
/* Sends to view->nodes[node]. `message` begins with its kind, and may be lost. */
void persistence_send(struct persistence_driver *driver, size_t node, const struct buf *message);
/* Passes the proposal to the voters, unless one went a moment ago. It may be lost, so the caller
 * repeats it in each step until a view has granted it. */
void persistence_propose(struct persistence_driver *driver, struct persistence_proposal proposal,
                         uint64_t now_ms);
/* False if the change to `mode` must wait: slots have no owner up, and their files would no longer
 * count as whole once the mode is not `always`. */
bool persistence_may_become(const struct persistence_driver *driver, enum persist_mode mode);
/* A node that runs with flash, and so rules `mode` out; or NULL. */
const struct view_node *persistence_find_flash(const struct persistence_driver *driver,
                                               const struct view *view, enum persist_mode mode);

/* status.c */
/* Notes how many writes the node has made, before a message raises its counter. */
void persistence_count_changes(struct persistence_driver *driver);
/* Updates what persistence_status returns. */
void persistence_publish(struct persistence_driver *driver);

/* persistence_requests.c */
void persist_requests_step(struct persistence_driver *driver, uint64_t now_ms);
void persist_requests_stop(struct persistence_driver *driver);

#endif
