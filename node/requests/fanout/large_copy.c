#include "node/requests/fanout/large_copy.h"

#include "base/consume.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/core/tenancy.h"
#include "node/memory/deferred_free.h"
#include "node/requests/execute/rewrite.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/offload.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/order.h"
#include "node/resp/request_text.h"

#include <stdlib.h>
#include <string.h>

struct gap {
    struct request *request;
    char *to;
    struct bytes from;
};

struct large_copy {
    struct offload work; /* belongs to the first request; the other requests wait too */
    struct buf gaps;     /* of struct gap */
    /* The owners of the arguments: */
    struct buf request;
    struct rewrite *rewrite;
};

/* Reserves memory for the request's text and its gaps. False: the worker must copy the arguments
 * itself, or there is no memory. */
static bool reserve(struct connection *connection, struct request *request, size_t argc,
                    const struct bytes *argv)
{
    size_t size = REPLY_FRAMING_MAX;
    size_t gaps = 0;
    for (size_t i = 0; i < argc; i++) {
        size += REPLY_FRAMING_MAX + argv[i].size;
        gaps += argv[i].size >= LARGE_COPY_SIZE_MIN;
    }
    /* The arguments of a late command would not outlive the connection. */
    if (gaps == 0 || (request->command->flags & COMMAND_BLOCKING) != 0 ||
        connection_completes_exec(connection) ||
        !helpers_are_free(request->worker->node->helpers)) {
        return false;
    }
    if (connection->large_copy == NULL) {
        connection->large_copy = calloc(1, sizeof(*connection->large_copy));
    }
    return connection->large_copy != NULL && buf_reserve(&request->text, size) == TORC_OK &&
           buf_reserve(&connection->large_copy->gaps, gaps * sizeof(struct gap)) == TORC_OK;
}

static void write_whole(struct reply_writer *writer, size_t argc, const struct bytes *argv,
                        struct rewrite *owner)
{
    if (rewrite_consumes(owner)) {
        /* Reserve once, because growing would copy the text. The buffer remembers a failure. */
        (void)!buf_reserve(writer->out,
                           arguments_size(argv, argc) + (argc + 1) * REPLY_FRAMING_MAX);
    }
    reply_array(writer, argc);
    for (size_t i = 0; i < argc; i++) {
        rewrite_copy_argument(owner, writer, argv[i], argc - 1 - i);
    }
}

/* Enters the text of an EXEC or a transaction in the ledger, unless its request has a reservation.
 * A node that cannot evict would refuse a transaction's steps for their own text. So would one with
 * a volatile policy, once it has evicted its last key with an expiry. */
static void count_text(const struct connection *connection, struct request *request)
{
    struct node *node = request->worker->node;
    const unsigned counted =
        COMMAND_BATCH | (node_may_evict_lasting_keys(node) ? COMMAND_TOGETHER : 0);
    if (buf_size(&request->text) >= REQUEST_LARGE && (request->command->flags & counted) != 0 &&
        connection->large.intake.bytes == 0) {
        ledger_adopt(node, &request_edit_rare(request)->intake, ACCOUNT_CLIENT_REQUESTS,
                     buf_size(&request->text));
    }
}

void large_copy_write(struct connection *connection, struct request *request, size_t argc,
                      const struct bytes *argv, struct rewrite *owner)
{
    struct buf *out = &request->text;
    struct reply_writer writer = {.out = out, .protocol = 2};
    if (!reserve(connection, request, argc, argv)) {
        write_whole(&writer, argc, argv, owner);
        count_text(connection, request);
        return;
    }
    reply_array(&writer, argc);
    for (size_t i = 0; i < argc; i++) {
        if (argv[i].size < LARGE_COPY_SIZE_MIN) {
            rewrite_copy_argument(owner, &writer, argv[i], argc - 1 - i);
            continue;
        }
        buf_append_format(out, "$%zu\r\n", argv[i].size);
        const struct gap gap = {request, buf_tail(out), argv[i]};
        buf_append(&connection->large_copy->gaps, &gap, sizeof(gap));
        buf_commit(out, argv[i].size);
        buf_append_text(out, "\r\n");
        request->gaps++;
    }
}

static const struct gap *gaps_of(const struct large_copy *copy, size_t *count)
{
    *count = buf_size(&copy->gaps) / sizeof(struct gap);
    return (const void *)buf_head(&copy->gaps);
}

/* True if the source of the first gap is not needed afterwards. A key may fill two gaps, and the
 * text of a script may belong to the cache. */
static bool may_consume(const struct large_copy *copy, const struct gap *gaps, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (gaps[i].from.data == gaps->from.data) {
            return false;
        }
    }
    return buf_contains(&copy->request, gaps->from.data) ||
           (copy->rewrite != NULL && copy->rewrite->owns_arguments);
}

static void run(struct offload *work, struct worker *helper, bool stopping)
{
    (void)helper;
    struct large_copy *copy = (struct large_copy *)work;
    size_t count;
    const struct gap *gaps = gaps_of(copy, &count);
    for (size_t i = 0; i < count && !stopping; i++) {
        if (may_consume(copy, gaps + i, count - i)) {
            bytes_consume(gaps[i].to, gaps[i].from.data, gaps[i].from.size);
        } else {
            memcpy(gaps[i].to, gaps[i].from.data, gaps[i].from.size);
        }
    }
    if (copy->rewrite != NULL) {
        copy->rewrite->release(copy->rewrite);
    }
}

void large_copy_start(struct request *request, const char *error)
{
    struct node *node = request->worker->node;
    error = atomic_load(&node->stopping) ? REQUEST_STOPPING : error;
    if (error != NULL) {
        request_fail(request, error);
        return;
    }
    request_renew_deadline(request);
    ledger_adopt(node, &request_edit_rare(request)->intake, ACCOUNT_CLIENT_REQUESTS,
                 buf_size(&request->text));
    request_start(request);
}

static void done(struct offload *work)
{
    struct large_copy *copy = (struct large_copy *)work;
    size_t count;
    const struct gap *gaps = gaps_of(copy, &count);
    deferred_free_buffer(work->request->worker, &copy->request);
    for (size_t i = 0; i < count; i++) {
        if (--gaps[i].request->gaps == 0) {
            large_copy_start(gaps[i].request, NULL);
        }
    }
    buf_deinit(&copy->gaps);
    free(copy);
}

void large_copy_finish(struct connection *connection, struct rewrite *rewrite)
{
    struct large_copy *copy = connection->large_copy;
    connection->large_copy = NULL;
    if (TORC_LIKELY(copy == NULL) || buf_size(&copy->gaps) == 0) {
        free(copy); /* there was no memory for its gaps */
        if (rewrite != NULL) {
            rewrite->release(rewrite);
        }
        return;
    }
    if (connection->large_request.size > 0) {
        connection_take_request(connection, &copy->request);
    }
    order_fence(connection, FRAME_NO_SLOT);
    copy->rewrite = rewrite;
    const struct gap *first = (const void *)buf_head(&copy->gaps);
    copy->work = (struct offload){.request = first->request, .run = run, .done = done};
    offload(&copy->work, WAIT_ARGUMENTS);
}
