#include "client/rules/lease_key.h"
#include "ring/slot.h"

#include <check.h>

static void check_slot(struct bytes key)
{
    char name[32];
    const struct bytes lease = lease_key_write(name, key);
    if (slot_of_key(lease) != slot_of_key(key) || !bytes_begin_with(lease, key)) {
        ck_abort_msg("a wrong lease for a key of slot %u", slot_of_key(key));
    }
}

START_TEST(any_key_has_its_lease_in_its_slot)
{
    static const char *const keys[] = {"", "{", "}", "{}", "{}{a}", "a{b", "}{", "x{tag}y"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        check_slot(bytes_of(keys[i]));
    }
    /* The search is linear: if it missed any slot, it would miss half of them. */
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot += 37) {
        char key[SLOT_KEY_SIZE];
        slot_make_key(slot, key);
        check_slot((struct bytes){key, sizeof(key)});
    }
}
END_TEST

/* Processes with different releases of the library must find each other's leases. */
START_TEST(the_names_never_change)
{
    char name[32] = "";
    ck_assert_str_eq(lease_key_write(name, BYTES_LITERAL("user:7")).data, "user:7#lease:062077");
    ck_assert_str_eq(lease_key_write(name, BYTES_LITERAL("{user}:7")).data,
                     "{user}:7#lease:000000");
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("lease_key");
    tcase_add_test(tests, any_key_has_its_lease_in_its_slot);
    tcase_add_test(tests, the_names_never_change);
    Suite *suite = suite_create("client/lease_key");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
