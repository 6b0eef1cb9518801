#include "client/ring/render/render.h"
#include "client/ring/render/render_groups.h"
#include "client/ring/render/render_json.h"
#include "ring/feature_level.h"
#include "ring/slot.h"
#include "tests/unit/client/support/made.h"
#include "tests/unit/client/support/shown.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

static struct view *view;
static struct summary summary;
static struct buf text;

static void begin(struct view *made)
{
    view = made;
    ck_assert_int_eq(summary_init(&summary, view), 0);
    for (size_t i = 0; i < view->node_count; i++) {
        if (view->nodes[i].status != NODE_DOWN) {
            summary_read_info(&summary, i,
                              BYTES_LITERAL("# Memory\r\nused_memory:123456\r\n# Keyspace\r\n"
                                            "db0:keys=7,expires=0\r\n"));
        }
    }
}

/* Judges and renders; the text is zero-terminated after it. */
static const char *render(bool colour)
{
    ck_assert_int_eq(summary_judge(&summary), 0);
    render_status(&text, &summary, NULL, (struct look){.colour = colour});
    return shown_text(&text);
}

/* Of those that make status fail. */
static size_t warning_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < summary.findings.count; i++) {
        count += summary.findings.items[i].severity >= SEVERITY_WARNING;
    }
    return count;
}

static void end(void)
{
    summary_deinit(&summary);
    view_release(view);
    buf_deinit(&text);
}

/* Each node votes, and is in the zone of its letter. */
static void begin_in_zones(const char *zones, uint8_t copies)
{
    struct view *plain = made_view(3, (unsigned)strlen(zones), copies, 0);
    struct view *made = view_clone(plain);
    for (size_t i = 0; i < made->node_count; i++) {
        memset(made->nodes[i].zone, zones[i], zones[i] == 'l' ? ZONE_SIZE_MAX : 1);
        made->voters[made->voter_count++] = made->nodes[i].id;
    }
    ck_assert_int_eq(view_seal(made), 0);
    view_release(plain);
    begin(made);
}

START_TEST(says_what_the_loss_of_a_zone_would_do)
{
    static const struct {
        const char *zones;
        uint8_t copies;
        const char *row_of_a;
    } cases[] = {{"abl", 2, "2 of 3           0  survives\n b "},
                 {"aab", 3, "1 of 3           0  stops: no majority of voters\n b "},
                 {"aabb", 2, "2 of 4           0  stops"},
                 {"abc", 1, "  loses keys\n b "}};
    begin_in_zones(cases[_i].zones, cases[_i].copies);
    const char *shown = render(false);
    shown_expect(shown, cases[_i].row_of_a);
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(counts_a_healthy_cluster)
{
    begin(made_view(3, 3, 2, 0));
    uint32_t primaries = 0;
    uint32_t replicas = 0;
    for (size_t i = 0; i < 3; i++) {
        primaries += summary.nodes[i].primaries;
        replicas += summary.nodes[i].replicas;
        ck_assert(summary.nodes[i].info.answers);
        ck_assert_uint_eq(summary.nodes[i].info.keys, 7);
        ck_assert_uint_eq(summary.nodes[i].info.memory_bytes, 123456);
        ck_assert_double_eq_tol(summary.nodes[i].due, SLOT_COUNT / 3.0, 0.01);
    }
    ck_assert_uint_eq(primaries, SLOT_COUNT);
    ck_assert_uint_eq(replicas, SLOT_COUNT);
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 0);
    ck_assert_ptr_null(strstr(shown, "warning"));
    ck_assert_ptr_null(strchr(shown, '\033'));
    ck_assert_ptr_nonnull(
        strstr(shown, "cluster made\nepoch 3, copies 2, nodes 3 (3 up), voters 0 (0 up)\n"));
    shown_expect(shown, "01ab0000 n1:7001 ");
    shown_expect(shown, "     7  121k     ?     ?\n");
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(warns_of_a_node_that_is_down)
{
    begin(made_view(3, 3, 2, 2));
    const char *shown = render(false);
    ck_assert_uint_gt(summary.slots_short, 0);
    ck_assert_uint_eq(summary.slots_without_owner, 0);
    ck_assert_ptr_nonnull(strstr(shown, "warning: node 02ab0000 (n2:7002) is down\n"));
    shown_expect(shown, "slots have fewer than 2 copies\n");
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(says_how_many_slots_wait_for_a_node)
{
    struct view *made = made_view(3, 3, 1, 2);
    struct view *down = view_clone(made);
    down->nodes[1].last_up = 2;
    ck_assert_int_eq(view_seal(down), 0);
    view_release(made);
    begin(down);
    shown_expect(render(false), " slots wait for node 02ab0000 (n2:7002), which is down\n");
    json_t *json = render_status_json(&summary, NULL);
    json_t *node = json_array_get(json_object_get(json, "nodes"), 1);
    json_t *waits = json_object_get(node, "slots_that_wait_for_it");
    ck_assert_int_eq(json_integer_value(json_object_get(waits, "to_be_served")),
                     summary.slots_without_owner);
    json_decref(json);
    end();
}
END_TEST

START_TEST(takes_only_a_whole_bitmap_of_current_slots)
{
    static const char *const ends[] = {"80", "8", "800", "8g"};
    struct buf field = {0};
    struct slot_set slots = {0};
    buf_append_text(&field, "current_slots_bitmap:x01");
    for (size_t i = 2; i < sizeof(slots.bits); i++) {
        buf_append_text(&field, "00");
    }
    buf_append_format(&field, "%s\r\n", ends[_i]);
    info_add_current_slots(buf_bytes(&field), &slots);
    ck_assert_uint_eq(slot_set_count(&slots), _i == 0 ? 2 : 0);
    ck_assert_int_eq(slot_set_has(&slots, SLOT_COUNT - 1), _i == 0);
    buf_deinit(&field);
}
END_TEST

START_TEST(joins_the_advice_of_the_nodes)
{
    begin(made_view(3, 3, 2, 0));
    advice_read(&summary.advice,
                BYTES_LITERAL("group_advice0:name=queue,per_minute=5,prefixes=queue:mail mail\r\n"
                              "group_advice1:name=rq,per_minute=1,prefixes=rq:\r\n"
                              "group_advice2:name=bad,per_minute=1,prefixes=\033[2J\r\n"
                              "group_advice3:name=short\r\n"));
    advice_read(
        &summary.advice,
        BYTES_LITERAL("group_advice0:name=sidekiq,per_minute=7,prefixes=queue: queues stat:\r\n"
                      "group_advice1:name=rq,per_minute=2000,prefixes=rq:\r\n"));
    const char *shown = render(false);
    ck_assert_uint_eq(summary.advice.count, 2);
    ck_assert_uint_eq(warning_count(), 0);
    shown_expect(shown, "advice: 12 requests a minute cross slots\n"
                        "        A key group would end that:\n"
                        "  torc-ring -s n1:7001 group add sidekiq mail queue: queues stat:\n");
    shown_expect(shown, "  torc-ring -s n1:7001 group add rq rq:\n");
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(warns_of_slots_without_owner)
{
    begin(made_view(3, 2, 1, 1));
    const char *shown = render(false);
    ck_assert_uint_gt(summary.slots_without_owner, 8000);
    shown_expect(shown, "slots are not served\n");
    ck_assert_uint_eq(summary.slots_short, 0);
    end();
}
END_TEST

START_TEST(warns_of_too_few_nodes_for_the_copies)
{
    begin(made_view(2, 2, 3, 0));
    shown_expect(render(false), "16384 slots have fewer than 3 copies\n");
    end();
}
END_TEST

START_TEST(a_lone_node_is_healthy_without_a_replica)
{
    begin(made_view(1, 1, 2, 0));
    shown_expect(render(false), "this node is alone: it has no replica\n");
    ck_assert_uint_eq(warning_count(), 0);
    end();
}
END_TEST

START_TEST(warns_of_imbalance)
{
    begin(made_view(3, 3, 2, 0));
    summary.nodes[0].primaries += 2000;
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 1);
    shown_expect(shown, "warning: node 01ab0000 (n1:7001) leads 7");
    end();
}
END_TEST

START_TEST(warns_of_a_node_that_does_not_answer)
{
    begin(made_view(3, 3, 2, 0));
    info_read(&summary.nodes[2].info, BYTES_LITERAL(""));
    const char *shown = render(true);
    ck_assert_ptr_nonnull(strstr(shown, " node 03ab0000 (n3:7003) does not answer\n"));
    shown_expect(shown, "     ?     ?     ?     ?\n");
    shown_expect(shown, "\033[32mup ");
    end();
}
END_TEST

START_TEST(long_names_are_cut)
{
    struct view *plain = made_view(3, 3, 2, 0);
    struct view *made = view_clone(plain);
    view_release(plain);
    memset(made->nodes[0].host, 'h', 200);
    memset(made->nodes[1].zone, 'z', ZONE_SIZE_MAX);
    made->nodes[1].weight_current = made->nodes[1].weight_target = 99990;
    ck_assert_int_eq(view_seal(made), 0);
    begin(made);
    summary.nodes[0].info.keys = UINT64_MAX - 1;
    summary.nodes[0].info.memory_bytes = UINT64_MAX - 1;
    const char *shown = render(false);
    shown_expect_fits(shown);
    shown_expect(shown, "hhh~:7001 ");
    shown_expect(shown, " zzz~ ");
    end();
}
END_TEST

/* What a node says that is well, with one thing changed: of two equal fields the last counts. */
static void answer(size_t index, const char *more)
{
    char info[600];
    (void)snprintf(info, sizeof(info),
                   "torc_version:0.1.0\r\nepoch:3\r\nlease_ms_left:900\r\n"
                   "server_time_usec:1700000000000000\r\ninstantaneous_ops_per_sec:1200\r\n"
                   "used_memory:104857600\r\ndb0:keys=1000,expires=0\r\n%s",
                   more);
    summary_read_info(&summary, index, bytes_of(info));
}

static void begin_answered(struct view *made)
{
    begin(made);
    for (size_t i = 0; i < view->node_count; i++) {
        answer(i, "");
    }
}

START_TEST(shows_what_each_node_has)
{
    begin_answered(made_view(3, 3, 2, 0));
    answer(0, "replica0:id=02ab000000000000000000000000000000000000,lag_bytes=2048\r\n"
              "replica1:id=03ab000000000000000000000000000000000000,lag_bytes=0\r\n");
    answer(2, "replica0:id=02ab000000000000000000000000000000000000,lag_bytes=1024\r\n");
    const char *shown = render(false);
    shown_expect(shown, "  keys  data ops/s   lag\n");
    shown_expect(shown, " 1.0k  100M  1.2k  3.0k\n"); /* node 2, by nodes 1 and 3 */
    shown_expect(shown, " 1.0k  100M  1.2k     0\n");
    shown_expect(shown, " 1.0k  100M  1.2k     ?\n");
    shown_expect(shown, " 3.0k  300M  3.6k\n");
    shown_expect(shown, "largest imbalance ");
    ck_assert_uint_eq(warning_count(), 0);
    ck_assert_double_eq_tol(summary.imbalance.bytes, 0, 1e-9);
    end();
}
END_TEST

START_TEST(who_answers_for_a_dead_node_is_counted_once)
{
    char line[80];
    char id[NODE_ID_TEXT_SIZE];
    begin_answered(made_view(3, 3, 2, 0));
    const uint64_t keys = summary.nodes[1].info.keys;
    node_id_format(&view->nodes[2].id, id);
    (void)snprintf(line, sizeof(line), "node_id:%s\r\ndb3:keys=4000,expires=0\r\n", id);
    answer(1, line);
    ck_assert_uint_eq(summary.nodes[1].info.keys, keys);
    answer(2, line);
    ck_assert_uint_eq(summary.nodes[2].info.keys, 5000);
    end();
}
END_TEST

START_TEST(warns_once_of_two_processes_with_one_identity)
{
    begin_answered(made_view(3, 3, 2, 0));
    answer(1, "runs_twice:02ab000000000000000000000000000000000000,a:1,b:2\r\n");
    answer(2, "runs_twice:02ab000000000000000000000000000000000000,a:1,b:2\r\n");
    const char *shown = render(false);
    ck_assert_ptr_nonnull(strstr(shown, "node 02ab0000 runs twice, at a:1 and at b:2: "));
    ck_assert_uint_eq(warning_count(), 1);
    end();
}
END_TEST

START_TEST(warns_of_state_directories_and_of_file_systems_that_cannot_sync)
{
    begin_answered(made_view(3, 4, 2, 0));
    answer(0, "state_dir_error:Read-only file system\r\nstate_dir_write_ms:900\r\n");
    answer(1, "state_dir_write_ms:400\r\n");
    answer(2, "state_dir_write_ms:299\r\n");
    answer(3, "disk_error:Invalid argument\r\n");
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 3);
    shown_expect(shown, "node 01ab0000 (n1:7001) cannot write to its state directory");
    shown_expect(shown, "node 02ab0000 (n2:7002) takes 0.4 s for a write");
    shown_expect(shown, "The file system of its --data-dir");
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(says_when_too_few_voters_can_write_to_decide_a_view)
{
    struct view *made = made_view(3, 3, 2, 0);
    for (made->voter_count = 0; made->voter_count < 3; made->voter_count++) {
        made->voters[made->voter_count] = made->nodes[made->voter_count].id;
    }
    begin_answered(made);
    answer(0, "state_dir_error:No space left on device\r\n");
    if (_i == 1) {
        answer(1, "state_dir_error:No answer\r\n");
    }
    const char *shown = render(false);
    const char *finding = strstr(shown, "no failover, join or ring change can happen: only 1 of 3");
    ck_assert_int_eq(finding != NULL, _i == 1);
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(warns_of_disks_and_of_old_files)
{
    begin_answered(made_view(3, 4, 2, 0));
    view->persistence.mode = PERSIST_EVERYSEC;
    answer(0, "disk_error:No space left on device\r\ndisk_bytes:1024\r\n");
    answer(1, "disk_busy_ms:2500\r\ndisk_bytes:2048\r\n");
    answer(2, "persist_age_ms:30000\r\npersist_overdue_ms:28000\r\n");
    answer(3, "loading_loaded_perc:40\r\nrecovery_waiting_slots:0\r\nrecovery_stuck_slots:0\r\n");
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 4);
    shown_expect(shown, "persist everysec, 3.0k bytes on disk, as of 30 s ago\n");
    shown_expect(shown, "node 01ab0000 (n1:7001) disk: No space left on device\n");
    shown_expect(shown, "node 02ab0000 (n2:7002) has waited 2.5 s for its disk\n");
    shown_expect(shown, "node 04ab0000 (n4:7004) is loading its files: 40 %\n");
    shown_expect(shown, "what is on disk is older than the mode allows\n");
    shown_expect_fits(shown);
    end();
}
END_TEST

/* `_i`: the cluster's level has TORC.RECOVER KEEP-OLDER. */
START_TEST(says_what_it_would_cost_to_forget_a_node)
{
    struct view *whole = made_view(3, 3, 2, 0);
    struct view *made = view_clone(whole);
    view_release(whole);
    made->epoch = 9;
    made->level = FEATURE_LEVEL;
    made->persistence = (struct persistence){.mode = PERSIST_EVERYSEC, .on_epoch = 2};
    made->nodes[0].status = NODE_SYNCING;
    made->nodes[2].status = NODE_DOWN;
    made->nodes[0].last_up = 5;
    made->nodes[2].last_up = 8;
    ck_assert_int_eq(view_seal(made), 0);
    begin(made);
    const char *shown = render(false);
    char line[80];
    (void)snprintf(line, sizeof(line), "of node 03ab0000, %u slots would begin empty\n",
                   summary.slots_without_owner);
    shown_expect(shown, line);
    shown_expect(shown, "TORC.RECOVER KEEP-OLDER 03ab0000");
    ck_assert_ptr_null(strstr(shown, "wait for node 01ab0000")); /* which is intact */
    ck_assert_ptr_null(strstr(shown, "its share is"));
    ck_assert_ptr_null(strstr(shown, "if all"));
    shown_expect_fits(shown);
    end();
}
END_TEST

/* The last two of five nodes have gone down together. `_i`: they are two of the three voters. */
START_TEST(advises_on_several_nodes_that_are_down)
{
    struct view *whole = made_view(3, 5, 2, 0);
    struct view *made = view_clone(whole);
    view_release(whole);
    made->epoch = 9;
    made->level = FEATURE_LEVEL;
    made->persistence = (struct persistence){.mode = PERSIST_EVERYSEC, .on_epoch = 2};
    for (made->voter_count = 0; made->voter_count < 3; made->voter_count++) {
        made->voters[made->voter_count] = made->nodes[made->voter_count + (_i ? 2 : 0)].id;
    }
    made->nodes[3].status = made->nodes[4].status = NODE_DOWN;
    made->nodes[3].last_up = made->nodes[4].last_up = 8;
    ck_assert_int_eq(view_seal(made), 0);
    begin(made);
    const char *shown = render(false);
    char line[80];
    (void)snprintf(line, sizeof(line), "all 2 down nodes are forgotten, %u slots would",
                   summary.slots_without_owner);
    shown_expect(shown, _i ? "Start all 5 nodes" : line);
    ck_assert_ptr_null(strstr(shown, _i ? "begin empty" : "Start all"));
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(warns_of_leases_versions_and_clocks)
{
    begin_answered(made_view(3, 3, 2, 0));
    answer(0, "lease_ms_left:0\r\n");
    answer(1, "torc_version:0.2.0\r\n");
    answer(2, "server_time_usec:1700000002500000\r\n");
    summary.asked_ms = 20;
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 3);
    shown_expect(shown, "node 01ab0000 (n1:7001) has no lease: it serves nothing\n");
    shown_expect(shown, "mixed versions: 0.1.0 and 0.2.0\n");
    shown_expect(shown, "node 03ab0000 (n3:7003) has a clock 2.5 s ahead\n");
    shown_expect_fits(shown);
    end();
    /* Asking took so long that the clock may well be right. */
    begin_answered(made_view(3, 3, 2, 0));
    answer(2, "server_time_usec:1700000002500000\r\n");
    summary.asked_ms = 1600;
    (void)render(false);
    ck_assert_uint_eq(warning_count(), 0);
    end();
}
END_TEST

START_TEST(warns_of_bytes_only_where_there_are_many)
{
    begin_answered(made_view(3, 3, 2, 0));
    answer(0, "used_memory:300000000\r\n");
    shown_expect(render(false), "node 01ab0000 (n1:7001) holds 286 MiB of data, but its share is ");
    ck_assert_uint_eq(warning_count(), 1);
    ck_assert_double_gt(summary.imbalance.bytes, 0.5);
    end();
    begin_answered(made_view(3, 3, 2, 0));
    for (size_t i = 0; i < 3; i++) {
        answer(i, i == 0 ? "used_memory:3000\r\n" : "used_memory:1000\r\n");
    }
    (void)render(false);
    ck_assert_uint_eq(warning_count(), 0);
    ck_assert_double_gt(summary.imbalance.bytes, 0.5);
    end();
}
END_TEST

/* Weights that rebalance has chosen are no imbalance of bytes, and weights that were asked for
 * neither. */
START_TEST(due_is_the_weight_in_the_ring_or_the_one_asked_for)
{
    for (int chosen = 0; chosen < 2; chosen++) {
        struct view *plain = made_view(3, 3, 1, 0);
        struct view *made = view_clone(plain);
        view_release(plain);
        made->nodes[0].weight_current = made->nodes[0].weight_target = 2 * WEIGHT_UNIT;
        made->nodes[0].weight_asked = WEIGHT_UNIT;
        ck_assert_int_eq(view_seal(made), 0);
        begin_answered(made);
        answer(0, chosen ? "used_memory:104857600\r\n" : "used_memory:209715200\r\n");
        (void)render(false);
        ck_assert_uint_eq(warning_count(), 0);
        ck_assert_double_eq_tol(summary.imbalance.bytes, 0, 1e-9);
        end();
    }
}
END_TEST

START_TEST(many_warnings_of_one_kind_are_counted)
{
    begin(made_view(3, 12, 2, 0));
    for (size_t i = 0; i < 9; i++) {
        info_read(&summary.nodes[i].info, BYTES_LITERAL(""));
    }
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 6);
    shown_expect(shown, "(n5:7005) does not answer\nwarning: 4 more do not answer\n");
    end();
}
END_TEST

START_TEST(many_nodes_fit_and_are_in_order)
{
    struct view *plain = made_view(3, 100, 3, 7);
    struct view *made = view_clone(plain);
    view_release(plain);
    for (size_t i = 0; i < made->node_count; i++) {
        (void)snprintf(made->nodes[i].host, sizeof(made->nodes[i].host), "192.168.100.%zu",
                       200 - i);
        (void)snprintf(made->nodes[i].zone, sizeof(made->nodes[i].zone), "zone-%zu", 12 - i / 10);
    }
    ck_assert_int_eq(view_seal(made), 0);
    begin_answered(made);
    for (int unicode = 0; unicode < 2; unicode++) {
        ck_assert_int_eq(summary_judge(&summary), 0);
        render_status(&text, &summary, NULL, (struct look){.unicode = unicode != 0});
        const char *shown = shown_text(&text);
        shown_expect_fits(shown);
        const char *third = strstr(shown, "zone-3");
        ck_assert_ptr_nonnull(third);
        ck_assert(third < strstr(shown, "zone-12")); /* as numbers */
        ck_assert(strstr(shown, "100.101:") < strstr(shown, "100.110:"));
        ck_assert_ptr_nonnull(strstr(shown, unicode ? "███" : "###"));
        buf_reset(&text, 0);
    }
    end();
}
END_TEST

START_TEST(a_change_under_way_is_shown)
{
    struct view *plain = made_view(3, 3, 2, 0);
    struct view *made = view_clone(plain);
    view_release(plain);
    made->changing = true;
    made->nodes[2].weight_target = 0;
    made->nodes[2].removing = true;
    for (uint16_t slot = 0; slot < 8000; slot++) {
        view_set_slot_moved(made, slot);
    }
    ck_assert_int_eq(view_seal(made), 0);
    begin_answered(made);
    const char *shown = render(false);
    char line[100];
    (void)snprintf(line, sizeof(line), "a change is under way: %u of %u slots have moved",
                   summary.progress.slots_moved, summary.progress.slots_total);
    shown_expect(shown, line);
    shown_expect(shown, " removing ");
    ck_assert_uint_gt(summary.progress.slots_moved, 4000);
    ck_assert_uint_lt(summary.progress.slots_moved, summary.progress.slots_total);
    ck_assert_uint_lt(summary.progress.slots_total, SLOT_COUNT);
    ck_assert_uint_eq(warning_count(), 0); /* it is there to change the balance */
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(slots_of_keys)
{
    char *keys[] = {"foo", "a\xff\n", "0123456789012345678901234567890123456789"};
    begin(made_view(3, 3, 2, 0));
    render_slots(&text, view, keys, 3);
    const char *shown = shown_text(&text);
    uint16_t owners[COPIES_MAX];
    char line[128];
    ck_assert_uint_eq(view_owners(view, 12182, owners), 2);
    /* Node i of a made view listens at "n<i+1>:700<i+1>". */
    (void)snprintf(line, sizeof(line), "12182 n%u:700%u               n%u:700%u\n", owners[0] + 1u,
                   owners[0] + 1u, owners[1] + 1u, owners[1] + 1u);
    shown_expect(shown, line);
    shown_expect(shown, "a\\xff\\x0a ");
    shown_expect(shown, "012345678901234567890123456~ ");
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(json_of_the_status)
{
    begin(made_view(3, 3, 2, 2));
    info_read(&summary.nodes[1].info, BYTES_LITERAL(""));
    ck_assert_int_eq(summary_judge(&summary), 0);
    json_t *json = render_status_json(&summary, NULL);
    ck_assert_ptr_nonnull(json);
    ck_assert_str_eq(json_string_value(json_object_get(json, "cluster")), "made");
    ck_assert_int_eq(json_integer_value(json_object_get(json, "epoch")), 3);
    ck_assert_uint_eq(json_array_size(json_object_get(json, "nodes")), 3);
    ck_assert_uint_eq(json_array_size(json_object_get(json, "warnings")), warning_count());
    const json_t *node = json_array_get(json_object_get(json, "nodes"), 1);
    ck_assert_str_eq(json_string_value(json_object_get(node, "status")), "down");
    ck_assert(json_is_null(json_object_get(node, "keys")));
    node = json_array_get(json_object_get(json, "nodes"), 0);
    ck_assert_int_eq(json_integer_value(json_object_get(node, "memory_bytes")), 123456);
    ck_assert_int_eq(json_integer_value(json_object_get(node, "direct_port")), 8001);
    json_decref(json);
    end();
}
END_TEST

START_TEST(json_of_slots)
{
    char *keys[] = {"foo", "\xff"};
    begin(made_view(3, 3, 2, 0));
    json_t *json = render_slots_json(view, keys, 2);
    ck_assert_uint_eq(json_array_size(json), 2);
    const json_t *foo = json_array_get(json, 0);
    ck_assert_int_eq(json_integer_value(json_object_get(foo, "slot")), 12182);
    ck_assert(json_is_object(json_object_get(foo, "primary")));
    ck_assert_uint_eq(json_array_size(json_object_get(foo, "replicas")), 1);
    ck_assert_str_eq(json_string_value(json_object_get(json_array_get(json, 1), "key")), "\\xff");
    json_decref(json);
    end();
    begin(made_view(3, 1, 1, 1));
    json = render_slots_json(view, keys, 1);
    ck_assert(json_is_null(json_object_get(json_array_get(json, 0), "primary")));
    json_decref(json);
    end();
}
END_TEST

static void step_groups(void)
{
    const struct key_groups *next = key_groups_next(view->groups, GROUPS_NO_FAILURE);
    key_groups_release(view->groups);
    view->groups = next;
}

START_TEST(key_groups_are_shown_while_they_change)
{
    const struct bytes prefixes[] = {
        BYTES_LITERAL("a b"),
        BYTES_LITERAL("one-prefix-that-is-too-long-to-fit-behind-the-columns:")};
    const struct group_proposal proposal = {BYTES_LITERAL("jobs"), prefixes, 2, true, false};
    char why[GROUPS_WHY_SIZE];
    begin(made_view(3, 3, 2, 0));
    ck_assert_int_eq(key_groups_begin(NULL, &proposal, &view->groups, why), 0);
    const struct group_plan plan = {
        .view = view,
        .proposal = &proposal,
        .next = view->groups,
        .moved = {.keys = 2000000, .bytes = 100000000, .scanned = 3000000},
        .is_measured = true};
    render_group_plan(&text, &plan);
    step_groups();
    step_groups();
    render_groups(&text, view, (struct look){0});
    step_groups();
    render_groups(&text, view, (struct look){0});
    const char *shown = render(false);
    shown_expect(shown, "Requests for them wait for about 12 s.");
    shown_expect(shown, "no key groups.\nthe key group jobs is changing (step: copy)\n");
    shown_expect(shown, " yes  'a b'\n  one-prefix-");
    shown_expect(shown, "\nkey groups: jobs\nthe key group jobs is changing (step: switch)\n");
    shown_expect_fits(shown);
    json_t *json = render_status_json(&summary, NULL);
    const json_t *change = json_object_get(json, "group_change");
    ck_assert_str_eq(json_string_value(json_object_get(change, "step")), "switch");
    ck_assert_uint_eq(json_array_size(json_object_get(change, "prefixes")), 2);
    json_decref(json);
    end();
}
END_TEST

static void begin_with_slow_node(enum node_status status, bool set_aside)
{
    struct view *plain = made_view(3, 3, 2, status == NODE_DOWN ? 2 : 0);
    struct view *made = view_clone(plain);
    made->level = FEATURE_LEVEL;
    made->nodes[1].trouble = (struct trouble){.kind = TROUBLE_SLOW,
                                              .set_aside = set_aside,
                                              .witnesses = 2,
                                              .wait_ms = 103,
                                              .usual_ms = 1,
                                              .return_after_s = set_aside ? 10 : 0};
    ck_assert_int_eq(view_seal(made), 0);
    view_release(plain);
    begin(made);
}

/* The other nodes lead more than their share, which is no second warning. */
START_TEST(warns_of_a_node_that_is_set_aside)
{
    begin_with_slow_node(NODE_UP, true);
    const char *shown = render(false);
    ck_assert_uint_eq(warning_count(), 1);
    shown_expect(shown, "n2:7002 aside ");
    shown_expect(
        shown, "warning: node 02ab0000 (n2:7002) is slow: 2 nodes waited 103 ms for it, and used\n"
               "         to wait 1 ms. It is set aside, and leads no slots until it has been\n"
               "         well for 10 s\n"
               "         Check its link and its CPU: `torc-ring links` shows the delays.\n");
    shown_expect_fits(shown);
    json_t *json = render_status_json(&summary, NULL);
    json_t *nodes = json_object_get(json, "nodes");
    json_t *trouble = json_object_get(json_array_get(nodes, 1), "trouble");
    ck_assert(json_is_null(json_object_get(json_array_get(nodes, 0), "trouble")));
    ck_assert_str_eq(json_string_value(json_object_get(trouble, "kind")), "slow");
    ck_assert_int_eq(json_integer_value(json_object_get(trouble, "wait_ms")), 103);
    ck_assert_uint_eq(json_array_size(json_object_get(json, "warnings")), 1);
    json_decref(json);
    end();
}
END_TEST

START_TEST(an_excluded_node_is_not_called_down)
{
    begin_with_slow_node(NODE_DOWN, true);
    const char *shown = render(false);
    shown_expect(shown, "n2:7002 excluded ");
    shown_expect(shown, "It is excluded, and returns");
    ck_assert_ptr_null(strstr(shown, "down"));
    shown_expect_fits(shown);
    end();
}
END_TEST

START_TEST(the_shortest_replace_after_counts)
{
    static const struct {
        const char *first, *second;
        uint64_t seconds;
    } cases[] = {{"replace_after:0", "replace_after:0", 0},
                 {"replace_after:0", "replace_after:600", 600},
                 {"replace_after:7200", "replace_after:600", 600},
                 {"", "replace_after:7200", 7200},
                 {"", "", INFO_UNKNOWN}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char info[100];
        begin(made_view(3, 3, 2, 3));
        for (size_t node = 0; node < 2; node++) {
            (void)snprintf(info, sizeof(info), "used_memory:1\r\n%s\r\n",
                           node == 0 ? cases[i].first : cases[i].second);
            summary_read_info(&summary, node, bytes_of(info));
        }
        ck_assert_uint_eq(summary_replace_after_s(&summary), cases[i].seconds);
        end();
    }
}
END_TEST

START_TEST(says_which_option_keeps_a_slow_node_in)
{
    begin_with_slow_node(NODE_UP, false);
    summary_read_info(&summary, 0, BYTES_LITERAL("used_memory:1\r\nslow_node_ms:0\r\n"));
    const char *shown = render(false);
    shown_expect(shown, "n2:7002 slow ");
    shown_expect(shown, "It is not set aside, because --slow-node-ms is 0\n");
    ck_assert_uint_eq(warning_count(), 1);
    end();
}
END_TEST

START_TEST(advises_to_drain_a_slow_node_whose_copies_are_needed)
{
    begin_with_slow_node(NODE_UP, true);
    summary_read_info(&summary, 0, BYTES_LITERAL("used_memory:1\r\nslow_node_copies_min:2\r\n"));
    const char *shown = render(false);
    shown_expect(shown, "It is not excluded, because the cluster keeps keys");
    shown_expect(shown, "torc-ring -s n1:7001 drain n2:7002\n");
    shown_expect_fits(shown);
    end();
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("ring_status");
    tcase_add_test(tests, warns_of_a_node_that_is_set_aside);
    tcase_add_test(tests, an_excluded_node_is_not_called_down);
    tcase_add_test(tests, the_shortest_replace_after_counts);
    tcase_add_test(tests, says_which_option_keeps_a_slow_node_in);
    tcase_add_test(tests, advises_to_drain_a_slow_node_whose_copies_are_needed);
    tcase_add_test(tests, counts_a_healthy_cluster);
    tcase_add_test(tests, warns_of_a_node_that_is_down);
    tcase_add_test(tests, says_how_many_slots_wait_for_a_node);
    tcase_add_loop_test(tests, takes_only_a_whole_bitmap_of_current_slots, 0, 4);
    tcase_add_test(tests, joins_the_advice_of_the_nodes);
    tcase_add_test(tests, warns_of_slots_without_owner);
    tcase_add_test(tests, warns_of_too_few_nodes_for_the_copies);
    tcase_add_test(tests, a_lone_node_is_healthy_without_a_replica);
    tcase_add_test(tests, warns_of_imbalance);
    tcase_add_test(tests, warns_of_a_node_that_does_not_answer);
    tcase_add_test(tests, long_names_are_cut);
    tcase_add_loop_test(tests, says_what_the_loss_of_a_zone_would_do, 0, 4);
    tcase_add_test(tests, shows_what_each_node_has);
    tcase_add_test(tests, who_answers_for_a_dead_node_is_counted_once);
    tcase_add_test(tests, warns_once_of_two_processes_with_one_identity);
    tcase_add_test(tests, warns_of_disks_and_of_old_files);
    tcase_add_loop_test(tests, says_when_too_few_voters_can_write_to_decide_a_view, 0, 2);
    tcase_add_test(tests, warns_of_state_directories_and_of_file_systems_that_cannot_sync);
    tcase_add_test(tests, says_what_it_would_cost_to_forget_a_node);
    tcase_add_loop_test(tests, advises_on_several_nodes_that_are_down, 0, 2);
    tcase_add_test(tests, warns_of_leases_versions_and_clocks);
    tcase_add_test(tests, warns_of_bytes_only_where_there_are_many);
    tcase_add_test(tests, due_is_the_weight_in_the_ring_or_the_one_asked_for);
    tcase_add_test(tests, many_warnings_of_one_kind_are_counted);
    tcase_add_test(tests, many_nodes_fit_and_are_in_order);
    tcase_add_test(tests, a_change_under_way_is_shown);
    tcase_add_test(tests, key_groups_are_shown_while_they_change);
    tcase_add_test(tests, slots_of_keys);
    tcase_add_test(tests, json_of_the_status);
    tcase_add_test(tests, json_of_slots);
    Suite *suite = suite_create("client/ring_status");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
