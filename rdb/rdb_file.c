#include "rdb/rdb_file.h"

#include "base/error.h"
#include "rdb/aof.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_property.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#define VERSION_WITH_CHECKSUM 5
#define DRAGONFLY_HAS_FLAGS 2 /* a bit of RDB_OPCODE_DRAGONFLY_MASK */

void rdb_file_deinit(struct rdb_file *file)
{
    buf_deinit(&file->scratch[0]);
    buf_deinit(&file->scratch[1]);
    rdb_templates_deinit(&file->templates);
}

/* 0 if the input starts with no known magic string. */
static size_t magic_size(struct bytes input)
{
    static const char *const magics[] = {"REDIS", "VALKEY"};
    for (size_t i = 0; i < sizeof(magics) / sizeof(magics[0]); i++) {
        const size_t size = strlen(magics[i]);
        if (input.size >= size && memcmp(input.data, magics[i], size) == 0) {
            return size;
        }
    }
    return 0;
}

bool rdb_file_begins(struct bytes input)
{
    return magic_size(input) > 0;
}

static int read_header(struct rdb_file *file, struct rdb_walk *walk)
{
    const struct bytes header = rdb_walk_bytes(walk, RDB_HEADER_SIZE);
    const size_t magic = magic_size(header);
    unsigned version = 0;
    if (walk->in.failed) {
        return TORC_OK;
    }
    for (size_t i = magic; i < header.size; i++) {
        if (header.data[i] < '0' || header.data[i] > '9') {
            return TORC_EVERSION;
        }
        version = version * 10 + (unsigned)(header.data[i] - '0');
    }
    /* A DUMP payload has no magic string, so the version alone must distinguish Redis from
     * Valkey. */
    if (magic == 0 || version == 0 ||
        (header.data[0] == 'V') != (version >= RDB_VERSION_OF_VALKEY)) {
        return TORC_EVERSION;
    }
    file->version = (uint16_t)version;
    return TORC_OK;
}

/* Little-endian, of at most 8 bytes. */
static uint64_t read_number(struct rdb_walk *walk, size_t size)
{
    const struct bytes bytes = rdb_walk_bytes(walk, size);
    uint64_t number = 0;
    for (size_t i = bytes.size; i-- > 0;) {
        number = number << 8 | (uint8_t)bytes.data[i];
    }
    return number;
}

static struct bytes read_text(struct rdb_walk *walk, struct buf *scratch)
{
    struct reader stored;
    reader_init(&stored, rdb_walk_string(walk));
    if (walk->in.failed) {
        return (struct bytes){NULL, 0};
    }
    const struct bytes text = rdb_read_string(&stored, scratch);
    walk->in.failed = stored.failed;
    return text;
}

/* Reads the attributes that may precede a key. Returns the next byte: a type or an opcode. */
static uint8_t read_attributes(const struct rdb_file *file, struct rdb_walk *walk,
                               struct rdb_record *out)
{
    for (;;) {
        const uint8_t byte = (uint8_t)read_number(walk, 1);
        uint64_t number;
        switch (byte) {
        case RDB_OPCODE_EXPIRY_S:
        case RDB_OPCODE_EXPIRY_MS:
            number = byte == RDB_OPCODE_EXPIRY_S ? 1000 * read_number(walk, sizeof(uint32_t))
                                                 : read_number(walk, sizeof(uint64_t));
            out->expire_at_ms = number == 0 || number > INT64_MAX ? 1 : number;
            break;
        case RDB_OPCODE_IDLE:
            number = rdb_walk_length(walk);
            out->idle_s = number > INT64_MAX ? -1 : (int64_t)number;
            break;
        case RDB_OPCODE_FREQUENCY: out->frequency = (int64_t)read_number(walk, 1); break;
        case RDB_OPCODE_NO_EVICT:
            if (file->version >= RDB_VERSION_OF_VALKEY) {
                return byte;
            }
            out->is_blessed = true;
            break;
        case RDB_OPCODE_RAM_LRU:
        case RDB_OPCODE_SLOT_NUMBER: (void)rdb_walk_length(walk); break;
        case RDB_OPCODE_DRAGONFLY_MASK:
            if ((read_number(walk, sizeof(uint32_t)) & DRAGONFLY_HAS_FLAGS) != 0) {
                out->client_flags = (uint32_t)read_number(walk, sizeof(uint32_t));
            }
            break;
        default: return byte;
        }
    }
}

static int read_key(struct rdb_file *file, struct rdb_walk *walk, struct rdb_record *out)
{
    const unsigned type = rdb_type_of(out->type, file->version);
    const bool refers =
        type == RDB_TEMPLATE_LISTPACK_REFERENCE || type == RDB_TEMPLATE_STRINGS_REFERENCE;
    int result = TORC_OK;
    out->value_kind = refers ? RDB_KIND_HASH : rdb_kind_of(type);
    if (out->value_kind == RDB_KIND_UNKNOWN) {
        return TORC_EUNSUPPORTED;
    }
    out->kind = RDB_RECORD_KEY;
    out->name = read_text(walk, &file->scratch[0]);
    if (refers) {
        result = rdb_templates_resolve(&file->templates, walk, &out->type, &out->value);
    } else {
        out->value = rdb_walk_value(walk, type);
        out->value_kind = walk->kind;
    }
    out->foreign = walk->foreign;
    out->expanded = walk->expanded;
    out->members = walk->members;
    return out->client_flags != 0 && type != RDB_STRING ? TORC_ECORRUPT : result;
}

static int read_property(struct rdb_file *file, struct rdb_walk *walk, struct rdb_record *out)
{
    uint64_t flags = 0;
    out->kind = RDB_RECORD_PROPERTY;
    out->name = read_text(walk, &file->scratch[0]);
    out->value = read_text(walk, &file->scratch[1]);
    if (walk->in.failed || !bytes_equal(out->name, BYTES_LITERAL(RDB_PROPERTY_FLAGS))) {
        return TORC_OK;
    }
    if (!aof_parse_number(out->value, &flags) || flags > UINT32_MAX) {
        return TORC_ECORRUPT;
    }
    out->kind = RDB_RECORD_OTHER;
    out->client_flags = (uint32_t)flags;
    return TORC_OK;
}

static int read_end(const struct rdb_file *file, struct rdb_walk *walk, struct bytes input)
{
    if (file->version < VERSION_WITH_CHECKSUM) {
        return TORC_OK;
    }
    input.size -= reader_left(&walk->in);
    const uint64_t checksum = read_number(walk, sizeof(uint64_t)); /* 0: "rdbchecksum no" */
    return checksum == 0 || file->unchecked || checksum == rdb_crc_continue(file->crc, input)
               ? TORC_OK
               : TORC_EINVAL;
}

static int read_record(struct rdb_file *file, struct rdb_walk *walk, struct bytes input,
                       struct rdb_record *out)
{
    out->type = read_attributes(file, walk, out);
    switch (out->type) {
    case RDB_OPCODE_END: out->kind = RDB_RECORD_END; return read_end(file, walk, input);
    case RDB_OPCODE_DATABASE: file->database = rdb_walk_length(walk); return TORC_OK;
    case RDB_OPCODE_SLOT_SIZES:
    case RDB_OPCODE_SIZES:
        for (int left = out->type == RDB_OPCODE_SIZES ? 2 : 3; left > 0; left--) {
            (void)rdb_walk_length(walk);
        }
        return TORC_OK;
    case RDB_OPCODE_PROPERTY: return read_property(file, walk, out);
    case RDB_OPCODE_LIBRARY:
        out->kind = RDB_RECORD_LIBRARY;
        out->value = read_text(walk, &file->scratch[1]);
        return TORC_OK;
    case RDB_OPCODE_MODULE_DATA:
        out->kind = RDB_RECORD_MODULE_DATA;
        out->value = rdb_walk_value(walk, RDB_MODULE);
        return TORC_OK;
    case RDB_OPCODE_TEMPLATE:
        return file->version < RDB_VERSION_OF_VALKEY ? rdb_templates_read(&file->templates, walk)
                                                     : TORC_EUNSUPPORTED;
    default: return read_key(file, walk, out);
    }
}

int rdb_file_next(struct rdb_file *file, struct bytes input, struct rdb_record *out)
{
    struct rdb_walk walk = {0};
    *out = (struct rdb_record){.idle_s = -1, .frequency = -1, .size = 1};
    if (file->next_key.are_set) {
        out->expire_at_ms = file->next_key.expire_at_ms;
        out->idle_s = file->next_key.idle_s;
        out->frequency = file->next_key.frequency;
        out->client_flags = file->next_key.client_flags;
        out->is_blessed = file->next_key.is_blessed;
    }
    if (input.size == 0) {
        return TORC_EAGAIN;
    }
    reader_init(&walk.in, input);
    const int result =
        file->version == 0 ? read_header(file, &walk) : read_record(file, &walk, input, out);
    if (result == TORC_ENOMEM || file->scratch[0].failed || file->scratch[1].failed) {
        return TORC_ENOMEM;
    }
    if (walk.in.failed) {
        out->size = input.size + walk.missing;
        return walk.missing > 0 ? TORC_EAGAIN : TORC_ECORRUPT;
    }
    out->size = input.size - reader_left(&walk.in);
    file->next_key = (struct rdb_attributes){.are_set = out->kind != RDB_RECORD_KEY,
                                             .expire_at_ms = out->expire_at_ms,
                                             .idle_s = out->idle_s,
                                             .frequency = out->frequency,
                                             .client_flags = out->client_flags,
                                             .is_blessed = out->is_blessed};
    if (result == TORC_OK && !file->unchecked) {
        file->crc = rdb_crc_continue(file->crc, (struct bytes){input.data, (size_t)out->size});
    }
    return result;
}

bool rdb_record_of_dump(struct bytes dump, struct rdb_record *out)
{
    struct rdb_walk walk = {0};
    if (rdb_open(dump, &walk.in) != TORC_OK) {
        return false;
    }
    out->type = read_u8(&walk.in);
    out->value = (struct bytes){(const char *)walk.in.at, reader_left(&walk.in)};
    const unsigned type = rdb_type_of(out->type, rdb_version(dump));
    out->value_kind = rdb_kind_of(type);
    if (out->value_kind != RDB_KIND_UNKNOWN) {
        (void)rdb_walk_value(&walk, type);
        out->value_kind = walk.kind;
    }
    out->foreign = walk.foreign || out->value_kind == RDB_KIND_UNKNOWN;
    out->expanded = walk.expanded + out->name.size;
    out->members = walk.members;
    return true;
}
