/*
 * What the handlers of sorted sets share: finding the set, replying with entries, and ranges by
 * rank, score or member.
 */
#ifndef TORC_NODE_COMMANDS_ZSET_ZSET_H
#define TORC_NODE_COMMANDS_ZSET_ZSET_H

#include "node/commands/call.h"
#include "node/store/types/zset/zset.h"

/* Finds the sorted set of the first key, to change it. NULL if there is none. *wrong: it is another
 * type, and WRONGTYPE was replied. */
struct object *zset_find(struct call *call, bool *wrong);
/* The same, to read it. */
struct object *zset_find_read(struct call *call, bool *wrong);

/* True if `error` is 0. Otherwise replies with the error. */
bool zset_change_ok(struct call *call, int error) TORC_MUST_USE;

/* Parses a score or an increment. Otherwise replies that it is not a float. */
bool zset_score_parse(struct call *call, size_t index, double *out) TORC_MUST_USE;

/* How a reply shows entries. */
enum zset_reply {
    ZSET_REPLY_MEMBERS, /* members alone */
    ZSET_REPLY_FLAT,    /* member, score, member, score, ... */
    ZSET_REPLY_PAIRS,   /* an array for each member with its score */
};
/* The form with scores is flat in RESP2, and pairs in RESP3. */
enum zset_reply zset_reply_scored(const struct call *call, bool with_scores);
void zset_reply_entry(struct call *call, struct zset_entry entry, enum zset_reply how);
/* Replies with an array of `count` entries from `rank` on, upwards or downwards. All of them must
 * exist. */
void zset_reply_entries(struct call *call, const struct object *zset, size_t rank, size_t count,
                        bool down, enum zset_reply how);

/* The same for a whole result. */
void zset_reply_large(struct call *call, const struct zset_large *set, enum zset_reply how);

/* What the replicas get for a stored result. */
enum zset_effect { ZSET_EFFECT_COMMAND, ZSET_EFFECT_VALUE };

/* Sorts a result, stores it under the first key, replies with the number of entries, and tells the
 * replicas. An empty result deletes the key. Takes the result over. */
void zset_reply_stored(struct call *call, struct zset_large *set, enum zset_effect effect);

enum zset_range_kind { ZSET_BY_RANK, ZSET_BY_SCORE, ZSET_BY_MEMBER };

/* One end of a range. */
struct zset_limit {
    enum { LIMIT_LEAST, LIMIT_BOUND, LIMIT_GREATEST } place;
    struct zset_bound bound;
};

/* A range, as the client has given it. */
struct zset_range {
    enum zset_range_kind kind;
    bool down;           /* ranks count from the greatest entry, which also comes first */
    int64_t first, last; /* ranks, both included; negative: from the end */
    struct zset_limit least, greatest; /* the ends, by value */
};

/* The entries of a set that a range covers. */
struct zset_span {
    size_t rank; /* of the least entry */
    size_t count;
};

/* Parses the ends at arguments `index` and `index` + 1. With `down` the greater one comes first.
 * False after it has replied with an error. Borrows from call->argv. */
bool zset_range_parse(struct call *call, size_t index, struct zset_range *range) TORC_MUST_USE;
struct zset_span zset_range_in(const struct zset_range *range, const struct object *zset);

/* Removes entries, which must exist, and notes the access. The caller records the effect. */
void zset_remove_span(struct call *call, struct bytes key, uint64_t hash, struct object *zset,
                      struct zset_span span);

#endif
