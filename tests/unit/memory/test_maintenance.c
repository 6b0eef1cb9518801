/* What the members hear of keys that expire or are evicted. */
#include "node/memory/maintenance.h"

#include "node/replicas/copy_adapter.h"
#include "node/replicas/histories.h"
#include "replication/copy_sink.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define SLOT 7
#define KEYS 500

static const char *const names[] = {"name", ""};

static struct fake_node *fake;
static struct slot *slot;

/* The slot is led here, and its members are in the middle of their refills. */
static void setup(void)
{
    fake = fake_node_create();
    slot = &fake->node.slots[SLOT];
    const struct copy_host *host = &fake->worker.adapter->copies;
    struct fake_view view = {.epoch = 1, .copies = 3, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    slot->copy.role = COPY_PRIMARY;
    slot->copy.stage = COPY_ASKING;
    ck_assert(copy_resolve(&slot->copy, host, &(struct copy_answers){.best_peer = PEER_NONE}));
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key%u", i);
        fake_set(fake, SLOT, key, "value", 0);
    }
    ck_assert(copy_step(&slot->copy, host, 1000));
    ck_assert_uint_eq(slot->copy.members[0].stage, MEMBER_REFILLING);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

static void evict(const char *name)
{
    const struct bytes key = bytes_of(name);
    struct keyspace *keys = slot_keys(slot);
    fake_set(fake, SLOT, name, "value", 0);
    maintenance_delete(&fake->worker, slot, keys, keyspace_find(keys, key, key_hash(key)),
                       EVENT_EVICTED);
}

START_TEST(a_member_that_is_being_refilled_drops_an_evicted_key)
{
    const uint64_t sequence = slot->copy.sequence;
    evict(names[_i]);
    ck_assert_uint_eq(slot->copy.sequence, sequence + 1);
    ck_assert_uint_eq(buf_size(&fake->worker.effects), 0);
    unsigned drops = 0;
    struct op op;
    while (fake_next_op(fake_stream(fake, 1), &op)) {
        drops += op.kind == OP_REFILL_DROP && bytes_equal(op.payload, bytes_of(names[_i]));
    }
    ck_assert_uint_eq(drops, 1);
}
END_TEST

static void begin_to_serve(void)
{
    fake_node_settle(fake);
    fake_give_lease(fake);
    worker_begin(&fake->worker);
}

START_TEST(expiry_does_not_outrun_a_member)
{
    struct worker *worker = &fake->worker;
    begin_to_serve();
    ck_assert(slot_serves(slot));
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "old%u", i);
        fake_set(fake, SLOT, key, "value", 1);
    }
    static const char large[32 * 1024];
    for (unsigned i = 0; i < 8; i++) {
        copy_publish(&slot->copy, &worker->adapter->copies,
                     &(struct effects){.text = {large, sizeof(large)}});
    }
    ck_assert(maintenance_sweep(worker, NO_DEADLINE));
    ck_assert_uint_eq(stat_read(&worker->stats.expired), 64);
    ck_assert(
        maintenance_sweep(worker, NO_DEADLINE)); /* it never stops, however long the backlog is */
    ck_assert_uint_eq(stat_read(&worker->stats.expired), 128);
}
END_TEST

static void sweep_all(void)
{
    while (maintenance_sweep(&fake->worker, NO_DEADLINE)) {
    }
}

START_TEST(the_worker_ticks_for_expiry_only_when_a_key_is_about_to_expire)
{
    struct worker *worker = &fake->worker;
    begin_to_serve();
    fake_set(fake, SLOT, "later", "value", worker->now_wall_ms + 60000);
    sweep_all(); /* the slots that have just been refilled */
    sweep_all();
    ck_assert(!maintenance_sweep_is_due(worker, 59000));
    ck_assert(maintenance_sweep_is_due(worker, 60000));
    worker->now_wall_ms += 60000;
    sweep_all();
    ck_assert_uint_eq(stat_read(&worker->stats.expired), 1);
    sweep_all();
    ck_assert(!maintenance_sweep_is_due(worker, 1000000000));
}
END_TEST

START_TEST(a_slot_that_is_locked_when_it_is_due_stays_due)
{
    begin_to_serve();
    fake_set(fake, SLOT, "old", "value", 1);
    ck_assert(slot_try_lock(slot));
    slot_is_long(slot);
    sweep_all();
    slot_unlock_long(slot);
    ck_assert_uint_eq(stat_read(&fake->worker.stats.expired), 0);
    sweep_all();
    ck_assert_uint_eq(stat_read(&fake->worker.stats.expired), 1);
}
END_TEST

/* A new primary may fetch its slot from another node, while the sweep still sees the old keys. */
START_TEST(the_keys_of_a_refill_expire)
{
    const struct copy_host *host = &fake->worker.adapter->copies;
    const struct bytes key = BYTES_LITERAL("old");
    begin_to_serve();
    host->incoming_begin(host->context, SLOT);
    ck_assert_int_eq(keyspace_set_string(slot->incoming, key, key_hash(key), key, 1, NULL), 0);
    sweep_all();
    host->incoming_end(host->context, SLOT);
    sweep_all();
    ck_assert_uint_eq(stat_read(&fake->worker.stats.expired), 1);
}
END_TEST

START_TEST(a_replica_does_not_keep_its_worker_ticking)
{
    begin_to_serve();
    uint16_t followed = 0;
    while (fake->node.slots[followed].copy.role != COPY_FOLLOWER) {
        followed++;
    }
    fake_set(fake, followed, "old", "value", 1);
    sweep_all();
    sweep_all();
    ck_assert(!maintenance_sweep_is_due(&fake->worker, 1000000000));
    ck_assert_uint_eq(keyspace_count(slot_keys(&fake->node.slots[followed])), 1);
}
END_TEST

/* The members would keep the key. */
START_TEST(the_node_stops_if_the_effect_cannot_be_written)
{
    fake->worker.effects.failed = true;
    evict("name");
}
END_TEST

START_TEST(many_workers_together_visit_as_many_slots_in_a_tick_as_one)
{
    struct worker *worker = &fake->worker;
    static char value[2 * 1024 * 1024];
    fake_set(fake, SLOT, "lasting", memset(value, 'x', sizeof(value) - 1), UINT64_C(1) << 46);
    worker_begin(worker);
    for (unsigned workers = 16; workers > 0; workers /= 4) {
        fake->node.worker_count = workers;
        *worker->histories = (struct histories){0};
        histories_tick(worker, 1);
        ck_assert_uint_eq(worker->histories->place * workers, SLOT_COUNT / 32);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("maintenance");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, a_member_that_is_being_refilled_drops_an_evicted_key, 0, 2);
    tcase_add_test(tests, expiry_does_not_outrun_a_member);
    tcase_add_test(tests, the_worker_ticks_for_expiry_only_when_a_key_is_about_to_expire);
    tcase_add_test(tests, a_slot_that_is_locked_when_it_is_due_stays_due);
    tcase_add_test(tests, the_keys_of_a_refill_expire);
    tcase_add_test(tests, a_replica_does_not_keep_its_worker_ticking);
    tcase_add_test(tests, many_workers_together_visit_as_many_slots_in_a_tick_as_one);
    tcase_add_test_raise_signal(tests, the_node_stops_if_the_effect_cannot_be_written, SIGABRT);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
