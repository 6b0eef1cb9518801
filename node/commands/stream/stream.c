/* XLEN, XDEL, XSETID and the reading of ranges. */
#include "node/commands/stream/stream.h"

#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/resp/number.h"
#include "node/store/types/stream/stream_lag.h"

static struct object *find_stream_read(struct call *call, bool *wrong)
{
    return find_typed_read(call, call->argv[1], call->hash, OBJECT_STREAM, wrong);
}

void xlen_command(struct call *call)
{
    bool wrong;
    const struct object *object = find_stream_read(call, &wrong);
    if (!wrong) {
        reply_integer(call->reply, object == NULL ? 0 : (int64_t)object_stream(object)->count);
    }
}

/* ---- ranges ---- */

struct range {
    struct stream_id from, to; /* both included */
    uint64_t limit;
};

static bool range_parse(struct call *call, bool back, struct range *out)
{
    out->limit = UINT64_MAX;
    if (!stream_range_first(call, back ? 3 : 2, &out->from) ||
        !stream_range_last(call, back ? 2 : 3, &out->to)) {
        return false;
    }
    for (size_t i = 4; i < call->argc; i += 2) {
        int64_t count;
        if (!call_argument_is(call, i, "count") || i + 1 == call->argc) {
            call_reply_syntax_error(call);
            return false;
        }
        if (!call_argument_int64(call, i + 1, &count)) {
            return false;
        }
        out->limit = count < 0 ? 0 : (uint64_t)count;
    }
    return true;
}

static void reply_range(struct call *call, bool back)
{
    struct range range;
    bool wrong;
    if (!range_parse(call, back, &range)) {
        return;
    }
    const struct object *object = find_stream_read(call, &wrong);
    if (wrong) {
        return;
    }
    if (object != NULL && range.limit == 0) {
        reply_null_array(call->reply);
        return;
    }
    const struct stream *stream = object == NULL ? NULL : object_stream(object);
    const uint64_t count =
        stream == NULL ? 0 : stream_count_between(stream, range.from, range.to, range.limit);
    if (count > 0 && defer_members(call, object, count, stream->count)) {
        return;
    }
    reply_array(call->reply, count);
    if (count > 0) {
        struct stream_cursor cursor;
        stream_cursor_init(&cursor, stream, back ? range.to : range.from, back);
        stream_reply_entries(call, &cursor, count);
    }
}

void xrange_command(struct call *call)
{
    reply_range(call, false);
}

void xrevrange_command(struct call *call)
{
    reply_range(call, true);
}

/* ---- changes ---- */

void xdel_command(struct call *call)
{
    bool wrong;
    struct object *object = call_find_typed(call, call->argv[1], call->hash, OBJECT_STREAM, &wrong);
    if (wrong) {
        return;
    }
    struct stream_id id;
    int64_t deleted = 0;
    if (object == NULL) {
        reply_integer(call->reply, 0);
        return;
    }
    for (size_t i = 2; i < call->argc; i++) {
        if (!stream_id_argument(call, i, &id)) {
            return;
        }
    }
    if (call_defer(call, call->argc) ||
        defer_removal(call, object, call->argc - 2, object_stream(object)->count)) {
        return;
    }
    for (size_t i = 2; i < call->argc; i++) {
        (void)!stream_id_parse(call->argv[i], 0, &id);
        deleted += keyspace_stream_delete(call->keys, call->argv[1], call->hash, id) ? 1 : 0;
    }
    if (deleted > 0) {
        keyspace_touch(call->keys, object);
        call_effect_verbatim(call);
    }
    reply_integer(call->reply, deleted);
}

struct settings {
    struct stream_id last_id;
    int64_t entries_added; /* -1 = not given */
    struct stream_id max_deleted_id;
};

static bool settings_parse(struct call *call, struct settings *out)
{
    *out = (struct settings){.entries_added = -1};
    if (!stream_id_argument(call, 2, &out->last_id)) {
        return false;
    }
    for (size_t i = 3; i < call->argc; i += 2) {
        const bool more = i + 1 < call->argc;
        if (more && call_argument_is(call, i, "entriesadded")) {
            if (!call_argument_int64(call, i + 1, &out->entries_added)) {
                return false;
            }
            if (out->entries_added < 0) {
                reply_error(call->reply, "ERR entries_added must be positive");
                return false;
            }
        } else if (more && call_argument_is(call, i, "maxdeletedid")) {
            if (!stream_id_argument(call, i + 1, &out->max_deleted_id)) {
                return false;
            }
            if (stream_id_compare(out->last_id, out->max_deleted_id) < 0) {
                reply_error(call->reply, "ERR The ID specified in XSETID is smaller than the "
                                         "provided max_deleted_entry_id");
                return false;
            }
        } else {
            call_reply_syntax_error(call);
            return false;
        }
    }
    return true;
}

static const char *settings_wrong(const struct stream *stream, const struct settings *settings)
{
    if (stream_id_compare(settings->last_id, stream->max_deleted_id) < 0) {
        return "The ID specified in XSETID is smaller than current max_deleted_entry_id";
    }
    if (stream->count > 0 && stream_id_compare(settings->last_id, stream_top_id(stream)) < 0) {
        return "The ID specified in XSETID is smaller than the target stream top item";
    }
    if (stream->count > 0 && settings->entries_added >= 0 &&
        (uint64_t)settings->entries_added < stream->count) {
        return "The entries_added specified in XSETID is smaller than the target stream length";
    }
    return NULL;
}

/* No group can have read more entries than the stream has had. Each change is an effect of its own.
 * For stored files: the effect XSETID leaves the groups alone, as in the logs of 0.8.0. */
static void clamp_groups(struct call *call, struct stream *stream)
{
    for (size_t i = 0; i < groups_count(stream->groups); i++) {
        struct stream_group *group = groups_at(stream->groups, i);
        const int64_t entries_read = stream_clamp_read(stream, group->entries_read);
        if (entries_read == group->entries_read) {
            continue;
        }
        group_touch(group);
        group->entries_read = entries_read;
        char id_text[STREAM_ID_TEXT_SIZE], read_text[NUMBER_INT64_SIZE];
        const struct bytes argv[] = {BYTES_LITERAL("XGROUP"),
                                     BYTES_LITERAL("SETID"),
                                     call->argv[1],
                                     group_name(group),
                                     {id_text, stream_id_format(id_text, group->last_id)},
                                     BYTES_LITERAL("ENTRIESREAD"),
                                     {read_text, format_int64(read_text, entries_read)}};
        call_effect_without_event(call, 7, argv);
    }
}

void xsetid_command(struct call *call)
{
    struct settings settings;
    bool wrong;
    if (!settings_parse(call, &settings)) {
        return;
    }
    const struct object *object =
        call_find_typed(call, call->argv[1], call->hash, OBJECT_STREAM, &wrong);
    if (wrong) {
        return;
    }
    const char *error =
        object == NULL ? "no such key" : settings_wrong(object_stream(object), &settings);
    if (error != NULL) {
        reply_error(call->reply, "ERR %s", error);
        return;
    }
    const bool clamps = settings.entries_added >= 0 && !call->applying;
    if (clamps && call_defer(call, groups_count(object_stream(object)->groups))) {
        return;
    }
    struct stream *stream = keyspace_stream_change(call->keys, call->argv[1], call->hash);
    stream->last_id = settings.last_id;
    if (settings.entries_added >= 0) {
        stream->entries_added = (uint64_t)settings.entries_added;
    }
    if (!stream_id_is_zero(settings.max_deleted_id)) {
        stream->max_deleted_id = settings.max_deleted_id;
    }
    if (clamps) {
        clamp_groups(call, stream);
    }
    keyspace_stream_changed(call->keys, stream);
    call_effect_verbatim(call);
    reply_ok(call->reply);
}
