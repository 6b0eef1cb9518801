#include "node/core/headroom.h"

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/common.h"
#include "node/commands/key_watch.h"
#include "node/core/value_notes.h"
#include "node/core/worker.h"
#include "node/store/keys/databases.h"

#define SMALL_PERCENT 2 /* of --memory: smaller copies fit into the allowed overshoot */

static uint64_t small_size(const struct node *node)
{
    return ledger_mark(node, MARK_LIMIT) / 100 * SMALL_PERCENT;
}

/* Keys may have been evicted for a large request at its door. That must not be in vain, so its
 * copies may also take the room of copied slots. */
static struct need need_for(const struct node *node, uint64_t size, uint64_t kept)
{
    const uint64_t admitted = ledger_balance(&node->ledger, ACCOUNT_CLIENT_REQUESTS) +
                              ledger_balance(&node->ledger, ACCOUNT_PEER_REQUESTS) +
                              ledger_balance(&node->ledger, ACCOUNT_INPUT);
    return (struct need){.account = ACCOUNT_COPIES,
                         .bytes = (int64_t)size,
                         .spared = (int64_t)kept,
                         .may_ask = admitted >= BUDGET_LARGE};
}

static bool await_room(struct worker *helper, struct need need)
{
    struct node *node = helper->node;
    struct headroom *headroom = &helper->headroom;
    const int64_t small = (int64_t)small_size(node);
    headroom->unasked += (uint64_t)need.bytes;
    if (small == 0 || headroom->unasked < CALL_REPLY_SMALL) {
        return true;
    }
    if ((int64_t)headroom->unasked > small) {
        headroom->unasked = 0;
        headroom_pass_turn(helper);
        need.bytes = need.bytes > small ? need.bytes : small;
    } else if (need.is_reply && ledger_is_under_pressure(&node->ledger)) {
        need.bytes = 0; /* the overshoot is used up, perhaps by earlier replies */
    } else {
        return true;
    }
    struct ledger_waiter waiter = {0};
    return ledger_reserve(helper, &headroom->reservation, &waiter, need) == ROOM_GRANTED;
}

bool headroom_await(struct worker *thread, uint64_t size, uint64_t kept)
{
    if (thread->is_helper && !thread->headroom.refused) {
        thread->headroom.refused = !await_room(thread, need_for(thread->node, size, kept));
    }
    return !thread->headroom.refused;
}

bool headroom_is_possible(struct worker *helper, uint64_t size, uint64_t kept)
{
    struct node *node = helper->node;
    const struct books books = ledger_books(node);
    helper->headroom.refused =
        size > small_size(node) && !budget_could_fit(&books, need_for(node, size, kept));
    return !helper->headroom.refused;
}

bool headroom_is_used_up(struct node *node, uint64_t size)
{
    ledger_grow(node, size);
    return ledger_is_under_pressure(&node->ledger) &&
           atomic_load(&node->ledger.resident) > (int64_t)ledger_mark(node, MARK_STREAMS);
}

void headroom_pass_turn(struct worker *thread)
{
    struct reservation *made = &thread->headroom.reservation;
    if (made->bytes > 0) {
        ledger_grow(thread->node, made->bytes);
        ledger_release(thread->node, made);
    }
}

void headroom_end(struct worker *helper)
{
    headroom_pass_turn(helper);
    helper->headroom = (struct headroom){0};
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
    struct need need = need_for(helper->node, size, kept);
    need.certain = need.may_ask = need.is_local = true;
    need.is_reply = (call->command->flags & COMMAND_READONLY) != 0 && !call->inner;
    const bool has_room = await_room(helper, need);
    helper->headroom.refused = helper->headroom.refused || !has_room;
    return has_room;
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
    if (call->changes > 0) {
        headroom_pass_turn(call->worker); /* the copy counts as a stored value now */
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
    if (object != NULL && object_memory(object) >= BUDGET_LARGE) {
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
    const bool notes_values = thread->notes_values;
    const struct value_reads reads =
        notes_values ? value_notes_begin_call() : (struct value_reads){0};
    /* A load that may defer a large copy does so as a worker would. */
    if (TORC_UNLIKELY(thread->is_helper) && !(thread->headroom.loads && call->may_defer)) {
        call_on_helper(call);
    } else {
        call_handler(call);
    }
    if (notes_values) {
        value_notes_end_call(call, reads);
    }
    activity_leave(&thread->activity, outer);
}
