/*
 * Changes JSON documents at random, and compares them with a model: the document's text, in which
 * the test splices. The same changes also run between pieces, under a journal, and without memory.
 * The four functions at the top take the place of the library's.
 */
#include "base/error.h"
#include "base/prng.h"
#include "node/store/allocate.h"
#include "node/store/keys/digest.h"
#include "node/store/keys/piece.h"
#include "node/store/rdb/rdb_read.h"
#include "node/store/rdb/rdb_record.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_cbor.h"
#include "node/store/types/json/json_edits.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <malloc.h>

#define KEY BYTES_LITERAL("key")
#define SEEDS 6

static size_t allocations_left = SIZE_MAX;

static bool spend(void)
{
    if (allocations_left == 0) {
        return false;
    }
    allocations_left -= allocations_left == SIZE_MAX ? 0 : 1;
    return true;
}

void *store_allocate(size_t size)
{
    return spend() ? malloc(size) : NULL;
}

void *store_reallocate(void *block, size_t size)
{
    return spend() ? realloc(block, size) : NULL;
}

void store_release(void *block)
{
    free(block);
}

size_t store_allocated_size(const void *block)
{
    return malloc_usable_size((void *)(size_t)block);
}

static struct store *store;
static struct keyspace *keys, *other;
static struct prng prng;
static struct buf model;
static unsigned name_count;

static void setup(void)
{
    store = store_create();
    keys = store_keyspace(store, 0);
    other = store_keyspace(store, 1);
}

static void teardown(void)
{
    keyspace_clear(keys);
    keyspace_clear(other);
    assert_nothing_is_left(store);
    store_destroy(store);
    buf_deinit(&model);
}

static size_t below(size_t bound)
{
    return prng_below(&prng, bound);
}

static const struct object *find(struct keyspace *in)
{
    return keyspace_find(in, KEY, key_hash(KEY));
}

static void expect_text(struct keyspace *in, struct bytes expected)
{
    struct buf text = {0};
    value_type_of(find(in))->format.dump(find(in), &text);
    require(bytes_equal(buf_bytes(&text), expected));
    require(memory_adds_up(in));
    buf_deinit(&text);
}

static void put(struct keyspace *in, struct bytes text)
{
    require(restore_payload(in, KEY, OBJECT_JSON, text) == TORC_OK);
}

static int apply(struct keyspace *in, struct bytes edits)
{
    size_t applied;
    const int result = keyspace_json_edit(in, KEY, key_hash(KEY), edits, &applied);
    require(applied == (result == TORC_OK ? edits.size : 0));
    return result;
}

/* ---- random texts, as Torc writes them. No string has a quote, a comma or a bracket. ---- */

static void write_characters(struct buf *out, size_t count)
{
    static const char *const characters[] = {"a", "b", " ", "é", "€", "😀", "\\n", "\\u0000"};
    while (count-- > 0) {
        buf_append_text(out, characters[below(sizeof(characters) / sizeof(*characters))]);
    }
}

static void write_name(struct buf *out)
{
    buf_append_format(out, "%0*u", below(50) == 0 ? 300 : 1, name_count++);
}

/* About `budget` values. */
static void write_value(struct buf *out, size_t budget)
{
    static const char *const scalars[] = {"null",
                                          "true",
                                          "0",
                                          "-1",
                                          "128",
                                          "1.5",
                                          "1e21",
                                          "-0.0",
                                          "[]",
                                          "{}",
                                          "-9223372036854775808",
                                          "18446744073709551615"};
    const size_t choice = below(5);
    if (choice == 0) {
        buf_append_text(out, "\"");
        write_characters(out, below(4 * budget + 1));
        buf_append_text(out, "\"");
    } else if (budget <= 1) {
        buf_append_text(out, scalars[below(sizeof(scalars) / sizeof(*scalars))]);
    } else {
        const size_t count = 1 + below(below(2) == 0 ? budget : 3);
        buf_append_text(out, choice <= 2 ? "[" : "{");
        for (size_t i = 0; i < count; i++) {
            buf_append(out, ",", i > 0);
            if (choice > 2) {
                buf_append_text(out, "\"");
                write_name(out);
                buf_append_text(out, "\":");
            }
            write_value(out, budget / (count + 1));
        }
        buf_append_text(out, choice <= 2 ? "]" : "}");
    }
}

static void begin(int seed, size_t budget)
{
    prng_init(&prng, (uint64_t)seed);
    buf_append_text(&model, "[");
    for (int i = 0; i < 4; i++) {
        write_value(&model, budget);
        buf_append_text(&model, i < 3 ? "," : "]");
    }
    put(keys, buf_bytes(&model));
}

/* ---- random edits ---- */

/* The comma or bracket that ends the entry which begins at `at`. */
static size_t entry_end(size_t at)
{
    for (int depth = 0;; at++) {
        const char byte = buf_head(&model)[at];
        depth += (byte == '[' || byte == '{') - (byte == ']' || byte == '}');
        if (depth < 0 || (depth == 0 && byte == ',')) {
            return at;
        }
    }
}

/* The bracket or comma before the child with that index, or the closing bracket. */
static size_t separator(size_t container, size_t index)
{
    while (index-- > 0) {
        container = entry_end(container + 1);
    }
    return container;
}

static void splice(size_t from, size_t to, struct bytes text)
{
    struct buf changed = {0};
    buf_append(&changed, buf_head(&model), from);
    buf_append(&changed, text.data, text.size);
    buf_append(&changed, buf_head(&model) + to, buf_size(&model) - to);
    buf_deinit(&model);
    model = changed;
}

static struct json_text measured(struct bytes text)
{
    struct json_document document;
    struct json_error error;
    require(json_parse(text, &document, &error) == TORC_OK);
    const struct json_text result = {text, json_size(json_document_root(&document)),
                                     document.height};
    json_document_deinit(&document);
    return result;
}

static void insert_child(struct json_edits *edits, struct json_value parent, size_t at,
                         struct bytes value)
{
    const size_t count = json_count(parent);
    const size_t index = json_kind(parent) == JSON_ARRAY ? below(count + 1) : count;
    struct buf entry = {0}, name = {0};
    buf_append(&entry, ",", index > 0);
    if (json_kind(parent) == JSON_ARRAY) {
        json_edits_insert(edits, parent, index, measured(value));
    } else {
        write_name(&name);
        json_edits_add_member(edits, parent, buf_bytes(&name), measured(value));
        buf_append_format(&entry, "\"%.*s\":", (int)buf_size(&name), buf_head(&name));
    }
    buf_append(&entry, value.data, value.size);
    buf_append(&entry, ",", index == 0 && count > 0);
    at = separator(at, index) + (index == 0);
    splice(at, at, buf_bytes(&entry));
    buf_deinit(&entry);
    buf_deinit(&name);
}

static void remove_children(struct json_edits *edits, struct json_value parent, size_t at)
{
    const size_t count = json_count(parent);
    const size_t from = below(count);
    const size_t to = from + 1 + (below(4) == 0 ? below(count - from) : 0);
    json_edits_remove(edits, parent, from, to);
    splice(separator(at, from) + (from == 0), separator(at, to) + (from == 0 && to < count),
           BYTES_LITERAL(""));
}

static void append_characters(struct json_edits *edits, struct json_value string, size_t end)
{
    struct buf suffix = {0};
    buf_append_text(&suffix, "\"");
    write_characters(&suffix, below(below(5) == 0 ? 3000 : 10));
    buf_append_text(&suffix, "\"");
    json_edits_append_string(edits, string, measured(buf_bytes(&suffix)));
    splice(end - 1, end - 1, (struct bytes){buf_head(&suffix) + 1, buf_size(&suffix) - 2});
    buf_deinit(&suffix);
}

/* Changes the model, and describes the same change of the document in `keys`. */
static struct json_edits random_edit(void)
{
    struct json_value value = json_root(find(keys));
    size_t at = 0;
    while (json_is_container(value) && json_count(value) > 0 &&
           below(value.depth == 0 ? 10 : 3) != 0) {
        const size_t index = below(json_count(value));
        const struct json_value parent = value;
        require(json_child(parent, index, &value));
        at = separator(at, index) + 1;
        if (json_kind(parent) == JSON_OBJECT) {
            struct json_value named;
            require(json_member(parent, json_name(value), &named) && named.offset == value.offset);
            at += json_name(value).size + strlen("\"\":");
        }
    }
    struct json_edits edits = {0};
    struct buf text = {0};
    write_value(&text, below(12) == 0 ? 1500 : below(20));
    if (json_is_container(value) && (value.depth == 0 || below(8) != 0)) {
        json_count(value) > 1 - (value.depth > 0) && below(3) == 0
            ? remove_children(&edits, value, at)
            : insert_child(&edits, value, at, buf_bytes(&text));
    } else if (json_kind(value) == JSON_STRING && below(4) != 0) {
        append_characters(&edits, value, entry_end(at));
    } else {
        json_edits_replace(&edits, value, measured(buf_bytes(&text)));
        splice(at, entry_end(at), buf_bytes(&text));
    }
    buf_deinit(&text);
    require(json_edits_finish(&edits) == TORC_OK);
    return edits;
}

static void edit_at_random(int count)
{
    while (count-- > 0) {
        struct json_edits edits = random_edit();
        require(apply(keys, buf_bytes(&edits.encoded)) == TORC_OK);
        json_edits_deinit(&edits);
    }
}

/* ---- tests ---- */

/* A parsed document has other runs than an edited one, and fewer large values. */
static void expect_same_as_parsed(void)
{
    expect_text(keys, buf_bytes(&model));
    put(other, buf_bytes(&model));
    const uint32_t size = json_size(json_root(find(keys)));
    require(size == json_size(json_root(find(other))));
    require(object_digest(find(keys), 0) == object_digest(find(other), 0));
    struct digest_part ours = {.from = below(size), .to = below(size)};
    struct digest_part theirs = ours;
    value_type_of(find(keys))->digest(find(keys), &ours);
    value_type_of(find(other))->digest(find(other), &theirs);
    require(ours.digest == theirs.digest);
}

START_TEST(edits_agree_with_the_model)
{
    begin(_i, _i % 2 == 0 ? 3 : 2000);
    for (int i = 0; i < 40; i++) {
        edit_at_random(10);
        expect_same_as_parsed();
    }
    struct buf dump = {0}, converted = {0};
    rdb_write_dump(find(keys), &dump);
    require(rdb_to_object(buf_bytes(&dump), &converted) == TORC_OK);
    keyspace_clear(other);
    require(keyspace_restore(other, KEY, key_hash(KEY), buf_bytes(&converted), 0) == TORC_OK);
    expect_text(other, buf_bytes(&model));
    buf_deinit(&dump);
    buf_deinit(&converted);
}
END_TEST

START_TEST(an_export_takes_a_document_in_small_steps)
{
    begin(_i, 3000);
    struct buf whole = {0}, stepped = {0};
    struct rdb_record_writer writer;
    rdb_record_begin(&writer, RDB_FOR_REDIS, find(keys), 0, &whole);
    require(rdb_record_continue(&writer, find(keys), JSON_SIZE_MAX, &whole));
    rdb_record_begin(&writer, RDB_FOR_REDIS, find(keys), 0, &stepped);
    size_t steps = 1;
    for (size_t before = buf_size(&stepped); !rdb_record_continue(&writer, find(keys), 9, &stepped);
         before = buf_size(&stepped)) {
        require(buf_size(&stepped) - before <= 18);
        steps++;
    }
    require(bytes_equal(buf_bytes(&stepped), buf_bytes(&whole)));
    /* Measuring takes steps too. A part with a long text takes more than one. */
    ck_assert_uint_ge(steps, 2 * ((json_size(json_root(find(keys))) + 9) / 10) - 1);
    buf_deinit(&whole);
    buf_deinit(&stepped);
}
END_TEST

START_TEST(a_document_that_keeps_changing_arrives_in_pieces)
{
    begin(_i, 3000);
    uint64_t cursor = 0;
    unsigned pieces = 0;
    do {
        struct buf piece = {0};
        cursor = object_piece(find(keys), cursor, below(2) == 0 ? below(20) : below(4000), &piece);
        require(keyspace_add_piece(other, KEY, key_hash(KEY), buf_bytes(&piece), 0,
                                   pieces++ == 0) == TORC_OK);
        buf_deinit(&piece);
        if (cursor != 0) {
            struct json_edits edits = random_edit();
            const struct bytes argv[] = {BYTES_LITERAL("TORC.JSONEDIT"), KEY,
                                         buf_bytes(&edits.encoded)};
            require(apply(keys, argv[2]) == TORC_OK);
            require(piece_effect(find(keys), argv, 3, &cursor) == PIECE_EFFECT_FORWARD);
            require(apply(other, argv[2]) == TORC_OK);
            require(cursor == json_size(json_root(find(other))));
            json_edits_deinit(&edits);
        }
    } while (cursor != 0);
    expect_text(other, buf_bytes(&model));
    ck_assert(piece_effect_is_combinable(BYTES_LITERAL("torc.jsonedit")));
}
END_TEST

static struct buf copy_of_model(void)
{
    struct buf copy = {0};
    buf_append(&copy, buf_head(&model), buf_size(&model));
    return copy;
}

static void return_to(struct buf earlier)
{
    buf_deinit(&model);
    model = earlier;
    expect_same_as_parsed();
}

START_TEST(a_journal_and_a_savepoint_undo_edits)
{
    begin(_i, _i % 2 == 0 ? 3 : 2000);
    for (int i = 0; i < 12; i++) {
        const bool has_journal = i % 3 != 0;
        const struct buf before_journal = copy_of_model();
        require(!has_journal || keyspace_journal_begin(keys) == TORC_OK);
        edit_at_random(has_journal ? 5 : 0);
        struct buf before_savepoint = copy_of_model();
        require(keyspace_savepoint_begin(keys) == TORC_OK);
        edit_at_random(5);
        if (i % 3 == 1) {
            keyspace_savepoint_end(keys);
            buf_deinit(&before_savepoint);
        } else {
            keyspace_savepoint_undo(keys);
            return_to(before_savepoint);
        }
        edit_at_random(has_journal ? 5 : 0);
        keyspace_journal_undo(keys);
        return_to(before_journal);
        edit_at_random(5);
    }
}
END_TEST

START_TEST(an_edit_without_memory_changes_nothing)
{
    begin(_i, _i % 2 == 0 ? 3 : 500);
    size_t failures = 0;
    for (int i = 0; i < 80; i++) {
        struct buf before = copy_of_model();
        struct json_edits edits = random_edit();
        int result = TORC_ENOMEM;
        for (size_t allowed = 0; result != TORC_OK; allowed += 1 + allowed / 8) {
            allocations_left = allowed;
            result = apply(keys, buf_bytes(&edits.encoded));
            allocations_left = SIZE_MAX;
            require(result == TORC_OK || result == TORC_ENOMEM);
            expect_text(keys, buf_bytes(result == TORC_OK ? &model : &before));
            failures += result != TORC_OK;
        }
        json_edits_deinit(&edits);
        buf_deinit(&before);
    }
    ck_assert_uint_gt(failures, 20);
    expect_same_as_parsed();
}
END_TEST

START_TEST(a_document_takes_less_memory_than_its_text)
{
    buf_append_text(&model, "[");
    for (unsigned i = 0; i < 5000; i++) {
        buf_append_format(&model, "{\"id\":%u,\"price\":%u.25,\"tags\":[\"new\",\"red\"]}%s", i, i,
                          i < 4999 ? "," : "]");
    }
    put(keys, buf_bytes(&model));
    ck_assert_uint_lt(object_memory(find(keys)), buf_size(&model));
}
END_TEST

/* Most are from RFC 8949, appendix A. A NULL text is refused. */
static const struct {
    const char *hex, *text;
} items[] = {
    {"1bffffffffffffffff", "18446744073709551615"},
    {"3b7fffffffffffffff", "-9223372036854775808"},
    {"3903e7", "-1000"},
    {"f93e00", "1.5"},
    {"f98000", "-0.0"},
    {"fa47c35000", "100000.0"},
    {"fb3ff199999999999a", "1.1"},
    {"83f4f5f6", "[false,true,null]"},
    {"62225c", "\"\\\"\\\\\""},
    {"a26161016162820203", "{\"a\":1,\"b\":[2,3]}"},
    {"bf61610161629f0203ffff", "{\"a\":1,\"b\":[2,3]}"},
    {"d9d9f7a16080", "{\"\":[]}"},
    {"d85548cdcc8c3f000020c1", "[1.1,-10.0]"}, /* RFC 8746: little-endian floats of 32 bits */
    {"d84944ff7f0001", "[-129,1]"},            /* big-endian signed integers of 16 bits */
    {"", NULL},
    {"8201", NULL},
    {"0101", NULL},
    {"f97c00", NULL}, /* infinity */
    {"f7", NULL},     /* undefined */
    {"4100", NULL},   /* a byte string */
    {"a10101", NULL}, /* a name that is no string */
    {"c100", NULL},   /* a date */
    {"7bffffffffffffffff", NULL},
    {"9bffffffffffffffff", NULL},
    {"d8554300", NULL},
};

START_TEST(cbor_becomes_text)
{
    struct buf cbor = {0};
    for (const char *at = items[_i].hex; *at != '\0'; at += 2) {
        write_u8(&cbor, (uint8_t)strtoul((const char[]){at[0], at[1], '\0'}, NULL, 16));
    }
    struct json_writer writer;
    json_writer_init(&writer, json_sink_to_buf, &model);
    const int result = json_write_cbor(&writer, buf_bytes(&cbor));
    json_writer_flush(&writer);
    write_u8(&model, 0);
    ck_assert_pstr_eq(result == TORC_OK ? buf_head(&model) : NULL, items[_i].text);
    buf_deinit(&cbor);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("json");
    TCase *tests = tcase_create("json");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, edits_agree_with_the_model, 0, SEEDS);
    tcase_add_loop_test(tests, an_export_takes_a_document_in_small_steps, 0, SEEDS);
    tcase_add_loop_test(tests, a_document_that_keeps_changing_arrives_in_pieces, 0, 4 * SEEDS);
    tcase_add_loop_test(tests, a_journal_and_a_savepoint_undo_edits, 0, SEEDS);
    tcase_add_loop_test(tests, an_edit_without_memory_changes_nothing, 0, SEEDS);
    tcase_add_test(tests, a_document_takes_less_memory_than_its_text);
    tcase_add_loop_test(tests, cbor_becomes_text, 0, sizeof(items) / sizeof(*items));
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
