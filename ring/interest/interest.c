#include "ring/interest/interest.h"

#include "base/codec.h"
#include "base/error.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define WHOLE 1 /* in a message: the set itself follows, not its changes */

static const uint8_t lengths[INTEREST_LENGTHS] = {0,  1,  2,  3,  4,  6,  8,  12,
                                                  16, 20, 24, 32, 40, 48, 56, 64};

static uint32_t place_of(enum listen_kind kind, struct bytes name)
{
    const uint64_t hash = XXH3_64bits_withSeed(name.data == NULL ? "" : name.data, name.size, kind);
    return (uint32_t)(hash % INTEREST_HASHED);
}

/* ---- patterns ---- */

static size_t plain_size(struct bytes pattern)
{
    size_t size = 0;
    while (size < pattern.size && strchr("*?[\\", pattern.data[size]) == NULL) {
        size++;
    }
    return size;
}

/* Index of the largest length that is at most `size`. */
static unsigned length_index(size_t size)
{
    unsigned index = INTEREST_LENGTHS - 1;
    while (lengths[index] > size) {
        index--;
    }
    return index;
}

struct bytes pattern_beginning(struct bytes pattern)
{
    return (struct bytes){pattern.data, lengths[length_index(plain_size(pattern))]};
}

size_t channel_beginnings(struct bytes name, struct bytes out[INTEREST_LENGTHS])
{
    size_t count = 0;
    while (count < INTEREST_LENGTHS && lengths[count] <= name.size) {
        out[count] = (struct bytes){name.data, lengths[count]};
        count++;
    }
    return count;
}

/* ---- of the node's own clients ---- */

static bool has(const uint64_t *set, uint32_t place)
{
    return (set[place / 64] >> place % 64 & 1) != 0;
}

static void turn(struct interest *interest, uint32_t place)
{
    interest->set[place / 64] ^= UINT64_C(1) << place % 64;
    interest->changed[++interest->version % INTEREST_CHANGES] = place;
}

static void add_place(struct interest *interest, uint32_t place)
{
    interest->counts[place]++;
    if (!has(interest->set, place)) {
        turn(interest, place);
    }
    interest->idle[place / 64] &= ~(UINT64_C(1) << place % 64);
}

void interest_add(struct interest *interest, enum listen_kind kind, struct bytes name)
{
    if (kind == LISTEN_PATTERN) {
        const struct bytes beginning = pattern_beginning(name);
        add_place(interest, INTEREST_HASHED + length_index(beginning.size));
        name = beginning;
    }
    add_place(interest, place_of(kind, name));
}

void interest_remove(struct interest *interest, enum listen_kind kind, struct bytes name)
{
    if (kind == LISTEN_PATTERN) {
        const struct bytes beginning = pattern_beginning(name);
        interest->counts[INTEREST_HASHED + length_index(beginning.size)]--;
        name = beginning;
    }
    interest->counts[place_of(kind, name)]--;
}

void interest_sweep(struct interest *interest)
{
    for (uint32_t word = 0; word < INTEREST_PLACES / 64; word++) {
        uint64_t idle = 0;
        for (uint32_t bit = 0; interest->set[word] != 0 && bit < 64; bit++) {
            const uint32_t place = word * 64 + bit;
            if (!has(interest->set, place) || interest->counts[place] > 0) {
                continue;
            }
            if (has(interest->idle, place)) {
                turn(interest, place);
            } else {
                idle |= UINT64_C(1) << bit;
            }
        }
        interest->idle[word] = idle;
    }
}

void interest_write(const struct interest *interest, uint64_t after, struct buf *out)
{
    const uint64_t count = interest->version - after;
    const bool whole =
        (after == 0 && count > 0) || after > interest->version || count > INTEREST_CHANGES;
    write_u64(out, after);
    write_u64(out, interest->version);
    write_u8(out, whole ? WHOLE : 0);
    for (uint32_t word = 0; whole && word < INTEREST_PLACES / 64; word++) {
        write_u64(out, interest->set[word]);
    }
    for (uint64_t version = after + 1; !whole && version <= interest->version; version++) {
        write_u32(out, interest->changed[version % INTEREST_CHANGES]);
    }
}

/* ---- of another node's clients ---- */

static void read_set(struct heard *heard, struct reader *reader)
{
    uint64_t set[INTEREST_PLACES / 64];
    for (uint32_t word = 0; word < INTEREST_PLACES / 64; word++) {
        set[word] = read_u64(reader);
    }
    for (uint32_t word = 0; !reader->failed && word < INTEREST_PLACES / 64; word++) {
        atomic_store(&heard->set[word], set[word]);
    }
}

/* Each change turns a place on or off. */
static void read_changes(struct heard *heard, uint64_t count, struct reader *reader)
{
    for (uint64_t i = 0; i < count && !reader->failed; i++) {
        const uint32_t place = read_u32(reader);
        if (place >= INTEREST_PLACES) {
            reader->failed = true;
        } else if (!reader->failed) {
            atomic_fetch_xor(&heard->set[place / 64], UINT64_C(1) << place % 64);
        }
    }
}

int heard_read(struct heard *heard, struct bytes message)
{
    struct reader reader;
    reader_init(&reader, message);
    const uint64_t after = read_u64(&reader);
    const uint64_t version = read_u64(&reader);
    const uint8_t form = read_u8(&reader);
    if (reader.failed || form > WHOLE) {
        heard->version = 0;
        return TORC_ECORRUPT;
    }
    if (form == WHOLE && version < heard->version) {
        return TORC_OK; /* a message that others have overtaken */
    }
    if (form == WHOLE) {
        read_set(heard, &reader);
    } else if (after != heard->version) {
        return TORC_EAGAIN;
    } else if (version < after || reader_left(&reader) / sizeof(uint32_t) != version - after) {
        reader.failed = true;
    } else {
        read_changes(heard, version - after, &reader);
    }
    const int result = reader_finish(&reader);
    heard->version = result == TORC_OK ? version : 0; /* after half of the changes it is unknown */
    return result;
}

void heard_reset(struct heard *heard, uint64_t run)
{
    heard->run = run;
    heard->version = 0;
    for (uint32_t word = 0; word < INTEREST_PLACES / 64; word++) {
        atomic_store(&heard->set[word], 0);
    }
}

void channel_places_find(struct channel_places *places, enum listen_kind kind, struct bytes name)
{
    struct bytes beginnings[INTEREST_LENGTHS];
    const size_t count = kind == LISTEN_SHARD ? 0 : channel_beginnings(name, beginnings);
    places->exact = place_of(kind, name);
    places->count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        places->beginnings[i] = place_of(LISTEN_PATTERN, beginnings[i]);
    }
}

static bool heard_place(const struct heard *heard, uint32_t place)
{
    const uint64_t word = atomic_load_explicit(&heard->set[place / 64], memory_order_acquire);
    return (word >> place % 64 & 1) != 0;
}

bool heard_has(const struct heard *heard, const struct channel_places *places)
{
    if (heard_place(heard, places->exact)) {
        return true;
    }
    for (uint32_t i = 0; i < places->count; i++) {
        if (heard_place(heard, INTEREST_HASHED + i) && heard_place(heard, places->beginnings[i])) {
            return true;
        }
    }
    return false;
}
