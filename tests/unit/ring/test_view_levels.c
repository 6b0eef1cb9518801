/* One view in the forms of different feature levels. */
#include "base/error.h"
#include "ring/view/view.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

/* What release 0.1.0 wrote for the view of make_view(). */
static const char released_hex[] =
    "03000700000000000000c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c10400746f726302d00700"
    "00050000000000000000020001000000000000000000000000000000000000000b00000000000000"
    "080031302e302e302e31eb18ec18901ffb3f01006101020000000000000000e8030000e803000002"
    "000000000000000000000000000000000000000c00000000000000030074776feb18ec18901ffb3f"
    "000003090600000000000000f4010000e80300000101000000000000000000000000000000000000"
    "0001000909000000000000000000000000000000000000";

static struct view *make_view(uint16_t level)
{
    struct view *view = view_create();
    struct view_node up = {.id = {{1}},
                           .incarnation = 11,
                           .host = "10.0.0.1",
                           .client_port = 6379,
                           .direct_port = 6380,
                           .http_port = 8080,
                           .bus_port = 16379,
                           .zone = "a",
                           .status = NODE_UP,
                           .preferred = true,
                           .weight_asked = 1000,
                           .weight_current = 1000,
                           .weight_target = 1000};
    struct view_node down = {.id = {{2}},
                             .incarnation = 12,
                             .host = "two",
                             .client_port = 6379,
                             .direct_port = 6380,
                             .http_port = 8080,
                             .bus_port = 16379,
                             .status = NODE_DOWN,
                             .leaving = true,
                             .lost = true,
                             .last_up = 6,
                             .weight_asked = 500,
                             .weight_current = 1000,
                             .weight_target = 1000};
    view->epoch = 7;
    view->level = level;
    memset(view->cluster_id.bytes, 0xc1, NODE_ID_SIZE);
    strcpy(view->cluster_name, "torc");
    view->copies = 2;
    view->lease_ms = 2000;
    view->settled_epoch = 5;
    ck_assert_int_eq(view_put_node(view, &up), 0);
    ck_assert_int_eq(view_put_node(view, &down), 0);
    view->voters[0] = up.id;
    view->voter_count = 1;
    ck_assert_int_eq(view_note_removed(view, &(struct node_id){{9, 9}}), 0);
    return view;
}

static struct buf encode_for(const struct view *view, uint16_t reader_level)
{
    struct buf out = {0};
    view_encode_for(view, reader_level, &out);
    ck_assert(!out.failed);
    return out;
}

static struct buf released_bytes(void)
{
    struct buf out = {0};
    for (const char *at = released_hex; *at != '\0'; at += 2) {
        char digits[3] = {at[0], at[1], '\0'};
        char byte = (char)strtoul(digits, NULL, 16);
        buf_append(&out, &byte, 1);
    }
    return out;
}

static struct view *decode(const struct buf *bytes)
{
    struct view *view = NULL;
    ck_assert_int_eq(view_decode(&view, buf_bytes(bytes), NULL), 0);
    return view;
}

/* Decodes, and gives the same bytes again. */
static void expect_stable(const struct buf *bytes)
{
    struct view *view = decode(bytes);
    struct buf again = {0};
    view_encode(view, &again);
    ck_assert(bytes_equal(buf_bytes(&again), buf_bytes(bytes)));
    buf_deinit(&again);
    view_release(view);
}

START_TEST(level_0_is_written_as_it_was_released)
{
    struct view *view = make_view(0);
    struct buf released = released_bytes();
    ck_assert_int_eq(view_seal(view), 0);
    for (uint16_t reader = 0; reader < 3; reader++) {
        struct buf now = encode_for(view, reader);
        ck_assert(bytes_equal(buf_bytes(&now), buf_bytes(&released)));
        buf_deinit(&now);
    }
    struct view *back = decode(&released);
    ck_assert_uint_eq(back->level, 0);
    ck_assert(!back->outline);
    expect_stable(&released);
    view_release(back);
    buf_deinit(&released);
    view_release(view);
}
END_TEST

START_TEST(from_level_1_on_the_view_says_its_level)
{
    static const uint16_t levels[] = {1, 2, UINT16_MAX};
    for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++) {
        struct view *view = make_view(levels[i]);
        ck_assert_int_eq(view_seal(view), 0);
        struct buf bytes = encode_for(view, levels[i]);
        ck_assert_uint_eq((uint8_t)buf_head(&bytes)[0], 4);
        struct view *back = decode(&bytes);
        ck_assert_uint_eq(back->level, levels[i]);
        ck_assert(!back->outline);
        ck_assert_uint_eq(back->removed_count, 1);
        struct view *clone = view_clone(back);
        ck_assert_uint_eq(clone->level, levels[i]);
        expect_stable(&bytes);
        view_release(clone);
        view_release(back);
        buf_deinit(&bytes);
        view_release(view);
    }
}
END_TEST

START_TEST(what_level_1_added_is_written_from_level_1_on)
{
    struct view *view = make_view(1);
    view->keeps_older = true;
    view->nodes[1].left_out = true;
    struct view *lower = view_clone(view);
    lower->level = 0;
    ck_assert_int_eq(view_seal(lower), TORC_EINVAL);
    lower->keeps_older = false;
    ck_assert_int_eq(view_seal(lower), TORC_EINVAL);
    lower->nodes[1].left_out = false;
    ck_assert_int_eq(view_seal(lower), 0);
    ck_assert_int_eq(view_seal(view), 0);
    for (uint16_t reader = 0; reader < 2; reader++) {
        struct buf bytes = encode_for(view, reader);
        struct view *back = decode(&bytes);
        ck_assert_int_eq(back->keeps_older, reader == 1);
        ck_assert_int_eq(back->nodes[1].left_out, reader == 1);
        expect_stable(&bytes);
        view_release(back);
        buf_deinit(&bytes);
    }
    view_release(lower);
    view_release(view);
}
END_TEST

/* They get what they read, and the others see that it is not the view itself. */
START_TEST(readers_of_level_0_get_an_outline)
{
    struct view *view = make_view(1);
    for (unsigned i = 1; i < REMOVED_MAX; i++) { /* full but for one, then full */
        ck_assert_int_eq(view_note_removed(view, &(struct node_id){{7, (uint8_t)i}}), 0);
    }
    for (size_t full = 0; full < 2; full++) {
        struct view *sealed = view_clone(view);
        sealed->removed_count -= 1 - full;
        ck_assert_int_eq(view_seal(sealed), 0);
        struct buf bytes = encode_for(sealed, 0);
        ck_assert_uint_eq((uint8_t)buf_head(&bytes)[0], 3);
        struct view *back = decode(&bytes);
        ck_assert_uint_eq(back->level, 0);
        ck_assert(back->outline);
        ck_assert_uint_eq(back->node_count, 2);
        ck_assert_uint_eq(back->removed_count, REMOVED_MAX - 1);
        ck_assert(view_was_removed(back, &(struct node_id){{7, REMOVED_MAX - 2}}));
        expect_stable(&bytes);
        view_release(back);
        buf_deinit(&bytes);
        view_release(sealed);
    }
    view_release(view);
}
END_TEST

START_TEST(no_view_has_two_encodings)
{
    struct view *view = make_view(1);
    ck_assert_int_eq(view_seal(view), 0);
    struct buf bytes = encode_for(view, 1);
    struct view *back = NULL;
    char *level = buf_head(&bytes) + buf_size(&bytes) - 2;
    level[0] = 0;
    ck_assert_int_eq(view_decode(&back, buf_bytes(&bytes), NULL), TORC_ECORRUPT);
    level[0] = 1;
    buf_head(&bytes)[0] = 3; /* with the level still behind it */
    ck_assert_int_eq(view_decode(&back, buf_bytes(&bytes), NULL), TORC_ECORRUPT);
    buf_head(&bytes)[0] = 6;
    ck_assert_int_eq(view_decode(&back, buf_bytes(&bytes), NULL), TORC_EVERSION);
    buf_deinit(&bytes);

    bytes = encode_for(view, 0); /* an outline that says a level */
    buf_head(&bytes)[0] = 4;
    buf_append(&bytes, "\1\0", 2);
    ck_assert_int_eq(view_decode(&back, buf_bytes(&bytes), NULL), TORC_ECORRUPT);
    buf_deinit(&bytes);
    view_release(view);
}
END_TEST

START_TEST(only_readers_of_level_1_get_tls_ports)
{
    struct view *view = make_view(0);
    view->nodes[0].tls_port = 443;
    view->nodes[0].tls_direct_port = 1443;
    ck_assert_int_eq(view_seal(view), TORC_EINVAL);
    view->level = 1;
    ck_assert_int_eq(view_seal(view), 0);
    for (uint16_t reader = 0; reader < 2; reader++) {
        struct buf bytes = encode_for(view, reader);
        struct view *back = decode(&bytes);
        ck_assert_uint_eq(view_node_client_port(&back->nodes[0], true), reader == 0 ? 6379 : 443);
        ck_assert_uint_eq(view_node_direct_port(&back->nodes[0], true), reader == 0 ? 6380 : 1443);
        ck_assert_uint_eq(view_node_direct_port(&back->nodes[0], false), 6380);
        expect_stable(&bytes);
        view_release(back);
        buf_deinit(&bytes);
    }
    view_release(view);
}
END_TEST

static uint64_t outage_as_read_by(const struct view *view, uint16_t reader_level)
{
    struct view *back = NULL;
    struct buf bytes = encode_for(view, reader_level);
    ck_assert_int_eq(view_decode(&back, buf_bytes(&bytes), NULL), TORC_OK);
    const uint64_t epoch = back->outage_epoch;
    view_release(back);
    buf_deinit(&bytes);
    return epoch;
}

START_TEST(from_level_2_on_views_remember_the_last_outage)
{
    for (uint16_t level = 1; level <= 2; level++) {
        struct view *view = make_view(level);
        view->copies = 1; /* so the slots of the node that is down have no owner */
        ck_assert_int_eq(view_seal_proposal(view), TORC_OK);
        struct view *next = view_clone(view);
        next->epoch++;
        next->copies = 2;
        ck_assert_int_eq(view_seal_proposal(next), TORC_OK);
        ck_assert_uint_eq(outage_as_read_by(next, level), level == 2 ? view->epoch : 0);
        ck_assert_uint_eq(outage_as_read_by(next, 1), 0);
        view_release(next);
        view_release(view);
    }
}
END_TEST

START_TEST(only_readers_of_level_3_get_replica_ports)
{
    struct view *view = make_view(2);
    view->nodes[0].tls_replica_port = 2443;
    ck_assert_int_eq(view_seal(view), TORC_EINVAL);
    view->level = 3;
    ck_assert_int_eq(view_seal(view), 0);
    for (uint16_t reader = 0; reader <= 3; reader++) {
        struct buf bytes = encode_for(view, reader);
        struct view *back = decode(&bytes);
        ck_assert_uint_eq(view_node_replica_port(&back->nodes[0], true), reader < 3 ? 0 : 2443);
        ck_assert_uint_eq(view_node_replica_port(&back->nodes[0], false), 0);
        expect_stable(&bytes);
        view_release(back);
        buf_deinit(&bytes);
    }
    view_release(view);
}
END_TEST

START_TEST(only_readers_of_level_3_get_the_address_for_clients)
{
    struct view *view = make_view(2);
    strcpy(view->nodes[0].client_ip, "10.9.8.7");
    ck_assert_int_eq(view_seal(view), TORC_EINVAL);
    view->level = 3;
    ck_assert_int_eq(view_seal(view), 0);
    for (uint16_t reader = 0; reader <= 3; reader++) {
        struct buf bytes = encode_for(view, reader);
        struct view *back = decode(&bytes);
        ck_assert_str_eq(view_node_client_host(&back->nodes[0]),
                         reader < 3 ? view->nodes[0].host : "10.9.8.7");
        expect_stable(&bytes);
        view_release(back);
        buf_deinit(&bytes);
    }
    view_release(view);
}
END_TEST

static struct view *make_troubled_view(uint16_t level)
{
    struct view *view = make_view(level);
    view->nodes[0].trouble = (struct trouble){TROUBLE_SLOW, false, 2, 300, 1, 0};
    view->nodes[1].trouble = (struct trouble){TROUBLE_UNSTABLE, true, 4, 0, 0, 600};
    return view;
}

START_TEST(only_readers_of_level_5_get_troubles)
{
    struct view *view = make_troubled_view(4);
    ck_assert_int_ne(view_seal(view), 0);
    view->level = 5;
    ck_assert_int_eq(view_seal(view), 0);
    for (uint16_t reader = 0; reader <= 5; reader++) {
        struct buf bytes = encode_for(view, reader);
        struct view *back = decode(&bytes);
        for (size_t i = 0; i < view->node_count; i++) {
            const struct trouble expected =
                reader < 5 ? (struct trouble){0} : view->nodes[i].trouble;
            ck_assert_mem_eq(&back->nodes[i].trouble, &expected, sizeof(expected));
        }
        expect_stable(&bytes);
        view_release(back);
        buf_deinit(&bytes);
    }
    view_release(view);
}
END_TEST

START_TEST(invalid_troubles_are_refused)
{
    enum { TROUBLE_SIZE = 12, FIRST = 2, SECOND = FIRST + TROUBLE_SIZE };
    /* Offsets from the count of the troubles, which end this view. */
    static const struct {
        size_t at, size;
        char value;
    } patches[] = {
        {0, FIRST, 0},                                            /* no trouble */
        {FIRST, SECOND + TROUBLE_SIZE, 1},                        /* a node twice */
        {SECOND, SECOND + TROUBLE_SIZE, 2},                       /* no such node */
        {FIRST + 2, SECOND + TROUBLE_SIZE, TROUBLE_NONE},         /* its kind */
        {FIRST + 2, SECOND + TROUBLE_SIZE, TROUBLE_UNSTABLE + 1}, /* likewise */
        {FIRST + 3, SECOND + TROUBLE_SIZE, 2},                    /* set aside */
        {0, SECOND + TROUBLE_SIZE - 1, 2},                        /* cut short */
    };
    struct view *view = make_troubled_view(5);
    ck_assert_int_eq(view_seal(view), 0);
    for (size_t i = 0; i < sizeof(patches) / sizeof(patches[0]); i++) {
        struct buf bytes = encode_for(view, 5);
        const size_t start = buf_size(&bytes) - SECOND - TROUBLE_SIZE;
        ck_assert_int_eq(buf_head(&bytes)[start], 2);
        buf_head(&bytes)[start + patches[i].at] = patches[i].value;
        struct view *back = NULL;
        const struct bytes input = {buf_head(&bytes), start + patches[i].size};
        ck_assert_msg(view_decode(&back, input, NULL) == TORC_ECORRUPT, "patch %zu", i);
        buf_deinit(&bytes);
    }
    view_release(view);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("view_levels");
    TCase *tests = tcase_create("core");
    tcase_add_test(tests, level_0_is_written_as_it_was_released);
    tcase_add_test(tests, from_level_1_on_the_view_says_its_level);
    tcase_add_test(tests, what_level_1_added_is_written_from_level_1_on);
    tcase_add_test(tests, readers_of_level_0_get_an_outline);
    tcase_add_test(tests, no_view_has_two_encodings);
    tcase_add_test(tests, only_readers_of_level_1_get_tls_ports);
    tcase_add_test(tests, from_level_2_on_views_remember_the_last_outage);
    tcase_add_test(tests, only_readers_of_level_3_get_replica_ports);
    tcase_add_test(tests, only_readers_of_level_3_get_the_address_for_clients);
    tcase_add_test(tests, only_readers_of_level_5_get_troubles);
    tcase_add_test(tests, invalid_troubles_are_refused);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
