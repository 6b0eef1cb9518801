#include "node/store/types/stream/stream_claimable.h"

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

/* Entries are walked by id. Each time that enough are found, the walk narrows to entries that are
 * older than those. Since deliveries mostly follow the ids, it then skips nearly all others. */
static bool find_idle(const struct claim_terms *terms, uint64_t limit, uint64_t steps,
                      struct buf *out)
{
    const size_t first = buf_size(out) / ITEM_SIZE;
    uint64_t latest_ms = latest_delivery_ms(terms, terms->now_ms);
    struct group_cursor cursor = idle_entries(terms, latest_ms);
    struct group_pending pending;
    uint64_t found = 0;
    while (!out->failed && group_next_idle(&cursor, latest_ms, &pending)) {
        if (steps-- == 0) {
            return false;
        }
        if (pending.consumer == NULL || !exists(terms, pending.id)) {
            continue;
        }
        buf_append(out, &pending, ITEM_SIZE);
        if (++found % limit == 0 && !out->failed) {
            keep_oldest(out, first, limit);
            memcpy(&pending, buf_tail(out) - ITEM_SIZE, ITEM_SIZE);
            if (pending.delivered_ms == 0) {
                break;
            }
            latest_ms = pending.delivered_ms - 1;
        }
    }
    keep_oldest(out, first, limit);
    return true;
}

bool claimable_find(const struct claim_terms *terms, uint64_t limit, uint64_t steps,
                    struct buf *out)
{
    struct group_pending released;
    for (bool more = group_first_released(terms->group, &released); more && limit > 0;
         more = group_next_released(terms->group, &released)) {
        if (steps-- == 0) {
            return false;
        }
        if (exists(terms, released.id)) {
            buf_append(out, &released, ITEM_SIZE);
            limit--;
        }
    }
    return limit == 0 || find_idle(terms, limit, steps, out);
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
