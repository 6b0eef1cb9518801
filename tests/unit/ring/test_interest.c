/* Which channels are listened to, and what other nodes know of it. */
#include "ring/interest/interest.h"

#include "base/error.h"
#include "base/prng.h"

#include <check.h>
#include <stdio.h>

static struct interest interest;
static struct heard heard;

static void setup(void)
{
    interest = (struct interest){0};
    memset(&heard, 0, sizeof(heard));
}

static bool is_heard(enum listen_kind kind, const char *channel)
{
    struct channel_places places;
    channel_places_find(&places, kind, bytes_of(channel));
    return heard_has(&heard, &places);
}

static int tell(void)
{
    struct buf message = {0};
    interest_write(&interest, heard.version, &message);
    const int result = heard_read(&heard, buf_bytes(&message));
    buf_deinit(&message);
    return result;
}

START_TEST(channels_and_patterns_are_heard_of)
{
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert(!is_heard(LISTEN_CHANNEL, "news"));
    interest_add(&interest, LISTEN_CHANNEL, BYTES_LITERAL("news"));
    interest_add(&interest, LISTEN_PATTERN, BYTES_LITERAL("user:*:[ab]"));
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert(is_heard(LISTEN_CHANNEL, "news"));
    ck_assert(!is_heard(LISTEN_SHARD, "news"));
    ck_assert(is_heard(LISTEN_CHANNEL, "user:"));
    ck_assert(is_heard(LISTEN_CHANNEL, "user:17:a"));
    ck_assert(!is_heard(LISTEN_CHANNEL, "usual"));
    ck_assert(!is_heard(LISTEN_SHARD, "user:17:a"));
    interest_add(&interest, LISTEN_PATTERN, BYTES_LITERAL("*"));
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert(is_heard(LISTEN_CHANNEL, ""));
    ck_assert(is_heard(LISTEN_CHANNEL, "anything"));
}
END_TEST

START_TEST(a_place_is_kept_for_a_round_without_listeners)
{
    interest_add(&interest, LISTEN_CHANNEL, BYTES_LITERAL("a"));
    interest_remove(&interest, LISTEN_CHANNEL, BYTES_LITERAL("a"));
    interest_sweep(&interest);
    interest_add(&interest, LISTEN_CHANNEL, BYTES_LITERAL("a"));
    interest_remove(&interest, LISTEN_CHANNEL, BYTES_LITERAL("a"));
    interest_sweep(&interest);
    ck_assert_uint_eq(interest.version, 1);
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert(is_heard(LISTEN_CHANNEL, "a"));
    interest_sweep(&interest);
    ck_assert_uint_eq(interest.version, 2);
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert(!is_heard(LISTEN_CHANNEL, "a"));
}
END_TEST

START_TEST(missing_and_broken_messages_are_noticed)
{
    struct buf message = {0};
    interest_add(&interest, LISTEN_CHANNEL, BYTES_LITERAL("a"));
    interest_add(&interest, LISTEN_CHANNEL, BYTES_LITERAL("b"));
    interest_write(&interest, 1, &message);
    ck_assert_int_eq(heard_read(&heard, buf_bytes(&message)), TORC_EAGAIN);
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert_uint_eq(heard.version, 2);
    ck_assert_int_eq(heard_read(&heard, buf_bytes(&message)), TORC_EAGAIN); /* it comes twice */
    ck_assert(is_heard(LISTEN_CHANNEL, "b"));
    buf_reset(&message, 0);
    interest_add(&interest, LISTEN_CHANNEL, BYTES_LITERAL("c"));
    interest_write(&interest, 2, &message);
    for (size_t size = 0; size < buf_size(&message); size++) {
        heard.version = 2;
        ck_assert_int_eq(heard_read(&heard, (struct bytes){buf_head(&message), size}),
                         TORC_ECORRUPT);
        ck_assert_uint_eq(heard.version, 0); /* so that it is sent everything again */
    }
    ck_assert_int_eq(tell(), TORC_OK);
    ck_assert(is_heard(LISTEN_CHANNEL, "c"));
    buf_deinit(&message);
}
END_TEST

/* Beside a list of what is listened to. */
START_TEST(whoever_listens_is_heard_of)
{
    struct prng prng;
    unsigned listeners[512] = {0};
    char name[32];
    prng_init(&prng, 7);
    for (unsigned step = 0; step < 20000; step++) {
        const unsigned which = (unsigned)prng_below(&prng, 512);
        snprintf(name, sizeof(name), "channel:%u", which);
        if (listeners[which] > 0 && prng_below(&prng, 2) == 0) {
            listeners[which]--;
            interest_remove(&interest, LISTEN_CHANNEL, bytes_of(name));
        } else {
            listeners[which]++;
            interest_add(&interest, LISTEN_CHANNEL, bytes_of(name));
        }
        if (prng_below(&prng, 50) == 0) {
            interest_sweep(&interest);
        }
        if (prng_below(&prng, 100) == 0) {
            ck_assert_int_eq(tell(), TORC_OK);
            ck_assert_mem_eq(heard.set, interest.set, sizeof(interest.set));
            ck_assert(listeners[which] == 0 || is_heard(LISTEN_CHANNEL, name));
        }
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring/interest");
    TCase *tests = tcase_create("interest");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, channels_and_patterns_are_heard_of);
    tcase_add_test(tests, a_place_is_kept_for_a_round_without_listeners);
    tcase_add_test(tests, missing_and_broken_messages_are_noticed);
    tcase_add_test(tests, whoever_listens_is_heard_of);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
