#include "node/store/keys/surplus_list.h"

#include "node/store/keys/keyspace.h"

#include <stdlib.h>

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)
#define STORE(field, value) atomic_store_explicit(&(field), value, memory_order_relaxed)

struct surplus_list *surplus_list_create(void)
{
    struct surplus_list *list = malloc(sizeof(*list));
    if (list != NULL) {
        atomic_init(&list->is_counting, false);
        atomic_init(&list->counted_ms, 0);
        atomic_init(&list->filled, 0);
        atomic_init(&list->count, 0);
        atomic_init(&list->surplus, 0);
    }
    return list;
}

/* The 64 slots of one word of a bitmap. */
struct word_tally {
    uint64_t filled, large;
    uint64_t surplus[64]; /* not initialized unless the slot is large */
};

static void add_database(struct word_tally *tally, const struct database *database, unsigned word)
{
    const uint64_t filled = LOAD(database->filled[word]);
    tally->filled |= filled;
    for (uint64_t left = filled; left != 0; left &= left - 1) {
        const unsigned at = (unsigned)__builtin_ctzll(left);
        const size_t surplus = surplus_of(table_count(&database->keyspaces[64 * word + at].table));
        if (surplus > 0) {
            const uint64_t bit = UINT64_C(1) << at;
            tally->surplus[at] = surplus + ((tally->large & bit) != 0 ? tally->surplus[at] : 0);
            tally->large |= bit;
        }
    }
}

static void add_store(struct word_tally *tally, const struct store *store, unsigned word)
{
    const unsigned count = store == NULL ? 0 : LOAD(store->database_count);
    for (unsigned i = 0; i < count; i++) {
        const struct database *database =
            atomic_load_explicit(&store->databases[i], memory_order_acquire);
        if (database != NULL) {
            add_database(tally, database, word);
        }
    }
}

void surplus_list_count(const struct store *store, const struct store *beside)
{
    struct surplus_list *list = store->surplus_list;
    if (atomic_exchange(&list->is_counting, true)) {
        return;
    }
    uint32_t filled = 0;
    uint32_t count = 0;
    uint64_t surplus = 0;
    for (unsigned word = 0; word < FILLED_WORDS; word++) {
        struct word_tally tally;
        tally.filled = tally.large = 0;
        add_store(&tally, store, word);
        add_store(&tally, beside, word);
        filled += (uint32_t)__builtin_popcountll(tally.filled);
        for (uint64_t left = tally.large; left != 0; left &= left - 1) {
            const unsigned at = (unsigned)__builtin_ctzll(left);
            surplus += tally.surplus[at];
            STORE(list->entries[count], surplus << SLOT_BITS | (64 * word + at));
            count++;
        }
    }
    atomic_store_explicit(&list->count, count, memory_order_release);
    atomic_store_explicit(&list->surplus, surplus, memory_order_release);
    STORE(list->filled, filled);
    STORE(list->counted_ms, eviction_now_ms(store->eviction));
    atomic_store(&list->is_counting, false);
}

static uint64_t end_of(const struct surplus_list *list, size_t index)
{
    return LOAD(list->entries[index]) >> SLOT_BITS;
}

struct drawn_slot surplus_list_draw(const struct surplus_list *list, double place)
{
    const uint64_t key = (uint64_t)place;
    size_t index = 0;
    for (size_t left = atomic_load_explicit(&list->count, memory_order_acquire); left > 1;) {
        const size_t half = left / 2;
        index += end_of(list, index + half - 1) <= key ? half : 0;
        left -= half;
    }
    const uint64_t entry = LOAD(list->entries[index]);
    const uint64_t begin = index == 0 ? 0 : end_of(list, index - 1);
    const uint64_t end = entry >> SLOT_BITS;
    const bool is_within = begin <= key && key < end; /* false beside a count */
    return (struct drawn_slot){.slot = (unsigned)(entry % SLOT_COUNT),
                               .part =
                                   is_within ? (place - (double)begin) / (double)(end - begin) : 0};
}
