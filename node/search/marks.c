#include "node/search/marks.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/memory/evict.h"
#include "node/os/clock.h"
#include "node/requests/execute/write_backlog.h"
#include "node/search/search_state.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>

/* Bounds of marks.count_max. A query may have to index so many keys first. */
#define CROWD_MAX 4096      /* some 10 ms */
#define CROWD_GRAPH_MAX 128 /* an insertion into a graph takes about a millisecond */
#define CROWD_MIN 16
#define MEMORY_SHARE 100 /* of --memory: for all marks, and for the entries that they will add */

#define MARKS_BYTES_MAX (64u * 1024 * 1024) /* of all indexes */
#define MARKS_BYTES_FEW (256u * 1024)       /* an index with fewer may use a second such share */
#define BUCKETS_KEPT 1024                   /* in an empty table */
/* So many of each queue of primary slots come first in a batch, since a step may end before the
 * batch does. So a backlog at a replica slows the node's own writes, but does not stop them. */
#define PREFERRED_MAX (MARK_BATCH_MAX / 4)

/* Reading a hit takes about as long as a write, so few hits seem changed although they are not. */
#define TRACE_BITS_PER_HIT 16

struct mark_trace {
    struct mark_trace *next, *previous;
    struct slot_set slots;
    size_t word_count;
    uint64_t words[]; /* one bit for the hash of each key */
};

static size_t mark_bytes(size_t key_size)
{
    return sizeof(struct mark) + key_size + 2 * sizeof(void *); /* with its share of the table */
}

/* ---- the bounds ---- */

static bool has_crowded_queue(const struct marks *marks)
{
    return marks->is_crowded[MARKS_PRIMARY] || marks->is_crowded[MARKS_DELETED];
}

/* True if the queue has stopped being crowded. */
static bool set_crowded_locked(struct search_index *index, enum mark_queue queue, bool is_crowded)
{
    struct node *node = index->search->node;
    if (index->marks.is_crowded[queue] == is_crowded) {
        return false;
    }
    const uint32_t change = is_crowded ? 1 : UINT32_MAX;
    const bool had_crowded_queue = has_crowded_queue(&index->marks);
    index->marks.is_crowded[queue] = is_crowded;
    atomic_fetch_add(&index->search->observer.freeing, queue == MARKS_DELETED ? change : 0);
    if (has_crowded_queue(&index->marks) != had_crowded_queue) {
        atomic_fetch_add(&index->search->backlog.crowded_indexes, change);
        atomic_fetch_add(&node->crowded_queues, change);
    }
    return !is_crowded;
}

/* True if a queue has stopped being crowded, because it has at most so many marks. */
static bool end_crowds_locked(struct search_index *index, size_t count_max)
{
    bool has_ended = false;
    for (unsigned queue = 0; queue < STAMP_QUEUES; queue++) {
        has_ended |=
            index->marks.counts[queue] <= count_max && set_crowded_locked(index, queue, false);
    }
    return has_ended;
}

static size_t crowd_max(const struct search_index *index)
{
    const uint64_t room = ledger_watermark(index->search->node, WATERMARK_LIMIT) / MEMORY_SHARE;
    const size_t entries = atomic_load(&index->entry_count);
    const size_t most = index->has_graph ? CROWD_GRAPH_MAX : CROWD_MAX;
    if (room == 0 || entries < CROWD_MIN) {
        return most;
    }
    const uint64_t fitting = room / (atomic_load(&index->memory) / entries + 1);
    return fitting < CROWD_MIN ? CROWD_MIN : fitting < most ? (size_t)fitting : most;
}

static bool has_room_locked(const struct search_index *index, size_t bytes)
{
    const struct node *node = index->search->node;
    const uint64_t share = ledger_watermark(node, WATERMARK_LIMIT) / MEMORY_SHARE;
    const uint64_t most = share != 0 && share < MARKS_BYTES_MAX ? share : MARKS_BYTES_MAX;
    return ledger_balance(&node->ledger, ACCOUNT_INDEXING) + bytes <=
           (index->marks.bytes + bytes <= MARKS_BYTES_FEW ? 2 * most + MARKS_BYTES_FEW : most);
}

static bool may_write_document(const struct command *command)
{
    return command->group == GROUP_HASH || command->group == GROUP_JSON ||
           command->group == GROUP_SCRIPTING ||
           bytes_begin_with(bytes_of(command->name), BYTES_LITERAL("torc.batch."));
}

bool marks_hold_write(struct node *node, const struct call *call)
{
    const unsigned flags = call->command->flags;
    if ((flags & COMMAND_TOGETHER) != 0) {
        return false; /* a transaction over slots must not wait: the feed may be waiting for it */
    }
    if ((flags & (COMMAND_DENYOOM | COMMAND_BATCH)) != 0 && evict_holds_writes(node)) {
        return true;
    }
    if (!may_write_document(call->command)) {
        return false;
    }
    struct search *search = node->search;
    struct prefix_walk walk = {.database = keyspace_number(call->keys),
                               .key = call->argv[call->command->first_key]};
    bool holds = false;
    spin_lock(&search->lock);
    for (struct search_index *at;
         !holds && (at = prefix_table_next(&search->prefixes, &walk)) != NULL;) {
        holds = at->marks.is_crowded[MARKS_PRIMARY];
    }
    spin_unlock(&search->lock);
    return holds;
}

/* ---- marking ---- */

void marks_list_as_due_locked(struct search_index *index)
{
    struct search *search = index->search;
    if (!index->is_due) {
        index->is_due = true;
        LIST_APPEND(search->due, index, next_due, previous_due);
        atomic_store_explicit(&search->has_work, true, memory_order_relaxed);
    }
}

static void call_feed_locked(struct search_index *index)
{
    _Atomic bool *is_due = &index->search->node->indexing_is_due;
    marks_list_as_due_locked(index);
    if (!atomic_load_explicit(is_due, memory_order_relaxed)) {
        atomic_store_explicit(is_due, true, memory_order_relaxed);
    }
}

static void put_slot_locked(struct marks *marks, uint16_t slot, bool is_marked)
{
    if (slot_set_has(&marks->slots, slot) != is_marked) {
        slot_set_put(&marks->slots, slot, is_marked);
        marks->slot_count = is_marked ? marks->slot_count + 1 : marks->slot_count - 1;
    }
}

/* A key that has moved to a key group is in two slots for a while. Slot lock held. */
static bool has_mark_locked(const struct marks *marks, uint16_t slot, struct bytes key,
                            uint64_t hash, bool only_unread)
{
    for (struct chained *at = chains_first(&marks->by_key, hash); at != NULL;
         at = chains_next(at)) {
        const struct mark *mark = CHAINED_IN(at, struct mark, by_key);
        if (mark->slot == slot && !(only_unread && mark->is_read) &&
            bytes_equal(mark_key(mark), key)) {
            return true;
        }
    }
    return false;
}

/* False if there is no room for the mark. Slot lock held. */
static bool add_mark_locked(struct search_index *index, uint16_t slot, struct bytes key,
                            uint64_t hash, bool deletes)
{
    struct node *node = index->search->node;
    struct marks *marks = &index->marks;
    const size_t bytes = mark_bytes(key.size);
    const bool frees_more = deletes && marks->by_key.count < atomic_load(&index->entry_count);
    struct mark *mark =
        frees_more || has_room_locked(index, bytes) ? malloc(sizeof(*mark) + key.size) : NULL;
    if (mark == NULL) {
        return false;
    }
    const bool is_led = node->slots[slot].copy.role == COPY_PRIMARY;
    *mark = (struct mark){.number = marks->next_number++,
                          .key_size = key.size,
                          .slot = slot,
                          .queue = !is_led   ? MARKS_COPIED
                                   : deletes ? MARKS_DELETED
                                             : MARKS_PRIMARY};
    if (key.size > 0) {
        memcpy(mark->key, key.data, key.size);
    }
    if (chains_add(&marks->by_key, &mark->by_key, hash) != TORC_OK) {
        free(mark);
        return false;
    }
    LIST_APPEND(marks->queues[mark->queue], mark, next, previous);
    marks->counts[mark->queue]++;
    marks->bytes += bytes;
    ledger_enter(node, ACCOUNT_INDEXING, (int64_t)bytes);
    if (!is_led) {
        slot_set_put(&marks->copied_slots, slot, true);
    } else if (marks->counts[mark->queue] > marks->count_max) {
        (void)set_crowded_locked(index, mark->queue, true);
    }
    return true;
}

/* A refill builds its keys beside the slot's, and marks the slot when they take their place. */
static bool is_in_use(const struct search *search, struct keyspace *keys, uint16_t slot)
{
    return keyspace_find_in(keys, 0) == slot_keys(&search->node->slots[slot]);
}

static struct search *search_of(struct key_observer *observer)
{
    return (struct search *)(void *)((char *)observer - offsetof(struct search, observer));
}

static void key_will_change(struct key_observer *observer, struct keyspace *keys, uint16_t slot,
                            struct bytes key, uint64_t hash, bool deletes)
{
    struct search *search = search_of(observer);
    if (!is_in_use(search, keys, slot)) {
        return;
    }
    struct prefix_walk walk = {.database = keyspace_number(keys), .key = key};
    spin_lock(&search->lock);
    for (struct search_index *at; (at = prefix_table_next(&search->prefixes, &walk)) != NULL;) {
        if ((!deletes && slot_set_has(&at->marks.slots, slot)) ||
            has_mark_locked(&at->marks, slot, key, hash, true)) {
            continue;
        }
        if (!add_mark_locked(at, slot, key, hash, deletes)) {
            put_slot_locked(&at->marks, slot, true);
        }
        call_feed_locked(at);
    }
    spin_unlock(&search->lock);
}

static void all_will_change(struct key_observer *observer, struct keyspace *keys, uint16_t slot)
{
    struct search *search = search_of(observer);
    if (!is_in_use(search, keys, slot)) {
        return;
    }
    const unsigned database = keyspace_number(keys);
    spin_lock(&search->lock);
    for (struct search_index *at = search->observed; at != NULL; at = at->next) {
        if (at->schema->database == database) {
            put_slot_locked(&at->marks, slot, true);
            call_feed_locked(at);
        }
    }
    spin_unlock(&search->lock);
}

/* ---- the life of an index ---- */

void marks_start(struct search *search)
{
    search->observer.key_will_change = key_will_change;
    search->observer.all_will_change = all_will_change;
    search->observer.ignores_strings = true;
    store_set_observer(search->node->store, &search->observer);
    store_set_observer(search->node->incoming_store, &search->observer);
    search->backlog.holds_write = marks_hold_write;
}

int marks_begin_locked(struct search_index *index)
{
    struct search *search = index->search;
    struct marks *marks = &index->marks;
    if (prefix_table_add(&search->prefixes, index->prefixes) != TORC_OK) {
        return TORC_ENOMEM;
    }
    observer_set_prefixes(&search->observer, &search->prefixes.filter);
    memset(&marks->slots, 0xff, sizeof(marks->slots));
    marks->slot_count = SLOT_COUNT;
    marks->count_max = crowd_max(index);
    LIST_APPEND(search->observed, index, next, previous);
    search->observed_count++;
    search->bare_bytes += index->bare_size;
    call_feed_locked(index);
    return TORC_OK;
}

bool marks_end_locked(struct search_index *index)
{
    struct search *search = index->search;
    LIST_REMOVE(search->observed, index, next, previous);
    search->observed_count--;
    search->bare_bytes -= index->bare_size;
    if (index->is_due) {
        index->is_due = false;
        LIST_REMOVE(search->due, index, next_due, previous_due);
    }
    prefix_table_remove(&search->prefixes, index->prefixes);
    observer_set_prefixes(&search->observer, &search->prefixes.filter);
    return end_crowds_locked(index, SIZE_MAX);
}

void marks_deinit(struct search_index *index)
{
    struct marks *marks = &index->marks;
    for (size_t queue = 0; queue < STAMP_QUEUES; queue++) {
        for (struct mark *at = marks->queues[queue], *next; at != NULL; at = next) {
            next = at->next;
            free(at);
        }
    }
    chains_deinit(&marks->by_key);
    ledger_enter(index->search->node, ACCOUNT_INDEXING, -(int64_t)marks->bytes);
}

/* ---- questions ---- */

/* The first slot from `from` on that is in both sets; `other` may be NULL. */
static unsigned next_common(const struct slot_set *set, const struct slot_set *other, unsigned from)
{
    for (unsigned word = from / 64; word < SLOT_COUNT / 64; word++) {
        uint64_t bits;
        uint64_t mask = UINT64_MAX;
        memcpy(&bits, set->bits + word * sizeof(bits), sizeof(bits));
        if (other != NULL) {
            memcpy(&mask, other->bits + word * sizeof(mask), sizeof(mask));
        }
        bits &= word == from / 64 ? mask & UINT64_MAX << from % 64 : mask;
        if (bits != 0) {
            return word * 64 + (unsigned)__builtin_ctzll(bits);
        }
    }
    return SLOT_COUNT;
}

/* The copied queue matters to a query only after one of its slots was taken over. */
static bool needs_copied_locked(const struct marks *marks, struct marks_goal goal)
{
    return marks->queues[MARKS_COPIED] != NULL &&
           (goal.slots == NULL || next_common(&marks->copied_slots, goal.slots, 0) < SLOT_COUNT);
}

/* The mark itself if it is among those of the goal; else NULL. */
static struct mark *if_wanted(struct mark *mark, struct marks_goal goal)
{
    return mark != NULL && mark->number < goal.before ? mark : NULL;
}

uint64_t marks_next_number(struct search_index *index)
{
    spin_lock(&index->search->lock);
    const uint64_t number = index->marks.next_number;
    spin_unlock(&index->search->lock);
    return number;
}

bool marks_have_reached(struct search_index *index, struct marks_goal goal)
{
    const struct marks *marks = &index->marks;
    spin_lock(&index->search->lock);
    const bool is_left =
        if_wanted(marks->queues[MARKS_DELETED], goal) != NULL ||
        if_wanted(marks->queues[MARKS_PRIMARY], goal) != NULL ||
        (if_wanted(marks->queues[MARKS_COPIED], goal) != NULL &&
         needs_copied_locked(marks, goal)) ||
        (marks->slot_count > 0 && next_common(&marks->slots, goal.slots, 0) < SLOT_COUNT);
    spin_unlock(&index->search->lock);
    return !is_left;
}

bool marks_are_crowded(struct search_index *index)
{
    if (!backlog_of_any_index(index->search->node)) {
        return false;
    }
    spin_lock(&index->search->lock);
    const bool is_crowded =
        index->marks.is_crowded[MARKS_PRIMARY] ||
        (index->marks.is_crowded[MARKS_DELETED] && evict_holds_writes(index->search->node));
    spin_unlock(&index->search->lock);
    return is_crowded;
}

unsigned marks_count_slots(struct search_index *index, const struct slot_set *slots)
{
    unsigned count = 0;
    spin_lock(&index->search->lock);
    for (size_t i = 0; i < sizeof(slots->bits); i++) {
        count += (unsigned)__builtin_popcount(index->marks.slots.bits[i] & slots->bits[i]);
    }
    spin_unlock(&index->search->lock);
    return count;
}

unsigned marks_next_slot(struct search_index *index, const struct slot_set *slots, unsigned from)
{
    spin_lock(&index->search->lock);
    const unsigned slot =
        index->marks.slot_count == 0 ? SLOT_COUNT : next_common(&index->marks.slots, slots, from);
    spin_unlock(&index->search->lock);
    return slot;
}

void marks_put_slot(struct search_index *index, uint16_t slot, bool is_marked)
{
    spin_lock(&index->search->lock);
    put_slot_locked(&index->marks, slot, is_marked);
    for (struct mark_trace *at = index->marks.traces; at != NULL; at = at->next) {
        slot_set_put(&at->slots, slot, true);
    }
    spin_unlock(&index->search->lock);
}

/* ---- traces ---- */

struct mark_trace *marks_begin_trace(struct search_index *index, size_t hit_count)
{
    const size_t word_count = 1 + hit_count * TRACE_BITS_PER_HIT / 64;
    struct mark_trace *trace = calloc(1, sizeof(*trace) + word_count * sizeof(*trace->words));
    if (trace != NULL) {
        trace->word_count = word_count;
        spin_lock(&index->search->lock);
        LIST_APPEND(index->marks.traces, trace, next, previous);
        spin_unlock(&index->search->lock);
    }
    return trace;
}

void marks_end_trace(struct search_index *index, struct mark_trace *trace)
{
    if (trace != NULL) {
        spin_lock(&index->search->lock);
        LIST_REMOVE(index->marks.traces, trace, next, previous);
        spin_unlock(&index->search->lock);
        free(trace);
    }
}

static size_t trace_word(const struct mark_trace *trace, uint64_t hash)
{
    return hash / 64 % trace->word_count;
}

static void trace_locked(const struct marks *marks, uint64_t hash)
{
    for (struct mark_trace *at = marks->traces; at != NULL; at = at->next) {
        at->words[trace_word(at, hash)] |= UINT64_C(1) << hash % 64;
    }
}

bool marks_have_key(struct search_index *index, const struct mark_trace *trace, uint16_t slot,
                    struct bytes key)
{
    const uint64_t hash = key_hash(key);
    spin_lock(&index->search->lock);
    const bool has = slot_set_has(&index->marks.slots, slot) || slot_set_has(&trace->slots, slot) ||
                     (trace->words[trace_word(trace, hash)] >> hash % 64 & 1) != 0 ||
                     has_mark_locked(&index->marks, slot, key, hash, false);
    spin_unlock(&index->search->lock);
    return has;
}

/* ---- batches ---- */

static void remove_done_locked(struct search_index *index, struct mark_batch *batch)
{
    struct marks *marks = &index->marks;
    const bool had_copied = marks->queues[MARKS_COPIED] != NULL;
    size_t bytes = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct mark *mark = batch->marks[i];
        if (!batch->is_done[i]) {
            batch->passed[mark->queue] = mark;
            continue;
        }
        trace_locked(marks, mark->by_key.hash);
        LIST_REMOVE(marks->queues[mark->queue], mark, next, previous);
        chains_remove(&marks->by_key, &mark->by_key);
        marks->counts[mark->queue]--;
        bytes += mark_bytes(mark->key_size);
        free(mark);
    }
    batch->count = 0;
    marks->bytes -= bytes;
    ledger_enter(index->search->node, ACCOUNT_INDEXING, -(int64_t)bytes);
    if (had_copied && marks->queues[MARKS_COPIED] == NULL) {
        marks->copied_slots = (struct slot_set){0};
    }
    if (marks->by_key.count == 0 && marks->by_key.size > BUCKETS_KEPT) {
        chains_deinit(&marks->by_key);
        marks->by_key = (struct chains){0};
    }
}

/* STAMP_QUEUES if there is no next mark. */
static unsigned choose_queue(struct mark *const next[STAMP_QUEUES],
                             const size_t taken[STAMP_QUEUES])
{
    unsigned oldest = STAMP_QUEUES;
    for (unsigned queue = 0; queue < STAMP_QUEUES; queue++) {
        if (next[queue] == NULL) {
            continue;
        }
        if (queue != MARKS_COPIED && taken[queue] < PREFERRED_MAX) {
            return queue;
        }
        oldest =
            oldest == STAMP_QUEUES || next[queue]->number < next[oldest]->number ? queue : oldest;
    }
    return oldest;
}

bool marks_next_batch(struct search_index *index, struct marks_goal goal, struct mark_batch *batch)
{
    const struct marks *marks = &index->marks;
    struct mark *next[STAMP_QUEUES];
    spin_lock(&index->search->lock);
    remove_done_locked(index, batch);
    for (size_t queue = 0; queue < STAMP_QUEUES; queue++) {
        const struct mark *passed = batch->passed[queue];
        next[queue] = if_wanted(passed == NULL ? marks->queues[queue] : passed->next, goal);
    }
    next[MARKS_COPIED] = needs_copied_locked(marks, goal) ? next[MARKS_COPIED] : NULL;
    if (next[MARKS_DELETED] != NULL && evict_holds_writes(index->search->node)) {
        next[MARKS_PRIMARY] = next[MARKS_COPIED] = NULL; /* their entries would need more memory */
    }
    size_t taken[STAMP_QUEUES] = {0};
    for (unsigned queue;
         batch->count < MARK_BATCH_MAX && (queue = choose_queue(next, taken)) != STAMP_QUEUES;
         taken[queue]++) {
        batch->is_done[batch->count] = false;
        batch->marks[batch->count++] = next[queue];
        next[queue] = if_wanted(next[queue]->next, goal);
    }
    spin_unlock(&index->search->lock);
    return batch->count > 0;
}

void marks_end_batch(struct search_index *index, struct mark_batch *batch)
{
    struct marks *marks = &index->marks;
    const size_t count_max = crowd_max(index);
    spin_lock(&index->search->lock);
    remove_done_locked(index, batch);
    marks->count_max = count_max;
    const bool admits_again = end_crowds_locked(index, count_max / 2);
    spin_unlock(&index->search->lock);
    if (admits_again) {
        atomic_store(&index->search->backlog.admitted_ms, clock_monotonic_ms());
        workers_look_again(index->search->node);
    }
}
