#include "node/transactions/settling.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/publish.h"
#include "node/requests/operation.h"
#include "node/resp/element.h"
#include "node/transactions/errand.h"
#include "node/transactions/slot_steps.h"

#include <stdlib.h>
#include <string.h>

#define LOOK_MS 100      /* between two looks at the slots */
#define SILENCE_MS 200   /* a slot asks, and is told again, after that */
#define UNANSWERED_MAX 5 /* then a slot that has not voted gives the transaction up */
#define SEEN_LISTS 251   /* one SORT may hold all slots; a prime spreads those of each worker */

/* A decision that slots are told. */
struct telling {
    struct settling *all;
    struct transaction_head head;
    size_t unsettled;   /* slots */
    size_t unanswered;  /* errands under way */
    struct bytes slots; /* u16 each; owned */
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
};

struct settling *settling_create(struct worker *worker)
{
    struct settling *settling = calloc(1, sizeof(*settling));
    if (settling != NULL) {
        settling->worker = worker;
    }
    return settling;
}

void settling_destroy(struct settling *settling)
{
    for (size_t i = 0; settling != NULL && i < SEEN_LISTS; i++) {
        while (settling->seen[i] != NULL) {
            struct seen *seen = settling->seen[i];
            settling->seen[i] = seen->next;
            free(seen);
        }
    }
    free(settling);
}

/* ---- telling ---- */

static void forget(const struct telling *telling)
{
    struct worker *worker = telling->all->worker;
    struct slot *slot = &worker->node->slots[telling->head.name.home];
    if (slot_try_lock(slot)) { /* else at the next look */
        copy_forget(&slot->copy, &worker->adapter->copies, &telling->head.name);
        slot_unlock(slot);
    }
}

static void release(struct telling *telling)
{
    if (telling->unanswered == 0) {
        if (telling->unsettled == 0) {
            forget(telling);
        }
        free((void *)(uintptr_t)telling->slots.data);
        free(telling);
    }
}

static void take_settled(struct errand *errand, struct bytes reply)
{
    struct telling *telling = errand->owner;
    struct bytes body;
    telling->unanswered--;
    telling->unsettled -= reply.size > 0 && *reply.data == ':' && element_number(reply, &body) == 1;
    release(telling);
}

static void tell(struct telling *telling)
{
    struct reader reader;
    reader_init(&reader, telling->slots);
    telling->unanswered++; /* until all are sent */
    while (reader_left(&reader) > 0) {
        struct transaction_head head = telling->head;
        head.slot = read_u16(&reader);
        const struct bytes counts = BYTES_LITERAL("1");
        struct errand *errand = errand_create(telling->all->worker, NULL, take_settled);
        if (errand != NULL) {
            errand->owner = telling;
            telling->unanswered++;
            errand_send(errand, "torc.txn.settle", &head, &counts, 1, 2);
        }
    }
    telling->unanswered--;
    release(telling);
}

/* The home slot's members have the decision; or the node has lost its lease before. */
static void take_safe(struct errand *errand, struct bytes reply)
{
    struct telling *telling = errand->owner;
    /* Not earlier: the next transaction would find the other slots still taken. */
    operations_retry_slot(errand->worker, telling->head.name.home);
    if (reply.size > 0) {
        tell(telling);
    } else {
        telling->unsettled = 1;
        release(telling);
    }
}

void settling_tell(struct settling *settling, const struct transaction_head *head,
                   struct bytes slots, const struct answer *decision)
{
    struct telling *telling = calloc(1, sizeof(*telling));
    char *copied = malloc(slots.size + 1);
    struct errand *errand = errand_create(settling->worker, NULL, take_safe);
    if (telling == NULL || copied == NULL || errand == NULL) {
        free(telling);
        free(copied);
        free(errand);
        return; /* the next look finds it */
    }
    memcpy(copied, slots.data, slots.size);
    *telling = (struct telling){.all = settling,
                                .head = {.name = head->name, .latest_us = head->latest_us},
                                .unsettled = slots.size / sizeof(uint16_t),
                                .slots = {copied, slots.size}};
    errand->owner = telling;
    errand_await(errand, decision);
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

static void take_state(struct errand *errand, struct bytes reply)
{
    struct settling *settling = errand->owner;
    struct worker *worker = settling->worker;
    struct transaction_head *about = errand->context; /* the slot that wants to know */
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
    struct errand *errand = errand_create(settling->worker, NULL, take_state);
    const struct transaction_head head = {.name = seen->name, .slot = seen->name.home};
    if (about == NULL || errand == NULL) {
        free(about);
        free(errand);
        return;
    }
    *about = (struct transaction_head){.name = seen->name, .slot = seen->slot};
    errand->owner = settling;
    errand->context = about;
    seen->unanswered++;
    errand_send(errand, "torc.txn.find", &head, NULL, 0, 2);
}

struct looking {
    struct settling *settling;
    struct slot *slot;
    uint64_t now_ms;
    struct buf untold; /* decisions that somebody has not heard of for long */
};

static void look_at_decided(void *context, const struct decided *decided)
{
    struct looking *looking = context;
    if (look(looking->settling, looking->slot->copy.index, true, &decided->name, looking->now_ms) !=
        NULL) {
        decided_encode(&looking->untold, decided);
    }
}

static void tell_untold(struct looking *looking, const struct answer *answer)
{
    const struct worker *worker = looking->settling->worker;
    struct decided decided;
    struct bytes list = buf_bytes(&looking->untold);
    while (!looking->untold.failed && decided_decode(&list, &decided) == TORC_OK) {
        /* Its clock is not known any more. The present time is no earlier. */
        const struct transaction_head head = {
            .name = decided.name,
            .latest_us =
                node_feature_level(worker->node) >= LEVEL_ONE_CLOCK ? worker->now_wall_us : 0};
        settling_tell(looking->settling, &head, decided.slots, answer);
    }
    buf_deinit(&looking->untold);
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
    tell_untold(&looking, &answer);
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
