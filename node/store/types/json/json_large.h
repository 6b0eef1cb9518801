/*
 * A JSON string, array or object that is too large to be packed (json_packed.h). A change costs the
 * logarithm of its size, and a few KiB of copying. A value that has become large stays large.
 * Internal to this folder. Pure.
 *
 *      json_large ── runs ──► json_run ──► entry | entry | pointer | entry
 *                 └─ names ───────┘                           └──► json_large
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_LARGE_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_LARGE_H

#include "node/store/freeing.h"
#include "node/store/types/json/json_names.h"
#include "node/store/types/json/json_packed.h"

struct json_large {
    enum json_kind kind;
    struct json_runs runs; /* a string has no runs, but `total.size` is its length */
    union {
        struct json_names *names; /* NULL for an array, for few members, or without memory */
        char *text;               /* of a string */
    };
    size_t memory;                 /* bytes allocated, with those of the large values inside */
    struct json_large *next_freed; /* for json_large_free_some */
};

/* An entry of a large array or object, or the end of a run. */
struct json_spot {
    struct json_run *run; /* NULL if there are no runs */
    uint32_t at;          /* in run->entries */
    uint32_t offset;      /* in the body of the array or object */
};

static inline uint32_t json_large_size(const struct json_large *large)
{
    return JSON_HEAD_SIZE + large->runs.total.size;
}

/* The size of the value that lies here, whether it is packed or large. */
static inline uint32_t json_full_size(const uint8_t *value)
{
    const struct json_large *large = json_packed_large(value);
    return large != NULL ? json_large_size(large) : json_packed_size(value);
}

/* Creates a value with that body, and owns the large values in the body from then on. NULL if there
 * is no memory. */
struct json_large *json_large_create(enum json_kind kind, struct bytes body);
struct json_large *json_large_clone(const struct json_large *large); /* NULL without memory */
bool json_large_free_some(struct json_large *large, struct freeing *freeing); /* see freeing.h */
void json_large_destroy(struct json_large *large);                            /* NULL is allowed */

/* The entry that has the byte with that offset. Beyond the last byte: the end of the last run. */
struct json_spot json_large_at_offset(const struct json_large *large, uint32_t offset);
/* False if the object has no member of that name. */
bool json_large_find(const struct json_large *object, struct bytes name, struct json_spot *out);

/*
 * The next two functions replace the `removed` bytes of the body from `offset` on. In an array or
 * object these must be whole entries, and in an object no name may occur twice afterwards. 0;
 * TORC_ECORRUPT: the range does not fit; TORC_ENOMEM. After a failure the content is unchanged, but
 * `memory` may differ.
 *
 * The large values in `body` are moved on success.
 */
int json_large_replace(struct json_large *large, uint32_t offset, uint32_t removed,
                       struct bytes body) TORC_MUST_USE;
/* Moves the entries of `source`, which is of the same kind. The caller still destroys `source`. */
int json_large_replace_by_large(struct json_large *large, uint32_t offset, uint32_t removed,
                                struct json_large *source) TORC_MUST_USE;

/* For a change inside the value of an entry: replaces `removed` bytes of a run from `at` on, and
 * counts `growth` more bytes of size. The caller may then still correct heads in the run, and must
 * call json_large_settle. False if there is no memory (nothing changed). */
bool json_large_patch(struct json_large *large, struct json_run *run, uint32_t at, uint32_t removed,
                      struct bytes bytes, uint32_t growth) TORC_MUST_USE;
/* Divides or merges a run that has changed, if memory allows. The run may be freed. */
void json_large_settle(struct json_large *large, struct json_run *run);

#endif
