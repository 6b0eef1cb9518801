/*
 * Moves the bytes of all TCP connections of a thread: clients, links and replication streams. libev
 * only notes which sockets are ready. Once a round of the loop, transports_receive receives on all
 * of them together, and transports_send sends for all that have asked (io_batch.h).
 *
 *      socket ─► [codec] ─► owner->room, or shared memory ─► owner->received
 *      socket ◄─ [codec] ◄─ owner->output                 ─► owner->sent
 *
 * Codecs stack: TLS may stand next to the socket, and memcached's protocol behind it.
 *
 * A *channel* is a transport without a socket: its codec exchanges the bytes with another transport
 * (bus/trunk.h). Channels receive right after the sockets, and send right before them.
 *
 * A callback may close any transport and free its owner: no callback for that transport follows.
 */
#ifndef TORC_NODE_OS_TRANSPORT_H
#define TORC_NODE_OS_TRANSPORT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/os/io_batch.h"
#include "node/os/pacing.h"

#include <ev.h>
#include <stdbool.h>
#include <stddef.h>

#define TRANSPORT_BATCH_MAX 64           /* sockets in one submission */
#define TRANSPORT_SHARE_MAX (64u * 1024) /* of shared memory, for one receive */
/* Copying so many bytes costs more than a system call, or than a buffer of their own. */
#define TRANSPORT_LARGE (64u * 1024)

struct ahead_block;
struct transport;

/* One receive or send of a batch. */
struct transfer {
    struct transport *transport; /* NULL: it was closed meanwhile */
    struct io_call call;
    bool shared;  /* received into shared memory, which the next batch overwrites */
    bool is_send; /* it is no receive */
    size_t taken; /* of the owner's output, in this batch */
};

/* What a kind of connection does with its bytes. `context` is that of transport_open. */
struct transport_owner {
    /* Says where the next bytes go: sets `data` and `size`. Left unchanged they point to shared
     * memory, and `size` may be lowered. False: receive nothing now. */
    bool (*room)(void *context, struct io_call *call);
    /* `size` bytes have arrived. 0: the peer sends no more. Negative: the connection has failed. */
    void (*received)(void *context, ssize_t size);
    /* Instead of `received`, for an owner that handles consecutive transfers of a batch together. A
     * result may also be -EAGAIN here. */
    void (*received_many)(struct transfer *transfers, size_t count);
    /* The next bytes to send; may be none. It closes nothing, and changes no other output. */
    struct bytes (*output)(void *context);
    /* Follows each `output`: `size` of its bytes were sent, perhaps 0. Negative: the connection has
     * failed. Returns true if there is more to send. */
    bool (*sent)(void *context, ssize_t size);
    bool urgent; /* its output is sent before that of other transports */
};

/* Stands between the socket and the owner, as TLS does. It only transforms buffers, and does no
 * I/O. */
struct transport_codec {
    struct buf wire_in;            /* received, for `decode` to consume */
    struct buf wire_out;           /* to be sent; both functions may append */
    struct transport *channel;     /* the channel that owns this codec; NULL with a socket */
    struct transport_codec *inner; /* between this codec and the owner; owned; NULL = none */
    size_t backlog; /* bytes that it keeps for requests whose replies have not been sent */
    bool full;  /* of a channel: `encode` took only a part, and calls transport_want_send later */
    bool ended; /* `decode` has met the end or an error, and returns that after the last bytes */
    /* Like recv and send, but an error is -errno; -EAGAIN: it needs more of the peer's bytes.
     * `decode` returns less than `size` only if it has no more. */
    ssize_t (*decode)(struct transport_codec *codec, char *plain, size_t size);
    ssize_t (*encode)(struct transport_codec *codec, struct bytes plain);
    void (*finish)(struct transport_codec *codec);  /* may append final output; NULL = none */
    void (*destroy)(struct transport_codec *codec); /* with both buffers */
};

struct transport_queues {
    struct transport *ready; /* to receive on, in order of arrival */
    size_t ready_count;
    struct transport *sending; /* to send on */
};

/* The transports of one thread. Zeroed, with `loop` set, it uses recv and send. */
struct transports {
    struct ev_loop *loop;
    struct io_ring *ring; /* owned; NULL = none */
    char *shared;         /* owned; NULL until needed */
    struct transport_queues sockets, channels;
    struct pacing pacing;
};

/* Embedded in its owner. Zeroed = closed; functions on a closed transport do nothing. */
struct transport {
    struct transports *all; /* NULL = closed */
    const struct transport_owner *owner;
    void *context;
    struct transport_codec *codec;                     /* owned; NULL = none */
    struct transfer *transfer;                         /* in the batch under way; or NULL */
    struct transport *ready_next, *ready_previous;     /* `previous` is NULL outside the list */
    struct transport *sending_next, *sending_previous; /* likewise */
    struct ahead_block *ahead;                         /* see transport_read_ahead; owned */
    size_t ahead_size;                                 /* bytes in those blocks */
    int fd;                                            /* -1 in a channel */
    uint32_t pacing_window;
    bool reading;
    bool blocked;   /* nothing is sent until the socket is writable */
    bool undecoded; /* the codec may hold bytes for which the owner had no room */
    ev_io reader;
    ev_io writer;
};

/* All transports must be closed. */
void transports_deinit(struct transports *all);
/* Call these two before the loop sleeps, and never from an owner's callback. */
void transports_receive(struct transports *all);
void transports_send(struct transports *all);
/* True if the loop must not sleep. */
static inline bool transports_have_work(const struct transports *all)
{
    return all->sockets.ready != NULL || all->sockets.sending != NULL ||
           all->channels.ready != NULL || all->channels.sending != NULL;
}
/* Receives and sends until no work is left: for a loop that has nothing to do in between. */
void transports_serve(struct transports *all);

/* Takes over a socket, which may still be connecting, and starts reading. */
void transport_open(struct transport *transport, struct transports *all, int fd,
                    const struct transport_owner *owner, void *context);
/* Right after transport_open. Takes over the codec, which may hold input and output; NULL = none.
 */
void transport_set_codec(struct transport *transport, struct transport_codec *codec);
/* Puts `inner` between `outer` and the owner. `outer` may be NULL. Returns the stack, which owns
 * both.
 */
struct transport_codec *transport_stack_codecs(struct transport_codec *outer,
                                               struct transport_codec *inner);
/* Opens a channel, and takes over its codec. */
void transport_open_channel(struct transport *transport, struct transports *all,
                            struct transport_codec *codec, const struct transport_owner *owner,
                            void *context);
/* The codec of a channel has something for `decode`. */
void transport_note_input(struct transport *transport);
/* Takes the codec out, so that it can follow the socket to another transport. NULL = none. */
struct transport_codec *transport_take_codec(struct transport *transport) TORC_MUST_USE;
void transport_close(struct transport *transport);
/* Closes a socket that no transport has taken over, and destroys its codec; that may be NULL. */
void transport_discard(int fd, struct transport_codec *codec);
/* As transport_close, but returns the socket open; -1 if there is none. */
int transport_release(struct transport *transport) TORC_MUST_USE;
/* Makes the next receive or send fail: for callers that may not close the connection themselves. */
void transport_abort(struct transport *transport);
void transport_set_reading(struct transport *transport, bool reading);
/* Reads a little from the socket while the owner is not reading. The bytes are kept undecoded, and
 * later receives get them first. Returns what recv does, but an error as -errno. */
ssize_t transport_read_ahead(struct transport *transport) TORC_MUST_USE;
/* Frees what was read ahead. Nothing may be received afterwards. */
void transport_drop_ahead(struct transport *transport);
/* True if the socket has bytes to read, and not only its end. */
bool transport_has_input(const struct transport *transport);
/* Asks the owner for room in the next batch, even if the socket is not readable. */
void transport_want_receive(struct transport *transport);
/* Asks the owner for output in the next batch. */
void transport_want_send(struct transport *transport);
/* Receives outside a batch, without callbacks, and returns how many bytes have arrived. Not for a
 * channel. The socket's end or failure shows in the next batch. */
size_t transport_receive_now(struct transport *transport, char *data, size_t size);
/* Sends outside a batch, without callbacks, and returns how many bytes were sent. The owner must
 * have no earlier output. A failure shows in the next batch. */
size_t transport_send_now(struct transport *transport, struct bytes bytes);
/* Appends `bytes` to `out`, which is all of the owner's output. But if they are large, a socket
 * without a codec first sends what it can of both, as transport_send_now does. Returns how many
 * bytes were sent. */
size_t transport_append(struct transport *transport, struct buf *out, struct bytes bytes);

/* For `room`: receive at the end of `in`, which gets room for `size` bytes. False: no memory. */
bool transport_room_in(struct buf *in, size_t size, struct io_call *call) TORC_MUST_USE;

/* True if the peer has to read before more can be sent. */
static inline bool transport_is_blocked(const struct transport *transport)
{
    return transport->blocked || (transport->codec != NULL && transport->codec->full);
}

/* True if the codec holds bytes that were reported as sent, but have not reached the socket. `sent`
 * is called again when they have. */
static inline bool transport_holds_output(const struct transport *transport)
{
    const struct transport_codec *codec = transport->codec;
    return codec != NULL && (buf_size(&codec->wire_out) > 0 ||
                             (codec->inner != NULL && buf_size(&codec->inner->wire_out) > 0));
}

/* The memory that the codecs keep until the owner's output has been sent. */
static inline size_t transport_backlog(const struct transport *transport)
{
    const struct transport_codec *codec = transport->codec;
    return codec == NULL ? 0 : (codec->inner != NULL ? codec->inner : codec)->backlog;
}

#endif
