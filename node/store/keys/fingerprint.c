#include "node/store/keys/fingerprint.h"

#include "base/siphash.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/on_flash.h"

#define HASHED_AS_DUMP 0 /* in place of a type: the dump has the type itself */

uint64_t fingerprint_hash_value(const struct fingerprint_secret *secret, struct bytes value)
{
    if (!fingerprint_secret_is_set(secret)) {
        return 0;
    }
    struct siphash state = siphash_begin(secret->words);
    siphash_add_bytes(&state, value);
    return siphash_end(state);
}

static uint64_t hash_text(const struct fingerprint_secret *secret, const struct object *object)
{
    if (object_is_absent(object)) {
        return object_is_lost(object) ? 0 : object_stub(object).hash;
    }
    const size_t savepoint = object_begin_read(object);
    const uint64_t hash = fingerprint_hash_value(secret, object_value(object));
    object_end_read(savepoint);
    return hash;
}

static uint64_t hash_dump(const struct fingerprint_secret *secret, const struct object *object,
                          struct buf *dump)
{
    buf_reset(dump, SIZE_MAX);
    object_dump(object, dump);
    return dump->failed ? 0 : fingerprint_hash_value(secret, buf_bytes(dump));
}

uint64_t object_fingerprint(const struct fingerprint_secret *secret, const struct object *object,
                            uint64_t expire_at_ms, struct buf *scratch)
{
    const bool is_text = object_type(object) == OBJECT_STRING && !object_is_stored_integer(object);
    const uint64_t hash = is_text ? hash_text(secret, object) : hash_dump(secret, object, scratch);
    if (hash == 0 || !fingerprint_secret_is_set(secret)) {
        return 0;
    }
    struct siphash state = siphash_begin(secret->words);
    siphash_add_bytes(&state, object_key(object));
    siphash_add_word(&state, expire_at_ms);
    siphash_add_word(&state, is_text ? dump_type(object) : HASHED_AS_DUMP);
    siphash_add_word(&state, hash);
    return siphash_end(state);
}
