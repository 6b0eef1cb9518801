/*
 * Encodes and decodes gossip's datagrams, and the full list of members that nodes exchange.
 * docs/internals/protocol.md, "Gossip", is normative. A decoder refuses any byte that it does not
 * know. It checks the shape of a message only; whether its content is true is for the caller to
 * judge.
 */
#ifndef TORC_RING_GOSSIP_MESSAGE_H
#define TORC_RING_GOSSIP_MESSAGE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/codec.h"
#include "base/limits.h"
#include "ring/gossip/gossip.h"

#include <assert.h>
#include <stdint.h>

#define GOSSIP_VERSION 1
/* A datagram before it is encrypted: leaves room for a nonce, a tag and a key number. */
#define GOSSIP_PLAIN_SIZE_MAX (GOSSIP_DATAGRAM_SIZE_MAX - 48)
#define GOSSIP_ADDRESS_SIZE 18
#define GOSSIP_SENDER_SIZE (NODE_ID_SIZE + 8 + 4 + 8 + 8 + 8 + 4)
/* magic, version, type, flags, cluster tag, sequence, sender, subject, update count */
#define GOSSIP_HEADER_SIZE (4 + 1 + 1 + 1 + 8 + 4 + GOSSIP_SENDER_SIZE + NODE_ID_SIZE + 1)
#define GOSSIP_UPDATE_SIZE_MIN (1 + NODE_ID_SIZE + 8 + 4)
#define GOSSIP_UPDATE_SIZE_MAX                                                                     \
    (GOSSIP_UPDATE_SIZE_MIN + 4 + GOSSIP_ADDRESS_SIZE + 2 + GOSSIP_META_SIZE_MAX)
#define GOSSIP_UPDATES_MAX ((GOSSIP_PLAIN_SIZE_MAX - GOSSIP_HEADER_SIZE) / GOSSIP_UPDATE_SIZE_MIN)

static_assert(GOSSIP_PLAIN_SIZE_MAX == 1352, "the figure in docs/internals/protocol.md");
static_assert(GOSSIP_HEADER_SIZE + 2 * GOSSIP_UPDATE_SIZE_MAX <= GOSSIP_PLAIN_SIZE_MAX,
              "our own update and one of another member fit one datagram");
static_assert(GOSSIP_UPDATES_MAX <= UINT8_MAX, "the count of updates is one byte");
static_assert(sizeof(((struct gossip_datagram *)0)->data) == GOSSIP_DATAGRAM_SIZE_MAX,
              "gossip.h and limits.h agree");

enum gossip_type {
    GOSSIP_PING = 1,         /* subject: the node that is meant; any other does not answer */
    GOSSIP_ACK = 2,          /* subject: the node that is alive; a helper relays it for another */
    GOSSIP_PING_REQUEST = 3, /* subject: the node to ping for the sender */
    GOSSIP_NACK = 4,         /* subject: the node that did not answer the helper */
    GOSSIP_UPDATE = 5,       /* carries only updates; subject: zero */
};

/* The sender asks for the receiver's full alive update. Has an effect in pings and acks alone. */
#define GOSSIP_FLAG_WANT_ALIVE 1u

/* What a node says about itself at the head of every message. */
struct gossip_sender {
    struct node_id id;
    uint64_t incarnation;
    uint32_t refutation;
    uint64_t epoch;
    struct gossip_load load;
};

/*
 * News about one member. Its *details* are its address and its meta. The field `details` is the
 * refutation at which they last changed. So a brief alive update, which leaves them out, still
 * shows a receiver whether it has the latest ones.
 */
struct gossip_update {
    enum gossip_status status;
    bool brief; /* alive, without address and meta */
    struct node_id id;
    uint64_t incarnation;
    uint32_t refutation;
    struct node_id accuser;        /* suspect only */
    uint32_t details;              /* alive only; at most `refutation` */
    struct gossip_address address; /* alive and not brief */
    struct bytes meta;             /* alive and not brief; borrowed */
};

struct gossip_message {
    enum gossip_type type;
    uint8_t flags;
    uint32_t sequence; /* of the probe; 0 in updates */
    struct gossip_sender sender;
    struct node_id subject;
    size_t update_count;
    struct gossip_update updates[GOSSIP_UPDATES_MAX];
};

/* Returns the encoded size of an update in bytes. */
size_t gossip_update_size(const struct gossip_update *update);

/* Appends the encoding. The caller makes sure that it fits GOSSIP_PLAIN_SIZE_MAX. */
void gossip_message_encode(const struct gossip_message *message, uint64_t cluster_tag,
                           struct buf *out);
/* Decodes a datagram; the metas are borrowed from `data`. 0, TORC_ECORRUPT, TORC_EVERSION, or
 * TORC_EINVAL (another cluster). */
int gossip_message_decode(struct gossip_message *out, struct bytes data,
                          uint64_t cluster_tag) TORC_MUST_USE;

/* Returns the cluster tag of a datagram, with which it can be decoded; 0 if it is too short. */
uint64_t gossip_message_cluster_tag(struct bytes data);

/* Appends the head of the full state. The caller then appends `count` records. */
void gossip_state_head_encode(const struct gossip_sender *sender, uint64_t cluster_tag,
                              uint32_t count, struct buf *out);
/* Decodes the head, and leaves the reader at the first record. *count is at most NODES_MAX. Errors
 * as of gossip_message_decode. */
int gossip_state_head_decode(struct reader *reader, uint64_t cluster_tag,
                             struct gossip_sender *sender, uint32_t *count) TORC_MUST_USE;
/* Appends one member with its address and meta, whatever its status; an accuser is not written. */
void gossip_state_record_encode(const struct gossip_update *update, struct buf *out);
/* Decodes one member; its meta is borrowed. 0 or TORC_ECORRUPT. */
int gossip_state_record_decode(struct reader *reader, struct gossip_update *out) TORC_MUST_USE;

#endif
