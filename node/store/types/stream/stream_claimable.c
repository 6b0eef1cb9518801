#include "node/store/types/stream/stream_claimable.h"

#include "base/min_max.h"
#include "node/store/algorithms/partial_sort.h"

#define ITEM_SIZE sizeof(struct group_pending)

/* The latest delivery time of an entry that is claimable at `at_ms`. */
static uint64_t latest_delivery_ms(const struct claim_terms *terms, uint64_t at_ms)
{
    if (terms->idle_ms == 0) {
        return UINT64_MAX; /* whatever the clock of an earlier primary said */
    }
    return at_ms > terms->idle_ms ? at_ms - terms->idle_ms : 0;
}

static bool exists(const struct claim_terms *terms, struct stream_id id)
{
    struct stream_entry entry;
    return stream_find(terms->stream, id, &entry);
}

/* Begins at the stream's first entry, because many trimmed entries may still be pending. */
static struct group_cursor idle_entries(const struct claim_terms *terms, uint64_t latest_ms)
{
    const struct stream *stream = terms->stream;
    return group_idle_from(terms->group, NULL,
                           stream->count == 0 ? STREAM_ID_MAX : stream_first_id(stream), latest_ms);
}

static int by_delivery(const void *a, const void *b)
{
    const struct group_pending *left = a, *right = b;
    if (left->delivered_ms != right->delivered_ms) {
        return left->delivered_ms < right->delivered_ms ? -1 : 1;
    }
    return stream_id_compare(left->id, right->id);
}

/* Sorts the items from index `first` on, and keeps `limit` of those. */
static void keep_oldest(struct buf *items, size_t first, uint64_t limit)
{
    const size_t count = buf_size(items) / ITEM_SIZE - first;
    const size_t kept = count < limit ? count : (size_t)limit;
    if (count > 0) {
        partial_sort(buf_head(items) + first * ITEM_SIZE, count, ITEM_SIZE, kept, by_delivery);
        items->end -= (count - kept) * ITEM_SIZE;
    }
}

struct search {
    const struct claim_terms *terms;
    uint64_t steps_left;
    size_t deleted_max;
    struct stream_id unlisted; /* the deleted entries below this id are in `out` already */
    struct claim_findings *out;
};

/* Trimming leaves deleted entries at the beginning, where idle_entries does not look. */
static void list_leading_deleted(struct search *search)
{
    struct claim_findings *out = search->out;
    struct group_cursor cursor = group_pending_from(search->terms->group, NULL, STREAM_ID_MIN);
    struct group_pending pending;
    while (out->deleted_count < search->deleted_max && group_next_pending(&cursor, &pending)) {
        if (exists(search->terms, pending.id)) {
            search->unlisted = pending.id;
            return;
        }
        out->deleted[out->deleted_count++] = pending.id;
    }
    search->deleted_max = out->deleted_count; /* the list is full, or has all pending entries */
}

/* Adds a pending entry to the claimable ones, and returns true; or else to the deleted ones. */
static bool take(struct search *search, const struct group_pending *pending)
{
    struct claim_findings *out = search->out;
    if (exists(search->terms, pending->id)) {
        buf_append(&out->claimable, pending, ITEM_SIZE);
        return true;
    }
    if (out->deleted_count < search->deleted_max &&
        stream_id_compare(pending->id, search->unlisted) >= 0) {
        out->deleted[out->deleted_count++] = pending->id;
    }
    return false;
}

/* Entries are walked by id. Each time that enough are found, the walk narrows to entries that are
 * older than those. Since deliveries mostly follow the ids, it then skips nearly all others. */
static bool find_idle(struct search *search, uint64_t limit)
{
    struct buf *items = &search->out->claimable;
    const size_t first = buf_size(items) / ITEM_SIZE;
    uint64_t latest_ms = latest_delivery_ms(search->terms, search->terms->now_ms);
    struct group_cursor cursor = idle_entries(search->terms, latest_ms);
    struct group_pending pending;
    uint64_t found = 0;
    while (!items->failed && group_next_idle(&cursor, latest_ms, &pending)) {
        if (search->steps_left-- == 0) {
            return false;
        }
        if (pending.consumer == NULL || !take(search, &pending)) {
            continue;
        }
        if (++found % limit == 0 && !items->failed) {
            keep_oldest(items, first, limit);
            memcpy(&pending, buf_tail(items) - ITEM_SIZE, ITEM_SIZE);
            if (pending.delivered_ms == 0) {
                break;
            }
            latest_ms = pending.delivered_ms - 1;
        }
    }
    keep_oldest(items, first, limit);
    return true;
}

bool claimable_find(const struct claim_terms *terms, uint64_t limit, uint64_t steps,
                    struct claim_findings *out)
{
    struct search search = {.terms = terms,
                            .steps_left = steps,
                            .deleted_max = (size_t)min_u64(limit, CLAIM_DELETED_MAX),
                            .out = out};
    struct group_pending released;
    list_leading_deleted(&search);
    for (bool more = group_first_released(terms->group, &released); more && limit > 0;
         more = group_next_released(terms->group, &released)) {
        if (search.steps_left-- == 0) {
            return false;
        }
        limit -= take(&search, &released) ? 1 : 0;
    }
    return limit == 0 || find_idle(&search, limit);
}

uint64_t claimable_in_ms(const struct claim_terms *terms, uint32_t horizon_ms)
{
    const uint64_t idle_now_ms = latest_delivery_ms(terms, terms->now_ms);
    uint64_t latest_ms = latest_delivery_ms(terms, terms->now_ms + horizon_ms);
    uint64_t soonest_ms = horizon_ms;
    struct group_cursor cursor = idle_entries(terms, latest_ms);
    struct group_pending pending;
    while (group_next_idle(&cursor, latest_ms, &pending)) {
        if (!exists(terms, pending.id)) {
            continue;
        }
        if (pending.delivered_ms <= idle_now_ms) {
            return 0;
        }
        soonest_ms = pending.delivered_ms + terms->idle_ms - terms->now_ms;
        latest_ms = pending.delivered_ms - 1;
    }
    return soonest_ms;
}
