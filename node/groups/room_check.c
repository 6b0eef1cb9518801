#include "node/groups/room_check.h"

#include "node/bus/broadcast.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/memory/evict.h"
#include "node/os/clock.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/request.h"
#include "node/resp/element.h"
#include "node/resp/request_text.h"
#include "node/store/keys/databases.h"

#include <assert.h>
#include <stdlib.h>

#define FAILED_TIMEOUTS 3     /* request timeouts, for which a failed check is repeated */
#define HEAD_WORDS 3          /* TORC.GROUP SIZE name */
#define EVICTION_ROUNDS_MAX 8 /* one is enough, unless the nodes lose room meanwhile */

struct room_check {
    struct join join;      /* a child's `part` is 1 if its node would get keys */
    uint64_t epoch;        /* of the view whose nodes are asked */
    struct group_size all; /* the sums of all nodes; the room of the owner that has the least */
    bool failed;

    /* The eviction before a removal. It goes on until the step ends, since clients may write. */
    uint64_t slot_bytes_max; /* the group's slot must shrink to this size; 0 = it need not */
    bool is_evicting;        /* the slot is larger than that */
    bool awaits_eviction;    /* the nodes are asked again when it has ended */
    unsigned rounds;
    uint64_t least_bytes; /* of the slot, in this round */
    uint64_t shrunk_ms;   /* when it had that size */
    struct evictor evictor;
};

static void take_reply(void *owner, struct request *child)
{
    struct room_check *self = owner;
    struct bytes left = buf_bytes(&child->answer.bytes);
    const int64_t fields = left.size == 0 || *left.data != '*' ? 0 : element_number(left, &left);
    if (fields != GROUP_SIZE_FIELDS && fields != GROUP_REMOVAL_SIZE_FIELDS) {
        self->failed = true;
        return;
    }
    self->all.keys += (uint64_t)element_number(left, &left);
    self->all.bytes += (uint64_t)element_number(left, &left);
    self->all.scanned += (uint64_t)element_number(left, &left);
    const uint64_t room = (uint64_t)element_number(left, &left);
    if (child->part == 1 && room < self->all.room) {
        self->all.room = room;
    }
    if (fields == GROUP_REMOVAL_SIZE_FIELDS) {
        self->all.evictable += (uint64_t)element_number(left, &left);
    }
}

/* ---- evicting before a removal ---- */

static const struct group_prefix *group_of(const struct room_check *self)
{
    return key_groups_moving(self->join.worker->groups.now);
}

/* False: a long command has the slot. */
static bool measure_slot(const struct room_check *self, uint64_t *bytes)
{
    struct slot *slot = &self->join.worker->node->slots[group_of(self)->slot];
    if (!slot_try_lock(slot)) {
        return false;
    }
    *bytes = databases_memory(slot_keys(slot));
    slot_unlock(slot);
    return true;
}

static void begin_eviction(struct room_check *self, uint64_t excess)
{
    uint64_t slot_bytes = 0;
    if (!measure_slot(self, &slot_bytes)) {
        self->failed = true; /* so the next tick asks again */
        return;
    }
    log_info(&self->join.worker->node->log,
             "key group '%s': evicting %llu of its %llu bytes, so that the rest fits",
             group_of(self)->name, (unsigned long long)excess, (unsigned long long)self->all.bytes);
    const double left = 1 - (double)excess / (double)self->all.bytes;
    self->slot_bytes_max = (uint64_t)(left * (double)slot_bytes) + 1;
    self->is_evicting = self->awaits_eviction = true;
    self->rounds++;
    self->least_bytes = slot_bytes;
    self->shrunk_ms = clock_monotonic_ms();
    evictor_init(&self->evictor, prng_next(&self->join.worker->prng));
    self->evictor.ignores_turnover = true;
}

static bool step_in_slot(void *context, uint64_t freed, struct eviction *done)
{
    (void)freed;
    struct room_check *self = context;
    const struct evict_scope scope = {.cause = EVICTED_FOR_MEMORY,
                                      .replica = COPY_PEER_NONE,
                                      .slot_plus_one = (uint16_t)(group_of(self)->slot + 1),
                                      .value_bytes_max = UINT64_MAX};
    uint64_t bytes = 0;
    if (!measure_slot(self, &bytes)) {
        *done = (struct eviction){.met_lock = true};
        return true;
    }
    if (bytes <= self->slot_bytes_max) {
        return false;
    }
    *done = evict_some(self->join.worker, &self->evictor, &scope, bytes - self->slot_bytes_max);
    return true;
}

/* Gives up when the slot has stopped shrinking: no victim is left, or clients write too fast. */
static void shrink_slot(struct room_check *self, uint64_t now_ms, uint64_t deadline_us)
{
    struct worker *worker = self->join.worker;
    (void)evict_until((struct evict_goal){step_in_slot, self}, deadline_us);
    uint64_t bytes = 0;
    if (!measure_slot(self, &bytes)) {
        bytes = UINT64_MAX;
    }
    if (bytes < self->least_bytes) {
        self->least_bytes = bytes;
        self->shrunk_ms = now_ms;
    }
    self->is_evicting =
        bytes > self->slot_bytes_max && now_ms < self->shrunk_ms + request_timeout_ms(worker);
}

bool room_check_needs_haste(const struct worker *worker)
{
    return worker->groups.room_check != NULL && worker->groups.room_check->is_evicting;
}

/* ---- the check ---- */

static void judge(void *owner)
{
    struct room_check *self = owner;
    struct worker *worker = self->join.worker;
    const struct key_groups *groups = worker->groups.now;
    if (self->failed || self->epoch != worker->view_epoch) {
        return; /* the next tick asks again */
    }
    assert(groups->step == GROUPS_MEASURE); /* the groups change only with the view */
    const uint64_t excess = group_bytes_to_evict(&self->all);
    if (excess > 0 && self->rounds < EVICTION_ROUNDS_MAX) {
        begin_eviction(self, excess);
        return;
    }
    const bool fits = self->all.bytes <= self->all.room;
    if (!fits) {
        log_warning(&worker->node->log,
                    "the change of key group '%s' is refused: its keys have %llu bytes, and the "
                    "memory of a node allows %llu",
                    key_groups_moving(groups)->name, (unsigned long long)self->all.bytes,
                    (unsigned long long)self->all.room);
    }
    node_end_group_step(worker->node, groups, fits ? GROUPS_NO_FAILURE : GROUPS_NO_ROOM);
}

static void ask_nodes(struct room_check *self)
{
    assert(self->join.worker->groups.now->step == GROUPS_MEASURE);
    struct worker *worker = self->join.worker;
    struct node *node = worker->node;
    self->all = (struct group_size){.room = GROUP_ROOM_UNLIMITED};
    const struct group_prefix *group = key_groups_moving(worker->groups.now);
    struct bytes words[HEAD_WORDS + GROUP_PREFIXES_MAX] = {
        BYTES_LITERAL("torc.group"), BYTES_LITERAL("size"), bytes_of(group->name)};
    const size_t count =
        HEAD_WORDS + key_groups_list_measured(worker->groups.now, words + HEAD_WORDS);
    struct recipients all = {.node = node, .view = view_retain(worker->view), .scope = TO_ALL_UP};
    while (!self->failed && recipients_next(&all)) {
        const bool gets_keys = view_gets_moving_keys(all.view, worker->groups.now,
                                                     (size_t)view_find(all.view, all.id));
        struct request *child = all.peer != NULL || node_id_equal(all.id, &node->id)
                                    ? join_add(&self->join, gets_keys)
                                    : NULL;
        if (child == NULL) {
            self->failed = true;
            break;
        }
        child->command = command_resolve(command_find(node->commands, words[0]), words, count);
        child->target = all.peer != NULL ? all.peer->index : PEER_NONE;
        child->protocol = 2;
        request_append(&child->text, count, words);
        request_start(child);
    }
    view_release(all.view);
    join_wait(&self->join);
}

void room_check_destroy(struct worker *worker)
{
    struct room_check *self = worker->groups.room_check;
    if (self != NULL) {
        join_cancel(&self->join);
        free(self);
        worker->groups.room_check = NULL;
    }
}

void room_check_evict(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    assert(worker->index == 0);
    struct room_check *self = worker->groups.room_check;
    if (self == NULL || self->epoch != worker->view_epoch || self->slot_bytes_max == 0) {
        return;
    }
    shrink_slot(self, now_ms, deadline_us);
    if (self->awaits_eviction && !self->is_evicting) {
        self->awaits_eviction = false;
        worker->groups.begun_ms = now_ms; /* the time for failed checks begins anew */
        ask_nodes(self);
    }
}

void room_check_tick(struct worker *worker, uint64_t now_ms)
{
    assert(worker->index == 0);
    const struct key_groups *groups = worker->groups.now;
    struct room_check *self = worker->groups.room_check;
    if (self != NULL && self->epoch == worker->view_epoch &&
        (!self->failed || self->join.children != NULL)) {
        return;
    }
    if (self != NULL && self->epoch == worker->view_epoch &&
        now_ms > worker->groups.begun_ms + FAILED_TIMEOUTS * request_timeout_ms(worker)) {
        node_end_group_step(worker->node, groups, GROUPS_NO_COPY);
        return;
    }
    room_check_destroy(worker);
    if (groups->step != GROUPS_MEASURE ||
        !view_is_primary(worker->view, key_groups_moving(groups)->slot, &worker->node->id)) {
        return;
    }
    self = worker->groups.room_check = malloc(sizeof(*self));
    if (self != NULL) {
        *self = (struct room_check){
            .join = {.worker = worker, .owner = self, .take_reply = take_reply, .done = judge},
            .epoch = worker->view_epoch};
        ask_nodes(self);
    }
}
