/* A write whose replica is full finds its victim: at a node that is put together in memory. */
#include "node/memory/replica_room.h"

#include "node/core/slot.h"
#include "node/memory/memory.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>

#define NOW_MS 1000
#define WRITE_SIZE 10
#define FULL_NODE 1

static struct fake_node *fake;
static uint16_t written; /* a slot whose replica is full */

/* The next slot after `after` of which this node is the primary, and that node the replica. */
static uint16_t next_shared_with(size_t node, unsigned after)
{
    for (unsigned i = (after + 1) % SLOT_COUNT;; i = (i + 1) % SLOT_COUNT) {
        struct copy *copy = &fake->node.slots[i].copy;
        if (copy->role == COPY_PRIMARY && copy_has_member(copy, fake_peer(fake, node))) {
            return (uint16_t)i;
        }
    }
}

/* Each slot has a key that may not be evicted. */
static void setup(void)
{
    fake = fake_node_create();
    const struct fake_view view = {.epoch = 1, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    fake->worker.has_lease = true;
    fake->worker.now_wall_ms = NOW_MS;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        fake_set(fake, (uint16_t)slot, "kept", "value", 0);
    }
    atomic_store(&fake->node.config.eviction, EVICTION_VOLATILE_LRU);
    atomic_store(&fake->node.config.memory_bytes_max, UINT64_C(1) << 30);
    memory_follow_config(&fake->node);
    atomic_store(&fake_stream(fake, FULL_NODE)->replica_is_full, true);
    written = next_shared_with(FULL_NODE, 0);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

static void add_victim(uint16_t slot, const char *name)
{
    const struct bytes key = bytes_of(name);
    struct keyspace *keys = slot_keys(&fake->node.slots[slot]);
    fake_set(fake, slot, name,
             "a value that is larger than the write, and than the cost of its key", 2 * NOW_MS);
    keyspace_touch(keys, keyspace_find(keys, key, key_hash(key)));
}

static bool may_write(void)
{
    return replica_room_admit(&fake->worker, written, WRITE_SIZE);
}

START_TEST(a_write_finds_the_only_slot_with_a_victim)
{
    for (unsigned i = 1; i <= 10; i++) {
        add_victim(next_shared_with(FULL_NODE, i * 7919 % SLOT_COUNT), "victim");
        ck_assert(may_write());
        ck_assert_uint_eq(fake->worker.stats.evicted, i);
    }
}
END_TEST

START_TEST(a_victim_that_the_replica_lacks_admits_no_write)
{
    add_victim(next_shared_with(FULL_NODE + 1, 0), "victim");
    ck_assert(!may_write());
    ck_assert_uint_eq(fake->worker.stats.evicted, 0);
}
END_TEST

/* Nor does it if an earlier search, for another replica, has left it as a candidate. */
START_TEST(a_candidate_of_another_replica_admits_no_write)
{
    const uint16_t of_full_node = written;
    written = next_shared_with(FULL_NODE + 1, 0);
    add_victim(written, "victim");
    add_victim(written, "another");
    atomic_store(&fake_stream(fake, FULL_NODE + 1)->replica_is_full, true);
    victim_walk_jump(&fake->worker.write_evictor.walk, written);
    ck_assert(may_write());
    ck_assert(evictor_has_candidates(&fake->worker.write_evictor));
    written = of_full_node;
    ck_assert(!may_write());
    ck_assert_uint_eq(fake->worker.stats.evicted, 1);
}
END_TEST

START_TEST(after_a_search_in_vain_the_next_is_short_and_begins_at_the_write)
{
    const struct victim_walk *walk = &fake->worker.write_evictor.walk;
    add_victim(next_shared_with(FULL_NODE + 1, 0),
               "victim"); /* or the node would not search at all */
    ck_assert(!may_write());
    ck_assert(!may_write());
    ck_assert_uint_gt(walk->fruitless, 0);
    ck_assert_uint_lt(walk->fruitless, SLOT_COUNT / 8);
    add_victim(written, "victim");
    ck_assert(may_write());
    add_victim(next_shared_with(FULL_NODE, SLOT_COUNT / 2), "victim");
    ck_assert(may_write());
    ck_assert_uint_eq(fake->worker.stats.evicted, 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("replica room");
    TCase *tests = tcase_create("replica room");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_write_finds_the_only_slot_with_a_victim);
    tcase_add_test(tests, a_victim_that_the_replica_lacks_admits_no_write);
    tcase_add_test(tests, a_candidate_of_another_replica_admits_no_write);
    tcase_add_test(tests, after_a_search_in_vain_the_next_is_short_and_begins_at_the_write);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
