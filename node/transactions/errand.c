#include "node/transactions/errand.h"

#include "base/list.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/requests/asker.h"
#include "node/requests/execute.h"
#include "node/requests/fingerprint.h"
#include "node/requests/operation.h"
#include "node/resp/reply.h"
#include "node/transactions/coordinator.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static void leave_list(struct errand *errand)
{
    if (errand->list != NULL) {
        LIST_REMOVE(*errand->list, errand, next, previous);
        errand->list = NULL;
    }
}

static void finish(struct errand *errand, struct bytes reply)
{
    leave_list(errand);
    if (errand->done != NULL) {
        errand->done(errand, reply);
    }
    buf_deinit(&errand->request);
    free(errand);
}

static void deliver(struct operation *operation)
{
    struct errand *errand = operation->context;
    const struct bytes none = {NULL, 0};
    errand->reply = &operation->answer.bytes;
    if (bytes_equal(buf_bytes(errand->reply), BYTES_LITERAL("-" CRASHED_ERROR "\r\n"))) {
        coordinators_note_crash(errand->worker, &errand->age); /* also if it was abandoned */
    }
    finish(errand, operation->uncertain ? none : buf_bytes(&operation->answer.bytes));
    operation_destroy(operation);
}

static const struct asker errand_asker = {
    .deliver = deliver, .session = asker_no_session, .at_most_once = true};

struct errand *errand_create(struct worker *worker, struct errand **list,
                             void (*done)(struct errand *errand, struct bytes reply))
{
    struct errand *errand = calloc(1, sizeof(*errand));
    if (errand != NULL) {
        errand->worker = worker;
        errand->done = done;
        errand->list = list;
        if (list != NULL) {
            LIST_PREPEND(*list, errand, next, previous);
        }
    }
    return errand;
}

void errands_abandon(struct errand **list)
{
    while (*list != NULL) {
        struct errand *errand = *list;
        leave_list(errand);
        errand->done = NULL;
    }
}

uint16_t errand_leader(const struct worker *worker, uint16_t slot, bool *here)
{
    uint16_t owners[COPIES_MAX];
    const struct view *view = worker->view;
    *here = false;
    if (view == NULL || view_owners(view, slot, owners) == 0) {
        return PEER_NONE;
    }
    const struct node_id *id = &view->nodes[owners[0]].id;
    const struct peer *peer = peers_get(worker->node->peers, id);
    *here = node_id_equal(id, &worker->node->id);
    return *here || peer == NULL ? PEER_NONE : peer->index;
}

static void execute_here(struct operation *operation, const struct transaction_head *head,
                         const struct bytes *more, size_t more_count)
{
    struct bytes *argv = malloc((more_count + 2) * sizeof(*argv));
    transaction_head_encode(&operation->request, head);
    if (argv == NULL || operation->request.failed) {
        free(argv);
        operation_fail(operation, "ERR out of memory");
        return;
    }
    argv[0] = bytes_of(operation->command->name);
    argv[1] = buf_bytes(&operation->request);
    if (more_count > 0) {
        memcpy(argv + 2, more, more_count * sizeof(*argv));
    }
    const struct execution execution = {.command = operation->command,
                                        .argv = argv,
                                        .argc = more_count + 2,
                                        .database = operation->database,
                                        .session = &operation->worker->peer_session,
                                        .protocol = operation->protocol,
                                        .answer = &operation->answer};
    const enum executed executed = execute_local(operation->worker, &execution);
    assert(executed == EXECUTED); /* a step that would take long says so in its reply */
    free(argv);
    operation_finish(operation);
}

void errand_encode(struct buf *out, const char *name, const struct transaction_head *head,
                   const struct bytes *more, size_t more_count)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    struct buf encoded = {0};
    transaction_head_encode(&encoded, head);
    out->failed = out->failed || encoded.failed;
    reply_array(&writer, more_count + 2);
    reply_bulk_text(&writer, name);
    reply_bulk(&writer, buf_bytes(&encoded));
    for (size_t i = 0; i < more_count; i++) {
        reply_bulk(&writer, more[i]);
    }
    buf_deinit(&encoded);
}

void errand_send(struct errand *errand, const char *name, const struct transaction_head *head,
                 const struct bytes *more, size_t more_count, int protocol)
{
    struct worker *worker = errand->worker;
    bool here = false;
    const uint16_t peer = errand_leader(worker, head->slot, &here);
    const bool possible = (here || peer != PEER_NONE) && !atomic_load(&worker->node->stopping);
    struct operation *operation = possible ? operation_create(worker, &errand_asker) : NULL;
    errand->slot = head->slot;
    errand->age = head->age;
    if (operation == NULL) {
        finish(errand, (struct bytes){NULL, 0});
        return;
    }
    operation->context = errand;
    operation->command = command_find(worker->node->commands, bytes_of(name));
    operation->protocol = protocol;
    operation->database = errand->database;
    operation->target = peer;
    if (here && (operation->command->flags & COMMAND_LONG) == 0) {
        execute_here(operation, head, more, more_count);
        return;
    }
    if (buf_size(&errand->request) > 0) {
        buf_deinit(&operation->request);
        operation->request = errand->request;
        buf_init(&errand->request);
    } else {
        errand_encode(&operation->request, name, head, more, more_count);
    }
    if (operation->request.failed) {
        operation_fail(operation, "ERR out of memory");
    } else {
        operation_start(operation);
    }
}

void errand_await(struct errand *errand, const struct answer *answer)
{
    struct operation *operation = operation_create(errand->worker, &errand_asker);
    if (operation == NULL) {
        finish(errand, (struct bytes){NULL, 0});
        return;
    }
    operation->context = errand;
    operation->answer.guarded = answer->guarded;
    operation->answer.term = answer->term;
    ack_set_merge(&operation->answer.acks, &answer->acks);
    buf_append_text(&operation->answer.bytes, "+OK\r\n");
    operation_finish(operation);
}

void errand_settle(struct worker *worker, const struct transaction_head *head, bool counts)
{
    struct errand *errand = errand_create(worker, NULL, NULL);
    const struct bytes says = bytes_of(counts ? "1" : "0");
    if (errand != NULL) {
        errand_send(errand, "torc.txn.settle", head, &says, 1, 2);
    }
}
