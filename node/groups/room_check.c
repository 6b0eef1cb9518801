#include "node/groups/room_check.h"

#include "node/bus/broadcast.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/os/clock.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/request.h"
#include "node/resp/element.h"
#include "node/resp/request_text.h"

#include <assert.h>
#include <stdlib.h>

#define FAILED_TIMEOUTS 3     /* request timeouts, for which a failed check is repeated */
#define HEAD_WORDS 3          /* TORC.GROUP SIZE name */
#define EVICTION_ROUNDS_MAX 8 /* one is enough, unless other keys are evicted instead */

struct room_check {
    struct join join; /* a child's `part` is 1 if its node would get keys */
    uint64_t epoch;   /* of the view whose nodes are asked */
    uint64_t bytes;   /* of the moving keys, on all nodes */
    uint64_t room;    /* of the owner that has the least */
    bool failed;

    /* see evict_first */
    bool evicts;
    unsigned rounds;     /* of eviction that have ended */
    int64_t led_memory;  /* the least size of the led slots in this round */
    uint64_t evicted_ms; /* when they last shrank */
};

static void take_reply(void *owner, struct request *child)
{
    struct room_check *self = owner;
    struct bytes left = buf_bytes(&child->answer.bytes);
    if (left.size == 0 || *left.data != '*' || element_number(left, &left) != GROUP_SIZE_FIELDS) {
        self->failed = true;
        return;
    }
    struct group_size size;
    size.keys = (uint64_t)element_number(left, &left);
    size.bytes = (uint64_t)element_number(left, &left);
    size.scanned = (uint64_t)element_number(left, &left);
    size.room = (uint64_t)element_number(left, &left);
    self->bytes += size.bytes;
    self->room = child->part == 1 && size.room < self->room ? size.room : self->room;
}

/* True if the keys of a group that is removed are now evicted, until the rest fits. Flash would
 * only take their values, which the move reads back. */
static bool evict_first(const struct room_check *self)
{
    struct node *node = self->join.worker->node;
    if (!key_groups_moving(self->join.worker->groups.now)->in_force || node->flash != NULL ||
        !node_may_use(node, FEATURE_BORROWING) || !node_may_evict(node) ||
        self->rounds == EVICTION_ROUNDS_MAX) {
        return false;
    }
    const uint64_t excess =
        group_bytes_to_evict(self->bytes, self->room, memory_capacity(node).unevictable_bytes);
    if (excess == 0) {
        return false;
    }
    log_info(&node->log, "key group '%s': evicting %llu of its %llu bytes, so that the rest fits",
             key_groups_moving(self->join.worker->groups.now)->name, (unsigned long long)excess,
             (unsigned long long)self->bytes);
    const double left = 1 - (double)excess / (double)self->bytes;
    atomic_store(&node->ledger.led_wanted, (int64_t)(left * (double)node_led_memory(node)) + 1);
    ledger_review(node);
    return true;
}

static void judge(void *owner)
{
    struct room_check *self = owner;
    struct worker *worker = self->join.worker;
    const struct key_groups *groups = worker->groups.now;
    if (self->failed || self->epoch != worker->view_epoch) {
        return; /* the next tick asks again */
    }
    assert(groups->step == GROUPS_MEASURE); /* the groups change only with the view */
    if (evict_first(self)) {
        self->evicts = true;
        self->evicted_ms = clock_monotonic_ms();
        self->led_memory = node_led_memory(worker->node);
        return;
    }
    if (self->bytes > self->room) {
        log_warning(&worker->node->log,
                    "the change of key group '%s' is refused: its keys have %llu bytes, and the "
                    "memory of a node allows %llu",
                    key_groups_moving(groups)->name, (unsigned long long)self->bytes,
                    (unsigned long long)self->room);
    }
    node_end_group_step(worker->node, groups,
                        self->bytes > self->room ? GROUPS_NO_ROOM : GROUPS_NO_FAILURE);
}

static void ask_nodes(struct room_check *self)
{
    assert(self->join.worker->groups.now->step == GROUPS_MEASURE);
    struct worker *worker = self->join.worker;
    struct node *node = worker->node;
    self->bytes = 0;
    self->room = GROUP_ROOM_UNLIMITED;
    const struct group_prefix *group = key_groups_moving(worker->groups.now);
    struct bytes words[HEAD_WORDS + GROUP_PREFIXES_MAX] = {
        BYTES_LITERAL("torc.group"), BYTES_LITERAL("size"), bytes_of(group->name)};
    const size_t count =
        HEAD_WORDS + key_groups_list_moving(worker->groups.now, words + HEAD_WORDS);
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
        atomic_store(&worker->node->ledger.led_wanted, 0);
    }
}

/* Measures again when enough is evicted, or when nothing more is. The limit stays, so that writes
 * do not fill the group again. */
static void follow_eviction(struct room_check *self, uint64_t now_ms)
{
    const struct node *node = self->join.worker->node;
    const int64_t led = node_led_memory(node);
    if (led < self->led_memory) {
        self->led_memory = led;
        self->evicted_ms = now_ms;
    }
    if (led <= atomic_load(&node->ledger.led_wanted) ||
        now_ms > self->evicted_ms + request_timeout_ms(self->join.worker)) {
        self->evicts = false;
        self->rounds++;
        ask_nodes(self);
    }
}

void room_check_tick(struct worker *worker, uint64_t now_ms)
{
    assert(worker->index == 0);
    const struct key_groups *groups = worker->groups.now;
    struct room_check *self = worker->groups.room_check;
    if (self != NULL && self->epoch == worker->view_epoch && self->evicts) {
        follow_eviction(self, now_ms);
        return;
    }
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
