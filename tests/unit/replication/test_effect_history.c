#include "base/error.h"
#include "replication/effect_history.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define BASE_EPOCH 3
#define BASE 100
#define EPOCH_EFFECTS 700 /* under one epoch */

static struct effect_history *history;
static uint64_t last; /* sequence */
static char text[HISTORY_EFFECT_SIZE_MAX + 1];

static void setup(void)
{
    history = effect_history_create((struct effect_id){BASE_EPOCH, BASE});
    ck_assert_ptr_nonnull(history);
    last = BASE;
    for (size_t i = 0; i < sizeof(text); i++) {
        text[i] = (char)(i % 251);
    }
}

static void teardown(void)
{
    effect_history_destroy(history);
}

/* Some are empty, and some larger than a block. */
static struct op effect_at(uint64_t sequence)
{
    const size_t size = sequence % 500 == 0 ? 40000 : sequence % 90;
    return (struct op){.kind = OP_EFFECT,
                       .flags = sequence % 3 == 0 ? OP_FLAG_ONCE | OP_FLAG_TRANSACTION : 0,
                       .epoch = BASE_EPOCH + sequence / EPOCH_EFFECTS,
                       .sequence = sequence,
                       .payload = {text + sequence % 7, size}};
}

static void append(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct op op = effect_at(++last);
        const size_t quarter = op.payload.size / 4;
        for (size_t j = OP_MORE; j > 0; j--) {
            op.payload.size -= quarter;
            op.more[j - 1] = (struct bytes){op.payload.data + op.payload.size, quarter};
        }
        op.flags |= OP_FLAG_MISSED; /* says how it came, and is not kept */
        effect_history_append(history, &op);
    }
}

static void expect_effect(void *context, const struct op *op)
{
    uint64_t *next = context;
    const struct op expected = effect_at((*next)++);
    ck_assert_uint_eq(op->sequence, expected.sequence);
    ck_assert_uint_eq(op->epoch, expected.epoch);
    ck_assert_uint_eq(op->flags, expected.flags);
    ck_assert(bytes_equal(op->payload, expected.payload));
}

static void expect_all_from(uint64_t from, size_t budget)
{
    for (uint64_t next = from; from <= last;) {
        const uint64_t before = from;
        from = effect_history_read(history, from, budget, expect_effect, &next);
        ck_assert_uint_eq(from, next);
        ck_assert_uint_gt(from, before);
    }
    ck_assert_uint_eq(effect_history_read(history, from, budget, expect_effect, NULL), last + 1);
}

static int find(uint64_t sequence, struct effect_id *out)
{
    struct buf outline = {0};
    effect_history_outline(history, &outline);
    const int result = effect_outline_find(buf_bytes(&outline), sequence, out);
    buf_deinit(&outline);
    return result;
}

START_TEST(effects_are_read_as_they_were_appended_from_any_place)
{
    append(2000);
    for (uint64_t from = BASE + 1; from <= last + 1; from += 199) {
        expect_all_from(from, from % 2 == 0 ? 1 : SIZE_MAX);
    }
}
END_TEST

START_TEST(trimming_moves_the_base_and_leaves_no_gap)
{
    for (unsigned i = 0; i < 20; i++) {
        append(300);
        effect_history_trim(history, 70000);
        ck_assert_uint_le(history->size, 70000);
        ck_assert_uint_eq(history->base.epoch, effect_at(history->base.sequence).epoch);
        expect_all_from(history->base.sequence + 1, 1000);
    }
    ck_assert_uint_gt(history->base.sequence, BASE);
    ck_assert_uint_lt(history->base.sequence, last);
    effect_history_trim(history, 0);
    ck_assert_uint_eq(history->base.sequence, last);
}
END_TEST

START_TEST(an_effect_that_is_too_large_restarts_it)
{
    append(10);
    struct op op = {.epoch = 9, .sequence = ++last, .payload = {text, HISTORY_EFFECT_SIZE_MAX}};
    ck_assert(effect_history_append(history, &op));
    ck_assert_uint_eq(history->base.sequence, BASE);
    op.sequence = ++last;
    op.more[1] = (struct bytes){text, 1};
    ck_assert(!effect_history_append(history, &op));
    ck_assert_uint_eq(history->size, 0);
    ck_assert_uint_eq(history->base.epoch, 9);
    ck_assert_uint_eq(history->base.sequence, last);
}
END_TEST

START_TEST(the_outline_has_the_epoch_of_each_effect)
{
    struct effect_id found;
    ck_assert_int_eq(find(BASE, &found), TORC_OK);
    ck_assert_int_eq(find(BASE + 1, &found), TORC_ENOTFOUND);
    append(2000);
    for (uint64_t sequence = BASE; sequence <= last; sequence++) {
        ck_assert_int_eq(find(sequence, &found), TORC_OK);
        ck_assert_uint_eq(found.epoch, effect_at(sequence).epoch);
    }
    ck_assert_int_eq(find(BASE - 1, &found), TORC_ENOTFOUND);
    ck_assert_uint_eq(found.sequence, BASE);
    ck_assert_int_eq(find(last + 1, &found), TORC_ENOTFOUND);
    ck_assert_uint_eq(found.sequence, last);
}
END_TEST

START_TEST(a_malformed_outline_is_refused)
{
    const char rising[32] = {[0] = 2, [8] = 5, [16] = 2, [24] = 6};
    const char same_sequence[32] = {[0] = 2, [8] = 5, [16] = 3, [24] = 5};
    const char older_epoch[32] = {[0] = 2, [8] = 5, [16] = 1, [24] = 6};
    struct effect_id found;
    for (size_t size = 0; size <= 32; size++) {
        ck_assert_int_eq(effect_outline_find((struct bytes){rising, size}, 5, &found),
                         size == 16 || size == 32 ? TORC_OK : TORC_ECORRUPT);
    }
    ck_assert_int_eq(effect_outline_find((struct bytes){same_sequence, 32}, 5, &found),
                     TORC_ECORRUPT);
    ck_assert_int_eq(effect_outline_find((struct bytes){older_epoch, 32}, 5, &found),
                     TORC_ECORRUPT);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("effect_history");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, effects_are_read_as_they_were_appended_from_any_place);
    tcase_add_test(tests, trimming_moves_the_base_and_leaves_no_gap);
    tcase_add_test(tests, an_effect_that_is_too_large_restarts_it);
    tcase_add_test(tests, the_outline_has_the_epoch_of_each_effect);
    tcase_add_test(tests, a_malformed_outline_is_refused);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
