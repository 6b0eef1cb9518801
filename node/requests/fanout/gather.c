#include "node/requests/fanout/gather.h"
#include "node/requests/machine/coverage.h"

#include "base/error.h"
#include "node/bus/broadcast.h"
#include "node/core/helpers.h"
#include "node/core/peers.h"
#include "node/core/prefetch.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/execute/execute.h"
#include "node/requests/fanout/bundle.h"
#include "node/requests/fanout/large_copy.h"
#include "node/requests/fanout/reply_merge.h"
#include "node/requests/fanout/scan_merge.h"
#include "node/requests/machine/admit.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/machine/offload.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/order.h"
#include "node/resp/request_text.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define TURN_BYTES (64u * 1024)  /* of requests: about a millisecond of work */
#define REPLIES_BYTES_FIRST 1024 /* first allocation for the replies of local parts */
#define OUTBOUND_MAX 256         /* parts that are sorted by node at a time */
#define ROUNDS_MIN 3             /* a command on all keys gets so many, whatever its deadline */

struct gather {
    struct offload work; /* merges large replies, or waits for the next turn; must be first */
    struct join join;
    struct request *request; /* NULL as long as no part has had to wait */
    struct part_replies parts;
    size_t reply_bytes; /* of all parts */
    bool failed;        /* the reply of a part is an error */
    bool has_gaps;      /* parts were left out, and have no reply: see may_leave_nodes_out */
    /* For a command that is split by slot. */
    struct split split;
    struct answer here; /* replies of the parts that needed no child request */
    size_t missing;     /* parts that were not executed at once */
    /* For a command whose parts are started in turns. Until a part is started, its item holds its
     * request. */
    size_t unstarted; /* parts */
    /* For a command on all keys. The parts cover each slot exactly once only if all nodes use the
     * same view. So a newer view starts another round. */
    const struct command *command; /* of each part; NULL = there is one round */
    struct buf text;               /* of each part */
    uint64_t epoch;                /* of this round */
    uint64_t until_ms;             /* no round begins later, after the first ROUNDS_MIN */
    unsigned rounds;
    struct buf items[]; /* the replies of `parts`. An item without capacity is a range of `here` */
};

static void free_replies(struct gather *gather)
{
    for (size_t i = 0; gather->request != NULL && i < gather->parts.count; i++) {
        if (gather->items[i].capacity > 0) {
            buf_deinit(&gather->items[i]);
        }
    }
    answer_deinit(&gather->here);
}

void gather_destroy(struct gather *gather)
{
    if (gather == NULL) {
        return;
    }
    assert(gather->join.children == NULL);
    free_replies(gather);
    split_deinit(&gather->split);
    free(gather->parts.weights);
    free(gather->text.data);
    free(gather);
}

/* ---- replies ---- */

static void merge_into(struct gather *gather, struct buf *out, int protocol)
{
    struct reply_writer writer = {.out = out, .protocol = protocol};
    const struct buf *here = &gather->here.bytes;
    if (TORC_UNLIKELY(here->failed)) {
        reply_error(&writer, "ERR out of memory");
        return;
    }
    assert(here->start == 0);
    for (size_t i = 0; here->data != NULL && i < gather->parts.count; i++) {
        if (gather->items[i].capacity == 0) {
            gather->items[i].data = here->data;
        }
    }
    reply_merge(&gather->parts, &writer);
}

static void merge(struct gather *gather)
{
    struct request *request = gather->request;
    gather->parts.groups = request->groups;
    merge_into(gather, &request->answer.bytes, request->protocol);
}

static void merge_on_helper(struct offload *work, struct worker *helper, bool stopping)
{
    (void)helper;
    (void)stopping;
    struct gather *gather = (struct gather *)work;
    /* If this fails, the buffer remembers the failure. */
    (void)!buf_reserve(&gather->request->answer.bytes, gather->reply_bytes);
    merge(gather);
    free_replies(gather);
}

static void finish(struct offload *work)
{
    struct request *request = ((struct gather *)work)->request;
    gather_destroy((struct gather *)work);
    request_finish(request);
}

static void take_turn(struct task *task)
{
    gather_in_turns((struct gather *)task);
}

static void begin_next_round(struct gather *last);

/* Removes the parts that have no reply. */
static void close_gaps(struct part_replies *parts)
{
    size_t kept = 0;
    for (size_t i = 0; i < parts->count; i++) {
        parts->own = parts->own == i ? kept : parts->own;
        if (parts->items[i].capacity > 0) {
            parts->items[kept++] = parts->items[i];
        }
    }
    parts->count = kept;
}

static void all_replied(void *owner)
{
    struct gather *gather = owner;
    struct worker *worker = gather->join.worker;
    /* Comparing epochs is enough: a slot gets another primary only once this node has the view that
     * says so. A view that deposes this node changes its term first. */
    if (gather->command != NULL && !gather->failed &&
        worker_epoch_is_outdated(worker, gather->epoch)) {
        begin_next_round(gather);
        return;
    }
    if (gather->has_gaps && !gather->failed) {
        close_gaps(&gather->parts);
    }
    /* After an error the remaining parts are not started: each turn might wait for a time-out. */
    if (gather->unstarted > 0 && !gather->failed) {
        gather->work.task = (struct task){.done = take_turn};
        atomic_load(&worker->node->stopping) ? take_turn(&gather->work.task)
                                             : helpers_yield(worker, &gather->work.task);
    } else if (gather->reply_bytes >= LARGE_COPY_SIZE_MIN && gather->parts.merge->may_take_long &&
               helpers_are_free(worker->node->helpers)) {
        gather->work =
            (struct offload){.request = gather->request, .run = merge_on_helper, .done = finish};
        offload(&gather->work, WAIT_MERGE);
    } else {
        merge(gather);
        finish(&gather->work);
    }
}

/* Moves the reply of a part into its place. */
static void keep_reply(struct gather *gather, size_t index, struct buf *reply)
{
    assert(gather->parts.items[index].data == NULL);
    gather->parts.items[index] = *reply;
    gather->reply_bytes += buf_size(reply);
    gather->failed = gather->failed || part_is_error(reply);
    buf_init(reply);
}

/* True for a command such as HOTKEYS, which needs the reply of every node that is up, but does not
 * cover the slots. A node that goes down meanwhile counts as if it had been down before. */
static bool may_leave_nodes_out(const struct gather *gather)
{
    const struct command *command = gather->request->command;
    return command->route == ROUTE_ALL_SLOTS && !coverage_needs_one_view(command);
}

static void take_reply(void *owner, struct request *child)
{
    struct gather *gather = owner;
    const bool had_failed = gather->failed;
    if (child->part == BUNDLE_ITSELF) {
        return;
    }
    const bool has_lost_node = request_has_lost_node(child);
    if (has_lost_node && may_leave_nodes_out(gather)) {
        gather->has_gaps = true;
        return;
    }
    keep_reply(gather, child->part, &child->answer.bytes);
    /* An error from a node that was deposed does not fail the command: the next round asks
     * again. */
    if (gather->command != NULL && (child->uncertain || has_lost_node)) {
        gather->failed = had_failed;
    }
}

/* ---- parts ---- */

/* NULL without memory. */
static struct gather *gather_create(struct worker *worker, const struct command *command,
                                    size_t part_count)
{
    struct gather *gather = calloc(1, sizeof(*gather) + part_count * sizeof(*gather->items));
    if (gather != NULL) {
        gather->join = (struct join){
            .worker = worker, .owner = gather, .take_reply = take_reply, .done = all_replied};
        gather->parts = (struct part_replies){.route = command->route,
                                              .merge = command->merge,
                                              .items = gather->items,
                                              .count = part_count,
                                              .prng = &worker->prng};
    }
    return gather;
}

/* Creates a child request without its text. NULL: there is no memory, and the part's reply stays
 * empty. */
static struct request *add_child(void *owner, size_t index, uint16_t slot)
{
    struct gather *gather = owner;
    const struct request *request = gather->request;
    struct request *child = join_add(&gather->join, index);
    if (child == NULL) {
        gather->failed = true;
        return NULL;
    }
    child->parent = request;
    child->slot = slot;
    child->database = request->database;
    child->command = request->command;
    child->protocol = request->protocol;
    child->tracked = request->tracked && slot != FRAME_NO_SLOT;
    child->writer = request->writer;
    child->no_touch = request->no_touch;
    child->client = request->client;
    child->deadline_ms = request->deadline_ms;
    return child;
}

static void start_child(struct gather *gather, const struct execution *part, size_t index,
                        uint16_t target)
{
    struct request *child = add_child(gather, index, part->slot);
    if (child != NULL) {
        child->target = target;
        child->is_node_part = part->slot == FRAME_NO_SLOT;
        child->command = part->command;
        if (gather->command != NULL) {
            buf_append(&child->text, buf_head(&gather->text), buf_size(&gather->text));
            child->text.failed = child->text.failed || gather->text.failed;
        } else if (gather->request->connection != NULL) {
            large_copy_write(gather->request->connection, child, part->argc, part->argv);
        } else {
            request_append(&child->text, part->argc, part->argv);
        }
        request_start(child);
    }
}

/* ---- by slot ---- */

/* NULL without memory. */
static struct gather *create_by_slot(struct worker *worker, const struct key_groups *groups,
                                     const struct command *command, const struct bytes *argv,
                                     size_t argc)
{
    struct split split;
    struct gather *gather = split_init(&split, groups, command, argv, argc)
                                ? gather_create(worker, command, split.part_count)
                                : NULL;
    if (gather == NULL) {
        split_deinit(&split);
        return NULL;
    }
    gather->split = split;
    gather->parts.part_of = split.part_of;
    gather->parts.key_count = split.key_count;
    return gather;
}

/* Takes one prefetch batch of parts, from `first` on, and executes those that need not wait. Their
 * items record where their replies are. Returns the index of the next part. */
static size_t execute_batch(struct gather *gather, struct execution *part, size_t first,
                            bool is_first)
{
    struct worker *worker = gather->join.worker;
    struct split *split = &gather->split;
    struct buf *replies = &gather->here.bytes;
    size_t indexes[CONNECTION_BATCH_MAX];
    struct prefetch keys;
    keys.count = 0;
    size_t at = first;
    for (; at < split->part_count && keys.count < CONNECTION_BATCH_MAX; at++) {
        const uint16_t slot = split->parts[at].slot;
        if (!is_for_other_node(worker, part->command, slot)) {
            indexes[keys.count] = at;
            prefetch_add(&keys, worker->node, slot, key_hash(split_key(split, at)));
        }
    }
    prefetch_finish(&keys, worker->node);
    for (size_t i = 0; i < keys.count; i++) {
        const size_t start = replies->end;
        part->argv = split_arguments_of(split, indexes[i], &part->argc);
        part->slot = keys.slots[i];
        part->hash = keys.hashes[i];
        if (execute_at_once(worker, part, is_first) == EXECUTED) {
            gather->items[indexes[i]].start = start;
            gather->items[indexes[i]].end = replies->end;
            gather->missing--;
        }
    }
    return at;
}

struct gather *gather_execute(struct connection *connection, const struct execution *execution)
{
    struct worker *worker = connection->worker;
    struct gather *gather = create_by_slot(worker, worker->groups.now, execution->command,
                                           execution->argv, execution->argc);
    if (gather == NULL) {
        return NULL;
    }
    struct buf *replies = &gather->here.bytes;
    struct execution part = *execution;
    part.answer = &gather->here;
    gather->missing = gather->parts.count;
    if (buf_reserve(replies, REPLIES_BYTES_FIRST) != TORC_OK) {
        gather_destroy(gather);
        return NULL;
    }
    for (size_t next = 0; next < gather->parts.count;) {
        next = execute_batch(gather, &part, next, connection->first == NULL);
    }
    if (TORC_UNLIKELY(replies->failed)) {
        gather->missing = 0; /* it is unknown which parts were executed, so none is repeated */
    }
    gather->reply_bytes = buf_size(replies);
    return gather;
}

bool gather_reply_at_once(struct gather *gather, const struct execution *execution)
{
    if (gather->missing > 0 || gather->reply_bytes >= LARGE_COPY_SIZE_MIN) {
        return false;
    }
    struct answer *answer = execution->answer;
    merge_into(gather, &answer->bytes, execution->protocol);
    answer_join(answer, &gather->here);
    gather_destroy(gather);
    return true;
}

static void take_bundled_reply(void *owner, size_t index, struct bytes reply)
{
    struct gather *gather = owner;
    struct buf *replies = &gather->here.bytes;
    gather->items[index].start = replies->end;
    buf_append(replies, reply.data, reply.size);
    gather->items[index].end = replies->end;
    gather->reply_bytes += reply.size;
}

static const struct bundle_owner bundle_owner = {.add_child = add_child,
                                                 .take_reply = take_bundled_reply};

static void take_part(struct gather *gather, size_t index, struct execution *part)
{
    part->argv = split_arguments_of(&gather->split, index, &part->argc);
    part->slot = gather->split.parts[index].slot;
}

/* Parts that may leave in bundles. */
struct outbound {
    size_t count;
    uint32_t indexes[OUTBOUND_MAX];
    uint16_t peers[OUTBOUND_MAX];
};

static void send_outbound(struct gather *gather, struct outbound *all, struct execution *part)
{
    while (all->count > 0) {
        const uint16_t peer = all->peers[0];
        uint32_t taken[BUNDLE_PARTS_MAX];
        size_t count = 0;
        for (size_t i = 0; i < all->count; i++) {
            if (all->peers[i] == peer && count < BUNDLE_PARTS_MAX) {
                taken[count++] = all->indexes[i];
            } else {
                all->indexes[i - count] = all->indexes[i];
                all->peers[i - count] = all->peers[i];
            }
        }
        all->count -= count;
        if (count > 1 && bundle_send(gather->request, &bundle_owner, gather, &gather->split, taken,
                                     count, peer)) {
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            take_part(gather, taken[i], part);
            start_child(gather, part, taken[i], PEER_NONE);
        }
    }
}

void gather_keys(struct gather *gather, struct request *request, const struct execution *execution)
{
    struct execution part = *execution;
    struct outbound outbound;
    outbound.count = 0;
    gather->request = request;
    answer_join(&request->answer, &gather->here); /* the whole waits for what a part does */
    for (size_t i = 0; gather->missing > 0; i++) {
        if (buf_size(&gather->items[i]) > 0) {
            continue;
        }
        gather->missing--;
        take_part(gather, i, &part);
        part.hash = key_hash(part.argv[1]);
        order_note_if_read(request->connection, request, &part);
        const uint16_t peer = bundle_peer_for(request, &part);
        if (peer == PEER_NONE) {
            start_child(gather, &part, i, PEER_NONE);
        } else {
            outbound.indexes[outbound.count] = (uint32_t)i;
            outbound.peers[outbound.count++] = peer;
        }
        if (outbound.count == OUTBOUND_MAX || gather->missing == 0) {
            send_outbound(gather, &outbound, &part);
        }
    }
    join_wait(&gather->join);
}

struct gather *gather_split(struct request *request, const struct bytes *argv, size_t argc)
{
    struct gather *gather =
        create_by_slot(request->worker, request->groups, request->command, argv, argc);
    if (gather == NULL) {
        return NULL;
    }
    gather->request = request;
    gather->unstarted = gather->parts.count;
    for (size_t i = 0; i < gather->parts.count; i++) {
        size_t count = 0;
        const struct bytes *arguments = split_arguments_of(&gather->split, i, &count);
        request_append(&gather->items[i], count, arguments);
        if (gather->items[i].failed) {
            gather_destroy(gather);
            return NULL;
        }
    }
    return gather;
}

void gather_in_turns(struct gather *gather)
{
    struct request *request = gather->request;
    if (atomic_load(&request->worker->node->stopping)) {
        gather_destroy(gather);
        request_fail(request, REQUEST_STOPPING);
        return;
    }
    request_wake_any(request);
    request_wait(request, WAIT_CHILDREN);
    request_renew_deadline(request);
    for (size_t bytes = 0; bytes < TURN_BYTES && gather->unstarted > 0;) {
        const size_t index = gather->parts.count - gather->unstarted--;
        struct buf *text = &gather->parts.items[index];
        struct request *child = add_child(gather, index, gather->split.parts[index].slot);
        bytes += buf_size(text);
        if (child == NULL) {
            buf_deinit(text);
            break;
        }
        buf_deinit(&child->text);
        child->text = *text;
        buf_init(text);
        request_start(child);
    }
    join_wait(&gather->join);
}

/* ---- by node ---- */

/* NULL without memory. */
static struct gather *create_by_node(struct request *request, const struct view *view)
{
    struct gather *gather = gather_create(request->worker, request->command, view->node_count);
    if (gather != NULL) {
        gather->request = request;
    }
    return gather;
}

/* Executes this node's part, or starts a child for it. */
static void begin_own_part(struct gather *gather, struct execution part, size_t index)
{
    struct answer answer = {0};
    part.answer = &answer;
    struct connection *client = gather->request->connection;
    const bool is_first = client != NULL && client->first == gather->request;
    if (execute_at_once(gather->join.worker, &part, is_first) == EXECUTED) {
        answer_join(&gather->request->answer, &answer); /* the whole waits for what a part does */
        keep_reply(gather, index, &answer.bytes);
    } else {
        answer_deinit(&answer); /* a handler that defers may have begun its reply */
        order_note_if_read(client, gather->request, &part);
        start_child(gather, &part, index, PEER_NONE);
    }
}

/* The number of keys that a node has reported by gossip. */
static uint64_t key_count_of(struct node *node, const struct node_id *id)
{
    pthread_mutex_lock(&node->gossip_lock);
    const struct gossip_member *member =
        node->gossip == NULL ? NULL : gossip_find(node->gossip, id);
    const uint64_t count = member == NULL ? 0 : member->load.key_count;
    pthread_mutex_unlock(&node->gossip_lock);
    return count;
}

static void begin_parts_by_node(struct gather *gather, const struct execution *part,
                                const struct view *view)
{
    struct node *node = gather->join.worker->node;
    struct part_replies *parts = &gather->parts;
    if (coverage_is_lacking(gather->request->command, view)) {
        parts->count = 1;
        if (gather->command != NULL) {
            start_child(gather, part, 0, PEER_NONE); /* the child waits for the next round's view */
        } else {
            buf_append_text(&parts->items[0], "-CLUSTERDOWN a node cannot be reached\r\n");
        }
        return;
    }
    if (parts->merge->needs_weights) {
        parts->weights = calloc(view->node_count, sizeof(*parts->weights));
    }
    struct recipients all = {.node = node, .view = view, .scope = TO_ALL_UP};
    for (parts->count = 0; recipients_next(&all); parts->count++) {
        const size_t index = parts->count;
        if (parts->weights != NULL) {
            parts->weights[index] = key_count_of(node, all.id);
        }
        if (all.peer != NULL) {
            start_child(gather, part, index, all.peer->index);
        } else if (node_id_equal(all.id, &node->id)) {
            parts->own = index;
            /* With rounds, the local part is a child request too. So it has waited for this node's
             * lease by the time all_replied checks the epoch. */
            gather->command != NULL ? start_child(gather, part, index, PEER_NONE)
                                    : begin_own_part(gather, *part, index);
        } else {
            buf_append_text(&parts->items[index], "-CLUSTERDOWN a node cannot be reached\r\n");
        }
    }
}

/* Keeps the request's text for further rounds. A request with a huge pattern gets only one round,
 * because copying it would stall the worker. */
static void allow_rounds(struct gather *gather, const struct execution *part,
                         const struct view *view)
{
    if (!request_is_large(arguments_size(part->argv, part->argc))) {
        request_append(&gather->text, part->argc, part->argv);
        gather->command = part->command;
        gather->epoch = view->epoch;
        gather->until_ms = gather->request->deadline_ms;
        gather->rounds = 1;
    }
}

/* The last round may have seen a slot twice, or not at all. */
static void begin_next_round(struct gather *last)
{
    struct request *request = last->request;
    struct worker *worker = request->worker;
    if (atomic_load(&worker->node->stopping) ||
        (last->rounds >= ROUNDS_MIN && clock_monotonic_ms() >= last->until_ms)) {
        gather_destroy(last);
        request_fail(
            request,
            "TRYAGAIN slots keep changing their primary; the command may have missed some");
        return;
    }
    const struct view *view = view_retain(worker_view(worker));
    struct gather *gather = create_by_node(request, view);
    if (gather != NULL) {
        gather->command = last->command;
        gather->text = last->text;
        buf_init(&last->text);
        gather->epoch = view->epoch;
        gather->until_ms = last->until_ms;
        gather->rounds = last->rounds + 1;
        request_renew_deadline(request);
        const struct execution part = {.command = gather->command, .slot = FRAME_NO_SLOT};
        begin_parts_by_node(gather, &part, view);
    }
    view_release(view);
    gather_destroy(last);
    gather == NULL ? request_fail(request, "ERR out of memory") : join_wait(&gather->join);
}

/* Returns the new arguments, which the caller frees. NULL without memory. */
static struct bytes *wrap(struct execution *part, const struct gather_wrapper *wrapper)
{
    struct bytes *argv = malloc((part->argc + 2) * sizeof(*argv));
    if (argv != NULL) {
        argv[0] = bytes_of(wrapper->command->name);
        argv[1] = wrapper->argument;
        memcpy(argv + 2, part->argv, part->argc * sizeof(*argv));
        part->command = wrapper->command;
        part->argv = argv;
        part->argc += 2;
    }
    return argv;
}

void gather_nodes(struct request *request, const struct execution *execution,
                  const struct gather_wrapper *wrapper)
{
    struct worker *worker = request->worker;
    struct execution part = *execution;
    struct scan_request scan;
    struct reply_writer writer = {.out = &request->answer.bytes, .protocol = request->protocol};
    /* Nodes are asked with torc.scan, whose reply says how far they got. */
    if (execution->command->merge == &merge_scan &&
        !scan_request_build(&scan, worker->node->commands, request->groups, execution, &part,
                            &writer)) {
        request_finish(request);
        return;
    }
    part.slot = FRAME_NO_SLOT;
    /* Starting a part may switch to a newer view, so keep this one for the whole loop. */
    const struct view *view = view_retain(worker_view(worker));
    struct bytes *wrapped = wrapper != NULL ? wrap(&part, wrapper) : NULL;
    struct gather *gather =
        wrapper != NULL && wrapped == NULL ? NULL : create_by_node(request, view);
    if (gather != NULL && wrapper != NULL) {
        gather->parts.merge = wrapper->merge;
    }
    if (gather != NULL && wrapper != NULL && wrapper->only_here) {
        gather->parts.count = 1;
        begin_own_part(gather, part, 0);
    } else if (gather != NULL) {
        if (wrapper == NULL && coverage_needs_one_view(execution->command)) {
            allow_rounds(gather, &part, view);
        }
        begin_parts_by_node(gather, &part, view);
    }
    free(wrapped);
    view_release(view);
    gather == NULL ? request_fail(request, "ERR out of memory") : join_wait(&gather->join);
}

void notify_other_nodes(struct worker *worker, const struct bytes *argv, size_t argc)
{
    if (worker_view(worker) == NULL) {
        return;
    }
    struct join join = {.worker = worker};
    struct recipients others = {
        .node = worker->node, .view = view_retain(worker->view), .scope = TO_OTHERS_UP};
    struct request *child;
    while (recipients_next(&others) && (child = join_add(&join, 0)) != NULL) {
        child->command = command_find(worker->node->commands, argv[0]);
        child->target = others.peer->index;
        child->protocol = 2;
        request_append(&child->text, argc, argv);
        request_start(child);
    }
    view_release(others.view);
    join_cancel(&join); /* the children go on without a parent */
}
