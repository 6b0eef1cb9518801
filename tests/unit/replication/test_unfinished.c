#include "base/prng.h"
#include "replication/unfinished.h"

#include <check.h>

#define KEYS 32

/* No two keys share a bit. */
static uint64_t bits_of(unsigned key)
{
    return unfinished_bits((uint64_t)key << 58 | (key + KEYS));
}

START_TEST(a_read_waits_at_least_for_the_last_write_of_its_key)
{
    struct prng prng;
    prng_init(&prng, 1);
    uint64_t position = 1;
    uint64_t acked = 0;
    uint64_t written[KEYS];
    struct unfinished keys = unfinished_until(position);
    for (unsigned key = 0; key < KEYS; key++) {
        written[key] = position;
    }
    for (unsigned round = 0; round < 5000; round++) {
        const unsigned key = (unsigned)prng_below(&prng, KEYS);
        unfinished_add(&keys, bits_of(key), position, acked >= keys.older_end);
        written[key] = ++position;
        acked += prng_below(&prng, 4) == 0 ? prng_below(&prng, position - acked + 1) : 0;
        for (unsigned read = 0; read < KEYS; read++) {
            const uint64_t end = unfinished_end(&keys, bits_of(read), position);
            ck_assert(end <= position && (written[read] <= acked || written[read] <= end));
        }
    }
}
END_TEST

START_TEST(keys_are_forgotten_although_a_write_is_always_under_way)
{
    uint64_t position = 1;
    struct unfinished keys = unfinished_until(position);
    for (unsigned round = 0; round < KEYS + 10; round++) {
        const uint64_t acked = position - 1;
        unfinished_add(&keys, bits_of(round < KEYS ? round : 0), position++,
                       acked >= keys.older_end);
    }
    ck_assert_uint_eq(unfinished_end(&keys, bits_of(0), position), position);
    for (unsigned key = 1; key < KEYS; key++) {
        ck_assert_uint_eq(unfinished_end(&keys, bits_of(key), position), 0);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("unfinished");
    TCase *tcase = tcase_create("unfinished");
    tcase_add_test(tcase, a_read_waits_at_least_for_the_last_write_of_its_key);
    tcase_add_test(tcase, keys_are_forgotten_although_a_write_is_always_under_way);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
