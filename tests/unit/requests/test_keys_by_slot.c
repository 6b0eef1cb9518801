#include "node/requests/machine/keys_by_slot.h"

#include "base/prng.h"
#include "ring/slot.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define COUNT 3000

/* Keys with values between them, as MSET has them. */
static void check_keys(size_t count, uint64_t names)
{
    static char texts[COUNT][16];
    static struct bytes argv[2 * COUNT];
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < count; i++) {
        int size = snprintf(texts[i], sizeof(texts[i]), "k%u", (unsigned)prng_below(&prng, names));
        argv[2 * i] = (struct bytes){texts[i], (size_t)size};
    }
    size_t slot_count = 0;
    struct placed_key *keys = keys_by_slot(NULL, argv, count, 2, &slot_count);
    ck_assert_ptr_nonnull(keys);
    size_t sum = keys[0].index;
    size_t changes = 0;
    for (size_t i = 1; i < count; i++) {
        sum += keys[i].index;
        changes += keys[i].slot != keys[i - 1].slot;
        ck_assert_uint_eq(keys[i].slot, slot_of_key(argv[(size_t)2 * keys[i].index]));
        ck_assert(keys[i].slot > keys[i - 1].slot ||
                  (keys[i].slot == keys[i - 1].slot && keys[i].index > keys[i - 1].index));
    }
    ck_assert_uint_eq(sum, count * (count - 1) / 2);
    ck_assert_uint_eq(slot_count, changes + 1);
    free(keys);
}

START_TEST(keys_of_one_slot_come_together_and_in_order)
{
    check_keys(COUNT, 1000);
    check_keys(20, 10);
}
END_TEST

START_TEST(one_key)
{
    const struct bytes argv[] = {BYTES_LITERAL("key")};
    size_t slot_count = 0;
    struct placed_key *keys = keys_by_slot(NULL, argv, 1, 1, &slot_count);
    ck_assert_ptr_nonnull(keys);
    ck_assert_uint_eq(slot_count, 1);
    ck_assert_uint_eq(keys[0].index, 0);
    ck_assert_uint_eq(keys[0].slot, slot_of_key(argv[0]));
    free(keys);
}
END_TEST

/* Each key is in the part of its slot, with its value, and in its order. */
static void check_split(size_t count, uint64_t names)
{
    static char texts[COUNT][16];
    static struct bytes argv[1 + 2 * COUNT];
    const struct command mset = {.first_key = 1, .key_step = 2};
    struct prng prng;
    struct split split;
    prng_init(&prng, count);
    for (size_t i = 0; i < count; i++) {
        int size = snprintf(texts[i], sizeof(texts[i]), "k%u", (unsigned)prng_below(&prng, names));
        argv[1 + 2 * i] = (struct bytes){texts[i], (size_t)size};
        argv[2 + 2 * i] = (struct bytes){NULL, i};
    }
    ck_assert(split_init(&split, NULL, &mset, argv, 1 + 2 * count));
    bool *has_part = calloc(SLOT_COUNT, sizeof(*has_part));
    size_t found = 0;
    for (size_t part = 0; part < split.part_count; part++) {
        size_t argc = 0;
        const struct bytes *words = split_arguments_of(&split, part, &argc);
        ck_assert(!has_part[split.parts[part].slot]);
        has_part[split.parts[part].slot] = true;
        for (size_t i = 1; i < argc; i += 2, found++) {
            const size_t key = words[i + 1].size;
            ck_assert_ptr_eq(words[i].data, texts[key]);
            ck_assert_uint_eq(slot_of_key(words[i]), split.parts[part].slot);
            ck_assert_uint_eq(split.part_of[key], part);
            ck_assert(i == 1 || key > words[i - 1].size);
        }
    }
    ck_assert_uint_eq(found, count);
    free(has_part);
    split_deinit(&split);
}

START_TEST(a_split_has_one_part_for_each_slot)
{
    check_split(COUNT, 1000);
    check_split(COUNT, 1000000);
    check_split(16, 10);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("requests/keys_by_slot");
    TCase *tests = tcase_create("keys_by_slot");
    tcase_add_test(tests, keys_of_one_slot_come_together_and_in_order);
    tcase_add_test(tests, one_key);
    tcase_add_test(tests, a_split_has_one_part_for_each_slot);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
