#include "node/search/served_slots.h"

#include "node/core/worker.h"
#include "node/replicas/propagate.h"
#include "node/requests/execute/slot_visit.h"
#include "node/search/search_state.h"

#define WORDS (SLOT_COUNT / 64)
#define STEPS_PER_SLOT 2 /* for call_defer */

static uint64_t word_of(const struct slot_set *slots, unsigned word)
{
    uint64_t bits;
    memcpy(&bits, slots->bits + word * sizeof(bits), sizeof(bits));
    return le64toh(bits);
}

static struct slot *lowest_slot(struct node *node, unsigned word, uint64_t bits)
{
    return &node->slots[64 * word + (unsigned)__builtin_ctzll(bits)];
}

/* ---- which slots ---- */

static bool has_taken_over(struct slot *slot, uint64_t epoch)
{
    if (!slot_try_lock(slot)) {
        return false;
    }
    const bool leads = slot_leads(slot) && slot->copy.epoch == epoch;
    slot_unlock(slot);
    return leads;
}

const struct slot_set *served_slots_get(struct worker *thread)
{
    struct node *node = thread->node;
    struct served_slots *served = &node->search->threads[thread->index].served;
    const struct view *view = worker_view(thread);
    if (view == NULL || worker_epoch_is_outdated(thread, view->epoch)) {
        return NULL;
    }
    if (served->epoch != view->epoch) {
        *served = (struct served_slots){.epoch = view->epoch};
    }
    for (; served->checked < SLOT_COUNT; served->checked++) {
        uint16_t owners[COPIES_MAX];
        if (view_owners(view, (uint16_t)served->checked, owners) == 0 ||
            !node_id_equal(&view->nodes[owners[0]].id, &node->id)) {
            continue;
        }
        if (!has_taken_over(&node->slots[served->checked], view->epoch)) {
            return NULL;
        }
        slot_set_put(&served->slots, served->checked, true);
    }
    return &served->slots;
}

struct slot_set served_slots_of_view(struct node *node)
{
    const struct view *view = node_view(node);
    const int self = view == NULL ? -1 : view_find(view, &node->id);
    struct slot_set primary_slots = {0};
    for (uint32_t slot = 0; slot < SLOT_COUNT && self >= 0; slot++) {
        uint16_t owners[COPIES_MAX];
        slot_set_put(&primary_slots, slot,
                     view_owners(view, (uint16_t)slot, owners) > 0 && owners[0] == self);
    }
    view_release(view);
    return primary_slots;
}

/* ---- transactions ---- */

/* Transactions that vote after this look need not be awaited. */
static bool find_prepared(struct call *call, const struct slot_set *slots, uint64_t prepared[WORDS])
{
    struct node *node = call->worker->node;
    for (unsigned word = 0; word < WORDS; word++) {
        prepared[word] = 0;
        uint64_t left = atomic_load(&node->transacting[word]) & word_of(slots, word);
        for (; left != 0; left &= left - 1) {
            struct slot *slot = lowest_slot(node, word, left);
            if (!slot_lock_or_defer(call, slot)) {
                return false;
            }
            prepared[word] |= transactions_has_prepared(slot->copy.transactions) ? left & -left : 0;
            slot_unlock(slot);
        }
    }
    return true;
}

bool served_slots_await_commits(struct call *call, const struct slot_set *slots)
{
    uint64_t prepared[WORDS];
    if (!find_prepared(call, slots, prepared)) {
        return false;
    }
    struct slot_visit visit = {.call = call};
    for (unsigned word = 0; word < WORDS; word++) {
        for (uint64_t left = prepared[word]; left != 0; left &= left - 1) {
            struct slot *slot = lowest_slot(call->worker->node, word, left);
            if (!slot_visit_read(&visit, slot, call->database)) {
                return false;
            }
            slot_visit_end(&visit, slot);
        }
    }
    return true;
}

/* ---- acknowledgements ---- */

void served_slots_note_indexed(struct node *node, const struct slot *slot)
{
    /* A replica's copy needs no note: before it serves, all owners have the same data. */
    const bool is_safe =
        slot_leads(slot) ? slot_is_acknowledged(slot) : slot->copy.role != COPY_PRIMARY;
    const unsigned index = slot->copy.index;
    if (!is_safe) {
        atomic_fetch_or(&node->search->unacknowledged.bits[index / 64], UINT64_C(1) << index % 64);
    }
}

static bool collect_acks(struct call *call, struct slot *slot)
{
    struct unacknowledged_slots *noted = &call->worker->node->search->unacknowledged;
    const unsigned index = slot->copy.index;
    if (!slot_lock_or_defer(call, slot)) {
        return false;
    }
    const bool leads = slot_leads(slot);
    if (!leads) {
        reply_error(call->reply, "TRYAGAIN slot %u is not served now", index);
    } else if (slot_is_acknowledged(slot)) {
        atomic_fetch_and(&noted->bits[index / 64], ~(UINT64_C(1) << index % 64));
    } else {
        slot_collect_acks(call->worker, slot, &call->answer->acks);
    }
    slot_unlock(slot);
    return leads;
}

bool served_slots_collect_acks(struct call *call, const struct slot_set *slots)
{
    struct node *node = call->worker->node;
    uint64_t steps = 0;
    for (unsigned word = 0; word < WORDS; word++) {
        uint64_t left =
            atomic_load(&node->search->unacknowledged.bits[word]) & word_of(slots, word);
        for (; left != 0; left &= left - 1) {
            steps += STEPS_PER_SLOT;
            if (call_defer(call, steps) || !collect_acks(call, lowest_slot(node, word, left))) {
                return false;
            }
        }
    }
    return true;
}
