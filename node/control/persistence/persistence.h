/*
 * The control thread's part in persistence: it follows the view's mode, has generations written,
 * takes part in cuts and recoveries, and answers the clients that wait for the disk. Control
 * thread, unless said.
 */
#ifndef TORC_NODE_CONTROL_PERSISTENCE_PERSISTENCE_H
#define TORC_NODE_CONTROL_PERSISTENCE_PERSISTENCE_H

#include "base/attributes.h"
#include "node/control/persistence/save_history.h"
#include "ring/view.h"

#include <stdbool.h>
#include <stdint.h>

struct async_reply;
struct control_thread;
struct node;
struct persistence_driver;
struct takeover_driver;

enum recovery_stage {
    RECOVERY_NONE,
    RECOVERY_READING, /* it finds out what its files hold */
    RECOVERY_ASKING,  /* what the others hold; or a view has to decide */
    RECOVERY_LOADING,
    RECOVERY_WAITING, /* for a node that is down */
    RECOVERY_STUCK,   /* for the operator: no files can give some slots */
};

struct persistence_status {
    uint8_t mode;          /* enum persist_mode */
    bool is_pinned;        /* see struct persistence */
    bool is_failing;       /* this node's files do not follow its keys */
    int error;             /* the errno of that; 0 = the disk is too slow */
    bool is_whole;         /* --persist always holds here */
    bool is_writing;       /* this node makes a pass */
    bool is_saving;        /* in the cluster: a snapshot or a BGSAVE is under way, */
    bool is_rewriting;     /* or a BGREWRITEAOF */
    bool save_has_failed;  /* the last cut could not become durable */
    bool files_are_needed; /* see struct capacity */
    uint64_t covered_ms;   /* the cluster's files have all before it; wall clock; 0 = none */
    uint64_t saved_ms;     /* the same, once no node was still writing its copies: LASTSAVE */
    struct save_history history;

    /* this node's disk */
    uint64_t file_bytes, queued_bytes, written_bytes;
    uint64_t sync_count, sync_us, failure_count, generation_count;
    uint64_t busy_ms;       /* for which the writer's present step has taken */
    uint64_t damaged_files; /* found since the start */

    uint8_t stage;                    /* enum recovery_stage */
    uint64_t stage_ms;                /* when the recovery began; wall clock */
    uint64_t read_bytes, total_bytes; /* while it reads or loads */
    unsigned waiting_slots;           /* RECOVERY_WAITING and RECOVERY_STUCK */
    struct node_id awaited;           /* RECOVERY_WAITING */
};

/* Of a recovery. The files are read twice, and the second time takes about four times as long. */
static inline unsigned persistence_loaded_percent(const struct persistence_status *status)
{
    const uint64_t read =
        status->read_bytes < status->total_bytes ? status->read_bytes : status->total_bytes;
    const unsigned percent = read == 0 ? 0 : (unsigned)(read * 100 / status->total_bytes);
    return status->stage == RECOVERY_LOADING ? 20 + percent * 4 / 5 : percent / 5;
}

/* TORC_ENOMEM. */
int persistence_create(struct control_thread *thread,
                       struct takeover_driver *takeover) TORC_MUST_USE;
/* Once the node knows its id, before threads start. Errors are logged. */
int persistence_open(struct persistence_driver *driver) TORC_MUST_USE;
/* When workers and helpers have ended: writes what is left, and answers those who wait. False: the
 * files lack something that they should have. */
bool persistence_finish(struct persistence_driver *driver);
void persistence_destroy(struct persistence_driver *driver);

/* The node is about to install that view. */
void persistence_install(struct persistence_driver *driver, const struct view *view);
/* All copies are as the view wants them. False: the node must not say so yet, because its files
 * are not. */
bool persistence_may_complete(struct persistence_driver *driver);
/* True if the node holds up writes because its disk fails, and others could do without it. */
bool persistence_steps_down(const struct persistence_driver *driver);
/* True during a recovery from files, which says in the log what it waits for. */
bool persistence_is_recovering(const struct persistence_driver *driver);
bool persistence_files_are_needed(const struct persistence_driver *driver);
/* True once the cluster's files have all that this node has seen up to the first call, or if it
 * has no persistence. *count is 0 for the first call. */
bool persistence_has_saved(struct persistence_driver *driver, uint64_t *count);
/* The same for slots that were ready to move at the first call, and the disks of their new owners.
 */
bool persistence_lets_move(struct persistence_driver *driver, uint64_t *count);
/* For a node that would give its cluster up. True unless its files surely have no key. */
bool persistence_has_keys(struct persistence_driver *driver);
/* Deletes them. */
void persistence_discard(struct persistence_driver *driver);

/* Any thread. */
void persistence_status(struct node *node, struct persistence_status *out);
/* Any thread, with FEATURE_PERSISTENCE. Changes the cluster's mode, and gives the reply when the
 * new promise holds. */
void persistence_set_mode(struct node *node, enum persist_mode mode, struct async_reply *reply);

#endif
