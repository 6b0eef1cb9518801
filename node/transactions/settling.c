#include "node/transactions/settling.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/publish.h"
#include "node/requests/advance.h"
#include "node/requests/join.h"
#include "node/requests/request.h"
#include "node/resp/element.h"
#include "node/transactions/rpc.h"
#include "node/transactions/slot_steps.h"

#include <stdlib.h>
#include <string.h>

#define LOOK_MS 100      /* between two looks at the slots */
#define SILENCE_MS 200   /* after that a slot asks, and a commit is sent again */
#define UNANSWERED_MAX 5 /* then a slot that has not voted gives the transaction up */
#define SEEN_LISTS 251   /* one SORT may hold all slots; a prime spreads those of each worker */

/* A decision on its way to the slots. */
struct commit {
    struct join join; /* first the wait for the home slot's members, then an RPC for each slot */
    struct transaction_head head;
    bool is_safe;     /* those members have the decision */
    size_t unsettled; /* slots */
    size_t slots_size;
    char slots[]; /* u16 each */
};

/* Something that a slot knew of a transaction at the last looks. */
struct seen {
    struct seen *next;
    uint16_t slot;
    bool decided; /* else the slot waits for the decision */
    bool still;   /* it is there at this look */
    unsigned unanswered;
    uint64_t since_ms;
    struct transaction_name name;
};

struct settling {
    struct worker *worker;
    struct seen *seen[SEEN_LISTS]; /* by slot */
    uint64_t look_at_ms;
    struct join queries; /* to home slots */
};

static void take_state(void *owner, struct request *child);

struct settling *settling_create(struct worker *worker)
{
    struct settling *settling = calloc(1, sizeof(*settling));
    if (settling != NULL) {
        settling->worker = worker;
        settling->queries = (struct join){
            .worker = worker, .owner = settling, .take_reply = take_state, .at_most_once = true};
    }
    return settling;
}

void settling_destroy(struct settling *settling)
{
    join_cancel(&settling->queries);
    for (size_t i = 0; i < SEEN_LISTS; i++) {
        while (settling->seen[i] != NULL) {
            struct seen *seen = settling->seen[i];
            settling->seen[i] = seen->next;
            free(seen);
        }
    }
    free(settling);
}

/* ---- commits ---- */

static void take_settled(void *owner, struct request *child)
{
    struct commit *commit = owner;
    commit->unsettled -= bytes_equal(rpc_reply(child), BYTES_LITERAL(":1\r\n"));
}

/* If a slot lacks the commit, or the home slot is busy, the next look goes on. */
static void end_commit(void *owner)
{
    struct commit *commit = owner;
    struct worker *worker = commit->join.worker;
    struct slot *home = &worker->node->slots[commit->head.name.home];
    if (commit->is_safe && commit->unsettled == 0 && slot_try_lock(home)) {
        copy_forget(&home->copy, &worker->adapter->copies, &commit->head.name);
        slot_unlock(home);
    }
    free(commit);
}

/* It is not safe if the node has lost its lease before. */
static void take_safe(void *owner, struct request *child)
{
    ((struct commit *)owner)->is_safe = rpc_reply(child).size > 0;
}

static void send_commit(void *owner)
{
    struct commit *commit = owner;
    struct reader slots;
    /* Not earlier: the next transaction would find the other slots still taken. */
    requests_retry_slot(commit->join.worker, commit->head.name.home);
    commit->join.take_reply = take_settled;
    commit->join.done = end_commit;
    reader_init(&slots, (struct bytes){commit->slots, commit->slots_size});
    while (commit->is_safe && reader_left(&slots) > 0) {
        commit->unsettled++;
        (void)rpc_settle(&commit->join, &commit->head, read_u16(&slots), true);
    }
    join_wait(&commit->join);
}

void settling_commit(struct worker *worker, const struct transaction_head *head, struct bytes slots,
                     const struct answer *decision)
{
    struct commit *commit = malloc(sizeof(*commit) + slots.size);
    if (commit == NULL) {
        return; /* the next look finds it */
    }
    *commit = (struct commit){.join = {.worker = worker,
                                       .owner = commit,
                                       .take_reply = take_safe,
                                       .done = send_commit,
                                       .at_most_once = true},
                              .head = {.name = head->name, .latest_us = head->latest_us},
                              .slots_size = slots.size};
    memcpy(commit->slots, slots.data, slots.size);
    rpc_await(&commit->join, decision);
    join_wait(&commit->join);
}

/* ---- what was left behind ---- */

/* Remembers what the slot knows; returns it if it has been there for a while. */
static struct seen *look(struct settling *settling, uint16_t slot, bool decided,
                         const struct transaction_name *name, uint64_t now_ms)
{
    struct seen **list = &settling->seen[slot % SEEN_LISTS];
    struct seen *seen = *list;
    while (seen != NULL && !(seen->slot == slot && seen->decided == decided &&
                             transaction_name_equal(&seen->name, name))) {
        seen = seen->next;
    }
    if (seen == NULL) {
        seen = calloc(1, sizeof(*seen));
        if (seen == NULL) {
            return NULL;
        }
        *seen = (struct seen){
            .next = *list, .slot = slot, .decided = decided, .since_ms = now_ms, .name = *name};
        *list = seen;
    }
    seen->still = true;
    if (now_ms < seen->since_ms + SILENCE_MS) {
        return NULL;
    }
    seen->since_ms = now_ms;
    return seen;
}

static void take_state(void *owner, struct request *child)
{
    struct settling *settling = owner;
    const struct bytes reply = rpc_reply(child);
    struct worker *worker = settling->worker;
    struct transaction_head *about = child->context; /* the slot that wants to know */
    struct slot *slot = &worker->node->slots[about->slot];
    struct bytes body;
    const int64_t state =
        reply.size > 0 && *reply.data == ':' ? element_number(reply, &body) : TRANSACTION_ELSEWHERE;
    for (struct seen *seen = settling->seen[about->slot % SEEN_LISTS]; seen != NULL;
         seen = seen->next) {
        if (reply.size > 0 && seen->slot == about->slot) {
            seen->unanswered = 0;
        }
    }
    if (state != TRANSACTION_RUNNING && slot_try_lock(slot)) {
        if (state != TRANSACTION_ELSEWHERE) {
            slot_advance_clock(slot, clock_wall_us());
            (void)slot_settle(worker, slot, &about->name, state == TRANSACTION_DECIDED);
        } else if (reply.size > 0) {
            copy_release(&slot->copy, &worker->adapter->copies, &about->name);
        }
        slot_release_waiters(worker->node, slot);
        slot_unlock(slot);
    }
    free(about);
}

/* Asks the home slot what has become of the transaction that the slot waits for. */
static void ask(struct settling *settling, struct seen *seen)
{
    struct transaction_head *about = calloc(1, sizeof(*about));
    const struct transaction_head head = {.name = seen->name, .slot = seen->name.home};
    if (about == NULL) {
        return;
    }
    *about = (struct transaction_head){.name = seen->name, .slot = seen->slot};
    seen->unanswered++;
    if (!rpc_send(&settling->queries,
                  &(struct rpc){.command = "torc.txn.find", .head = &head, .context = about})) {
        free(about);
    }
}

struct looking {
    struct settling *settling;
    struct slot *slot;
    uint64_t now_ms;
    struct buf unsettled; /* decisions that somebody has not heard of for long */
};

static void look_at_decided(void *context, const struct decided *decided)
{
    struct looking *looking = context;
    if (look(looking->settling, looking->slot->copy.index, true, &decided->name, looking->now_ms) !=
        NULL) {
        decided_encode(&looking->unsettled, decided);
    }
}

static void commit_again(struct looking *looking, const struct answer *answer)
{
    struct worker *worker = looking->settling->worker;
    struct decided decided;
    struct bytes list = buf_bytes(&looking->unsettled);
    while (!looking->unsettled.failed && decided_decode(&list, &decided) == TORC_OK) {
        /* Its clock is not known any more. The present time is no earlier. */
        const struct transaction_head head = {
            .name = decided.name,
            .latest_us =
                node_feature_level(worker->node) >= LEVEL_ONE_CLOCK ? worker->now_wall_us : 0};
        settling_commit(worker, &head, decided.slots, answer);
    }
    buf_deinit(&looking->unsettled);
}

static void look_at_slot(struct settling *settling, struct slot *slot, uint64_t now_ms)
{
    struct transaction_name name;
    struct looking looking = {.settling = settling, .slot = slot, .now_ms = now_ms};
    struct answer answer = {.count = 1};
    struct seen *silent = NULL;
    if (!slot_try_lock(slot)) {
        return;
    }
    if (slot->copy.hold == NULL && slot->copy.transactions == NULL) {
        atomic_fetch_and_explicit(&settling->worker->node->transacting[slot->copy.index / 64],
                                  ~(UINT64_C(1) << slot->copy.index % 64), memory_order_relaxed);
        slot_unlock(slot);
        return;
    }
    if (slot_leads(slot) && slot->copy.transactions != NULL) {
        transactions_each_decided(slot->copy.transactions, look_at_decided, &looking);
        slot_collect_all_acks(slot, &answer.acks);
        answer_guard(&answer, settling->worker->term);
    }
    if (copy_awaits_decision(&slot->copy, &name)) {
        silent = look(settling, slot->copy.index, false, &name, now_ms);
        if (silent != NULL && silent->unanswered >= UNANSWERED_MAX) {
            copy_release(&slot->copy, &settling->worker->adapter->copies, &name);
            slot_release_waiters(settling->worker->node, slot);
        }
    }
    slot_unlock(slot);
    commit_again(&looking, &answer);
    answer_deinit(&answer);
    if (silent != NULL) {
        ask(settling, silent);
    }
}

static void forget_gone(struct seen **at)
{
    while (*at != NULL) {
        struct seen *seen = *at;
        if (seen->still) {
            seen->still = false;
            at = &seen->next;
        } else {
            *at = seen->next;
            free(seen);
        }
    }
}

void settling_tick(struct settling *settling, uint64_t now_ms)
{
    struct worker *worker = settling->worker;
    struct node *node = worker->node;
    if (now_ms < settling->look_at_ms || node_feature_level(node) < 1) {
        return;
    }
    settling->look_at_ms = now_ms + LOOK_MS;
    for (uint32_t i = 0; i < SLOT_COUNT / 64; i++) {
        uint64_t left = atomic_load_explicit(&node->transacting[i], memory_order_relaxed);
        for (; left != 0; left &= left - 1) {
            const uint32_t slot = 64 * i + (uint32_t)__builtin_ctzll(left);
            if (slot % node->worker_count == worker->index) {
                look_at_slot(settling, &node->slots[slot], now_ms);
            }
        }
    }
    for (size_t i = 0; i < SEEN_LISTS; i++) {
        forget_gone(&settling->seen[i]);
    }
}
