#include "node/hotkeys/group_advice.h"
#include "ring/slot.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#define BEGIN_MS (UINT64_C(10) * ADVICE_PERIOD_MS)

static struct group_advice advice;
static struct buf text;

static void begin(void)
{
    memset(&advice, 0, sizeof(advice));
}

static void end(void)
{
    buf_deinit(&text);
}

/* `keys` has ';' between them. Each begins with its use: Value, Record or Collection. '#' stands
 * for the number of the transaction, and '@' for the same in letters. */
static void add_one(const char *keys, unsigned number, uint64_t now_ms)
{
    struct crossing sample = {0};
    while (*keys != '\0') {
        struct buf key = {0};
        const char use = *keys++;
        for (; *keys != '\0' && *keys != ';'; keys++) {
            if (*keys == '#') {
                buf_append_format(&key, "%u", number);
            } else if (*keys == '@') {
                buf_append_format(&key, "%c%c", 'a' + number % 26, 'a' + number / 26 % 26);
            } else {
                buf_append(&key, keys, 1);
            }
        }
        keys += *keys == ';';
        crossing_add_key(&sample, buf_bytes(&key), slot_of_key(buf_bytes(&key)),
                         use == 'V'   ? CROSSING_VALUE
                         : use == 'R' ? CROSSING_RECORD
                                      : CROSSING_COLLECTION);
        buf_deinit(&key);
    }
    group_advice_add(&advice, &sample, 1, now_ms);
}

static void add(const char *keys, unsigned count)
{
    for (unsigned number = 0; number < count; number++) {
        add_one(keys, number, BEGIN_MS);
    }
}

static const char *advised(uint64_t now_ms)
{
    buf_reset(&text, 0);
    group_advice_write(&advice, now_ms, &text);
    buf_append(&text, "", 1);
    return buf_head(&text);
}

#define LINE(name, prefixes) "group_advice0:name=" name ",per_minute=400,prefixes=" prefixes "\r\n"
#define SIDEKIQ LINE("sidekiq", "queue: queues stat: schedule retry dead processes")

static const struct {
    const char *keys, *advised;
} cases[] = {
    {"Rbull:mail:wait;Rbull:mail:#", LINE("bullmq", "bull:")},
    {"Rrq:job:#;Crq:queue:default", LINE("rq", "rq:")},
    {"Cunacked_index;Runacked", LINE("celery", "celery _kombu. unacked")},
    {"Rdramatiq;Cdramatiq:default", LINE("dramatiq", "dramatiq")},
    {"Cqueues;Cqueue:default", SIDEKIQ},
    {"Cprocesses;Rweb-1:#:9c1f;Cweb-1:#:9c1f-signals", SIDEKIQ},
    /* Other queues. */
    {"Cshop:queue;Rshop:job:a#f:log", LINE("shop-queue", "shop:queue shop:job:")},
    {"Capp2:mail:wait;Vapp2:mail:#:lock;Rapp2:mail:#", LINE("app2-mail", "app2:mail:")},
    {"Cpending;Rjob-#;Vcounter", LINE("pending", "pending job- counter")},
    {"Cmail;Cmail\x06\x16\x33;Csms", LINE("mail", "mail sms")},
    {"Cprocesses;Rworker#", LINE("processes", "processes worker")},
    /* Caches. */
    {"Vcache:#;Vcache:1#", ""},
    {"Vhome;Vabout", ""},
    {"Ruser:#;Ruser:0", ""},
    {"Vcache:#;Ctags", ""},
    {"Vcache:#;Ccache:tags", ""},
    {"Ccache:tags;Vcache:#", ""},
    /* Each has keys of its own; they are in one slot; they have no prefix, or too many. */
    {"Climit:#:now;Climit:#:before", ""},
    {"Cqueue{a};Rjob:#{a}", ""},
    {"Rbull:{a}:wait;Rbull:{a}:#", ""},
    {"Cqueue;R#", ""},
    {"Cqueue;R--yes:#", ""},
    {"Cqueue;Ruser:@", ""},
    /* Names are text. */
    {"C$(reboot)*;R<b>:#", LINE("reboot", "'$(reboot)*' '<b>:'")},
    {"Cit's a,=\\;R\xc2\x9b\x7f:#",
     LINE("it-s-a", "$'it\\047s\\040a\\054\\075\\134' $'\\302\\233\\177:'")},
    {"C???;Rjob\r\ngroup_advice1:#", LINE("jobs", "'\?\?\?' job")},
};

START_TEST(what_is_advised)
{
    add(cases[_i].keys, 200);
    ck_assert_str_eq(advised(BEGIN_MS), cases[_i].advised);
}
END_TEST

START_TEST(prefixes_that_meet_or_overlap_are_one_group)
{
    add("Cpending;Rjob:#", 60);
    ck_assert_str_eq(advised(BEGIN_MS), ""); /* too few */
    add("Cdone;Rjob:#", 60);
    add("Cdone:today;Cstats", 80);
    ck_assert_str_eq(advised(BEGIN_MS), LINE("pending", "pending job: done stats"));
    add("Cunacked_index;Runacked", 3);
    add("Ccelery;Cmail", 1);
    ck_assert_ptr_nonnull(
        strstr(advised(BEGIN_MS),
               "group_advice1:name=celery,per_minute=8,prefixes=celery _kombu. unacked mail\r\n"));
}
END_TEST

START_TEST(it_fades)
{
    add("Cpending;Rjob:#", 200);
    ck_assert_str_eq(advised(BEGIN_MS + ADVICE_PERIOD_MS), LINE("pending", "pending job:"));
    ck_assert_str_eq(advised(BEGIN_MS + UINT64_C(2) * ADVICE_PERIOD_MS), "");
    for (unsigned number = 0; number < 200; number++) {
        add_one("Cdone;Rjob:#", number, BEGIN_MS + UINT64_C(2) * ADVICE_PERIOD_MS);
    }
    ck_assert_str_eq(advised(BEGIN_MS + UINT64_C(2) * ADVICE_PERIOD_MS), LINE("done", "done job:"));
    ck_assert_str_eq(advised(BEGIN_MS + UINT64_C(9) * ADVICE_PERIOD_MS), "");
}
END_TEST

START_TEST(a_queue_is_found_among_more_prefixes_than_fit)
{
    for (unsigned number = 0; number < 200; number++) {
        add_one("Cpending;Rjob:#", number, BEGIN_MS);
        add_one("Cinbox:@;Coutbox:@", number, BEGIN_MS);
    }
    ck_assert_str_eq(advised(BEGIN_MS), LINE("pending", "pending job:"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("group_advice");
    TCase *tests = tcase_create("group_advice");
    tcase_add_checked_fixture(tests, begin, end);
    tcase_add_loop_test(tests, what_is_advised, 0, sizeof(cases) / sizeof(*cases));
    tcase_add_test(tests, prefixes_that_meet_or_overlap_are_one_group);
    tcase_add_test(tests, it_fades);
    tcase_add_test(tests, a_queue_is_found_among_more_prefixes_than_fit);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
