/* The one rig of a test of pins. A node is written as a digit: its index in the view. */
#ifndef TORC_TESTS_PINS_RIG_H
#define TORC_TESTS_PINS_RIG_H

#include "ring/feature_level.h"
#include "tests/unit/ring/support/membership_rig.h"

static struct rig rig;

static inline void begin(size_t count, const char *zones)
{
    rig_init(&rig, count);
    CHANGE_VIEW(&rig, {
        for (size_t i = 0; zones[i] != '\0'; i++) {
            view->nodes[i].zone[0] = zones[i];
        }
    });
}

/* `nodes` has a digit for each owner: its index in the view. */
static inline struct pin pin_of(uint16_t slot, const char *nodes)
{
    struct pin pin = {.slot = slot, .owner_count = (uint8_t)strlen(nodes)};
    for (size_t rank = 0; rank < pin.owner_count; rank++) {
        pin.owners[rank] = id_of((size_t)(nodes[rank] - '0') + 1);
    }
    return pin;
}

static inline void put(struct pins *pins, struct pin pin)
{
    ck_assert(pins_put(pins, &pin));
}

static inline void pin_at_once(uint16_t slot, const char *nodes)
{
    CHANGE_VIEW(&rig, {
        put(&view->pins_current, pin_of(slot, nodes));
        view->pins_target = view->pins_current;
    });
}

static inline void expect_owners(const struct view *view, uint16_t slot, const char *nodes)
{
    uint16_t owners[COPIES_MAX];
    char found[COPIES_MAX + 1] = "";
    for (size_t rank = view_owners(view, slot, owners); rank > 0; rank--) {
        found[rank - 1] = (char)('0' + owners[rank - 1]);
    }
    ck_assert_str_eq(found, nodes);
}

/* A slot that the ring gives to these nodes. */
static inline uint16_t slot_at(uint16_t primary, uint16_t replica)
{
    uint16_t slot = 0;
    while (rig.view->owners[slot][0] != primary || rig.view->owners[slot][1] != replica) {
        slot++;
    }
    return slot;
}

/* As the voters get it: through the encoding. */
static inline void grant(const struct ring_proposal *proposal)
{
    struct buf bytes = {0};
    struct reader reader;
    struct ring_proposal read;
    ring_proposal_write(proposal, &bytes);
    reader_init(&reader, buf_bytes(&bytes));
    ck_assert_int_eq(ring_proposal_read(&reader, &read), 0);
    ck_assert_int_eq(reader_finish(&reader), 0);
    rig.input.ring = &read;
    next_of(&rig);
    rig.input.ring = NULL;
    ck_assert_uint_ne(view_ring_tag(rig.view), proposal->tag);
    ring_proposal_deinit(&read);
    buf_deinit(&bytes);
}

static inline void begin_pinning(uint16_t slot, const char *nodes)
{
    struct pins pins = rig.view->pins_current;
    put(&pins, pin_of(slot, nodes));
    grant(&(struct ring_proposal){.tag = view_ring_tag(rig.view), .pins = &pins});
    ck_assert(rig.view->changing);
}

static inline void finish(void)
{
    while (rig.view->changing) {
        ready_all(&rig);
        next_of(&rig);
    }
}

static inline size_t count_zones(const struct view *view, const uint16_t *owners, size_t count)
{
    uint32_t zones = 0;
    for (size_t rank = 0; rank < count; rank++) {
        const char zone = view->nodes[owners[rank]].zone[0];
        zones |= 1u << (zone == '\0' ? 8 + owners[rank] : zone - 'a');
    }
    return (size_t)__builtin_popcount(zones);
}

#endif
