/*
 * Key groups put related keys into one slot: a key that begins with one of a group's prefixes is in
 * the slot of the group's name, whatever its hash tag. The groups are part of the view. Pure. A
 * `struct key_groups` is immutable, so threads share it. NULL means that the cluster has never had
 * a group.
 *
 * One group may have the empty prefix, called the *rest*. It matches every key that no other prefix
 * matches, except the routing keys of slot_make_key.
 *
 * A change moves the keys of some prefixes into one group, or out of it. Each step is a new view:
 *
 *      STEADY ─► MEASURE ─► DRAIN ─► COPY ─► SWITCH ─► CLEAN ─► STEADY
 *
 * A failure in MEASURE leads straight to STEADY. A failure in DRAIN or COPY leads to SWITCH, but
 * the keys keep their old slots. If a slot may come back from files that still have the deleted
 * copies, CLEAN is repeated.
 */
#ifndef TORC_RING_KEY_GROUPS_H
#define TORC_RING_KEY_GROUPS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/codec.h"
#include "ring/slot.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GROUP_NAME_SIZE_MAX 32
#define GROUP_PREFIX_SIZE_MAX 64
#define GROUP_PREFIXES_MAX 250 /* of all groups together */

enum key_groups_step {
    GROUPS_STEADY,
    GROUPS_MEASURE, /* do the keys fit, and can all nodes write and save? No request waits */
    GROUPS_DRAIN,   /* nodes hold new requests for the moving keys, and finish those under way */
    GROUPS_COPY,    /* the moving keys are copied to their new slots; no request may use them */
    GROUPS_SWITCH,  /* the new slots are in force; requests wait until all nodes know that */
    GROUPS_CLEAN,   /* the moved keys are served again, and their stale copies are deleted */
};

/* Why the last change was undone. */
enum key_groups_failure {
    GROUPS_NO_FAILURE,
    GROUPS_NO_OWNER,    /* a slot had no owner that was up */
    GROUPS_NO_MEMORY,   /* a node ran out of memory for the keys */
    GROUPS_NO_DRAIN,    /* requests under way did not end */
    GROUPS_NO_COPY,     /* a slot did not answer, or refused a key */
    GROUPS_NO_ROOM,     /* the keys would not fit an owner of their new slots */
    GROUPS_NO_DISK,     /* the keys could not be saved in time */
    GROUPS_NO_REPLICAS, /* --min-replicas-to-write refuses writes */
    GROUPS_PAUSED,      /* CLIENT PAUSE holds writes */
};

struct group_prefix {
    char name[GROUP_NAME_SIZE_MAX + 1];   /* of its group */
    char text[GROUP_PREFIX_SIZE_MAX + 1]; /* has no zero byte, so no key of slot_make_key matches */
    uint8_t size;                         /* of the text; 0 = the rest */
    bool keep;                            /* its keys are never evicted */
    bool in_force; /* false: its keys have yet to move in, or have moved out */
    bool moving;   /* the change under way moves its keys */
    bool recent;   /* its keys have moved lately: a write to them may still be repeated */
    bool unsaved;  /* data files may still have the copies that the last change has deleted */
    /* For stored files: a mark that only 0.3.0 has heeded. The next step of a change drops it. */
    bool passed;
    uint16_t slot; /* of its group */
};

struct key_groups {
    _Atomic unsigned references;
    uint64_t version;  /* grows by one with each step; 1 is the first */
    uint32_t switches; /* how often keys have changed their slots */
    enum key_groups_step step;
    enum key_groups_failure failure;
    size_t count;
    size_t in_force;              /* so many prefixes come first, sorted; see key_groups_rest */
    uint8_t first[UINT8_MAX + 2]; /* [b]: the first prefix in force with a first byte >= b */
    struct group_prefix prefixes[];
};

const struct key_groups *key_groups_retain(const struct key_groups *groups); /* NULL is allowed */
void key_groups_release(const struct key_groups *groups);                    /* likewise */

/* ---- where keys are. `groups` may be NULL ---- */

static inline uint64_t key_groups_version(const struct key_groups *groups)
{
    return groups == NULL ? 0 : groups->version;
}
static inline uint32_t key_groups_switches(const struct key_groups *groups)
{
    return groups == NULL ? 0 : groups->switches;
}
static inline enum key_groups_step key_groups_step(const struct key_groups *groups)
{
    return groups == NULL ? GROUPS_STEADY : groups->step;
}
static inline bool key_groups_exist(const struct key_groups *groups)
{
    return groups != NULL && (groups->in_force > 0 || groups->step != GROUPS_STEADY);
}
static inline struct bytes group_prefix_text(const struct group_prefix *prefix)
{
    return (struct bytes){prefix->text, prefix->size};
}

/* The rest, if it is in force; otherwise NULL. No other prefix in force begins another. */
static inline const struct group_prefix *key_groups_rest(const struct key_groups *groups)
{
    return groups != NULL && groups->in_force > 0 && groups->prefixes[0].size == 0
               ? groups->prefixes
               : NULL;
}
/* A prefix in force of the group with this name; NULL = there is no such group. */
const struct group_prefix *key_groups_named(const struct key_groups *groups, struct bytes name);
/* Iterates over the groups, sorted by name. Returns the first prefix in force of the group after
 * that of `previous`, which is NULL at the start; NULL at the end. */
const struct group_prefix *key_groups_after(const struct key_groups *groups,
                                            const struct group_prefix *previous);

/* The prefix in force that matches the key; NULL = none. */
const struct group_prefix *key_groups_find(const struct key_groups *groups, struct bytes key);

/* The slot of a key. */
static inline uint16_t key_groups_slot(const struct key_groups *groups, struct bytes key)
{
    const struct group_prefix *prefix =
        TORC_LIKELY(groups == NULL) ? NULL : key_groups_find(groups, key);
    return prefix != NULL ? prefix->slot : slot_of_key(key);
}

/* True from GROUPS_DRAIN until GROUPS_SWITCH, while requests for the moving keys wait. */
static inline bool key_groups_hold_keys(const struct key_groups *groups)
{
    return key_groups_step(groups) >= GROUPS_DRAIN && groups->step != GROUPS_CLEAN;
}
/* True while the moving keys may be in their old and their new slots. */
static inline bool key_groups_double_keys(const struct key_groups *groups)
{
    return key_groups_step(groups) >= GROUPS_COPY;
}
/* True if the change under way moves this key. */
bool key_groups_move_key(const struct key_groups *groups, struct bytes key);
/* True if the change under way may move some key that begins with `start`. */
bool key_groups_move_any(const struct key_groups *groups, struct bytes start);
/* One of the prefixes whose keys are moving; NULL if there is none. */
const struct group_prefix *key_groups_moving(const struct key_groups *groups);
/* One of the prefixes that are `unsaved`; NULL if there is none. */
const struct group_prefix *key_groups_unsaved(const struct key_groups *groups);
/* True while a change needs cuts soon, so that nodes keep their logs open in any mode. */
static inline bool key_groups_need_cuts(const struct key_groups *groups)
{
    return key_groups_step(groups) != GROUPS_STEADY || key_groups_unsaved(groups) != NULL;
}

#define GROUPS_OWN_SLOTS UINT16_MAX
/* During a change: the slot that the moving keys have without their group. That is the slot of the
 * rest, or GROUPS_OWN_SLOTS if each key has the slot of its hash. */
uint16_t key_groups_outer_slot(const struct key_groups *groups);
/* Before GROUPS_SWITCH: the slot that the moving keys go to, or GROUPS_OWN_SLOTS. */
uint16_t key_groups_target_slot(const struct key_groups *groups);
/* Before GROUPS_SWITCH: where a moving key goes. */
uint16_t key_groups_next_slot(const struct key_groups *groups, struct bytes key);
/* True if the key must not be evicted: its group keeps it, or it is being copied. */
bool key_groups_protect_key(const struct key_groups *groups, struct bytes key);
/* True if some group keeps its keys from eviction. */
bool key_groups_keep_any(const struct key_groups *groups);
/* True if a group has this slot. With `kept`, only groups whose keys are never evicted count. */
bool key_groups_use_slot(const struct key_groups *groups, uint16_t slot, bool kept);

/* A key's *former slots* are the other slots in which it may recently have been. Returns the lowest
 * one from `from` on, or SLOT_COUNT if there is none. */
unsigned key_groups_former_slot(const struct key_groups *groups, struct bytes key, unsigned from);

/* ---- changes. Each result has one reference, and the next version ---- */

/* What an operator asks for. Borrows its texts. */
struct group_proposal {
    struct bytes name;
    const struct bytes *prefixes; /* to add to the group */
    size_t prefix_count;
    bool keep;
    bool rest; /* add the rest to the group */
};
static inline bool group_proposal_removes(const struct group_proposal *proposal)
{
    return proposal->prefix_count == 0 && !proposal->rest;
}
#define GROUPS_WHY_SIZE 256

/* A node's reply to TORC.GROUP SIZE, in this order. */
struct group_size {
    uint64_t keys, bytes; /* that would move, in the slots that the node leads */
    uint64_t scanned;     /* all keys of these slots */
    uint64_t room;        /* the most bytes that may move, if the node owns a slot that gets keys */
    uint64_t evictable;   /* of `bytes`: these may be evicted before a removal */
};
#define GROUP_SIZE_FIELDS 4
#define GROUP_REMOVAL_SIZE_FIELDS 5 /* without prefixes: the group is to be removed */
#define GROUP_ROOM_UNLIMITED INT64_MAX
/* The bytes that a group's primary evicts before the removal, so that the rest fits. `all` has the
 * sums of all nodes, and the least room of those that get keys. 0 if the keys fit, or if eviction
 * cannot make them fit. */
uint64_t group_bytes_to_evict(const struct group_size *all);
/* The words after the group's name in TORC.GROUP SIZE, for the change that `groups` have begun.
 * Returns their number. They borrow from `groups`. */
size_t key_groups_list_measured(const struct key_groups *groups,
                                struct bytes out[GROUP_PREFIXES_MAX]);
/* Lists the prefixes whose keys are moving, and returns their number. They borrow from `groups`.
 * The rest is an empty text. */
size_t key_groups_list_moving(const struct key_groups *groups,
                              struct bytes out[GROUP_PREFIXES_MAX]);

/* True if the groups are already as the proposal asks. */
bool key_groups_grant(const struct key_groups *groups, const struct group_proposal *proposal);
/* Begins the change. 0, TORC_ENOMEM, TORC_EAGAIN (another is under way), TORC_EEXIST (the proposal
 * is granted already), or TORC_EINVAL: then `why` has a sentence for the operator. */
int key_groups_begin(const struct key_groups *groups, const struct group_proposal *proposal,
                     const struct key_groups **out, char why[GROUPS_WHY_SIZE]) TORC_MUST_USE;
/* Returns the groups at the next step. After GROUPS_STEADY, that is the same groups without the
 * marks `unsaved`, or if there are none, without the marks `recent`. A `failure`, allowed before
 * GROUPS_SWITCH, undoes the change. NULL without memory. */
const struct key_groups *key_groups_next(const struct key_groups *groups,
                                         enum key_groups_failure failure);
/* As key_groups_next after GROUPS_CLEAN, if the deletions may not be on disk yet. */
const struct key_groups *key_groups_end_unsaved(const struct key_groups *groups);
/* Returns to GROUPS_CLEAN for the prefixes that are `unsaved`. That ends a GROUPS_MEASURE. NULL
 * without memory. */
const struct key_groups *key_groups_clean_again(const struct key_groups *groups);

/* True if this feature level has all that the groups use. */
bool key_groups_are_known_at(const struct key_groups *groups, uint16_t level);

const char *key_groups_step_name(enum key_groups_step step);
const char *key_groups_failure_text(enum key_groups_failure failure);

/* docs/internals/protocol.md, "Key groups". Leaves out what a reader of this feature level does
 * not know. Out of memory shows in out->failed. */
void key_groups_write(const struct key_groups *groups, uint16_t level, struct buf *out);
/* 0, TORC_ECORRUPT or TORC_ENOMEM. */
int key_groups_read(struct reader *reader, const struct key_groups **out) TORC_MUST_USE;

#endif
