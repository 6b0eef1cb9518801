#include "node/commands/stream_trim.h"

#include "node/commands/common.h"
#include "node/commands/handlers.h"

/* Redis removes whole nodes of its tree, which are limited in entries and in bytes. */
#define NODE_ENTRIES_MAX 100
#define NODE_BYTES_MAX 4096
#define NODE_ENTRY_OVERHEAD 8 /* bytes, about */
#define ROUGH_LIMIT (100 * NODE_ENTRIES_MAX)

static bool threshold_parse(struct call *call, size_t index, struct trim *trim)
{
    if (trim->by == TRIM_BY_ID) {
        return stream_id_argument(call, index, 0, &trim->id_min);
    }
    int64_t count;
    if (!call_argument_int64(call, index, &count)) {
        return false;
    }
    if (count < 0) {
        reply_error(call->reply, "ERR The MAXLEN argument must be >= 0.");
        return false;
    }
    trim->count_max = (uint64_t)count;
    return true;
}

bool trim_option_parse(struct call *call, size_t *index, struct trim *trim, bool *known)
{
    const bool more = *index + 1 < call->argc;
    const bool by_count = call_argument_is(call, *index, "maxlen");
    *known = true;
    if (more && (by_count || call_argument_is(call, *index, "minid"))) {
        if (trim->by != TRIM_NOTHING) {
            reply_error(call->reply, "ERR syntax error, MAXLEN and MINID options at the same time "
                                     "are not compatible");
            return false;
        }
        trim->by = by_count ? TRIM_BY_COUNT : TRIM_BY_ID;
        trim->roughly = call_argument_is(call, *index + 1, "~");
        if ((trim->roughly || call_argument_is(call, *index + 1, "=")) && *index + 2 < call->argc) {
            ++*index;
        }
        return threshold_parse(call, ++*index, trim);
    }
    if (more && call_argument_is(call, *index, "limit")) {
        if (!call_argument_int64(call, ++*index, &trim->limit)) {
            return false;
        }
        if (trim->limit < 0) {
            reply_error(call->reply, "ERR The LIMIT argument must be >= 0.");
            return false;
        }
        return true;
    }
    *known = false;
    return true;
}

bool trim_options_ok(struct call *call, const struct trim *trim)
{
    if (trim->limit >= 0 && trim->by == TRIM_NOTHING) {
        reply_error(call->reply, "ERR syntax error, LIMIT cannot be used without specifying a "
                                 "trimming strategy");
        return false;
    }
    if (trim->limit >= 0 && !trim->roughly) {
        reply_error(call->reply,
                    "ERR syntax error, LIMIT cannot be used without the special ~ option");
        return false;
    }
    return true;
}

/* How many of the stream's entries such a node would have. The stream is not empty. */
static uint64_t rough_step(const struct stream *stream)
{
    const uint64_t fitting = NODE_BYTES_MAX / (stream->size / stream->count + NODE_ENTRY_OVERHEAD);
    return fitting == 0 ? 1 : fitting < NODE_ENTRIES_MAX ? fitting : NODE_ENTRIES_MAX;
}

uint64_t trim_count(const struct stream *stream, const struct trim *trim)
{
    uint64_t count = 0;
    if (trim->by == TRIM_BY_COUNT && stream->count > trim->count_max) {
        count = stream->count - trim->count_max;
    } else if (trim->by == TRIM_BY_ID) {
        count = stream_count_before(stream, trim->id_min);
    }
    if (trim->roughly) {
        const uint64_t limit = trim->limit < 0 ? ROUGH_LIMIT : (uint64_t)trim->limit;
        count = limit > 0 && count > limit ? limit : count;
        count -= count < stream->count ? count % rough_step(stream) : 0;
    }
    return count;
}

bool trim_defer(struct call *call, const struct object *object, uint64_t count)
{
    return call_defer(call, TRIM_STEPS(count)) ||
           defer_removal(call, object, count, object_stream(object)->count);
}

size_t trim_effect(const struct stream *stream, struct bytes argv[TRIM_EFFECT_WORDS],
                   char text[STREAM_ID_TEXT_SIZE])
{
    argv[1] = BYTES_LITERAL("=");
    if (stream->count == 0) {
        argv[0] = BYTES_LITERAL("MAXLEN");
        argv[2] = BYTES_LITERAL("0");
    } else {
        argv[0] = BYTES_LITERAL("MINID");
        argv[2] = (struct bytes){text, stream_id_format(text, stream_first_id(stream))};
    }
    return TRIM_EFFECT_WORDS;
}

void xtrim_command(struct call *call)
{
    struct trim trim = {.limit = -1};
    for (size_t i = 2; i < call->argc; i++) {
        bool known;
        if (!trim_option_parse(call, &i, &trim, &known)) {
            return;
        }
        if (!known) {
            call_reply_syntax_error(call);
            return;
        }
    }
    if (!trim_options_ok(call, &trim)) {
        return;
    }
    bool wrong;
    struct object *object = call_find_typed(call, call->argv[1], call->hash, OBJECT_STREAM, &wrong);
    if (wrong) {
        return;
    }
    const uint64_t count = object == NULL ? 0 : trim_count(object_stream(object), &trim);
    if (object != NULL && trim_defer(call, object, count)) {
        return;
    }
    if (count > 0) {
        char text[STREAM_ID_TEXT_SIZE];
        struct bytes argv[2 + TRIM_EFFECT_WORDS] = {BYTES_LITERAL("XTRIM"), call->argv[1]};
        keyspace_touch(call->keys, object, call->now_ms);
        keyspace_stream_trim(call->keys, call->argv[1], call->hash, count);
        call_effect(call, 2 + trim_effect(object_stream(object), argv + 2, text), argv);
    }
    reply_integer(call->reply, (int64_t)count);
}
