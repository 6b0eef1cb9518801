/*
 * Encodes and decodes the frames that nodes exchange on the *bus*: their TCP connections to each
 * other. The side that connects sends a hello, and the other answers with a welcome or a refusal.
 * On a request connection, requests then go one way and responses the other; responses are matched
 * by id and come in any order. On a stream connection, replication operations go one way and
 * acknowledgements the other. docs/internals/protocol.md, "Bus", is normative.
 *
 *      size u32 | kind u8 | flags u8 | slot u16 | id u64 | payload of `size` bytes
 */
#ifndef TORC_NODE_BUS_BUS_FRAME_H
#define TORC_NODE_BUS_BUS_FRAME_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "ring/node_id.h"

#include <stddef.h>
#include <stdint.h>

struct io_call;

#define FRAME_HEADER_SIZE 16
#define FRAME_NO_SLOT UINT16_MAX

/* A request's id includes the number of its client, below CLIENT_NUMBERS, at this shift. */
#define FRAME_CLIENT_SHIFT 20

enum frame_kind {
    FRAME_HELLO = 1,
    FRAME_WELCOME = 2,
    FRAME_REFUSED = 3,    /* payload: the reason, as text */
    FRAME_REQUEST = 4,    /* payload: one command, RESP */
    FRAME_RESPONSE = 5,   /* payload: if executed, the reply, RESP */
    FRAME_CANCEL = 6,     /* end the blocking command, long read or waiting write with this id */
    FRAME_INVALIDATE = 7, /* a tracked key has changed; without a slot: any key may have */
    FRAME_WORKING = 8,    /* the request with this id takes long, and will be answered */
    FRAME_PART = 9,       /* payload: a part of the large frame with this id */
    FRAME_TAKEN = 10,     /* the receiver has read one more part */
    FRAME_BUNDLE = 11,    /* requests for several slots: see struct bundle_table */
};

enum frame_flag {
    FRAME_FLAG_RESP3 = 1,    /* request: reply in RESP3 */
    FRAME_FLAG_NAMED = 2,    /* request: the payload begins with a request ID, see outcomes.h */
    FRAME_FLAG_WAIT = 4,     /* blocking command: the payload begins with its wait_terms */
    FRAME_FLAG_TRACKED = 16, /* read: track the keys, see remote_reads.h */
    FRAME_FLAG_WRITER = 32,  /* write: the payload has the client's id */
    FRAME_FLAG_KEYS = 64,    /* request: the payload has its key_terms */
    FRAME_FLAG_EPOCH = 128,  /* part of a command on all keys: the payload has the epoch */
    FRAME_FLAG_DIRECT = 128, /* batch or script, which has a slot: from the direct port */
    FRAME_FLAG_FIRST = 8,    /* request: the sender has no other in flight for this slot */
};

/* In the flags of a FRAME_PART. The payloads of all parts together are the encoded frame. A last
 * part without payload means that the sender has abandoned the frame. */
enum frame_part_flag { FRAME_PART_FIRST = 1, FRAME_PART_LAST = 2 };

/* In the flags of a FRAME_WORKING: if nobody waits for the reply, send FRAME_CANCEL. */
#define FRAME_MAY_CANCEL 1

/* Status of a response, in the flags of its frame. */
enum response_status {
    RESPONSE_DONE = 0,
    RESPONSE_NOT_OWNER = 1, /* not executed: another node leads the slot; look at the view again */
    RESPONSE_UNCERTAIN = 2, /* may have been executed; a write with a request ID may be retried */
    RESPONSE_NOTED = 4,     /* executed, and the keys that were read are tracked */
    RESPONSE_CROSSED = 5,   /* executed; a script has used keys of several slots */
    RESPONSE_NOTHING = 3,   /* a blocking command has timed out; not executed */
    RESPONSE_NO_SCRIPT = 6, /* as RESPONSE_NOT_OWNER, but the node lacks the script's text */
};

/* Added to the status: the keys that were read follow the reply, see read_keys.h. */
#define RESPONSE_WITH_READS 0x80

enum bus_purpose { BUS_REQUESTS = 1, BUS_STREAM = 2, BUS_TRUNK = 3, BUS_PROBES = 4 };

#define BUS_GREETING_LIMIT_MS 2000 /* for the connecting side, until it gets the welcome */

struct parts;

struct frame {
    uint8_t kind;
    uint8_t flags;
    union {
        uint16_t slot;
        uint16_t age; /* of a response, which has no slot: see frame_age_encode */
    };
    uint64_t id;
    struct bytes payload; /* borrowed from the input */
    struct buf *whole;    /* the buffer that ends with a large frame, and may be taken; or NULL */
};

/* The response to MGET or EXISTS tells for how long the keys had not changed: see
 * requests/fanout/checked_read.h. The age has 11 bits, and a shift of 5 bits above them. */
#define FRAME_NO_AGE FRAME_NO_SLOT
#define FRAME_AGE_BITS 11

/* Rounds down. */
static inline uint16_t frame_age_encode(uint64_t age_us)
{
    const uint32_t age = age_us < UINT32_MAX ? (uint32_t)age_us : UINT32_MAX;
    const int shift = 32 - __builtin_clz(age >> (FRAME_AGE_BITS - 1) | 1) - 1;
    return (uint16_t)((uint32_t)shift << FRAME_AGE_BITS | age >> shift);
}

/* In microseconds. Keys without an age may have changed just now. */
static inline uint64_t frame_age_decode(uint16_t age)
{
    const uint64_t digits = age % (1u << FRAME_AGE_BITS);
    return age == FRAME_NO_AGE ? 0 : digits << (age >> FRAME_AGE_BITS);
}

void frame_header_encode(struct buf *out, const struct frame *frame, size_t payload_size);
void frame_encode(struct buf *out, const struct frame *frame);
/* 0, TORC_EAGAIN (incomplete), TORC_ECORRUPT. */
int frame_decode(struct bytes input, struct frame *out, size_t *consumed) TORC_MUST_USE;
/* For a frame of which only `input` has come; nothing is checked. False: that is no whole header.
 */
bool frame_peek(struct bytes input, struct frame *out) TORC_MUST_USE;

/* Appends the payload to `out`; moves it if that saves copying a large one. */
void frame_take_payload(const struct frame *frame, struct buf *out);
/* Adds a part. TORC_OK: it was the last, and *out is the whole frame; call parts_drop with the
 * frame's id afterwards. TORC_EAGAIN: more parts are to come. TORC_ECORRUPT. */
int frame_join(struct parts **list, const struct frame *part, struct frame *out) TORC_MUST_USE;

/* The buffer space needed for the rest of the frame or operation at the start of `input`, plus
 * `more`. Reserving it at once saves copying a large message as it grows. */
size_t frame_room_wanted(struct bytes input, size_t more);
/* As transport_room_in, for that many bytes. But a large frame is read only to its end, into a
 * buffer of its own size, which a response or a stored value can keep. */
bool frame_room_in(struct buf *in, size_t more, struct io_call *call) TORC_MUST_USE;

/* The payload of a response if it is a single bulk reply; borrowed. Otherwise data is NULL. */
struct bytes frame_bulk(const struct frame *frame);

/* For how long a blocking command waits, and for how long it has waited already. */
#define WAIT_TERMS_SIZE 12
struct wait_terms {
    uint32_t limit_ms;  /* how long it may wait; at least 1 */
    uint64_t waited_ms; /* so far, also at other nodes: decides its place in the queues */
};
void wait_terms_encode(struct buf *out, const struct wait_terms *terms);
/* Removes the terms from the front of a payload. 0 or TORC_ECORRUPT. */
int wait_terms_decode(struct bytes *payload, struct wait_terms *out) TORC_MUST_USE;

/* The field of FRAME_FLAG_WRITER or FRAME_FLAG_EPOCH. */
void frame_number_encode(struct buf *out, uint64_t number);
/* Removes the number from the front of a payload. 0 or TORC_ECORRUPT. */
int frame_number_decode(struct bytes *payload, uint64_t *out) TORC_MUST_USE;

/* The field of FRAME_FLAG_KEYS: options for a request's keys, sent only if one is not zero. */
struct key_terms {
    uint16_t database;
    bool no_touch;
    uint64_t groups_version;   /* of the key groups by which all its keys were routed; or 0 */
    uint64_t repeat_epoch;     /* see request_repeat_epoch */
    uint16_t switches_seen;    /* see key_check_switches_seen */
    uint16_t may_wait_ms;      /* of a read, which is then refused */
    bool asks_replica;         /* a read that a replica may answer */
    struct bytes client_label; /* see client_label.h; borrowed */
};
#define KEY_TERMS_WAIT_MS_MAX 0x7fff
static inline bool key_terms_are_usual(const struct key_terms *terms)
{
    return (terms->database | terms->groups_version | terms->repeat_epoch | terms->switches_seen |
            terms->may_wait_ms) == 0 &&
           !terms->no_touch && !terms->asks_replica && terms->client_label.size == 0;
}
void key_terms_encode(struct buf *out, const struct key_terms *terms);
/* Removes the terms from the front of a payload. 0 or TORC_ECORRUPT. */
int key_terms_decode(struct bytes *payload, struct key_terms *out) TORC_MUST_USE;

/* A bundle is one frame that stands for several requests, each for one slot, such as the parts of
 * an MGET. Its payload has the fields of a request, this table, and one command with the keys of
 * all these requests, in the order of the table. */
#define BUNDLE_PARTS_MAX 32
struct bundle_table {
    size_t count;
    struct bundle_entry {
        uint16_t slot;
        uint8_t argc;  /* without the name of the command; not 0 */
        bool is_first; /* as FRAME_FLAG_FIRST */
    } parts[BUNDLE_PARTS_MAX];
};
void bundle_table_encode(struct buf *out, const struct bundle_table *table);
/* Removes the table from the front of a payload. 0 or TORC_ECORRUPT. */
int bundle_table_decode(struct bytes *payload, struct bundle_table *out) TORC_MUST_USE;

/* The id of the request for which a part of a bundle stands. */
static inline uint64_t bundle_part_id(uint64_t bundle_id, size_t part)
{
    return bundle_id + ((uint64_t)part << 32);
}
/* The inverse of bundle_part_id. Returns some large number if `id` is that of no part. */
static inline size_t bundle_part_of(uint64_t bundle_id, uint64_t id)
{
    return (uint32_t)id == (uint32_t)bundle_id ? (size_t)((id - bundle_id) >> 32) : SIZE_MAX;
}

struct hello {
    uint16_t version;
    uint8_t purpose;     /* enum bus_purpose */
    uint16_t shard;      /* the opener's worker; 0 with BUS_REQUESTS */
    uint64_t generation; /* of a stream; with BUS_TRUNK, the port of the opener's bus */
    struct node_id cluster_id;
    struct node_id node_id;
    uint64_t incarnation;
};
void hello_encode(struct buf *out, const struct hello *hello); /* the whole frame */
/* Decodes a FRAME_HELLO's payload. 0, TORC_EPROTOCOL (not a Torc hello), TORC_EVERSION,
 * TORC_ECORRUPT. */
int hello_decode(struct bytes payload, struct hello *out) TORC_MUST_USE;

struct welcome {
    uint16_t version;
    struct node_id node_id;
    uint64_t incarnation;
    uint64_t position; /* BUS_STREAM: send from here */
    uint64_t skipped;  /* BUS_STREAM: end of the last operation that was skipped; 0 = none */
};
void welcome_encode(struct buf *out, const struct welcome *welcome);
/* Decodes a FRAME_WELCOME's payload. 0, TORC_EVERSION, TORC_ECORRUPT. */
int welcome_decode(struct bytes payload, struct welcome *out) TORC_MUST_USE;

/* Acknowledgements, which a replica sends to the primary on a stream connection. */
#define ACK_SIZE 9
#define ACK_ANSWER_SIZE 19
enum ack_kind {
    ACK_UP_TO = 1,
    ACK_SKIPPED = 2,
    ACK_UP_TO_FULL = 3,
    ACK_REFUSED = 4, /* refuses a refill or catch-up; carries the slot instead of a position */
    ACK_ANSWER = 5,  /* a struct op_answer, in ACK_ANSWER_SIZE bytes */
};
void ack_encode(struct buf *out, enum ack_kind kind, uint64_t position);
/* 0, TORC_EAGAIN, TORC_ECORRUPT. Reads ACK_SIZE bytes. */
int ack_decode(struct bytes input, enum ack_kind *kind, uint64_t *position) TORC_MUST_USE;

struct op_answer;
void ack_encode_answer(struct buf *out, const struct op_answer *answer);
/* For input that ack_decode has found to be an ACK_ANSWER. 0, TORC_EAGAIN, TORC_ECORRUPT. */
int ack_decode_answer(struct bytes input, struct op_answer *out) TORC_MUST_USE;

#endif
