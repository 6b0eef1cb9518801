#include "node/store/keys/large_slots.h"

#include "node/store/keys/keyspace.h"

#include <stdlib.h>

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)
#define STORE(field, value) atomic_store_explicit(&(field), value, memory_order_relaxed)

struct large_slots *large_slots_create(void)
{
    struct large_slots *slots = malloc(sizeof(*slots));
    if (slots != NULL) {
        atomic_init(&slots->is_counting, false);
        atomic_init(&slots->counted_ms, 0);
        atomic_init(&slots->filled, 0);
        atomic_init(&slots->count, 0);
        atomic_init(&slots->surplus, 0);
    }
    return slots;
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

void large_slots_count(const struct store *store, const struct store *beside)
{
    struct large_slots *slots = store->large_slots;
    if (atomic_exchange(&slots->is_counting, true)) {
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
            STORE(slots->entries[count], surplus << SLOT_BITS | (64 * word + at));
            count++;
        }
    }
    atomic_store_explicit(&slots->count, count, memory_order_release);
    atomic_store_explicit(&slots->surplus, surplus, memory_order_release);
    STORE(slots->filled, filled);
    STORE(slots->counted_ms, eviction_now_ms(store->eviction));
    atomic_store(&slots->is_counting, false);
}

static uint64_t end_of(const struct large_slots *slots, size_t index)
{
    return LOAD(slots->entries[index]) >> SLOT_BITS;
}

struct drawn_slot large_slots_draw(const struct large_slots *slots, double place)
{
    const uint64_t key = (uint64_t)place;
    size_t index = 0;
    for (size_t left = atomic_load_explicit(&slots->count, memory_order_acquire); left > 1;) {
        const size_t half = left / 2;
        index += end_of(slots, index + half - 1) <= key ? half : 0;
        left -= half;
    }
    const uint64_t entry = LOAD(slots->entries[index]);
    const uint64_t begin = index == 0 ? 0 : end_of(slots, index - 1);
    const uint64_t end = entry >> SLOT_BITS;
    const bool is_within = begin <= key && key < end; /* false beside a count */
    return (struct drawn_slot){.slot = (unsigned)(entry % SLOT_COUNT),
                               .part =
                                   is_within ? (place - (double)begin) / (double)(end - begin) : 0};
}
