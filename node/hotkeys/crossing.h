/*
 * A sample of one transaction, script or command that crosses slots, reduced to what group_advice.h
 * needs: the prefixes of its keys, and the collections that other transactions may use too. Pure;
 * one owner.
 */
#ifndef TORC_NODE_HOTKEYS_CROSSING_H
#define TORC_NODE_HOTKEYS_CROSSING_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CROSSING_KEYS_MAX 128 /* further keys are ignored, so that a sample costs little */
#define CROSSING_PREFIXES_MAX 16
#define CROSSING_COLLECTIONS_MAX 4
#define CROSSING_PREFIX_SIZE_MAX 63

enum crossing_use {
    CROSSING_VALUE,      /* used by a string command or a generic command, as in a cache */
    CROSSING_RECORD,     /* a hash, or a script's first key */
    CROSSING_COLLECTION, /* a list, set, sorted set or stream */
};

struct crossing_prefix {
    uint8_t size;
    char text[CROSSING_PREFIX_SIZE_MAX];
};

/* A job framework whose key prefixes are known, although one sample shows only some of them. */
struct framework {
    const char *name;
    const char *signatures[2]; /* patterns; a sample is from this framework if both match a key */
    const char *prefixes;      /* with blanks between them */
};

/* Zeroed: empty. */
struct crossing {
    size_t key_count;
    uint16_t first_slot;
    bool crosses;
    bool is_unfit;       /* a key has no usable prefix, or there are too many prefixes */
    uint32_t signatures; /* the signatures that have matched, two bits for each framework */
    size_t prefix_count;
    struct crossing_prefix prefixes[CROSSING_PREFIXES_MAX]; /* none begins with another */
    bool is_cache[CROSSING_PREFIXES_MAX]; /* the prefix has many keys, all used as CROSSING_VALUE */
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
/* Call it after the last key. False: no group should be advised for this sample. Otherwise
 * *framework is the recognized framework, or NULL; a framework's prefixes replace those of the
 * sample. */
bool crossing_finish(struct crossing *crossing, const struct framework **framework);

#endif
