/* LCS key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN] */
#include "base/error.h"
#include "base/limits.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/store/algorithms/subsequence.h"

#include <stdlib.h>

struct lcs_options {
    bool length, indexes, with_sizes;
    int64_t size_min;
};

static bool read_options(struct call *call, struct lcs_options *options)
{
    for (size_t i = 3; i < call->argc; i++) {
        if (call_argument_is(call, i, "len")) {
            options->length = true;
        } else if (call_argument_is(call, i, "idx")) {
            options->indexes = true;
        } else if (call_argument_is(call, i, "withmatchlen")) {
            options->with_sizes = true;
        } else if (!call_argument_is(call, i, "minmatchlen") || i + 1 == call->argc) {
            call_reply_syntax_error(call);
            return false;
        } else if (!call_argument_int64(call, ++i, &options->size_min)) {
            return false;
        }
    }
    if (options->length && options->indexes) {
        reply_error(call->reply,
                    "ERR If you want both the length and indexes, please just use IDX.");
        return false;
    }
    return true;
}

static void reply_span(struct call *call, size_t first, size_t size)
{
    reply_array(call->reply, 2);
    reply_integer(call->reply, (int64_t)first);
    reply_integer(call->reply, (int64_t)(first + size - 1));
}

static void reply_indexes(struct call *call, struct subsequence *common,
                          const struct lcs_options *options)
{
    struct subsequence_match match;
    size_t count = 0;
    reply_map(call->reply, 2);
    reply_bulk_text(call->reply, "matches");
    const size_t savepoint = reply_savepoint(call);
    while (subsequence_previous(common, &match)) {
        if ((int64_t)match.size >= options->size_min) {
            count++;
            reply_array(call->reply, options->with_sizes ? 3 : 2);
            reply_span(call, match.a_first, match.size);
            reply_span(call, match.b_first, match.size);
            if (options->with_sizes) {
                reply_integer(call->reply, (int64_t)match.size);
            }
        }
    }
    reply_array_before(call, savepoint, count);
    reply_named_count(call->reply, "len", common->length);
}

static void reply_text(struct call *call, struct subsequence *common)
{
    struct subsequence_match match;
    char *text = malloc(common->length + 1);
    if (text == NULL) {
        call_reply_no_memory(call);
        return;
    }
    for (size_t end = common->length; subsequence_previous(common, &match); end -= match.size) {
        memcpy(text + end - match.size, common->a.data + match.a_first, match.size);
    }
    reply_bulk(call->reply, (struct bytes){text, common->length});
    free(text);
}

void lcs_command(struct call *call)
{
    char scratch[2][OBJECT_SCRATCH_SIZE];
    struct lcs_options options = {0};
    struct bytes texts[2];
    for (size_t i = 0; i < 2; i++) {
        const struct object *object =
            call_find_read(call, call->argv[1 + i], key_argument_hash(call, 1 + i, 1));
        if (object != NULL && object_type(object) != OBJECT_STRING) {
            reply_error(call->reply, "ERR The specified keys must contain string values");
            return;
        }
        texts[i] = object == NULL ? BYTES_LITERAL("") : object_string(object, scratch[i]);
    }
    if (!read_options(call, &options)) {
        return;
    }
    if ((uint64_t)(texts[0].size + 1) * (texts[1].size + 1) > LCS_PAIRS_MAX) {
        reply_error(call->reply,
                    "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
        return;
    }
    const uint64_t memory = subsequence_memory(texts[0].size, texts[1].size);
    if (!allocation_ok(call, memory) || call_defer_memory(call, memory + texts[1].size)) {
        return;
    }
    struct subsequence common;
    if (subsequence_init(&common, texts[0], texts[1]) != TORC_OK) {
        call_reply_no_memory(call);
        return;
    }
    if (options.indexes) {
        reply_indexes(call, &common, &options);
    } else if (options.length) {
        reply_integer(call->reply, (int64_t)common.length);
    } else {
        reply_text(call, &common);
    }
    subsequence_deinit(&common);
}
