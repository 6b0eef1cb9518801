/*
 * One version of the cluster-wide settings: names with values, and the version's number.
 * settings_agreement.h brings the same set to all nodes. A set is immutable, and any number of
 * threads share it through retain and release.
 */
#ifndef TORC_RING_SETTINGS_H
#define TORC_RING_SETTINGS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Two different sets never have the same number. Compare by reign first, then by count. */
struct settings_number {
    uint64_t reign; /* epoch in which the leader that made the set took the lead; 0 = no set yet */
    uint64_t count; /* of the sets of that reign, from 1 */
};

struct setting {
    struct bytes name; /* 1 to 65535 bytes, any */
    struct bytes value;
};

/* One part of a change: sets the name to the value, or removes the name. */
struct setting_edit {
    struct bytes name;
    struct bytes value;
    bool remove;
};

struct settings {
    struct settings_number number;
    size_t count;
    const struct setting *items; /* sorted by name */

    /* How many changes were ever made, and the ids of the last ones, the oldest first. A leader
     * that gets the same request twice finds the id here, and does not make the change again. */
    uint64_t change_count;
    size_t remembered_count; /* at most SETTINGS_REMEMBERED */
    const uint64_t *remembered;

    struct bytes encoded; /* all of this, as bytes: docs/internals/protocol.md, "Settings" */
    _Atomic unsigned references;
};

static inline int settings_number_compare(struct settings_number a, struct settings_number b)
{
    if (a.reign != b.reign) {
        return a.reign < b.reign ? -1 : 1;
    }
    return a.count == b.count ? 0 : a.count < b.count ? -1 : 1;
}

/* An empty set with number 0.0 and one reference. NULL without memory. */
struct settings *settings_create(void);
struct settings *settings_retain(const struct settings *settings);
void settings_release(const struct settings *settings); /* NULL is allowed */

/* False: the set has no such name. *value is borrowed from the set. */
bool settings_find(const struct settings *settings, struct bytes name, struct bytes *value);

/* Sorted by name, and borrowed from their set. */
struct setting_range {
    const struct setting *items;
    size_t count;
};

/* The settings whose names begin with the prefix. `settings` may be NULL. Logarithmic time. */
struct setting_range settings_with_prefix(const struct settings *settings, struct bytes prefix);

/*
 * Makes the set that follows from `before` by these edits: all of them, or on an error none. `id`
 * is the change's own. *out has one reference. TORC_EINVAL: no edits, an empty or too long name, or
 * two edits of one name; TORC_ETOOBIG: over SETTINGS_BYTES_MAX or SETTINGS_COUNT_MAX; TORC_ENOMEM.
 */
int settings_change(const struct settings *before, struct settings_number number, uint64_t id,
                    const struct setting_edit *edits, size_t count,
                    struct settings **out) TORC_MUST_USE;
/* Makes a set with the same content and another number. 0 or TORC_ENOMEM. */
int settings_renumber(const struct settings *before, struct settings_number number,
                      struct settings **out) TORC_MUST_USE;

enum settings_memory {
    SETTINGS_MADE,      /* the set contains the change */
    SETTINGS_NOT_MADE,  /* the set does not contain it */
    SETTINGS_FORGOTTEN, /* unknown: more changes followed than a set remembers */
};
/* Looks for a change by its id. `since`: the change_count that the requester saw before it first
 * asked for the change. */
enum settings_memory settings_remember(const struct settings *settings, uint64_t id,
                                       uint64_t since);

/* What became of a request for a change. */
enum settings_outcome {
    SETTINGS_PENDING = 0,
    SETTINGS_DONE = 1,      /* every node that is up has the change */
    SETTINGS_REFUSED = 2,   /* the set would exceed its limits; nothing was changed */
    SETTINGS_UNTRIED = 3,   /* no leader could be asked; nothing was changed */
    SETTINGS_UNCERTAIN = 4, /* nobody knows: the change may have been made, or may still be made */
    SETTINGS_OUTDATED = 5,  /* another change came first; nothing was changed */
};

/* Copies the input. *out has one reference. 0, TORC_ECORRUPT, TORC_EVERSION, TORC_ENOMEM. */
int settings_decode(struct settings **out, struct bytes input) TORC_MUST_USE;

/* Appends the edits as bytes. */
void setting_edits_encode(const struct setting_edit *edits, size_t count, struct buf *out);
/* The caller frees *edits; names and values are borrowed from the input. 0, TORC_ECORRUPT,
 * TORC_ENOMEM. */
int setting_edits_decode(struct bytes input, struct setting_edit **edits,
                         size_t *count) TORC_MUST_USE;

#endif
