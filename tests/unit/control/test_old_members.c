#include "node/control/views/old_members.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define FACTS 3

struct fixture {
    int log_fd;
    struct log log;
    struct view *view; /* level 1 */
    struct old_members told;
    struct member_fact facts[FACTS];
};

static void setup(struct fixture *fixture)
{
    memset(fixture, 0, sizeof(*fixture));
    fixture->log_fd = memfd_create("log", MFD_CLOEXEC);
    ck_assert_int_ge(fixture->log_fd, 0);
    log_init(&fixture->log, fixture->log_fd, LOG_DEBUG, "test");
    fixture->view = view_create();
    fixture->view->level = 1;
    for (uint8_t i = 0; i < FACTS; i++) {
        fixture->facts[i] = (struct member_fact){
            .node = {.id = {{i}}, .incarnation = 5, .host = "10.0.0.7", .client_port = 7001},
            .level = 1};
    }
}

static void teardown(struct fixture *fixture)
{
    old_members_deinit(&fixture->told);
    view_release(fixture->view);
    close(fixture->log_fd);
}

/* How many lines a look at the members logs. */
static size_t look(struct fixture *fixture)
{
    char lines[4096] = {0};
    size_t count = 0;
    old_members_tell(&fixture->told, fixture->view, fixture->facts, FACTS, &fixture->log);
    ck_assert_int_ge(pread(fixture->log_fd, lines, sizeof(lines) - 1, 0), 0);
    ck_assert_int_eq(ftruncate(fixture->log_fd, 0), 0);
    lseek(fixture->log_fd, 0, SEEK_SET);
    for (char *at = lines; (at = strchr(at, '\n')) != NULL; at++) {
        count++;
    }
    ck_assert(count == 0 || strstr(lines, "10.0.0.7:7001 runs a release that is too old") != NULL);
    return count;
}

START_TEST(each_run_of_an_old_member_is_told_of_once)
{
    struct fixture fixture;
    setup(&fixture);
    ck_assert_uint_eq(look(&fixture), 0);
    fixture.facts[1].level = 0;
    ck_assert_uint_eq(look(&fixture), 1);
    ck_assert_uint_eq(look(&fixture), 0);
    fixture.facts[2].level = 0;
    ck_assert_uint_eq(look(&fixture), 1);
    fixture.facts[1].gone = true; /* and back: gossip may be mistaken */
    ck_assert_uint_eq(look(&fixture), 0);
    fixture.facts[1].gone = false;
    ck_assert_uint_eq(look(&fixture), 0);
    fixture.facts[1].node.incarnation++; /* started again, and still old */
    ck_assert_uint_eq(look(&fixture), 1);
    fixture.facts[1].level = fixture.facts[2].level = 1;
    ck_assert_uint_eq(look(&fixture), 0);
    teardown(&fixture);
}
END_TEST

START_TEST(one_that_is_gone_is_not_told_of)
{
    struct fixture fixture;
    setup(&fixture);
    fixture.facts[0].level = 0;
    fixture.facts[0].gone = true;
    ck_assert_uint_eq(look(&fixture), 0);
    fixture.facts[0].gone = false;
    ck_assert_uint_eq(look(&fixture), 1);
    teardown(&fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("old_members");
    TCase *tests = tcase_create("core");
    tcase_add_test(tests, each_run_of_an_old_member_is_told_of_once);
    tcase_add_test(tests, one_that_is_gone_is_not_told_of);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
