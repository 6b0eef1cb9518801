/* Large requests and responses on a link: they go in parts, and others between them. */
#include "node/bus/parts.h"
#include "tests/unit/bus/link_fixture.h"

/* Reads one part of a large request, and says so. True: *whole is complete. */
static bool peer_reads_part(struct fixture *fixture, struct parts **parts, struct frame *whole)
{
    struct frame frame;
    struct buf out = {0};
    size_t used = 0;
    TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
    ck_assert_uint_eq(frame.kind, FRAME_PART);
    bool complete = frame_join(parts, &frame, whole) == TORC_OK;
    buf_consume(&fixture->in, used);
    const struct frame taken = {.kind = FRAME_TAKEN, .slot = FRAME_NO_SLOT, .id = frame.id};
    frame_encode(&out, &taken);
    peer_writes(fixture, &out);
    return complete;
}

START_TEST(test_large_requests_hold_nobody_up)
{
    struct fixture *fixture = setup();
    struct test_request small;
    struct test_request large = {.request = {.deadline_ms = UINT64_MAX, .done = on_done}};
    struct frame frame;
    struct parts *parts = NULL;
    size_t used = 0;
    const size_t size = 1536 * 1024; /* more than is under way at a time */
    char *command = calloc(1, size);
    peer_responds(fixture, begin(fixture, &small), 0, "");
    TURN_UNTIL(fixture, small.done == 1);
    ck_assert_int_eq(link_send(&fixture->link, &large.request, 5, 0, BYTES_LITERAL("name"),
                               (struct bytes){command, size}),
                     TORC_OK);
    transports_send(&fixture->transports);
    ck_assert_int_eq(send_request(fixture, &small, 6), TORC_OK);
    transports_send(&fixture->transports);
    unsigned before = 0;
    TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
    while (frame.kind == FRAME_PART) { /* its beginning was under way */
        ck_assert_int_eq(frame_join(&parts, &frame, &frame), TORC_EAGAIN);
        before++;
        TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
    }
    ck_assert(bytes_equal(frame.payload, BYTES_LITERAL("command")));
    buf_consume(&fixture->in, used);
    ck_assert_uint_lt(before, 6);
    struct buf out = {0};
    for (; before > 0; before--) {
        frame = (struct frame){.kind = FRAME_TAKEN, .slot = FRAME_NO_SLOT};
        frame_encode(&out, &frame);
    }
    peer_writes(fixture, &out);
    while (!peer_reads_part(fixture, &parts, &frame)) {
    }
    ck_assert_uint_eq(frame.payload.size, size + 4);
    ck_assert_uint_eq(frame.slot, 5);
    parts_deinit(&parts);
    peer_responds(fixture, large.request.id, 0, "large");
    TURN_UNTIL(fixture, large.done == 1);
    ck_assert_str_eq(large.reply, "large");
    free(command);
    teardown(fixture);
}
END_TEST

START_TEST(test_a_response_comes_in_parts)
{
    struct fixture *fixture = setup();
    struct test_request request;
    struct outgoing outgoing = {0};
    struct buf out = {0};
    uint64_t left;
    const struct frame response = {.kind = FRAME_RESPONSE,
                                   .slot = FRAME_NO_SLOT,
                                   .id = begin(fixture, &request),
                                   .payload = BYTES_LITERAL("+large")};
    struct bytes body = {calloc(1, REQUEST_LARGE), REQUEST_LARGE};
    ck_assert_int_eq(outgoing_add(&outgoing, &response, body), TORC_OK);
    while (outgoing_next(&outgoing, &out, &left)) {
        struct frame frame;
        size_t used = 0;
        ck_assert_uint_eq(request.done, 0);
        peer_writes(fixture, &out);
        TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
        ck_assert_uint_eq(frame.kind, FRAME_TAKEN);
        buf_consume(&fixture->in, used);
        outgoing_taken(&outgoing);
    }
    TURN_UNTIL(fixture, request.done == 1);
    ck_assert_str_eq(request.reply, "+large");
    ck_assert_ptr_null(fixture->link.parts);
    free((void *)(uintptr_t)body.data);
    teardown(fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("link_parts");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_large_requests_hold_nobody_up);
    tcase_add_test(tests, test_a_response_comes_in_parts);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
