#include "base/prng.h"
#include "node/store/compression/expansions.h"
#include "node/store/compression/kinds.h"
#include "node/store/keys/compress.h"
#include "node/store/types/hash/hash.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <string.h>

#define RECORD_SIZE 400
#define TRAININGS_BYTES ((uint64_t)100 << 20)

static struct store *store;
static struct keyspace *keys;
static struct encoder *encoder;
static struct kinds kinds;
static struct prng prng;
static char text[COMPRESS_SIZE_MAX];

static void setup(void)
{
    store = store_create();
    encoder = encoder_create();
    ck_assert(store != NULL && encoder != NULL);
    keys = store_keyspace(store, 0);
    kinds = (struct kinds){0};
    prng_init(&prng, 1);
}

static void teardown(void)
{
    store_destroy(store);
    kinds_deinit(&kinds); /* asserts that no value has kept a dictionary */
    encoder_destroy(encoder);
    expansions_deinit(expansions_of_thread());
}

/* Records of one sort have the same letters, between random digits. Valid until the next call. */
static struct bytes record(unsigned sort, size_t size)
{
    struct prng letters;
    prng_init(&letters, sort);
    for (size_t at = 0; at < size; at++) {
        text[at] = at % 16 < 14 ? (char)('a' + prng_next(&letters) % 26)
                                : (char)('0' + prng_next(&prng) % 10);
    }
    return (struct bytes){text, size};
}

static struct bytes noise(unsigned sort, size_t size)
{
    (void)sort;
    for (size_t at = 0; at < size; at++) {
        text[at] = (char)prng_next(&prng);
    }
    return (struct bytes){text, size};
}

struct offered {
    unsigned trainings, attempts;
};

/* Does what a node does with so many bytes of values of kind 0. */
static struct offered offer(struct bytes (*make)(unsigned sort, size_t size), unsigned sort,
                            uint64_t bytes)
{
    struct offered offered = {0};
    for (uint64_t done = 0; done < bytes; done += RECORD_SIZE) {
        const struct dictionary *dictionary = kinds.kinds[0].dictionary;
        const bool is_read = dictionary != NULL || kinds.kinds[0].stage == KIND_SAMPLING;
        const struct bytes value = is_read ? make(sort, RECORD_SIZE) : (struct bytes){text, 1};
        const size_t size =
            dictionary == NULL ? RECORD_SIZE : dictionary_compress(dictionary, encoder, value).size;
        offered.attempts += dictionary != NULL;
        kinds_sample(&kinds, 0, value);
        kinds_watch(&kinds, 0, (struct kind_tally){RECORD_SIZE, size});
        struct kind_training training;
        if (kinds_begin_training(&kinds, &training)) {
            kind_training_run(&training);
            (void)kinds_end_training(&kinds, &training);
            offered.trainings++;
        }
    }
    return offered;
}

static struct dictionary *trained(unsigned sort)
{
    (void)offer(record, sort, 2u << 20);
    ck_assert_ptr_nonnull(kinds.kinds[0].dictionary);
    return kinds.kinds[0].dictionary;
}

static struct object *compress_key(const char *key)
{
    const struct object *object = find_text(keys, key);
    keyspace_compress(
        keys, object,
        dictionary_compress(kinds.kinds[0].dictionary, encoder, object_compressible(object)));
    ck_assert(object_is_compressed(find_text(keys, key)));
    return find_text(keys, key);
}

/* ---- the codec ---- */

START_TEST(every_size_and_content_comes_back)
{
    static const size_t edges[] = {1, 127, 128, 255, 256, 16383, 16384, 65535, COMPRESS_SIZE_MAX};
    const size_t edge_count = sizeof(edges) / sizeof(edges[0]);
    const struct dictionary *dictionary = trained(1);
    for (size_t i = 0; i < 900; i++) {
        const size_t size = i < 3 * edge_count ? edges[i / 3] : 1 + prng_next(&prng) % 3000;
        const struct bytes plain = i % 3 == 0 ? noise(0, size) : record(1, size);
        if (i % 3 == 2) {
            memset(text, 'x', size); /* Zstandard has a type of block for that */
        }
        const struct bytes small = dictionary_compress(dictionary, encoder, plain);
        require(small.size <= size + 4 && compressed_plain_size(small) == size);
        require(bytes_equal(expansions_add(expansions_of_thread(), small), plain));
        expansions_release(expansions_of_thread(), 0);
    }
}
END_TEST

START_TEST(a_value_that_is_read_again_is_expanded_once)
{
    (void)trained(1);
    (void)set_text(keys, "a", record(1, RECORD_SIZE), 0);
    const struct object *a = compress_key("a");
    const uint64_t before = expansions_of_thread()->count;
    const size_t savepoint = object_begin_read(a);
    ck_assert_ptr_eq(object_value(a).data, object_value(a).data);
    ck_assert_uint_eq(expansions_of_thread()->count, before + 1);
    /* The new value may get the same address and the same size. */
    for (unsigned i = 0; i < 100; i++) {
        const struct bytes value = record(1, RECORD_SIZE);
        (void)set_text(keys, "a", value, 0);
        assert_holds(compress_key("a"), value);
    }
    object_end_read(savepoint);
    ck_assert_uint_eq(expansions_of_thread()->depth, 0);
}
END_TEST

/* ---- kinds ---- */

START_TEST(a_kind_goes_by_prefix_and_opening)
{
    const struct bytes user =
        BYTES_LITERAL("{\"name\":\"Ada\",\"note\":\"the first of the users\"}");
    const struct bytes other = BYTES_LITERAL("{\"name\":\"Bob\",\"note\":\"another one of them\"}");
    const struct bytes page = BYTES_LITERAL("<html><body>a page of some length</body></html>");
    const unsigned kind = kind_of(1, BYTES_LITERAL("user:1"), user);
    ck_assert_uint_eq(kind, kind_of(1, BYTES_LITERAL("user:bob"), other));
    ck_assert_uint_ne(kind, kind_of(1, BYTES_LITERAL("order:1"), user));
    ck_assert_uint_ne(kind, kind_of(1, BYTES_LITERAL("user:1"), page));
    unsigned noisy = 0;
    for (unsigned i = 0; i < 1000; i++) {
        noisy += kind_of(1, BYTES_LITERAL("user:1"), noise(0, RECORD_SIZE)) == KIND_NOISE;
        require(kind_of(1, BYTES_LITERAL("user:1"), record(i, RECORD_SIZE)) != KIND_NOISE);
    }
    ck_assert_uint_gt(noisy, 950);
}
END_TEST

START_TEST(a_dictionary_stays_until_the_values_change)
{
    const struct dictionary *first = trained(1);
    ck_assert_uint_lt(dictionary_compress(first, encoder, record(1, RECORD_SIZE)).size, 140);
    ck_assert_uint_eq(offer(record, 1, 4u << 20).trainings, 0);
    (void)set_text(keys, "old", record(1, RECORD_SIZE), 0);
    (void)compress_key("old");

    const struct dictionary *second = trained(2);
    ck_assert_uint_lt(dictionary_compress(second, encoder, record(2, RECORD_SIZE)).size, 140);
    ck_assert(!object_is_outdated(find_text(keys, "old")));
    ck_assert(kinds_tidy(&kinds));
    ck_assert(object_is_outdated(find_text(keys, "old")));
    ck_assert_uint_eq(kinds.count, 2);
    (void)keyspace_expand(keys, find_text(keys, "old"));
    (void)kinds_tidy(&kinds);
    ck_assert_uint_eq(kinds.count, 1);
}
END_TEST

START_TEST(a_dictionary_goes_when_its_values_have_gone)
{
    (void)trained(1);
    kinds_retire_unused(&kinds);
    ck_assert_ptr_nonnull(kinds.kinds[0].dictionary); /* its values are yet to come */
    for (unsigned i = 0; i < 3000; i++) {
        struct numbered_key name;
        numbered_key(&name, i);
        (void)set_text(keys, name.text, record(1, RECORD_SIZE), 0);
        (void)compress_key(name.text);
        kinds_retire_unused(&kinds);
    }
    keyspace_clear(keys);
    kinds_retire_unused(&kinds);
    (void)kinds_tidy(&kinds);
    ck_assert_uint_eq(kinds.count, 0);
}
END_TEST

START_TEST(what_does_not_shrink_is_tried_ever_more_seldom)
{
    (void)trained(1);
    const struct offered offered = offer(noise, 0, TRAININGS_BYTES);
    ck_assert_ptr_null(kinds.kinds[0].dictionary);
    ck_assert_uint_le(offered.trainings, 9);
    ck_assert_uint_lt(offered.attempts, TRAININGS_BYTES / RECORD_SIZE / 50);
}
END_TEST

START_TEST(a_few_values_that_are_seen_again_and_again_get_no_dictionary)
{
    for (unsigned round = 0; round < 20; round++) {
        kinds_recount(&kinds);
        ck_assert_uint_eq(offer(record, 1, UINT64_C(2) * DICTIONARY_SIZE).trainings, 0);
    }
    (void)trained(1);
}
END_TEST

START_TEST(a_training_that_began_before_a_flush_leaves_nothing)
{
    struct kind_training training;
    kinds_watch(&kinds, 0, (struct kind_tally){1u << 20, 1u << 20});
    while (!kinds_begin_training(&kinds, &training)) {
        kinds_sample(&kinds, 0, record(1, RECORD_SIZE));
    }
    kinds_forget(&kinds);
    kind_training_run(&training);
    ck_assert_ptr_nonnull(training.result.dictionary);
    ck_assert(!kinds_end_training(&kinds, &training));
    ck_assert_uint_eq(kinds.count, 0);
}
END_TEST

/* ---- keys ---- */

START_TEST(compressing_changes_only_the_memory)
{
    (void)trained(1);
    const struct bytes value = record(1, RECORD_SIZE);
    const struct object *plain = set_text(keys, "a", value, 5000);
    const uint64_t digest = object_digest(plain, 5000);
    const size_t memory = object_memory(plain);
    struct buf dumps[2] = {0};
    object_dump(plain, &dumps[0]);

    const struct object *small = compress_key("a");
    object_dump(small, &dumps[1]);
    ck_assert(bytes_equal(buf_bytes(&dumps[0]), buf_bytes(&dumps[1])));
    ck_assert_uint_eq(object_digest(small, 5000), digest);
    ck_assert_uint_eq(expansions_of_thread()->depth, 0);
    ck_assert_uint_eq(keyspace_expire_at_ms(keys, small), 5000);
    ck_assert_uint_eq(object_plain_memory(small), memory);
    ck_assert_uint_lt(object_memory(small), memory / 2);
    ck_assert_str_eq(object_encoding_name(small), "raw");
    ck_assert_int_eq(object_type(small), OBJECT_STRING);
    assert_holds(small, value);
    ck_assert(memory_adds_up(keys));
    ck_assert_uint_eq(kinds_values(&kinds).plain_bytes, RECORD_SIZE);
    buf_deinit(&dumps[0]);
    buf_deinit(&dumps[1]);
}
END_TEST

START_TEST(a_value_is_counted_once_for_each_key_that_has_it)
{
    const struct bytes a = BYTES_LITERAL("a");
    const struct bytes b = BYTES_LITERAL("b");
    const struct bytes c = BYTES_LITERAL("a much longer name");
    (void)trained(1);
    const struct bytes value = record(1, RECORD_SIZE);
    (void)set_text(keys, "a", value, 0);
    (void)compress_key("a");
    ck_assert_int_eq(keyspace_copy(keys, a, key_hash(a), keys, b, key_hash(b)), 0);
    ck_assert_int_eq(keyspace_rename(keys, a, key_hash(a), c, key_hash(c)), 0);
    assert_holds(find_text(keys, "b"), value);
    assert_holds(find_text(keys, c.data), value);
    const unsigned count = (unsigned)object_is_compressed(find_text(keys, "b")) +
                           object_is_compressed(find_text(keys, c.data));
    ck_assert_uint_eq(kinds_values(&kinds).count, count);
    (void)set_text(keys, "a", value, 0);
    (void)compress_key("a");
    keyspace_discard(keys);
    assert_nothing_is_left(store);
    ck_assert_uint_eq(kinds_values(&kinds).count, 0);
}
END_TEST

START_TEST(an_edit_makes_the_value_plain)
{
    const struct bytes a = BYTES_LITERAL("a");
    const struct bytes h = BYTES_LITERAL("h");
    (void)trained(1);
    const struct bytes value = record(1, RECORD_SIZE);
    (void)set_text(keys, "a", value, 0);
    (void)compress_key("a");
    char *data;
    ck_assert_int_eq(keyspace_edit_string(keys, a, key_hash(a), RECORD_SIZE, 0, 1, &data), 0);
    data[0] = text[0] = '!';
    assert_holds(find_text(keys, "a"), value);

    for (size_t round = 0; round < 2; round++) {
        bool added;
        const struct hash_field field = {BYTES_LITERAL("f"), {text + round, 60}, 0};
        ck_assert_int_eq(keyspace_hash_put(keys, h, key_hash(h), &field, &added, NULL), 0);
        ck_assert_uint_eq(kinds_values(&kinds).count, 0);
        struct bytes found;
        ck_assert(hash_get(compress_key("h"), field.name, &found));
        ck_assert(bytes_equal(found, field.value));
        ck_assert_str_eq(object_encoding_name(find_text(keys, "h")), "listpack");
    }
    ck_assert(memory_adds_up(keys));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("compression");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, every_size_and_content_comes_back);
    tcase_add_test(tests, a_value_that_is_read_again_is_expanded_once);
    tcase_add_test(tests, a_kind_goes_by_prefix_and_opening);
    tcase_add_test(tests, a_dictionary_stays_until_the_values_change);
    tcase_add_test(tests, a_dictionary_goes_when_its_values_have_gone);
    tcase_add_test(tests, what_does_not_shrink_is_tried_ever_more_seldom);
    tcase_add_test(tests, a_few_values_that_are_seen_again_and_again_get_no_dictionary);
    tcase_add_test(tests, a_training_that_began_before_a_flush_leaves_nothing);
    tcase_add_test(tests, compressing_changes_only_the_memory);
    tcase_add_test(tests, a_value_is_counted_once_for_each_key_that_has_it);
    tcase_add_test(tests, an_edit_makes_the_value_plain);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
