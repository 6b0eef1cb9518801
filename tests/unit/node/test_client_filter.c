/* Which clients the filters of CLIENT LIST and CLIENT KILL mean. The errors are those of
 * Valkey 9.1. Client 11 asks, 12 is on the direct port, and 13 is another node. */
#include "tests/unit/node/support/command_fixture.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct fixture *create_clients(void)
{
    struct fixture *fixture = fixture_create();
    struct session *other = &fixture->sessions[1];
    EXPECT("CLIENT SETNAME one", "+OK\r\n");
    EXPECT("CLIENT CAPA later REDIRECT", "+OK\r\n");
    EXPECT("CLIENT NO-TOUCH on", "+OK\r\n");
    EXPECT("READONLY", "+OK\r\n");
    snprintf(other->address, sizeof(other->address), "[fd00::2]:5000");
    snprintf(other->library_name, sizeof(other->library_name), "lib");
    snprintf(other->library_version, sizeof(other->library_version), "1.0");
    atomic_store(&other->last_active_ms, NOW_MS - 30000);
    session_select(other, 3);
    return fixture;
}

static const char *ask_client(struct fixture *fixture, const char *verb, const char *filters)
{
    char line[256];
    snprintf(line, sizeof(line), "CLIENT %s %s", verb, filters);
    return ask(fixture, line);
}

static const struct {
    const char *filters, *listed, *killed; /* the last digits of the ids */
} matches[] = {
    {"ID 13 12 99", "23", "23"},
    {"ID 11 ID 12 SKIPME no", "12", "12"},
    {"ID 11 12 NOT-ID 12 SKIPME no", "1", "1"},
    {"NOT-ID 12 99", "13", ""},
    {"TYPE primary", "", ""},
    {"TYPE master TYPE normal", "12", "2"},
    {"NOT-TYPE normal", "3", ""},
    {"USER default SKIPME yes", "23", "2"},
    {"NOT-USER default", "", ""},
    {"ADDR [fd00::2]:5000", "2", "2"},
    {"not-addr [fd00::2]:5000", "13", ""},
    {"NOT-LADDR 10.0.0.9:7001", "", ""},
    {"IP fd00::2", "2", "2"},
    {"IP 10.0.0.1 SKIPME no", "1", "1"},
    {"IP 10.0.0", "", ""},
    {"NOT-IP 10.0.0.1", "23", "2"},
    {"NAME one", "1", ""},
    {"NAME ONE", "", ""},
    {"NOT-NAME one", "23", "2"},
    {"LIB-NAME lib LIB-VER 1.0", "2", "2"},
    {"LIB-NAME lib NOT-LIB-VER 1.0", "", ""},
    {"NOT-LIB-NAME lib", "13", ""},
    {"FLAGS Tr", "1", ""},
    {"FLAGS Te", "", ""},
    {"FLAGS N", "2", "2"},
    {"NOT-FLAGS Te", "123", "2"},
    {"CAPA r", "1", ""},
    {"NOT-CAPA r", "23", "2"},
    {"DB 3", "2", "2"},
    {"NOT-DB 3", "13", ""},
    {"MAXAGE 120", "23", "2"},
    {"IDLE 30", "2", "2"},
    {"IDLE 31", "", ""},
};

START_TEST(test_matches)
{
    struct fixture *fixture = create_clients();
    const char *lines = ask_client(fixture, "LIST", matches[_i].filters);
    char listed[SESSIONS + 1] = "";
    char killed[SESSIONS + 1] = "";
    ck_assert_int_eq(lines[0], '$');
    for (const char *at = lines; (at = strstr(at, "\nid=1")) != NULL; at++) {
        listed[strlen(listed)] = at[strlen("\nid=1")];
    }
    const long count = strtol(ask_client(fixture, "KILL", matches[_i].filters) + 1, NULL, 10);
    for (size_t i = 0; i < SESSIONS; i++) {
        if (fixture->sessions[i].close_after_reply || fixture->sessions[i].kill_wanted) {
            killed[strlen(killed)] = (char)('1' + i);
        }
    }
    ck_assert_str_eq(listed, matches[_i].listed);
    ck_assert_str_eq(killed, matches[_i].killed);
    ck_assert_int_eq(count, (long)strlen(killed));
    fixture_destroy(fixture);
}
END_TEST

static const struct {
    const char *filters, *error;
} errors[] = {
    {"ID 12 0", "client-id should be greater than 0"},
    {"NOT-ID -1", "client-id should be greater than 0"},
    {"ID 12 x", "syntax error"},
    {"ID 12 NAME", "syntax error"},
    {"NOT-MAXAGE 1", "syntax error"},
    {"NOT-IDLE 1", "syntax error"},
    {"NOT-SKIPME yes", "syntax error"},
    {"NOT-TYPE x", "Unknown client type 'x'"},
    {"NOT-USER x", "No such user 'x'"},
    {"IDLE 0", "idle should be greater than 0"},
    {"IDLE x", "idle is not an integer or out of range"},
    {"FLAGS Nq", "Unknown flags found in the provided filter: Nq"},
    {"NOT-FLAGS q", "Unknown flags found in the NOT-FLAGS filter: q"},
    {"CAPA x", "Unknown capa found in the provided filter: x"},
    {"NOT-CAPA x", "Unknown capa found in the NOT-CAPA filter: x"},
    {"DB -1", "DB number should be between 0 and 15"},
    {"NOT-DB 16", "NOT-DB number should be between 0 and 15"},
    {"DB x", "DB is not an integer or out of range"},
};

START_TEST(test_errors)
{
    struct fixture *fixture = create_clients();
    char expected[128];
    snprintf(expected, sizeof(expected), "-ERR %s\r\n", errors[_i].error);
    ck_assert_str_eq(ask_client(fixture, "LIST", errors[_i].filters), expected);
    ck_assert_str_eq(ask_client(fixture, "KILL", errors[_i].filters), expected);
    fixture_destroy(fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("client_filter");
    TCase *tests = tcase_create("client_filter");
    tcase_add_loop_test(tests, test_matches, 0, (int)COUNT(matches));
    tcase_add_loop_test(tests, test_errors, 0, (int)COUNT(errors));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
