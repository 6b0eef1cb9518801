/* What a group has read and has yet to read, beside entries that were added, deleted and trimmed.
 */
#include "node/store/types/stream/stream_lag.h"
#include "tests/unit/store/support.h"

static struct store *store;
static struct keyspace *keys;
static struct groups *groups;
static struct stream_group *group;

#define KEY BYTES_LITERAL("s")

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    keys = store_keyspace(store, 3);
    groups = NULL;
    ck_assert_int_eq(groups_add(&groups, bytes_of("g"), STREAM_ID_MIN, 0, &group), 0);
}

static void teardown(void)
{
    groups_destroy(groups);
    store_destroy(store);
}

static void add(uint64_t first, uint64_t last)
{
    const struct bytes pair[] = {BYTES_LITERAL("f"), BYTES_LITERAL("v")};
    for (uint64_t ms = first; ms <= last; ms++) {
        ck_assert_int_eq(
            keyspace_stream_add(keys, KEY, key_hash(KEY), (struct stream_id){ms, 0}, pair, 1, NULL),
            0);
    }
}

static struct stream *stream(void)
{
    return object_stream(find_text(keys, "s"));
}

static void read_up_to(uint64_t last)
{
    struct stream_cursor cursor;
    struct stream_entry entry;
    struct stream_id first = group->last_id;
    ck_assert(stream_id_next(&first));
    stream_cursor_init(&cursor, stream(), first, false);
    while (stream_next(&cursor, &entry) && entry.id.ms <= last) {
        group_advance(group, stream(), entry.id);
        ck_assert_int_eq(stream_id_compare(group->last_id, entry.id), 0);
    }
}

#define UNKNOWN (-1)

static void expect(int line, int64_t entries_read, int64_t lag)
{
    uint64_t got = 0;
    bool known = group_lag(group, stream(), &got);
    ck_assert_msg(group->entries_read == entries_read, "line %d: read %lld", line,
                  (long long)group->entries_read);
    ck_assert_msg(known == (lag != UNKNOWN) && (!known || got == (uint64_t)lag),
                  "line %d: lag %lld", line, known ? (long long)got : -1);
}
#define EXPECT_LAG(entries_read, lag) expect(__LINE__, (entries_read), (lag))

START_TEST(counts_what_is_read)
{
    add(1, 10);
    EXPECT_LAG(0, 10);
    read_up_to(4);
    EXPECT_LAG(4, 6);
    read_up_to(10);
    EXPECT_LAG(10, 0);
    add(11, 12);
    EXPECT_LAG(10, 2);
}
END_TEST

START_TEST(a_group_that_begins_anywhere)
{
    add(1, 10);
    group->entries_read = GROUP_READ_UNKNOWN;
    EXPECT_LAG(UNKNOWN, 10); /* before the first */
    group->last_id = (struct stream_id){5, 0};
    EXPECT_LAG(UNKNOWN, UNKNOWN);
    read_up_to(9);
    EXPECT_LAG(UNKNOWN, UNKNOWN);
    read_up_to(10);
    EXPECT_LAG(10, 0);
    add(11, 11);
    EXPECT_LAG(10, 1);
}
END_TEST

START_TEST(a_gap_ahead)
{
    add(1, 10);
    read_up_to(3);
    ck_assert(keyspace_stream_delete(keys, KEY, key_hash(KEY), (struct stream_id){6, 0}));
    EXPECT_LAG(3, UNKNOWN);
    read_up_to(7); /* behind the gap the number is still not known */
    EXPECT_LAG(UNKNOWN, UNKNOWN);
    read_up_to(10);
    EXPECT_LAG(10, 0);
}
END_TEST

START_TEST(trimmed_entries_count_as_read)
{
    add(1, 10);
    read_up_to(2);
    keyspace_stream_trim(keys, KEY, key_hash(KEY), 5);
    EXPECT_LAG(2, 5);
    group->entries_read = GROUP_READ_UNKNOWN;
    EXPECT_LAG(UNKNOWN, 5);
    read_up_to(6);
    EXPECT_LAG(6, 4);
}
END_TEST

START_TEST(deleted_entries_do_not_count)
{
    add(1, 4);
    read_up_to(2);
    for (uint64_t ms = 1; ms <= 3; ms++) {
        ck_assert(keyspace_stream_delete(keys, KEY, key_hash(KEY), (struct stream_id){ms, 0}));
    }
    EXPECT_LAG(2, 1);
    read_up_to(4);
    EXPECT_LAG(4, 0);
}
END_TEST

START_TEST(empty_streams)
{
    ck_assert_int_eq(keyspace_stream_create(keys, KEY, key_hash(KEY), NULL), 0);
    EXPECT_LAG(0, 0);
    add(1, 3);
    keyspace_stream_trim(keys, KEY, key_hash(KEY), 3);
    group->entries_read = GROUP_READ_UNKNOWN;
    EXPECT_LAG(UNKNOWN, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_lag");
    TCase *tests = tcase_create("stream_lag");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, counts_what_is_read);
    tcase_add_test(tests, a_group_that_begins_anywhere);
    tcase_add_test(tests, a_gap_ahead);
    tcase_add_test(tests, trimmed_entries_count_as_read);
    tcase_add_test(tests, deleted_entries_do_not_count);
    tcase_add_test(tests, empty_streams);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
