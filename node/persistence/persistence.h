/*
 * Persistence, as the rest of the node sees it. It follows the mode that the view names, keeps this
 * node's files, agrees with the other nodes on a consistent point in time that is on all disks (a
 * *cut*), loads the files after a restart, and answers SAVE and the like.
 * README.md in this folder walks through all that. Control thread, unless said.
 */
#ifndef TORC_NODE_PERSISTENCE_PERSISTENCE_H
#define TORC_NODE_PERSISTENCE_PERSISTENCE_H

#include "base/attributes.h"
#include "node/persistence/save_history.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

struct async_reply;
struct reply_writer;
struct call;
struct copy_adapter;
struct ev_loop;
struct node;
struct peer;
struct persistence_driver;
struct quorum;
struct slot_set;

/* The diagram is in recovery_driver.h. */
enum recovery_stage {
    RECOVERY_NONE,    /* this node has nothing to load or to wait for */
    RECOVERY_READING, /* the loader finds out what this node's files hold */
    RECOVERY_ASKING,  /* waits to hear what the other nodes hold, or for a view to decide */
    RECOVERY_LOADING, /* the loader fills slots from the files */
    RECOVERY_WAITING, /* slots wait for a node that is down */
    RECOVERY_STUCK,   /* slots wait for the operator, because no files can give them */
};

struct persistence_status {
    uint8_t mode;          /* enum persist_mode */
    bool is_pinned;        /* CONFIG SET has chosen the mode */
    bool is_failing;       /* this node's files do not follow its keys */
    int error;             /* the errno of that failure; 0 = the disk is too slow */
    bool hangs;            /* the failure is that the disk does not answer */
    bool has_last_copy;    /* this node is the only owner of some slot */
    bool is_behind;        /* this node's files: see disk_health.h */
    bool is_whole;         /* the promise of --persist always holds at this node */
    bool is_writing;       /* this node writes a checkpoint */
    bool is_saving;        /* a snapshot or a BGSAVE is under way in the cluster */
    bool is_rewriting;     /* a BGREWRITEAOF is under way in the cluster */
    bool save_has_failed;  /* the last cut could not become durable */
    bool files_are_needed; /* see persistence_files_are_needed */
    uint64_t covered_ms;   /* all writes before this time are on disk; wall clock; 0 = none */
    uint64_t saved_ms;     /* LASTSAVE; the node's start if nothing was saved */
    uint64_t covered, everywhere; /* counts: see struct cut_progress */
    struct save_history history;

    struct cut_time covered_time, saved_time; /* give covered_ms and saved_ms; zeroed = none */

    /* this node's disk */
    uint64_t file_bytes, queued_bytes, written_bytes;
    uint64_t sync_count, sync_us, failure_count, generation_count;
    uint64_t busy_ms;       /* how long the writer's present step has taken */
    uint64_t damaged_files; /* found since the start */

    uint8_t stage;                    /* enum recovery_stage */
    uint64_t stage_ms;                /* when the recovery began; wall clock */
    uint64_t read_bytes, total_bytes; /* RECOVERY_READING and RECOVERY_LOADING */
    unsigned waiting_slots;           /* RECOVERY_WAITING and RECOVERY_STUCK */
    struct node_id awaited;           /* RECOVERY_WAITING */
};

/* The progress of a recovery. The files are read twice, and the second time takes about four times
 * as long. */
static inline unsigned persistence_loaded_percent(const struct persistence_status *status)
{
    const uint64_t read =
        status->read_bytes < status->total_bytes ? status->read_bytes : status->total_bytes;
    const unsigned percent = read == 0 ? 0 : (unsigned)(read * 100 / status->total_bytes);
    return status->stage == RECOVERY_LOADING ? 20 + percent * 4 / 5 : percent / 5;
}

/* What persistence needs of the control thread. All pointers are borrowed until
 * persistence_destroy. */
struct persistence_host {
    struct ev_loop *loop;
    const struct copy_adapter *adapter;
    void *context;
    /* NULL until the node has joined a cluster. */
    struct quorum *(*quorum)(void *context);
    /* Sends a command to another node, and ignores the reply. */
    void (*send)(void *context, struct peer *peer, size_t argc, const struct bytes *argv);
    /* A recovery no longer keeps the node from taking slots over. */
    void (*resume_takeover)(void *context);
    bool (*has_flash)(void *context, const struct view_node *member);
    /* Some slots begin empty, because no files have them. */
    void (*note_emptied)(void *context);
    /* The node cannot go on, and is to stop with this error. */
    void (*fail)(void *context, int error);
};

/* Sets node->persistence. TORC_ENOMEM. */
int persistence_create(struct node *node, const struct persistence_host *host) TORC_MUST_USE;
/* Finds the files, once the node knows its id and before threads start. Errors are logged. */
int persistence_open(struct persistence_driver *driver) TORC_MUST_USE;
/* When workers and helpers have ended: answers the clients that wait, and writes what is left.
 * False: the files lack writes that they should have. */
bool persistence_finish(struct persistence_driver *driver);
void persistence_destroy(struct persistence_driver *driver);

/* The node is about to install `view`. */
void persistence_install(struct persistence_driver *driver, const struct view *view);
/* Call it when all copies have the roles that the view gives them. False: the node must not yet
 * report the view as applied, because its files are not ready. */
bool persistence_may_complete(struct persistence_driver *driver);
/* True if this node's failing disk holds up writes, and the other nodes could do without it. */
bool persistence_steps_down(const struct persistence_driver *driver);
/* How much longer than on a sound disk a write waits for this node's sync; 0 unless writes wait for
 * syncs. */
uint32_t persistence_disk_wait_us(const struct persistence_driver *driver);
/* True if the peer says that its disk holds up writes. */
bool persistence_blames_disk(const struct persistence_driver *driver, const struct node_id *peer);
/* True if the peer's disk holds up writes, but the peer has the last copy of some slot. It must
 * stay up, so that reads go on. */
bool persistence_excuses(const struct persistence_driver *driver, const struct node_id *peer);
/* The slots that this node has loaded after TORC.RECOVER ACCEPT-LOSS, and that no node has served
 * since; NULL = none. Borrowed until the next view. */
const struct slot_set *persistence_salvaged(const struct persistence_driver *driver);
/* True from when a recovery finds that this node cannot load all slots that it holds, until that
 * recovery ends. */
bool persistence_lacks_slots(const struct persistence_driver *driver);
/* True if no cut has become durable since slots last moved, so the node must not be removed. */
bool persistence_files_are_needed(const struct persistence_driver *driver);
/* 0 once the cluster's files have all that this node had seen at the first call, or if persistence
 * is off. Until then TORC_EAGAIN, or TORC_EIO if failing disks have prevented a cut. *count is 0
 * for the first call. */
int persistence_save(struct persistence_driver *driver, uint64_t *count) TORC_MUST_USE;
/* True once the slots that were ready to move at the first call are on their new owners' disks.
 * *count is 0 for the first call. */
bool persistence_lets_move(struct persistence_driver *driver, uint64_t *count);
/* False, logged, if the node has flash and the view has persistence: the node must then stop. */
bool persistence_suits(struct node *node, const struct view *view);
/* True unless this node's files surely have no key. It reads all of them. */
bool persistence_has_keys(struct persistence_driver *driver);
/* Deletes this node's files, and blocks until that is done. */
void persistence_discard(struct persistence_driver *driver);

/* Any thread. */
void persistence_status(struct node *node, struct persistence_status *out);
/* Any thread. True if that node, which may be this one, says that its files are behind. */
bool persistence_is_behind(struct node *node, const struct node_id *id);
/* Any thread. A number that changes while the writer or the loader gets on; 0 = neither is busy. */
uint64_t persistence_progress(struct node *node);
/* Any thread. Changes the cluster's mode, and gives the reply when the new promise holds. */
void persistence_set_mode(struct node *node, enum persist_mode mode, struct async_reply *reply);
/* Likewise, but a higher mode stays. The caller may have seen an outdated mode. */
void persistence_raise_mode(struct node *node, enum persist_mode mode, struct async_reply *reply);
/* Any thread. False, after writing an error, if a node of the view has flash and rules `mode` out.
 */
bool persistence_check_flash(const struct node *node, const struct view *view,
                             enum persist_mode mode, struct reply_writer *writer);
/* For a handler. Changes view.keeps_older, and replies when all nodes that are not down have that
 * view. It works without persistence too. */
void persistence_set_keeps_older(struct call *call, bool keeps_older);

#endif
