/* The words for a node that has turned bad. */
#include "ring/membership/trouble.h"
#include "tests/unit/ring/support/membership_rig.h"

#define SLOW "is slow: 2 nodes waited 103 ms for it, and used to wait 1 ms. "
#define ASIDE "It is set aside, and leads no slots until it has been well for 10 s"
#define EXCLUDED "It is excluded, and returns when it has been well for 10 s"
#define KEPT "It is not set aside, because "

static void put(struct view_node *node, enum node_status status, enum trouble_kind kind,
                bool set_aside)
{
    node->status = status;
    node->trouble = (struct trouble){.kind = (uint8_t)kind,
                                     .set_aside = set_aside,
                                     .witnesses = 2,
                                     .wait_ms = 103,
                                     .usual_ms = 1,
                                     .return_after_s = 10};
}

/* Node 1 is in trouble. Zeros mean: three nodes, two copies, all up. */
static const struct {
    enum trouble_kind kind;
    const char *text;
    bool set_aside;
    enum node_status status, other_status;
    unsigned nodes;
    uint8_t copies;
    struct set_aside_policy policy;
} descriptions[] = {
    {TROUBLE_SLOW, SLOW ASIDE, .set_aside = true},
    {TROUBLE_SLOW,
     SLOW ASIDE ". It is not excluded, because --min-replicas-to-write needs its copies",
     .set_aside = true, .policy.min_replicas = 1},
    {TROUBLE_SLOW, SLOW ASIDE, .set_aside = true, .copies = 3, .policy.min_replicas = 1},
    {TROUBLE_SLOW,
     SLOW ASIDE ". It is not excluded, because the cluster keeps keys from eviction, and they "
                "would have only one copy",
     .set_aside = true, .policy.keeps_keys = true},
    {TROUBLE_SLOW, SLOW ASIDE, .set_aside = true, .copies = 3, .policy.keeps_keys = true},
    {TROUBLE_SLOW, SLOW ASIDE ". It is not excluded, because --slow-node-exclude is no",
     .set_aside = true, .copies = 3, .policy.never_excludes = true},
    {TROUBLE_SLOW, SLOW EXCLUDED, .set_aside = true, .status = NODE_DOWN},
    {TROUBLE_SLOW, SLOW "It is not set aside", .policy.min_replicas = 1},
    {TROUBLE_SLOW, SLOW KEPT "--slow-node-ms is 0", .policy.only_reports = true},
    {TROUBLE_SLOW, SLOW KEPT "slots have only one copy", .copies = 1},
    {TROUBLE_SLOW, SLOW KEPT "fewer than two other nodes have slots", .nodes = 2},
    {TROUBLE_SLOW, SLOW KEPT "another node is down, syncing, leaving or set aside",
     .other_status = NODE_SYNCING},
    {TROUBLE_SLOW_DISK,
     "had a slow disk: 2 nodes waited 103 ms for it, and used to wait 1 ms. It is being refilled",
     .status = NODE_SYNCING},
    {TROUBLE_UNREACHABLE,
     "is unreachable: it failed the probes of 2 nodes. " KEPT
     "--min-replicas-to-write needs its copies",
     .policy.min_replicas = 1},
    {TROUBLE_UNSTABLE, "is unstable: it went down again soon after it had returned. " EXCLUDED,
     .set_aside = true, .status = NODE_DOWN},
};

static unsigned or_else(unsigned value, unsigned usual)
{
    return value != 0 ? value : usual;
}

START_TEST(says_the_evidence_and_what_follows)
{
    struct rig rig;
    char text[TROUBLE_TEXT_SIZE];
    rig_init(&rig, or_else(descriptions[_i].nodes, 3));
    struct view *view = view_clone(rig.view);
    view->copies = (uint8_t)or_else(descriptions[_i].copies, 2);
    view->nodes[0].status = or_else(descriptions[_i].other_status, NODE_UP);
    put(&view->nodes[1], or_else(descriptions[_i].status, NODE_UP), descriptions[_i].kind,
        descriptions[_i].set_aside);
    ck_assert_str_eq(trouble_describe(view, 1, descriptions[_i].policy, text),
                     descriptions[_i].text);
    view_release(view);
    rig_deinit(&rig);
}
END_TEST

START_TEST(gives_no_figure_that_was_not_measured)
{
    struct rig rig;
    char text[TROUBLE_TEXT_SIZE];
    rig_init(&rig, 3);
    struct view *view = view_clone(rig.view);
    view->nodes[1].trouble = (struct trouble){.kind = TROUBLE_SLOW, .witnesses = 1};
    ck_assert_str_eq(trouble_describe(view, 1, (struct set_aside_policy){0}, text),
                     "is slow: 1 node waited much longer for it than usual. It is not set aside");
    view_release(view);
    rig_deinit(&rig);
}
END_TEST

START_TEST(each_step_is_news_once)
{
    static const struct {
        enum node_status status;
        enum trouble_kind kind;
        bool set_aside;
        enum trouble_news news;
    } steps[] = {
        {NODE_UP, TROUBLE_SLOW, false, NEWS_WORSE},
        {NODE_UP, TROUBLE_SLOW, true, NEWS_WORSE},
        {NODE_UP, TROUBLE_SLOW, true, NEWS_NONE},
        {NODE_DOWN, TROUBLE_SLOW, true, NEWS_WORSE},
        {NODE_SYNCING, TROUBLE_SLOW, false, NEWS_LET_BACK},
        {NODE_UP, TROUBLE_NONE, false, NEWS_WELL},
        {NODE_SYNCING, TROUBLE_NONE, false, NEWS_GIVES_WAY},
        {NODE_DOWN, TROUBLE_NONE, false, NEWS_NONE},
        {NODE_DOWN, TROUBLE_UNSTABLE, true, NEWS_WORSE},
        {NODE_DOWN, TROUBLE_NONE, false, NEWS_SILENT},
    };
    struct rig rig;
    rig_init(&rig, 3);
    struct view *before = view_clone(rig.view);
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        struct view *view = view_clone(before);
        view->epoch = before->epoch + 1;
        put(&view->nodes[1], steps[i].status, steps[i].kind, steps[i].set_aside);
        ck_assert_msg(trouble_news(before, view, 1) == steps[i].news, "step %zu", i);
        ck_assert_int_eq(trouble_news(before, view, 0), NEWS_NONE);
        view_release(before);
        before = view;
    }
    view_release(before);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_restart_or_a_missed_view_is_no_accusation)
{
    struct rig rig;
    rig_init(&rig, 3);
    struct view *view = view_clone(rig.view);
    view->nodes[1].status = NODE_SYNCING;
    view->epoch = rig.view->epoch + 2;
    ck_assert_int_eq(trouble_news(rig.view, view, 1), NEWS_NONE);
    view->epoch = rig.view->epoch + 1;
    view->nodes[1].incarnation++;
    ck_assert_int_eq(trouble_news(rig.view, view, 1), NEWS_NONE);
    view_release(view);
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("trouble");
    TCase *tcase = tcase_create("trouble");
    tcase_add_loop_test(tcase, says_the_evidence_and_what_follows, 0,
                        sizeof(descriptions) / sizeof(descriptions[0]));
    tcase_add_test(tcase, gives_no_figure_that_was_not_measured);
    tcase_add_test(tcase, each_step_is_news_once);
    tcase_add_test(tcase, a_restart_or_a_missed_view_is_no_accusation);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
