/* torc_scan: SCAN over the whole cluster. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/api/submit.h"
#include "client/engine/query.h"

#include <stdio.h>
#include <stdlib.h>

#define CURSOR_SIZE 32

struct scan {
    struct torc *handle;
    struct bytes pattern; /* data NULL: all keys */
    torc_on_key *on_key;
    void *context;
    bool stopped;               /* by the callback */
    struct endpoint *primaries; /* owned */
    redisReply *reply;          /* whose keys are being handed on; owned */
};

static void end_scan(struct scan *scan)
{
    free(scan->primaries);
    torc_reply_free(scan->reply);
}

/* Sends one SCAN: to this node, or, if it is NULL, to any. */
static int ask(const struct scan *scan, const struct endpoint *node, const char *cursor,
               redisReply **reply)
{
    struct torc *handle = scan->handle;
    const struct bytes argv[] = {BYTES_LITERAL("SCAN"),  bytes_of(cursor),
                                 BYTES_LITERAL("COUNT"), BYTES_LITERAL("1000"),
                                 BYTES_LITERAL("MATCH"), scan->pattern};
    const size_t argc = scan->pattern.data == NULL ? 4 : 6;
    if (node == NULL) {
        return submit_bytes(handle, argv, argc, reply);
    }
    const int result = query_node(handle, node, argv, argc, handle->options.timeout_ms, reply);
    return result == TORC_OK ? TORC_OK : helper_fail(handle, result, "SCAN");
}

/* Hands on the keys of a reply, and copies its cursor. */
static int take(struct scan *scan, const redisReply *reply, char cursor[CURSOR_SIZE])
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
        reply->element[0]->type != REDIS_REPLY_STRING || reply->element[0]->len >= CURSOR_SIZE ||
        reply->element[1]->type != REDIS_REPLY_ARRAY) {
        return helper_fail_with_reply(scan->handle, "SCAN", reply);
    }
    (void)snprintf(cursor, CURSOR_SIZE, "%s", reply->element[0]->str);
    const redisReply *keys = reply->element[1];
    for (size_t i = 0; i < keys->elements && !scan->stopped; i++) {
        const struct torc_bytes key = {keys->element[i]->str, keys->element[i]->len};
        scan->stopped = scan->on_key(scan->handle, key, scan->context) != 0;
    }
    return TORC_OK;
}

static int scan_node(struct scan *scan, const struct endpoint *node)
{
    char cursor[CURSOR_SIZE] = "0";
    int result;
    do {
        result = ask(scan, node, cursor, &scan->reply);
        if (result == TORC_OK) {
            result = take(scan, scan->reply, cursor);
        }
        torc_reply_free(scan->reply);
        scan->reply = NULL;
    } while (result == TORC_OK && !scan->stopped && strcmp(cursor, "0") != 0);
    return result;
}

/* The primaries of a Redis or Valkey Cluster, whose SCAN is about one node; the caller frees *out.
 * *count is 0 where any node answers for all. */
static int list_primaries(struct torc *handle, struct endpoint **out, size_t *count)
{
    int result = TORC_OK;
    handle_lock(handle);
    const struct topology *topology = handle->routing.topology;
    if (topology != NULL && topology->kind == TOPOLOGY_CLUSTER) {
        *out = calloc(topology->node_count, sizeof(**out));
        result = *out == NULL ? TORC_ENOMEM : TORC_OK;
        for (size_t i = 0; i < topology->node_count && result == TORC_OK; i++) {
            if (topology->nodes[i].serves_any) {
                (*out)[(*count)++] = topology->nodes[i].direct;
            }
        }
    }
    handle_unlock(handle);
    return result == TORC_OK ? TORC_OK : last_error_plain(handle, result);
}

int torc_scan(struct torc *handle, struct torc_bytes pattern, torc_on_key *on_key, void *context)
{
    ON_EXIT(end_scan)
    struct scan scan = {
        .handle = handle, .pattern = helper_bytes(pattern), .on_key = on_key, .context = context};
    size_t count = 0;
    int result = helper_begin(handle, on_key != NULL && helper_is_valid(pattern));
    if (result != TORC_OK) {
        return result;
    }
    if (!handle->options_valid) {
        return last_error_of_options(handle);
    }
    /* A handle that has not connected yet learns here what it talks to. */
    redisReply *reply = NULL;
    const struct bytes ping[] = {BYTES_LITERAL("PING")};
    result = submit_bytes(handle, ping, 1, &reply);
    torc_reply_free(reply);
    if (result == TORC_OK) {
        result = list_primaries(handle, &scan.primaries, &count);
    }
    if (result == TORC_OK && count == 0) {
        result = scan_node(&scan, NULL);
    }
    for (size_t i = 0; i < count && result == TORC_OK && !scan.stopped; i++) {
        result = scan_node(&scan, &scan.primaries[i]);
    }
    if (result == TORC_OK) {
        last_error_begin(handle); /* the callback may have used the handle */
    }
    return result;
}
