/*
 * A trunk multiplexes several channels between two workers over one TCP connection: requests in
 * both directions, and both replication streams. All that one round of the loop sends to a peer can
 * then share a packet.
 *
 *      link, stream sender ── channel ─┐              ┌─ channel ── bus connection
 *                                      ├─ connection ─┤
 *      bus connection ─────── channel ─┘              └─ channel ── link, stream sender
 *
 * A channel behaves like a TCP connection of its own, and has a flow-control window, so a channel
 * that is not read blocks no other. This is the framing alone; trunks.h has the sockets. One
 * thread. docs/internals/protocol.md, "Trunks", is normative.
 */
#ifndef TORC_NODE_BUS_TRUNK_H
#define TORC_NODE_BUS_TRUNK_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/core/balancer.h"
#include "node/os/transport.h"
#include "replication/cut.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TRUNK_HEADER_SIZE 8
#define TRUNK_WINDOW (512u * 1024)           /* bytes of a channel that its receiver has not read */
#define TRUNK_CHANNELS_MAX (2 * WORKERS_MAX) /* that the peer has open at once */

struct channel;

/* Who reads from the connection: see trunk_plan_read. */
enum trunk_reading {
    TRUNK_READS_ALL,
    TRUNK_READS_HEADS,   /* large frames are coming, so the trunk reads only their first bytes */
    TRUNK_CHANNEL_READS, /* the channel whose data is arriving was asked to read it */
};

/* A trunk without channels is zeroed, except for its first seven fields. */
struct trunk {
    /* The peer has opened a channel. The callee takes the codec over, for transport_open_channel.
     */
    void (*accept)(void *context, struct transport_codec *codec);
    void *context;
    /* Appends a channel's data to `out`, or sends both at once. NULL = it only appends. */
    void (*append)(struct trunk *trunk, struct bytes data);
    /* Reads from the connection for a channel. Returns how many bytes; 0 also after a failure. */
    size_t (*read)(struct trunk *trunk, char *data, size_t size);
    struct transport *wire;        /* is asked to send when `out` grows */
    struct cuts *cuts;             /* the node's: its counter travels with all data. NULL = none */
    struct width_exchange *widths; /* the node's; likewise */
    struct buf out;                /* for the connection; call trunk_sent */
    /* private to the trunk */
    struct channel *channels;
    size_t accepted_count;
    uint32_t last_id;
    uint64_t count_sent;            /* the counter of `cuts`, as last sent */
    uint32_t width_sent;            /* widths->told, likewise */
    char header[TRUNK_HEADER_SIZE]; /* of the next frame, as far as it has come */
    size_t header_size;
    uint32_t data_id; /* the channel whose data is arriving */
    size_t data_left;
    enum trunk_reading reading;
};

/* Opens a channel: its codec, for transport_open_channel. NULL: no memory, or no id is left. */
struct transport_codec *trunk_open(struct trunk *trunk) TORC_MUST_USE;
/* Call it once in a round, if the connection has input and `read` works on it. Returns how many
 * bytes to read at most. 0: a channel calls `read` in this round, straight into its owner's buffer.
 */
size_t trunk_plan_read(struct trunk *trunk);
/* Hands bytes of the connection to the channels, which read them where they are: they are borrowed
 * until trunk_keep_input or trunk_end. False: they are invalid, or there is no memory. */
bool trunk_receive(struct trunk *trunk, struct bytes bytes) TORC_MUST_USE;
/* Copies what the channels have not read of those bytes. False: there is no memory. */
bool trunk_keep_input(struct trunk *trunk) TORC_MUST_USE;
/* Call it when `size` bytes of `out` were sent. */
void trunk_sent(struct trunk *trunk, size_t size);
/* Frees the buffers that are empty. */
void trunk_trim(struct trunk *trunk);
/* Call it when the connection is gone. Each channel delivers its buffered input, then
 * `final_input`, and ends. */
void trunk_end(struct trunk *trunk, struct bytes final_input);

#endif
