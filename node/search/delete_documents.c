#include "node/search/delete_documents.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/commands/shared_change.h"
#include "node/requests/execute/execute.h"
#include "node/requests/execute/slot_visit.h"
#include "node/requests/execute/write_backlog.h"
#include "node/requests/fanout/gather.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/requester.h"
#include "node/requests/replies/async_reply.h"
#include "node/search/catalog.h"
#include "node/search/definition_change.h"
#include "node/search/handlers.h"
#include "node/search/index_access.h"
#include "node/search/search_state.h"
#include "node/store/keys/databases.h"

#include <stdio.h>
#include <stdlib.h>

#define SCAN_KEYS 64 /* looked at under one lock of a slot */
#define WAIT_NS 200000
#define KEYS_BYTES_KEPT 4096
#define SLOT_MISSED_ERROR                                                                          \
    "TRYAGAIN a slot is changing its primary; not all keys are deleted, and the index stays"

/* ---- one node's part: torc.ft.delete definition. Replies with the number of its slots ---- */

struct part {
    struct slot_visit visit;
    struct schema *schema;
    struct buf found; /* keys, bytes32 each */
};

static bool refuse(const struct part *part, const char *error)
{
    reply_error(part->visit.call->reply, "%s", error);
    return false;
}

static void collect_key(void *context, const struct object *object)
{
    struct part *part = context;
    if (object_type(object) == part->schema->source &&
        schema_covers(part->schema, object_key(object))) {
        write_bytes32(&part->found, object_key(object));
    }
}

/* 0 if the index would have the key. Otherwise the error of document_read or document_analyze.
 * Unlocks the slot. */
static int judge_and_unlock(struct part *part, struct slot *slot, struct bytes key)
{
    struct call *call = part->visit.call;
    struct document *document = &call->worker->node->search->threads[call->worker->index].document;
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), call->database);
    const struct object *object = keys == NULL ? NULL : keyspace_find(keys, key, key_hash(key));
    int result = object == NULL ? TORC_ENOTFOUND
                                : document_read(document, part->schema, object, call->now_ms,
                                                &METER_UNLIMITED);
    slot_unlock(slot);
    if (result == TORC_OK) {
        struct analyzer *analyzer = search_analyzer(call->worker);
        result =
            analyzer == NULL ? TORC_ENOMEM : document_analyze(document, analyzer, &METER_UNLIMITED);
    }
    document_clear(document);
    return result;
}

/* The acknowledgements and events go to the part's answer. DEL's reply stays only if it is an
 * error. */
static enum executed execute_del(struct call *call, uint16_t slot, struct bytes key)
{
    const struct bytes argv[] = {BYTES_LITERAL("del"), key};
    struct buf *out = &call->answer->bytes;
    const size_t before = buf_size(out);
    const enum executed executed = execute_long(
        call->worker,
        &(struct execution){.command = command_find(call->worker->node->commands, argv[0]),
                            .argv = argv,
                            .argc = 2,
                            .hash = key_hash(key),
                            .session = call->session,
                            .answer = call->answer,
                            .protocol = 2,
                            .slot = slot,
                            .database = call->database});
    if (buf_size(out) > before && buf_head(out)[before] != '-') {
        out->end = out->start + before;
    }
    return executed;
}

/* False after an error. */
static bool delete_key(struct part *part, struct slot *slot, struct bytes key)
{
    struct call *call = part->visit.call;
    struct node *node = call->worker->node;
    const size_t before = buf_size(call->reply->out);
    const uint64_t ends_ms = clock_monotonic_ms() + node->config.proxy_timeout_ms;
    part->visit.ends_ms = 0;
    while (clock_monotonic_ms() < ends_ms && !atomic_load(&node->stopping)) {
        if (!slot_visit_lock(&part->visit, slot)) {
            return false;
        }
        if (!part->visit.is_own) {
            slot_unlock(slot);
            break;
        }
        const bool must_wait = backlog_holds(backlog_judge(node, slot));
        const int result = judge_and_unlock(part, slot, key);
        if (result != TORC_OK) {
            return result != TORC_ENOMEM || refuse(part, NO_MEMORY_ERROR);
        }
        if (!must_wait && execute_del(call, slot->copy.index, key) == EXECUTED) {
            return buf_size(call->reply->out) == before;
        }
        helpers_sleep(call->worker, WAIT_NS);
    }
    return refuse(part, "TRYAGAIN a slot takes no writes now; not all keys are deleted, and the "
                        "index stays");
}

/* False after an error. Afterwards visit.is_own says if the whole slot was done here. */
static bool delete_in_slot(struct part *part, struct slot *slot)
{
    uint64_t cursor = 0;
    do {
        part->visit.ends_ms = 0;
        if (!slot_visit_lock(&part->visit, slot)) {
            return false;
        }
        struct keyspace *keys =
            part->visit.is_own ? keyspace_find_in(slot_keys(slot), part->schema->database) : NULL;
        buf_reset(&part->found, KEYS_BYTES_KEPT);
        cursor = keys == NULL ? 0 : keyspace_scan(keys, cursor, SCAN_KEYS, collect_key, part);
        slot_unlock(slot);
        if (part->found.failed) {
            return refuse(part, NO_MEMORY_ERROR);
        }
        struct reader found;
        reader_init(&found, buf_bytes(&part->found));
        while (reader_left(&found) > 0) {
            if (!delete_key(part, slot, read_bytes32(&found, SIZE_MAX))) {
                return false;
            }
        }
    } while (cursor != 0);
    return true;
}

void torc_ft_delete_command(struct call *call)
{
    if (call_defer(call, UINT64_MAX)) {
        return;
    }
    struct part part = {.visit.call = call};
    if (!call->worker->is_helper || schema_decode(call->argv[1], &part.schema) != TORC_OK ||
        part.schema->database != call->database) {
        (void)refuse(&part, "ERR the definition of the index cannot be read");
        schema_release(part.schema);
        return;
    }
    int64_t slots = 0;
    bool is_good = true;
    for (unsigned i = 0; i < SLOT_COUNT && is_good; i++) {
        is_good = delete_in_slot(&part, &call->worker->node->slots[i]);
        slots += part.visit.is_own;
    }
    if (is_good) {
        reply_integer(call->reply, slots);
    }
    buf_deinit(&part.found);
    schema_release(part.schema);
}

/* ---- the client's node ---- */

struct deletion {
    struct requester requester;
    struct shared_change *drop; /* posted when all nodes have deleted their keys */
};

static void on_deleted(struct request *request)
{
    struct deletion *self = (struct deletion *)(uintptr_t)request->requester;
    struct shared_change *drop = self->drop;
    const struct bytes reply = buf_bytes(&request->answer.bytes);
    char all_slots[16];
    snprintf(all_slots, sizeof(all_slots), ":%u\r\n", SLOT_COUNT);
    if (bytes_equal(reply, bytes_of(all_slots))) {
        shared_change_post(request->worker->node, drop);
    } else {
        const struct bytes error = bytes_begin_with(reply, BYTES_LITERAL("-"))
                                       ? reply
                                       : BYTES_LITERAL("-" SLOT_MISSED_ERROR "\r\n");
        buf_reset(&drop->reply->bytes, 0);
        buf_append(&drop->reply->bytes, error.data, error.size);
        async_reply_give(drop->reply);
        shared_change_destroy(drop);
    }
    request_destroy(request);
    free(self);
}

static void ask_all_nodes(struct request *request, const struct schema *schema)
{
    struct worker *worker = request->worker;
    const struct bytes argv[] = {BYTES_LITERAL("torc.ft.delete"), schema->encoded};
    request->command = command_find(worker->node->commands, argv[0]);
    request->slot = FRAME_NO_SLOT;
    request->protocol = 2;
    request->database = (uint16_t)schema->database;
    request_wait(request, WAIT_CHILDREN);
    gather_nodes(request,
                 &(struct execution){.command = request->command,
                                     .argv = argv,
                                     .argc = 2,
                                     .database = request->database,
                                     .session = &worker->peer_session,
                                     .protocol = 2},
                 NULL);
}

static void begin(struct call *call, const struct schema *schema)
{
    struct deletion *self = calloc(1, sizeof(*self));
    struct request *request = NULL;
    if (self != NULL) {
        self->requester.deliver = on_deleted;
        request = request_create(call->worker, &self->requester);
    }
    if (request == NULL) {
        call_reply_no_memory(call);
    } else if ((self->drop = definition_change_begin(call, CHANGE_DROP)) == NULL) {
        request_destroy(request);
    } else {
        session_writes_note_anywhere(&call->session->writes, call->worker);
        ask_all_nodes(request, schema);
        return;
    }
    free(self);
}

void delete_documents_and_drop(struct call *call)
{
    struct search_index *index;
    const int result =
        catalog_find_index(call->worker->node, call->database, call->argv[1], &index);
    if (result == TORC_ENOTFOUND && call->session->access == ACCESS_DIRECT) {
        reply_ok(call->reply); /* a cluster client repeats the command at each node */
    } else if (result != TORC_OK) {
        reply_error(call->reply, "%s",
                    result == TORC_ENOTFOUND ? UNKNOWN_INDEX_TO_DROP_ERROR : NO_MEMORY_ERROR);
    } else if (search_permits_deletion(call, index->schema)) {
        begin(call, index->schema);
    }
    catalog_release(index);
}
