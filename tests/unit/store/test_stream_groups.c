/* Consumer groups beside a plain array of what is pending, from a seed; and their dumps. */
#include "base/error.h"
#include "base/prng.h"
#include "node/store/types/stream/stream_groups.h"
#include "tests/unit/store/support.h"

#define IDS 3000      /* that are drawn from */
#define CONSUMERS 5   /* likewise */
#define NOBODY 0xffu  /* the entry is not pending */
#define TIMES 1000000 /* deliveries lie before this */

static struct groups *groups;
static struct stream_group *group;
static struct prng prng;

struct known {
    uint8_t consumer;
    uint32_t deliveries;
    uint64_t delivered_ms;
};
static struct known model[IDS];
static bool exists[CONSUMERS];

/* Ids of one millisecond differ in their sequence numbers, those of another in both. */
static struct stream_id id_of(size_t index)
{
    return (struct stream_id){.ms = 1000 + index / 7, .seq = index % 7};
}

static struct bytes name_of(size_t consumer)
{
    static const char *names[CONSUMERS] = {"", "a", "a\xff", "b", "some longer name"};
    return bytes_of(names[consumer]);
}

static void setup(void)
{
    groups = NULL;
    ck_assert_int_eq(groups_add(&groups, bytes_of("readers"), id_of(3), 4, &group), 0);
    for (size_t i = 0; i < IDS; i++) {
        model[i].consumer = NOBODY;
    }
    memset(exists, 0, sizeof(exists));
}

static void teardown(void)
{
    groups_destroy(groups);
}

static struct stream_consumer *put_consumer(size_t index)
{
    struct stream_consumer *consumer;
    bool added;
    require(group_put_consumer(group, name_of(index), index, &consumer, &added) == 0);
    require(added == !exists[index]);
    exists[index] = true;
    return consumer;
}

static void put(size_t index, size_t consumer)
{
    struct group_pending pending = {.id = id_of(index),
                                    .consumer = put_consumer(consumer),
                                    .delivered_ms = prng_below(&prng, TIMES),
                                    .deliveries = prng_below(&prng, 9)};
    require(group_put_pending(group, &pending) == 0);
    model[index] =
        (struct known){(uint8_t)consumer, (uint32_t)pending.deliveries, pending.delivered_ms};
}

static void acknowledge(size_t index)
{
    require(group_remove_pending(group, id_of(index)) == (model[index].consumer != NOBODY));
    model[index].consumer = NOBODY;
}

static void remove_consumer(size_t index)
{
    struct stream_consumer *consumer = group_find_consumer(group, name_of(index));
    require((consumer != NULL) == exists[index]);
    if (consumer != NULL) {
        group_remove_consumer(group, consumer);
        exists[index] = false;
        for (size_t i = 0; i < IDS; i++) {
            model[i].consumer = model[i].consumer == index ? NOBODY : model[i].consumer;
        }
    }
}

static void check_pending(const struct group_pending *pending, size_t index)
{
    const struct known *known = &model[index];
    require(stream_id_compare(pending->id, id_of(index)) == 0);
    require(bytes_equal(consumer_name(pending->consumer), name_of(known->consumer)));
    require(pending->delivered_ms == known->delivered_ms);
    require(pending->deliveries == known->deliveries);
}

/* A walk from there over what one consumer has, or all of them (NOBODY). */
static void check_walk(const struct stream_group *in, size_t from, size_t consumer)
{
    const struct stream_consumer *one =
        consumer == NOBODY ? NULL : group_find_consumer(in, name_of(consumer));
    struct group_cursor cursor = group_pending_from(in, one, id_of(from));
    struct group_pending pending;
    size_t count = 0;
    for (size_t i = from; i < IDS; i++) {
        if (consumer == NOBODY ? model[i].consumer != NOBODY : model[i].consumer == consumer) {
            require(group_next_pending(&cursor, &pending));
            check_pending(&pending, i);
            count++;
        }
    }
    require(!group_next_pending(&cursor, &pending));
    require(from > 0 || count == (one == NULL ? in->pending.count : one->pending.count));
}

/* The same for what was delivered by then. */
static void check_idle(const struct stream_group *in, size_t consumer)
{
    const struct stream_consumer *one =
        consumer == NOBODY ? NULL : group_find_consumer(in, name_of(consumer));
    const size_t from = prng_below(&prng, IDS);
    const uint64_t latest_ms = prng_below(&prng, 4) == 0 ? prng_below(&prng, TIMES) : TIMES / 500;
    struct group_cursor cursor = group_idle_from(in, one, id_of(from), latest_ms);
    struct group_pending pending;
    for (size_t i = from; i < IDS; i++) {
        const bool counts =
            consumer == NOBODY ? model[i].consumer != NOBODY : model[i].consumer == consumer;
        if (counts && model[i].delivered_ms <= latest_ms) {
            require(group_next_idle(&cursor, latest_ms, &pending));
            check_pending(&pending, i);
        }
    }
    require(!group_next_idle(&cursor, latest_ms, &pending));
}

static void check_group(const struct stream_group *in)
{
    size_t count = 0;
    for (size_t i = 0; i < CONSUMERS; i++) {
        require((group_find_consumer(in, name_of(i)) != NULL) == exists[i]);
        if (exists[i]) {
            require(bytes_equal(consumer_name(group_consumer_at(in, count)), name_of(i)));
            require(group_consumer_at(in, count)->seen_ms == i);
            check_walk(in, 0, i);
            check_walk(in, prng_below(&prng, IDS), i);
            check_idle(in, i);
            count++;
        }
    }
    require(in->consumer_count == count);
    if (in->pending.count > 0) {
        size_t first = 0;
        size_t last = IDS - 1;
        for (; model[first].consumer == NOBODY; first++) {
        }
        for (; model[last].consumer == NOBODY; last--) {
        }
        require(stream_id_compare(group_first_pending(in), id_of(first)) == 0);
        require(stream_id_compare(group_last_pending(in), id_of(last)) == 0);
    }
    check_walk(in, 0, NOBODY);
    check_walk(in, prng_below(&prng, IDS), NOBODY);
    check_idle(in, NOBODY);
}

static void check_copy(struct groups *copy)
{
    require(groups_count(copy) == 1);
    const struct stream_group *in = groups_find(copy, bytes_of("readers"));
    require(stream_id_compare(in->last_id, group->last_id) == 0);
    require(in->entries_read == group->entries_read);
    check_group(in);
    require(groups_digest(copy) == groups_digest(groups));
}

static void check_clone(void)
{
    struct groups *clone;
    require(groups_clone(groups, &clone) == 0);
    check_copy(clone);
    size_t memory = groups_memory(clone);
    struct freeing all = {0};
    do {
        all.budget = 3;
    } while (groups_free_some(clone, &all));
    require(all.bytes == memory);
}

static void check_dump(void)
{
    struct buf dump = {0};
    struct reader reader;
    struct groups *restored;
    groups_dump(groups, &dump);
    write_u8(&dump, 77); /* belongs to somebody else */
    reader_init(&reader, buf_bytes(&dump));
    require(groups_restore(&reader, &restored) == 0);
    require(read_u8(&reader) == 77 && reader_finish(&reader) == 0);
    check_copy(restored);
    groups_destroy(restored);
    buf_deinit(&dump);
}

/* Entries come at the end and go at the beginning, or anywhere. */
START_TEST(random_changes)
{
    const bool queue = _i % 2 == 0;
    size_t next = 0;
    size_t oldest = 0;
    prng_init(&prng, (uint64_t)_i + 1);
    for (size_t step = 0; step < 20000; step++) {
        uint64_t drawn = prng_below(&prng, 1000);
        size_t growing = step / 4000 % 2 == 0 ? 700 : 300;
        if (drawn == 0) {
            remove_consumer(prng_below(&prng, CONSUMERS));
        } else if (drawn < growing) {
            put(queue ? next++ % IDS : prng_below(&prng, IDS), prng_below(&prng, CONSUMERS));
        } else {
            acknowledge(queue ? oldest++ % IDS : prng_below(&prng, IDS));
        }
        if (step % 500 == 0) {
            check_group(group);
            check_clone();
            check_dump();
        }
    }
    for (size_t i = 0; i < IDS; i++) {
        acknowledge(i);
    }
    check_group(group);
}
END_TEST

START_TEST(groups_are_in_the_order_of_their_names)
{
    const char *names[] = {"c", "a", "b", "", "ab"};
    const char *sorted[] = {"", "a", "ab", "b", "c", "readers"};
    for (size_t i = 0; i < 5; i++) {
        ck_assert_int_eq(groups_add(&groups, bytes_of(names[i]), id_of(i), -1, NULL), 0);
        ck_assert_int_eq(groups_add(&groups, bytes_of(names[i]), id_of(i), -1, NULL), TORC_EEXIST);
    }
    ck_assert_uint_eq(groups_count(groups), 6);
    for (size_t i = 0; i < 6; i++) {
        ck_assert(bytes_equal(group_name(groups_at(groups, i)), bytes_of(sorted[i])));
        ck_assert_ptr_eq(groups_find(groups, bytes_of(sorted[i])), groups_at(groups, i));
    }
    ck_assert_ptr_null(groups_find(groups, bytes_of("d")));
    for (size_t i = 0; i < 6; i++) {
        groups_remove(&groups, groups_find(groups, bytes_of(sorted[i])));
        ck_assert_uint_eq(groups_count(groups), 5 - i);
    }
    ck_assert_ptr_null(groups);
    ck_assert_uint_eq(groups_memory(groups), 0);
    ck_assert_ptr_null(groups_find(groups, bytes_of("a")));
}
END_TEST

START_TEST(digests_differ)
{
    put(5, 1);
    uint64_t before = groups_digest(groups);
    put_consumer(1)->seen_ms++;
    ck_assert_uint_eq(groups_digest(groups), before);
    group->last_id.seq++;
    ck_assert_uint_ne(groups_digest(groups), before);
    group->last_id.seq--;
    group->entries_read++;
    ck_assert_uint_ne(groups_digest(groups), before);
    group->entries_read--;
    struct known known = model[5];
    put(5, 2);
    struct group_pending pending = {id_of(5), put_consumer(1), known.delivered_ms,
                                    .deliveries = known.deliveries};
    ck_assert_int_eq(group_put_pending(group, &pending), 0);
    ck_assert_uint_ne(groups_digest(groups), before); /* there is another consumer */
    remove_consumer(2);
    ck_assert_uint_eq(groups_digest(groups), before);
    pending.deliveries++;
    ck_assert_int_eq(group_put_pending(group, &pending), 0);
    ck_assert_uint_ne(groups_digest(groups), before);
}
END_TEST

/* Cut anywhere, or with any byte changed, a dump is refused or is that of other groups. */
START_TEST(corrupt_dumps)
{
    for (size_t i = 0; i < 6; i++) {
        put(i, i % 3);
    }
    struct buf dump = {0};
    struct reader reader;
    struct groups *restored;
    groups_dump(groups, &dump);
    size_t size = buf_size(&dump);
    for (size_t cut = 0; cut < size; cut++) {
        reader_init(&reader, (struct bytes){buf_head(&dump), cut});
        ck_assert_int_eq(groups_restore(&reader, &restored), TORC_ECORRUPT);
    }
    for (size_t at = 0; at < size; at++) {
        buf_head(&dump)[at] ^= (char)(1 + prng_below(&prng, 255));
        reader_init(&reader, buf_bytes(&dump));
        if (groups_restore(&reader, &restored) == 0) {
            groups_destroy(restored);
        }
    }
    buf_deinit(&dump);
}
END_TEST

/* What grows at its end fills its leaves: two trees of ids, and 16 bytes of details. */
START_TEST(a_million_entries)
{
    struct stream_consumer *consumer = put_consumer(1);
    for (uint64_t i = 0; i < 1000000; i++) {
        struct group_pending pending = {{i, 0}, consumer, i, .deliveries = 1};
        require(group_put_pending(group, &pending) == 0);
    }
    ck_assert_uint_lt(groups_memory(groups), 1000000 * 54);
    for (uint64_t i = 0; i < 1000000; i++) {
        require(group_remove_pending(group, (struct stream_id){i * 7 % 1000000, 0}));
    }
    ck_assert_uint_lt(groups_memory(groups), 1000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_groups");
    TCase *tests = tcase_create("stream_groups");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, random_changes, 0, 6);
    tcase_add_test(tests, groups_are_in_the_order_of_their_names);
    tcase_add_test(tests, digests_differ);
    tcase_add_test(tests, corrupt_dumps);
    tcase_add_test(tests, a_million_entries);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
