#include "node/store/types/stream/stream_entry.h"

#include "node/store/algorithms/integer.h"
#include "node/store/table/object.h"

#include <assert.h>

/* The first byte of a value. */
#define VALUE_TEXT_MAX 127u
#define VALUE_INTEGER 127u /* and the number of its bytes */
#define VALUE_LONG 136u

#define VARINT_SIZE_MAX 10u

/* ---- numbers ---- */

static size_t varint_size(uint64_t value)
{
    size_t size = 1;
    while (value >= 0x80) {
        value >>= 7;
        size++;
    }
    return size;
}

static char *varint_write(char *at, uint64_t value)
{
    while (value >= 0x80) {
        *at++ = (char)(value | 0x80);
        value >>= 7;
    }
    *at++ = (char)value;
    return at;
}

static const char *varint_read(const char *at, uint64_t *value)
{
    uint64_t byte = (unsigned char)*at++;
    *value = byte & 0x7f;
    for (unsigned shift = 7; byte >= 0x80; shift += 7) {
        byte = (unsigned char)*at++;
        *value |= (byte & 0x7f) << shift;
    }
    return at;
}

static uint64_t varint_check(struct reader *in)
{
    uint64_t value = 0;
    for (unsigned i = 0; i < VARINT_SIZE_MAX; i++) {
        uint64_t byte = read_u8(in);
        value |= (byte & 0x7f) << (7 * i);
        if (byte < 0x80) {
            in->failed = in->failed || (i == VARINT_SIZE_MAX - 1 && byte > 1);
            return value;
        }
    }
    in->failed = true;
    return 0;
}

/* ---- values ---- */

/* True if the value takes less as a number. */
static bool as_integer(struct bytes value, int64_t *number)
{
    return value.size > 1 && value.size <= INTEGER_TEXT_SIZE_MAX && value.data[0] <= '9' &&
           integer_parse(value, number);
}

static size_t text_size(struct bytes value)
{
    return 1 + value.size + (value.size > VALUE_TEXT_MAX ? sizeof(uint32_t) : 0);
}

static size_t value_size(struct bytes value)
{
    int64_t number;
    char packed[sizeof(number)];
    return as_integer(value, &number) ? 1 + object_pack_integer(number, packed) : text_size(value);
}

static char *text_write(char *at, struct bytes value)
{
    if (value.size <= VALUE_TEXT_MAX) {
        *at++ = (char)value.size;
    } else {
        const uint32_t size = (uint32_t)value.size;
        *at++ = (char)VALUE_LONG;
        memcpy(at, &size, sizeof(size));
        at += sizeof(size);
    }
    if (value.size > 0) {
        memcpy(at, value.data, value.size);
    }
    return at + value.size;
}

static char *value_write(char *at, struct bytes value)
{
    int64_t number;
    if (!as_integer(value, &number)) {
        return text_write(at, value);
    }
    size_t size = object_pack_integer(number, at + 1);
    *at = (char)(VALUE_INTEGER + size);
    return at + 1 + size;
}

const char *entry_read_value(const char *at, char scratch[OBJECT_SCRATCH_SIZE], struct bytes *value)
{
    const unsigned first = (unsigned char)*at++;
    if (first <= VALUE_TEXT_MAX) {
        *value = (struct bytes){at, first};
        return at + first;
    }
    if (first < VALUE_LONG) {
        const size_t size = first - VALUE_INTEGER;
        const int64_t number = object_unpack_integer((struct bytes){at, size});
        *value = (struct bytes){scratch, integer_format(number, scratch)};
        return at + size;
    }
    uint32_t size;
    memcpy(&size, at, sizeof(size));
    *value = (struct bytes){at + sizeof(size), size};
    return value->data + size;
}

static void value_check(struct reader *in)
{
    const unsigned first = read_u8(in);
    const size_t size = first <= VALUE_TEXT_MAX ? first
                        : first < VALUE_LONG    ? first - VALUE_INTEGER
                                                : read_u32(in);
    if (first > VALUE_LONG || size > reader_left(in)) {
        in->failed = true;
    } else {
        in->at += size;
    }
}

/* ---- reading ---- */

void stream_entry_next(struct stream_entry *entry, struct bytes *field, struct bytes *value)
{
    assert(entry->count > 0);
    entry->count--;
    if (entry->field != NULL) {
        entry->field = entry_read_value(entry->field, entry->scratch[0], field);
    } else {
        entry->value = entry_read_value(entry->value, entry->scratch[0], field);
    }
    entry->value = entry_read_value(entry->value, entry->scratch[1], value);
}

const char *entry_read_id(struct stream_id base, const char *at, struct stream_id *id, bool *own)
{
    uint64_t ms;
    at = varint_read(at, &ms);
    at = varint_read(at, &id->seq);
    *own = (ms & 1) != 0;
    id->ms = base.ms + (ms >> 1);
    id->seq += id->ms == base.ms ? base.seq : 0;
    return at;
}

void entry_read(const struct entry_frame *frame, const char *at, struct stream_entry *entry)
{
    bool own;
    at = entry_read_id(frame->base, at, &entry->id, &own);
    if (own) {
        uint64_t count;
        at = varint_read(at, &count);
        entry->count = (uint32_t)count;
        entry->field = NULL;
    } else {
        entry->count = frame->field_count;
        entry->field = frame->fields;
    }
    entry->value = at;
}

/* ---- writing ---- */

struct entry_draft entry_draft_of(const struct stream_entry *entry)
{
    return (struct entry_draft){.id = entry->id, .count = entry->count, .entry = entry};
}

/* Goes through the pairs of a draft. */
struct walk {
    const struct bytes *pairs;
    struct stream_entry entry;
};

static void walk_init(struct walk *walk, const struct entry_draft *draft)
{
    walk->pairs = draft->pairs;
    if (draft->pairs == NULL) {
        walk->entry = *draft->entry;
    }
}

static inline void walk_next(struct walk *walk, struct bytes *field, struct bytes *value)
{
    if (TORC_LIKELY(walk->pairs != NULL)) {
        *field = walk->pairs[0];
        *value = walk->pairs[1];
        walk->pairs += 2;
    } else {
        stream_entry_next(&walk->entry, field, value);
    }
}

size_t entry_fields_size(const struct entry_draft *draft)
{
    struct walk walk;
    struct bytes field, value;
    size_t size = 0;
    walk_init(&walk, draft);
    for (size_t i = 0; i < draft->count; i++) {
        walk_next(&walk, &field, &value);
        size += value_size(field);
    }
    return size;
}

void entry_write_fields(const struct entry_draft *draft, char *at)
{
    struct walk walk;
    struct bytes field, value;
    walk_init(&walk, draft);
    for (size_t i = 0; i < draft->count; i++) {
        walk_next(&walk, &field, &value);
        at = value_write(at, field);
    }
}

static bool has_fields(const struct entry_frame *frame, const struct entry_draft *draft)
{
    struct walk walk;
    char scratch[OBJECT_SCRATCH_SIZE];
    const char *at = frame->fields;
    if (draft->count != frame->field_count) {
        return false;
    }
    walk_init(&walk, draft);
    for (size_t i = 0; i < draft->count; i++) {
        struct bytes field, value, shared;
        walk_next(&walk, &field, &value);
        at = entry_read_value(at, scratch, &shared);
        if (field.size != shared.size || !object_bytes_same(field.data, shared.data, shared.size)) {
            return false;
        }
    }
    return true;
}

/* Bytes of the head of an entry with that id. */
static size_t entry_head_size(struct stream_id base, struct stream_id id)
{
    assert(id.ms - base.ms < ENTRY_MS_SPAN);
    return varint_size((id.ms - base.ms) << 1) +
           varint_size(id.seq - (id.ms == base.ms ? base.seq : 0));
}

/* Writes the head of an entry. Returns where the rest begins. */
static char *entry_write_head(struct stream_id base, struct stream_id id, bool own, char *at)
{
    at = varint_write(at, (id.ms - base.ms) << 1 | (own ? 1 : 0));
    return varint_write(at, id.seq - (id.ms == base.ms ? base.seq : 0));
}

size_t entry_size(const struct entry_frame *frame, const struct entry_draft *draft, bool *own)
{
    struct walk walk;
    size_t size = entry_head_size(frame->base, draft->id);
    *own = !has_fields(frame, draft);
    size += *own ? varint_size(draft->count) : 0;
    walk_init(&walk, draft);
    for (size_t i = 0; i < draft->count; i++) {
        struct bytes field, value;
        walk_next(&walk, &field, &value);
        size += value_size(value) + (*own ? value_size(field) : 0);
    }
    return size;
}

void entry_write(const struct entry_frame *frame, const struct entry_draft *draft, bool own,
                 char *at)
{
    struct walk walk;
    at = entry_write_head(frame->base, draft->id, own, at);
    if (own) {
        at = varint_write(at, draft->count);
    }
    walk_init(&walk, draft);
    for (size_t i = 0; i < draft->count; i++) {
        struct bytes field, value;
        walk_next(&walk, &field, &value);
        at = own ? value_write(at, field) : at;
        at = value_write(at, value);
    }
}

/* ---- checking ---- */

bool entry_check(const struct entry_frame *frame, struct bytes bytes, struct stream_id *last)
{
    struct reader in;
    reader_init(&in, bytes);
    const uint64_t ms = varint_check(&in);
    const uint64_t seq = varint_check(&in);
    const bool own = (ms & 1) != 0;
    struct stream_id id = {frame->base.ms + (ms >> 1), seq};
    id.seq += id.ms == frame->base.ms ? frame->base.seq : 0;
    const uint64_t count = own ? varint_check(&in) : frame->field_count;
    if (ms >> 1 >= ENTRY_MS_SPAN || id.ms < frame->base.ms || id.seq < seq || count == 0 ||
        count > UINT32_MAX || stream_id_compare(id, *last) <= 0) {
        return false;
    }
    for (uint64_t i = 0; i < (own ? 2 * count : count) && !in.failed; i++) {
        value_check(&in);
    }
    *last = id;
    return !in.failed && reader_left(&in) == 0;
}

bool entry_check_fields(struct bytes fields, uint32_t count)
{
    struct reader in;
    reader_init(&in, fields);
    for (uint32_t i = 0; i < count && !in.failed; i++) {
        value_check(&in);
    }
    return count > 0 && !in.failed && reader_left(&in) == 0;
}
