/* The findings that need facts which the simulator does not make: see tests/sim/real/diagnoses.c.
 */
#include "client/ring/render/render.h"
#include "ring/diagnosis/json.h"
#include "ring/feature_level.h"
#include "ring/view/naming.h"
#include "tests/unit/client/support/made.h"
#include "tests/unit/client/support/shown.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

static struct view *view;
static struct summary summary;
static struct buf text;

static void answer(struct summary *to, size_t index, const char *more)
{
    char info[400];
    (void)snprintf(info, sizeof(info),
                   "used_memory:1\r\nlease_ms_left:900\r\nincarnation:%llu\r\n"
                   "server_time_usec:1000000000\r\n%s",
                   (unsigned long long)view->nodes[index].incarnation, more);
    summary_read_info(to, index, bytes_of(info));
}

/* The first three nodes vote. Only the first `answering` nodes answer. */
static void begin(unsigned count, unsigned answering)
{
    struct view *plain = made_view(3, count, 2, 0);
    view = view_clone(plain);
    view_release(plain);
    view->level = FEATURE_LEVEL;
    for (view->voter_count = 0; view->voter_count < 3; view->voter_count++) {
        view->voters[view->voter_count] = view->nodes[view->voter_count].id;
    }
    ck_assert_int_eq(view_seal(view), 0);
    ck_assert_int_eq(summary_init(&summary, view), 0);
    for (size_t i = 0; i < answering; i++) {
        answer(&summary, i, "");
    }
}

static const char *render(void)
{
    ck_assert_int_eq(summary_judge(&summary), 0);
    render_status(&text, &summary, NULL, (struct look){0});
    return shown_text(&text);
}

static void end(void)
{
    summary_deinit(&summary);
    view_release(view);
    buf_deinit(&text);
}

START_TEST(zones_that_the_view_lacks_count_and_are_named)
{
    static const char *const zones[] = {"zone:a", "zone:b", "zone:c"};
    begin(6, 6);
    for (size_t i = 0; i < 6; i++) {
        answer(&summary, i, zones[i % 3]);
    }
    const char *shown = render();
    ck_assert_str_eq(summary.findings.items[0].kind, "other-zone");
    ck_assert_int_eq(summary.findings.gravest, SEVERITY_WARNING);
    shown_expect(shown, "drain n1:7001 --watch && torc-ring -s n1:7001 add n1:7001 --watch\n");
    shown_expect(shown, "loses keys");
    ck_assert_ptr_null(strstr(shown, "survives"));
    end();
}
END_TEST

START_TEST(a_command_asks_for_tls_if_the_node_has_no_plain_port)
{
    begin(3, 3);
    view->nodes[0].tls_port = view->nodes[0].client_port;
    answer(&summary, 0, "zone:a");
    shown_expect(render(), "torc-ring -s rediss://n1:7001 drain n1:7001 --watch");
    end();
}
END_TEST

START_TEST(an_address_stays_one_word_of_a_command)
{
    begin(3, 3);
    strcpy(view->nodes[0].host, "a';$b");
    answer(&summary, 0, "zone:a\r\ncompress_estimated_keys_perc:400\r\n");
    const char *shown = render();
    shown_expect(shown, "torc-ring -s 'a'\\'';$b:7001' drain 'a'\\'';$b:7001' --watch");
    shown_expect(shown, "redis-cli -h 'a'\\'';$b' -p 7001");
    buf_reset(&text, 0);
    advice_write_command(&text, &(struct advised_group){.name = "x;y"}, view);
    ck_assert(
        bytes_equal(buf_bytes(&text), bytes_of("torc-ring -s 'a'\\'';$b:7001' group add 'x;y'")));
    end();
}
END_TEST

START_TEST(without_a_majority_that_comes_first_and_there_is_no_advice)
{
    begin(3, 0);
    answer(&summary, 0, "lease_ms_left:0\r\ncompress_estimated_keys_perc:400\r\n");
    const char *shown = render();
    ck_assert_ptr_eq(strstr(shown, "warning: no majority of the voters answers, only 1 of 3"),
                     shown);
    shown_expect(shown, "Do not stop or restart a node that still runs");
    shown_expect(shown, "would empty up to");
    shown_expect(shown, "nodes 3 (1 up), voters 3 (1 up)");
    ck_assert_ptr_null(strstr(shown, "advice"));
    ck_assert_uint_eq(summary.slots_served, 0);
    shown_expect_fits(shown);
    end();
}
END_TEST

/* The new node is no member yet, so only its answer shows it. */
START_TEST(a_lost_node_is_blamed_although_an_empty_one_has_its_address)
{
    begin(3, 0);
    struct view *made = view_clone(view);
    end();
    view = made;
    view->epoch = 9;
    view->persistence = (struct persistence){.mode = PERSIST_EVERYSEC, .on_epoch = 2};
    for (size_t i = 0; i < 3; i++) {
        view->nodes[i].status = i < 2 ? NODE_SYNCING : NODE_DOWN;
        view->nodes[i].last_up = i == 0 ? 5 : 8;
    }
    ck_assert_int_eq(view_seal(view), 0);
    ck_assert_int_eq(summary_init(&summary, view), 0);
    answer(&summary, 0, "");
    answer(&summary, 1, "");
    answer(&summary, 2, "node_id:0900000000000000000000000000000000000000\r\n");
    ck_assert_ptr_null(strstr(render(), "which recovers"));
    ck_assert_int_eq(summary.waits_for, 2);
    ck_assert_int_eq(summary.findings.items[0].node, 2);
    shown_expect(summary.findings.items[0].step, "another state directory runs at its address");
    end();
}
END_TEST

START_TEST(a_caution_does_not_make_status_fail)
{
    begin(3, 3);
    answer(&summary, 0, "connected_clients:95\r\nmaxclients:100\r\n");
    answer(&summary, 1, "tls_cert_expires_at:90000\r\n");
    answer(&summary, 2, "connected_clients:100\r\nmaxclients:100\r\n");
    const char *shown = render();
    shown_expect(shown, "(n3:7003) refuses new clients: it has reached\n");
    shown_expect(shown, " --clients-max 100\n");
    shown_expect(shown, "(n1:7001) is near its limit of clients\n");
    shown_expect(shown, "(n2:7002) has a certificate with less than 14 days left\n");
    ck_assert_int_eq(summary.findings.gravest, SEVERITY_CAUTION);
    end();
}
END_TEST

/* `_i`: the node has restarted in between. */
START_TEST(rates_need_an_earlier_summary_of_the_same_run)
{
    struct summary earlier;
    begin(3, 3);
    answer(&summary, 0, "errorstat_OOM:count=5\r\n");
    ck_assert_int_eq(summary_init(&earlier, view), 0);
    answer(&earlier, 0, _i ? "server_time_usec:1\r\nincarnation:77\r\n" : "server_time_usec:1\r\n");
    ck_assert_int_eq(summary_judge(&summary), 0);
    ck_assert_uint_eq(summary.findings.count, 0);
    summary.earlier = &earlier;
    ck_assert_int_eq(summary_judge(&summary), 0);
    ck_assert_int_eq(findings_find(&summary.findings, "out-of-memory") == NULL, _i);
    summary_deinit(&earlier);
    end();
}
END_TEST

START_TEST(a_name_of_any_bytes_can_be_shown)
{
    begin(3, 3);
    answer(&summary, 0, "zone:\xff\033[2J");
    ck_assert_int_eq(summary_judge(&summary), 0);
    json_t *json = findings_json(&summary);
    shown_expect(json_string_value(json_object_get(json_array_get(json, 0), "text")),
                 "--zone \\xff?[2J,");
    json_decref(json);
    end();
}
END_TEST

START_TEST(a_node_is_named_by_the_beginning_of_its_id)
{
    size_t index = 0;
    begin(3, 3);
    ck_assert_uint_eq(naming_find(view, bytes_of("02AB0000"), &index), 1);
    ck_assert_uint_eq(index, 1);
    ck_assert_uint_eq(naming_find(view, bytes_of("02a"), &index), 0);
    ck_assert_uint_eq(naming_find(view, (struct bytes){"02ab\0", 5}, &index), 0);
    view->nodes[2].id.bytes[0] = 2;
    ck_assert_uint_eq(naming_find(view, bytes_of("02ab"), &index), 2);
    end();
}
END_TEST

#define TENANT(name, bytes, kept)                                                                  \
    "tenant_" name ":limit=100,cluster_bytes=" bytes ",bytes=1,kept=" kept "\r\n"

static const struct {
    const char *info, *kind, *text; /* NULL: there is no finding */
} fillings[] = {
    {TENANT("jobs", "79", "1") "memory_led_unevictable_perc:79\r\n", NULL, NULL},
    {TENANT("pages", "100", "0"), NULL, NULL},
    {"tenant_jobs:limit=0,cluster_bytes=100,kept=1\r\n", NULL, NULL},
    {TENANT("jobs", "80", "1"), "tenant-nearly-full", "jobs is nearly full: its keys take 80 %"},
    {TENANT("jobs", "95", "1"), "tenant-full", "jobs is full"},
    {TENANT("jobs", "124", "1"), "tenant-full", "jobs is full"},
    {TENANT("jobs", "125", "1"), "tenant-full", "jobs is far over its limit"},
    {"memory_led_unevictable_perc:80\r\n", "nearly-full", "is nearly full"},
    {"memory_led_unevictable_perc:80\r\nmemory_unevictable_slot:-1\r\n", "nearly-full",
     "80 % of its memory for keys"},
    {"memory_led_unevictable_perc:95\r\nmemory_unevictable_slot:7\r\n", "full",
     "95 % of the limit for one slot, in slot 7"},
    {TENANT("pages", "1", "0") "memory_led_unevictable_perc:95\r\n", "full", "never evict: jobs"},
};

START_TEST(kept_keys_are_named_before_they_fill_a_tenant_or_a_node)
{
    begin(3, 3);
    answer(&summary, 0, fillings[_i].info);
    answer(&summary, 1, TENANT("jobs", "1", "1"));
    render();
    ck_assert_uint_eq(summary.findings.count, fillings[_i].kind != NULL);
    if (fillings[_i].kind != NULL) {
        ck_assert_str_eq(summary.findings.items[0].kind, fillings[_i].kind);
        ck_assert_ptr_nonnull(strstr(summary.findings.items[0].text, fillings[_i].text));
    }
    end();
}
END_TEST

START_TEST(the_advised_tenant_has_each_prefix_once_and_replaces_no_tenant)
{
    begin(3, 3);
    answer(&summary, 0, "keep_advice0:evictions=32,prefix=sess:\r\n" TENANT("kept", "1", "1"));
    answer(&summary, 1,
           "keep_advice0:evictions=64,prefix=sess:\r\nkeep_advice1:evictions=32,prefix=lock:\r\n"
           "memory_for_keys_bytes:209715200\r\n");
    const char *shown = render();
    ck_assert_ptr_nonnull(strstr(shown, "about 128 keys"));
    ck_assert_ptr_nonnull(strstr(
        shown, "tenant set kept-2 --prefix sess: --prefix lock: --evict never --limit 10mb"));
    end();
}
END_TEST

#define SESSIONS "keep_advice0:evictions=32,prefix=sess:\r\nslots_primary:8192\r\n"

static const struct {
    const char *info; /* of a node that leads half of the slots */
    const char *advice;
} tenant_limits[] = {
    {SESSIONS "keep_bytes:10485760\r\n", "--limit 41mb"},
    {SESSIONS "keep_bytes:10485760\r\nkept_limits_room:33554432\r\n", "--limit 30mb"},
    {SESSIONS "keep_bytes:10485760\r\nkept_limits_room:10485760\r\n", "take about 10 MiB"},
    {SESSIONS "keep_bytes:0\r\nkept_limits_room:0\r\n", "take about 0 MiB"},
};

START_TEST(the_advised_limit_holds_the_keys_and_fits_the_nodes)
{
    begin(3, 3);
    answer(&summary, 0, tenant_limits[_i].info);
    ck_assert_ptr_nonnull(strstr(render(), tenant_limits[_i].advice));
    end();
}
END_TEST

START_TEST(slots_that_began_empty_are_a_notice)
{
    begin(3, 3);
    answer(&summary, 0, "slots_emptied:0\r\nslots_emptied_seconds_ago:130\r\n");
    answer(&summary, 1, _i ? "slots_emptied:5000\r\nslots_emptied_seconds_ago:900\r\n" : "");
    shown_expect(render(), _i ? "note: up to 5000 slots began" : "note: some slots began");
    ck_assert_ptr_nonnull(strstr(summary.findings.items[0].text, "less than 3 min ago"));
    ck_assert_int_eq(summary.findings.gravest, SEVERITY_NOTICE);
    end();
}
END_TEST

static const struct {
    const char *own, *other; /* INFO of the first two nodes */
    const char *kind;        /* of the first finding; NULL = there is none */
} silences[] = {
    {"datagrams_silent_ms:6000", "uptime_in_seconds:60", "deaf"},
    {"datagrams_silent_ms:900", "uptime_in_seconds:60", NULL},
    {"datagrams_silent_ms:6000\r\nuptime_in_seconds:60", "uptime_in_seconds:0", NULL},
    {"datagrams_silent_ms:6000\r\nannounce_is_shared:1", "uptime_in_seconds:60", "shared-address"},
};

START_TEST(silence_is_blamed_on_udp_only_if_another_node_should_be_heard)
{
    begin(3, 3);
    answer(&summary, 0, silences[_i].own);
    answer(&summary, 1, silences[_i].other);
    shown_expect_fits(render());
    ck_assert_uint_eq(summary.findings.count, silences[_i].kind != NULL);
    if (silences[_i].kind != NULL) {
        ck_assert_str_eq(summary.findings.items[0].kind, silences[_i].kind);
    }
    end();
}
END_TEST

START_TEST(an_excluded_node_that_nobody_has_connected_to_has_a_closed_port)
{
    static const char *const infos[] = {"uptime_in_seconds:60\r\nbus_connections_admitted:0",
                                        "uptime_in_seconds:60\r\nbus_connections_admitted:1"};
    static const char *const kinds[] = {"unconnected", "trouble"};
    struct view *plain = made_view(3, 3, 2, 2);
    view = view_clone(plain);
    view_release(plain);
    view->level = FEATURE_LEVEL;
    view->nodes[1].trouble = (struct trouble){
        .kind = TROUBLE_UNREACHABLE, .set_aside = true, .witnesses = 2, .return_after_s = 5};
    ck_assert_int_eq(view_seal(view), 0);
    ck_assert_int_eq(summary_init(&summary, view), 0);
    for (size_t i = 0; i < 3; i++) {
        answer(&summary, i, i == 1 ? infos[_i] : "");
    }
    shown_expect_fits(render());
    ck_assert_str_eq(summary.findings.items[0].kind, kinds[_i]);
    ck_assert_ptr_nonnull(strstr(summary.findings.items[0].step, "for TCP"));
    end();
}
END_TEST

START_TEST(a_node_that_answers_only_as_a_seed_is_not_called_dead)
{
    char info[200];
    begin(3, 0);
    (void)snprintf(info, sizeof(info), "used_memory:1\r\nlease_ms_left:900\r\nnode_id:%s\r\n",
                   naming_id(&view->nodes[0].id).text);
    summary_read_seed(&summary, "10.0.0.9:7001", bytes_of(info));
    shown_expect(render(), "answers at 10.0.0.9:7001");
    ck_assert_str_eq(summary.findings.items[0].kind, "wrong-address");
    ck_assert(summary.has_majority);
    end();
}
END_TEST

START_TEST(a_node_with_too_little_memory_for_its_slots_is_named)
{
    static const char *const limits[] = {"maxmemory:300000000", "maxmemory:100000000"};
    for (size_t is_small = 0; is_small < 2; is_small++) {
        begin(4, 0);
        for (size_t i = 0; i < 4; i++) {
            answer(&summary, i, limits[is_small && i == 2]);
        }
        shown_expect_fits(render());
        const struct finding *finding = findings_find(&summary.findings, "small-node");
        ck_assert_int_eq(finding != NULL ? finding->node : -1, is_small ? 2 : -1);
        end();
    }
}
END_TEST

START_TEST(a_slot_that_holds_a_change_back_is_named_with_its_cure)
{
    begin(4, 4);
    answer(&summary, 0,
           "memory_lacking_bytes:7\r\nmemory_lacking_node:04ab0000\r\nmemory_lacking_slot:51\r\n"
           "memory_lacking_cure:01ab0000,03ab0000\r\n");
    const char *shown = render();
    shown_expect(shown, "node 04ab0000 lacks 7 bytes of memory for new copies: slot 51 does not");
    shown_expect(shown, "torc-ring -s n1:7001 move slot 51 01ab0000 03ab0000\n");
    end();
}
END_TEST

/* Node 3 loses its share; in the second case it is down. Node 0 has no room for its new slots. */
START_TEST(a_change_that_stalls_has_no_end_and_only_advice_that_works)
{
    begin(4, 0);
    struct view *next = view_clone(view);
    next->changing = true;
    next->nodes[3].weight_target = 0;
    next->nodes[3].weight_asked = WEIGHT_UNIT;
    next->nodes[3].status = _i == 0 ? NODE_UP : NODE_DOWN;
    ck_assert_int_eq(view_seal(next), 0);
    end();
    view = next;
    ck_assert_int_eq(summary_init(&summary, view), 0);
    uint16_t slot = SLOT_COUNT - 1;
    while (view->owners[slot][0] != 1 || view->current->owners[1][slot] != 3 ||
           view->target->owners[1][slot] != 0) {
        slot--;
    }
    char more[100];
    (void)snprintf(more, sizeof(more),
                   "large_slots:%u=900\r\nrefill_slots_left:1\r\nrefill_seconds_left:1\r\n", slot);
    answer(&summary, 0,
           "memory_lacking_bytes:7\r\nmemory_lacking_node:01ab0000\r\n"
           "memory_led_unevictable_perc:99\r\n");
    answer(&summary, 1, more);
    answer(&summary, 2, "");
    const char *shown = render();
    shown_expect(shown, "refills: 1 slots to send\n");
    const struct finding *stall = findings_find(&summary.findings, "no-memory-for-copies");
    (void)snprintf(more, sizeof(more), "so the ring change stalls at slot %u and ", slot);
    shown_expect(stall->text, more);
    ck_assert_int_eq(strstr(stall->step, "cancel") != NULL, _i == 0);
    ck_assert_str_eq(findings_find(&summary.findings, "full")->step,
                     "Raise --memory, or delete keys");
    end();
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("ring_findings");
    tcase_add_test(tests, zones_that_the_view_lacks_count_and_are_named);
    tcase_add_test(tests, a_command_asks_for_tls_if_the_node_has_no_plain_port);
    tcase_add_test(tests, an_address_stays_one_word_of_a_command);
    tcase_add_test(tests, without_a_majority_that_comes_first_and_there_is_no_advice);
    tcase_add_test(tests, a_lost_node_is_blamed_although_an_empty_one_has_its_address);
    tcase_add_test(tests, a_caution_does_not_make_status_fail);
    tcase_add_loop_test(tests, rates_need_an_earlier_summary_of_the_same_run, 0, 2);
    tcase_add_test(tests, a_name_of_any_bytes_can_be_shown);
    tcase_add_test(tests, a_node_is_named_by_the_beginning_of_its_id);
    tcase_add_loop_test(tests, kept_keys_are_named_before_they_fill_a_tenant_or_a_node, 0,
                        sizeof(fillings) / sizeof(fillings[0]));
    tcase_add_test(tests, the_advised_tenant_has_each_prefix_once_and_replaces_no_tenant);
    tcase_add_loop_test(tests, the_advised_limit_holds_the_keys_and_fits_the_nodes, 0,
                        sizeof(tenant_limits) / sizeof(tenant_limits[0]));
    tcase_add_loop_test(tests, slots_that_began_empty_are_a_notice, 0, 2);
    tcase_add_loop_test(tests, silence_is_blamed_on_udp_only_if_another_node_should_be_heard, 0,
                        sizeof(silences) / sizeof(silences[0]));
    tcase_add_loop_test(tests, an_excluded_node_that_nobody_has_connected_to_has_a_closed_port, 0,
                        2);
    tcase_add_test(tests, a_node_that_answers_only_as_a_seed_is_not_called_dead);
    tcase_add_test(tests, a_node_with_too_little_memory_for_its_slots_is_named);
    tcase_add_test(tests, a_slot_that_holds_a_change_back_is_named_with_its_cure);
    tcase_add_loop_test(tests, a_change_that_stalls_has_no_end_and_only_advice_that_works, 0, 2);
    Suite *suite = suite_create("client/ring_findings");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
