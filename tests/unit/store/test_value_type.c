#include "node/store/keys/dump_value.h"
#include "node/store/keys/piece.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/value_type.h"
#include "tests/unit/store/support.h"

static void expect_complete(const struct value_format *format)
{
    ck_assert(format != NULL);
    ck_assert(format->dump != NULL && format->restore != NULL);
    ck_assert(format->piece != NULL && format->add_piece != NULL);
}

/* The compiler does not notice a function that a table lacks. */
START_TEST(every_type_has_all_its_functions)
{
    const struct value_type *type = value_types[_i];
    ck_assert(type->name != NULL && type->encoding_name != NULL && type->count != NULL);
    ck_assert(type->digest != NULL && type->undo != NULL);
    expect_complete(value_format_find((uint8_t)_i));
    if (type->is_extended != NULL) {
        expect_complete(value_format_find((uint8_t)(DUMP_EXTENDED | _i)));
    }
    ck_assert_ptr_nonnull(type->piece_effects);
    ck_assert(type->rdb != NULL && type->rdb->variant_count > 0);
    ck_assert(type->rdb->read != NULL && type->rdb->write_some != NULL);
    const struct container_type *container = type->container;
    if (container != NULL) {
        ck_assert(container->memory != NULL && container->largest != NULL);
        ck_assert(container->clone != NULL && container->free_some != NULL);
        ck_assert(container->compact_next != NULL);
    }
}
END_TEST

START_TEST(no_other_byte_names_a_format)
{
    for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
        const bool known = (byte >= OBJECT_STRING && byte <= OBJECT_TYPE_LAST) ||
                           byte == DUMP_TIMED_HASH || byte == (DUMP_EXTENDED | OBJECT_STREAM) ||
                           byte == DUMP_ITEM;
        ck_assert_int_eq(value_format_find((uint8_t)byte) != NULL, known);
    }
}
END_TEST

START_TEST(no_two_types_read_the_same_rdb_type)
{
    const struct rdb_format *format = value_types[_i]->rdb;
    for (size_t i = 0; i < format->variant_count; i++) {
        for (int other = OBJECT_STRING; other < _i; other++) {
            ck_assert(rdb_find_variant(value_types[other]->rdb, format->variants[i].type) == NULL);
        }
    }
}
END_TEST

static const struct {
    const char *name;
    enum object_type type;
    enum piece_effect effect;
    bool is_combinable;
} effects[] = {
    {"PEXPIREAT", OBJECT_LIST, PIECE_EFFECT_FORWARD, false},
    {"RPUSH", OBJECT_LIST, PIECE_EFFECT_SKIP, false},
    {"LINSERT", OBJECT_LIST, PIECE_EFFECT_RESTART, false},
    {"APPEND", OBJECT_STRING, PIECE_EFFECT_SKIP, false},
    {"HSET", OBJECT_HASH, PIECE_EFFECT_FORWARD, false},
    {"torc.hexpired", OBJECT_HASH, PIECE_EFFECT_FORWARD, true},
    {"torc.hexpired", OBJECT_SET, PIECE_EFFECT_RESTART, true}, /* the hash has gone */
    {"SREM", OBJECT_SET, PIECE_EFFECT_FORWARD, false},
    {"ZADD", OBJECT_ZSET, PIECE_EFFECT_FORWARD, false},
    {"ZREMRANGEBYRANK", OBJECT_ZSET, PIECE_EFFECT_RESTART, false},
    {"XACK", OBJECT_STREAM, PIECE_EFFECT_FORWARD, true},
    {"XCFGSET", OBJECT_STREAM, PIECE_EFFECT_FORWARD, true},
    {"torc.release", OBJECT_STREAM, PIECE_EFFECT_FORWARD, true},
    {"torc.remember", OBJECT_STREAM, PIECE_EFFECT_FORWARD, true},
    {"torc.forget", OBJECT_STREAM, PIECE_EFFECT_FORWARD, true},
    {"torc.duplicate", OBJECT_STREAM, PIECE_EFFECT_FORWARD, true},
    {"RESTORE", OBJECT_STREAM, PIECE_EFFECT_RESTART, false},
    {"torc.bfinsert", OBJECT_BLOOM, PIECE_EFFECT_FORWARD, true},
    {"BF.LOADCHUNK", OBJECT_BLOOM, PIECE_EFFECT_RESTART, false},
};

START_TEST(each_type_judges_writes_between_its_pieces)
{
    const struct bytes argv[] = {bytes_of(effects[_i].name), bytes_of("key"), bytes_of("1")};
    const struct object_draft draft = {.type = effects[_i].type, .key = argv[1], .value = argv[2]};
    struct object *object = object_create(&draft);
    uint64_t cursor = 1;
    ck_assert_ptr_nonnull(object);
    ck_assert_int_eq(piece_effect(object, argv, 3, &cursor), effects[_i].effect);
    ck_assert_int_eq(piece_effect_is_combinable(argv[0]), effects[_i].is_combinable);
    store_release(object);
}
END_TEST

static void expect_form(enum object_type type, enum object_encoding encoding)
{
    const struct object_draft draft = {
        .type = type, .encoding = encoding, .key = bytes_of("key"), .value = bytes_of("value")};
    struct object *object = object_create(&draft);
    ck_assert_ptr_nonnull(object);
    ck_assert(!object_expires(object));
    object_set_expires(object, true);
    ck_assert_int_eq(object_type(object), type);
    ck_assert_int_eq(object_encoding(object), encoding);
    ck_assert_int_eq(object_is_outside(object), encoding == ENCODING_OUTSIDE);
    ck_assert_int_eq(object_is_stored_integer(object), encoding == ENCODING_INTEGER);
    ck_assert(bytes_equal(object_value(object), draft.value));
    store_release(object);
}

START_TEST(an_object_holds_every_type_in_every_encoding)
{
    expect_form(OBJECT_STRING, ENCODING_TEXT);
    expect_form(OBJECT_STRING, ENCODING_INTEGER);
    expect_form(OBJECT_STRING, ENCODING_EDITED);
    for (unsigned type = OBJECT_LIST; type <= OBJECT_TYPE_MAX; type++) {
        expect_form((enum object_type)type, ENCODING_PACKED);
        expect_form((enum object_type)type, ENCODING_OUTSIDE);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("value_type");
    TCase *tests = tcase_create("value_type");
    tcase_add_loop_test(tests, every_type_has_all_its_functions, OBJECT_STRING,
                        OBJECT_TYPE_LAST + 1);
    tcase_add_loop_test(tests, no_two_types_read_the_same_rdb_type, OBJECT_STRING,
                        OBJECT_TYPE_LAST + 1);
    tcase_add_loop_test(tests, each_type_judges_writes_between_its_pieces, 0,
                        sizeof(effects) / sizeof(*effects));
    tcase_add_test(tests, no_other_byte_names_a_format);
    tcase_add_test(tests, an_object_holds_every_type_in_every_encoding);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
