/* How a worker tells its clients apart. */
#include "node/requests/machine/request.h"
#include "node/requests/peer/client_numbers.h"

#include <check.h>

static struct worker worker;

START_TEST(test_a_number_in_use_is_not_given_again)
{
    struct client_numbers *numbers = &worker.client_numbers;
    const uint16_t kept = client_number_take(numbers);
    uint16_t before = kept;
    for (unsigned i = 0; i < 3 * CLIENT_NUMBERS; i++) {
        const uint16_t number = client_number_take(numbers);
        ck_assert(number != 0 && number != kept && number != before && number < CLIENT_NUMBERS);
        client_number_give_back(numbers, number);
        before = number;
    }
}
END_TEST

START_TEST(test_numbers_are_shared_only_while_none_is_free)
{
    struct client_numbers *numbers = &worker.client_numbers;
    for (unsigned i = 0; i < 2 * (CLIENT_NUMBERS - 1); i++) {
        ck_assert_uint_eq(client_number_take(numbers), i % (CLIENT_NUMBERS - 1) + 1);
    }
    client_number_give_back(numbers, 50);
    client_number_give_back(numbers, 70);
    client_number_give_back(numbers, 70);
    ck_assert_uint_eq(client_number_take(numbers), 70);
}
END_TEST

START_TEST(test_only_the_same_client_waits)
{
    struct request held[2] = {{.worker = &worker, .client = client_of_peer(2, 9)},
                              {.worker = &worker, .client = client_of_peer(2, 9)}};
    struct request asking = {.worker = &worker};
    request_list_by_client(&held[0], 1);
    request_list_by_client(&held[1], 1);
    request_list_by_client(&held[0], -1);
    for (asking.client = 0; asking.client < 4 * CLIENT_NUMBERS; asking.client++) {
        ck_assert(request_client_waits(&asking) == (asking.client == held[1].client));
    }
    request_list_by_client(&held[1], -1);
    ck_assert(!request_client_waits(&held[1]));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("client_numbers");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_a_number_in_use_is_not_given_again);
    tcase_add_test(tests, test_numbers_are_shared_only_while_none_is_free);
    tcase_add_test(tests, test_only_the_same_client_waits);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
