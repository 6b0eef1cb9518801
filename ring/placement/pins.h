/*
 * Pins: the few exceptions to a placement, like Ceph's upmap entries. A *pin* names all owners of
 * one slot. Pins are applied after placement_build, so they move no other slot.
 *
 * A pin applies whole, or is *idle*: the placement's own owners then have the slot. Only weights,
 * zones and the number of copies decide that. They change by a ring change, which first sends the
 * slot to its new owners. A node's status must not decide it: when a pinned node went down, a node
 * without the data would become an owner. Whoever proposes a ring change rewrites the pins that it
 * would make idle: see ring/membership/pin_repair.h.
 *
 * Pure; `struct pins` is a value, and all zero is empty.
 */
#ifndef TORC_RING_PINS_H
#define TORC_RING_PINS_H

#include "base/buf.h"
#include "base/codec.h"
#include "ring/placement/placement.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Of one ring. A client that knows no pins must remember MOVED for so many slots. */
#define PINS_MAX 64

struct pin {
    uint16_t slot;
    uint8_t owner_count;               /* 1 .. COPIES_MAX */
    struct node_id owners[COPIES_MAX]; /* distinct; the primary first */
};

struct pins {
    size_t count;
    struct pin items[PINS_MAX]; /* sorted by slot; one for a slot at most */
};

/* Whether a pin applies, or why it is idle. */
enum pin_state {
    PIN_APPLIES,
    PIN_LACKS_WEIGHT, /* one of its nodes has no weight */
    PIN_OTHER_COPIES, /* it names more or fewer owners than the placement gives the slot */
    PIN_LOSES_ZONE,   /* its nodes are in fewer zones than the placement's owners of the slot */
};

/* The owners of one slot. */
struct slot_members {
    size_t count;
    struct placement_member items[COPIES_MAX];
};

bool pin_is_well_formed(const struct pin *pin);
bool pin_equal(const struct pin *a, const struct pin *b);
/* As in placement_build, a member without a zone is in a zone of its own. */
size_t pin_count_zones(const struct slot_members *members);
/* Judges a pin by its nodes, and by the owners that placement_build gives its slot. */
enum pin_state pin_judge(const struct slot_members *pinned, const struct slot_members *placed);

/* The slot's pin, borrowed until the pins change; NULL = it has none. */
const struct pin *pins_find(const struct pins *pins, uint16_t slot);
/* True if a pin has the node among its owners. */
bool pins_have_node(const struct pins *pins, const struct node_id *id);
/* Adds the pin, or replaces that of its slot. False: there are PINS_MAX others. */
bool pins_put(struct pins *pins, const struct pin *pin) TORC_MUST_USE;
/* Removes the slot's pin, if it has one. */
void pins_remove(struct pins *pins, uint16_t slot);
/* Removes each pin that names the node. */
void pins_remove_node(struct pins *pins, const struct node_id *id);

/* True if the pins are sorted, within the limit, and each is well formed. */
bool pins_are_well_formed(const struct pins *pins);
bool pins_equal(const struct pins *a, const struct pins *b);
/* Continues the hash `seed`. Every machine computes the same. */
uint64_t pins_hash(const struct pins *pins, uint64_t seed);

/* Applies the pins that are not idle to what placement_build has made of these members. */
void pins_apply(const struct pins *pins, const struct placement_member *members, size_t count,
                struct placement *placement);

/* Appends the encoding; out of memory shows in out->failed. */
void pins_write(const struct pins *pins, struct buf *out);
/* Malformed input shows in reader->failed. */
void pins_read(struct reader *reader, struct pins *out);

#endif
