/* The search for claimable entries finds the oldest, and mostly without looking at the others. */
#include "node/store/types/stream/stream_claimable.h"
#include "tests/unit/store/support.h"

#define MANY 5000

static const struct bytes key = {"key", 3};

/* Entry i + 1 was delivered at the time 1 + i * factor % MANY. */
static struct claim_terms fill(struct keyspace *keys, unsigned factor)
{
    const struct bytes pair[] = {BYTES_LITERAL("f"), BYTES_LITERAL("v")};
    struct stream_group *group;
    struct group_pending pending = {0};
    for (unsigned i = 1; i <= MANY; i++) {
        require(keyspace_stream_add(keys, key, key_hash(key), (struct stream_id){i, 0}, pair, 1,
                                    NULL) == 0);
    }
    struct stream *stream = keyspace_stream_change(keys, key, key_hash(key));
    require(groups_add(&stream->groups, key, STREAM_ID_MIN, 0, &group) == 0);
    require(group_put_consumer(group, key, 0, &pending.consumer, NULL) == 0);
    for (unsigned i = 0; i < MANY; i++) {
        pending.id.ms = i + 1;
        pending.delivered_ms = 1 + i * factor % MANY;
        require(group_put_pending(group, &pending) == 0);
    }
    keyspace_stream_changed(keys, stream);
    return (struct claim_terms){stream, group, .now_ms = MANY + 1, .idle_ms = 1};
}

START_TEST(the_oldest_are_found_among_many)
{
    static const unsigned factors[] = {1, MANY - 1, 1237}; /* ascending, descending, scattered */
    struct store *store = store_create();
    const struct claim_terms terms = fill(store_keyspace(store, 1), factors[_i]);
    for (size_t limit = 1; limit <= MANY; limit *= 7) {
        struct claim_findings found = {0};
        ck_assert(claimable_find(&terms, limit, _i == 0 ? limit : UINT64_MAX, &found));
        ck_assert_uint_eq(buf_size(&found.claimable), limit * sizeof(struct group_pending));
        const struct group_pending *items = (const void *)buf_head(&found.claimable);
        for (size_t i = 0; i < limit; i++) {
            require(items[i].delivered_ms == i + 1);
        }
        buf_deinit(&found.claimable);
    }
    store_destroy(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_claimable");
    TCase *tests = tcase_create("stream_claimable");
    tcase_add_loop_test(tests, the_oldest_are_found_among_many, 0, 3);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
