#include "node/store/keys/piece.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "node/store/value_type.h"

bool object_is_big(const struct object *object)
{
    return object_weight(object) >= PIECE_OBJECT_MIN;
}

size_t object_elements_within(const struct object *object, size_t budget)
{
    size_t count = value_type_of(object)->count(object);
    size_t each = object_weight(object) / (count == 0 ? 1 : count) + 1;
    return budget / each + 1;
}

uint64_t object_piece(const struct object *object, uint64_t cursor, size_t budget, struct buf *out)
{
    const uint8_t type = dump_type(object);
    write_u8(out, type);
    return value_format_find(type)->piece(object, cursor, budget, out);
}

int keyspace_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes piece,
                       uint64_t expire_at_ms, bool first)
{
    struct reader reader;
    reader_init(&reader, piece);
    const struct value_format *format = value_format_find(read_u8(&reader));
    if (first) {
        keyspace_delete(keys, key, hash);
    }
    int result = format == NULL ? TORC_ECORRUPT : format->add_piece(keys, key, hash, &reader);
    if (result == TORC_OK) {
        result = reader_finish(&reader);
    }
    struct object *object = keyspace_find(keys, key, hash);
    if (result == TORC_OK && object != NULL &&
        keyspace_expire_at_ms(keys, object) != expire_at_ms) {
        result = keyspace_set_expiry(keys, key, hash, expire_at_ms);
    }
    return result == TORC_ETYPE || result == TORC_ETOOBIG ? TORC_ECORRUPT : result;
}

static bool is_among(struct bytes name, const char *const *names)
{
    for (size_t i = 0; names != NULL && names[i] != NULL; i++) {
        if (bytes_equal_nocase(name, names[i])) {
            return true;
        }
    }
    return false;
}

enum piece_effect piece_effect(const struct object *object, const struct bytes *argv, size_t argc,
                               uint64_t *cursor)
{
    static const char *const only_expiry[] = {"expire",    "pexpire", "expireat",
                                              "pexpireat", "persist", NULL};
    if (object == NULL) {
        return PIECE_EFFECT_RESTART; /* which finds nothing left to send */
    }
    const struct piece_effects *effects = value_type_of(object)->piece_effects;
    if (is_among(argv[0], only_expiry) || is_among(argv[0], effects->forwarded) ||
        is_among(argv[0], effects->combinable)) {
        return PIECE_EFFECT_FORWARD;
    }
    return effects->judge == NULL ? PIECE_EFFECT_RESTART
                                  : effects->judge(object, argv, argc, cursor);
}

bool piece_effect_is_combinable(struct bytes name)
{
    for (unsigned type = OBJECT_STRING; type <= OBJECT_TYPE_LAST; type++) {
        const struct piece_effects *effects = value_types[type]->piece_effects;
        if (is_among(name, effects->combinable) || is_among(name, effects->judged_combinable)) {
            return true;
        }
    }
    return false;
}
