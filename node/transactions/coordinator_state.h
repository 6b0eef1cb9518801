/*
 * One transaction at its coordinator: what coordinator.c shares with step_replies.c, decision.c,
 * long_work.c and open_scripts.c. Internal to them.
 */
#ifndef TORC_NODE_TRANSACTIONS_COORDINATOR_STATE_H
#define TORC_NODE_TRANSACTIONS_COORDINATOR_STATE_H

#include "node/commands/call.h"
#include "node/core/helpers.h"
#include "node/core/long_hold.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/execute/execute.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/request.h"
#include "node/transactions/messages.h"
#include "node/transactions/open_scripts.h"
#include "node/transactions/plan.h"
#include "replication/ballot.h"

#include <assert.h>

#define AGAIN_MS 1              /* until a slot that has refused is asked for again */
#define EXTENDED_ATTEMPTS_MAX 4 /* then progress does not extend the deadline any more */

/*
 *      PARSE ──► HOME ──► STEPS ──► VOTES ──► OVER
 *                ▲ │        │         │         ▲
 *                └─┴────────┴─────────┴─► RELEASE
 */
enum stage {
    STAGE_PARSE,   /* reads the request; a large one on a helper */
    STAGE_HOME,    /* takes the home slot */
    STAGE_STEPS,   /* commands are executed */
    STAGE_VOTES,   /* the other slots prepare */
    STAGE_RELEASE, /* has failed, and gives all slots back */
    STAGE_OVER,    /* has handed the request back, with a reply or to be sent elsewhere */
};

enum help {
    HELP_NONE,
    HELP_RUNS, /* the coordinator belongs to a helper; no RPC is awaited */
    HELP_DONE, /* `state` or `decided` has its result */
};

struct coordinator {
    struct task task;
    struct coordinator *next, *previous;
    struct worker *worker;
    struct request *request;        /* ours until request_returned */
    struct argument_list arguments; /* of the request */
    struct plan *plan;
    struct crossing_sample *sample; /* usually NULL */
    struct transaction_head head;   /* slot and hold: the home slot */
    struct transaction_clock clock; /* of this execution of the plan */
    bool is_read_elsewhere;         /* replicas of a slot that it holds answer reads */
    struct ballot ballot;
    struct session *direct; /* see plan_origin; owned */
    uint64_t epoch;         /* of the view when this attempt took the home slot */
    uint64_t count;         /* of node->cuts when this attempt began */
    struct join rpcs;       /* steps and requests for votes of this attempt */
    struct join unawaited;  /* aborts, and the RPCs of earlier attempts: only a crash matters */
    enum stage stage;
    bool lost;          /* a slot was lost, or an answer: begin again */
    bool lacks_node;    /* because a step could not be sent */
    bool uses_all_keys; /* it has had a step on all nodes, so it holds no slot while keys move */
    bool crashed;       /* a step has crashed its node: do not begin again */
    bool votes_early;   /* votes were asked for with the last steps: it must not wait for a slot */
    bool votes_last;    /* it asks for votes only after the last steps have replied */
    bool needs_holds;   /* it only reads, but shares were not enough */
    bool is_queued;     /* for the home slot */
    bool follows;       /* see struct lock_request */
    uint64_t looks;     /* of the worker, when it last looked at the home slot */
    uint64_t queued_ms; /* when it last made sure of its place in the queue */
    uint64_t next_ms;   /* nothing is done before; monotonic clock */
    uint64_t answer_ms; /* when the last answer came */
    uint64_t deadline_ms; /* for so long the client waits for slots that others have */
    size_t reply_bytes;   /* of the steps of this attempt */
    size_t checked_bytes; /* of its values, when it last looked whether their copies fit */
    bool plans_on_helper; /* a script or its values are too large for the worker */
    bool is_long;         /* helpers do the work in the slots too */
    bool gives_way;       /* it could go on at once, but others have their turn first */
    unsigned attempts;
    struct script_progress scripts;
    enum help help;
    void (*long_work)(struct task *task, struct worker *helper, bool stopping);
    enum plan_state state;
    bool decided;
    struct buf prepared;    /* the slots that wait for the decision */
    struct answer decision; /* without bytes: what must hold before anybody hears of it */
};

static inline void set_stage(struct coordinator *self, enum stage next)
{
    static const unsigned allowed[] = {
        [STAGE_PARSE] = 1u << STAGE_HOME | 1u << STAGE_OVER,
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

/* The time so far went into work, its own or that of others. */
static inline void extend_deadline(struct coordinator *self)
{
    if (self->attempts <= EXTENDED_ATTEMPTS_MAX) {
        self->deadline_ms = clock_monotonic_ms() + request_timeout_ms(self->worker);
    }
}

/* It has taken a step, or waits for a transaction that has. Then neither it times out, nor whoever
 * waits for it; unless it seems to be endless. */
static inline void note_progress(struct coordinator *self)
{
    const uint64_t now_ms = self->answer_ms;
    extend_deadline(self);
    if (self->attempts <= EXTENDED_ATTEMPTS_MAX &&
        now_ms < self->request->began_ms + LONG_HOLD_SECONDS * UINT64_C(1000)) {
        slot_note_progress(home_of(self), now_ms);
    }
}

static inline struct execution execution_of(const struct coordinator *self)
{
    struct request *request = self->request;
    return (struct execution){.slot = self->head.slot,
                              .protocol = request->protocol,
                              .write_name =
                                  request->write_name.id != 0 ? &request->write_name : NULL,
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

/* What the step's request begins with. */
struct transaction_head step_head(const struct coordinator *self, const struct step *step);
/* Gives the step its reply, or sets `lost`, or has the step asked again. */
void step_take_reply(struct coordinator *self, struct step *step, struct request *child);

/* Fixes the hold of the home slot, or sets `lost`. False: the slot is busy. */
bool decision_fix_home(struct coordinator *self);
/* Asks the slots for their votes, unless that was done early. */
void decision_ask_votes(struct coordinator *self);
/* The same while steps are under way at other nodes. `last`: the only such step, or NULL. With
 * `all`, every slot is asked; else only that of `last`. */
void decision_ask_early_votes(struct coordinator *self, const struct step *last, bool all);
/* Takes the reply to a request for votes that went to this slot. */
void decision_take_votes(struct coordinator *self, uint16_t slot, struct bytes reply);
/* All slots have voted yes. Sets `decided` or `lost`; neither if the home slot is busy. `thread`:
 * the worker, or a helper. */
void decision_make(struct coordinator *self, struct worker *thread);

/* These three give the coordinator to a helper, until `help` is HELP_DONE. */
void long_work_begin(struct coordinator *self,
                     void (*run)(struct task *task, struct worker *helper, bool stopping));
/* Plans the next round if the last one is complete, and writes the requests that are due. */
void long_work_plan(struct coordinator *self);
void long_work_decide(struct coordinator *self);

#endif
