#include "node/search/index_room.h"

#include "node/core/budget_brake.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/search/search_state.h"

/* An entry of short, new words takes some 25 times their bytes. Even a tiny key gives enough for a
 * vector in a graph. */
#define CREDIT_FACTOR 32
#define CREDIT_SIZE_MIN 128
#define EXCESS_SHARE 16 /* of --memory */
#define WORKING_SHARE                                                                              \
    64 /* of --memory: what a document may take of the margin above WATERMARK_CEILING */
#define DEFINITIONS_SHARE 4 /* of --memory */
#define DOCUMENT_FACTOR 8   /* a document of short words takes so many times its key's size */

uint32_t index_room_credit(struct search_index *index, struct bytes key, size_t size)
{
    struct search *search = index->search;
    size_t sharers = 0;
    if (atomic_load_explicit(&search->observed_count, memory_order_relaxed) > 1) {
        struct prefix_walk walk = {.database = index->schema->database, .key = key};
        spin_lock(&search->lock);
        while (prefix_table_next(&search->prefixes, &walk) != NULL) {
            sharers++;
        }
        spin_unlock(&search->lock);
    }
    const uint64_t credit = CREDIT_FACTOR * (CREDIT_SIZE_MIN + size) / (sharers > 0 ? sharers : 1);
    return credit < UINT32_MAX ? (uint32_t)credit : UINT32_MAX;
}

bool index_room_for_definitions(const struct node *node)
{
    const uint64_t limit = ledger_watermark(node, WATERMARK_LIMIT);
    return limit == 0 || atomic_load(&node->search->bare_bytes) < limit / DEFINITIONS_SHARE;
}

bool index_room_may_read(struct node *node, struct read_wait *wait, struct key_to_read key,
                         uint64_t now_ms)
{
    const int64_t limit = (int64_t)ledger_watermark(node, WATERMARK_LIMIT);
    const int64_t working =
        DOCUMENT_FACTOR * (int64_t)(key.size < DOCUMENT_SIZE_MAX ? key.size : DOCUMENT_SIZE_MAX);
    if (limit == 0 || working <= limit / WORKING_SHARE || !node_may_evict(node)) {
        return true;
    }
    const struct budget budget = ledger_budget(node);
    const int64_t beside_keys = budget.sample + budget.unused + budget.freeing;
    /* For a document that outgrows the margin, index_room_judge has keys evicted. */
    const int64_t margin = budget_watermark(limit, WATERMARK_CEILING) - limit;
    struct overdraft overdraft = {.size = budget.stored + beside_keys +
                                          (working < margin ? working : margin),
                                  .lag = beside_keys - budget.overhead};
    if (!budget_brakes(limit, overdraft)) {
        /* Any other key may be smaller than the waiting one, and must not restart its wait. */
        if (key.is_found) {
            *wait = (struct read_wait){0};
        }
        return true;
    }
    if (now_ms >= wait->forget_at_ms) {
        wait->since_ms = now_ms;
    }
    wait->forget_at_ms = now_ms + BRAKE_MS;
    overdraft.waited_ms = (int64_t)now_ms - (int64_t)wait->since_ms;
    return !budget_brakes(limit, overdraft);
}

size_t index_room_bytes(const struct search_index *index, struct index_need need)
{
    const size_t margin = ledger_watermark(index->search->node, WATERMARK_LIMIT) / WORKING_SHARE;
    return need.growth + (need.working > margin ? need.working - margin : 0);
}

static size_t excess_with(const struct search_index *index, size_t more, size_t more_credit)
{
    const size_t bytes = atomic_load_explicit(&index->memory, memory_order_relaxed) + more;
    const size_t credit = index->bare_size + index_credit(index->entries) + more_credit;
    return bytes > credit ? bytes - credit : 0;
}

enum index_room index_room_judge(const struct search_index *index, struct index_need need)
{
    const struct node *node = index->search->node;
    const int64_t limit = (int64_t)ledger_watermark(node, WATERMARK_LIMIT);
    const size_t needed = index_room_bytes(index, need);
    if (limit == 0 || needed <= need.credit / CREDIT_FACTOR / 2) {
        return INDEX_ROOM_FREE; /* whatever has admitted the key covers so little too */
    }
    const int64_t bytes = (int64_t)needed - (int64_t)index->rebuild.awaited;
    const size_t excess = excess_with(index, needed, need.credit);
    /* Eviction leaves a little memory free, which must not count. */
    if (excess > index->excess && bytes + limit / EXCESS_SHARE > ledger_free(node) &&
        (int64_t)(atomic_load(&index->search->excess) - index->excess + excess) >
            limit / EXCESS_SHARE) {
        return INDEX_ROOM_NONE;
    }
    const int64_t full = atomic_load_explicit(&node->ledger.indexed_max, memory_order_relaxed);
    return node_stored_memory(node) + bytes <= full             ? INDEX_ROOM_FREE
           : node_may_evict(node) && (int64_t)needed < full / 2 ? INDEX_ROOM_LATER
                                                                : INDEX_ROOM_NONE;
}

void index_room_await_pages(struct search_index *index, struct worker *thread, size_t growth,
                            struct reservation *pages)
{
    const uint64_t limit = ledger_watermark(thread->node, WATERMARK_LIMIT);
    if (!thread->is_helper || limit == 0 || growth <= limit / WORKING_SHARE) {
        return;
    }
    index->rebuild.awaited = 0; /* the reservation takes its place */
    index_room_account(index);
    /* No more keys are evicted: their entries could not be freed meanwhile. */
    const struct need need = {.account = ACCOUNT_COPIES,
                              .kind = NEED_SOON,
                              .bytes = (int64_t)growth,
                              .spared = INT64_MAX / 2};
    const enum room room = ledger_reserve(thread, pages, &(struct ledger_waiter){0}, need);
    assert(room == ROOM_GRANTED);
}

void index_room_account(struct search_index *index)
{
    const bool exists = index->entries != NULL;
    const size_t bytes = exists ? sizeof(*index) + index_memory(index->entries) : 0;
    const size_t accounted = exists ? bytes + index->rebuild.awaited : 0;
    atomic_store_explicit(&index->memory, bytes, memory_order_relaxed);
    atomic_store_explicit(&index->entry_count, exists ? index_count(index->entries) : 0,
                          memory_order_relaxed);
    store_account_derived(index->search->node->store,
                          (int64_t)accounted - (int64_t)index->accounted);
    index->accounted = accounted;
    const size_t excess = exists ? excess_with(index, 0, 0) : 0;
    if (excess != index->excess) {
        atomic_fetch_add(&index->search->excess, excess - index->excess);
        index->excess = excess;
    }
}
