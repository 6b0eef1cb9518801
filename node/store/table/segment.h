/*
 * One hash table with at most about a thousand objects: the whole table of an ordinary slot, or a
 * piece of a very large one. Internal to the store; the caller holds the slot's lock.
 *
 *      entry:    tag, 20 bits | address / 8, 44 bits                   0 = empty
 *      entries:  [ 03.. | 07.. |  0  | 3a.. | 3a.. | 41.. |  0  | ... ]   ordered by tag, with gaps
 *      expiries: [  0   | time |  0  | time | time |  0   |  0  | ... ]   after them; or none
 *
 * The tag is a part of the hash. An entry's home is its tag, scaled to the size of the table. So a
 * table is always in the order of the hash, and therefore
 *
 *      - may have any size: it grows by an eighth when it is seven eighths full
 *      - is resized without looking at any object
 *      - keeps no marks of deleted entries
 *      - is scanned with a cursor that is a place in the hash, not in the table
 *
 * A lookup walks from the home to the first greater tag, usually within one cache line.
 *
 * Expiry times are stored after the entries, in the same block. They are there from the first
 * object that expires until the table is rebuilt without any. An object itself only says whether it
 * expires, and the sweep finds the times without looking at objects.
 *
 * Ordered linear probing: Amble and Knuth 1974, "Ordered hash tables".
 */
#ifndef TORC_NODE_STORE_TABLE_SEGMENT_H
#define TORC_NODE_STORE_TABLE_SEGMENT_H

#include "node/store/freeing.h"
#include "node/store/table/expiries.h"
#include "node/store/table/object.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* User space has 47 bits on x86-64 and 48 on ARM64. Alignment makes three of them zero. */
#ifdef __x86_64__
#define ADDRESS_BITS 44
#else
#define ADDRESS_BITS 45
#endif
#define TAG_BITS (64 - ADDRESS_BITS)
#define WINDOW_STEP 4u       /* bits the window moves by: one split in four reads the objects */
#define SEGMENT_DENSE_MAX 8u /* one cache line; tables up to that have no gaps */
#define SEGMENT_GROUP 8u     /* entries that a lookup compares at once */
#define SEGMENT_LEAP 16u     /* after so many entries, a lookup calls segment_leap */
#define SEGMENT_NOT_FOUND SIZE_MAX
#define SEGMENT_PREFETCH_AHEAD 8u /* how far ahead of a walk objects are prefetched */
#define EXPIRY_NONE UINT64_MAX

static_assert(sizeof(void *) == 8, "an entry is one word: a tag and an address");

struct segment {
    _Atomic(uint64_t *) entries; /* NULL while capacity is 0 */
    uint64_t next_expiry_ms;     /* no object expires before; EXPIRY_NONE = none expires */
    _Atomic uint32_t span; /* homes are 0 .. span-1; the rest holds what is pushed beyond them */
    uint32_t capacity;     /* entries allocated */
    uint32_t count;        /* entries in use */
    uint8_t depth;         /* high bits of the hash that all keys here share */
    bool pinned;           /* a walk is under way: entries may be removed, but the table stays */
    uint8_t expiry_size;   /* size of each expiry, see expiries.h; 0 = none are stored */
};

/* The entries of a table or of a part of one, ordered by tag with zeros between, and their
 * expiries. */
struct entry_run {
    uint64_t *entries;
    struct expiries expiries;
    size_t length;
};

static inline uint64_t *segment_entries(const struct segment *segment)
{
    return atomic_load_explicit(&segment->entries, memory_order_relaxed);
}

/* The expiries that are stored after `capacity` entries; there may be none. */
static inline struct expiries entries_expiries(const uint64_t *entries, size_t capacity,
                                               unsigned expiry_size)
{
    uintptr_t behind = (uintptr_t)entries + capacity * sizeof(entries[0]);
    return (struct expiries){(uint8_t *)behind, expiry_size};
}

static inline struct expiries segment_expiries(const struct segment *segment)
{
    return entries_expiries(segment_entries(segment), segment->capacity, segment->expiry_size);
}

static inline struct entry_run segment_run(const struct segment *segment)
{
    return (struct entry_run){segment_entries(segment), segment_expiries(segment),
                              segment->capacity};
}

/* When the entry at that index expires; 0 = never. */
static inline uint64_t segment_expire_at_ms(const struct segment *segment, size_t at)
{
    return expiries_get(segment_expiries(segment), at);
}

/* False: call segment_widen first. */
static inline bool segment_fits_expiry(const struct segment *segment, uint64_t expire_at_ms)
{
    return expire_at_ms == 0 || expiry_size_for(expire_at_ms) <= segment->expiry_size;
}

static inline uint64_t entry_make(uint64_t tag, const struct object *object)
{
    assert(((uintptr_t)object & 7) == 0);
    assert((uintptr_t)object >> 3 >> ADDRESS_BITS == 0);
    return tag << ADDRESS_BITS | (uint64_t)((uintptr_t)object >> 3);
}

static inline struct object *entry_object(uint64_t entry)
{
    return (struct object *)(uintptr_t)((entry & (((uint64_t)1 << ADDRESS_BITS) - 1)) << 3);
}

static inline uint64_t entry_tag(uint64_t entry)
{
    return entry >> ADDRESS_BITS;
}

/* The first bit of the hash, from the top, that tags of that depth contain. It moves at every
 * fourth depth. */
static inline unsigned window_of_depth(unsigned depth)
{
    return depth & ~(WINDOW_STEP - 1);
}

static inline uint64_t tag_at_depth(unsigned depth, uint64_t hash)
{
    return (hash << window_of_depth(depth)) >> ADDRESS_BITS;
}

static inline size_t home_at_depth(unsigned depth, uint64_t tag, uint32_t span)
{
    /* Shifts out the tag's bits that all keys here share. */
    uint32_t place = (uint32_t)(tag << (32 - TAG_BITS + (depth & (WINDOW_STEP - 1))));
    return (size_t)(((uint64_t)place * span) >> 32);
}

static inline uint64_t segment_tag(const struct segment *segment, uint64_t hash)
{
    return tag_at_depth(segment->depth, hash);
}

static inline size_t segment_home(const struct segment *segment, uint64_t tag)
{
    return home_at_depth(segment->depth, tag,
                         atomic_load_explicit(&segment->span, memory_order_relaxed));
}

/* A bit for each of the SEGMENT_GROUP entries with that tag. Has no branch that could be
 * mispredicted. */
static inline unsigned entries_with_tag(const uint64_t *entries, uint64_t tag)
{
#ifdef __SSE2__
    /* Compares the upper halves of the entries, four in a register: they hold the tag above the
     * address. */
    const __m128i *from = (const __m128i *)(const void *)entries;
    __m128i wanted = _mm_set1_epi32((int)tag);
    __m128i match[2];
    for (int i = 0; i < 2; i++) {
        __m128 a = _mm_castsi128_ps(_mm_loadu_si128(from + 2 * i));
        __m128 b = _mm_castsi128_ps(_mm_loadu_si128(from + 2 * i + 1));
        __m128i upper = _mm_castps_si128(_mm_shuffle_ps(a, b, _MM_SHUFFLE(3, 1, 3, 1)));
        match[i] = _mm_cmpeq_epi32(_mm_srli_epi32(upper, ADDRESS_BITS - 32), wanted);
    }
    __m128i match16 = _mm_packs_epi32(match[0], match[1]);
    return (unsigned)_mm_movemask_epi8(_mm_packs_epi16(match16, _mm_setzero_si128()));
#else
    unsigned match = 0;
    for (unsigned i = 0; i < SEGMENT_GROUP; i++) {
        match |= (unsigned)(entry_tag(entries[i]) == tag) << i;
    }
    return match;
#endif
}

/*
 * Looks at the next group of entries, from the tag's home on. *at is where to look; the call
 * advances it. Each bit of *match, counted from *from, is an entry with that tag. False if there
 * are no further ones: after a gap or a greater tag come only greater tags.
 */
static inline bool segment_next_group(const struct segment *segment, uint64_t tag, size_t *at,
                                      size_t *from, unsigned *match)
{
    const uint64_t *entries = segment_entries(segment);
    size_t capacity = segment->capacity;
    if (*at >= capacity) {
        return false;
    }
    if (TORC_UNLIKELY(capacity < SEGMENT_GROUP)) {
        *from = 0;
        *match = 0;
        for (unsigned i = 0; i < capacity; i++) {
            *match |= (unsigned)(entries[i] != 0 && entry_tag(entries[i]) == tag) << i;
        }
        *at = capacity;
        return true;
    }
    *from = *at + SEGMENT_GROUP <= capacity ? *at : capacity - SEGMENT_GROUP;
    *match = entries_with_tag(entries + *from, tag);
    uint64_t last = entries[*from + SEGMENT_GROUP - 1];
    *at = last == 0 || entry_tag(last) > tag ? capacity : *from + SEGMENT_GROUP;
    return true;
}

static inline bool segment_has_lower(const struct segment *segment, uint64_t tag, size_t at)
{
    const uint64_t entry = at < segment->capacity ? segment_entries(segment)[at] : 0;
    return entry != 0 && entry_tag(entry) < tag;
}

/* Skips most entries with a lower tag, by exponential search. Long walks happen during a refill:
 * keys arrive in the order of their hashes, so they crowd at the front until the table is
 * complete. */
static inline size_t segment_leap(const struct segment *segment, uint64_t tag, size_t at)
{
    size_t step = SEGMENT_GROUP;
    for (; segment_has_lower(segment, tag, at + step); step *= 2) {
        at += step;
    }
    for (step /= 2; step >= SEGMENT_GROUP / 2; step /= 2) {
        at += segment_has_lower(segment, tag, at + step) ? step : 0;
    }
    return at;
}

/* Index of the entry with that key; SEGMENT_NOT_FOUND if there is none. */
static inline size_t segment_find(const struct segment *segment, struct bytes key, uint64_t hash)
{
    const uint64_t *entries = segment_entries(segment);
    uint64_t tag = segment_tag(segment, hash);
    const size_t home = segment_home(segment, tag);
    size_t at = home;
    size_t from;
    unsigned match;
    while (segment_next_group(segment, tag, &at, &from, &match)) {
        for (; match != 0; match &= match - 1) {
            size_t found = from + (size_t)__builtin_ctz(match);
            if (entries[found] != 0 && object_has_key(entry_object(entries[found]), key)) {
                return found;
            }
        }
        if (TORC_UNLIKELY(at == home + SEGMENT_LEAP)) {
            at = segment_leap(segment, tag, at);
        }
    }
    return SEGMENT_NOT_FOUND;
}

/* Index of an object's entry, which must exist. */
static inline size_t segment_find_object(const struct segment *segment, const struct object *object,
                                         uint64_t hash)
{
    const uint64_t *entries = segment_entries(segment);
    uint64_t tag = segment_tag(segment, hash);
    uint64_t entry = entry_make(tag, object);
    size_t at = segment_home(segment, tag);
    while (entries[at] != entry) {
        at++;
        assert(at < segment->capacity);
    }
    return at;
}

/* The entry that segment_find will most likely look at for that hash; SEGMENT_NOT_FOUND if there is
 * none. */
static inline size_t segment_likely(const struct segment *segment, uint64_t hash)
{
    uint64_t tag = segment_tag(segment, hash);
    size_t at = segment_home(segment, tag);
    size_t from;
    unsigned match;
    while (segment_next_group(segment, tag, &at, &from, &match)) {
        if (match != 0) {
            return from + (size_t)__builtin_ctz(match);
        }
    }
    return SEGMENT_NOT_FOUND;
}

static inline struct object *segment_object(const struct segment *segment, size_t at)
{
    return entry_object(segment_entries(segment)[at]);
}

/* Sets when the object at that index expires; 0 = never. There must be room: see
 * segment_fits_expiry. */
static inline void segment_set_expiry(struct segment *segment, size_t at, uint64_t expire_at_ms)
{
    expiries_set(segment_expiries(segment), at, expire_at_ms);
    object_set_expires(segment_object(segment, at), expire_at_ms != 0);
}

/* For a walk over all entries: prefetches an object that comes soon. */
static inline void segment_prefetch_ahead(const struct segment *segment, size_t at)
{
    if (at + SEGMENT_PREFETCH_AHEAD < segment->capacity) {
        __builtin_prefetch(segment_object(segment, at + SEGMENT_PREFETCH_AHEAD));
    }
}

/* The first hash that belongs to the same segment as `hash`. */
static inline uint64_t segment_first_hash(const struct segment *segment, uint64_t hash)
{
    return segment->depth == 0 ? 0 : hash >> (64 - segment->depth) << (64 - segment->depth);
}

/* The first hash after that segment; 0 after the last segment. */
static inline uint64_t segment_end_hash(const struct segment *segment, uint64_t hash)
{
    return segment->depth == 0
               ? 0
               : segment_first_hash(segment, hash) + ((uint64_t)1 << (64 - segment->depth));
}

/* Bytes of the segment's table. */
size_t segment_memory(const struct segment *segment);

void segment_init(struct segment *segment, unsigned depth);
void segment_deinit(struct segment *segment); /* frees the table, not the objects */
/* Moves everything from one segment to an empty one of the same depth. */
void segment_take(struct segment *from, struct segment *to);
/* Frees some of the objects and, after the last one, the table: see freeing.h. At the end the
 * segment is as after segment_init. `are_members`: see table_free_members. */
bool segment_free_some(struct segment *segment, struct freeing *freeing, bool are_members);
/* The same for a piece of a very large table. NULL if there is no memory; segment_destroy accepts
 * NULL. */
struct segment *segment_create(unsigned depth);
void segment_destroy(struct segment *segment);

/* Adds an object with a new key; it expires then, 0 = never. False if there is no room at its
 * place, or none for its expiry. */
bool segment_insert(struct segment *segment, uint64_t hash, struct object *object,
                    uint64_t expire_at_ms);
void segment_remove(struct segment *segment, size_t at);

/*
 * Replaces the table by a new one for at least `capacity` entries. The new table gets the `count`
 * entries of `from`, which may be the old table itself, and their expiries, if any. Capacity 0: no
 * table. 0 or TORC_ENOMEM (nothing changed).
 */
int segment_rebuild(struct segment *segment, const struct entry_run *from, size_t count,
                    size_t capacity) TORC_MUST_USE;
/* Makes the table one step larger, with room for that expiry. 0 or TORC_ENOMEM (nothing
 * changed). */
int segment_grow(struct segment *segment, uint64_t expire_at_ms) TORC_MUST_USE;
/* Makes room for that expiry, without more entries. 0 or TORC_ENOMEM (nothing changed). */
int segment_widen(struct segment *segment, uint64_t expire_at_ms) TORC_MUST_USE;
/* True if so little of the table is used that it is worth making a smaller one. */
static inline bool segment_is_wasteful(const struct segment *segment)
{
    return segment->count == 0
               ? segment->capacity > 0
               : segment->capacity > SEGMENT_DENSE_MAX && segment->count < segment->capacity / 2;
}
/* Makes the table as small as its entries allow. 0 or TORC_ENOMEM (nothing changed). */
int segment_shrink(struct segment *segment) TORC_MUST_USE;
/* The initial capacity of a table with that many entries. */
size_t segment_capacity_for(size_t count);

#endif
