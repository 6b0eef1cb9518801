#include "node/bus/bus_frame.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/bus/parts.h"
#include "node/core/sessions/client_label.h"
#include "node/os/transport.h"
#include "node/store/keys/offer.h"
#include "replication/op.h"

#include <assert.h>

#define HELLO_MAGIC 0x43524f54u /* "TORC" on the wire */
#define HELLO_SIZE_MAX 256      /* so that invalid data is refused before it is buffered */

void frame_header_encode(struct buf *out, const struct frame *frame, size_t payload_size)
{
    assert(payload_size <= BUS_FRAME_SIZE_MAX);
    const uint64_t words[] = {htole64(payload_size | (uint64_t)frame->kind << 32 |
                                      (uint64_t)frame->flags << 40 | (uint64_t)frame->slot << 48),
                              htole64(frame->id)};
    write_fixed(out, words, FRAME_HEADER_SIZE);
}

void frame_encode(struct buf *out, const struct frame *frame)
{
    frame_header_encode(out, frame, frame->payload.size);
    buf_append(out, frame->payload.data, frame->payload.size);
}

/* Returns the size of the payload. */
static inline size_t read_header(struct reader *reader, struct frame *out)
{
    const size_t size = read_u32(reader);
    out->kind = read_u8(reader);
    out->flags = read_u8(reader);
    out->slot = read_u16(reader);
    out->id = read_u64(reader);
    return size;
}

bool frame_peek(struct bytes input, struct frame *out)
{
    struct reader reader;
    reader_init(&reader, input);
    if (input.size < FRAME_HEADER_SIZE) {
        return false;
    }
    (void)read_header(&reader, out);
    out->payload = bytes_after(input, FRAME_HEADER_SIZE);
    out->whole = NULL;
    return true;
}

int frame_decode(struct bytes input, struct frame *out, size_t *consumed)
{
    struct reader reader;
    reader_init(&reader, input);
    if (input.size < FRAME_HEADER_SIZE) {
        return TORC_EAGAIN;
    }
    const size_t size = read_header(&reader, out);
    if (out->kind < FRAME_HELLO || out->kind > FRAME_BUNDLE || size > BUS_FRAME_SIZE_MAX ||
        (out->kind <= FRAME_REFUSED && size > HELLO_SIZE_MAX) ||
        ((out->kind == FRAME_CANCEL || out->kind == FRAME_WORKING || out->kind == FRAME_TAKEN) &&
         size > 0) ||
        (out->slot >= SLOT_COUNT && out->slot != FRAME_NO_SLOT && out->kind != FRAME_RESPONSE)) {
        return TORC_ECORRUPT;
    }
    if (input.size < FRAME_HEADER_SIZE + size) {
        return TORC_EAGAIN;
    }
    out->payload = (struct bytes){input.data + FRAME_HEADER_SIZE, size};
    out->whole = NULL;
    *consumed = FRAME_HEADER_SIZE + size;
    return TORC_OK;
}

void frame_take_payload(const struct frame *frame, struct buf *out)
{
    if (frame->whole == NULL || buf_size(out) > 0) {
        buf_append(out, frame->payload.data, frame->payload.size);
        return;
    }
    struct buf taken = *frame->whole;
    buf_init(frame->whole);
    buf_consume(&taken, (size_t)(frame->payload.data - buf_head(&taken)));
    buf_deinit(out);
    *out = taken;
}

int frame_join(struct parts **list, const struct frame *part, struct frame *out)
{
    struct buf *whole = NULL;
    struct reader reader;
    reader_init(&reader, part->payload);
    const struct part next = {.key = part->id,
                              .size = (size_t)read_u32(&reader) + FRAME_HEADER_SIZE,
                              .payload = part->payload,
                              .first = (part->flags & FRAME_PART_FIRST) != 0,
                              .last = (part->flags & FRAME_PART_LAST) != 0};
    if (next.last && part->payload.size == 0) {
        parts_drop(list, part->id);
        return TORC_EAGAIN;
    }
    switch (parts_add(list, &next, &whole)) {
    case PARTS_MORE:
    case PARTS_LOST: return TORC_EAGAIN; /* this side has dropped the earlier parts */
    case PARTS_COMPLETE: break;
    default: return TORC_ECORRUPT;
    }
    size_t consumed = 0;
    int result = frame_decode(buf_bytes(whole), out, &consumed);
    out->whole = whole;
    return result == TORC_OK && out->kind != FRAME_PART && out->id == part->id &&
                   consumed == buf_size(whole)
               ? TORC_OK
               : TORC_ECORRUPT;
}

/* The size with which a frame or an operation begins. It leaves out a part of the header. 0 if it
 * has not arrived, or is invalid. */
static size_t announced_size(struct bytes input)
{
    struct reader reader;
    reader_init(&reader, input);
    const size_t size = read_u32(&reader);
    return reader.failed || size > BUS_FRAME_SIZE_MAX ? 0 : size;
}

size_t frame_room_wanted(struct bytes input, size_t more)
{
    const size_t size = announced_size(input);
    return (size < input.size ? 0 : size - input.size) + more;
}

bool frame_room_in(struct buf *in, size_t more, struct io_call *call)
{
    const size_t end = announced_size(buf_bytes(in)) + FRAME_HEADER_SIZE;
    /* A read that ends with a smaller frame would take too little in its round. */
    if (TORC_LIKELY(end < READ_TURN_BYTES || end <= buf_size(in))) {
        return transport_room_in(in, frame_room_wanted(buf_bytes(in), more), call);
    }
    const size_t rest = end - buf_size(in);
    if (offer_reserve(in, rest) != TORC_OK) {
        return false;
    }
    call->data = buf_tail(in);
    call->size = rest;
    return true;
}

void wait_terms_encode(struct buf *out, const struct wait_terms *terms)
{
    write_u32(out, terms->limit_ms);
    write_u64(out, terms->waited_ms);
}

int wait_terms_decode(struct bytes *payload, struct wait_terms *out)
{
    struct reader reader;
    reader_init(&reader, *payload);
    out->limit_ms = read_u32(&reader);
    out->waited_ms = read_u64(&reader);
    if (reader.failed || out->limit_ms == 0) {
        return TORC_ECORRUPT;
    }
    payload->data += WAIT_TERMS_SIZE;
    payload->size -= WAIT_TERMS_SIZE;
    return TORC_OK;
}

void frame_number_encode(struct buf *out, uint64_t number)
{
    write_u64(out, number);
}

int frame_number_decode(struct bytes *payload, uint64_t *out)
{
    struct reader reader;
    reader_init(&reader, *payload);
    *out = read_u64(&reader);
    if (reader.failed) {
        return TORC_ECORRUPT;
    }
    payload->data += sizeof(*out);
    payload->size -= sizeof(*out);
    return TORC_OK;
}

#define NO_TOUCH_BIT 0x8000u
#define GROUPS_BIT 0x4000u
#define REPEAT_BIT 0x2000u
#define SWITCHES_BIT 0x1000u
#define LABEL_BIT 0x0800u
#define READ_BIT 0x0400u /* a field with may_wait_ms and REPLICA_BIT follows */
#define REPLICA_BIT 0x8000u
static_assert(DATABASES_MAX <= READ_BIT, "the database shares its field with these bits");

void key_terms_encode(struct buf *out, const struct key_terms *terms)
{
    assert(terms->may_wait_ms <= KEY_TERMS_WAIT_MS_MAX);
    const uint16_t read = terms->may_wait_ms | (terms->asks_replica ? REPLICA_BIT : 0);
    write_u16(out, (uint16_t)(terms->database | (terms->no_touch ? NO_TOUCH_BIT : 0) |
                              (terms->groups_version != 0 ? GROUPS_BIT : 0) |
                              (terms->repeat_epoch != 0 ? REPEAT_BIT : 0) |
                              (terms->switches_seen != 0 ? SWITCHES_BIT : 0) |
                              (terms->client_label.size != 0 ? LABEL_BIT : 0) |
                              (read != 0 ? READ_BIT : 0)));
    if (terms->groups_version != 0) {
        write_u64(out, terms->groups_version);
    }
    if (terms->repeat_epoch != 0) {
        write_u64(out, terms->repeat_epoch);
    }
    if (terms->switches_seen != 0) {
        write_u16(out, terms->switches_seen);
    }
    if (terms->client_label.size != 0) {
        write_bytes16(out, terms->client_label);
    }
    if (read != 0) {
        write_u16(out, read);
    }
}

int key_terms_decode(struct bytes *payload, struct key_terms *out)
{
    struct reader reader;
    reader_init(&reader, *payload);
    const uint16_t field = read_u16(&reader);
    out->database = (uint16_t)(field & (READ_BIT - 1));
    out->no_touch = (field & NO_TOUCH_BIT) != 0;
    out->groups_version = (field & GROUPS_BIT) != 0 ? read_u64(&reader) : 0;
    out->repeat_epoch = (field & REPEAT_BIT) != 0 ? read_u64(&reader) : 0;
    out->switches_seen = (field & SWITCHES_BIT) != 0 ? read_u16(&reader) : 0;
    out->client_label = (field & LABEL_BIT) != 0 ? read_bytes16(&reader, CLIENT_LABEL_SIZE_MAX)
                                                 : (struct bytes){NULL, 0};
    const uint16_t read = (field & READ_BIT) != 0 ? read_u16(&reader) : 0;
    out->may_wait_ms = read & KEY_TERMS_WAIT_MS_MAX;
    out->asks_replica = (read & REPLICA_BIT) != 0;
    if (reader.failed || key_terms_are_usual(out) || out->database >= DATABASES_MAX) {
        return TORC_ECORRUPT;
    }
    *payload = (struct bytes){(const char *)reader.at, reader_left(&reader)};
    return TORC_OK;
}

struct bytes frame_bulk(const struct frame *frame)
{
    struct bytes reply = frame->payload;
    size_t at = 1;
    size_t size = 0;
    if (reply.size == 0 || reply.data[0] != '$') {
        return (struct bytes){NULL, 0};
    }
    while (at < reply.size && reply.data[at] >= '0' && reply.data[at] <= '9') {
        size = size * 10 + (size_t)(reply.data[at] - '0');
        at++;
    }
    if (at == 1 || size > reply.size || at + 2 + size + 2 != reply.size) {
        return (struct bytes){NULL, 0};
    }
    return (struct bytes){reply.data + at + 2, size};
}

/* Writes a frame whose payload size is known only after the payload was written. */
static size_t begin_frame(struct buf *out, enum frame_kind kind)
{
    size_t at = buf_size(out);
    struct frame frame = {.kind = (uint8_t)kind, .slot = FRAME_NO_SLOT};
    frame_header_encode(out, &frame, 0);
    return at;
}

static void end_frame(struct buf *out, size_t at)
{
    if (out->failed) {
        return;
    }
    uint32_t size = (uint32_t)(buf_size(out) - at - FRAME_HEADER_SIZE);
    uint8_t *head = (uint8_t *)buf_head(out) + at;
    for (unsigned i = 0; i < sizeof(size); i++) {
        head[i] = (uint8_t)(size >> (8 * i));
    }
}

void bundle_table_encode(struct buf *out, const struct bundle_table *table)
{
    write_u8(out, (uint8_t)table->count);
    for (size_t i = 0; i < table->count; i++) {
        const struct bundle_entry *part = &table->parts[i];
        write_u32(out, part->slot | (uint32_t)part->argc << 16 | (uint32_t)part->is_first << 24);
    }
}

int bundle_table_decode(struct bytes *payload, struct bundle_table *out)
{
    struct reader reader;
    reader_init(&reader, *payload);
    out->count = read_u8(&reader);
    if (out->count == 0 || out->count > BUNDLE_PARTS_MAX) {
        return TORC_ECORRUPT;
    }
    for (size_t i = 0; i < out->count; i++) {
        const uint32_t word = read_u32(&reader);
        out->parts[i] = (struct bundle_entry){
            .slot = (uint16_t)word, .argc = (uint8_t)(word >> 16), .is_first = word >> 24 != 0};
        if (out->parts[i].slot >= SLOT_COUNT || out->parts[i].argc == 0 || word >> 24 > 1) {
            return TORC_ECORRUPT; /* also if it is cut short */
        }
    }
    const size_t left = reader_left(&reader);
    *payload = (struct bytes){payload->data + payload->size - left, left};
    return TORC_OK;
}

void hello_encode(struct buf *out, const struct hello *hello)
{
    size_t at = begin_frame(out, FRAME_HELLO);
    write_u32(out, HELLO_MAGIC);
    write_u16(out, hello->version);
    write_u8(out, hello->purpose);
    write_u16(out, hello->shard);
    write_u64(out, hello->generation);
    buf_append(out, hello->cluster_id.bytes, NODE_ID_SIZE);
    buf_append(out, hello->node_id.bytes, NODE_ID_SIZE);
    write_u64(out, hello->incarnation);
    end_frame(out, at);
}

int hello_decode(struct bytes payload, struct hello *out)
{
    struct reader reader;
    reader_init(&reader, payload);
    if (read_u32(&reader) != HELLO_MAGIC) {
        return TORC_EPROTOCOL;
    }
    out->version = read_u16(&reader);
    if (!reader.failed && out->version != BUS_PROTOCOL_VERSION) {
        return TORC_EVERSION;
    }
    out->purpose = read_u8(&reader);
    out->shard = read_u16(&reader);
    out->generation = read_u64(&reader);
    read_raw(&reader, out->cluster_id.bytes, NODE_ID_SIZE);
    read_raw(&reader, out->node_id.bytes, NODE_ID_SIZE);
    out->incarnation = read_u64(&reader);
    if (out->purpose < BUS_REQUESTS || out->purpose > BUS_PROBES) {
        return TORC_ECORRUPT;
    }
    return reader_finish(&reader);
}

void welcome_encode(struct buf *out, const struct welcome *welcome)
{
    size_t at = begin_frame(out, FRAME_WELCOME);
    write_u16(out, welcome->version);
    buf_append(out, welcome->node_id.bytes, NODE_ID_SIZE);
    write_u64(out, welcome->incarnation);
    write_u64(out, welcome->position);
    write_u64(out, welcome->skipped);
    end_frame(out, at);
}

int welcome_decode(struct bytes payload, struct welcome *out)
{
    struct reader reader;
    reader_init(&reader, payload);
    out->version = read_u16(&reader);
    if (!reader.failed && out->version != BUS_PROTOCOL_VERSION) {
        return TORC_EVERSION;
    }
    read_raw(&reader, out->node_id.bytes, NODE_ID_SIZE);
    out->incarnation = read_u64(&reader);
    out->position = read_u64(&reader);
    out->skipped = read_u64(&reader);
    return reader_finish(&reader);
}

void ack_encode(struct buf *out, enum ack_kind kind, uint64_t position)
{
    write_u8(out, (uint8_t)kind);
    write_u64(out, position);
}

int ack_decode(struct bytes input, enum ack_kind *kind, uint64_t *position)
{
    if (input.size < ACK_SIZE) {
        return TORC_EAGAIN;
    }
    struct reader reader;
    reader_init(&reader, (struct bytes){input.data, ACK_SIZE});
    uint8_t wire_kind = read_u8(&reader);
    *position = read_u64(&reader);
    if (wire_kind < ACK_UP_TO || wire_kind > ACK_ANSWER) {
        return TORC_ECORRUPT;
    }
    *kind = (enum ack_kind)wire_kind;
    return TORC_OK;
}

void ack_encode_answer(struct buf *out, const struct op_answer *answer)
{
    ack_encode(out, ACK_ANSWER, answer->question);
    write_u16(out, answer->slot);
    write_u64(out, answer->value);
}

int ack_decode_answer(struct bytes input, struct op_answer *out)
{
    if (input.size < ACK_ANSWER_SIZE) {
        return TORC_EAGAIN;
    }
    struct reader reader;
    reader_init(&reader, input);
    (void)read_u8(&reader); /* the kind */
    out->question = read_u64(&reader);
    out->slot = read_u16(&reader);
    out->value = read_u64(&reader);
    return out->slot < SLOT_COUNT ? TORC_OK : TORC_ECORRUPT;
}
