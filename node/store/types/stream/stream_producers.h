/*
 * What a stream remembers of its idempotent producers (XADD IDMP). A producer gives each *message*
 * an id of its own choice, the iid. The stream remembers which entry each message became, so that a
 * retry adds no second entry. A message is forgotten once its entry's id is older than the
 * duration, or when its producer has sent too many newer messages.
 *
 *      producers ── producer "p" ── messages by iid
 *          │                    └── messages by age        the oldest makes room for a new one
 *          └─────────────────────── all messages by age    the oldest expires first
 *
 * Age means the entry's id; the names decide between messages of one entry. This module is only the
 * data structure: stream_messages.h applies the limits. Operations take logarithmic time. Pure; the
 * caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_PRODUCERS_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_PRODUCERS_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/store/freeing.h"
#include "node/store/store.h"
#include "node/store/types/stream/stream_id.h"

struct compaction;
struct treap_link;

struct producers {
    struct producer_limits limits;
    uint64_t added;      /* messages ever remembered */
    uint64_t duplicates; /* retries ever recognized */
    /* Read-only outside this module: */
    size_t count, message_count;
    size_t memory;   /* bytes allocated, with this struct */
    uint64_t digest; /* the sum of the messages' digests */
    struct treap_link *by_name, *by_age;
};

/* The names that a lookup returns are borrowed until that message is removed. */
struct sent_message {
    struct bytes producer, iid; /* not empty */
    struct stream_id id;        /* of the entry */
};

static inline bool producer_limits_are_valid(uint64_t duration_s, uint64_t count_max)
{
    return duration_s >= 1 && duration_s <= PRODUCER_DURATION_S_MAX && count_max >= 1 &&
           count_max <= PRODUCER_COUNT_MAX;
}

static inline bool producer_limits_equal(struct producer_limits a, struct producer_limits b)
{
    return a.duration_s == b.duration_s && a.count_max == b.count_max;
}

/* NULL without memory. */
struct producers *producers_create(struct producer_limits limits);
struct producers *producers_clone(const struct producers *producers);

/* `producers` may be NULL in these. */
void producers_destroy(struct producers *producers);
bool producers_free_some(struct producers *producers, struct freeing *freeing); /* freeing.h */
static inline size_t producers_memory(const struct producers *producers)
{
    return producers == NULL ? 0 : producers->memory;
}
/* When the oldest message expires; 0 = there is none. */
uint64_t producers_next_expiry_ms(const struct producers *producers);
/* Finds a message by its two names, and sets message->id. */
bool producers_find(const struct producers *producers, struct sent_message *message);

/* When a message with that entry expires. */
uint64_t producers_expiry_ms(const struct producers *producers, struct stream_id id);

/* Adds a message, or changes its id. Copies the names. 0 or TORC_ENOMEM (nothing changed). */
int producers_put(struct producers *producers, const struct sent_message *sent) TORC_MUST_USE;
/* Removes the message with those two names, which must exist. */
void producers_remove(struct producers *producers, const struct sent_message *sent);

/* A walk over all messages by age. The first function begins at the first id that is not less than
 * `from`; the second replaces *message by the next. False if there is none. */
bool producers_seek(const struct producers *producers, struct stream_id from,
                    struct sent_message *out);
bool producers_next(const struct producers *producers, struct sent_message *message);
/* The same walk over the messages of one producer, which must exist. Returns their number. */
size_t producer_first(const struct producers *producers, struct bytes name,
                      struct sent_message *out);
bool producer_next(const struct producers *producers, struct sent_message *message);

/* Takes the first entry from *from on that has messages, and moves these out of sparse pages. A
 * producer moves with its oldest message. Advances *from. False if no entry can follow. */
bool producers_compact(struct producers *producers, struct stream_id *from,
                       struct compaction *compaction);

/* The iid that IDMPAUTO derives from `count` pairs of a field and its value, in any order. */
#define CONTENT_IID_SIZE 16
void iid_of_content(const struct bytes *pairs, size_t count, char out[CONTENT_IID_SIZE]);

#endif
