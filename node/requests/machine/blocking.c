#include "node/requests/machine/blocking.h"

#include "base/error.h"
#include "node/bus/bus_connection.h"
#include "node/commands/stream_read_options.h"
#include "node/commands/timeout.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/propagate.h"
#include "node/requests/execute/execute.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/requester.h"
#include "node/store/keys/databases.h"
#include "node/store/types/list/list.h"
#include "node/store/types/zset/zset.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define KEPT_MS 100  /* enough for a transaction to lock the slot */
#define KEPT_TURNS 3 /* so a value stays unclaimed for 0.3 s at most while clients wait */

static int begin(struct value_waiter *waiter, struct slot *slot, const struct execution *execution,
                 const struct call_wait *wait);

/* ---- setup and teardown ---- */

static int attach(struct request *request, uint64_t since_ms, uint64_t until_ms)
{
    struct blocking_state *blocked = calloc(1, sizeof(*blocked));
    if (blocked == NULL) {
        return TORC_ENOMEM;
    }
    blocked->request = request;
    blocked->execution.begin = begin;
    blocked->until_ms = until_ms;
    blocked->since_ms = since_ms;
    blocked->queued = &blocked->single;
    request->blocked = blocked;
    /* The request may be held for its whole timeout: an unserved slot counts as having no
     * values. */
    request->deadline_ms =
        until_ms == 0 ? UINT64_MAX : until_ms + request->worker->node->config.proxy_timeout_ms;
    return TORC_OK;
}

int blocking_of_client(struct request *request, const struct bytes *argv, size_t argc)
{
    uint64_t now_ms = clock_monotonic_ms();
    uint64_t timeout_ms = 0;
    const char *wrong =
        timeout_of(request->command, argv, argc, request->worker->now_wall_ms, &timeout_ms);
    /* `now_ms` is rounded down, and a timeout must not end early. */
    const uint64_t until_ms = now_ms + timeout_ms + (timeout_ms > 0);
    return attach(request, now_ms, timeout_ms == 0 && wrong == NULL ? 0 : until_ms);
}

int blocking_of_peer(struct request *request, const struct wait_terms *terms)
{
    uint64_t now_ms = clock_monotonic_ms();
    uint64_t since_ms = now_ms > terms->waited_ms ? now_ms - terms->waited_ms : 0;
    int result = attach(request, since_ms, now_ms + terms->limit_ms);
    if (result == TORC_OK) {
        request->blocked->again = terms->waited_ms > 0;
        request->blocked->client_node = request->bus->peer;
    }
    return result;
}

int blocking_of_part(struct request *request, const struct blocking_state *whole, uint64_t until_ms)
{
    const int result = attach(request, whole->since_ms, until_ms);
    if (result == TORC_OK) {
        request->blocked->client_node = whole->client_node;
    }
    return result;
}

int blocking_set_slots(struct request *request, const uint16_t *slots, size_t count)
{
    struct blocking_state *blocked = request->blocked;
    assert(request->slot == FRAME_NO_SLOT);
    assert(blocked->slots == NULL);
    blocked->slots = malloc(count * sizeof(*slots));
    if (blocked->slots == NULL) {
        return TORC_ENOMEM;
    }
    memcpy(blocked->slots, slots, count * sizeof(*slots));
    blocked->slot_count = count;
    if (request->target == PEER_NONE && (request->command->flags & COMMAND_BLOCKING) != 0) {
        blocked->queued = malloc(count * sizeof(*blocked->queued));
    }
    return blocked->queued == NULL ? TORC_ENOMEM : TORC_OK;
}

bool blocking_has_moved_slot(const struct request *request)
{
    const struct blocking_state *blocked = request->blocked;
    const struct view *view = request->worker->view;
    const struct peer *target = peers_at(request->worker->node->peers, request->target);
    for (size_t i = 0; i < blocked->slot_count; i++) {
        uint16_t owners[COPIES_MAX];
        if (view_owners(view, blocked->slots[i], owners) == 0 ||
            !node_id_equal(&view->nodes[owners[0]].id, &target->id)) {
            return true;
        }
    }
    return false;
}

static struct queued_command *queued_at(const struct waiter_place *place)
{
    static_assert(offsetof(struct queued_command, waiter) == 0, "a waiter is its command");
    return (struct queued_command *)place->waiter;
}

/* Adds `one` (1 or -1) to the `if_gone` count of each queue that the command is in. */
static void count_if_gone(const struct queued_command *queued, int one)
{
    for (size_t i = 0; queued->if_gone && i < queued->waiter.place_count; i++) {
        waiters_kept(&queued->waiter.places[i])->if_gone += (size_t)one;
    }
}

/* Slot lock held. */
static void leave_queues(struct slot *slot, struct queued_command *queued)
{
    count_if_gone(queued, -1);
    waiters_remove(&slot->waiters, &queued->waiter);
    if (slot->waiters == NULL) {
        slot->listened &= (uint8_t)~LISTENS_WAITERS;
    }
    atomic_fetch_sub_explicit(&queued->blocked->request->worker->node->waiting_commands, 1,
                              memory_order_relaxed);
}

/* A timeout tells the client that the keys are empty. A failover could still undo the write that
 * has emptied them, so that reply waits for the replicas like any other. Slot lock held. */
static void leave_unserved(struct slot *slot, struct queued_command *queued)
{
    const struct blocking_state *blocked = queued->blocked;
    struct request *request = blocked->request;
    const bool times_out = !blocked->gone && !blocked->recalled && blocked->reason == UNBLOCK_NONE;
    if (times_out && copy_has_readers(&slot->copy)) {
        slot_collect_acks(request->worker, slot, &request->answer.acks);
    }
    leave_queues(slot, queued);
}

enum taken_back blocking_take_back(struct blocking_state *blocked)
{
    struct slot *slots = blocked->request->worker->node->slots;
    bool later = false;
    for (size_t i = 1; i < blocked->queued_count; i++) {
        __builtin_prefetch(&slots[blocked->queued[i].slot], 1);
        __builtin_prefetch(&slots[blocked->queued[i].slot].waiters);
    }
    for (size_t i = 0; i < blocked->queued_count; i++) {
        struct queued_command *queued = &blocked->queued[i];
        struct slot *slot = &slots[queued->slot];
        if (!queued->taken_back && slot_try_lock(slot)) {
            if (queued->waiter.queued) {
                leave_unserved(slot, queued);
            }
            slot_unlock(slot);
            queued->taken_back = true;
        }
        later = later || !queued->taken_back;
    }
    if (later) {
        return TAKE_BACK_LATER;
    }
    return atomic_load(&blocked->claimed) && !blocked->collected ? TAKEN_BY_OTHERS : TAKEN_BACK;
}

void blocking_hand_over(struct request *request, void *context,
                        void (*end_wait)(struct request *request))
{
    request->context = context;
    request->blocked->recall = end_wait;
    request_wake_any(request);
    request_wait(request, WAIT_CHILDREN);
}

void blocking_hand_back(struct request *request)
{
    request->context = NULL;
    request->blocked->recall = NULL;
    request_wake(request, WAIT_CHILDREN);
}

/* ---- waiting at another node ---- */

struct wait_terms blocking_terms(const struct request *request, uint64_t now_ms, uint64_t *due_ms)
{
    const struct blocking_state *blocked = request->blocked;
    struct wait_terms terms = {.limit_ms = BLOCKING_TURN_MS,
                               .waited_ms = now_ms - blocked->since_ms};
    if (blocked->until_ms != 0 && blocked->until_ms < now_ms + BLOCKING_TURN_MS) {
        /* Ask even if no time is left, because the command may already have been executed. */
        terms.limit_ms = blocked->until_ms > now_ms ? (uint32_t)(blocked->until_ms - now_ms) : 1;
    }
    if (blocked->again && terms.waited_ms == 0) {
        terms.waited_ms = 1; /* 0 would mean a first attempt */
    }
    *due_ms = now_ms + terms.limit_ms + request->worker->node->config.proxy_timeout_ms;
    return terms;
}

/* ---- under the slot's lock ---- */

static bool same_request_id(const struct request_id *a, const struct request_id *b)
{
    return a->id != 0 && a->id == b->id && a->origin == b->origin;
}

/* Posts requests to the workers that own them. `self`: the calling worker, if any. */
static void post(struct blocking_state *list, const struct worker *self)
{
    while (list != NULL) {
        struct blocking_state *blocked = list;
        struct worker *worker = blocked->request->worker;
        list = blocked->next;
        mailbox_post(&worker->posted, &blocked->mail);
        if (worker != self) {
            worker_wake(worker);
        }
    }
}

/* Takes the command out of this slot's queues. True if the caller is the first to do so in any of
 * the request's slots, and so has to post it. */
static bool claim(struct slot *slot, struct queued_command *queued)
{
    leave_queues(slot, queued);
    return !atomic_exchange(&queued->blocked->claimed, true);
}

/* Removes the command without a reply, and adds it to a list of commands to be posted. */
static void take_out(struct slot *slot, struct queued_command *queued, struct blocking_state **list)
{
    if (claim(slot, queued)) {
        queued->blocked->next = *list;
        *list = queued->blocked;
    }
}

/* Removes an earlier copy of the same request from the queue. A peer sends a request again when its
 * connection has broken; this node may not have noticed that yet. */
static void remove_duplicate(struct slot *slot, const struct blocking_state *blocked,
                             const struct bytes *keys)
{
    const struct request_id *name = &blocked->request->request_id;
    struct waiter_place *place =
        waiters_first(slot->waiters, blocked->request->database, keys[0], key_hash(keys[0]));
    for (; place != NULL; place = place->next) {
        struct blocking_state *other = queued_at(place)->blocked;
        if (requester_is_peer(other->request->requester) &&
            same_request_id(&other->request->request_id, name)) {
            struct blocking_state *out = NULL;
            other->superseded = true;
            take_out(slot, queued_at(place), &out);
            post(out, NULL);
            return;
        }
    }
}

/* True if two waiters would get the same entries of a stream. */
static bool await_the_same(const struct awaited_group *a, const struct awaited_group *b)
{
    return (a->group.data == NULL) == (b->group.data == NULL) && bytes_equal(a->group, b->group) &&
           a->claim_idle_ms == b->claim_idle_ms;
}

/* Marks each queue of a new waiter in which not all waiters would get the same entries. */
static void note_other_readers(const struct queued_command *queued)
{
    const struct awaited_group own = queued_command_awaits(queued);
    for (size_t i = 0; i < queued->waiter.place_count; i++) {
        const struct waiter_place *place = &queued->waiter.places[i];
        /* The first place of a queue has the last as its previous. */
        const struct awaited_group other = queued_command_awaits(queued_at(place->previous));
        if (!await_the_same(&own, &other)) {
            waiters_kept(place)->is_mixed = true;
        }
    }
}

/* Makes the command wait for the keys that it found empty. */
static int begin(struct value_waiter *waiter, struct slot *slot, const struct execution *execution,
                 const struct call_wait *wait)
{
    struct blocking_state *blocked =
        (struct blocking_state *)(void *)((char *)waiter -
                                          offsetof(struct blocking_state, execution));
    const struct request *request = blocked->request;
    const struct bytes *keys = execution->argv + wait->first;
    if (requester_is_peer(request->requester) && blocked->again && request->request_id.id != 0) {
        remove_duplicate(slot, blocked, keys);
    }
    assert(blocked->queued_count < (blocked->slots == NULL ? 1 : blocked->slot_count));
    struct queued_command *queued = &blocked->queued[blocked->queued_count];
    *queued = (struct queued_command){.waiter.since_ms = blocked->since_ms,
                                      .blocked = blocked,
                                      .command = execution->command,
                                      .argc = execution->argc,
                                      .type = wait->type,
                                      .slot = execution->slot,
                                      .ticket = wait->ticket,
                                      .if_gone = wait->if_gone};
    const size_t size = execution->argc * sizeof(*queued->argv);
    queued->argv = size <= sizeof(queued->few) ? queued->few : malloc(size);
    if (queued->argv == NULL || waiters_add(&slot->waiters, &queued->waiter, request->database,
                                            keys, wait->count) != TORC_OK) {
        queued_command_deinit(queued);
        return TORC_ENOMEM;
    }
    memcpy(queued->argv, execution->argv, size);
    atomic_fetch_add_explicit(&request->worker->node->waiting_commands, 1, memory_order_relaxed);
    slot->listened |= LISTENS_WAITERS;
    count_if_gone(queued, 1);
    note_other_readers(queued);
    blocked->queued_count++;
    blocked->waiting = true;
    blocked->again = true;
    return TORC_OK;
}

enum served {
    SERVED,           /* the command has its reply, and the caller has to post it */
    SERVED_ELSEWHERE, /* another of its slots served it first; now removed from this one */
    NOT_SERVED,
};

/* Executes a waiting command. One that waits in several slots only reads, so two threads may
 * execute it at once, and the second reply is dropped. */
static enum served serve(struct worker *worker, struct slot *slot, struct queued_command *queued)
{
    struct blocking_state *blocked = queued->blocked;
    struct answer answer = {0};
    struct execution execution = request_execution(blocked->request, &worker->peer_session);
    execution.command = queued->command;
    execution.argv = queued->argv;
    execution.argc = queued->argc;
    execution.slot = queued->slot;
    execution.hash = key_hash(queued->argv[queued->command->first_key]);
    execution.answer = &answer;
    const struct bytes outer_label = worker->activity.client_label;
    worker->activity.client_label = buf_bytes(&request_rare(blocked->request)->client_label);
    enum served served = NOT_SERVED;
    if (atomic_load(&blocked->claimed) || execute_waiting(worker, slot, &execution)) {
        served = claim(slot, queued) ? SERVED : SERVED_ELSEWHERE;
    }
    worker->activity.client_label = outer_label;
    if (served == SERVED) {
        blocked->served = queued;
        answer_move(&blocked->answer, &answer);
    }
    assert(served != SERVED_ELSEWHERE || (queued->command->flags & COMMAND_WRITE) == 0);
    answer_deinit(&answer);
    return served;
}

/* How many waiters a key can serve. */
static size_t count_values(const struct object *object)
{
    if (object == NULL) {
        return 0;
    }
    switch (object_type(object)) {
    case OBJECT_LIST: return list_count(object);
    case OBJECT_ZSET: return zset_count(object);
    default: return SIZE_MAX;
    }
}

/* How many values are still kept, now that the key has `present` values. Missing values count as
 * taken by the waiters for which they were kept. */
static size_t still_kept(const struct kept_values *kept, size_t present)
{
    size_t taken = kept->present > present ? kept->present - present : 0;
    return kept->count > taken ? kept->count - taken : 0;
}

/* Keeps `count` values. A running reservation is not extended, so that no value is kept for
 * longer. */
static void keep(struct node *node, const struct slot *slot, struct kept_values *kept, size_t count,
                 size_t present)
{
    const uint16_t index = slot->copy.index;
    if (count == 0) {
        *kept = (struct kept_values){
            .present = present, .if_gone = kept->if_gone, .is_mixed = kept->is_mixed};
        return;
    }
    kept->turns = present < kept->present ? 0 : kept->turns; /* a busy key must not wake all */
    kept->count = count;
    kept->present = present;
    if (kept->until_ms == 0) {
        kept->until_ms = clock_monotonic_ms() + KEPT_MS;
        atomic_fetch_or(&node->kept_slots[index / 64], UINT64_C(1) << index % 64);
        atomic_store(&node->values_kept, true);
    }
}

static void add_ticket(struct tickets *tickets, uint16_t ticket)
{
    memmove(tickets->of + 1, tickets->of, sizeof(tickets->of) - sizeof(*tickets->of));
    tickets->of[0] = ticket;
}

/* NULL if the ticket is not there. */
static uint16_t *find_ticket(struct tickets *tickets, uint16_t ticket)
{
    for (size_t i = 0; i < KEPT_TICKETS; i++) {
        if (tickets->of[i] == ticket) {
            return &tickets->of[i];
        }
    }
    return NULL;
}

static struct blocking_state **append_served(struct blocking_state **end,
                                             struct blocking_state *blocked)
{
    blocked->next = NULL;
    *end = blocked;
    return &blocked->next;
}

/* The key holds no stream any more. Serves the waiting XREADGROUP commands, which reply an
 * error. */
static struct blocking_state **serve_gone(struct worker *worker, struct slot *slot,
                                          struct waiter_place *place, struct blocking_state **end)
{
    while (place != NULL) {
        struct queued_command *queued = queued_at(place);
        place = place->next;
        if (queued->if_gone && serve(worker, slot, queued) == SERVED) {
            end = append_served(end, queued->blocked);
        }
    }
    return end;
}

/* True if the waiter is only notified of a value, and then fetches it, so that the value must be
 * kept. A stream's entries need keeping only for a consumer group: plain readers all get them. */
static bool fetches(const struct queued_command *queued)
{
    return (queued->command->flags & COMMAND_WRITE) == 0 &&
           (queued->type != OBJECT_STREAM || queued->if_gone);
}

/* True if the waiter is costly to wake, and a waiter from the same node in the list `served` will
 * fetch the value anyway. */
static bool is_fetched_by_other(const struct queued_command *queued,
                                const struct blocking_state *served)
{
    if (!fetches(queued) || (queued->ticket == 0 && !queued->if_gone)) {
        return false;
    }
    const struct bytes group = queued_command_awaits(queued).group;
    while (served != NULL &&
           (served->client_node != queued->blocked->client_node || !fetches(served->served) ||
            !bytes_equal(queued_command_awaits(served->served).group, group))) {
        served = served->next;
    }
    return served != NULL;
}

/* Serves the queue that begins at `place`, of a key with a value. Updates *kept. */
static struct blocking_state **serve_queue(struct worker *worker, struct slot *slot,
                                           struct keyspace *keys, struct bytes key,
                                           struct waiter_place *place, struct kept_values *kept,
                                           struct blocking_state **end)
{
    const uint64_t hash = key_hash(key);
    const struct object *object = keyspace_find(keys, key, hash);
    struct blocking_state *const *served_here = end;
    const bool is_overdue = kept->turns >= KEPT_TURNS;
    /* A consumer group that has no new entries, or whose reader was just woken. Skip its other
     * readers that would get the same. */
    struct awaited_group finished = {0};
    while (place != NULL && count_values(object) > (is_overdue ? 0 : kept->count)) {
        struct queued_command *queued = queued_at(place);
        const struct awaited_group awaited = queued_command_awaits(queued);
        const bool has_turn = count_values(object) > kept->count &&
                              (finished.group.data == NULL || !await_the_same(&awaited, &finished));
        place = place->next;
        if (object_type(object) != queued->type ||
            (!has_turn && (!is_overdue || is_fetched_by_other(queued, *served_here)))) {
            continue;
        }
        const enum served served = serve(worker, slot, queued);
        if (served == SERVED) {
            end = append_served(end, queued->blocked);
        }
        if (served == SERVED && fetches(queued)) {
            kept->count += has_turn;
            add_ticket(&kept->tickets, queued->ticket);
        }
        if (served == NOT_SERVED || (served == SERVED && fetches(queued))) {
            finished = awaited;
        }
        object = keyspace_find(keys, key, hash);
        if (finished.group.data != NULL && !kept->is_mixed && !is_overdue) {
            break; /* all other waiters would be skipped */
        }
    }
    kept->count = kept->count < count_values(object) ? kept->count : count_values(object);
    kept->turns -= is_overdue;
    return end;
}

/* Serves the commands that wait for a key. Appends them to the list that ends at *end. */
static struct blocking_state **serve_key(struct worker *worker, struct slot *slot,
                                         uint16_t database, struct bytes key,
                                         struct blocking_state **end)
{
    uint64_t hash = key_hash(key);
    struct waiter_place *place = waiters_first(slot->waiters, database, key, hash);
    if (place == NULL) {
        return end;
    }
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), database);
    const struct object *object = keys == NULL ? NULL : keyspace_find(keys, key, hash);
    if (waiters_kept(place)->if_gone > 0 &&
        (object == NULL || object_type(object) != OBJECT_STREAM)) {
        end = serve_gone(worker, slot, place, end);
        place = waiters_first(slot->waiters, database, key, hash);
        if (place == NULL) {
            return end;
        }
    }
    struct kept_values kept = *waiters_kept(place); /* the queue is freed with its last waiter */
    kept.count = still_kept(&kept, count_values(object));
    if (object != NULL) {
        end = serve_queue(worker, slot, keys, key, place, &kept, end);
        object = keyspace_find(keys, key, hash);
    }
    place = waiters_first(slot->waiters, database, key, hash);
    if (place != NULL) {
        waiters_kept(place)->tickets = kept.tickets;
        waiters_kept(place)->turns = kept.turns;
        keep(worker->node, slot, waiters_kept(place), kept.count, count_values(object));
    }
    return end;
}

/* Serves the commands that wait for a key of a blocked command. */
static struct blocking_state **serve_keys_of(struct worker *worker, struct slot *slot,
                                             const struct queued_command *queued,
                                             struct blocking_state **end)
{
    const struct command *command = queued->command;
    const struct bytes *argv = queued->argv;
    const size_t keys_end = command_keys_end(command, argv, queued->argc);
    for (size_t i = (size_t)command->first_key; i < keys_end && slot->waiters != NULL;
         i = command_key_next(command, i)) {
        end = serve_key(worker, slot, queued->blocked->request->database, argv[i], end);
    }
    return end;
}

/* A command that was served may have moved a value to a key for which another one waits. Serves
 * those too, and posts them all. */
static void end_serving(struct worker *worker, struct slot *slot, struct blocking_state *served,
                        struct blocking_state **end)
{
    for (const struct blocking_state *at = served; at != NULL; at = at->next) {
        if ((at->served->command->flags & COMMAND_WRITE) != 0) {
            end = serve_keys_of(worker, slot, at->served, end);
        }
    }
    worker->serves_waiters = false;
    post(served, worker);
}

static struct slot *slot_of(const struct call *call)
{
    return &call->worker->node->slots[call->copy->index];
}

/* NULL: no value of the key is kept. */
static struct kept_values *kept_of(const struct call *call, struct bytes key)
{
    const uint64_t hash = key_hash(key);
    const struct waiter_place *place =
        waiters_first(slot_of(call)->waiters, (uint16_t)keyspace_number(call->keys), key, hash);
    return place == NULL || waiters_kept(place)->count == 0 ? NULL : waiters_kept(place);
}

bool blocking_is_kept_for_others(const struct call *call, struct bytes key, uint16_t ticket)
{
    struct kept_values *kept = kept_of(call, key);
    if (kept == NULL || kept->count > KEPT_TICKETS) { /* the oldest tickets are forgotten */
        return false;
    }
    const size_t present = count_values(keyspace_find(call->keys, key, key_hash(key)));
    return present > 0 && present <= still_kept(kept, present) &&
           find_ticket(&kept->tickets, ticket) == NULL;
}

void blocking_serve_key(struct worker *worker, struct slot *slot, uint16_t database,
                        struct bytes key)
{
    struct blocking_state *served = NULL;
    assert(!worker->serves_waiters);
    worker->serves_waiters = true;
    struct blocking_state **end = serve_key(worker, slot, database, key, &served);
    end_serving(worker, slot, served, end);
}

void blocking_pass_on(const struct call *call, struct bytes key, uint16_t ticket)
{
    struct slot *slot = slot_of(call);
    struct kept_values *kept = kept_of(call, key);
    uint16_t *own = kept == NULL ? NULL : find_ticket(&kept->tickets, ticket);
    if (own == NULL || !slot_serves(slot)) {
        return;
    }
    *own = 0;
    kept->count--;
    kept->until_ms = kept->count == 0 ? 0 : kept->until_ms; /* the next one gets a whole turn */
    blocking_serve_key(call->worker, slot, (uint16_t)keyspace_number(call->keys), key);
}

/* Takes out all commands that wait in the slot, to be tried again. */
static void try_all_again(struct slot *slot)
{
    struct blocking_state *out = NULL;
    struct waiter *waiter;
    while ((waiter = waiters_any(slot->waiters)) != NULL) {
        take_out(slot, (struct queued_command *)waiter, &out);
    }
    post(out, NULL);
}

static void on_used(struct worker *worker, struct slot *slot, const struct key_log *log,
                    const struct key_user *user)
{
    (void)user;
    if (slot->waiters == NULL || worker->serves_waiters) {
        return; /* end_serving looks at the keys of a command that is being served */
    }
    struct blocking_state *served = NULL;
    struct blocking_state **end = &served;
    struct key_log_entry entry;
    worker->serves_waiters = true;
    for (size_t at = 0; slot->waiters != NULL && key_log_next(log, &at, &entry);) {
        if (key_use_changes_key(entry.use) && entry.use != KEY_USE_PENDING) {
            end = serve_key(worker, slot, entry.database, entry.key, end);
        } else if (entry.use == KEY_USE_SWAP) {
            try_all_again(slot);
        }
    }
    end_serving(worker, slot, served, end);
}

/* Serves the slot's waiters whose reservations have expired. True: check the slot again later. */
static bool look_again(struct worker *worker, struct slot *slot, uint64_t now_ms)
{
    if (!slot_try_lock(slot)) {
        return true; /* a long command holds the slot */
    }
    const bool serves = slot_serves(slot) && worker->may_execute;
    bool later = !serves && slot->waiters != NULL; /* a transaction has locked the slot */
    struct waiter_place *place;
    size_t at = 0;
    while (serves && (place = waiters_stop_keeping(slot->waiters, now_ms, &at, &later)) != NULL) {
        struct blocking_state *served = NULL;
        worker->serves_waiters = true;
        struct blocking_state **end = serve_keys_of(worker, slot, queued_at(place), &served);
        end_serving(worker, slot, served, end);
    }
    slot_unlock(slot);
    return later;
}

void blocking_tick(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    if (!atomic_load_explicit(&node->values_kept, memory_order_relaxed)) {
        return;
    }
    atomic_store(&node->values_kept, false);
    for (size_t i = 0; i < SLOT_COUNT / 64; i++) {
        uint64_t left = atomic_exchange(&node->kept_slots[i], 0);
        for (; left != 0; left &= left - 1) {
            const size_t index = i * 64 + (size_t)__builtin_ctzll(left);
            if (look_again(worker, &node->slots[index], now_ms)) {
                atomic_fetch_or(&node->kept_slots[i], left & -left);
                atomic_store(&node->values_kept, true);
            }
        }
    }
}

/* A stream is about to be deleted. Its XREADGROUP waiters are retried, and then find it gone. */
static void on_gone(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                    struct bytes key, uint64_t hash)
{
    (void)worker;
    struct blocking_state *out = NULL;
    struct waiter_place *place =
        waiters_first(slot->waiters, (uint16_t)keyspace_number(keys), key, hash);
    while (place != NULL && (out != NULL || waiters_kept(place)->if_gone > 0)) {
        struct queued_command *queued = queued_at(place);
        place = place->next;
        if (queued->if_gone) {
            take_out(slot, queued, &out);
        }
    }
    post(out, NULL);
}

static void on_flushed(struct node *node, struct slot *slot, const struct worker *self)
{
    (void)node;
    (void)self;
    try_all_again(slot);
}

static void on_stopped(struct node *node, struct slot *slot)
{
    (void)node;
    try_all_again(slot);
}

/* Clients of a node that is cut off may still be waiting for the frozen keys. */
static void on_frozen(struct node *node, struct slot *slot, const struct key_groups *groups)
{
    (void)groups;
    on_stopped(node, slot);
}

const struct key_listener blocking_listener = {.used = on_used,
                                               .gone = on_gone,
                                               .flushed = on_flushed,
                                               .stopped = on_stopped,
                                               .frozen = on_frozen};
