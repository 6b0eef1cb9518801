#include "node/store/table/object.h"

#include "base/consume.h"
#include "node/store/algorithms/integer.h"
#include "node/store/allocate.h"
#include "node/store/compression/dictionary.h"
#include "node/store/compression/expansions.h"
#include "node/store/compression/stub.h"
#include "node/store/freeing.h"
#include "node/store/table/adoption.h"
#include "node/store/value_type.h"

#include <assert.h>
#include <endian.h>

/* Sets of forms */
#define STRING_FORM(encoding) (1u << (OBJECT_STRING + (encoding)))
#define PLAIN_TEXTS                                                                                \
    (STRING_FORM(ENCODING_TEXT) | STRING_FORM(ENCODING_EDITED) | STRING_FORM(ENCODING_ITEM))
#define PLAIN_STRINGS (PLAIN_TEXTS | STRING_FORM(ENCODING_INTEGER))
#define COMPRESSED_FORMS (1u << COMPRESSED_HASH | 1u << COMPRESSED_TEXT | 1u << COMPRESSED_ITEM)

#define NO_SAVEPOINT SIZE_MAX

static bool has_form(const struct object *object, uint32_t forms)
{
    return (forms >> (object->kind & OBJECT_KIND_FORM) & 1) != 0;
}

bool object_is_compressed(const struct object *object)
{
    return has_form(object, COMPRESSED_FORMS);
}

bool object_has_stub(const struct object *object)
{
    return object_is_compressed(object) && compressed_is_stub(object_stored(object));
}

static size_t round_up(size_t size)
{
    return (size + 7) & ~(size_t)7;
}

static size_t object_offset_of_key(enum object_width width)
{
    return OBJECT_HEAD_SIZE + object_lengths_size(width);
}

static inline size_t object_offset_of_value(const struct object *object)
{
    return object_has_adopted(object)
               ? adoption_of(object)->value_offset
               : object_offset_of_key(object_width(object)) + object_key_size(object);
}

static size_t object_value_size(const struct object *object)
{
    const uint8_t *at = object->rest;
    uint16_t size16;
    uint32_t size32;
    switch (object_width(object)) {
    case WIDTH_KEY8_VALUE8: return at[1];
    case WIDTH_KEY8_VALUE16: memcpy(&size16, at + 1, sizeof(size16)); return size16;
    case WIDTH_KEY8_VALUE32: memcpy(&size32, at + 1, sizeof(size32)); return size32;
    case WIDTH_KEY32_VALUE32: break;
    }
    memcpy(&size32, at + 4, sizeof(size32));
    return size32;
}

static void write_value_size(struct object *object, size_t size)
{
    uint8_t *at = object->rest;
    uint16_t size16 = (uint16_t)size;
    uint32_t size32 = (uint32_t)size;
    switch (object_width(object)) {
    case WIDTH_KEY8_VALUE8: at[1] = (uint8_t)size; break;
    case WIDTH_KEY8_VALUE16: memcpy(at + 1, &size16, sizeof(size16)); break;
    case WIDTH_KEY8_VALUE32: memcpy(at + 1, &size32, sizeof(size32)); break;
    case WIDTH_KEY32_VALUE32: memcpy(at + 4, &size32, sizeof(size32)); break;
    }
}

static void write_key_size(struct object *object, size_t size)
{
    uint32_t size32 = (uint32_t)size;
    if (object_width(object) == WIDTH_KEY32_VALUE32) {
        memcpy(object->rest, &size32, sizeof(size32));
    } else {
        object->rest[0] = (uint8_t)size;
    }
}

void object_set_string_encoding(struct object *object, enum object_encoding encoding)
{
    object->kind =
        (uint8_t)((object->kind & ~OBJECT_KIND_FORM) | (OBJECT_STRING + (unsigned)encoding));
}

static const struct container_type *container_of(const struct object *object)
{
    return value_type_of(object)->container;
}

enum object_width object_width_for(size_t key_size, size_t value_size)
{
    assert(key_size <= OBJECT_SIZE_MAX);
    assert(value_size <= OBJECT_SIZE_MAX);
    if (key_size > UINT8_MAX) {
        return WIDTH_KEY32_VALUE32;
    }
    if (value_size > UINT16_MAX) {
        return WIDTH_KEY8_VALUE32;
    }
    return value_size > UINT8_MAX ? WIDTH_KEY8_VALUE16 : WIDTH_KEY8_VALUE8;
}

/* Writes all but the value. */
static inline void write_head(struct object *object, const struct object_draft *draft,
                              enum object_width width)
{
    object->kind =
        (uint8_t)(((unsigned)draft->type + (unsigned)draft->encoding) | (unsigned)width << 6);
    memset(object->clock, 0, sizeof(object->clock));
    write_key_size(object, draft->key.size);
    write_value_size(object, draft->value.size);
    if (draft->key.size > 0) {
        memcpy((char *)object + object_offset_of_key(width), draft->key.data, draft->key.size);
    }
}

struct object *object_create(const struct object_draft *draft)
{
    enum object_width width = object_width_for(draft->key.size, draft->value.size);
    size_t offset = object_offset_of_key(width);
    struct object *object =
        store_allocate(round_up(offset + draft->key.size + draft->value.size + draft->slack));
    if (object == NULL) {
        return NULL;
    }
    write_head(object, draft, width);
    if (draft->value.size > 0 && draft->value.data != NULL) {
        memcpy((char *)object + offset + draft->key.size, draft->value.data, draft->value.size);
    }
    return object;
}

struct object *object_adopt(void *block, const struct object_draft *draft)
{
    struct object *object = block;
    const ptrdiff_t offset = draft->value.data - (const char *)block;
    assert(offset >= OBJECT_ADOPTION_ROOM);
    assert(draft->key.size <= UINT8_MAX);
    write_head(object, draft, WIDTH_KEY32_VALUE32);
    atomic_init(&adoption_of(object)->owners, 2);
    adoption_of(object)->value_offset = (uint32_t)offset;
    return object;
}

void object_unshare(struct object *object)
{
    if (atomic_fetch_sub(&adoption_of(object)->owners, 1) == 1) {
        store_release(object);
    }
}

bool object_is_shared(const struct object *object)
{
    return object_has_adopted(object) && atomic_load(&adoption_of(object)->owners) > 1;
}

/* An ordinary object, with the same key, value and stamp. */
static struct object *clone_adopter(const struct object *object)
{
    struct object *clone = object_create(&(struct object_draft){.type = OBJECT_STRING,
                                                                .encoding = object_encoding(object),
                                                                .key = object_key(object),
                                                                .value = object_stored(object)});
    if (clone != NULL) {
        object_copy_clock(clone, object);
        object_set_expires(clone, object_expires(object));
    }
    return clone;
}

struct object *object_clone(const struct object *object)
{
    if (object_has_adopted(object)) {
        return clone_adopter(object);
    }
    size_t size = round_up(object_offset_of_value(object) + object_value_size(object));
    struct object *clone = store_allocate(size);
    if (clone != NULL) {
        memcpy(clone, object, size);
        if (TORC_UNLIKELY(object_is_compressed(clone))) {
            compressed_retain(object_stored(clone));
        }
    }
    return clone;
}

bool object_may_be_compressed(const struct object *object)
{
    return has_form(object, PLAIN_TEXTS | 1u << OBJECT_HASH);
}

struct object *object_create_compressed(const struct object *plain, struct bytes compressed)
{
    assert(object_may_be_compressed(plain));
    const unsigned form = object_type(plain) == OBJECT_HASH         ? COMPRESSED_HASH
                          : object_encoding(plain) == ENCODING_ITEM ? COMPRESSED_ITEM
                                                                    : COMPRESSED_TEXT;
    struct object *object = object_create(&(struct object_draft){
        .type = OBJECT_STRING, .key = object_key(plain), .value = compressed});
    if (object != NULL) {
        object->kind = (uint8_t)((object->kind & ~OBJECT_KIND_FORM) | form);
        compressed_retain(compressed);
    }
    return object;
}

static void leave_dictionary(const struct object *object)
{
    if (TORC_UNLIKELY(object_is_compressed(object))) {
        compressed_release(object_stored(object));
    }
}

void object_release(struct object *object)
{
    if (object_has_adopted(object)) {
        object_unshare(object);
        return;
    }
    leave_dictionary(object);
    store_release(object);
}

void object_destroy(struct object *object)
{
    if (TORC_UNLIKELY(object_is_outside(object))) {
        container_destroy(container_of(object), object_outside(object));
    }
    object_release(object);
}

bool object_free_some(struct object *object, struct freeing *freeing)
{
    if (TORC_UNLIKELY(object_is_outside(object)) &&
        container_of(object)->free_some(object_outside(object), freeing)) {
        return true;
    }
    freeing_count(freeing, object);
    object_release(object);
    return false;
}

bool object_overwrite(struct object *object, const struct object_draft *draft)
{
    size_t key_size = object_key_size(object);
    if (!has_form(object, PLAIN_STRINGS) || draft->type != OBJECT_STRING ||
        object_width_for(key_size, draft->value.size) != object_width(object)) {
        return false;
    }
    size_t offset = object_offset_of_key(object_width(object));
    size_t wanted = round_up(offset + key_size + draft->value.size);
    if (wanted != round_up(offset + key_size + object_value_size(object))) {
        /* Another size: in place only while less than a quarter of the allocation lies idle. */
        size_t allocated = store_allocated_size(object);
        if (wanted > allocated || wanted < allocated - allocated / 4) {
            return false;
        }
    }
    if (draft->value.size > 0 && draft->value.data != NULL) {
        memmove((char *)object + offset + key_size, draft->value.data, draft->value.size);
    }
    write_value_size(object, draft->value.size);
    object_set_string_encoding(object, draft->encoding);
    return true;
}

size_t object_string_capacity(const struct object *object)
{
    return object_is_compressed(object) || object_is_shared(object)
               ? 0
               : store_allocated_size(object) -
                     (size_t)(object_stored(object).data - (const char *)object);
}

bool object_resize(struct object *object, size_t size)
{
    assert(!object_is_compressed(object));
    size_t key_size = object_key_size(object);
    size_t old_size = object_value_size(object);
    /* After object_truncate or object_adopt the lengths may be wider than the value needs. */
    const bool keeps_lengths = size == old_size || object_has_adopted(object) ||
                               object_width_for(key_size, size) == object_width(object);
    if (!keeps_lengths || object_is_shared(object)) {
        return false;
    }
    size_t end = object_offset_of_value(object) + size;
    size_t allocated = store_allocated_size(object);
    if (end > allocated || (size < old_size && round_up(end) < allocated / 2)) {
        return false;
    }
    if (size > old_size) {
        memset(object_value_data(object) + old_size, 0, size - old_size);
    }
    write_value_size(object, size);
    if (object_type(object) == OBJECT_STRING) {
        object_set_string_encoding(object, ENCODING_EDITED);
    }
    return true;
}

void object_truncate(struct object *object, size_t size)
{
    assert(!object_is_compressed(object));
    assert(size <= object_value_size(object));
    write_value_size(object, size);
}

/* realloc would hold a large value twice while it copies. */
static struct object *relocate(struct object *object, size_t used, size_t size)
{
    if (used < CONSUME_SIZE_MIN) {
        return store_reallocate(object, size);
    }
    struct object *moved = store_allocate(size);
    if (moved != NULL) {
        bytes_consume(moved, object, used);
        store_release(object);
    }
    return moved;
}

struct object *object_enlarge(struct object *object, size_t size, size_t slack)
{
    size_t head = object_offset_of_key(object_width(object)) + object_key_size(object);
    struct object *moved =
        relocate(object, head + object_value_size(object), round_up(head + size + slack));
    if (moved == NULL) {
        return NULL;
    }
    bool resized = object_resize(moved, size);
    assert(resized);
    return moved;
}

void object_copy_clock(struct object *to, const struct object *from)
{
    memcpy(to->clock, from->clock, sizeof(to->clock));
}

size_t object_pack_integer(int64_t value, char out[8])
{
    if (value >= INT8_MIN && value <= INT8_MAX) {
        out[0] = (char)value;
        return 1;
    }
    /* Bytes from the top that only repeat the sign are not written. */
    const size_t size = sizeof(value) - (size_t)__builtin_clrsbll(value) / 8;
    if (size >= sizeof(uint32_t)) { /* as two words, which may overlap */
        const size_t rest = size - sizeof(uint32_t);
        const uint32_t low = htole32((uint32_t)value);
        const uint32_t high = htole32((uint32_t)((uint64_t)value >> (8 * rest)));
        memcpy(out, &low, sizeof(low));
        memcpy(out + rest, &high, sizeof(high));
        return size;
    }
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)((uint64_t)value >> (8 * i));
    }
    return size;
}

int64_t object_unpack_integer(struct bytes packed)
{
    assert(packed.size >= 1 && packed.size <= 8);
    if (packed.size >= sizeof(uint32_t)) {
        const size_t rest = packed.size - sizeof(uint32_t);
        uint32_t low, high;
        memcpy(&low, packed.data, sizeof(low));
        memcpy(&high, packed.data + rest, sizeof(high));
        return (int64_t)((uint64_t)(int64_t)(int32_t)le32toh(high) << (8 * rest) | le32toh(low));
    }
    uint64_t value = (uint64_t)(int64_t)(signed char)packed.data[packed.size - 1];
    for (size_t i = packed.size - 1; i > 0; i--) {
        value = value << 8 | (unsigned char)packed.data[i - 1];
    }
    return (int64_t)value;
}

int64_t object_stored_integer(const struct object *object)
{
    return object_unpack_integer(object_stored(object));
}

inline struct bytes object_stored(const struct object *object)
{
    return (struct bytes){(const char *)object + object_offset_of_value(object),
                          object_value_size(object)};
}

static __attribute__((noinline, cold)) struct bytes expand(const struct object *object)
{
    return expansions_add(expansions_of_thread(), object_stored(object));
}

inline struct bytes object_value(const struct object *object)
{
    return TORC_UNLIKELY(object_is_compressed(object)) ? expand(object) : object_stored(object);
}

size_t object_begin_read(const struct object *object)
{
    return TORC_UNLIKELY(object_is_compressed(object))
               ? expansions_savepoint(expansions_of_thread())
               : NO_SAVEPOINT;
}

void object_end_read(size_t savepoint)
{
    if (TORC_UNLIKELY(savepoint != NO_SAVEPOINT)) {
        expansions_release(expansions_of_thread(), savepoint);
    }
}

char *object_value_data(struct object *object)
{
    assert(!object_is_compressed(object));
    return (char *)object + object_offset_of_value(object);
}

void *object_outside(const struct object *object)
{
    assert(object_is_outside(object));
    void *outside;
    memcpy((void *)&outside, object_stored(object).data, sizeof(outside));
    return outside;
}

void object_set_outside(struct object *object, void *outside)
{
    assert(object_is_outside(object));
    memcpy((char *)(uintptr_t)object_stored(object).data, (const void *)&outside, sizeof(outside));
}

enum object_type object_type(const struct object *object)
{
    /* One hexadecimal digit for each form, from the right. */
    const uint64_t types = UINT64_C(0x11111a9876543213);
    const unsigned form = object->kind & (OBJECT_KIND_FORM & ~(unsigned)ENCODING_OUTSIDE);
    return (enum object_type)(types >> (4 * form) & 0xf);
}

const char *object_type_name(const struct object *object)
{
    return value_type_of(object)->name;
}

const char *object_encoding_name(const struct object *object)
{
    return value_type_of(object)->encoding_name(object);
}

uint64_t object_next_field_expiry_ms(const struct object *object)
{
    const struct field_expiry *expiry = value_type_of(object)->field_expiry;
    return expiry == NULL || object_is_compressed(object) ? 0 : expiry->next_ms(object);
}

struct bytes object_key(const struct object *object)
{
    return (struct bytes){object_key_data(object), object_key_size(object)};
}

size_t object_members_memory(const struct object *object, size_t count, size_t total)
{
    const size_t all = object_text_memory(object);
    const size_t largest =
        object_is_outside(object) ? container_of(object)->largest(object_outside(object)) : 0;
    const size_t likely = all / total * count > largest ? all / total * count : largest;
    return likely < all ? likely : all;
}

size_t object_memory(const struct object *object)
{
    size_t memory = store_allocated_size(object);
    if (TORC_UNLIKELY(object_is_outside(object))) {
        memory += container_of(object)->memory(object_outside(object));
    }
    return memory;
}

/* For a compressed object. */
static size_t plain_object_size(const struct object *object)
{
    const size_t key_size = object_key_size(object);
    const size_t size = compressed_plain_size(object_stored(object));
    return round_up(object_offset_of_key(object_width_for(key_size, size)) + key_size + size);
}

size_t object_plain_memory(const struct object *object)
{
    if (TORC_LIKELY(!object_is_compressed(object))) {
        return object_memory(object);
    }
    /* Only the allocator knows how it rounds. */
    const size_t size = plain_object_size(object);
    void *block = store_allocate(size);
    const size_t memory = block == NULL ? size : store_allocated_size(block);
    store_release(block);
    return memory;
}

static size_t saved_by_numbers_max(const struct object *object)
{
    const struct value_type *type = value_type_of(object);
    return type->saved_by_numbers_max == NULL ? 0 : type->saved_by_numbers_max(object);
}

size_t object_text_memory(const struct object *object)
{
    return object_plain_memory(object) + saved_by_numbers_max(object);
}

size_t object_measure_text_memory(const struct object *object)
{
    const struct value_type *type = value_type_of(object);
    const size_t saved = type->saved_by_numbers == NULL ? 0 : type->saved_by_numbers(object);
    return object_plain_memory(object) + saved;
}

size_t object_read_memory(const struct object *object)
{
    return object_is_compressed(object) ? plain_object_size(object) : 0;
}

/* About object_plain_memory. */
static size_t plain_weight(const struct object *object)
{
    if (TORC_UNLIKELY(object_is_compressed(object))) {
        return plain_object_size(object);
    }
    /* To ask the allocator for a block's size would cost a cache miss. */
    if (object_width(object) != WIDTH_KEY8_VALUE8 || object_is_outside(object)) {
        return object_memory(object);
    }
    return OBJECT_HEAD_SIZE + object_lengths_size(WIDTH_KEY8_VALUE8) + object_key_size(object) +
           object_value_size(object);
}

size_t object_weight(const struct object *object)
{
    return plain_weight(object) + saved_by_numbers_max(object);
}

size_t object_rough_memory(const struct object *object)
{
    const enum object_width width = object_width(object);
    if (TORC_UNLIKELY(width > WIDTH_KEY8_VALUE16 || object_is_outside(object))) {
        return object_memory(object);
    }
    return object_offset_of_key(width) + object_key_size(object) + object_value_size(object);
}

struct bytes object_stored_text(const struct object *object)
{
    return TORC_LIKELY((object->kind & OBJECT_KIND_FORM) == OBJECT_STRING + ENCODING_TEXT)
               ? object_stored(object)
               : (struct bytes){NULL, 0};
}

struct bytes object_string(const struct object *object, char scratch[OBJECT_SCRATCH_SIZE])
{
    const unsigned form = object->kind & OBJECT_KIND_FORM;
    if (TORC_LIKELY(form == OBJECT_STRING + ENCODING_TEXT)) {
        return object_stored(object);
    }
    if (object_is_stored_integer(object)) {
        return (struct bytes){scratch, integer_format(object_stored_integer(object), scratch)};
    }
    struct bytes text = object_value(object);
    text.size -= object_encoding(object) == ENCODING_ITEM ? item_trailer_size(text) : 0;
    return text;
}

size_t object_string_size(const struct object *object)
{
    if ((object->kind & OBJECT_KIND_FORM) == COMPRESSED_TEXT) {
        return compressed_plain_size(object_stored(object));
    }
    if (TORC_UNLIKELY(object_has_stub(object))) { /* it ends with the item's trailer */
        const struct bytes stored = object_stored(object);
        return compressed_plain_size(stored) - item_trailer_size(stored);
    }
    char scratch[OBJECT_SCRATCH_SIZE];
    const size_t savepoint = object_begin_read(object);
    const size_t size = object_string(object, scratch).size;
    object_end_read(savepoint);
    return size;
}

bool object_integer(const struct object *object, int64_t *out)
{
    if (!object_is_stored_integer(object)) {
        char scratch[OBJECT_SCRATCH_SIZE];
        return integer_parse(object_string(object, scratch), out);
    }
    *out = object_stored_integer(object);
    return true;
}
