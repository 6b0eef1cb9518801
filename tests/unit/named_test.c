/*
 * With TORC_TEST_NAME in the environment, a program runs only the test function of that name. Check
 * itself can only choose whole cases. Linked with --wrap.
 */
#include <check.h>
#include <stdlib.h>
#include <string.h>

void __real__tcase_add_test(TCase *tests, const TTest *test, int signal, int exit_value, int start,
                            int end);
void __wrap__tcase_add_test(TCase *tests, const TTest *test, int signal, int exit_value, int start,
                            int end);

void __wrap__tcase_add_test(TCase *tests, const TTest *test, int signal, int exit_value, int start,
                            int end)
{
    const char *name = getenv("TORC_TEST_NAME");
    if (name == NULL || strcmp(name, test->name) == 0) {
        __real__tcase_add_test(tests, test, signal, exit_value, start, end);
    }
}
