/*
 * One transaction, script or command over several slots, reduced to what group_advice.h needs: the
 * prefixes of its keys, and the collections that it may share with others. Pure; one owner.
 */
#ifndef TORC_NODE_HOTKEYS_CROSSING_H
#define TORC_NODE_HOTKEYS_CROSSING_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CROSSING_KEYS_MAX 128 /* later ones are not looked at, so that a sample costs little */
#define CROSSING_PREFIXES_MAX 16
#define CROSSING_COLLECTIONS_MAX 4
#define CROSSING_PREFIX_SIZE_MAX 63

enum crossing_use {
    CROSSING_VALUE,      /* by a command on strings or on any key, as in a cache */
    CROSSING_RECORD,     /* a hash, or a script's first key */
    CROSSING_COLLECTION, /* a list, set, sorted set or stream */
};

struct crossing_prefix {
    uint8_t size;
    char text[CROSSING_PREFIX_SIZE_MAX];
};

/* A program whose keys are known. A sample shows only some of them. */
struct framework {
    const char *name;
    const char *marks[2]; /* patterns; it is this program if each matches a key */
    const char *prefixes; /* with blanks between them */
};

/* Zeroed: empty. */
struct crossing {
    size_t key_count;
    uint16_t first_slot;
    bool crosses;
    bool is_unfit;  /* a key has no prefix to speak of, or there are too many */
    uint32_t marks; /* that have matched, two bits for each framework */
    size_t prefix_count;
    struct crossing_prefix prefixes[CROSSING_PREFIXES_MAX]; /* none begins with another */
    bool is_cache[CROSSING_PREFIXES_MAX];                   /* many keys, and only values */
    size_t collection_count;
    uint64_t collections[CROSSING_COLLECTIONS_MAX]; /* hashes of their keys */
};

static inline struct bytes crossing_prefix_bytes(const struct crossing_prefix *prefix)
{
    return (struct bytes){prefix->text, prefix->size};
}
/* True if all keys with the prefix `narrow` also have `wide`. */
bool crossing_prefix_covers(const struct crossing_prefix *wide,
                            const struct crossing_prefix *narrow);

void crossing_add_key(struct crossing *crossing, struct bytes key, uint16_t slot,
                      enum crossing_use use);
/* After the last key. False: no group should be advised for it. Otherwise *framework is the program
 * that it comes from, whose prefixes it has now, or NULL. */
bool crossing_finish(struct crossing *crossing, const struct framework **framework);

#endif
