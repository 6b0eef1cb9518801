/* What the files that drive persistence share. Control thread, unless said. */
#ifndef TORC_NODE_CONTROL_PERSISTENCE_PERSISTENCE_STATE_H
#define TORC_NODE_CONTROL_PERSISTENCE_PERSISTENCE_STATE_H

#include "node/control/persistence/persistence.h"
#include "node/control/thread/control_thread.h"
#include "node/core/streams.h"
#include "node/disk/loader.h"
#include "node/disk/writer.h"
#include "replication/disk/cut_rounds.h"

/* This node's claim of a cut. */
struct own_claim {
    uint64_t cut; /* 0 = none */
    uint64_t position;
    uint32_t era;
    uint32_t needs; /* see disk_log_needs */
};

/* This node's answer to the leader's last message. */
struct cut_part {
    struct cut_message asked; /* kind 0 = nothing */
    uint8_t state;            /* enum cut_state; CUT_SILENT = it is still at work */
    uint32_t slot;            /* the next one to look at */
    struct ack_set acks;
    struct buf prepared; /* transactions that it waits for: see cuts_driver.c */
};

struct persist_request;

struct persistence_driver {
    struct control_thread *thread;
    struct takeover_driver *takeover;
    struct node *node;
    ev_timer timer;

    /* any thread */
    ev_async wake;
    struct mailbox messages; /* of other nodes */
    struct mailbox posted;   /* requests of clients */
    pthread_mutex_t status_lock;
    struct persistence_status status; /* status_lock */

    /* the view; NULL until one has this run of the node */
    const struct view *view; /* retained */
    int self;
    int leader;                      /* of the cuts; -1 = none */
    struct slot_set owned, left_out; /* see struct disk_claim */
    bool is_spare;                   /* each of its slots has another owner that is up */
    uint64_t first_epoch;            /* that has this run of the node */
    uint64_t left_out_epoch;         /* the last in which any slot was */
    uint64_t moved_epoch;            /* the last in which slots were moving */
    bool wants_option;               /* it has yet to ask for the mode of --persist */
    uint64_t proposal_at_ms;

    /* persistence.c: the log */
    struct disk_orders orders;
    struct disk_report report; /* as of this tick */
    bool is_open;              /* the log, as far as this thread knows */
    uint32_t era;
    bool snapshot_runs;
    bool is_failing;
    int error;
    bool has_lost_files; /* and has not claimed a cut since */
    uint64_t losses_seen;
    uint64_t failure_count, errors_seen, generation_count;
    uint64_t retry_ms, retry_at_ms;
    uint64_t first_pass, last_pass; /* of this era */
    uint64_t base_bytes;            /* of the last generation, without its effects; 0 = not known */
    uint64_t effects_before;        /* disk_effect_bytes when it began */
    uint64_t sync_at_ms;
    uint64_t rewrite, rewritten; /* as in struct cut_news, of this node */
    bool serves;                 /* it has been up in this run, or is about to be */
    bool has_completed;
    uint64_t complete_epoch, complete_position;
    struct slot_set returned; /* its last claim of slots that return, */
    uint64_t returned_after;  /* the epoch of the view's recovery then, */
    uint32_t returned_era;    /* and the era */

    /* cuts_driver.c */
    struct cut_news news;
    struct cut_leader leading;
    struct cut_poll poll;
    struct cut_part part;
    struct own_claim unsynced, claimed;
    uint64_t polled_at; /* this node's counter at the last CUT_POLL */

    /* recovery_driver.c */
    struct loader loader;
    uint8_t stage;    /* enum recovery_stage */
    bool has_orphans; /* this node is syncing, and some slots have no owner that is up */
    bool is_scanned, is_planned, accepts_loss;
    struct holdings **answers; /* by view->nodes; owned */
    size_t answer_count;
    struct holdings own;
    uint64_t ask_at_ms, say_at_ms, began_ms, began_wall_ms;
    uint64_t damaged_files, total_bytes;
    unsigned waiting_slots;
    struct node_id awaited;

    /* persistence_requests.c */
    struct persist_request *requests;
    uint64_t bgsave_count;
};

enum disk_message_kind { MESSAGE_CUT = 1, MESSAGE_ASK = 2, MESSAGE_HOLDINGS = 3 };

static inline enum persist_mode mode_of(const struct persistence_driver *driver)
{
    return driver->view == NULL ? PERSIST_OFF : (enum persist_mode)driver->view->persistence.mode;
}

/* The cut, or 0 if it may have left out slots that had no owner up. */
static inline uint64_t of_all_slots(const struct persistence_driver *driver, uint64_t cut)
{
    return cut >= persistence_first_count(driver->left_out_epoch + 1) ? cut : 0;
}
static inline bool is_up(const struct persistence_driver *driver)
{
    return driver->view != NULL && driver->view->nodes[driver->self].status == NODE_UP;
}

/* persistence.c */
/* `message` begins with its kind. It may be lost. */
void persistence_send(struct persistence_driver *driver, size_t node, const struct buf *message);
/* Passes it to the voters, unless the last one was a moment ago. */
void persistence_proposal(struct persistence_driver *driver, struct persistence_proposal proposal,
                          uint64_t now_ms);
/* True if the files have all that the mode promises of this node, but for syncs under way. */
bool persistence_is_established(struct persistence_driver *driver);
/* False if slots wait for files that count as whole only under the present mode. */
bool persistence_may_become(const struct persistence_driver *driver, enum persist_mode mode);
void persistence_publish(struct persistence_driver *driver);

/* cuts_driver.c */
void cuts_driver_follow_view(struct persistence_driver *driver);
void cuts_driver_receive(struct persistence_driver *driver, size_t sender, struct bytes content);
/* True while it has to look again soon, as for the other ticks. */
bool cuts_driver_tick(struct persistence_driver *driver, uint64_t now_ms);
/* True once this node's counter has reached that of every write that was acknowledged before the
 * first call, in which *poll is 0. */
bool cuts_driver_has_polled(struct persistence_driver *driver, uint64_t *poll, uint64_t now_ms);
/* Asks for a cut above that count, and with `rewrites` for a new generation. */
void cuts_driver_want(struct persistence_driver *driver, uint64_t count, bool rewrites);
/* The node is about to be up: claims the slots that return with it (replication/disk/recovery.h).
 */
void cuts_driver_claim_return(struct persistence_driver *driver);

/* recovery_driver.c */
void recovery_driver_follow_view(struct persistence_driver *driver);
void recovery_driver_receive(struct persistence_driver *driver, size_t sender,
                             enum disk_message_kind kind, struct bytes content);
bool recovery_driver_tick(struct persistence_driver *driver, uint64_t now_ms);
void recovery_driver_accept_loss(struct persistence_driver *driver);
void recovery_driver_deinit(struct persistence_driver *driver);

/* persistence_requests.c */
bool persist_requests_tick(struct persistence_driver *driver, uint64_t now_ms);
void persist_requests_stop(struct persistence_driver *driver);

#endif
