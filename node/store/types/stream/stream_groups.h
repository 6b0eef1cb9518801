/*
 * The consumer groups of a stream: their consumers, their positions, and the entries that were
 * delivered but not yet acknowledged (pending). This module knows entries only by their ids. Pure;
 * the caller holds the slot's lock, and accounts for groups_memory, which may change even when a
 * function fails.
 *
 *      groups ── group "mail" ── pending    id ─► consumer, time, deliveries     all of the group
 *                     │
 *                     ├── consumer "a" ── pending    id, id, id ...              its own alone
 *                     └── released                   id, id, id ...              in the order of
 * their release
 *
 * A *released* entry is pending, but has no consumer: XNACK has given it back to the group.
 *
 * Changes and lookups take logarithmic time. A walk takes time in proportion to the entries that it
 * visits.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_GROUPS_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_GROUPS_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/codec.h"
#include "node/store/freeing.h"
#include "node/store/types/stream/stream_id.h"
#include "node/store/types/stream/stream_pending.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GROUP_READ_UNKNOWN (-1)
/* Deliveries are stored in 32 bits. A count that reaches UINT32_MAX reads as this number. */
#define DELIVERIES_MAX ((uint64_t)INT64_MAX)

struct groups;
struct treap_link;

struct stream_consumer {
    uint64_t seen_ms;            /* when it last asked for entries */
    uint64_t replicated_ms;      /* its seen_ms at its last effect; not in dumps */
    uint64_t active_ms;          /* when it last got one; 0 = never */
    struct pending_tree pending; /* pending.count: entries that it has */
    uint32_t number;             /* internal */
    uint32_t name_size;
    char name[];
};

struct stream_group {
    struct stream_id last_id;    /* the last one delivered */
    int64_t entries_read;        /* up to last_id, since the stream's first; GROUP_READ_UNKNOWN */
    struct pending_tree pending; /* pending.count: entries of all consumers, and released */
    uint32_t consumer_count;
    uint32_t released_count;
    /* internal */
    uint32_t number_room; /* of both arrays */
    uint32_t number_free; /* no lower number is free */
    struct stream_consumer **by_name;
    struct stream_consumer **by_number; /* NULL = free */
    struct treap_link *released;
    struct groups *owner;
    uint32_t name_size;
    char name[];
};

struct group_pending {
    struct stream_id id;
    struct stream_consumer *consumer; /* NULL = released */
    uint64_t delivered_ms;            /* 0 if released */
    uint64_t deliveries;              /* see DELIVERIES_MAX */
    uint64_t release;                 /* if released: lower numbers are claimed first */
};

/* ---- all groups: what the type `stream` calls ---- */

/* `groups` may be NULL in all of these: there are none. */
size_t groups_count(const struct groups *groups);
size_t groups_memory(const struct groups *groups); /* bytes allocated; in constant time */
void groups_destroy(struct groups *groups);
bool groups_free_some(struct groups *groups, struct freeing *freeing); /* see freeing.h */
/* *out is NULL if there are none. 0 or TORC_ENOMEM. */
int groups_clone(const struct groups *groups, struct groups **out) TORC_MUST_USE;

bool groups_have_released(const struct groups *groups);

/* Appends all groups without their released entries, as a part of a dump. Source of the format:
 * docs/internals/protocol.md. */
void groups_dump(const struct groups *groups, struct buf *out);
/* For a stream that is sent in pieces: the first function appends the groups without their pending
 * entries, the second the pending entries with ids from `first` to `last`. */
void groups_dump_heads(const struct groups *groups, struct buf *out);
void groups_dump_pending(const struct groups *groups, struct stream_id first, struct stream_id last,
                         struct buf *out);
/* Adds what groups_dump_pending wrote to groups that have the same consumers. 0, TORC_ECORRUPT,
 * TORC_ENOMEM; some entries may have been added. */
int groups_restore_pending(struct reader *dump, struct groups *groups) TORC_MUST_USE;
/* Reads what groups_dump wrote; more may follow. *out is NULL if there are none. 0, TORC_ECORRUPT,
 * TORC_ENOMEM. */
int groups_restore(struct reader *dump, struct groups **out) TORC_MUST_USE;
/* Appends the released entries with ids from `first` to `last`. */
void groups_dump_released(const struct groups *groups, struct stream_id first,
                          struct stream_id last, struct buf *out);
/* As groups_restore_pending, for what groups_dump_released wrote. */
int groups_restore_released(struct reader *dump, struct groups *groups) TORC_MUST_USE;
/* One released entry, as dumps and effects have it. */
#define RELEASED_SIZE 28
void released_write(struct buf *out, const struct group_pending *released);
struct group_pending released_read(struct reader *in);
/* Equal in copies that hold the same. When consumers were last seen does not count. */
uint64_t groups_digest(const struct groups *groups);

/* ---- groups ---- */

/* In the order of their names, which is that of their bytes. */
struct stream_group *groups_at(const struct groups *groups, size_t index);
struct stream_group *groups_find(const struct groups *groups, struct bytes name); /* or NULL */
/* Adds a group; *groups is created if it is NULL. `entries_read` may be GROUP_READ_UNKNOWN. *out
 * may be NULL. 0, TORC_EEXIST, TORC_ENOMEM. */
int groups_add(struct groups **groups, struct bytes name, struct stream_id last_id,
               int64_t entries_read, struct stream_group **out) TORC_MUST_USE;
/* Removes a group with all that it holds. *groups is NULL after the last one. */
void groups_remove(struct groups **groups, struct stream_group *group);

/* To be called before last_id or entries_read of a group are set: that may have to be undone. */
void group_touch(struct stream_group *group);

static inline struct bytes group_name(const struct stream_group *group)
{
    return (struct bytes){group->name, group->name_size};
}

/* ---- consumers ---- */

static inline struct bytes consumer_name(const struct stream_consumer *consumer)
{
    return (struct bytes){consumer->name, consumer->name_size};
}

/* In the order of their names. */
struct stream_consumer *group_consumer_at(const struct stream_group *group, size_t index);
struct stream_consumer *group_find_consumer(const struct stream_group *group, struct bytes name);
/* Finds a consumer, or adds one that was never active. *added may be NULL. 0 or TORC_ENOMEM. Call
 * this before setting a consumer's times, so that the change can be undone. */
int group_put_consumer(struct stream_group *group, struct bytes name, uint64_t seen_ms,
                       struct stream_consumer **out, bool *added) TORC_MUST_USE;
/* Removes a consumer; its entries are no longer pending. */
void group_remove_consumer(struct stream_group *group, struct stream_consumer *consumer);

/* ---- pending entries ---- */

bool group_find_pending(const struct stream_group *group, struct stream_id id,
                        struct group_pending *out);
/* Makes an entry pending, or changes what is known of one. 0 or TORC_ENOMEM (as before). */
int group_put_pending(struct stream_group *group,
                      const struct group_pending *pending) TORC_MUST_USE;
/* Acknowledges an entry. False if it is not pending. */
bool group_remove_pending(struct stream_group *group, struct stream_id id);

/* The first and the last pending entry; there must be one. */
struct stream_id group_first_pending(const struct stream_group *group);
struct stream_id group_last_pending(const struct stream_group *group);

/* The number that puts an entry behind all released entries. */
uint64_t group_next_release(const struct stream_group *group);
/* Walk over the released entries, in the order of their numbers. The second function replaces
 * *released by the entry after it. False if there is none. */
bool group_first_released(const struct stream_group *group, struct group_pending *out);
bool group_next_released(const struct stream_group *group, struct group_pending *released);

/* A walk over pending entries in the order of their ids. It ends when one is added or removed. */
struct group_cursor {
    const struct stream_group *group;
    const struct stream_consumer *consumer; /* NULL = all */
    struct pending_place place;
    struct pending_place details; /* of the last entry, if it is a walk over a consumer's */
};

/* Begins at the first id that is not less than `from`. `consumer` NULL: those of all. */
struct group_cursor group_pending_from(const struct stream_group *group,
                                       const struct stream_consumer *consumer,
                                       struct stream_id from);
bool group_next_pending(struct group_cursor *cursor, struct group_pending *out);
/* The same walk over only the entries delivered at `latest_ms` or before. It skips the others
 * cheaply. */
struct group_cursor group_idle_from(const struct stream_group *group,
                                    const struct stream_consumer *consumer, struct stream_id from,
                                    uint64_t latest_ms);
bool group_next_idle(struct group_cursor *cursor, uint64_t latest_ms, struct group_pending *out);

/* ---- moving blocks out of sparse pages: see stream_compact.c ---- */

/* Moves the group with that index, and its arrays. With the first group it moves *groups too. */
void groups_compact(struct groups **groups, size_t index, struct compaction *compaction);
/* Moves the consumer with that index, but not its pending entries. */
void group_compact_consumer(struct stream_group *group, size_t index,
                            struct compaction *compaction);
/* As pending_tree_compact for the group's tree, and moves the released entries of that leaf too. */
const struct pending_leaf *group_compact_pending(struct stream_group *group, struct stream_id id,
                                                 struct compaction *compaction);

#endif
