#include "node/core/headroom.h"

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/common.h"
#include "node/commands/key_watch.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/store/keys/databases.h"

#define SMALL_PERCENT 2 /* of --memory: smaller copies fit into the allowed overshoot */
#define ALONE_PERCENT 4 /* of --memory: so does one reply of this size at a time */
#define WAIT_MS 3000
#define REPLIES_WAIT_MS 10000 /* for eviction at a busy node, or for clients that read slowly */
#define STARVING_MS 500       /* then clients that read nothing are disconnected */
#define JUDGE_FIRST_MS 25     /* by then the workers have returned freed pages to the system */
#define JUDGE_MS 250
#define LINGER_MS 1000
#define PROTECTED_SIZE_MIN (1024u * 1024)
#define LOOK_NS 2000000

enum room {
    ROOM_YES,
    ROOM_SOON,
    ROOM_NEVER,
    ROOM_BLOCKED, /* by replies that clients read too slowly */
};

struct need {
    uint64_t size;
    uint64_t kept; /* bytes of the led slots that cannot be evicted meanwhile */
    bool certain;  /* the copy is made in any case, so some room is better than none */
    bool is_reply; /* the reply to a plain read, whose waiting delays no replica */
    bool is_local; /* made on this node; a link must not wait for nodes that wait for it */
};

static uint64_t one_percent(const struct node *node)
{
    return atomic_load_explicit(&node->config.memory_bytes_max, memory_order_relaxed) / 100;
}

/* The resident size that compaction could reach. */
static int64_t compacted_size(void)
{
    struct allocator_stats stats = {0};
    (void)allocator_stats(&stats);
    const uint64_t unused = stats.active > stats.allocated ? stats.active - stats.allocated : 0;
    return (int64_t)allocator_resident_bytes() - (int64_t)unused;
}

static int64_t evictable(const struct node *node, const struct need *need)
{
    const int64_t bytes = node_led_memory(node) - (int64_t)need->kept;
    return bytes > 0 && node_may_evict(node) ? bytes : 0;
}

/* By how much the node would exceed the mark, without evicting. */
static int64_t excess(const struct node *node, const struct need *need, enum memory_mark mark)
{
    return compacted_size() - (int64_t)node_freeing(node) + (int64_t)need->size -
           (int64_t)ledger_mark(node, mark);
}

bool headroom_shrink_copies(struct node *node, int64_t copied, int64_t lacking)
{
    if (!node_may_evict(node) || copied <= (int64_t)one_percent(node) ||
        !node_may_use(node, FEATURE_ROOM)) {
        return false;
    }
    const int64_t permille = lacking < copied ? (copied - lacking) * 999 / copied : 0;
    atomic_store(&node->room_request, clock_monotonic_ms() * 1000 + (uint64_t)permille);
    return true;
}

/* Tells the workers how much to evict: more than MARK_FULL requires, because compaction leaves some
 * pages partly used. False if waiting is useless: then the workers evict nothing. */
static bool set_ceiling(struct node *node, struct headroom *claim, const struct need *need)
{
    const int64_t percent = (int64_t)one_percent(node);
    const int64_t led = node_led_memory(node);
    const int64_t ceiling = atomic_load(&node->ledger.led_ceiling);
    const bool stuck = claim->judged_ms != 0 && ceiling != 0 && led > ceiling && led >= claim->led;
    const int64_t most = stuck ? 0 : evictable(node, need);
    bool useful = excess(node, need, MARK_FULL) <= most;
    if (!useful && need->certain) {
        useful = headroom_shrink_copies(node, node_kept_memory(node) - led,
                                        excess(node, need, MARK_OVER) - most) ||
                 most > percent;
    }
    /* If compaction has not made enough room after the first evictions, evict more. */
    const int64_t wanted = claim->judged_ms == 0
                               ? excess(node, need, MARK_OVER)
                               : (int64_t)(allocator_resident_bytes() + need->size) -
                                     (int64_t)ledger_mark(node, MARK_OVER);
    const int64_t evicted = wanted < 0 ? 0 : wanted < most ? wanted : most;
    claim->led = led;
    atomic_store(&node->ledger.led_ceiling, useful && most > 0 ? led - evicted + 1 : 0);
    return useful;
}

static void count_copier(struct node *node, struct headroom *claim, bool copies)
{
    if (claim->copies != copies) {
        claim->copies = copies;
        atomic_store(&node->ledger.copies_linger_ms, LINGER_MS);
        atomic_fetch_add(&node->ledger.copiers, copies ? 1 : (uint32_t)-1);
    }
}

static enum room judge(struct node *node, struct headroom *claim, const struct need *need)
{
    /* Without a reservation, all other helpers may do the same at this moment. */
    if (ledger_has_room(node, HELPERS * need->size)) {
        return ROOM_YES;
    }
    const bool has_turn =
        ledger_reserve(node, &claim->reservation, ACCOUNT_COPIES, need->size, &claim->waiter);
    if (has_turn && ledger_has_room(node, need->size)) {
        return ROOM_YES;
    }
    if (has_turn && need->is_reply && !node_may_evict(node) &&
        need->size <= one_percent(node) * ALONE_PERCENT &&
        !ledger_is_under_pressure(&node->ledger)) {
        return ROOM_NEVER; /* it need not wait for compaction, only for other replies */
    }
    const uint64_t waited_ms = ledger_wait(node, &claim->waiter);
    if (has_turn &&
        waited_ms >= (claim->judged_ms == 0 ? JUDGE_FIRST_MS : claim->judged_ms + JUDGE_MS)) {
        if (!set_ceiling(node, claim, need)) {
            return ROOM_NEVER;
        }
        claim->judged_ms = waited_ms;
    }
    /* A write that gives up is only refused, but a reply would exceed the limit. So a reply waits
     * longer. */
    const uint64_t limit_ms = need->is_reply ? REPLIES_WAIT_MS : WAIT_MS;
    return waited_ms >= limit_ms || atomic_load(&node->stopping) ? ROOM_NEVER : ROOM_SOON;
}

static void pass_turn(struct node *node, struct headroom *claim)
{
    if (claim->reservation.bytes > 0) {
        atomic_store(&node->ledger.led_ceiling, 0);
        ledger_release(node, &claim->reservation);
    }
}

/* ---- waiting until clients read their replies ---- */

/* A reply keeps its buffer until all of it is sent. */
static bool has_many_replies(const struct node *node, bool outgoing_too)
{
    const struct ledger *ledger = &node->ledger;
    return atomic_load(&ledger->replies_whole) +
               (outgoing_too ? ledger_balance(ledger, ACCOUNT_OUTGOING) : 0) >
           one_percent(node);
}

bool headroom_lacks_for_replies(const struct node *node)
{
    return ledger_is_under_pressure(&node->ledger) && has_many_replies(node, false);
}

/* Without `must_wait`, ends the wait and returns ROOM_YES. */
static enum room wait_for_replies(struct node *node, struct reply_waiter *waiter, bool must_wait)
{
    const uint64_t waited_ms = must_wait ? ledger_wait(node, &waiter->waiter) : 0;
    if (waiter->starves != (waited_ms >= STARVING_MS)) {
        waiter->starves = !waiter->starves;
        atomic_fetch_add(&node->ledger.starving, waiter->starves ? 1 : (uint32_t)-1);
    }
    if (!must_wait) {
        ledger_stop_waiting(node, &waiter->waiter);
        return ROOM_YES;
    }
    return waited_ms >= REPLIES_WAIT_MS || atomic_load(&node->stopping) ? ROOM_BLOCKED : ROOM_SOON;
}

bool headroom_await_replies(struct node *node, struct reply_waiter *waiter, bool wanted)
{
    return wait_for_replies(node, waiter, wanted && headroom_lacks_for_replies(node)) == ROOM_SOON;
}

/* A reply for which no room can be made gives up its turn while it waits: others may need the turn
 * in order to finish. */
static enum room look(struct node *node, struct headroom *claim, const struct need *need)
{
    count_copier(node, claim, true);
    const bool is_behind = claim->behind.waiter.since_ms != 0;
    enum room room = is_behind ? ROOM_NEVER : judge(node, claim, need);
    if (room != ROOM_SOON) {
        ledger_stop_waiting(node, &claim->waiter);
        claim->judged_ms = 0;
    }
    const bool must_wait = room == ROOM_NEVER && need->is_reply &&
                           has_many_replies(node, need->is_local) &&
                           !ledger_has_room(node, need->size);
    if (must_wait || is_behind) {
        pass_turn(node, claim);
        room = wait_for_replies(node, &claim->behind, must_wait);
        return room == ROOM_YES ? ROOM_SOON : room; /* after the wait, ask for room again */
    }
    return room;
}

static bool is_limited(const struct node *node)
{
    return one_percent(node) != 0 && allocator_is_known();
}

bool headroom_ask(struct node *node, struct headroom *claim, uint64_t size)
{
    const struct need need = {.size = size, .certain = true, .is_reply = true};
    claim->granted = claim->granted || !is_limited(node) ||
                     size <= one_percent(node) * SMALL_PERCENT ||
                     look(node, claim, &need) != ROOM_SOON;
    if (claim->granted) {
        (void)wait_for_replies(node, &claim->behind, false);
        ledger_stop_waiting(node, &claim->waiter); /* the rest may have become small meanwhile */
    }
    return claim->granted;
}

static void end_turn(struct node *node, struct headroom *claim)
{
    pass_turn(node, claim);
    ledger_stop_waiting(node, &claim->waiter);
    (void)wait_for_replies(node, &claim->behind, false);
    count_copier(node, claim, false);
}

void headroom_end(struct node *node, struct headroom *claim)
{
    end_turn(node, claim);
    *claim = (struct headroom){0};
}

/* ---- helpers ---- */

static void sleep_briefly(void)
{
    nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
}

/* Small copies fit into the allowed overshoot, unless unread replies have used that up. */
static enum room await_margin(struct node *node, struct headroom *claim, const struct need *need)
{
    enum room room = ROOM_YES;
    while (need->is_reply &&
           (room = wait_for_replies(node, &claim->behind,
                                    ledger_is_under_pressure(&node->ledger) &&
                                        has_many_replies(node, true))) == ROOM_SOON) {
        sleep_briefly();
    }
    return room;
}

static enum room await_room(struct worker *helper, struct need need)
{
    struct node *node = helper->node;
    struct headroom *claim = &helper->headroom;
    const uint64_t small = one_percent(node) * SMALL_PERCENT;
    claim->unasked += need.size;
    if (!is_limited(node) || claim->unasked < CALL_REPLY_SMALL) {
        return ROOM_YES;
    }
    if (claim->unasked <= small) {
        return await_margin(node, claim, &need);
    }
    need.size = need.size > small ? need.size : small;
    enum room room;
    while ((room = look(node, claim, &need)) == ROOM_SOON) {
        sleep_briefly();
    }
    claim->unasked = 0;
    claim->asked_ms = clock_monotonic_ms();
    if (claim->reservation.bytes > 0 && atomic_load(&node->ledger.led_ceiling) != 0) {
        /* The copy may become a stored value, which must not be evicted for a second time. */
        atomic_fetch_add(&node->ledger.led_ceiling, (int64_t)need.size);
    }
    return room;
}

bool headroom_await(struct worker *thread, uint64_t size, uint64_t kept)
{
    if (thread->is_helper && !thread->headroom.refused) {
        thread->headroom.refused =
            await_room(thread, (struct need){.size = size, .kept = kept}) != ROOM_YES;
    }
    return !thread->headroom.refused;
}

bool headroom_is_possible(struct worker *helper, uint64_t size, uint64_t kept)
{
    const struct node *node = helper->node;
    const struct need need = {.size = size, .kept = kept};
    helper->headroom.refused = is_limited(node) && size > one_percent(node) * SMALL_PERCENT &&
                               excess(node, &need, MARK_FULL) > evictable(node, &need);
    return !helper->headroom.refused;
}

bool headroom_is_used_up(struct node *node, uint64_t size)
{
    return is_limited(node) && !ledger_has_room(node, size) &&
           ledger_measure(node) > ledger_mark(node, MARK_STREAMS);
}

void headroom_pass_turn(struct worker *helper)
{
    struct headroom *claim = &helper->headroom;
    if (claim->copies && clock_monotonic_ms() >= claim->asked_ms + JUDGE_MS) {
        end_turn(helper->node, claim);
    }
}

static bool make_room(struct call *call, uint64_t size)
{
    struct worker *helper = call->worker;
    if (helper->headroom.loads) {
        return true;
    }
    const bool grows = (call->command->flags & COMMAND_DENYOOM) != 0;
    /* Eviction spares the command's own slot. A scratch keyspace belongs to no slot. */
    const bool is_led = call->copy != NULL && call->copy->role == COPY_PRIMARY;
    const uint64_t kept = is_led ? databases_memory(call->keys) : 0;
    if (helper->headroom.can_undo || (grows && !call->inner && !call->applying)) {
        return headroom_await(helper, size, kept);
    }
    const bool is_reply = (call->command->flags & COMMAND_READONLY) != 0 && !call->inner;
    const struct need need = {size, kept, .certain = true, .is_reply = is_reply, .is_local = true};
    const bool is_blocked = await_room(helper, need) == ROOM_BLOCKED;
    helper->headroom.refused = helper->headroom.refused || is_blocked;
    return !is_blocked;
}

/* What the command copies of its arguments: into the store, and into its effect. */
static uint64_t argument_copies(const struct call *call)
{
    const unsigned flags = call->command->flags;
    uint64_t all = 0;
    struct bytes largest = {NULL, 0};
    if ((flags & COMMAND_DENYOOM) == 0 || (flags & COMMAND_SCRIPT) != 0 ||
        ((flags & COMMAND_BATCH) != 0 && call->worker->headroom.can_undo)) {
        return 0; /* the commands inside a script or transaction ask one by one */
    }
    for (size_t i = 1; i < call->argc; i++) {
        all += call->argv[i].size;
        largest = call->argv[i].size > largest.size ? call->argv[i] : largest;
    }
    const uint64_t stored = call->may_consume && command_consumes_value(call->command) ? 0 : all;
    /* A transaction's effect cannot refer to a value that was consumed. */
    const bool refers = call_may_refer_to(call, largest) && (stored > 0 || call->clock == NULL);
    const uint64_t sent = refers ? all - largest.size : all;
    return stored + (call->effects != NULL ? sent : 0);
}

static void call_handler(struct call *call)
{
    if (key_watch_is_wanted(call->events)) {
        key_watch_call(call);
    } else {
        call->command->handler(call);
    }
}

static void call_on_helper(struct call *call)
{
    struct large_value *outer = call->large;
    struct large_value own = {0};
    struct buf *out = call->reply->out;
    const size_t before = buf_size(out);
    call->large = outer != NULL ? outer : &own;
    call->large->make_room = make_room;
    const bool has_room = make_room(call, argument_copies(call));
    if (has_room) {
        call_handler(call);
    }
    if (!has_room || (call_is_deferred(call) && call->worker->headroom.refused)) {
        out->end = out->start + before;
        call->outcome = CALL_REPLIED;
        reply_error(call->reply, HEADROOM_ERROR);
    }
    call->large = outer;
}

void headroom_protect_value(const struct call *call)
{
    struct object *object =
        keyspace_find(call->keys, call->argv[call->command->first_key], call->hash);
    if (object != NULL && object_memory(object) >= PROTECTED_SIZE_MIN) {
        atomic_fetch_add(&call->worker->node->ledger.large_writes, 1);
        atomic_store(&call->worker->node->ledger.newest_large, object_memory(object));
        keyspace_touch(call->keys, object, call->now_ms);
        keyspace_touch(call->keys, object, call->now_ms);
    }
}

void headroom_call(struct call *call)
{
    struct worker *thread = call->worker;
    if (thread == NULL) {
        call_handler(call);
        return;
    }
    const struct command *outer = activity_enter(&thread->activity, call->command, NULL);
    if (TORC_UNLIKELY(thread->is_helper)) {
        call_on_helper(call);
    } else {
        call_handler(call);
    }
    activity_leave(&thread->activity, outer);
}
