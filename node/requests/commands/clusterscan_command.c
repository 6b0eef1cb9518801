/*
 * CLUSTERSCAN of Valkey 9.1. It is the SCAN of the client port, also on the direct port: every node
 * accepts every cursor, so it does not matter where a client routes it. With SLOT it becomes
 * torc.scanslot (scan_commands.c), which goes to that slot's primary alone.
 */
#include "node/commands/handlers.h"
#include "node/commands/shared/scan_options.h"
#include "node/core/worker.h"
#include "node/requests/execute/rewrite.h"
#include "node/requests/fanout/scan_cursor.h"
#include "node/resp/number.h"
#include "ring/slot.h"

#include <stdlib.h>

#define ARGUMENTS_MAX 9 /* name, key, cursor and three options */

struct scan_request {
    struct rewrite rewrite; /* first, so that release frees the whole struct */
    struct bytes argv[ARGUMENTS_MAX];
    char key[SLOT_KEY_SIZE];
    char count[NUMBER_INT64_SIZE];
};

static void release(struct rewrite *rewrite)
{
    free(rewrite);
}

/* Returns the number of arguments. */
static size_t write_request(struct scan_request *request, struct bytes cursor,
                            const struct scan_options *options)
{
    struct bytes *at = request->argv;
    *at++ = bytes_of(options->has_slot ? "torc.scanslot" : "scan");
    if (options->has_slot) {
        slot_make_key(options->slot, request->key);
        *at++ = (struct bytes){request->key, SLOT_KEY_SIZE};
    }
    *at++ = cursor;
    *at++ = BYTES_LITERAL("COUNT");
    *at++ = (struct bytes){request->count, format_uint64(request->count, options->count)};
    if (options->has_pattern) {
        *at++ = BYTES_LITERAL("MATCH");
        *at++ = options->pattern;
    }
    if (options->has_type) {
        *at++ = BYTES_LITERAL("TYPE");
        *at++ = options->type;
    }
    return (size_t)(at - request->argv);
}

void clusterscan_command(struct call *call)
{
    uint64_t cursor;
    struct scan_options options;
    if (!scan_cursor_parse(call, 1, &cursor) || !scan_options_parse(call, 2, &options)) {
        return;
    }
    if (options.has_slot && cursor != 0 && scan_cursor_decode(cursor).slot != options.slot) {
        reply_error(call->reply, "ERR Cursor slot mismatch with SLOT argument");
        return;
    }
    struct scan_request *request = malloc(sizeof(*request));
    if (request == NULL) {
        call_reply_no_memory(call);
        return;
    }
    const size_t argc = write_request(request, call->argv[1], &options);
    request->rewrite =
        (struct rewrite){.command = command_find(call->worker->node->commands, request->argv[0]),
                         .argv = request->argv,
                         .argc = argc,
                         .release = release};
    rewrite_return(call, &request->rewrite);
}
