#include "ring/placement/pins.h"

#include <assert.h>
#include <string.h>
#include <xxhash.h>

static_assert(PINS_MAX <= UINT8_MAX, "their number is encoded in one byte");

/* ---- one pin ---- */

static bool names_among_first(const struct pin *pin, size_t count, const struct node_id *id)
{
    for (size_t rank = 0; rank < count; rank++) {
        if (node_id_equal(&pin->owners[rank], id)) {
            return true;
        }
    }
    return false;
}

bool pin_is_well_formed(const struct pin *pin)
{
    if (pin->slot >= SLOT_COUNT || pin->owner_count < 1 || pin->owner_count > COPIES_MAX) {
        return false;
    }
    for (size_t rank = 1; rank < pin->owner_count; rank++) {
        if (names_among_first(pin, rank, &pin->owners[rank])) {
            return false;
        }
    }
    return true;
}

bool pin_equal(const struct pin *a, const struct pin *b)
{
    return a->slot == b->slot && a->owner_count == b->owner_count &&
           memcmp(a->owners, b->owners, a->owner_count * sizeof(a->owners[0])) == 0;
}

size_t pin_count_zones(const struct slot_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const char *zone = members->items[i].zone;
        bool is_new = true;
        for (size_t earlier = 0; earlier < i && zone[0] != '\0'; earlier++) {
            is_new = is_new && strcmp(members->items[earlier].zone, zone) != 0;
        }
        count += is_new;
    }
    return count;
}

enum pin_state pin_judge(const struct slot_members *pinned, const struct slot_members *placed)
{
    for (size_t i = 0; i < pinned->count; i++) {
        if (pinned->items[i].weight == 0) {
            return PIN_LACKS_WEIGHT;
        }
    }
    if (pinned->count != placed->count) {
        return PIN_OTHER_COPIES;
    }
    return pin_count_zones(pinned) < pin_count_zones(placed) ? PIN_LOSES_ZONE : PIN_APPLIES;
}

/* ---- the pins of a ring ---- */

/* Where the slot's pin is, or where it would go. */
static size_t lower_bound(const struct pins *pins, uint16_t slot)
{
    size_t at = 0;
    while (at < pins->count && pins->items[at].slot < slot) {
        at++;
    }
    return at;
}

const struct pin *pins_find(const struct pins *pins, uint16_t slot)
{
    const size_t at = lower_bound(pins, slot);
    return at < pins->count && pins->items[at].slot == slot ? &pins->items[at] : NULL;
}

bool pins_have_node(const struct pins *pins, const struct node_id *id)
{
    for (size_t i = 0; i < pins->count; i++) {
        const struct pin *pin = &pins->items[i];
        if (names_among_first(pin, pin->owner_count, id)) {
            return true;
        }
    }
    return false;
}

bool pins_put(struct pins *pins, const struct pin *pin)
{
    assert(pin_is_well_formed(pin));
    const size_t at = lower_bound(pins, pin->slot);
    if (pins_find(pins, pin->slot) == NULL) {
        if (pins->count == PINS_MAX) {
            return false;
        }
        memmove(pins->items + at + 1, pins->items + at, (pins->count - at) * sizeof(*pin));
        pins->count++;
    }
    pins->items[at] = *pin;
    return true;
}

static void remove_at(struct pins *pins, size_t at)
{
    pins->count--;
    memmove(pins->items + at, pins->items + at + 1, (pins->count - at) * sizeof(pins->items[0]));
}

void pins_remove(struct pins *pins, uint16_t slot)
{
    if (pins_find(pins, slot) != NULL) {
        remove_at(pins, lower_bound(pins, slot));
    }
}

void pins_remove_node(struct pins *pins, const struct node_id *id)
{
    for (size_t i = pins->count; i > 0; i--) {
        const struct pin *pin = &pins->items[i - 1];
        if (names_among_first(pin, pin->owner_count, id)) {
            remove_at(pins, i - 1);
        }
    }
}

bool pins_are_well_formed(const struct pins *pins)
{
    bool good = pins->count <= PINS_MAX;
    for (size_t i = 0; i < pins->count && good; i++) {
        good = pin_is_well_formed(&pins->items[i]) &&
               (i == 0 || pins->items[i - 1].slot < pins->items[i].slot);
    }
    return good;
}

bool pins_equal(const struct pins *a, const struct pins *b)
{
    bool equal = a->count == b->count;
    for (size_t i = 0; i < a->count && equal; i++) {
        equal = pin_equal(&a->items[i], &b->items[i]);
    }
    return equal;
}

uint64_t pins_hash(const struct pins *pins, uint64_t seed)
{
    const uint8_t count = (uint8_t)pins->count;
    uint64_t hash = XXH3_64bits_withSeed(&count, sizeof(count), seed);
    for (size_t i = 0; i < pins->count; i++) {
        const struct pin *pin = &pins->items[i];
        const uint8_t slot[] = {(uint8_t)(pin->slot & 0xff), (uint8_t)(pin->slot >> 8)};
        hash = XXH3_64bits_withSeed(slot, sizeof(slot), hash);
        hash = XXH3_64bits_withSeed(pin->owners, pin->owner_count * sizeof(pin->owners[0]), hash);
    }
    return hash;
}

/* ---- in a placement ---- */

static size_t find_member(const struct placement_member *members, size_t count,
                          const struct node_id *id)
{
    size_t at = 0;
    while (at < count && !node_id_equal(&members[at].id, id)) {
        at++;
    }
    assert(at < count); /* a pin is deleted with its node */
    return at;
}

static void apply_pin(const struct pin *pin, const struct placement_member *members, size_t count,
                      struct placement *placement)
{
    struct slot_members placed = {0};
    for (size_t rank = 0; rank < COPIES_MAX; rank++) {
        const uint16_t owner = placement->owners[rank][pin->slot];
        if (owner != PLACEMENT_NONE) {
            placed.items[placed.count++] = members[owner];
        }
    }
    struct slot_members pinned = {.count = pin->owner_count};
    uint16_t owners[COPIES_MAX] = {0};
    for (size_t rank = 0; rank < pin->owner_count; rank++) {
        owners[rank] = (uint16_t)find_member(members, count, &pin->owners[rank]);
        pinned.items[rank] = members[owners[rank]];
    }
    if (pin_judge(&pinned, &placed) != PIN_APPLIES) {
        return;
    }
    for (size_t rank = 0; rank < pin->owner_count; rank++) {
        placement->owners[rank][pin->slot] = owners[rank];
    }
}

void pins_apply(const struct pins *pins, const struct placement_member *members, size_t count,
                struct placement *placement)
{
    for (size_t i = 0; i < pins->count; i++) {
        apply_pin(&pins->items[i], members, count, placement);
    }
}

/* ---- the encoding ---- */

void pins_write(const struct pins *pins, struct buf *out)
{
    write_u8(out, (uint8_t)pins->count);
    for (size_t i = 0; i < pins->count; i++) {
        const struct pin *pin = &pins->items[i];
        write_u16(out, pin->slot);
        write_u8(out, pin->owner_count);
        for (size_t rank = 0; rank < pin->owner_count; rank++) {
            buf_append(out, pin->owners[rank].bytes, NODE_ID_SIZE);
        }
    }
}

void pins_read(struct reader *reader, struct pins *out)
{
    const size_t count = read_u8(reader);
    reader->failed = reader->failed || count > PINS_MAX;
    for (out->count = 0; out->count < count && !reader->failed; out->count++) {
        struct pin *pin = &out->items[out->count];
        *pin = (struct pin){.slot = read_u16(reader)};
        pin->owner_count = read_u8(reader);
        for (size_t rank = 0; rank < pin->owner_count && rank < COPIES_MAX; rank++) {
            read_raw(reader, pin->owners[rank].bytes, NODE_ID_SIZE);
        }
    }
    reader->failed = reader->failed || !pins_are_well_formed(out);
}
