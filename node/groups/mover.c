#include "node/groups/mover.h"

#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/execute/write_checks.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/request.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/resp/request_text.h"
#include "ring/membership/membership_groups.h"
#include "ring/view/key_groups_sweep.h"

#include <assert.h>
#include <stdlib.h>

#define LANES 64          /* slots that are worked on at a time */
#define TURN_REQUESTS 128 /* started in one turn of the worker, which also serves clients */
#define STALLED_TIMEOUTS 3
#define MEMORY_PATIENCE_MS 1000 /* a full node needs a moment to have other primaries evict */
#define HEAD_WORDS 3            /* the command, a key of the slot, the version */
#define BATCH_KEYS 64
/* The most bytes of keys in flight. Clients' writes queue behind them, at the primary and in the
 * streams to its replicas. */
#define SENDING_BYTES ((size_t)32 * 1024)

/*
 * A lane works on one slot, a batch of keys at a time:
 *
 *      FREE ──► DUE ──► FINDING ──► FOUND ──► SENDING ──► FREE, or DUE if the slot has more keys
 *                ▲         ▼                     ▼
 *                └────── FAILED ◄────────────────┘
 */
enum lane_state {
    LANE_FREE,
    LANE_DUE,     /* must ask its slot for the keys from `cursor` on */
    LANE_FINDING, /* waits for the reply to torc.group.find */
    LANE_FOUND,   /* `found` has the reply */
    LANE_SENDING, /* the keys are being copied to their new slots, or deleted */
    LANE_FAILED,  /* due again at the next tick */
};

struct lane {
    enum lane_state state;
    uint16_t slot;
    bool failed;
    size_t awaited; /* replies */
    size_t sending_bytes;
    uint64_t cursor, next_cursor;
    struct buf found;
};

struct mover {
    struct join join;
    const struct key_groups *groups;
    uint32_t next_slot, end_slot;
    uint64_t progress_ms;
    size_t sending_bytes; /* of all lanes */
    bool lacks_memory;    /* a node has refused keys since the last progress */
    bool is_over;
    ev_timer soon;
    struct lane lanes[LANES];
};

static void go_on_soon(struct mover *self)
{
    if (!ev_is_active(&self->soon)) {
        ev_timer_set(&self->soon, 0, 0);
        ev_timer_start(self->join.worker->loop, &self->soon);
    }
}

/* ---- requests ---- */

/* Sends a request to `slot`. Fills in words[1] and words[2]; the caller has set the other words. */
static void ask(struct mover *self, struct lane *lane, uint16_t slot, uint16_t database,
                struct bytes *words, size_t count)
{
    char key[SLOT_KEY_SIZE];
    char version[NUMBER_INT64_SIZE];
    struct request *child = join_add(&self->join, (size_t)(lane - self->lanes));
    if (child == NULL) {
        lane->failed = true;
        return;
    }
    slot_make_key(slot, key);
    words[1] = (struct bytes){key, sizeof(key)};
    words[2] = (struct bytes){version, format_uint64(version, self->groups->version)};
    child->command = command_find(self->join.worker->node->commands, words[0]);
    child->slot = slot;
    child->database = database;
    child->protocol = 2;
    request_append(&child->text, count, words);
    lane->awaited++;
    request_start(child);
}

static void note_answered(struct mover *self, struct lane *lane)
{
    assert(lane->state == LANE_FINDING || lane->state == LANE_SENDING);
    assert(lane->awaited > 0);
    if (--lane->awaited > 0) {
        return;
    }
    assert(self->sending_bytes >= lane->sending_bytes);
    self->sending_bytes -= lane->sending_bytes;
    lane->sending_bytes = 0;
    if (lane->failed) {
        lane->state = LANE_FAILED;
        return;
    }
    if (lane->state == LANE_FINDING) {
        lane->state = LANE_FOUND;
    } else {
        lane->cursor = lane->next_cursor;
        lane->state = lane->cursor == 0 ? LANE_FREE : LANE_DUE;
        self->progress_ms = clock_coarse_ms();
        self->lacks_memory = false;
    }
    go_on_soon(self);
}

static void take_reply(void *owner, struct request *child)
{
    struct mover *self = owner;
    struct lane *lane = &self->lanes[child->part];
    const struct bytes reply = buf_bytes(&child->answer.bytes);
    if (reply.size == 0 || *reply.data == '-') {
        lane->failed = true;
        self->lacks_memory = self->lacks_memory || write_refusal_is_oom(write_refusal_of(reply));
    } else if (lane->state == LANE_FINDING) {
        lane->found = child->answer.bytes;
        buf_init(&child->answer.bytes);
    }
    note_answered(self, lane);
}

static void find(struct mover *self, struct lane *lane)
{
    assert(lane->state == LANE_DUE);
    assert(lane->awaited == 0);
    char cursor[NUMBER_INT64_SIZE];
    struct bytes words[HEAD_WORDS + 1] = {
        BYTES_LITERAL("torc.group.find"), [HEAD_WORDS] = {cursor,
                                                          format_uint64(cursor, lane->cursor)}};
    lane->state = LANE_FINDING;
    lane->failed = false;
    lane->awaited = 1; /* a reply may come at once */
    ask(self, lane, lane->slot, 0, words, HEAD_WORDS + 1);
    note_answered(self, lane);
}

static struct bytes take_bulk(struct lane *lane, struct bytes *left)
{
    struct bytes text = {0};
    const struct bytes element = element_take(left);
    lane->failed = lane->failed || !reply_read_bulk(element, &text);
    return text;
}

static bool is_salvaged(struct node *node, uint16_t slot)
{
    return (atomic_load(&node->strays.salvaged[slot / 8]) >> slot % 8 & 1) != 0;
}

/* The slot that is to take or delete a key which the lane has found; SLOT_COUNT = none. */
static uint16_t slot_for(const struct mover *self, const struct lane *lane, struct bytes key)
{
    if (self->groups->step == GROUPS_CLEAN) {
        return lane->slot;
    }
    if (self->groups->step == GROUPS_COPY) {
        return key_groups_next_slot(self->groups, key);
    }
    /* A slot that has lost nothing lacks the key because it was deleted there. */
    const uint16_t slot = key_groups_slot(self->groups, key);
    return is_salvaged(self->join.worker->node, slot) ? slot : SLOT_COUNT;
}

/* Sends the keys that were found. Consecutive keys for the same slot go in one request. */
static void send_keys(struct mover *self, struct lane *lane)
{
    assert(lane->state == LANE_FOUND);
    assert(lane->awaited == 0);
    const bool copies = self->groups->step != GROUPS_CLEAN;
    struct bytes words[HEAD_WORDS + 3 * BATCH_KEYS] = {
        bytes_of(copies ? "torc.group.put" : "torc.group.drop")};
    struct bytes left = buf_bytes(&lane->found);
    (void)element_number(left, &left);
    lane->next_cursor = (uint64_t)element_number(left, &left);
    const uint16_t database = (uint16_t)element_number(left, &left);
    size_t count = HEAD_WORDS;
    uint16_t slot = lane->slot;
    lane->state = LANE_SENDING;
    lane->sending_bytes = left.size;
    self->sending_bytes += left.size;
    lane->awaited = 1;
    while (left.size > 0 && !lane->failed) {
        const struct bytes key = take_bulk(lane, &left);
        const struct bytes expiry = copies ? take_bulk(lane, &left) : (struct bytes){0};
        const struct bytes dump = copies ? take_bulk(lane, &left) : (struct bytes){0};
        const uint16_t its = slot_for(self, lane, key);
        if (its == SLOT_COUNT) {
            continue;
        }
        if (count > HEAD_WORDS && (its != slot || count == sizeof(words) / sizeof(*words))) {
            ask(self, lane, slot, database, words, count);
            count = HEAD_WORDS;
        }
        slot = its;
        words[count++] = key;
        if (copies) {
            words[count++] = expiry;
            words[count++] = dump;
        }
    }
    if (count > HEAD_WORDS && !lane->failed) {
        ask(self, lane, slot, database, words, count);
    }
    buf_deinit(&lane->found);
    note_answered(self, lane);
}

/* ---- from slot to slot ---- */

static void end(struct mover *self, enum key_groups_failure failure)
{
    assert(!self->is_over);
    struct node *node = self->join.worker->node;
    self->is_over = true;
    if (!key_groups_are_gathering(self->groups)) {
        node_end_group_step(node, self->groups, failure);
        return;
    }
    if (failure != GROUPS_NO_FAILURE) {
        log_warning(&node->log, "some keys cannot return to the salvaged slots, and are lost: %s",
                    key_groups_failure_text(failure));
    }
    uint64_t version = self->groups->version;
    atomic_compare_exchange_strong(&node->strays.gather_version, &version, 0);
    node_wake_control(node);
}

/* Gathering holds all keys, so it does not wait for slots that have no owner up. */
static void skip_unserved_slots(struct mover *self)
{
    while (self->next_slot < self->end_slot && key_groups_are_gathering(self->groups) &&
           !view_slot_is_served(self->join.worker->view, (uint16_t)self->next_slot)) {
        self->next_slot++;
    }
}

static void go_on(struct mover *self)
{
    const struct worker *worker = self->join.worker;
    const uint64_t until = worker->last_sequence + TURN_REQUESTS;
    bool is_busy = false;
    for (struct lane *lane = self->lanes; lane < self->lanes + LANES && !self->is_over; lane++) {
        if (worker->last_sequence >= until) {
            go_on_soon(self);
            return;
        }
        if (lane->state == LANE_FOUND && self->sending_bytes < SENDING_BYTES) {
            send_keys(self, lane);
        }
        skip_unserved_slots(self);
        if (lane->state == LANE_FREE && self->next_slot < self->end_slot) {
            *lane = (struct lane){.state = LANE_DUE, .slot = (uint16_t)self->next_slot++};
        }
        if (lane->state == LANE_DUE) {
            find(self, lane);
        }
        is_busy = is_busy || lane->state != LANE_FREE;
    }
    if (!is_busy && !self->is_over) {
        assert(self->next_slot == self->end_slot);
        assert(self->sending_bytes == 0);
        end(self, GROUPS_NO_FAILURE);
    }
}

static void on_soon(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)events;
    struct mover *self = timer->data;
    worker_begin(self->join.worker);
    go_on(self);
}

/* NULL without memory. */
static struct mover *create(struct worker *worker, uint64_t now_ms)
{
    struct mover *self = calloc(1, sizeof(*self));
    if (self == NULL) {
        return NULL;
    }
    self->join = (struct join){.worker = worker, .owner = self, .take_reply = take_reply};
    self->groups = worker->groups.now;
    assert(self->groups->step >= GROUPS_COPY);
    self->progress_ms = now_ms;
    const struct group_prefix *moving = key_groups_moving(self->groups);
    /* The keys to find are all in the group's slot if they are copied out of the group, or deleted
     * after a move out of it or an undone move into it. Otherwise they are outside the group. */
    const uint16_t slot = moving->in_force == (self->groups->step == GROUPS_COPY)
                              ? moving->slot
                              : key_groups_outer_slot(self->groups);
    const bool is_anywhere = slot == GROUPS_OWN_SLOTS || key_groups_are_swept(self->groups);
    self->next_slot = is_anywhere ? 0 : slot;
    self->end_slot = is_anywhere ? SLOT_COUNT : slot + 1u;
    ev_timer_init(&self->soon, on_soon, 0, 0);
    self->soon.data = self;
    return self;
}

void mover_destroy(struct worker *worker)
{
    struct mover *self = worker->groups.mover;
    if (self == NULL) {
        return;
    }
    join_cancel(&self->join);
    ev_timer_stop(worker->loop, &self->soon);
    for (size_t i = 0; i < LANES; i++) {
        buf_deinit(&self->lanes[i].found);
    }
    free(self);
    worker->groups.mover = NULL;
}

static bool is_needed(const struct worker *worker)
{
    const struct key_groups *groups = worker->groups.now;
    if (key_groups_are_gathering(groups)) {
        return atomic_load(&worker->node->strays.gather_version) == groups->version &&
               worker->has_lease && !membership_awaits_slots(worker->view);
    }
    return (groups->step == GROUPS_COPY || groups->step == GROUPS_CLEAN) &&
           view_is_primary(worker->view, key_groups_moving(groups)->slot, &worker->node->id);
}

static bool must_begin_again(const struct worker *worker)
{
    return node_must_clean_again(worker->node, worker->groups.now) &&
           worker->view_epoch > atomic_load(&worker->node->disk.left_out_epoch);
}

void mover_tick(struct worker *worker, uint64_t now_ms)
{
    assert(worker->index == 0);
    struct mover *self = worker->groups.mover;
    const bool needed = is_needed(worker);
    if (self != NULL &&
        (!needed || self->groups != worker->groups.now || must_begin_again(worker))) {
        mover_destroy(worker);
    }
    if (needed && worker->groups.mover == NULL) {
        if (worker->groups.now->step == GROUPS_CLEAN) {
            atomic_store(&worker->node->group_step_end,
                         0); /* first: groups_driver.c reads in the opposite order */
            atomic_store(&worker->node->mover_epoch, worker->view_epoch);
        }
        worker->groups.mover = create(worker, now_ms);
    }
    self = worker->groups.mover;
    if (self == NULL || self->is_over) {
        return;
    }
    /* Only copying is ever given up, because requests wait for it. The cleanup keeps trying. */
    const uint64_t patience_ms =
        self->lacks_memory ? MEMORY_PATIENCE_MS : STALLED_TIMEOUTS * request_timeout_ms(worker);
    if (self->groups->step != GROUPS_CLEAN && now_ms > self->progress_ms + patience_ms) {
        end(self, self->lacks_memory ? GROUPS_NO_MEMORY : GROUPS_NO_COPY);
        return;
    }
    for (struct lane *lane = self->lanes; lane < self->lanes + LANES; lane++) {
        lane->state = lane->state == LANE_FAILED ? LANE_DUE : lane->state;
    }
    go_on(self);
}
