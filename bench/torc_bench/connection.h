/*
 * One connection of one client: a non-blocking socket in a libev loop, an output buffer, and the
 * operations that wait for their replies, in order. It knows nothing of workloads; what happens is
 * told to its owner through struct connection_events. All of it belongs to one worker thread.
 *
 *   opened --> CONNECTING --> UP --(broken)--> events.lost for every operation, events.down
 *                   '-----(refused, 2 s)-----> the same            '--> connection_open again
 */
#ifndef TORC_BENCH_CONNECTION_H
#define TORC_BENCH_CONNECTION_H

#include "base/attributes.h"
#include "base/buf.h"
#include "bench/torc_bench/address.h"
#include "bench/torc_bench/reply.h"
#include "bench/torc_bench/stats.h"
#include "client/secure/credentials.h"

#include <ev.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct operation {
    uint64_t start_ns; /* when it was sent, or should have been (open loop) */
    uint64_t key;      /* index in the key space or in the trace */
    union {
        uint64_t hash;        /* of a trace key; for commands, the seed of their further keys */
        struct {              /* with --check */
            uint32_t version; /* that a write sends, or that a read must at least find */
            uint32_t found;   /* in the reply: see ledger.h */
        };
    };
    uint8_t kind;            /* enum operation_kind */
    uint8_t entry;           /* OPERATION_COMMANDS: its index in the mix */
    uint8_t attempts;        /* redirections followed so far */
    uint8_t earlier_replies; /* still to come before its last one */
    bool silent;             /* its reply counts for nothing: ASKING */
    bool load;               /* part of the loading */
    bool aborted;            /* one of its EXECs has answered nil */
    bool is_retry;           /* with --check: an earlier attempt has failed */
};

struct connection;

struct connection_events {
    void (*up)(struct connection *connection);
    /* Only with `shows_items`: see reply_reader.inspect. May push operations. */
    const char *(*item)(struct connection *connection, const struct operation *operation,
                        const struct reply_item *item);
    /* `reply` is borrowed until return. May push operations, may not close connections. */
    void (*reply)(struct connection *connection, const struct operation *operation,
                  const struct reply *reply);
    /* After the last reply of one read. */
    void (*replies_end)(struct connection *connection);
    /* The operation will have no reply: the connection broke. May not push operations. */
    void (*lost)(struct connection *connection, const struct operation *operation);
    /* It is closed; `reason` is borrowed until return. May push operations and set the retry timer.
     */
    void (*down)(struct connection *connection, const char *reason, bool was_up);
    /* The time set by connection_retry_after has come. */
    void (*retry)(struct connection *connection);
};

/* What the connections of one worker share. */
struct connection_context {
    struct ev_loop *loop;
    const struct credentials *credentials;
    const struct connection_events *events;
    struct stats *stats; /* bytes_in and bytes_out are counted here */
    char *read_buffer;
    size_t read_size;
    size_t feed_size;    /* bytes given to the reply reader at a time */
    bool is_memcached;   /* the protocol of the replies */
    bool shows_items;    /* events.item is called */
    unsigned timeout_ms; /* of the clients: no limit of a connection is shorter */
    uint64_t now_ns;     /* time of the event being handled */
};

enum connection_state {
    CONNECTION_CLOSED,
    CONNECTION_CONNECTING,
    CONNECTION_HANDSHAKE, /* only with TLS */
    CONNECTION_LOGIN,     /* only with a password: AUTH was sent */
    CONNECTION_UP,
};

struct connection {
    struct connection_context *context;
    void *owner;            /* for the events */
    struct address address; /* where it goes */
    enum connection_state state;
    unsigned attempts; /* since it was last up */
    bool ever_up;
    bool may_have_sent;     /* the operations that wait; false if it was not up for them */
    bool abandoned;         /* closed by connection_abandon, and not opened since */
    bool dirty;             /* owner's mark: has something to flush */
    int fd;                 /* -1 when closed */
    struct client_tls *tls; /* NULL = plain */
    ev_io readable;
    ev_io writable;
    ev_timer timer;      /* until UP: time-out; CLOSED: retry */
    const char *failure; /* CLOSED: why opening failed at once; reported by the timer */
    char refusal[REPLY_ERROR_SIZE_MAX + 1]; /* why the server or TLS has ended it */
    struct reply_reader reader;
    struct reply earlier;   /* to the oldest operation; if an error, it stands for the last reply */
    struct buf out;         /* unsent requests */
    struct operation *ring; /* waiting for replies, oldest at head; capacity is a power of two */
    size_t head;
    size_t count;
    size_t capacity;
};

/* `context` and `owner` outlive the connection. NULL without memory. */
struct connection *connection_create(struct connection_context *context, void *owner,
                                     const struct address *address);
/* No events are told. */
void connection_destroy(struct connection *connection);

/* Begins to connect to connection->address. Only when CLOSED. What comes of it is told by up or
 * down, never before this returns. */
void connection_open(struct connection *connection);
/* Closes it because its client gives up: events.lost for every operation, but no events.down. */
void connection_abandon(struct connection *connection);
/* Lets a connection that is UP go on reading its replies in another context. It sends nothing more.
 * Returns a closed connection to take its place, with copies of its operations, for
 * connection_abandon. Without memory it returns NULL, and changes nothing. */
struct connection *connection_set_aside(struct connection *connection,
                                        struct connection_context *context);
/* events.retry after that time. Only when CLOSED. */
void connection_retry_after(struct connection *connection, double seconds);

/* Notes an operation whose request was appended to connection->out. 0 or TORC_ENOMEM. */
int connection_push(struct connection *connection, const struct operation *operation) TORC_MUST_USE;
/* For events.item: the operation whose reply is being read. Borrowed until the next push. */
struct operation *connection_oldest(struct connection *connection);
/* The operation at that place among those that wait, the oldest first. Borrowed as above. */
const struct operation *connection_operation(const struct connection *connection, size_t index);
/* Sends what is in `out` with one write, as soon as it is up. May end in events.down. */
void connection_flush(struct connection *connection);
/* True when an operation of that kind and trace hash waits for its reply. */
bool connection_waits_for(const struct connection *connection, enum operation_kind kind,
                          uint64_t hash);

#endif
