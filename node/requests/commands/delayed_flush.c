#include "node/requests/commands/delayed_flush.h"

#include "node/commands/handlers.h"
#include "node/core/filter.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/commands/shared_change.h"
#include "node/requests/execute/rewrite.h"
#include "node/requests/fanout/gather.h"
#include "node/requests/machine/asker.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/async_reply.h"
#include "node/resp/number.h"

#include <stdio.h>
#include <stdlib.h>

#define RELATIVE_S_MAX (30 * 24 * 3600) /* for memcached, a larger number is a Unix time */
#define AGAIN_MS 1000
#define NAME_SIZE 16

/* ---- the setting ---- */

static struct bytes name_of(char out[NAME_SIZE], unsigned database)
{
    return (struct bytes){out, (size_t)snprintf(out, NAME_SIZE, SETTING_FLUSH "%u", database)};
}

static uint64_t due_in(const struct settings *settings, unsigned database)
{
    char name[NAME_SIZE];
    struct bytes value;
    uint64_t due_ms = 0;
    return settings != NULL && settings_find(settings, name_of(name, database), &value) &&
                   parse_uint64(value, &due_ms)
               ? due_ms
               : 0;
}

uint64_t delayed_flush_due_ms(struct node *node, unsigned database)
{
    const struct settings *settings = node_settings(node);
    const uint64_t due_ms = due_in(settings, database);
    settings_release(settings);
    return due_ms;
}

/* A `due_ms` of 0 removes the setting. NULL without memory. */
static struct shared_change *make_change(struct pending_flush flush)
{
    char name[NAME_SIZE];
    char digits[NUMBER_INT64_SIZE];
    const struct setting_edit edit = {
        .name = name_of(name, flush.database),
        .value = {digits, flush.due_ms == 0 ? 0 : format_uint64(digits, flush.due_ms)},
        .remove = flush.due_ms == 0};
    struct shared_change *change = calloc(1, sizeof(*change));
    if (change == NULL) {
        return NULL;
    }
    setting_edits_encode(&edit, 1, &change->edits);
    if (change->edits.failed) {
        shared_change_destroy(change);
        return NULL;
    }
    return change;
}

static void remove_flush(struct node *node, struct pending_flush flush);

static void remove_again(struct node *node, struct shared_change *change)
{
    struct pending_flush flush;
    memcpy(&flush, buf_head(&change->context), sizeof(flush));
    shared_change_destroy(change);
    remove_flush(node, flush);
}

/* Removes the setting, unless a later flush_all has replaced it. Any thread. */
static void remove_flush(struct node *node, struct pending_flush flush)
{
    const struct settings *settings = node_settings(node);
    struct shared_change *change =
        flush.due_ms != 0 && due_in(settings, flush.database) == flush.due_ms
            ? make_change((struct pending_flush){.database = flush.database})
            : NULL;
    if (change != NULL) {
        change->after = settings->number;
        change->outdated = remove_again;
        buf_append(&change->context, &flush, sizeof(flush));
        change->context.failed ? shared_change_destroy(change) : shared_change_post(node, change);
    }
    settings_release(settings);
}

/* ---- the command ---- */

static void schedule(struct call *call, struct pending_flush flush)
{
    struct shared_change *change = make_change(flush);
    struct async_reply *reply = change == NULL ? NULL : async_reply_begin(call);
    if (reply == NULL) {
        if (change != NULL) {
            shared_change_destroy(change);
        }
        call_reply_no_memory(call);
        return;
    }
    reply_ok(&(struct reply_writer){.out = &reply->bytes, .protocol = call->reply->protocol});
    change->reply = reply;
    shared_change_post(call->worker->node, change);
}

/* The error; NULL if the client may flush. */
static const char *find_fault(const struct call *call)
{
    const struct node *node = call->worker->node;
    if (call->session == NULL || !call->session->is_memcached) {
        return "ERR only the memcached port sends ITEM.FLUSH: use FLUSHDB";
    }
    if (filters_forbid(node, call->session,
                       command_find(node->commands, BYTES_LITERAL("flushdb")))) {
        return "NOPERM this user has no permissions to run the 'flushdb' command";
    }
    return node_feature_error(node, FEATURE_DELAYED_FLUSH,
                              "ERR flush_all can be used once all nodes of the cluster run this "
                              "release");
}

/* As in memcached, each flush_all replaces a pending one. */
void item_flush_command(struct call *call)
{
    struct node *node = call->worker->node;
    const char *fault = find_fault(call);
    int64_t time_s;
    if (fault != NULL) {
        reply_error(call->reply, "%s", fault);
        return;
    }
    if (!call_argument_int64(call, 1, &time_s)) {
        return;
    }
    const uint64_t ms =
        time_s <= 0 ? 0 : (uint64_t)(time_s < UINT32_MAX ? time_s : UINT32_MAX) * 1000;
    struct pending_flush flush = {.due_ms = time_s > RELATIVE_S_MAX ? ms : call->now_ms + ms,
                                  .database = atomic_load(&call->session->database)};
    if (flush.due_ms > call->now_ms) {
        schedule(call, flush);
    } else if (rewrite_begin(call, "flushdb", 1, NULL) == NULL) {
        call_reply_no_memory(call);
    } else {
        flush.due_ms = delayed_flush_due_ms(node, flush.database);
        remove_flush(node, flush);
    }
}

/* ---- when the time has come ---- */

static void on_flushed(struct request *request)
{
    struct worker *worker = request->worker;
    struct worker_flush *self = &worker->flush;
    const struct bytes reply = buf_bytes(&request->answer.bytes);
    const bool is_done = bytes_begin_with(reply, BYTES_LITERAL("+"));
    if (is_done) {
        log_info(&worker->node->log,
                 "database %u is flushed, as a flush_all with a delay has asked",
                 self->last.database);
        remove_flush(worker->node, self->last);
    }
    self->is_running = false;
    self->is_done = is_done;
    self->again_ms = clock_monotonic_ms() + AGAIN_MS;
    request_destroy(request);
}

static void begin_flush(struct worker *worker, struct pending_flush flush)
{
    static const struct asker asker = {.deliver = on_flushed};
    const struct bytes name = BYTES_LITERAL("flushdb");
    struct request *request = request_create(worker, &asker);
    if (request == NULL) {
        return; /* the next tick tries again */
    }
    worker->flush = (struct worker_flush){.last = flush, .is_running = true};
    request->command = command_find(worker->node->commands, name);
    request->slot = FRAME_NO_SLOT;
    request->protocol = 2;
    request->database = flush.database;
    request_wait(request, WAIT_CHILDREN);
    gather_nodes(request,
                 &(struct execution){.command = request->command,
                                     .argv = &name,
                                     .argc = 1,
                                     .database = flush.database,
                                     .session = &worker->peer_session,
                                     .protocol = 2},
                 NULL);
}

static bool is_in_charge(const struct worker *worker)
{
    const struct view *view = worker->view;
    size_t first = 0;
    while (view != NULL && first < view->node_count && view->nodes[first].status != NODE_UP) {
        first++;
    }
    return worker->has_lease && view != NULL && first < view->node_count &&
           node_id_equal(&view->nodes[first].id, &worker->node->id) && worker_is_current(worker);
}

/* The pending flush with the earliest time; `due_ms` is 0 if there is none. */
static struct pending_flush find_earliest(struct node *node)
{
    const struct bytes prefix = BYTES_LITERAL(SETTING_FLUSH);
    const struct settings *settings = node_settings(node);
    const struct setting_range flushes = settings_with_prefix(settings, prefix);
    struct pending_flush earliest = {0};
    for (size_t i = 0; i < flushes.count; i++) {
        const struct setting *at = &flushes.items[i];
        uint64_t database, due_ms;
        if (parse_uint64(at->value, &due_ms) &&
            parse_uint64((struct bytes){at->name.data + prefix.size, at->name.size - prefix.size},
                         &database) &&
            database < DATABASES_MAX && (earliest.due_ms == 0 || due_ms < earliest.due_ms)) {
            earliest = (struct pending_flush){due_ms, (uint16_t)database};
        }
    }
    settings_release(settings);
    return earliest;
}

void delayed_flush_tick(struct worker *worker, uint64_t now_ms)
{
    struct worker_flush *self = &worker->flush;
    if (self->is_running || !is_in_charge(worker)) {
        return;
    }
    const struct pending_flush flush = find_earliest(worker->node);
    const bool is_last = flush.due_ms == self->last.due_ms && flush.database == self->last.database;
    if (flush.due_ms == 0 || worker->now_wall_ms < flush.due_ms ||
        (is_last && now_ms < self->again_ms)) {
        return;
    }
    if (is_last && self->is_done) {
        self->again_ms = now_ms + AGAIN_MS;
        remove_flush(worker->node, flush);
    } else {
        begin_flush(worker, flush);
    }
}
