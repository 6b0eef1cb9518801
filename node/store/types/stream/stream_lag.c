#include "node/store/types/stream/stream_lag.h"

#include "base/min_max.h"

/* True if an entry behind that id may be missing, because XDEL has removed it. */
static bool has_gap_after(const struct stream *stream, struct stream_id id)
{
    return stream->count > 0 && !stream_id_is_zero(stream->max_deleted_id) &&
           stream_id_compare(id, stream->max_deleted_id) <= 0;
}

/* True if the stream has no gap: XDEL has removed no entry after the first entry. */
static bool is_whole(const struct stream *stream)
{
    return stream_id_is_zero(stream->max_deleted_id) ||
           stream_id_compare(stream->max_deleted_id, stream_first_id(stream)) < 0;
}

int64_t stream_entry_number(const struct stream *stream, struct stream_id id)
{
    if (stream->entries_added == 0) {
        return 0;
    }
    int beside_last = stream_id_compare(id, stream->last_id);
    if (beside_last == 0 || (stream->count == 0 && beside_last < 0)) {
        return (int64_t)stream->entries_added;
    }
    if (beside_last > 0 ||
        (!stream_id_is_zero(id) && stream_id_compare(id, stream->max_deleted_id) < 0)) {
        return GROUP_READ_UNKNOWN;
    }
    if (is_whole(stream)) {
        int beside_first = stream_id_compare(id, stream_first_id(stream));
        if (beside_first <= 0) {
            return (int64_t)(stream->entries_added - stream->count) + (beside_first == 0 ? 1 : 0);
        }
    }
    return GROUP_READ_UNKNOWN;
}

int64_t stream_entries_added(const struct stream *stream)
{
    return (int64_t)min_u64(stream->entries_added, INT64_MAX);
}

int64_t stream_clamp_read(const struct stream *stream, int64_t entries_read)
{
    const int64_t added = stream_entries_added(stream);
    return entries_read < added ? entries_read : added;
}

void group_advance(struct stream_group *group, const struct stream *stream, struct stream_id id)
{
    const bool skips_none = stream_id_compare(group->last_id, stream_first_id(stream)) >= 0 &&
                            !has_gap_after(stream, group->last_id);
    if (group->entries_read != GROUP_READ_UNKNOWN && skips_none) {
        group->entries_read = (int64_t)((uint64_t)group->entries_read + 1);
    } else if (stream->entries_added > 0) {
        group->entries_read = stream_entry_number(stream, id);
    }
    if (group->entries_read < 0) { /* a client has set a counter so high that it has wrapped */
        group->entries_read = GROUP_READ_UNKNOWN;
    }
    group->entries_read = stream_clamp_read(stream, group->entries_read);
    group->last_id = id;
}

bool group_lag(const struct stream_group *group, const struct stream *stream, uint64_t *lag)
{
    if (stream->count == 0 ||
        (is_whole(stream) && stream_id_compare(group->last_id, stream_first_id(stream)) < 0)) {
        *lag = stream->count; /* all that is left is unread */
        return true;
    }
    int64_t read = stream_clamp_read(stream, group->entries_read);
    if (read == GROUP_READ_UNKNOWN || has_gap_after(stream, group->last_id)) {
        read = stream_entry_number(stream, group->last_id);
    }
    *lag = stream->entries_added - (uint64_t)read;
    return read != GROUP_READ_UNKNOWN;
}
