#include "node/control/views/level_floor.h"

#include "ring/feature_level.h"

#include <check.h>
#include <stdlib.h>

#define EPOCH 9

enum { OLD, OTHER, FACTS };

/* A stored view below the floor. One member runs an older release, the other runs this one. */
struct fixture {
    struct view *view;
    struct member_fact facts[FACTS];
};

static void setup(struct fixture *fixture)
{
    fixture->view = view_create();
    fixture->view->epoch = EPOCH;
    fixture->view->level = FEATURE_LEVEL_OLDEST - 1;
    for (size_t i = 0; i < FACTS; i++) {
        fixture->facts[i] = (struct member_fact){
            .node = {.id = {{(uint8_t)(i + 1)}}}, .level = FEATURE_LEVEL, .epoch = EPOCH};
        ck_assert_int_eq(view_put_node(fixture->view, &fixture->facts[i].node), 0);
    }
    fixture->facts[OLD].level = FEATURE_LEVEL_OLDEST - 1;
}

static bool sees_old_member(const struct fixture *fixture)
{
    return level_floor_sees_old_member(fixture->view, fixture->facts, FACTS);
}

START_TEST(an_old_member_counts_while_it_runs)
{
    struct fixture fixture;
    setup(&fixture);
    ck_assert(sees_old_member(&fixture));
    fixture.facts[OLD].epoch = EPOCH + 1;
    ck_assert(sees_old_member(&fixture));
    fixture.facts[OLD].gone = true;
    ck_assert(!sees_old_member(&fixture));
    view_release(fixture.view);
}
END_TEST

START_TEST(a_node_first_learns_a_newer_view_that_may_have_risen)
{
    struct fixture fixture;
    setup(&fixture);
    fixture.facts[OTHER].epoch = EPOCH + 1;
    ck_assert(!sees_old_member(&fixture));
    fixture.facts[OTHER].gone = true;
    ck_assert(sees_old_member(&fixture));
    fixture.facts[OTHER].gone = false;
    fixture.view->epoch = EPOCH + 1; /* it has not risen */
    ck_assert(sees_old_member(&fixture));
    view_release(fixture.view);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("level_floor");
    TCase *tests = tcase_create("core");
    tcase_add_test(tests, an_old_member_counts_while_it_runs);
    tcase_add_test(tests, a_node_first_learns_a_newer_view_that_may_have_risen);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
