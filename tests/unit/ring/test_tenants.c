/* The rules of tenants. */
#include "base/error.h"
#include "base/prng.h"
#include "base/text.h"
#include "ring/settings/tenants.h"
#include "ring/view/view.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

static struct settings *settings;
static const struct tenants *tenants;
static char why[TENANTS_WHY_SIZE];

static void set_up(void)
{
    settings = settings_create();
    tenants = NULL;
}

static void tear_down(void)
{
    tenants_release(tenants);
    settings_release(settings);
}

/* "NAME OPTION VALUE ..." sets a tenant, and "NAME" removes it. */
static bool change(const char *line)
{
    struct bytes rest = bytes_of(line);
    const struct bytes name = text_take_until(&rest, ' ');
    struct bytes words[TENANT_WORDS_MAX];
    size_t count = 0;
    while (rest.size > 0) {
        words[count++] = text_take_until(&rest, ' ');
    }
    struct tenant tenant;
    struct tenant_change plan = {0};
    const bool is_valid =
        (count == 0 || tenant_read(&tenant, name, words, count, why)) &&
        tenant_change_plan(&plan, settings, 16, name, count == 0 ? NULL : &tenant, why) == TORC_OK;
    if (is_valid) {
        tear_down();
        tenants = tenants_retain(plan.next);
        settings = tenants == NULL ? settings_create() : settings_retain(tenants->settings);
    }
    tenant_change_deinit(&plan);
    return is_valid;
}

static const char *owner(unsigned database, const char *key)
{
    const struct tenant *tenant = tenants_find(tenants, database, bytes_of(key));
    return tenant == NULL ? "" : tenant->name;
}

START_TEST(a_prefix_in_one_database_wins_then_a_prefix_in_all_then_a_database)
{
    ck_assert(change("whole db 1") && change("short prefix s:") &&
              change("long prefix s:long:er:"));
    ck_assert(change("here db 1 prefix s"));
    ck_assert_str_eq(owner(1, "s:long:er:1"), "here");
    ck_assert_str_eq(owner(0, "s:long:er:1"), "long");
    ck_assert_str_eq(owner(0, "s:long:er"), "short");
    ck_assert_str_eq(owner(0, "s"), "");
    ck_assert_str_eq(owner(1, ""), "whole");
    ck_assert(change("here"));
    ck_assert_str_eq(owner(1, "s:1"), "short");
}
END_TEST

static void draw_text(struct prng *prng, char *out, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        out[i] = prng_below(prng, 8) == 0 ? 'b' : 'a';
    }
    out[size] = '\0';
}

START_TEST(the_tables_agree_with_a_plain_search)
{
    struct prng prng;
    char text[24];
    char line[64];
    prng_init(&prng, (uint64_t)_i);
    for (unsigned i = 0; i < 60; i++) {
        draw_text(&prng, text, 1 + prng_below(&prng, 14));
        snprintf(line, sizeof(line), "t%u prefix %s%s", i, text, i % 3 == 0 ? " db 1" : "");
        (void)change(line);
    }
    for (unsigned i = 0; i < 2000; i++) {
        const struct tenant *best = NULL;
        size_t best_rank = 0;
        draw_text(&prng, text, prng_below(&prng, 18));
        for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
            const size_t rank = at->prefixes[0].size + (at->database == 1 ? 100 : 0);
            if ((at->database != 1 || i % 2 == 1) && rank > best_rank &&
                bytes_begin_with(bytes_of(text), at->prefixes[0])) {
                best = at;
                best_rank = rank;
            }
        }
        ck_assert_ptr_eq(tenants_find(tenants, i % 2, bytes_of(text)), best);
    }
}
END_TEST

START_TEST(bad_input_is_refused_with_the_reason)
{
    static const char *const cases[][2] = {{"b db 1", "has database 1 already"},
                                           {"b prefix p:", "has the prefix 'p:' already"},
                                           {"b prefix x prefix x", "given twice"},
                                           {"b db 16", "no database 16"},
                                           {"b db 1k", "no database"},
                                           {"b db 2 db 3", "given twice"},
                                           {"b db 2 evict never", "needs a limit"},
                                           {"b db 2 evict lru", "not any, expiring or never"},
                                           {"b db 2 limit 100", "64kb or more"},
                                           {"b db 2 limit", "needs a value"},
                                           {"b limit 1gb", "a database, a prefix, or both"},
                                           {"b:c db 2", "name"},
                                           {"b", "no tenant 'b'"}};
    ck_assert(change("a db 1") && change("p prefix p:") && change("p prefix p: prefix q:"));
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        ck_assert_msg(!change(cases[i][0]) && strstr(why, cases[i][1]) != NULL, "%s: %s",
                      cases[i][0], why);
    }
}
END_TEST

START_TEST(a_tenant_keeps_its_id_and_there_are_64)
{
    char line[32];
    for (unsigned i = 0; i <= TENANTS_MAX; i++) {
        snprintf(line, sizeof(line), "t%u prefix %u:", i, i);
        ck_assert(change(line) == (i < TENANTS_MAX));
    }
    ck_assert(change("t3") && change("t9 db 2") && change("a db 3"));
    ck_assert_uint_eq(tenants_named(tenants, BYTES_LITERAL("t9"))->id, 9);
    ck_assert_uint_eq(tenants_named(tenants, BYTES_LITERAL("a"))->id, 3);
}
END_TEST

START_TEST(a_tenant_overrides_the_policy)
{
    ck_assert(change("a db 1 evict any") && change("e db 2 evict expiring") && change("d db 3"));
    ck_assert(change("n db 1 prefix n: evict never limit 1mb"));
    const struct keep_rules rules = {.tenants = tenants, .policy = EVICT_NEVER};
    ck_assert(!keep_rules_keep(&rules, 1, BYTES_LITERAL("k"), false));
    ck_assert(keep_rules_keep(&rules, 1, BYTES_LITERAL("n:k"), true));
    ck_assert(keep_rules_keep(&rules, 2, BYTES_LITERAL("k"), false));
    ck_assert(!keep_rules_keep(&rules, 2, BYTES_LITERAL("k"), true));
    ck_assert(keep_rules_keep(&rules, 3, BYTES_LITERAL("k"), true));
    ck_assert_int_eq(keep_rules_of_database(&rules, 1), EVICT_BY_POLICY);
    ck_assert_int_eq(keep_rules_of_database(&rules, 2), EVICT_EXPIRING);
    ck_assert(keep_rules_allow_swap(&rules, 0, 3) && !keep_rules_allow_swap(&rules, 0, 2));
    ck_assert(!keep_rules_allow_swap(&(struct keep_rules){NULL, tenants, EVICT_ANY}, 0, 1));
}
END_TEST

START_TEST(a_node_evicts_what_it_adds_and_its_part_of_the_excess)
{
    ck_assert_int_eq(tenant_excess(1000, 900, (struct tenant_size){900, 900}, 100), 0);
    ck_assert_int_eq(tenant_excess(1000, 0, (struct tenant_size){950, 0}, 100), 50);
    ck_assert_int_eq(tenant_excess(1000, 250, (struct tenant_size){2000, 500}, 10), 260);
    ck_assert_int_eq(tenant_excess(1000, 0, (struct tenant_size){2000, 0}, 0), 0);
    ck_assert_int_eq(tenant_target(1000, (struct tenant_size){2000, 500}), 250);
    /* It has evicted its part, and has not heard yet that the others have too. */
    ck_assert_int_eq(tenant_excess(1000, 250, (struct tenant_size){1750, 250}, 0), 0);
    /* Keys were deleted elsewhere, so less than its part is needed. */
    ck_assert_int_eq(tenant_excess(1000, 250, (struct tenant_size){1020, 500}, 0), 20);
}
END_TEST

START_TEST(kept_limits_must_fit_without_the_heaviest_other_node)
{
    struct view_node nodes[] = {{.id.bytes = {1}, .weight_target = 1000},
                                {.id.bytes = {2}, .weight_target = 3000},
                                {.id.bytes = {3}, .weight_target = 4000},
                                {.id.bytes = {4}}};
    const struct view view = {.nodes = nodes, .node_count = 4, .copies = 2};
    ck_assert_int_eq(tenants_kept_max(&view, &nodes[0].id, 100), 200);
    ck_assert_int_eq(tenants_kept_max(&view, &nodes[1].id, 300), 300);
    ck_assert_int_eq(tenants_kept_max(&view, &nodes[3].id, 100), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("tenants");
    TCase *tcase = tcase_create("tenants");
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, a_prefix_in_one_database_wins_then_a_prefix_in_all_then_a_database);
    tcase_add_loop_test(tcase, the_tables_agree_with_a_plain_search, 0, 3);
    tcase_add_test(tcase, bad_input_is_refused_with_the_reason);
    tcase_add_test(tcase, a_tenant_keeps_its_id_and_there_are_64);
    tcase_add_test(tcase, a_tenant_overrides_the_policy);
    tcase_add_test(tcase, a_node_evicts_what_it_adds_and_its_part_of_the_excess);
    tcase_add_test(tcase, kept_limits_must_fit_without_the_heaviest_other_node);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
