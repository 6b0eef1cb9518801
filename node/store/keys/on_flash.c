#include "node/store/keys/on_flash.h"

#include "base/error.h"
#include "node/store/compression/dictionary.h"
#include "node/store/compression/expansions.h"
#include "node/store/keys/keyspace.h"

#include <assert.h>
#include <string.h>

bool object_is_absent(const struct object *object)
{
    return object_is_compressed(object) && (uint8_t)*object_stored(object).data >= STUB_ABSENT;
}

bool object_is_lost(const struct object *object)
{
    return object_is_compressed(object) && (uint8_t)*object_stored(object).data == STUB_LOST;
}

struct stub object_stub(const struct object *object)
{
    assert(object_has_stub(object));
    return stub_decode(object_stored(object).data);
}

struct bytes object_stub_trailer(const struct object *object)
{
    assert(object_has_stub(object));
    const struct bytes stored = object_stored(object);
    const size_t size = object_encoding(object) == ENCODING_ITEM ? item_trailer_size(stored) : 0;
    return (struct bytes){stored.data + stored.size - size, size};
}

size_t object_absent_size(const struct object *object)
{
    return object_is_absent(object) ? object_stub(object).value_size : 0;
}

bool object_want(const struct object *object)
{
    if (TORC_LIKELY(!object_has_stub(object))) {
        return true;
    }
    struct buf *wanted = &expansions_of_thread()->wanted;
    buf_append(wanted, (const void *)&object, sizeof(const struct object *));
    (void)expansions_must_have(wanted->failed ? NULL : wanted);
    return !object_is_absent(object);
}

void object_want_visited(void *context, const struct object *object)
{
    (void)context;
    (void)object_want(object);
}

size_t object_flash_size(const struct object *object)
{
    if (object_type(object) != OBJECT_STRING || object_is_stored_integer(object)) {
        return 0;
    }
    const struct bytes stored = object_stored(object);
    return object_is_compressed(object) ? compressed_plain_size(stored) : stored.size;
}

static char *stored_data(struct object *object)
{
    return (char *)(uintptr_t)object_stored(object).data;
}

/* An object with that stub and `size` bytes in all. NULL if there is no memory. */
static struct object *create(struct bytes key, bool is_item, const struct stub *stub, size_t size)
{
    struct object *object = object_create(
        &(struct object_draft){.type = OBJECT_STRING, .key = key, .value = {NULL, size}});
    if (object != NULL) {
        const unsigned form = is_item ? COMPRESSED_ITEM : COMPRESSED_TEXT;
        object->kind = (uint8_t)((object->kind & ~OBJECT_KIND_FORM) | form);
        stub_encode(stub, stored_data(object));
        stub_count(stub, 1);
    }
    return object;
}

static struct object *create_absent(struct bytes key, struct stub stub, struct bytes trailer)
{
    stub.state = STUB_ABSENT;
    struct object *absent = create(key, trailer.size > 0, &stub, STUB_SIZE + trailer.size);
    if (absent != NULL && trailer.size > 0) {
        memcpy(stored_data(absent) + STUB_SIZE, trailer.data, trailer.size);
    }
    return absent;
}

void keyspace_add_absent(struct keyspace *keys, struct bytes key, struct stub stub,
                         struct bytes trailer, uint64_t expire_at_ms)
{
    const uint64_t hash = key_hash(key);
    struct object *absent =
        keyspace_find(keys, key, hash) == NULL ? create_absent(key, stub, trailer) : NULL;
    if (absent != NULL && keyspace_insert(keys, hash, absent, expire_at_ms) != TORC_OK) {
        object_destroy(absent);
    }
}

void keyspace_unload(struct keyspace *keys, const struct object *object, struct stub stub)
{
    const size_t savepoint = object_begin_read(object);
    const struct bytes value = object_value(object);
    const size_t trailer = object_encoding(object) == ENCODING_ITEM ? item_trailer_size(value) : 0;
    assert(value.size == stub.value_size);
    struct object *absent = create_absent(
        object_key(object), stub, (struct bytes){value.data + value.size - trailer, trailer});
    if (absent != NULL) {
        keyspace_exchange(keys, object, absent);
    }
    object_end_read(savepoint);
}

struct object *keyspace_load(struct keyspace *keys, const struct object *object, struct bytes value)
{
    struct stub stub = object_stub(object);
    assert(stub.state != STUB_LOADED && value.size == stub.value_size);
    stub.state = STUB_LOADED;
    struct object *loaded =
        expansions_must_have(create(object_key(object), object_encoding(object) == ENCODING_ITEM,
                                    &stub, STUB_LOADED_SIZE + value.size));
    object_set_needed_ms(loaded, 0);
    memcpy(stored_data(loaded) + STUB_LOADED_SIZE, value.data, value.size);
    keyspace_exchange(keys, object, loaded);
    return loaded;
}

void object_set_stub(struct object *object, struct stub stub)
{
    const struct stub old = object_stub(object);
    assert((old.state == STUB_LOADED) == (stub.state == STUB_LOADED));
    stub_count(&stub, 1); /* first, or the page might look free for a moment */
    stub_count(&old, -1);
    stub_encode(&stub, stored_data(object));
}

uint32_t object_needed_ms(const struct object *object)
{
    uint32_t needed_ms;
    assert(object_stub(object).state == STUB_LOADED);
    memcpy(&needed_ms, object_stored(object).data + STUB_SIZE, sizeof(needed_ms));
    return needed_ms;
}

void object_set_needed_ms(struct object *object, uint32_t now_ms)
{
    assert(object_stub(object).state == STUB_LOADED);
    memcpy(stored_data(object) + STUB_SIZE, &now_ms, sizeof(now_ms));
}
