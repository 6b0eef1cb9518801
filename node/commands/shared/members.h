/*
 * What the commands on hashes, sets and sorted sets share: scanning members with a cursor, and
 * drawing some at random.
 */
#ifndef TORC_NODE_COMMANDS_SHARED_MEMBERS_H
#define TORC_NODE_COMMANDS_SHARED_MEMBERS_H

#include "node/commands/call.h"
#include "node/store/types/draw.h"

/* HSCAN, SSCAN, ZSCAN key cursor [MATCH pattern] [COUNT count]. `values`: the reply has the values
 * too, unless NOVALUES or NOSCORES is given. */
void members_scan_command(struct call *call, enum object_type type,
                          const struct member_source *source, bool values);

/* How many members to draw, and how. */
struct draw {
    bool one;      /* no count was given: one member, as a bulk */
    bool repeated; /* the count was negative: a member may be drawn several times */
    bool values;
    size_t count;
    void (*reply_value)(struct reply_writer *, struct bytes); /* NULL = reply_bulk */
};

/* Parses the arguments of HRANDFIELD and ZRANDMEMBER after the key: [count [<values_word>]].
 * SRANDMEMBER has no such word: pass NULL. False after it has replied with an error. */
bool draw_parse(struct call *call, const char *values_word, struct draw *out) TORC_MUST_USE;
/* Draws from a container and replies. `object` NULL: the key is absent. */
void draw_reply(struct call *call, const struct object *object, const struct member_source *source,
                const struct draw *draw);

/* True if `error` is 0. Otherwise replies with the error; `name` says what would become too large:
 * "hash". */
bool member_change_ok(struct call *call, const char *name, int error) TORC_MUST_USE;

#endif
