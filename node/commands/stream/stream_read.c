/* XREAD: what comes behind an id, of several streams. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream/stream.h"
#include "node/commands/stream_read_options.h"

#include <stdlib.h>

/* One of the streams to read. */
struct source {
    const struct stream *stream; /* NULL: there is none */
    struct stream_id from;
    uint64_t count; /* entries to return */
};

struct reading {
    struct stream_read_options options;
    struct source *sources;
    struct source few[4];
};

/* "$" is the last id of the stream at this moment. */
static bool id_parse(struct call *call, size_t index, const struct stream *stream,
                     struct stream_id *out)
{
    if (bytes_equal(call->argv[index], BYTES_LITERAL("$"))) {
        *out = stream == NULL ? STREAM_ID_MIN : stream->last_id;
        return true;
    }
    if (bytes_equal(call->argv[index], BYTES_LITERAL(">"))) {
        reply_error(call->reply, "ERR The > ID can be specified only when calling XREADGROUP using "
                                 "the GROUP <group> <consumer> option.");
        return false;
    }
    return stream_id_argument(call, index, out);
}

/* "+" reads the last entry, if there is one. */
static void find_last_entry(struct source *source)
{
    struct stream_cursor cursor;
    struct stream_entry entry;
    if (source->stream != NULL) {
        stream_cursor_init(&cursor, source->stream, STREAM_ID_MAX, true);
        if (stream_next(&cursor, &entry)) {
            source->from = entry.id;
            source->count = 1;
        }
    }
}

static bool find_source(struct call *call, const struct reading *reading, size_t index)
{
    struct source *source = &reading->sources[index];
    const size_t key = reading->options.first + index;
    bool wrong;
    const struct object *object =
        find_typed_read(call, call->argv[key], key_argument_hash(call, key, reading->options.first),
                        OBJECT_STREAM, &wrong);
    if (wrong) {
        return false;
    }
    *source = (struct source){.stream = object == NULL ? NULL : object_stream(object)};
    if (bytes_equal(call->argv[key + reading->options.count], BYTES_LITERAL("+"))) {
        find_last_entry(source);
        return true;
    }
    if (!id_parse(call, key + reading->options.count, source->stream, &source->from)) {
        return false;
    }
    if (source->stream != NULL && stream_id_next(&source->from)) {
        source->count = stream_count_between(source->stream, source->from, STREAM_ID_MAX,
                                             reading->options.limit);
    }
    return true;
}

static void reply_source(struct call *call, struct bytes key, const struct source *source)
{
    struct stream_cursor cursor;
    if (call->reply->protocol == 2) {
        reply_array(call->reply, 2);
    }
    reply_bulk(call->reply, key);
    reply_array(call->reply, source->count);
    stream_cursor_init(&cursor, source->stream, source->from, false);
    stream_reply_entries(call, &cursor, source->count);
}

static void read_sources(struct call *call, const struct reading *reading)
{
    const struct stream_read_options *options = &reading->options;
    size_t found = 0;
    uint64_t steps = 0;
    for (size_t i = 0; i < options->count; i++) {
        if (!find_source(call, reading, i)) {
            return;
        }
        const struct source *source = &reading->sources[i];
        if (source->count > 0) {
            found++;
            steps += stream_entry_steps(source->stream, source->count);
        }
    }
    for (size_t i = 0; i < options->count; i++) {
        if (reading->sources[i].stream == NULL) { /* Redis counts this miss twice */
            call_miss(call, call->argv[options->first + i]);
        }
    }
    if (call_defer_copy(call, steps * CALL_STEP_BYTES)) {
        return;
    }
    if (found == 0) {
        if (options->blocks && call->wait != NULL) {
            call_wait(call, options->first, options->count, OBJECT_STREAM);
        } else {
            reply_null_array(call->reply);
        }
        return;
    }
    if (call->reply->protocol == 2) {
        reply_array(call->reply, found);
    } else {
        reply_map(call->reply, found);
    }
    for (size_t i = 0; i < options->count; i++) {
        if (reading->sources[i].count > 0) {
            reply_source(call, call->argv[options->first + i], &reading->sources[i]);
        }
    }
}

void xread_command(struct call *call)
{
    struct reading reading;
    if (!stream_read_options(call, false, &reading.options)) {
        return;
    }
    const size_t count = reading.options.count;
    const bool few = count <= sizeof(reading.few) / sizeof(reading.few[0]);
    reading.sources = few ? reading.few : calloc(count, sizeof(*reading.sources));
    if (reading.sources == NULL) {
        call_reply_no_memory(call);
        return;
    }
    read_sources(call, &reading);
    if (!few) {
        free(reading.sources);
    }
}

/* torc.streamids key [key ...]: what "$" means of each. */
void torc_streamids_command(struct call *call)
{
    const size_t savepoint = reply_savepoint(call);
    reply_array(call->reply, call->argc - 1);
    for (size_t i = 1; i < call->argc; i++) {
        const struct object *object = call_find(call, call->argv[i], key_argument_hash(call, i, 1));
        if (object != NULL && object_type(object) != OBJECT_STREAM) {
            reply_undo(call, savepoint);
            call_reply_wrong_type(call);
            return;
        }
        reply_stream_id(call->reply,
                        object == NULL ? STREAM_ID_MIN : object_stream(object)->last_id);
    }
}
