/* The parts of a long transaction that a coordinator hands to a helper thread. */
#include "base/consume.h"
#include "node/requests/machine/abandon.h"
#include "node/resp/request_text.h"
#include "node/transactions/commit/coordinator_state.h"
#include "node/transactions/commit/rpc.h"

#include <assert.h>

static void help(struct task *task, struct worker *helper, bool stopping)
{
    struct coordinator *self = (struct coordinator *)task;
    assert(helper->is_helper);
    assert(self->help == HELP_RUNS);
    const struct outer_activity outer = coordinator_enter(helper, self);
    self->long_work(task, helper, stopping);
    coordinator_leave(helper, outer);
}

static void help_done(struct task *task)
{
    struct coordinator *self = (struct coordinator *)task;
    node_count_task(self->worker->node, home_of(self), -1);
    self->help = HELP_DONE;
}

static void begin(struct coordinator *self,
                  void (*run)(struct task *task, struct worker *helper, bool stopping))
{
    assert(self->help == HELP_NONE);
    assert(self->rpcs.children == NULL); /* a reply would race with the helper */
    if (self->is_long && self->stage != STAGE_PARSE) {
        long_hold_note(home_of(self));
    }
    self->task = (struct task){
        .slot = SLOT_COUNT, .endless = self->stage == STAGE_STEPS, .run = help, .done = help_done};
    self->task.is_abandoned = self->only_reads ? request_abandoned_flag(self->request) : NULL;
    self->long_work = run;
    self->help = HELP_RUNS;
    node_count_task(self->worker->node, home_of(self), 1);
    helpers_post(self->worker, &self->task);
}

static void parse_on_helper(struct task *task, struct worker *helper, bool stopping)
{
    (void)helper;
    if (!stopping) {
        client_request_parse((struct coordinator *)task);
    }
}

void long_work_parse(struct coordinator *self)
{
    begin(self, parse_on_helper);
}

/* False if the copies that the plan will make cannot fit into --memory. To find that out midway
 * would evict keys for nothing. */
static bool may_have_room(struct coordinator *self, struct worker *helper)
{
    size_t values = 0;
    for (const struct step *step = plan_steps(self->plan); step != NULL; step = step->next) {
        values += buf_size(&step->reply);
    }
    const size_t kept = values; /* these values are in locked slots, and cannot be evicted */
    values += buf_size(&self->request->text);
    if (values <= self->checked_bytes + self->checked_bytes / 2) {
        return true; /* little growth since the last check, and some copies exist already */
    }
    self->checked_bytes = values;
    return headroom_is_possible(helper, plan_copies(self->plan) * values, kept);
}

/* The step's largest argument, if the home slot may borrow it from the client's request; otherwise
 * size 0. The coordinator keeps that request until it has unlocked the home slot. */
static struct bytes find_lent(const struct coordinator *self, const struct step *step)
{
    struct bytes largest = {NULL, 0};
    if (step->slot != self->head.slot || self->head.mode != LOCK_EXCLUSIVE || self->has_lent) {
        return largest;
    }
    bool is_key = false;
    for (size_t i = 0; i < step->argc; i++) {
        const struct bytes argument = step->argv[i];
        if (argument.size >= CONSUME_SIZE_MIN && argument.size > largest.size &&
            buf_contains(&self->request->text, argument.data)) {
            largest = argument;
            is_key = false;
        } else if (argument.data == largest.data) {
            is_key = true; /* a batch repeats its keys */
        }
    }
    /* The slot finds the changed keys in its effects, so they must be there. */
    return is_key ? (struct bytes){NULL, 0} : largest;
}

/* Encodes the step's request. But a step with a large value for the home slot is executed at once.
 * That saves two copies of the value: in the step's request, and in its effects. */
static void prepare_step(struct coordinator *self, struct step *step, struct worker *helper)
{
    const struct transaction_head head = step_head(self, step);
    const struct rpc rpc = {.command = "torc.txn.run.long",
                            .head = &head,
                            .argv = step->argv,
                            .argc = step->argc,
                            .protocol = step->protocol,
                            .database = plan_database(self->plan),
                            .no_touch = self->request->no_touch};
    const struct bytes lent = find_lent(self, step);
    if (lent.size > 0) {
        helper->transactions.lent = lent;
        rpc_execute(helper, &rpc, &step->reply);
        helper->transactions.lent = (struct bytes){NULL, 0};
        step->is_executed = true;
        /* After a refusal, which is a number, the step is tried again. */
        self->has_lent = !bytes_begin_with(buf_bytes(&step->reply), BYTES_LITERAL(":"));
        extend_deadline(self);
    } else if (headroom_await(helper, arguments_size(step->argv, step->argc), self->reply_bytes)) {
        rpc_encode(&step->request, &rpc);
    }
}

/* Prepares the steps that will be sent next. */
static void prepare_steps(struct coordinator *self, struct worker *helper)
{
    struct wave wave = {0};
    for (struct step *step = plan_steps(self->plan);
         step != NULL && wave_has_room(wave) && helper->headroom.refusal == NULL;
         step = step->next) {
        if (step->asked) {
            continue;
        }
        wave_add(&wave, step);
        if (!step->is_executed && buf_size(&step->request) == 0 && step->command == NULL) {
            prepare_step(self, step, helper);
        }
    }
}

static void plan_on_helper(struct task *task, struct worker *helper, bool stopping)
{
    struct coordinator *self = (struct coordinator *)task;
    bool complete = !stopping;
    for (const struct step *step = plan_steps(self->plan); step != NULL; step = step->next) {
        complete = complete && step->replied;
    }
    self->state = PLAN_STEPS;
    helper->headroom.can_undo = true;
    if (complete && may_have_room(self, helper)) {
        self->state = plan_next(self->plan, helper);
        extend_deadline(self);
    }
    if (self->state == PLAN_STEPS && self->is_long && !stopping) {
        prepare_steps(self, helper);
    }
    if (helper->headroom.refusal != NULL) {
        self->state = plan_fail(self->plan, helper->headroom.refusal);
    }
}

void long_work_plan(struct coordinator *self)
{
    begin(self, plan_on_helper);
}

static void decide_on_helper(struct task *task, struct worker *helper, bool stopping)
{
    if (!stopping) {
        decision_make((struct coordinator *)task, helper);
    }
}

void long_work_decide(struct coordinator *self)
{
    begin(self, decide_on_helper);
}
