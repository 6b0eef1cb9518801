/*
 * A compact summary of the channels to which a node's clients subscribe, so that other nodes send a
 * published message only to nodes that may have a subscriber. It has 2^16 bits, called *places*,
 * and a channel's hash chooses one. So the summary has a fixed size, however many channels there
 * are. Two channels with the same place cause a needless message now and then.
 *
 *      subscriber's node  struct interest  counts subscribers by place, and numbers the changes
 *      publisher's node   struct heard     a copy of the places, and its newest change's number
 *
 * A pattern has the place of its first bytes. A publisher therefore also looks up the prefixes of
 * the channel's name.
 *
 * Pure. The caller holds a lock, except for heard_has, which any thread may call.
 */
#ifndef TORC_RING_INTEREST_H
#define TORC_RING_INTEREST_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INTEREST_HASHED 65536u /* places by hash; behind them one for each length */
#define INTEREST_LENGTHS 16u   /* of beginnings: 0, 1, 2, 3, 4, 6, 8, 12, 16 ... */
#define INTEREST_PLACES (INTEREST_HASHED + 64u)
#define INTEREST_CHANGES 4096u /* that are remembered one by one */

/* Channels and shard channels of one name are different ones. These numbers are part of the
 * protocol. */
enum listen_kind { LISTEN_CHANNEL = 0, LISTEN_PATTERN = 1, LISTEN_SHARD = 2, LISTEN_KINDS = 3 };

/* ---- of the node's own clients ---- */

struct interest {
    uint64_t version;                    /* number of the last change; 0 = nobody ever listened */
    uint32_t counts[INTEREST_PLACES];    /* listeners */
    uint64_t set[INTEREST_PLACES / 64];  /* what other nodes are told */
    uint64_t idle[INTEREST_PLACES / 64]; /* without a listener when last swept */
    uint32_t changed[INTEREST_CHANGES];  /* the place of each change, by version */
};

/* Count one subscriber more, or one fewer, for the channel or pattern. */
void interest_add(struct interest *interest, enum listen_kind kind, struct bytes name);
void interest_remove(struct interest *interest, enum listen_kind kind, struct bytes name);
/* Clears the places that have had no subscriber since the previous sweep. The delay spares other
 * nodes an update for each brief subscription. Call it every few seconds. */
void interest_sweep(struct interest *interest);
/* Appends what has changed after that version, for heard_read. */
void interest_write(const struct interest *interest, uint64_t after, struct buf *out);

/* ---- of another node's clients ---- */

struct heard {
    uint64_t run;     /* of the node's process; the caller's */
    uint64_t version; /* 0 = nothing heard yet */
    _Atomic uint64_t set[INTEREST_PLACES / 64];
};

/* Takes in a message of interest_write. 0; TORC_EAGAIN: changes between heard->version and the
 * message are missing; TORC_ECORRUPT. */
int heard_read(struct heard *heard, struct bytes message) TORC_MUST_USE;
/* Forgets everything, because the node's process is another one. */
void heard_reset(struct heard *heard, uint64_t run);

/* The places of a channel, for heard_has. */
struct channel_places {
    uint32_t count;
    uint32_t exact;                        /* who listens to the channel itself */
    uint32_t beginnings[INTEREST_LENGTHS]; /* patterns, from the shortest beginning on */
};
void channel_places_find(struct channel_places *places, enum listen_kind kind, struct bytes name);
/* True if that node may have a listener. Any thread. */
bool heard_has(const struct heard *heard, const struct channel_places *places);

/* The prefix under which a pattern is filed: the longest that has no special characters, and one of
 * the INTEREST_LENGTHS lengths. */
struct bytes pattern_beginning(struct bytes pattern);
/* Writes each prefix of the channel's name under which a pattern may be filed, and returns their
 * number. */
size_t channel_beginnings(struct bytes name, struct bytes out[INTEREST_LENGTHS]);

#endif
