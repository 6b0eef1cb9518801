/*
 * Several conversations between two workers over one connection: requests in both directions, and
 * both replication streams. What a round of the loop has for a peer then leaves in one packet.
 *
 *      link, stream sender ── channel ─┐              ┌─ channel ── bus connection
 *                                      ├─ connection ─┤
 *      bus connection ─────── channel ─┘              └─ channel ── link, stream sender
 *
 * A channel behaves like a TCP connection of its own, and has a window: one that is not read holds
 * up no other. This is the framing alone; trunks.h has the sockets. One thread.
 * docs/internals/protocol.md, "Trunks", is normative.
 */
#ifndef TORC_NODE_BUS_TRUNK_H
#define TORC_NODE_BUS_TRUNK_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/os/transport.h"
#include "replication/cut.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TRUNK_HEADER_SIZE 8
#define TRUNK_WINDOW (512u * 1024) /* bytes of a channel that its receiver has not read */
#define TRUNK_CHANNELS_MAX 64      /* that the peer has open at once */

struct channel;

/* Zeroed but for the first four fields = no channels. */
struct trunk {
    /* The peer has opened a channel. The callee takes the codec over, for transport_open_channel.
     */
    void (*accept)(void *context, struct transport_codec *codec);
    void *context;
    struct transport *wire; /* is asked to send when `out` grows */
    struct cuts *cuts;      /* the node's: its counter travels with all data. NULL = none */
    struct buf out;         /* for the connection; call trunk_sent */
    /* for the trunk alone */
    struct channel *channels;
    size_t accepted_count;
    uint32_t last_id;
    uint64_t count_sent;            /* of `cuts` */
    char header[TRUNK_HEADER_SIZE]; /* of the next frame, as far as it has come */
    size_t header_size;
    uint32_t data_id; /* the channel whose data is arriving */
    size_t data_left;
};

/* Opens a channel: its codec, for transport_open_channel. NULL: no memory, or no id is left. */
struct transport_codec *trunk_open(struct trunk *trunk) TORC_MUST_USE;
/* Hands bytes of the connection to the channels. False: they are invalid, or there is no memory. */
bool trunk_receive(struct trunk *trunk, struct bytes bytes) TORC_MUST_USE;
/* So many bytes of `out` have left. */
void trunk_sent(struct trunk *trunk, size_t size);
/* The connection is gone. Each channel delivers what it has, then `last_words`, and ends. */
void trunk_end(struct trunk *trunk, struct bytes last_words);

#endif
