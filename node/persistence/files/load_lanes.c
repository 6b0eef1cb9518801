#include "node/persistence/files/load_lanes.h"

#include "base/error.h"
#include "node/core/helpers.h"
#include "node/core/slots/prefetch.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "replication/disk/disk_reader.h"

#include <assert.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#define ROUND_BYTES ((size_t)DISK_READ_SIZE) /* one thread needs a millisecond or two for it */
#define ENTRY_BYTES_MAX (ROUND_BYTES / 2)    /* a larger operation is not worth copying */
#define THREADS_MAX HELPERS_MIN              /* one of them reads and decodes for all */
#define LANES 32                             /* so that threads which end early find more work */

/* An operation in a round. Its payload follows it. */
struct entry {
    struct entry *next; /* in its lane */
    struct op op;
};

struct lane {
    struct entry *first, *last; /* `first` is the next one to apply */
    bool is_stuck;              /* `first` must be applied alone */
};

struct round {
    struct lane lanes[LANES];
    size_t size; /* of the entries in `bytes` */
    alignas(struct entry) char bytes[ROUND_BYTES];
};

struct assistant {
    struct task task; /* must be first */
    struct load_lanes *lanes;
};

struct load_lanes {
    /* constant */
    struct worker *helper;
    struct lanes_owner owner;
    unsigned assistant_count;

    /* the loader's helper */
    struct assistant assistants[THREADS_MAX - 1];
    struct round *collected;
    bool is_short; /* may_go_on has returned false */

    /* Between share and take_back a lane belongs to the thread that has drawn its number. */
    struct round *applied;
    _Atomic unsigned next_lane;
    _Atomic uint64_t grown;

    struct round rounds[2];
};

/* ---- any helper ---- */

/* Pulls in the keys of the next effects. Returns how many entries it has covered. */
static size_t look_ahead(const struct node *node, const struct entry *entry)
{
    struct prefetch keys;
    size_t count = 0;
    keys.count = 0;
    for (; entry != NULL && count < CONNECTION_BATCH_MAX; entry = entry->next, count++) {
        prefetch_add_command(&keys, node, entry->op.slot, copy_peek_effects(&entry->op),
                             (entry->op.flags & OP_FLAG_ONCE) != 0);
    }
    prefetch_finish(&keys, node);
    return count;
}

/* Returns early if the lane is stuck, or the memory is to be measured. */
static void apply_lane(struct load_lanes *lanes, struct worker *thread, struct lane *lane)
{
    const struct lanes_owner *owner = &lanes->owner;
    const uint64_t step = owner->grown_max / THREADS_MAX;
    struct entry *entry = lane->first;
    bool is_stuck = lane->is_stuck;
    while (entry != NULL && !is_stuck && atomic_load(&lanes->grown) <= owner->grown_max) {
        uint64_t grown = 0;
        for (size_t left = look_ahead(thread->node, entry); left > 0 && grown <= step && !is_stuck;
             left--) {
            is_stuck = !owner->apply(owner->context, thread, &entry->op, &grown);
            entry = is_stuck ? entry : entry->next;
        }
        atomic_fetch_add(&lanes->grown, grown);
    }
    lane->first = entry;
    lane->is_stuck = is_stuck;
}

static void apply_lanes(struct load_lanes *lanes, struct worker *thread)
{
    for (unsigned index; (index = atomic_fetch_add(&lanes->next_lane, 1)) < LANES;) {
        apply_lane(lanes, thread, &lanes->applied->lanes[index]);
    }
}

static void assist(struct task *task, struct worker *helper, bool stopping)
{
    if (!stopping) {
        helper->headroom.loads = true;
        apply_lanes(((struct assistant *)task)->lanes, helper);
        allocator_flush_thread(); /* or the load would count this thread's cache as overhead */
    }
}

/* ---- the loader's helper ---- */

/* The lanes that can go on. After apply_alone that is at least one, unless all are empty. */
static unsigned count_busy_lanes(const struct round *round)
{
    unsigned count = 0;
    for (const struct lane *lane = round->lanes; lane < round->lanes + LANES; lane++) {
        count += lane->first != NULL && !lane->is_stuck;
    }
    return count;
}

static void share(struct load_lanes *lanes, unsigned wanted)
{
    atomic_store(&lanes->next_lane, lanes->is_short ? LANES : 0);
    for (unsigned i = 0; i < wanted && i < lanes->assistant_count && !lanes->is_short; i++) {
        helpers_share(lanes->helper, &lanes->assistants[i].task);
    }
}

static void take_back(struct load_lanes *lanes)
{
    const struct lanes_owner *owner = &lanes->owner;
    for (unsigned i = 0; i < lanes->assistant_count; i++) {
        helpers_take_back(lanes->helper, &lanes->assistants[i].task);
    }
    if (!owner->may_go_on(owner->context, atomic_exchange(&lanes->grown, 0))) {
        lanes->is_short = true;
    }
}

/* The lane whose next entry comes first in the files; NULL = all lanes are empty. */
static struct lane *find_earliest(struct round *round)
{
    struct lane *earliest = NULL;
    for (struct lane *lane = round->lanes; lane < round->lanes + LANES; lane++) {
        if (lane->first != NULL && (earliest == NULL || lane->first < earliest->first)) {
            earliest = lane;
        }
    }
    return earliest;
}

/* Applies the entries that are stuck; or all entries, if memory is short. An entry waits for all
 * earlier ones, because they may free the memory that it needs. */
static void apply_alone(struct load_lanes *lanes)
{
    for (struct lane *lane = find_earliest(lanes->applied);
         lane != NULL && (lane->is_stuck || lanes->is_short);
         lane = find_earliest(lanes->applied)) {
        lanes->owner.apply_alone(lanes->owner.context, &lane->first->op);
        lane->first = lane->first->next;
        lane->is_stuck = false;
    }
}

/* Finishes the round that is being applied, and begins to apply the collected round. */
static void turn(struct load_lanes *lanes)
{
    for (unsigned left = LANES; left > 0;) {
        apply_lanes(lanes, lanes->helper);
        take_back(lanes);
        apply_alone(lanes);
        left = count_busy_lanes(lanes->applied);
        share(lanes, left > 0 ? left - 1 : 0);
    }
    struct round *empty = lanes->applied;
    empty->size = 0;
    lanes->applied = lanes->collected;
    lanes->collected = empty;
    share(lanes, count_busy_lanes(lanes->applied));
}

void load_lanes_drain(struct load_lanes *lanes)
{
    while (lanes->collected->size > 0 || lanes->applied->size > 0) {
        turn(lanes);
    }
}

static void collect(struct round *round, const struct op *op, size_t size)
{
    assert(round->size + size <= ROUND_BYTES);
    struct entry *entry = (struct entry *)(void *)(round->bytes + round->size);
    struct lane *lane = &round->lanes[op->slot % LANES];
    *entry = (struct entry){.op = *op};
    entry->op.payload.data = memcpy(entry + 1, op->payload.data, op->payload.size);
    *(lane->first == NULL ? &lane->first : &lane->last->next) = entry;
    lane->last = entry;
    round->size += size;
}

bool load_lanes_add(struct load_lanes *lanes, const struct op *op)
{
    const size_t unit = alignof(struct entry);
    const size_t size = sizeof(struct entry) + (op->payload.size + unit - 1) / unit * unit;
    if (size > ENTRY_BYTES_MAX) {
        load_lanes_drain(lanes);
        lanes->owner.apply_alone(lanes->owner.context, op);
        return !lanes->is_short;
    }
    if (lanes->collected->size + size > ROUND_BYTES) {
        turn(lanes);
    }
    collect(lanes->collected, op, size);
    return !lanes->is_short;
}

size_t load_lanes_memory(void)
{
    return sizeof(struct load_lanes);
}

struct load_lanes *load_lanes_create(struct worker *helper, const struct lanes_owner *owner)
{
    struct node *node = helper->node;
    const unsigned threads = node->worker_count < THREADS_MAX ? node->worker_count : THREADS_MAX;
    struct load_lanes *lanes =
        threads > 1 && node->helpers != NULL ? calloc(1, sizeof(*lanes)) : NULL;
    if (lanes == NULL) {
        return NULL;
    }
    lanes->helper = helper;
    lanes->owner = *owner;
    lanes->assistant_count = threads - 1;
    lanes->collected = &lanes->rounds[0];
    lanes->applied = &lanes->rounds[1];
    for (unsigned i = 0; i < lanes->assistant_count; i++) {
        lanes->assistants[i] = (struct assistant){{.slot = SLOT_COUNT, .run = assist}, lanes};
    }
    ledger_enter(node, ACCOUNT_LOADING, (int64_t)sizeof(*lanes));
    return lanes;
}

void load_lanes_destroy(struct load_lanes *lanes)
{
    if (lanes != NULL) {
        load_lanes_drain(lanes);
        ledger_enter(lanes->helper->node, ACCOUNT_LOADING, -(int64_t)sizeof(*lanes));
        free(lanes);
    }
}
