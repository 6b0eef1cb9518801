/* Each key comes out once, whole, and mostly beside others of its slot. */
#include "client/import/slot_batches.h"

#include "base/error.h"

#include <check.h>

#define KEYS 400000
#define LARGE_SIZE 2000

static const char filling[LARGE_SIZE] = "value";

struct seen {
    size_t count, changes_of_slot;
    size_t count_max; /* the receiver then fails */
    uint16_t slot;
    uint64_t last[SLOT_COUNT]; /* the number of the slot's last key */
};

static struct dumped_key key_of(const uint64_t *number)
{
    return (struct dumped_key){.name = {(const char *)number, sizeof(*number)},
                               .value = {filling, *number % 200},
                               .expire_at_ms = *number,
                               .idle_s = -1,
                               .slot = (uint16_t)(*number * 7919 % SLOT_COUNT),
                               .kind = (uint8_t)*number};
}

static int receive(void *context, const struct dumped_key *key)
{
    struct seen *seen = context;
    const struct dumped_key sent = key_of(&key->expire_at_ms);
    if (!bytes_equal(key->name, sent.name) || key->value.size % 200 != sent.value.size ||
        memcmp(key->value.data, filling, key->value.size) != 0 || key->slot != sent.slot ||
        key->kind != sent.kind || key->idle_s != -1 || key->expire_at_ms <= seen->last[key->slot]) {
        return TORC_ECORRUPT;
    }
    seen->last[key->slot] = key->expire_at_ms;
    seen->changes_of_slot += key->slot != seen->slot;
    seen->slot = key->slot;
    return ++seen->count == seen->count_max ? TORC_ECLOSED : TORC_OK;
}

START_TEST(keys_come_out_by_slot_until_the_receiver_fails)
{
    static struct seen seen;
    struct slot_batches batches = {.receive = receive, .context = &seen};
    int result = TORC_OK;
    seen = (struct seen){.count_max = _i == 0 ? 0 : 1000};
    for (uint64_t number = 1; number <= KEYS && result == TORC_OK; number++) {
        const struct dumped_key key = key_of(&number);
        result = slot_batches_add(&batches, &key);
    }
    result = result == TORC_OK ? slot_batches_flush(&batches) : result;
    ck_assert_int_eq(result, _i == 0 ? TORC_OK : TORC_ECLOSED);
    ck_assert_uint_eq(seen.count, _i == 0 ? KEYS : 1000);
    ck_assert_uint_lt(seen.changes_of_slot, KEYS / 8);
    slot_batches_deinit(&batches);
}
END_TEST

START_TEST(a_large_key_does_not_wait)
{
    static struct seen seen;
    struct slot_batches batches = {.receive = receive, .context = &seen};
    const uint64_t number = 200;
    struct dumped_key key = key_of(&number);
    key.value.size = LARGE_SIZE;
    ck_assert_int_eq(slot_batches_add(&batches, &key), TORC_OK);
    ck_assert_uint_eq(seen.count, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slot_batches");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, keys_come_out_by_slot_until_the_receiver_fails, 0, 2);
    tcase_add_test(tcase, a_large_key_does_not_wait);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
