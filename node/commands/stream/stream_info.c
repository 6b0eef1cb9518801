/* XINFO STREAM. Of the fields of Redis's tree, the blocks of entries count as its keys. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream/stream.h"
#include "node/commands/stream/stream_group_info.h"
#include "node/store/types/stream/stream_groups.h"
#include "node/store/types/stream/stream_lag.h"
#include "node/store/types/stream/stream_producers.h"

static void reply_id_field(struct call *call, const char *name, struct stream_id id)
{
    reply_bulk_text(call->reply, name);
    reply_stream_id(call->reply, id);
}

static void reply_edge(struct call *call, const char *name, const struct stream *stream, bool last)
{
    struct stream_cursor cursor;
    struct stream_entry entry;
    reply_bulk_text(call->reply, name);
    stream_cursor_init(&cursor, stream, last ? STREAM_ID_MAX : STREAM_ID_MIN, last);
    if (stream_next(&cursor, &entry)) {
        reply_stream_entry(call->reply, &entry);
    } else {
        reply_null(call->reply);
    }
}

/* As call_defer, before the first and the last entry are copied into the reply. */
static bool defer_edges(struct call *call, const struct stream *stream)
{
    uint64_t bytes = 0;
    for (int last = 0; last < 2; last++) {
        struct stream_cursor cursor;
        struct stream_entry entry;
        stream_cursor_init(&cursor, stream, last ? STREAM_ID_MAX : STREAM_ID_MIN, last);
        if (stream_next(&cursor, &entry) && !stream_measure_entry(call, &entry, &bytes)) {
            return true;
        }
    }
    return call_defer_copy(call, bytes);
}

/* Some clients fail at a field that they do not know. So only a stream that has been used with
 * idempotent producers shows the fields about those. */
static size_t count_numbers(const struct stream *stream)
{
    return stream->producers == NULL ? 7 : 13;
}

static void reply_producers(struct call *call, const struct producers *producers)
{
    reply_named_count(call->reply, "idmp-duration", producers->limits.duration_s);
    reply_named_count(call->reply, "idmp-maxsize", producers->limits.count_max);
    reply_named_count(call->reply, "pids-tracked", producers->count);
    reply_named_count(call->reply, "iids-tracked", producers->message_count);
    reply_named_count(call->reply, "iids-added", producers->added);
    reply_named_count(call->reply, "iids-duplicates", producers->duplicates);
}

static void reply_numbers(struct call *call, const struct stream *stream)
{
    reply_named_count(call->reply, "length", stream->count);
    reply_named_count(call->reply, "radix-tree-keys", stream->length);
    reply_named_count(call->reply, "radix-tree-nodes", stream->length + 1);
    reply_id_field(call, "last-generated-id", stream->last_id);
    reply_id_field(call, "max-deleted-entry-id", stream->max_deleted_id);
    reply_named_count(call->reply, "entries-added", (uint64_t)stream_entries_added(stream));
    reply_id_field(call, "recorded-first-entry-id", stream_first_id(stream));
    if (stream->producers != NULL) {
        reply_producers(call, stream->producers);
    }
}

#define FULL_ENTRIES 10 /* unless COUNT says something else */

/* XINFO STREAM key FULL [COUNT count]. False after an error was replied. */
static bool full_parse(struct call *call, int64_t *count)
{
    *count = FULL_ENTRIES;
    if (call->argc != 4 && call->argc != 6) {
        return false;
    }
    return call_argument_is(call, 3, "full") &&
           (call->argc == 4 || call_argument_is(call, 4, "count"));
}

void xinfo_stream_command(struct call *call)
{
    int64_t limit = 0;
    const bool full = call->argc > 3;
    bool wrong;
    struct object *object = find_typed_read(call, call->argv[2], call->hash, OBJECT_STREAM, &wrong);
    if (wrong) {
        return;
    }
    if (object == NULL) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    if (full && !full_parse(call, &limit)) {
        reply_error(call->reply,
                    "ERR unknown subcommand or wrong number of arguments for '%.*s'. "
                    "Try XINFO HELP.",
                    (int)call->argv[1].size, call->argv[1].data);
        return;
    }
    if (call->argc == 6 && !call_argument_int64(call, 5, &limit)) {
        return;
    }
    const struct stream *stream = object_stream(object);
    if (!full) {
        if (defer_edges(call, stream)) {
            return;
        }
        reply_map(call->reply, count_numbers(stream) + 3);
        reply_numbers(call, stream);
        reply_named_count(call->reply, "groups", groups_count(stream->groups));
        reply_edge(call, "first-entry", stream, false);
        reply_edge(call, "last-entry", stream, true);
        return;
    }
    limit = limit < 0 ? FULL_ENTRIES : limit;
    uint64_t count = limit == 0 ? UINT64_MAX : (uint64_t)limit;
    count = count < stream->count ? count : stream->count;
    if ((count > 0 && defer_members(call, object, count, stream->count)) ||
        call_defer(call, reply_groups_steps(stream, (uint64_t)limit))) {
        return;
    }
    struct stream_cursor cursor;
    reply_map(call->reply, count_numbers(stream) + 2);
    reply_numbers(call, stream);
    reply_bulk_text(call->reply, "entries");
    reply_array(call->reply, count);
    stream_cursor_init(&cursor, stream, STREAM_ID_MIN, false);
    stream_reply_entries(call, &cursor, count);
    reply_bulk_text(call->reply, "groups");
    reply_groups(call->reply, stream, (uint64_t)limit);
}

void xinfo_help_command(struct call *call)
{
    static const char *const lines[] = {
        "XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CONSUMERS <key> <groupname>",
        "    Describes the consumers of a group.",
        "GROUPS <key>",
        "    Describes the consumer groups of a stream.",
        "STREAM <key> [FULL [COUNT <count>]",
        "    Describes a stream.",
        "HELP",
        "    Prints this help.",
    };
    reply_lines(call, lines, sizeof(lines) / sizeof(lines[0]));
}
