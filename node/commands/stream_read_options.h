/*
 * Parses the arguments of XREAD and XREADGROUP, whose keys follow their options. Functions that
 * take no call are pure.
 *
 *     [GROUP group consumer] [COUNT count] [BLOCK ms] [CLAIM ms] [NOACK] STREAMS key ... id ...
 */
#ifndef TORC_NODE_COMMANDS_STREAM_READ_OPTIONS_H
#define TORC_NODE_COMMANDS_STREAM_READ_OPTIONS_H

#include "node/commands/call.h"

#define CLAIM_NEVER UINT64_MAX /* in place of the idle time of CLAIM, if the option is absent */

/* Where these are among the arguments; 0 = nowhere. If first_key is 0, the options are wrong. */
struct stream_read_places {
    size_t first_key;
    size_t timeout; /* of BLOCK */
    size_t group;   /* its name */
    size_t claim;   /* its idle time */
};
struct stream_read_places stream_read_places(const struct bytes *argv, size_t argc);

struct stream_read_options {
    struct bytes group, consumer; /* of XREADGROUP */
    size_t first;                 /* index of the first key */
    size_t count;                 /* of the keys; the id of each is so many arguments behind it */
    uint64_t limit;               /* entries of each stream; UINT64_MAX = all */
    uint64_t claim_idle_ms;       /* or CLAIM_NEVER */
    bool blocks;
    bool no_ack;
};
/* Reads the options of the call. Otherwise replies with the error. */
bool stream_read_options(struct call *call, bool of_group,
                         struct stream_read_options *out) TORC_MUST_USE;

/* What a blocked XREADGROUP waits for. torc.await, which waits on its behalf, has this in one word:
 * see docs/internals/protocol.md. */
struct awaited_group {
    struct bytes group;     /* data NULL: the wait is not for a group */
    struct bytes consumer;  /* data NULL: no consumer is named */
    uint64_t claim_idle_ms; /* or CLAIM_NEVER */
};
/* For the arguments of a valid XREADGROUP, from which the result borrows. */
struct awaited_group awaited_group_of(const struct bytes *argv, size_t argc);
void awaited_group_write(struct buf *out, const struct awaited_group *awaited);
/* The result borrows from `word`. */
struct awaited_group awaited_group_read(struct bytes word);

/* True if XREADGROUP would block on this key. False: there are new or claimable entries, or the
 * group does not exist. `object` may be NULL. */
bool group_read_waits(const struct call *call, const struct object *object,
                      const struct awaited_group *awaited);
/* Milliseconds until CLAIM finds an entry, if nothing changes; 0 = now. At most `horizon_ms`, which
 * is also the result if the group does not exist. `object` may be NULL. */
uint64_t group_claimable_in_ms(const struct object *object, const struct awaited_group *awaited,
                               uint64_t now_ms, uint32_t horizon_ms);
/* Updates the consumer as an XREADGROUP that finds nothing does; that needs no effect. The group
 * must exist. False: XREADGROUP has to run, for example to create the consumer. */
bool group_note_asked(struct call *call, const struct object *object,
                      const struct awaited_group *awaited);

#endif
