/*
 * Who listens to which channel at this node: clients subscribe to channels, to patterns of names,
 * and to shard channels. Several workers have clients; each worker delivers to its own.
 *
 *      channel ─► for each worker: its subscriptions ─► connections
 *
 * A channel exists while somebody listens to it. Its lists may be walked by the worker they belong
 * to without a lock, since only that worker changes them. Everything else is under the locks of
 * this module, which are held briefly.
 */
#ifndef TORC_NODE_PUBSUB_CHANNELS_H
#define TORC_NODE_PUBSUB_CHANNELS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/chains.h"
#include "ring/interest.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct channels;
struct connection;

/* One client's subscription to one channel. */
struct subscription {
    struct chained by_client; /* see channels_find */
    struct channel *channel;
    struct connection *connection;
    struct subscription *next, *previous;         /* of the channel, at this worker */
    struct subscription *own_next, *own_previous; /* of the client, oldest first */
    uint64_t sequence; /* of the request whose reply confirms it; 0 = it was confirmed at once */
};

struct channel {
    struct chained by_name;
    struct chained by_beginning; /* a pattern: see pattern_beginning */
    enum listen_kind kind;
    uint32_t count; /* subscriptions at all workers */
    uint32_t name_size;
    struct subscription *first[]; /* by worker; the name follows */
};

struct channels *channels_create(unsigned worker_count); /* NULL without memory */
void channels_destroy(struct channels *channels);        /* nobody may be subscribed */

struct bytes channel_name(const struct channels *channels, const struct channel *channel);

/* The client's subscription; NULL if there is none. */
struct subscription *channels_find(struct channels *channels, unsigned worker,
                                   const struct connection *connection, enum listen_kind kind,
                                   struct bytes name);
/* Subscribes a client that is not subscribed yet; the caller keeps its list. NULL without memory.
 */
struct subscription *channels_add(struct channels *channels, unsigned worker,
                                  struct connection *connection, enum listen_kind kind,
                                  struct bytes name) TORC_MUST_USE;
/* Ends and frees a subscription. */
void channels_remove(struct channels *channels, unsigned worker, struct subscription *subscription);

/* Who gets a message. */
struct audience {
    size_t count;     /* subscriptions at this node */
    uint64_t workers; /* a bit for each worker that has some */
    struct buf own;   /* struct channel *: channels and patterns with clients of this worker */
};
/* `worker`: of the caller; a helper has no clients. Fills in an audience, whose buffer is empty;
 * the channels stay while the worker does not change its clients' subscriptions. Without memory,
 * audience->own.failed is set. */
void channels_hear(struct channels *channels, unsigned worker, enum listen_kind kind,
                   struct bytes name, struct audience *audience);

/* Calls `visit` for each channel of that kind, under a lock. */
typedef void channel_visitor(void *context, struct bytes name, size_t count);
void channels_visit(struct channels *channels, enum listen_kind kind, channel_visitor *visit,
                    void *context);
/* How many listen to that one. */
size_t channels_count(struct channels *channels, enum listen_kind kind, struct bytes name);
/* How many different ones there are. */
size_t channels_total(const struct channels *channels, enum listen_kind kind);

#endif
