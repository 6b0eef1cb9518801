#include "tests/sim/cluster_transactions.h"

#include "base/codec.h"
#include "base/error.h"
#include "replication/ballot.h"
#include "replication/copy_sink.h"
#include "tests/sim/check_history.h"
#include "tests/sim/cluster_locks.h"
#include "tests/sim/cluster_streams.h"

#include <stdlib.h>
#include <string.h>

enum step_state { STEP_TODO, STEP_SENT, STEP_DONE };

/* At the node that leads the home slot. */
struct running {
    struct running *next;
    struct sim_request asked;
    struct transaction_name name;
    struct transaction_age age;
    struct ballot ballot;
    uint64_t home_hold; /* 0 = the home slot is not held yet */
    enum lock_mode mode;
    bool follows; /* see struct lock_request */
    bool voting;
    bool votes_early;             /* votes were asked for with the last steps */
    bool is_cautious;             /* it does not try that */
    uint8_t steps[SIM_STEPS_MAX]; /* enum step_state */
    struct sim_seen seen[SIM_STEPS_MAX];
    uint64_t next_us;  /* nothing is done before */
    uint64_t lost_us;  /* an answer that is awaited is lost then */
    uint64_t until_us; /* given up */
};

/* A decision that others are told, while its slot is led here. */
struct telling {
    struct telling *next;
    struct transaction_name name;
    size_t settled; /* slots, from the first on */
    uint64_t begun_us, next_us;
    bool used;
};

/* ---- life ---- */

void sim_transactions_start(struct sim_node *node)
{
    if (node->cluster->transactions != NULL) {
        node->transactions = calloc(1, sizeof(*node->transactions));
        if (node->transactions == NULL) {
            abort();
        }
        node->transactions->run = (uint64_t)node->index << 32 | node->incarnation;
    }
}

static void destroy_running(struct running *running)
{
    ballot_deinit(&running->ballot);
    free(running);
}

void sim_transactions_end(struct sim_node *node)
{
    struct sim_transactions *self = node->transactions;
    while (self != NULL && self->running != NULL) {
        struct running *running = self->running;
        self->running = running->next;
        destroy_running(running);
    }
    while (self != NULL && self->telling != NULL) {
        struct telling *telling = self->telling;
        self->telling = telling->next;
        free(telling);
    }
    if (self != NULL) {
        slots_end(self);
    }
    free(self);
    node->transactions = NULL;
}

static uint16_t slot_of(const struct sim_step *step)
{
    return cluster_slot(step->tag * CLUSTER_KEYS_PER_TAG);
}

/* ---- the home slot ---- */

static void release_all(struct sim_node *node, const struct running *running)
{
    for (size_t i = 0; i < running->asked.step_count && running->home_hold != 0; i++) {
        const uint16_t slot = slot_of(&running->asked.steps[i]);
        if (slot != running->name.home) {
            message_send(node, &(struct message){
                                   .kind = MESSAGE_SETTLE, .slot = slot, .name = running->name});
        }
    }
    copy_release(&node->copies[running->name.home], &node->host, &running->name);
}

static void begin_again(struct sim_node *node, struct running *running)
{
    struct network *network = &node->cluster->network;
    if (running->name.number != 0) {
        release_all(node, running);
        node->cluster->seen.begun_again++;
        running->mode = running->mode == LOCK_EXCLUSIVE ? LOCK_EXCLUSIVE : LOCK_SHARED;
    }
    ballot_deinit(&running->ballot);
    running->ballot.break_decide_early = node->cluster->variant == VARIANT_DECIDE_EARLY;
    running->name.number = ++node->transactions->last_number;
    running->home_hold = 0;
    running->voting = false;
    running->is_cautious = running->is_cautious || running->votes_early;
    running->votes_early = false;
    running->lost_us = UINT64_MAX;
    running->next_us = now(node) + network_random(network, 0, AGAIN_US);
    memset(running->steps, STEP_TODO, sizeof(running->steps));
}

/* All slots have voted yes. */
static bool decide(struct sim_node *node, struct running *running)
{
    struct copy *home = &node->copies[running->name.home];
    struct write_name write_name = sim_name_of(&running->asked);
    struct buf prepared = {0};
    ballot_prepared(&running->ballot, &prepared);
    struct bytes reply = {(const char *)running->seen, sizeof(running->seen)};
    size_t prepared_count = buf_size(&prepared) / sizeof(uint16_t);
    bool decided = copy_decide(home, &node->host, &running->name, running->home_hold,
                               buf_bytes(&prepared), &write_name, reply);
    buf_deinit(&prepared);
    if (decided) {
        node->cluster->seen.committed++;
        cluster_note(node->cluster,
                     "node %u decides transaction %u (%llu of slot %u), prepared in %zu slots",
                     node->index, running->asked.transaction,
                     (unsigned long long)running->name.number, running->name.home, prepared_count);
        sim_answer_transaction(node, &running->asked, running->seen);
    }
    return decided;
}

/* With `early`, only the slot `last` votes when all others are locked; SLOT_COUNT = none. */
static void ask_votes(struct sim_node *node, struct running *running, bool early, uint16_t last)
{
    running->lost_us = now(node) + ANSWER_US;
    const enum variant variant = node->cluster->variant;
    for (size_t i = 0; i < running->ballot.count; i++) {
        struct ballot_part *part = &running->ballot.parts[i];
        const bool is_too_soon = early && part->slot != last;
        const bool frees = is_too_soon && variant == VARIANT_EARLY_VOTE_FREES;
        if (part->asked || (is_too_soon && running->mode != LOCK_EXCLUSIVE && !frees)) {
            continue; /* a share would end with its vote */
        }
        part->asked = true;
        message_send(node, &(struct message){.kind = MESSAGE_PREPARE,
                                             .early = !frees,
                                             .slot = part->slot,
                                             .name = running->name,
                                             .hold = part->hold});
    }
}

/* The last steps were just sent. */
static void ask_early_votes(struct sim_node *node, struct running *running)
{
    const struct sim_request *asked = &running->asked;
    unsigned sent = 0;
    uint16_t last = SLOT_COUNT;
    for (size_t i = 0; i < asked->step_count; i++) {
        if (running->steps[i] == STEP_SENT) {
            sent++;
            last = slot_of(&asked->steps[i]);
            if (ballot_find(&running->ballot, last) == NULL &&
                ballot_add(&running->ballot, last, 0) != TORC_OK) {
                abort();
            }
        }
    }
    ask_votes(node, running, true, sent == 1 ? last : SLOT_COUNT);
}

/* True if the step may be done now: with `together`, unless an earlier one for its slot is under
 * way. */
static bool is_due(const struct running *running, size_t step)
{
    const struct sim_request *asked = &running->asked;
    for (size_t i = 0; i < step; i++) {
        bool before = !asked->together || slot_of(&asked->steps[i]) == slot_of(&asked->steps[step]);
        if (before && running->steps[i] != STEP_DONE) {
            return false;
        }
    }
    return running->steps[step] == STEP_TODO;
}

/* True if all steps that are left can be sent now, and the votes be asked for with them. A share
 * ends with its vote, so a transaction that only reads must have all of its other slots by then. */
static bool may_vote_early(struct sim_node *node, const struct running *running)
{
    const struct sim_request *asked = &running->asked;
    unsigned left = 0;
    for (size_t i = 0; i < asked->step_count; i++) {
        if (running->steps[i] != STEP_DONE &&
            (!is_due(running, i) || slot_of(&asked->steps[i]) == running->name.home)) {
            return false;
        }
        left += running->steps[i] != STEP_DONE;
    }
    return !running->is_cautious && left > 0 &&
           (left == 1 || running->mode == LOCK_EXCLUSIVE ||
            node->cluster->variant == VARIANT_EARLY_VOTE_FREES) &&
           copy_fix_hold(&node->copies[running->name.home], &running->name, running->home_hold);
}

static void take_run_answer(struct sim_node *node, struct running *running,
                            const struct message *answer);

static void do_due_steps(struct sim_node *node, struct running *running)
{
    const struct sim_request *asked = &running->asked;
    for (size_t i = 0; i < asked->step_count; i++) {
        if (!is_due(running, i)) {
            continue;
        }
        uint16_t slot = slot_of(&asked->steps[i]);
        const struct ballot_part *part = ballot_find(&running->ballot, slot);
        bool home = slot == running->name.home;
        struct message message = {.kind = MESSAGE_RUN,
                                  .early = running->votes_early,
                                  .follows = running->follows,
                                  .mode = (uint8_t)running->mode,
                                  .step = (uint8_t)i,
                                  .slot = slot,
                                  .name = running->name,
                                  .age = running->age,
                                  .hold = home   ? running->home_hold
                                          : part ? part->hold
                                                 : 0,
                                  .number = asked->transaction,
                                  .what = asked->steps[i]};
        running->steps[i] = STEP_SENT;
        if (home && running->mode == LOCK_EXCLUSIVE) { /* else its answer waits for the members */
            struct message answer = message;
            slots_run_step(node, &message, false, &answer);
            take_run_answer(node, running, &answer);
            return;
        }
        running->lost_us = now(node) + ANSWER_US;
        message_send(node, &message);
    }
}

static bool is_all_done(const struct running *running)
{
    bool done = true;
    for (size_t i = 0; i < running->asked.step_count; i++) {
        done = done && running->steps[i] == STEP_DONE;
    }
    return done;
}

/* Takes the home slot first, and looks whether the transaction was made before. */
static void take_home(struct sim_node *node, struct running *running)
{
    struct copy *home = &node->copies[running->name.home];
    struct lock_request request = {.name = running->name,
                                   .age = running->age,
                                   .mode = running->mode,
                                   .follows = running->follows,
                                   .queues = true};
    struct lock_grant grant;
    if (sim_has_lease(node) && copy_hold(home, &node->host, &request, &grant) == HOLD_GRANTED) {
        running->home_hold = grant.number;
        running->age = request.age;
        running->follows = request.follows;
    }
    running->next_us = running->home_hold == 0 ? now(node) + AGAIN_US : 0;
}

/* False: the transaction is over. */
static bool go_on(struct sim_node *node, struct running *running)
{
    struct copy *home = &node->copies[running->name.home];
    if (now(node) > running->until_us) {
        release_all(node, running);
        return false;
    }
    if (running->next_us > now(node)) {
        return true;
    }
    if (running->home_hold == 0) {
        take_home(node, running);
        if (running->home_hold == 0) {
            return true;
        }
        const struct write_name write_name = sim_name_of(&running->asked);
        if (outcomes_settled(home->outcomes, &write_name) || sim_was_made(node, &running->asked)) {
            release_all(node, running);
            return false;
        }
    }
    bool lost =
        now(node) > running->lost_us || (!copy_is_held(home, &running->name, running->home_hold) &&
                                         node->cluster->variant != VARIANT_DECIDE_UNHELD);
    if (lost) {
        begin_again(node, running);
        return true;
    }
    if (!running->voting && !running->votes_early) {
        running->votes_early = may_vote_early(node, running);
        do_due_steps(node, running);
        if (running->votes_early) {
            ask_early_votes(node, running);
        }
    }
    if (!running->voting && is_all_done(running)) {
        bool fixed = copy_fix_hold(home, &running->name, running->home_hold);
        if (!fixed && node->cluster->variant != VARIANT_DECIDE_UNHELD) {
            begin_again(node, running);
            return true;
        }
        running->voting = true;
        ask_votes(node, running, false, SLOT_COUNT);
    }
    if (running->voting) {
        enum ballot_result result = ballot_result(&running->ballot);
        if (result == BALLOT_YES && decide(node, running)) {
            return false;
        }
        if (result != BALLOT_OPEN) {
            begin_again(node, running);
        }
    }
    return true;
}

static void take_run_answer(struct sim_node *node, struct running *running,
                            const struct message *answer)
{
    if (answer->status != HOLD_GRANTED && !running->votes_early) {
        running->steps[answer->step] = STEP_TODO;
        running->next_us = now(node) + AGAIN_US;
        return;
    }
    if (answer->status != HOLD_GRANTED || answer->hold == 0) {
        running->lost_us = 0;
        return;
    }
    running->steps[answer->step] = STEP_DONE;
    running->seen[answer->step] = answer->result;
    if (answer->slot != running->name.home && ballot_find(&running->ballot, answer->slot) == NULL &&
        ballot_add(&running->ballot, answer->slot, answer->hold) != TORC_OK) {
        abort();
    }
}

static void tell_all(struct sim_node *node);

static void go_on_all(struct sim_node *node)
{
    const uint64_t committed = node->cluster->seen.committed;
    struct running **at = &node->transactions->running;
    while (*at != NULL) {
        struct running *running = *at;
        if (go_on(node, running)) {
            at = &running->next;
        } else {
            *at = running->next;
            destroy_running(running);
        }
    }
    if (node->cluster->seen.committed > committed) {
        tell_all(node);
    }
}

/* A single step is an ordinary command. */
static void execute_alone(struct sim_node *node, const struct sim_request *asked)
{
    struct write_name write_name = sim_name_of(asked);
    struct sim_seen seen[SIM_STEPS_MAX] = {{0}};
    struct buf effects = {0};
    char text[24];
    struct bytes key = list_name(asked->steps[0].tag, text);
    seen[0] = do_step(node, &asked->steps[0], asked->transaction, &effects);
    if (buf_size(&effects) > 0) {
        const struct effects whole = {.text = buf_bytes(&effects),
                                      .keys = &key,
                                      .key_count = 1,
                                      .write_name = &write_name,
                                      .reply = (struct bytes){(const char *)seen, sizeof(seen)}};
        copy_publish(&node->copies[cluster_slot(asked->key)], &node->host, &whole);
    }
    buf_deinit(&effects);
    sim_answer_transaction(node, asked, seen);
}

void sim_transactions_request(struct sim_node *node, const struct sim_request *asked)
{
    struct sim_transactions *self = node->transactions;
    if (asked->step_count == 1) {
        execute_alone(node, asked);
        return;
    }
    struct running *running = calloc(1, sizeof(*running));
    if (running == NULL) {
        abort();
    }
    bool writes = false;
    for (size_t i = 0; i < asked->step_count; i++) {
        writes = writes || asked->steps[i].append;
    }
    *running = (struct running){.asked = *asked,
                                .mode = writes ? LOCK_EXCLUSIVE : LOCK_SHARED_BESIDE,
                                .name = {.run = self->run, .home = cluster_slot(asked->key)},
                                .age = {.count = ++self->clock, .run = self->run},
                                .is_cautious = asked->transaction % 2 == 0,
                                .until_us = now(node) + LIMIT_US};
    begin_again(node, running);
    running->next_us = 0;
    running->next = self->running;
    self->running = running;
    go_on_all(node);
}

/* ---- telling the others what was decided ---- */

struct tell_context {
    struct sim_node *node;
    uint16_t home;
    struct transaction_name settled[64]; /* may be forgotten */
    size_t settled_count;
};

static struct telling *find_telling(struct sim_node *node, const struct transaction_name *name)
{
    struct telling *telling = node->transactions->telling;
    while (telling != NULL && !transaction_name_equal(&telling->name, name)) {
        telling = telling->next;
    }
    return telling;
}

static void tell(void *context, const struct decided *decided)
{
    struct tell_context *tell = context;
    struct sim_node *node = tell->node;
    struct telling *telling = find_telling(node, &decided->name);
    if (telling == NULL) {
        telling = calloc(1, sizeof(*telling));
        if (telling == NULL) {
            abort();
        }
        *telling = (struct telling){
            .name = decided->name, .begun_us = now(node), .next = node->transactions->telling};
        node->transactions->telling = telling;
    }
    telling->used = true;
    bool old =
        node->cluster->variant == VARIANT_FORGET_BY_AGE && now(node) > telling->begun_us + AGE_US;
    if (telling->settled == decided->slots.size / sizeof(uint16_t) || old) {
        if (tell->settled_count < sizeof(tell->settled) / sizeof(tell->settled[0])) {
            tell->settled[tell->settled_count++] = decided->name;
        }
        return;
    }
    if (now(node) < telling->next_us) {
        return;
    }
    telling->next_us = now(node) + SILENCE_US;
    struct reader reader;
    reader_init(&reader, decided->slots);
    for (size_t i = 0; reader_left(&reader) > 0; i++) {
        struct message message = {.kind = MESSAGE_SETTLE,
                                  .slot = read_u16(&reader),
                                  .name = decided->name,
                                  .counts = true};
        if (i < telling->settled) {
            continue;
        }
        if (node->cluster->variant == VARIANT_TOLD_EARLY) {
            message_send(node, &message);
        } else {
            message_send_guarded(node, tell->home, message_receiver(node, message.slot), &message);
        }
    }
}

static void tell_all(struct sim_node *node)
{
    for (struct telling *at = node->transactions->telling; at != NULL; at = at->next) {
        at->used = false;
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        struct copy *copy = &node->copies[slot];
        struct tell_context context = {.node = node, .home = slot};
        if (copy_leads(copy) && copy->transactions != NULL) {
            transactions_each_decided(copy->transactions, tell, &context);
        }
        for (size_t i = 0; i < context.settled_count; i++) {
            copy_forget(copy, &node->host, &context.settled[i]);
        }
    }
    struct telling **at = &node->transactions->telling;
    while (*at != NULL) {
        struct telling *telling = *at;
        if (telling->used) {
            at = &telling->next;
        } else {
            *at = telling->next;
            free(telling);
        }
    }
}

/* Slots are counted in their order: what settles out of order is told again. */
static void take_settled(struct sim_node *node, const struct message *answer)
{
    struct telling *telling = find_telling(node, &answer->name);
    struct decided decided;
    if (telling == NULL || !answer->counts || answer->status == 0 ||
        !transactions_decided(node->copies[answer->name.home].transactions, &answer->name,
                              &decided)) {
        return;
    }
    struct reader reader;
    reader_init(&reader, decided.slots);
    for (size_t i = 0; i < telling->settled; i++) {
        read_u16(&reader);
    }
    if (reader_left(&reader) > 0 && read_u16(&reader) == answer->slot) {
        telling->settled++;
        telling->next_us = 0;
    }
}

/* ---- answers ---- */

static void take_answer(struct sim_node *node, const struct message *answer)
{
    struct running *running = node->transactions->running;
    while (running != NULL && !transaction_name_equal(&running->name, &answer->name)) {
        running = running->next;
    }
    switch ((enum message_kind)answer->kind) {
    case MESSAGE_RUN:
        if (running != NULL) {
            take_run_answer(node, running, answer);
        }
        return;
    case MESSAGE_PREPARE:
        if (running != NULL) {
            ballot_vote(&running->ballot, answer->slot, (enum transaction_vote)answer->status);
        }
        return;
    case MESSAGE_SETTLE: take_settled(node, answer); return;
    case MESSAGE_ASK: slots_take_state(node, answer); return;
    }
}

void sim_transactions_packet(struct sim_node *node, const struct packet *packet)
{
    struct sim_transactions *self = node->transactions;
    struct message message;
    memcpy(&message, packet->data, sizeof(message));
    self->clock = message.age.count > self->clock ? message.age.count : self->clock;
    if (message.is_answer) {
        take_answer(node, &message);
    } else {
        slots_take_request(node, packet->from, &message);
    }
    slots_go_on(node);
    go_on_all(node);
}

void sim_transactions_tick(struct sim_node *node)
{
    if (node->transactions != NULL) {
        go_on_all(node);
        tell_all(node);
        slots_go_on(node);
        slots_tick(node);
    }
}
