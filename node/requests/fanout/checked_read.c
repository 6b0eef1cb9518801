#include "node/requests/fanout/checked_read.h"

#include "node/commands/handlers.h"
#include "node/core/helpers.h"
#include "node/os/clock.h"
#include "node/requests/execute/inner_command.h"
#include "node/requests/execute/step_time.h"
#include "node/requests/fanout/reply_merge.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/join.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/order.h"
#include "node/resp/element.h"
#include "node/resp/request_text.h"
#include "ring/slot.h"

#include <assert.h>
#include <stdlib.h>

#define NO_MEMORY "ERR out of memory"

/* Limits of a repetition for several reads, whose reply is cut on the worker. */
#define SHARED_KEYS_MAX 256 /* with more, a transaction may wait for memory */
#define SMALL_REPLY_BYTES (REQUEST_LARGE / 8)

/* A client's checked reads form a list, in the order of its queue. The list outlives the
 * connection, as their requests do. */
struct checked_read {
    struct request *request;
    struct checked_read *previous, *next;
    checked_read_again *read_again;
    size_t key_count;
    size_t reply_bytes; /* of its parts; 0 = not all of them have replied */
    bool follows;
    bool may_be_torn;  /* it has failed its own check */
    bool is_unchecked; /* its repetition was refused, so its parts are read again */
};

/* One transaction, for the first reads of a list. */
struct repetition {
    struct task task; /* must be first */
    struct join join;
    struct checked_read *first, *last;
    struct buf reply;
};

/* ---- the check ---- */

void read_check_start(struct read_check *check)
{
    check->began_lease_ns = clock_lease_ns();
    check->began_ns = clock_monotonic_ns();
    check->least_age_us = UINT64_MAX;
}

bool read_check_passes(const struct read_check *check)
{
    if (check->has_new_stamp || check->least_age_us == UINT64_MAX) {
        return !check->has_new_stamp;
    }
    /* Each clock may be 1/12 fast or slow. The 2 us are for rounding. */
    const uint64_t duration_us = (clock_lease_ns() - check->began_lease_ns) / 1000 + 2;
    return check->least_age_us > duration_us + duration_us / 4;
}

/* ---- the list ---- */

struct checked_read *checked_read_create(struct request *request, const struct read_check *check,
                                         const struct split *split, checked_read_again *read_again)
{
    struct connection *connection = request->connection;
    assert(buf_size(&request->text) == 0);
    request_append(&request->text, 1 + split->key_count, split->arguments);
    struct checked_read *read = request->text.failed ? NULL : malloc(sizeof(*read));
    if (read == NULL) {
        return NULL;
    }
    *read = (struct checked_read){.request = request,
                                  .previous = connection->last_checked,
                                  .key_count = split->key_count,
                                  .follows = check->follows,
                                  .read_again = read_again};
    if (read->previous != NULL) {
        read->previous->next = read;
    }
    connection->last_checked = read;
    request->is_checked = true;
    order_note_checked(connection, request, split);
    return read;
}

/* Frees the read, and returns its request. */
static struct request *remove_read(struct checked_read *read)
{
    struct request *request = read->request;
    if (read->previous != NULL) {
        read->previous->next = read->next;
    }
    if (read->next != NULL) {
        read->next->previous = read->previous;
    } else if (request->connection != NULL) {
        request->connection->last_checked = read->previous;
        request->connection->order.repeats_reads &= read->previous != NULL;
    }
    free(read);
    return request;
}

/* For a request that has waited here: its replicas get the usual time. */
static void finish_late(struct request *request)
{
    request_renew_deadline(request);
    request_finish(request);
}

static void begin_repetition(struct checked_read *first);

/* Answers the reads at the front of a list, up to one that lacks a part or is to be repeated.
 * `first` may be NULL. */
static void go_on(struct checked_read *first)
{
    while (first != NULL && first->reply_bytes > 0) {
        assert(first->previous == NULL);
        struct checked_read *next = first->next;
        const struct connection *connection = first->request->connection;
        if (connection == NULL) { /* nobody gets the reply */
            request_fail(remove_read(first), REQUEST_DROPPED);
        } else if (first->may_be_torn || (first->follows && connection->order.repeats_reads)) {
            begin_repetition(first);
            return;
        } else {
            finish_late(remove_read(first));
        }
        first = next;
    }
}

void checked_read_destroy(struct checked_read *read)
{
    if (read != NULL) {
        struct checked_read *first = read->previous == NULL ? read->next : NULL;
        (void)remove_read(read);
        go_on(first);
    }
}

void checked_read_finish(struct checked_read *read, bool is_one_moment)
{
    struct request *request = read->request;
    struct buf *reply = &request->answer.bytes;
    const bool has_failed = reply->failed || part_is_error(reply);
    const bool may_be_passed = read->follows && request->connection != NULL &&
                               (read->previous != NULL || request->connection->order.repeats_reads);
    if (has_failed || read->is_unchecked || (is_one_moment && !may_be_passed)) {
        checked_read_destroy(read);
        request_finish(request);
        return;
    }
    read->reply_bytes = buf_size(reply);
    read->may_be_torn = !is_one_moment;
    if (read->may_be_torn) {
        buf_reset(reply, REQUEST_BUFFER_KEPT); /* a large one would wait here for nothing */
    }
    request_wake_any(request);
    request_wait(request, WAIT_CHILDREN);
    if (read->previous == NULL) {
        go_on(read);
    }
}

/* ---- the reply to a repetition ---- */

static bool is_exists(const struct request *request)
{
    return request->command->handler == exists_command;
}

/* Takes the replies for the read's keys from the front of *rest, and writes the read's reply. */
static void cut_reply(const struct checked_read *read, struct bytes *rest)
{
    struct request *request = read->request;
    struct reply_writer writer = {.out = &request->answer.bytes, .protocol = request->protocol};
    const struct bytes all = *rest;
    int64_t sum = 0;
    for (size_t i = 0; i < read->key_count; i++) {
        struct bytes element = element_take(rest);
        sum += is_exists(request) ? element_number(element, &element) : 0;
    }
    if (is_exists(request)) {
        reply_integer(&writer, sum);
    } else {
        reply_array(&writer, read->key_count);
        buf_append(writer.out, all.data, all.size - rest->size);
    }
}

static void take_reply(void *owner, struct request *child)
{
    struct repetition *self = owner;
    self->reply = child->answer.bytes;
    buf_init(&child->answer.bytes);
}

/* Gives each read its reply. Returns the next read. */
static struct checked_read *answer_reads(struct repetition *self)
{
    struct checked_read *after = self->last->next;
    const struct bytes reply = buf_bytes(&self->reply);
    const bool is_lost = self->reply.failed || reply.size == 0;
    struct bytes rest;
    (void)element_number(reply, &rest);
    struct checked_read *next;
    for (struct checked_read *read = self->first; read != after; read = next) {
        struct buf *out = &read->request->answer.bytes;
        next = read->next;
        buf_reset(out, REQUEST_BUFFER_KEPT);
        if (is_lost || read->request->connection == NULL) {
            request_fail(remove_read(read), is_lost ? NO_MEMORY : REQUEST_DROPPED);
            continue;
        }
        if (element_is_error(reply)) {
            buf_append(out, reply.data, reply.size);
        } else if (self->first == self->last && !is_exists(read->request)) {
            buf_deinit(out); /* the reply may be large, so it is not copied */
            *out = self->reply;
            buf_init(&self->reply);
        } else {
            cut_reply(read, &rest);
        }
        finish_late(remove_read(read));
    }
    return after;
}

/* True for the refusals that a plain read does not get. A transaction needs more memory for a large
 * value, and it needs clocks that agree on which keys have expired. */
static bool refuses_only_transactions(struct bytes reply)
{
    return bytes_begin_with(reply, BYTES_LITERAL("-OOM ")) ||
           bytes_begin_with(reply, BYTES_LITERAL("-" CLOCK_SKEW_ERROR));
}

/* The read stays first in its list, so the order holds. */
static void read_parts_again(struct checked_read *read)
{
    read->is_unchecked = true;
    read->reply_bytes = 0;
    read->read_again(read->request, read);
}

static void end_repetition(void *owner)
{
    struct repetition *self = owner;
    if (refuses_only_transactions(buf_bytes(&self->reply)) &&
        self->first->request->connection != NULL) {
        read_parts_again(self->first);
    } else {
        go_on(answer_reads(self));
    }
    buf_deinit(&self->reply);
    free(self);
}

/* ---- sending a repetition ---- */

/* True if one request can stand for both. */
static bool are_alike(const struct request *one, const struct request *other)
{
    return one->command == other->command && one->database == other->database &&
           one->protocol == other->protocol && one->groups == other->groups &&
           one->missed_user_changes == other->missed_user_changes;
}

/* Adds the next reads that fit. Each read that waits here follows an earlier one, or has failed its
 * own check. Returns the number of keys. */
static size_t take_reads(struct repetition *self)
{
    const struct request *first = self->first->request;
    size_t key_count = self->first->key_count;
    size_t bytes = self->first->reply_bytes + buf_size(&first->text);
    for (struct checked_read *next = self->first->next; next != NULL; next = next->next) {
        bytes += next->reply_bytes + buf_size(&next->request->text);
        if (next->reply_bytes == 0 || bytes > SMALL_REPLY_BYTES ||
            key_count + next->key_count > SHARED_KEYS_MAX || !are_alike(first, next->request)) {
            break;
        }
        key_count += next->key_count;
        self->last = next;
    }
    return key_count;
}

/* As bulk strings; borrowed from the request. */
static struct bytes keys_of(const struct checked_read *read)
{
    struct bytes words;
    (void)element_number(buf_bytes(&read->request->text), &words);
    (void)element_take(&words); /* the command's name */
    return words;
}

/* A large reply is put together at this node, as it was the first time: another node may lack the
 * memory, and a frame has a limit. `storage` may hold the result. */
static struct bytes home_key_of(const struct checked_read *read, char storage[SLOT_KEY_SIZE])
{
    struct bytes keys = keys_of(read);
    if (read->reply_bytes <= SMALL_REPLY_BYTES) {
        return element_text(element_take(&keys));
    }
    find_home_key(read->request->worker, storage);
    return (struct bytes){storage, SLOT_KEY_SIZE};
}

static void write_request(struct repetition *self, struct request *child)
{
    const struct request *parent = self->first->request;
    struct reply_writer writer = {.out = &child->text, .protocol = 2};
    char storage[SLOT_KEY_SIZE];
    const struct bytes home_key = home_key_of(self->first, storage);
    child->command = command_find(child->worker->node->commands, BYTES_LITERAL("torc.all.read"));
    child->slot = key_groups_slot(parent->groups, home_key);
    reply_array(&writer, 3 + take_reads(self));
    reply_bulk_text(&writer, child->command->name);
    reply_bulk(&writer, home_key);
    reply_bulk_text(&writer, is_exists(parent) ? "torc.exists" : "torc.mget");
    for (const struct checked_read *read = self->first; read != self->last->next;
         read = read->next) {
        const struct bytes keys = keys_of(read);
        buf_append(writer.out, keys.data, keys.size);
        stat_add(&child->worker->stats.reads_repeated, 1);
    }
}

/* The repetition is not tracked. The parts have noted all keys, so each key that has changed since
 * is invalidated after the reply. */
static void send_repetition(struct task *task)
{
    struct repetition *self = (struct repetition *)task;
    struct request *parent = self->first->request;
    struct request *child = parent->connection == NULL ? NULL : join_add(&self->join, 0);
    if (child != NULL) {
        child->parent = parent;
        child->client = parent->client;
        child->database = parent->database;
        child->protocol = parent->protocol;
        child->groups = parent->groups;
        child->missed_user_changes = parent->missed_user_changes;
        write_request(self, child);
        request_start(child);
    }
    join_wait(&self->join);
}

/* The transaction is sent at the end of this round. By then the next reads may have their parts. */
static void begin_repetition(struct checked_read *first)
{
    struct worker *worker = first->request->worker;
    struct repetition *self = malloc(sizeof(*self));
    if (self == NULL) {
        /* Fail the reads that wait, so that none of them comes here again. */
        for (struct checked_read *next; first != NULL && first->reply_bytes > 0; first = next) {
            next = first->next;
            request_fail(remove_read(first), NO_MEMORY);
        }
        return;
    }
    *self = (struct repetition){
        .task.done = send_repetition,
        .join = {.worker = worker, .owner = self, .take_reply = take_reply, .done = end_repetition},
        .first = first,
        .last = first};
    buf_reset(&first->request->answer.bytes, REQUEST_BUFFER_KEPT);
    first->request->connection->order.repeats_reads = true;
    helpers_yield(worker, &self->task);
}
