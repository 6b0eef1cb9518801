#include "ring/settings/settings_message.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"

#define MESSAGE_VERSION 1

static void write_number(struct buf *out, struct settings_number number)
{
    write_u64(out, number.reign);
    write_u64(out, number.count);
}

static struct settings_number read_number(struct reader *reader)
{
    struct settings_number number = {.reign = read_u64(reader)};
    number.count = read_u64(reader);
    return number;
}

static void write_content(struct buf *out, const struct settings *content)
{
    write_bytes32(out, content == NULL ? (struct bytes){NULL, 0} : content->encoded);
}

static int read_content(struct reader *reader, struct settings_wire *wire)
{
    struct bytes encoded = read_bytes32(reader, SETTINGS_BYTES_MAX);
    struct settings *content = NULL;
    int result = encoded.size == 0 ? TORC_OK : settings_decode(&content, encoded);
    wire->content = content;
    if (content != NULL && settings_number_compare(content->number, wire->number) != 0) {
        return TORC_ECORRUPT;
    }
    return result;
}

void settings_wire_encode(const struct settings_wire *wire, struct buf *out)
{
    write_u8(out, MESSAGE_VERSION);
    write_u8(out, wire->kind);
    write_u64(out, wire->cluster_tag);
    buf_append(out, wire->sender.bytes, NODE_ID_SIZE);
    write_u64(out, wire->incarnation);
    write_u64(out, wire->epoch);
    switch ((enum settings_kind)wire->kind) {
    case SETTINGS_QUESTION:
        write_u64(out, wire->reign);
        write_number(out, wire->number);
        return;
    case SETTINGS_OFFER:
        write_number(out, wire->number);
        write_u64(out, wire->receiver);
        write_content(out, wire->content);
        return;
    case SETTINGS_STATE:
        write_u64(out, wire->reign);
        write_number(out, wire->number);
        write_u8(out, wire->wants ? 1 : 0);
        write_content(out, wire->content);
        return;
    case SETTINGS_REQUEST:
        write_u64(out, wire->id);
        write_u64(out, wire->since);
        write_number(out, wire->number);
        write_u32(out, wire->left_ms);
        write_bytes32(out, wire->edits);
        return;
    case SETTINGS_OUTCOME:
        write_u64(out, wire->id);
        write_u8(out, wire->outcome);
        return;
    }
}

static int read_state(struct reader *reader, struct settings_wire *wire)
{
    wire->reign = read_u64(reader);
    wire->number = read_number(reader);
    uint8_t wants = read_u8(reader);
    wire->wants = wants == 1;
    int result = read_content(reader, wire);
    return wants > 1 ? TORC_ECORRUPT : result;
}

static int read_body(struct reader *reader, struct settings_wire *wire)
{
    switch ((enum settings_kind)wire->kind) {
    case SETTINGS_QUESTION:
        wire->reign = read_u64(reader);
        wire->number = read_number(reader);
        return TORC_OK;
    case SETTINGS_OFFER:
        wire->number = read_number(reader);
        wire->receiver = read_u64(reader);
        return read_content(reader, wire);
    case SETTINGS_STATE: return read_state(reader, wire);
    case SETTINGS_REQUEST:
        wire->id = read_u64(reader);
        wire->since = read_u64(reader);
        wire->number = read_number(reader);
        wire->left_ms = read_u32(reader);
        wire->edits = read_bytes32(reader, 2 * SETTINGS_BYTES_MAX);
        return TORC_OK;
    case SETTINGS_OUTCOME:
        wire->id = read_u64(reader);
        wire->outcome = read_u8(reader);
        return wire->outcome == SETTINGS_PENDING || wire->outcome > SETTINGS_OUTDATED
                   ? TORC_ECORRUPT
                   : TORC_OK;
    }
    return TORC_ECORRUPT;
}

int settings_wire_decode(struct settings_wire *wire, struct bytes input)
{
    struct reader reader;
    *wire = (struct settings_wire){0};
    reader_init(&reader, input);
    uint8_t version = read_u8(&reader);
    if (!reader.failed && version != MESSAGE_VERSION) {
        return TORC_EVERSION;
    }
    wire->kind = read_u8(&reader);
    wire->cluster_tag = read_u64(&reader);
    read_raw(&reader, wire->sender.bytes, NODE_ID_SIZE);
    wire->incarnation = read_u64(&reader);
    wire->epoch = read_u64(&reader);
    int result = read_body(&reader, wire);
    if (result == TORC_OK) {
        result = node_id_is_zero(&wire->sender) ? TORC_ECORRUPT : reader_finish(&reader);
    }
    if (result != TORC_OK) {
        settings_wire_deinit(wire);
    }
    return result;
}

void settings_wire_deinit(struct settings_wire *wire)
{
    settings_release(wire->content);
    wire->content = NULL;
}
