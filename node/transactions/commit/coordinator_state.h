/*
 * The state of one transaction at its coordinator. Internal to coordinator.c, client_request.c,
 * step_requests.c, step_replies.c, decision.c, long_work.c, start_queue.c, step_room.c,
 * reply_room.c and open_scripts.c.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_COORDINATOR_STATE_H
#define TORC_NODE_TRANSACTIONS_COMMIT_COORDINATOR_STATE_H

#include "node/commands/call.h"
#include "node/core/helpers.h"
#include "node/core/slots/long_hold.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/execute/execute.h"
#include "node/requests/execute/write_checks.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/request.h"
#include "node/transactions/batch/merged_batch.h"
#include "node/transactions/commit/open_scripts.h"
#include "node/transactions/commit/reply_room.h"
#include "node/transactions/commit/slot_steps.h"
#include "node/transactions/commit/start_queue.h"
#include "node/transactions/commit/step_room.h"
#include "node/transactions/plan/rpc_messages.h"
#include "node/transactions/plan/transaction_plan.h"
#include "replication/ballot.h"

#include <assert.h>

#define AGAIN_MS 1              /* delay before retrying a slot that has refused */
#define EXTENDED_ATTEMPTS_MAX 4 /* after more attempts, progress no longer extends the deadline */
/* The same for a transaction that has taken a turn. As many of them run at once as fit into memory.
 * They mostly need the same slots, so the youngest restarts for each attempt of an older one. */
#define TURN_ATTEMPTS_MAX 32
/* A long transaction sends so many steps at a time. Each has a request and a task of its own, which
 * take several times as much memory as the step. */
#ifndef LONG_STEPS_MAX
#define LONG_STEPS_MAX 256
#endif
/* It sends no further step once these have so many bytes: their requests are one more copy. */
#define LONG_STEPS_BYTES (4 * REQUEST_LARGE)

/* The steps that a long transaction has chosen to send next. */
struct wave {
    size_t steps, bytes;
};

static inline bool wave_has_room(struct wave wave)
{
    return wave.steps < LONG_STEPS_MAX && wave.bytes < LONG_STEPS_BYTES;
}

static inline void wave_add(struct wave *wave, const struct step *step)
{
    wave->steps++;
    wave->bytes += step->batch.size;
}

/*
 *      PARSE ──► START ──► HOME ──► STEPS ──► VOTES ──► OVER
 *                          ▲ │        │         │         ▲
 *                          └─┴────────┴─────────┴─► RELEASE
 */
enum stage {
    STAGE_PARSE,   /* parses the request; on a helper if the request is large */
    STAGE_START,   /* waits until its slots seem to be free: see start_queue.h */
    STAGE_HOME,    /* waits for memory (step_room.h, reply_room.h), and locks the home slot */
    STAGE_STEPS,   /* commands are executed */
    STAGE_VOTES,   /* the other slots prepare */
    STAGE_RELEASE, /* has failed, and unlocks all slots */
    STAGE_OVER,    /* has handed the request back, with a reply or to be routed again */
};

enum help {
    HELP_NONE,
    HELP_RUNS, /* a helper owns the coordinator; no RPC is outstanding */
    HELP_DONE, /* the helper's result is in `state` or `decided` */
};

struct coordinator {
    struct task task;
    struct coordinator *next, *previous;
    struct worker *worker;
    struct request *request;        /* ours until request_returned */
    struct argument_list arguments; /* of the request */
    const struct bytes *argv;       /* the client's command or batch, within `arguments` */
    size_t argc;
    const struct command *command; /* of `argv`; NULL if it is unknown */
    struct write_limits limits;    /* see client_request.c */
    struct merged_terms merged;    /* zeroed unless it is a merged transaction */
    uint64_t patience_ends_ms;     /* see may_refuse_merged; 0 unless it has locked its home slot */
    struct plan *plan;
    struct start_ticket start;
    struct step_room room;
    struct reply_room replies;
    struct crossing_sample *sample; /* usually NULL */
    struct transaction_head head;   /* its `slot` and `hold` are those of the home slot */
    struct transaction_clock clock; /* of this execution of the plan */
    bool is_read_elsewhere;         /* replicas serve reads in one of the locked slots */
    uint64_t far_ahead_us; /* the latest clock of a slot that was far ahead of ours; 0 = none */
    uint64_t skew_us;      /* the most by which such a clock was ahead, when its reply arrived */
    struct ballot ballot;
    struct session *direct; /* see plan_origin; owned */
    uint64_t epoch;         /* of the view in which this attempt locked the home slot */
    uint64_t count;         /* the counter of node->cuts when this attempt began */
    struct join rpcs;       /* steps and requests for votes of this attempt */
    /* Aborts, and RPCs of earlier attempts; replies are only checked for a crash. */
    struct join unawaited;
    enum stage stage;
    bool lost;          /* a lock or a reply was lost: the transaction must restart */
    bool lacks_node;    /* the restart is because a step could not be sent */
    bool uses_all_keys; /* has had a step on all nodes, so must lock no slot while keys move */
    bool is_paused;     /* a step has met CLIENT PAUSE: the request is handed back unexecuted */
    bool crashed;       /* a step has crashed its node: do not restart */
    bool votes_early; /* votes were requested with the last steps, so no step may wait for a lock */
    bool votes_last;  /* request votes only after the last steps have replied */
    bool needs_holds; /* needs exclusive locks, even if it only reads */
    bool only_reads;  /* so it ends if its request is abandoned */
    bool has_met_silence; /* an attempt was undone for lack of a reply */
    bool is_queued;       /* waits in the lock queue of the home slot */
    bool follows;         /* see struct lock_request */
    uint64_t looks;       /* worker->looks when the home slot was last checked */
    uint64_t queued_ms;   /* when its place in the lock queue was last verified */
    uint64_t next_ms;     /* do nothing before this time; monotonic clock */
    uint64_t locked_ms;   /* when this attempt locked the home slot */
    uint64_t answer_ms;   /* when the last reply came */
    uint64_t round_ms;    /* when the present round of steps or votes began */
    uint64_t deadline_ms; /* when to stop waiting for locked slots, and fail */
    size_t reply_bytes;   /* total size of the step replies of this attempt */
    size_t checked_bytes; /* size of its values at the last check against --memory */
    bool plans_on_helper; /* a script or its values are too large for the worker */
    bool has_lent;        /* the home slot may have borrowed an argument: see long_work.c */
    bool is_long;         /* helpers do the work in the slots too */
    bool gives_way;       /* could continue at once, but yields to the worker's other work */
    unsigned attempts;
    unsigned scan_pages;    /* that this execution has asked for, since its last SCAN 0 */
    struct flushed flushed; /* see struct plan_origin */
    struct script_progress scripts;
    enum help help;
    void (*long_work)(struct task *task, struct worker *helper, bool stopping);
    enum plan_state state;
    bool decided;
    struct buf prepared; /* the slots that have prepared and wait for the decision */
    /* The acknowledgements and lease needed before the decision is announced. */
    struct answer decision;
};

static inline void set_stage(struct coordinator *self, enum stage next)
{
    static const unsigned allowed[] = {
        [STAGE_PARSE] = 1u << STAGE_START | 1u << STAGE_OVER,
        [STAGE_START] = 1u << STAGE_HOME,
        [STAGE_HOME] =
            1u << STAGE_HOME | 1u << STAGE_STEPS | 1u << STAGE_RELEASE | 1u << STAGE_OVER,
        [STAGE_STEPS] = 1u << STAGE_HOME | 1u << STAGE_VOTES | 1u << STAGE_RELEASE,
        [STAGE_VOTES] = 1u << STAGE_HOME | 1u << STAGE_RELEASE | 1u << STAGE_OVER,
        [STAGE_RELEASE] = 1u << STAGE_OVER,
        [STAGE_OVER] = 0};
    assert((allowed[self->stage] & 1u << next) != 0);
    assert(self->help == HELP_NONE);
    assert(next == STAGE_OVER || !self->decided); /* a decision is final */
    self->stage = next;
}

static inline struct slot *home_of(const struct coordinator *self)
{
    return &self->worker->node->slots[self->head.slot];
}

static inline bool may_extend_deadline(const struct coordinator *self)
{
    const bool has_turn = self->room.turn == TURN_TAKEN || self->replies.has_turn;
    return self->attempts <= (has_turn ? TURN_ATTEMPTS_MAX : EXTENDED_ATTEMPTS_MAX);
}

/* Restarts the timeout, because the time so far went into useful work, whether by this transaction
 * or by those that it waits for. */
static inline void extend_deadline(struct coordinator *self)
{
    if (may_extend_deadline(self)) {
        self->deadline_ms = clock_monotonic_ms() + request_timeout_ms(self->worker);
    }
}

static inline void extend_deadline_for_home(struct coordinator *self)
{
    if (slot_is_worth_waiting(self->worker->node, home_of(self))) {
        extend_deadline(self);
        open_script_note_moving_up(&self->scripts);
    }
}

/* Call it when the transaction, or one that it waits for, has completed a step. Keeps the
 * transaction and the requests behind it from timing out, unless it seems to be endless. */
static inline void note_progress(struct coordinator *self)
{
    const uint64_t now_ms = self->answer_ms;
    if (!may_extend_deadline(self)) {
        return;
    }
    self->deadline_ms = now_ms + request_timeout_ms(self->worker);
    if (now_ms < self->request->began_ms + LONG_HOLD_SECONDS * UINT64_C(1000)) {
        slot_note_progress(home_of(self), now_ms);
    }
}

/* Call it while the transaction waits without a lock, in a queue that moves or has its own time
 * limit. Keeps the requests behind it from timing out. */
static inline void note_waiting(const struct coordinator *self, uint64_t now_ms)
{
    struct slot *home = home_of(self);
    if (!slot_try_lock(home)) {
        return;
    }
    /* A transaction that has locked the slot must show progress itself. Otherwise one that waits
     * for it would prolong its own wait. */
    if (slot_serves(home)) {
        slot_note_progress(home, now_ms);
    }
    slot_unlock(home);
}

/* True for a merged transaction that gets MERGE_REFUSED in place of any failure, or of a long wait,
 * since the cause may be one member's. All members wait for the home slot anyway. A retry is never
 * refused: an earlier attempt may still commit, so its members could not be sent again. */
static inline bool may_refuse_merged(const struct coordinator *self)
{
    return self->patience_ends_ms != 0 && request_repeat_epoch(self->request) == 0;
}

/* The same, for causes that need several members. */
static inline bool may_refuse_members(const struct coordinator *self)
{
    return self->merged.member_count > 1 && may_refuse_merged(self);
}

static inline bool meets_moving_keys(const struct coordinator *self)
{
    return self->uses_all_keys && key_groups_double_keys(node_groups(self->worker->node));
}

static inline struct execution execution_of(const struct coordinator *self)
{
    struct request *request = self->request;
    return (struct execution){.slot = self->head.slot,
                              .protocol = request->protocol,
                              .request_id =
                                  request->request_id.id != 0 ? &request->request_id : NULL,
                              .repeat_epoch = request_repeat_epoch(request),
                              .answer = &request->answer};
}

struct outer_activity {
    const struct command *command;
    struct request_origin origin;
};

/* Until coordinator_leave, a crash of the thread is blamed on the transaction's request. */
static inline struct outer_activity coordinator_enter(struct worker *thread,
                                                      const struct coordinator *self)
{
    return (struct outer_activity){activity_enter(&thread->activity, self->request->command, NULL),
                                   activity_serve(&thread->activity, self->request->origin)};
}

static inline void coordinator_leave(struct worker *thread, struct outer_activity outer)
{
    activity_serve(&thread->activity, outer.origin);
    activity_leave(&thread->activity, outer.command);
}

/* Sets `argv` and `plan`. Leaves `plan` NULL if the request is invalid, or if there is no memory.
 */
void client_request_parse(struct coordinator *self);
/* True if a key that the request names needs a silent node: see silent_nodes.h. */
bool client_request_needs_silent_node(const struct coordinator *self, uint64_t now_ms);
/* Call it whenever the home slot is granted. Slot lock held. */
void client_request_note_home(struct coordinator *self);
/* Call it once the home slot is locked, because a retried write must get its earlier reply instead
 * of a refusal. Returns the error if the whole request is refused; else NULL. */
const char *client_request_refusal(struct coordinator *self) TORC_MUST_USE;
/* Call it with the cause for which the plan has failed. True: the request may begin again, and will
 * not fail for that cause a second time. */
bool client_request_survives(struct coordinator *self, enum write_refusal refusal) TORC_MUST_USE;

/* The head to send with the step's request. */
struct transaction_head step_head(const struct coordinator *self, const struct step *step);
/* Sends the steps that plan_next has made. In the last round it may ask for the votes too. */
void steps_begin_round(struct coordinator *self);
/* Sends the steps of the round that are not under way. True if all steps have replied. */
bool steps_ask(struct coordinator *self);
/* Stores the reply in the step, and in the steps that were sent with it. After a refusal it sets
 * `lost`, or marks the step for a retry. */
void step_take_reply(struct coordinator *self, struct step *step, struct request *child);

/* Protects the home slot's lock from older transactions, or sets `lost` if the lock is gone. False:
 * the slot is busy. */
bool decision_fix_home(struct coordinator *self);
/* Asks the slots for their votes, unless that was done early. */
void decision_ask_votes(struct coordinator *self);
/* Lists the step's slot in the ballot, unless it is the home slot. NULL for the home slot, and
 * without memory, which sets `lost`. */
struct ballot_part *decision_include(struct coordinator *self, const struct step *step,
                                     uint64_t hold);
/* Asks for votes while steps are still under way at other nodes. `last` is the only step under way,
 * or NULL if there are several. With `all`, every slot is asked, except those of this node that
 * have only read; otherwise only the slot of `last`. */
void decision_ask_early_votes(struct coordinator *self, const struct step *last, bool all);
/* Records the votes in the reply to a vote request that was sent to `slot`. */
void decision_take_votes(struct coordinator *self, uint16_t slot, struct bytes reply);
/* Commits, once all slots have voted yes. Sets `decided` or `lost`; neither if the home slot is
 * busy. `thread` is the calling worker or helper. */
void decision_make(struct coordinator *self, struct worker *thread);

/* The long_work functions hand the coordinator to a helper, until `help` is HELP_DONE. */
void long_work_parse(struct coordinator *self);
/* Plans the next round if all steps have replied, and encodes the requests still to be sent. */
void long_work_plan(struct coordinator *self);
void long_work_decide(struct coordinator *self);

#endif
