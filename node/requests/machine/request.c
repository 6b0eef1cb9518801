#include "node/requests/machine/request.h"

#include "base/consume.h"
#include "node/core/peers.h"
#include "node/core/scripts/script_state.h"
#include "node/core/sessions/client_label.h"
#include "node/memory/deferred_free.h"
#include "node/os/clock.h"
#include "node/requests/machine/blocking_state.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/requester.h"

#include <stdlib.h>
#include <string.h>

/* The pool of each worker may take a share of --memory, within these bounds. */
#define SPARE_BYTES_MIN (1024u * 1024)
#define SPARE_BYTES_MAX (16u * 1024 * 1024)
#define SPARE_SHARE 128

/* ---- memory ---- */

/* Of a request in the pool. */
static size_t memory_of(const struct request *request)
{
    return sizeof(*request) + request->text.capacity + request->answer.bytes.capacity;
}

static struct request *pop_spare(struct worker *worker)
{
    struct request *request = worker->spare_requests;
    worker->spare_requests = request->next;
    worker->spare_bytes -= memory_of(request);
    return request;
}

static void free_request(struct request *request)
{
    answer_deinit(&request->answer);
    buf_deinit(&request->text);
    free(request);
}

/* A zeroed request, whose empty buffers may have memory. NULL if there is no memory. */
static struct request *take_spare(struct worker *worker)
{
    if (worker->spare_requests == NULL) {
        ledger_grow(worker->node, REQUEST_BYTES);
        return calloc(1, sizeof(struct request));
    }
    struct request *request = pop_spare(worker);
    const struct request *next = worker->spare_requests;
    if (next != NULL) {
        __builtin_prefetch(next->text.data, 1);
        __builtin_prefetch(next, 1);
        __builtin_prefetch(&next->request_id, 1);
        request_prefetch(next->next);
    }
    /* request_destroy has already emptied the fields from `text` on. */
    memset(request, 0, offsetof(struct request, text));
    request->answer.messages.failed = false;
    return request;
}

static void empty_rare(struct request *request)
{
    struct request_rare *rare = &request->rare;
    if (rare->intake.bytes > 0) {
        ledger_release(request->worker->node, &rare->intake);
    }
    if (rare->named_script != NULL) {
        request->worker->node->scripts->release(rare->named_script);
    }
    buf_deinit(&rare->sent_words);
    buf_deinit(&rare->client_label);
    buf_deinit(&rare->member_slots);
    buf_deinit(&rare->reads.list);
    *rare = (struct request_rare){0};
}

static bool pool_may_hold(const struct worker *worker, size_t bytes)
{
    const size_t at_all_workers = bytes * worker->node->worker_count;
    if (TORC_LIKELY(at_all_workers <= SPARE_BYTES_MIN)) {
        return true;
    }
    const uint64_t limit = ledger_watermark(worker->node, WATERMARK_LIMIT);
    return bytes <= SPARE_BYTES_MAX && (limit == 0 || at_all_workers <= limit / SPARE_SHARE);
}

static void keep_spare(struct worker *worker, struct request *request)
{
    if (TORC_UNLIKELY(memory_of(request) >= BLOCK_HUGE)) {
        deferred_free_buffer(worker, &request->text);
        deferred_free_buffer(worker, &request->answer.bytes);
    }
    answer_reset(&request->answer, REQUEST_BUFFER_KEPT);
    buf_reset(&request->text, REQUEST_BUFFER_KEPT);
    const size_t spare_bytes = worker->spare_bytes + memory_of(request);
    if (!pool_may_hold(worker, spare_bytes)) {
        free_request(request);
        return;
    }
#ifdef __SANITIZE_ADDRESS__
    /* The sanitizer's realloc always moves the block, so that use of a finished request is
     * reported. */
    struct request *moved = realloc(request, sizeof(*request));
    request = moved != NULL ? moved : request;
#endif
    request->next = worker->spare_requests;
    worker->spare_requests = request;
    worker->spare_bytes = spare_bytes;
}

void requests_free_spare(struct worker *worker)
{
    while (worker->spare_requests != NULL) {
        free_request(pop_spare(worker));
    }
}

/* ---- creation and destruction ---- */

struct request *request_create(struct worker *worker, const struct requester *requester)
{
    assert(!worker->is_helper);
    struct request *request = take_spare(worker);
    if (request != NULL) {
        worker->request_count++;
        request->worker = worker;
        request->requester = requester;
        request->groups = worker->groups.now;
        request->origin = worker->activity.origin;
        request->sequence = ++worker->last_sequence;
        request->missed_user_changes = worker->missed_user_changes;
        request->slot = FRAME_NO_SLOT;
        request->target = PEER_NONE;
        request->answer.count = 1;
        request->began_ms = clock_coarse_ms();
        request->deadline_ms = request->began_ms + request_timeout_ms(worker);
    }
    return request;
}

void request_destroy(struct request *request)
{
    request_wake_any(request);
    request_forget_name(request);
    if (TORC_UNLIKELY(request->blocked != NULL)) {
        assert(!request->blocked->waiting);
        blocked_destroy(request->blocked);
    }
    if (TORC_UNLIKELY(request->has_rare)) {
        empty_rare(request);
    }
    request->worker->request_count--;
    keep_spare(request->worker, request);
}

void request_forget_name(struct request *request)
{
    if (!request->listed) {
        return; /* no request ID, or one that a peer or a client has chosen */
    }
    struct worker *worker = request->worker;
    struct request_ids *names = request->blocked != NULL ? &worker->wait_names : &worker->names;
    LIST_REMOVE(names->first, request, id_next, id_previous);
    request->request_id = (struct request_id){0};
    request->named_ms = 0;
    request->listed = false;
}

void request_hold_target(const struct request *request, int change)
{
    if (request->target != PEER_NONE) {
        struct peer *peer = peers_at(request->worker->node->peers, request->target);
        change > 0 ? peer_retain(peer) : peer_release(peer);
    }
}

void request_renew_deadline(struct request *request)
{
    request->deadline_ms = clock_monotonic_ms() + request_timeout_ms(request->worker);
}

void request_wake_waiting(struct request *request)
{
    request_wake(request, request->wait);
}

const char *request_state_name(enum request_state state)
{
    static const char *const names[] = {"new", "ready", "under-way", "executed", "committed"};
    static_assert(sizeof(names) / sizeof(*names) == STATE_COMMITTED + 1, "a name for each");
    return names[state];
}

const char *wait_reason_name(enum wait_reason reason)
{
    static const char *const names[] = {
        "nothing", "arguments", "order",  "groups", "pause",    "earlier",     "slot",
        "backlog", "flash",     "leader", "peer",   "helper",   "transaction", "merging",
        "value",   "children",  "merge",  "node",   "replicas", "publish",     "subscribers"};
    static_assert(sizeof(names) / sizeof(*names) == WAIT_REASONS, "a name for each");
    return names[reason];
}

/* ---- executing ---- */

const struct bytes *request_arguments(struct request *request, struct worker *worker, size_t *argc)
{
    const struct buf *text = &request->text;
    if (!request_parse_whole(buf_head(text), buf_size(text), &worker->replayed)) {
        if (!worker->is_helper) { /* a worker's requests are small, and were parsed before */
            log_error(&worker->node->log, "out of memory for a text's arguments: stopping");
            abort();
        }
        return NULL;
    }
    *argc = worker->replayed.count;
    return worker->replayed.items;
}

struct session *request_session(const struct request *request)
{
    /* If the requester is gone, use peer_session, for which no reads are tracked. */
    const struct requester *requester = request->requester;
    struct session *session = requester->session != NULL    ? requester->session(request)
                              : request->connection != NULL ? &request->connection->session
                                                            : NULL;
    return session != NULL ? session : &request->worker->peer_session;
}

void request_label_client(struct request *request)
{
    const struct request *whole = request->parent == NULL ? request : request->parent;
    struct buf *label = &request_edit_rare(request)->client_label;
    if (buf_size(label) == 0 && whole->connection != NULL) {
        client_label_write(label, &whole->connection->session);
    }
    if (label->failed) {
        buf_reset(label, 0); /* the slow log then shows an unknown client */
    }
}

struct read_keys *request_reads(struct request *request)
{
    return request->tracked && command_hides_reads(request->command)
               ? &request_edit_rare(request)->reads
               : NULL;
}

struct execution request_execution(struct request *request, struct session *session)
{
    return (struct execution){.command = request->command,
                              .slot = request->slot,
                              .database = request->database,
                              .session = session,
                              .protocol = request->protocol,
                              .request_id =
                                  request->request_id.id != 0 ? &request->request_id : NULL,
                              .repeat_epoch = request_repeat_epoch(request),
                              .answer = &request->answer,
                              .writer = request->writer,
                              .switches_seen = request->switches_seen,
                              .no_touch = request->no_touch,
                              .follows_write = request->follows_write};
}

/* ---- the waits of a client ---- */

/* A hash bucket: the list may also have requests of other clients. */
static struct request **waits_of_client(const struct request *request)
{
    const uint32_t spread = request->client / CLIENT_NUMBERS * 1021; /* each peer numbers from 1 */
    return &request->worker->client_waits[(request->client + spread) % CLIENT_NUMBERS];
}

void request_list_by_client(struct request *request, int change)
{
    struct request **list = waits_of_client(request);
    if (change > 0) {
        LIST_PREPEND(*list, request, client_next, client_previous);
    } else {
        LIST_REMOVE(*list, request, client_next, client_previous);
    }
}

bool request_client_waits(const struct request *request)
{
    const struct request *at = *waits_of_client(request);
    while (at != NULL && at->client != request->client) {
        at = at->client_next;
    }
    return at != NULL;
}

/* Skips chunks of replies: their sequence numbers are not in the order of the queue. */
uint64_t requests_oldest_sequence(const struct connection *connection)
{
    const struct request *at = connection->unfinished;
    while (at != NULL && at->command == NULL) {
        at = at->next;
    }
    return at != NULL ? at->sequence : UINT64_MAX;
}
