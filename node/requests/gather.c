#include "node/requests/gather.h"

#include "base/error.h"
#include "node/commands/command_errors.h"
#include "node/core/helpers.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/connection.h"
#include "node/requests/dispatch.h"
#include "node/requests/keys_by_slot.h"
#include "node/requests/late_copy.h"
#include "node/requests/name_merge.h"
#include "node/requests/operation.h"
#include "node/requests/operation_finish.h"
#include "node/requests/pause.h"
#include "node/requests/replies.h"
#include "node/requests/scan_cursor.h"
#include "node/requests/scan_merge.h"
#include "node/resp/request_text.h"
#include "ring/slot.h"

#include <stdlib.h>
#include <string.h>

#define TURN_BYTES (64u * 1024) /* of requests: about a millisecond of work */

struct gather {
    struct task task;        /* joins large replies, or waits for the next turn */
    size_t size;             /* of all parts */
    struct operation *place; /* its place in the client's queue; owns this struct */
    enum command_route route;
    size_t part_count;
    size_t missing;    /* parts without a reply, and one more while parts are being started */
    struct buf *parts; /* replies, by part */
    uint32_t *part_of; /* ROUTE_SPLIT_ARRAY: by key, the part that has its reply */
    size_t key_count;
    uint16_t *slots; /* in turns: by part, its slot. Until it is started, `parts` has its request */
    bool failed;     /* the reply of a part is an error */
    size_t started;  /* in turns: parts */
    uint64_t *weights; /* RANDOMKEY: number of keys of each part's node, from gossip */
};

void gather_destroy(struct gather *gather)
{
    if (gather == NULL) {
        return;
    }
    for (size_t i = 0; i < gather->part_count; i++) {
        buf_deinit(&gather->parts[i]);
    }
    free(gather->parts);
    free(gather->part_of);
    free(gather->slots);
    free(gather->weights);
    free(gather);
}

const struct operation *gather_place(const struct gather *gather)
{
    return gather->place;
}

/* ---- combining replies ---- */

static struct bytes part_bytes(const struct gather *gather, size_t part)
{
    const struct buf *reply = &gather->parts[part];
    return reply->data == NULL ? bytes_of("") : buf_bytes(reply);
}

/* The first part that is an error; part_count if there is none. */
static size_t find_error(const struct gather *gather)
{
    size_t part = 0;
    while (part < gather->part_count && gather->parts[part].data != NULL &&
           buf_size(&gather->parts[part]) > 0 && *buf_head(&gather->parts[part]) != '-') {
        part++;
    }
    return part;
}

/* Reads the number in the first line of a reply, ":12\r\n" or "*3\r\n". *body is what follows. */
static int64_t first_line_number(struct bytes reply, struct bytes *body)
{
    int64_t value = 0;
    size_t at = 1;
    while (at < reply.size && reply.data[at] >= '0' && reply.data[at] <= '9') {
        value = value * 10 + (reply.data[at] - '0');
        at++;
    }
    at = at + 2 <= reply.size ? at + 2 : reply.size;
    *body = (struct bytes){reply.data + at, reply.size - at};
    return value;
}

static void join_sum(const struct gather *gather, struct reply_writer *writer)
{
    int64_t sum = 0;
    for (size_t i = 0; i < gather->part_count; i++) {
        struct bytes body;
        sum += first_line_number(part_bytes(gather, i), &body);
    }
    reply_integer(writer, sum);
}

static void join_arrays(const struct gather *gather, struct reply_writer *writer)
{
    int64_t count = 0;
    struct bytes body;
    for (size_t i = 0; i < gather->part_count; i++) {
        count += first_line_number(part_bytes(gather, i), &body);
    }
    reply_array(writer, (size_t)count);
    for (size_t i = 0; i < gather->part_count; i++) {
        first_line_number(part_bytes(gather, i), &body);
        buf_append(writer->out, body.data, body.size);
    }
}

/* The size of a bulk string or null at the front of a reply. */
static size_t string_size(struct bytes reply)
{
    struct bytes body;
    bool is_null = reply.size < 2 || reply.data[0] != '$' || reply.data[1] == '-';
    int64_t size = first_line_number(reply, &body);
    const char *line_end = memchr(reply.data, '\n', reply.size);
    size_t whole = is_null ? 0 : (size_t)size + 2;
    whole += line_end == NULL ? reply.size : (size_t)(line_end - reply.data) + 1;
    return whole < reply.size ? whole : reply.size;
}

/* Each part has the strings of its keys, in their order. */
static void join_strings(struct gather *gather, struct reply_writer *writer)
{
    for (size_t i = 0; i < gather->part_count; i++) {
        struct bytes body;
        first_line_number(part_bytes(gather, i), &body);
        buf_consume(&gather->parts[i], buf_size(&gather->parts[i]) - body.size);
    }
    reply_array(writer, gather->key_count);
    for (size_t i = 0; i < gather->key_count; i++) {
        struct buf *part = &gather->parts[gather->part_of[i]];
        size_t size = string_size(buf_bytes(part));
        buf_append_spent(writer->out, buf_head(part), size);
        buf_consume(part, size);
    }
}

static bool is_error(struct bytes part)
{
    return part.size == 0 || part.data[0] == '-';
}

/* The text of a bulk or verbatim string, without the latter's format. */
static struct bytes text_of(struct bytes part)
{
    const size_t format_size = 4; /* "txt:" */
    struct bytes body;
    int64_t size = first_line_number(part, &body);
    size_t skipped = part.size > 0 && part.data[0] == '=' ? format_size : 0;
    if (size < (int64_t)skipped || (uint64_t)size > body.size) {
        return (struct bytes){NULL, 0};
    }
    return (struct bytes){body.data + skipped, (size_t)size - skipped};
}

static void join_texts(const struct gather *gather, struct reply_writer *writer)
{
    struct buf text = {0};
    for (size_t i = 0; i < gather->part_count; i++) {
        struct bytes part = part_bytes(gather, i);
        if (!is_error(part)) {
            buf_append(&text, text_of(part).data, text_of(part).size);
        }
    }
    if (text.failed) {
        reply_error(writer, "ERR out of memory");
    } else {
        reply_verbatim(writer, "txt", buf_bytes(&text));
    }
    buf_deinit(&text);
}

static void join_any(const struct gather *gather, struct reply_writer *writer)
{
    bool ok = false;
    int64_t sum = 0;
    for (size_t i = 0; i < gather->part_count; i++) {
        struct bytes part = part_bytes(gather, i);
        struct bytes body;
        ok = ok || (part.size > 0 && part.data[0] == '+');
        sum += is_error(part) ? 0 : first_line_number(part, &body);
    }
    if (ok) {
        reply_ok(writer);
    } else {
        reply_integer(writer, sum);
    }
}

/* Arrays of integers: the largest at each place. */
static void join_largest(struct gather *gather, struct reply_writer *writer)
{
    size_t count = 0;
    for (size_t i = 0; i < gather->part_count; i++) {
        struct bytes body = {NULL, 0};
        if (!is_error(part_bytes(gather, i))) {
            count = (size_t)first_line_number(part_bytes(gather, i), &body);
        }
        buf_consume(&gather->parts[i], buf_size(&gather->parts[i]) - body.size);
    }
    reply_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        int64_t largest = 0;
        for (size_t part = 0; part < gather->part_count; part++) {
            struct bytes body;
            const int64_t number = first_line_number(part_bytes(gather, part), &body);
            buf_consume(&gather->parts[part], buf_size(&gather->parts[part]) - body.size);
            largest = number > largest ? number : largest;
        }
        reply_integer(writer, largest);
    }
}

static void join_first(const struct gather *gather, struct reply_writer *writer)
{
    for (size_t i = 0; i < gather->part_count; i++) {
        const struct bytes part = part_bytes(gather, i);
        if (part.size >= 2 && part.data[0] == '$' && part.data[1] != '-') {
            buf_append(writer->out, part.data, part.size);
            return;
        }
    }
    reply_null(writer);
}

/* Of errors only: one that says more than that nothing runs at a node. */
static size_t find_telling_error(const struct gather *gather, size_t error)
{
    static const char idle[] = "-NOTBUSY";
    for (size_t i = 0; gather->route == ROUTE_ALL_ANY && i < gather->part_count; i++) {
        const struct bytes part = part_bytes(gather, i);
        if (part.size < sizeof(idle) || memcmp(part.data, idle, sizeof(idle) - 1) != 0) {
            return i;
        }
    }
    return error;
}

/* True if an error of one part is the answer of the whole command. */
static bool fails(const struct gather *gather, size_t error)
{
    bool tolerant = gather->route == ROUTE_ALL_TEXT || gather->route == ROUTE_ALL_ANY ||
                    gather->route == ROUTE_ALL_MAX || gather->route == ROUTE_ALL_FIRST ||
                    gather->route == ROUTE_ALL_UNION || gather->route == ROUTE_ALL_COUNTS;
    size_t good = 0;
    for (size_t i = 0; tolerant && i < gather->part_count; i++) {
        good += !is_error(part_bytes(gather, i));
    }
    return error < gather->part_count && good == 0;
}

/* Picks one of the parts that have a key. Nodes with more keys are picked more often. */
static void join_pick(const struct gather *gather, struct reply_writer *writer)
{
    uint64_t sum = 0;
    size_t picked = gather->part_count;
    for (size_t i = 0; i < gather->part_count; i++) {
        struct bytes part = part_bytes(gather, i);
        if (part.size >= 2 && part.data[0] == '$' && part.data[1] != '-') {
            uint64_t weight = gather->weights == NULL ? 1 : gather->weights[i] + 1;
            sum += weight;
            if (prng_below(&gather->place->worker->prng, sum) < weight) {
                picked = i;
            }
        }
    }
    if (picked == gather->part_count) {
        reply_null(writer);
    } else {
        buf_append(writer->out, part_bytes(gather, picked).data, part_bytes(gather, picked).size);
    }
}

static void join(struct gather *gather)
{
    struct operation *place = gather->place;
    struct reply_writer writer = {.out = &place->answer.bytes, .protocol = place->protocol};
    size_t error = find_error(gather);
    if (fails(gather, error)) {
        error = find_telling_error(gather, error);
        if (buf_size(&gather->parts[error]) == 0) {
            reply_error(&writer, "ERR out of memory");
        } else {
            buf_append(writer.out, part_bytes(gather, error).data, part_bytes(gather, error).size);
        }
        return;
    }
    switch (gather->route) {
    case ROUTE_SPLIT_SUM:
    case ROUTE_ALL_SUM: join_sum(gather, &writer); return;
    case ROUTE_SPLIT_ARRAY: join_strings(gather, &writer); return;
    case ROUTE_ALL_CONCAT: join_arrays(gather, &writer); return;
    case ROUTE_ALL_PICK: join_pick(gather, &writer); return;
    case ROUTE_ALL_TEXT: join_texts(gather, &writer); return;
    case ROUTE_ALL_ANY: join_any(gather, &writer); return;
    case ROUTE_ALL_MAX: join_largest(gather, &writer); return;
    case ROUTE_ALL_FIRST: join_first(gather, &writer); return;
    case ROUTE_ALL_UNION: name_merge_union(gather->parts, gather->part_count, &writer); return;
    case ROUTE_ALL_COUNTS: name_merge_counts(gather->parts, gather->part_count, &writer); return;
    case ROUTE_ALL_SCAN: scan_merge(gather->parts, gather->part_count, &writer); return;
    case ROUTE_SPLIT_OK:
    case ROUTE_ALL_OK:
    case ROUTE_LOCAL:
    case ROUTE_SLOT: reply_ok(&writer); return;
    }
}

static void join_on_helper(struct task *task, struct worker *helper, bool stopping)
{
    (void)helper;
    (void)stopping;
    struct gather *gather = (struct gather *)task;
    (void)!buf_reserve(&gather->place->answer.bytes, gather->size); /* a failure stays noted */
    join(gather);
    for (size_t i = 0; i < gather->part_count; i++) {
        buf_deinit(&gather->parts[i]);
    }
}

static void joined(struct task *task)
{
    operation_finish(((struct gather *)task)->place);
}

static void take_turn(struct task *task)
{
    gather_in_turns((struct gather *)task);
}

static void part_arrived(struct gather *gather)
{
    struct worker *worker = gather->place->worker;
    if (--gather->missing > 0) {
        return;
    }
    /* After an error the rest is left out: each turn might wait for a time-out. */
    if (gather->slots != NULL && gather->started < gather->part_count && !gather->failed) {
        if (atomic_load(&worker->node->stopping)) {
            operation_fail(gather->place, OPERATION_STOPPING);
            return;
        }
        gather->task = (struct task){.done = take_turn};
        helpers_yield(worker, &gather->task);
        return;
    }
    if (gather->size >= LATE_COPY_SIZE_MIN &&
        (gather->route == ROUTE_SPLIT_ARRAY || gather->route == ROUTE_ALL_CONCAT) &&
        helpers_are_free(worker->node->helpers)) {
        gather->task = (struct task){.slot = SLOT_COUNT, .run = join_on_helper, .done = joined};
        helpers_post(worker, &gather->task);
    } else {
        join(gather);
        operation_finish(gather->place);
    }
}

/* One part has its reply. */
static void deliver_part(struct operation *part)
{
    struct gather *gather = part->parent;
    gather->parts[part->part] = part->answer.bytes;
    gather->size += buf_size(&part->answer.bytes);
    gather->failed = gather->failed || is_error(buf_bytes(&part->answer.bytes));
    buf_init(&part->answer.bytes);
    operation_destroy(part);
    part_arrived(gather);
}

/* The client that gets the combined reply; NULL once it is gone. */
static struct session *session_of(const struct operation *part)
{
    struct connection *connection = part->parent->place->connection;
    return part->tracked && connection != NULL ? &connection->session : NULL;
}

const struct asker gather_asker = {.deliver = deliver_part, .session = session_of};

/* ---- splitting ---- */

/* NULL if there is no memory. */
static struct gather *gather_create(struct operation *place, size_t part_count)
{
    struct gather *gather = calloc(1, sizeof(*gather));
    struct buf *parts = calloc(part_count, sizeof(*parts));
    if (gather == NULL || parts == NULL) {
        free(gather);
        free(parts);
        return NULL;
    }
    gather->place = place;
    gather->route = place->command->route;
    gather->part_count = part_count;
    gather->missing = part_count + 1;
    gather->parts = parts;
    place->gather = gather;
    return gather;
}

static struct gather *gather_begin(struct connection *connection, const struct execution *execution,
                                   size_t part_count)
{
    struct operation *place = operation_create(
        connection->worker, execution->asker != NULL ? execution->asker : &client_asker);
    if (place == NULL) {
        return NULL;
    }
    place->command = execution->command;
    if (gather_create(place, part_count) == NULL) {
        operation_destroy(place);
        return NULL;
    }
    place->database = execution->database;
    place->protocol = execution->protocol;
    place->silent = connection->session.reply_mode != REPLY_ON;
    place->tracked = execution->tracked;
    place->writer = session_writer(execution->session);
    if (execution->asker != NULL) { /* it needs the reply, and may want to know what was asked */
        request_append(&place->request, execution->argc, execution->argv);
    }
    replies_push(connection, place);
    return place->gather;
}

static void gather_no_memory(struct connection *connection)
{
    buf_append_text(&connection->worker->chunk.bytes, "-ERR out of memory\r\n");
    dispatch_refused(connection, NULL, BYTES_LITERAL("ERR out of memory"));
}

/* An operation without its request. NULL: there is no memory, and the part has that reply. */
static struct operation *create_part(struct gather *gather, size_t index, uint16_t slot)
{
    const struct operation *place = gather->place;
    struct operation *part = operation_create(place->worker, &gather_asker);
    if (part == NULL) {
        buf_reset(&gather->parts[index], 0);
        buf_append_text(&gather->parts[index], "-ERR out of memory\r\n");
        part_arrived(gather);
        return NULL;
    }
    part->parent = gather;
    part->part = index;
    part->slot = slot;
    part->database = place->database;
    part->command = place->command;
    part->protocol = place->protocol;
    part->tracked = place->tracked && slot != FRAME_NO_SLOT;
    part->writer = place->writer;
    part->deadline_ms = place->deadline_ms;
    return part;
}

static void start_part(struct gather *gather, const struct execution *execution, size_t index,
                       uint16_t slot, uint16_t target)
{
    struct operation *part = create_part(gather, index, slot);
    if (part != NULL) {
        part->target = target;
        part->command = execution->command;
        late_copy_write(part, execution->argc, execution->argv);
        operation_start(part);
    }
}

/* A part was executed at once. The whole reply must wait for what this part waits for. */
static void take_part(struct gather *gather, size_t index, struct answer *answer)
{
    answer_join(&gather->place->answer, answer);
    gather->parts[index] = answer->bytes;
    gather->size += buf_size(&answer->bytes);
    part_arrived(gather);
}

/* True if the part need not wait behind writes that CLIENT PAUSE holds. */
static bool is_spared(const struct operation *place, const struct command *command)
{
    return place->connection->first == place && pause_spares(place->worker->node, command);
}

/* Executes the part here, or starts an operation for it. */
static void begin_part(struct gather *gather, const struct execution *execution, size_t index)
{
    struct worker *worker = gather->place->worker;
    struct answer answer = {0};
    struct execution part = *execution;
    part.answer = &answer;
    part.hash = key_hash(part.argv[part.command->first_key]);
    if ((!operations_must_hold(worker, part.command, part.slot) ||
         is_spared(gather->place, part.command)) &&
        !worker_is_behind(worker, part.slot) && execute_in_slot(worker, &part) == EXECUTED) {
        take_part(gather, index, &answer);
    } else {
        answer_deinit(&answer); /* a handler that defers may have begun its reply */
        start_part(gather, &part, index, part.slot, PEER_NONE);
    }
}

/* Takes what joining the replies needs, after the last part. */
static void end_split(struct gather *gather, struct split *split)
{
    gather->part_of = split->part_of;
    gather->key_count = split->key_count;
    split->part_of = NULL;
}

void gather_keys(struct connection *connection, const struct execution *execution)
{
    struct split split;
    struct gather *gather = split_init(&split, execution->command, execution->argv, execution->argc)
                                ? gather_begin(connection, execution, split.part_count)
                                : NULL;
    for (size_t i = 0; gather != NULL && i < split.part_count; i++) {
        split_next(&split);
        struct execution one = *execution;
        one.argv = split.argv;
        one.argc = split.argc;
        one.slot = split.slot;
        begin_part(gather, &one, i);
    }
    if (gather == NULL) {
        gather_no_memory(connection);
    } else {
        end_split(gather, &split);
        part_arrived(gather);
    }
    split_deinit(&split);
}

bool gather_split(struct operation *place, const struct bytes *argv, size_t argc)
{
    struct split split;
    struct gather *gather = split_init(&split, place->command, argv, argc)
                                ? gather_create(place, split.part_count)
                                : NULL;
    bool made = gather != NULL &&
                (gather->slots = calloc(split.part_count, sizeof(*gather->slots))) != NULL;
    for (size_t i = 0; made && i < split.part_count; i++) {
        split_next(&split);
        gather->slots[i] = split.slot;
        request_append(&gather->parts[i], split.argc, split.argv);
        made = !gather->parts[i].failed;
    }
    if (made) {
        end_split(gather, &split);
    }
    split_deinit(&split);
    return made;
}

void gather_in_turns(struct gather *gather)
{
    struct operation *place = gather->place;
    if (atomic_load(&place->worker->node->stopping)) {
        operation_fail(place, OPERATION_STOPPING);
        return;
    }
    place->deadline_ms = clock_monotonic_ms() + operation_timeout_ms(place->worker);
    gather->missing = 1;
    for (size_t bytes = 0; bytes < TURN_BYTES && gather->started < gather->part_count;) {
        const size_t index = gather->started++;
        gather->missing++;
        struct operation *part = create_part(gather, index, gather->slots[index]);
        if (part != NULL) {
            bytes += buf_size(&gather->parts[index]);
            buf_deinit(&part->request);
            part->request = gather->parts[index];
            buf_init(&gather->parts[index]);
            operation_start(part);
        }
    }
    part_arrived(gather);
}

/* The number of keys that each node reports, one for each part. NULL if there is no memory. */
static uint64_t *node_weights(struct node *node, const struct view *view)
{
    uint64_t *weights = calloc(view->node_count, sizeof(*weights));
    pthread_mutex_lock(&node->gossip_lock);
    for (size_t i = 0, part = 0; weights != NULL && i < view->node_count; i++) {
        if (view->nodes[i].status == NODE_UP) {
            const struct gossip_member *member =
                node->gossip == NULL ? NULL : gossip_find(node->gossip, &view->nodes[i].id);
            weights[part++] = member == NULL ? 0 : member->load.key_count;
        }
    }
    pthread_mutex_unlock(&node->gossip_lock);
    return weights;
}

static void start_own_part(struct worker *worker, struct gather *gather,
                           const struct execution *execution, size_t index)
{
    const bool lacks_slots =
        command_is_node_wide(execution->command) && atomic_load(&worker->node->unserved_slots) > 0;
    struct answer answer = {0};
    struct execution own = *execution;
    own.answer = &answer;
    if (!lacks_slots && execute_local(worker, &own) == EXECUTED) {
        take_part(gather, index, &answer);
    } else {
        answer_deinit(&answer);
        start_part(gather, execution, index, FRAME_NO_SLOT, PEER_NONE);
    }
}

void gather_nodes(struct connection *connection, const struct execution *execution)
{
    struct worker *worker = connection->worker;
    struct node *node = worker->node;
    struct execution one = *execution;
    struct scan_request scan;
    if (execution->command->route == ROUTE_ALL_SCAN) {
        /* Nodes are asked with torc.scan, whose reply says how far they got. */
        struct reply_writer writer = {.out = &worker->chunk.bytes, .protocol = execution->protocol};
        if (!scan_request_build(&scan, node->commands, execution, &one, &writer)) {
            return;
        }
    }
    /* Starting a part may switch to a newer view, so keep this one for the whole loop. */
    const struct view *view = view_retain(worker_view(worker));
    struct gather *gather = gather_begin(connection, execution, view->node_count);
    if (gather == NULL) {
        view_release(view);
        gather_no_memory(connection);
        return;
    }
    if (gather->route == ROUTE_ALL_PICK) {
        gather->weights = node_weights(node, view);
    }
    gather->part_count = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        if (view->nodes[i].status != NODE_UP) {
            gather->missing--;
            continue;
        }
        size_t index = gather->part_count++;
        struct peer *peer = NULL;
        bool self = node_id_equal(&view->nodes[i].id, &node->id);
        if (self) {
            start_own_part(worker, gather, &one, index);
        } else if ((peer = peers_get(node->peers, &view->nodes[i].id)) != NULL) {
            start_part(gather, &one, index, FRAME_NO_SLOT, peer->index);
        } else {
            buf_append_text(&gather->parts[index], "-CLUSTERDOWN a node cannot be reached\r\n");
            part_arrived(gather);
        }
    }
    view_release(view);
    part_arrived(gather);
}
