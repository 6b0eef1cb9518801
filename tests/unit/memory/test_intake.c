/* How large requests share what there is for them: at a node that is put together in memory. */
#include "node/memory/intake.h"

#include "tests/unit/node/support/fake_node.h"

#include <check.h>

#define LIMIT (UINT64_C(1) << 30)
#define HALF (LIMIT / 5) /* two of them are more than the total, which is 30 % */

static struct fake_node *fake;

static void setup(void)
{
    fake = fake_node_create();
    struct fake_view view = {.epoch = 1, .copies = 1, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    atomic_store(&fake->node.config.memory_bytes_max, LIMIT);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

struct upload {
    struct reservation reservation;
    struct ledger_waiter waiter;
};

static enum intake_answer ask(struct upload *upload, enum account account, uint64_t size)
{
    return intake_ask(&fake->worker, &upload->reservation, account, size, &upload->waiter);
}

static void release(struct upload *upload)
{
    ledger_release(&fake->node, &upload->reservation);
}

static void expect_empty_ledger(void)
{
    const struct ledger *ledger = &fake->node.ledger;
    for (int account = 0; account < ACCOUNTS; account++) {
        ck_assert_uint_eq(ledger_balance(ledger, (enum account)account), 0);
        ck_assert(!ledger->accounts[account].is_overdrawn);
        ck_assert_ptr_null(ledger->accounts[account].queue);
    }
    ck_assert(!ledger_has_waiters(ledger));
    ck_assert_uint_eq(atomic_load(&ledger->filled), 0);
    ck_assert_uint_eq(atomic_load(&ledger->buffered), 0);
}

START_TEST(requests_share_a_total)
{
    struct upload first = {0};
    struct upload second = {0};
    ck_assert_int_eq(ask(&first, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_READ);
    ck_assert_int_eq(ask(&second, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_WAIT);
    ck_assert(ledger_has_waiters(&fake->node.ledger));
    /* The first one turns out to be larger. If it waited as well, neither would ever end. */
    ck_assert_int_eq(ask(&first, ACCOUNT_CLIENT_REQUESTS, 2 * HALF), INTAKE_READ);
    ck_assert(first.reservation.overdraws);
    ck_assert_int_eq(ask(&second, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_WAIT);
    atomic_store(&fake->worker.view_came, false);
    release(&first);
    ck_assert(atomic_load(&fake->worker.view_came)); /* it is woken */
    ck_assert_int_eq(ask(&second, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_READ);
    release(&second);
    expect_empty_ledger();
}
END_TEST

/* Else a stream of smaller requests would keep a large one waiting. */
START_TEST(requests_have_their_turns_in_order)
{
    struct upload first = {0};
    struct upload large = {0};
    struct upload small = {0};
    ck_assert_int_eq(ask(&first, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_READ);
    ck_assert_int_eq(ask(&large, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_WAIT);
    ck_assert_int_eq(ask(&small, ACCOUNT_CLIENT_REQUESTS, HALF / 10), INTAKE_WAIT);
    release(&first);
    ck_assert_int_eq(ask(&small, ACCOUNT_CLIENT_REQUESTS, HALF / 10), INTAKE_WAIT);
    if (_i == 0) {
        ck_assert_int_eq(ask(&large, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_READ);
    } else {
        ledger_stop_waiting(&fake->node, &large.waiter); /* its client has gone */
    }
    ck_assert_int_eq(ask(&small, ACCOUNT_CLIENT_REQUESTS, HALF / 10), INTAKE_READ);
    release(&large);
    release(&small);
    expect_empty_ledger();
}
END_TEST

/* Else two nodes whose clients ask for keys of the other one would wait for each other. */
START_TEST(what_other_nodes_send_does_not_wait_for_clients)
{
    struct upload uploads[ACCOUNT_EFFECTS + 1] = {0};
    for (int account = 0; account <= ACCOUNT_EFFECTS; account++) {
        ck_assert_int_eq(ask(&uploads[account], (enum account)account, HALF), INTAKE_READ);
    }
    for (int account = 0; account <= ACCOUNT_EFFECTS; account++) {
        release(&uploads[account]);
    }
    expect_empty_ledger();
}
END_TEST

/* ---- buffers ---- */

#define BUFFER (UINT64_C(1) << 20)
#define HEAD 5000

/* Fixes the resident size, so that so many bytes are free. */
static void leave_free(uint64_t bytes)
{
    struct ledger *ledger = &fake->node.ledger;
    atomic_store(&ledger->resident, ledger_mark(&fake->node, MARK_FULL) - bytes);
    atomic_store(&ledger->resident_at_us, UINT64_MAX / 2);
}

static bool reserve_buffer(struct upload *upload)
{
    const bool has_turn = ledger_reserve(&fake->node, &upload->reservation, ACCOUNT_CLIENT_BUFFERS,
                                         BUFFER, &upload->waiter);
    if (has_turn) {
        ledger_stop_waiting(&fake->node, &upload->waiter);
        ledger_fill(&fake->node, &upload->reservation, HEAD);
    }
    return has_turn;
}

START_TEST(buffers_get_what_is_free_and_one_more)
{
    struct upload uploads[4] = {0};
    leave_free(2 * BUFFER + BUFFER / 2);
    ck_assert(reserve_buffer(&uploads[0]) && reserve_buffer(&uploads[1]));
    ck_assert(!uploads[1].reservation.overdraws);
    ck_assert(reserve_buffer(&uploads[2]) && uploads[2].reservation.overdraws);
    ck_assert(!reserve_buffer(&uploads[3]));
    ck_assert(intake_is_short(&fake->node.ledger));
    ck_assert(intake_may_stall(&fake->node, &uploads[2].reservation, 0, true));
    ck_assert(!reserve_buffer(&uploads[3]));
    /* One that stalls keeps what it has sent, and loses its turn. */
    ck_assert(intake_may_stall(&fake->node, &uploads[2].reservation, 60000, true));
    ck_assert_uint_eq(uploads[2].reservation.bytes, HEAD);
    ck_assert(reserve_buffer(&uploads[3]));
    ck_assert(!intake_is_short(&fake->node.ledger));
    for (size_t i = 0; i < 4; i++) {
        release(&uploads[i]);
    }
    expect_empty_ledger();
}
END_TEST

START_TEST(a_stalled_request_is_refused_if_buffers_take_too_much)
{
    struct upload upload = {0};
    leave_free(2 * BUFFER);
    ck_assert(reserve_buffer(&upload));
    ledger_fill(&fake->node, &upload.reservation, ledger_buffers_max(&fake->node));
    ck_assert(intake_may_stall(&fake->node, &upload.reservation, 100, true));
    ck_assert(!intake_may_stall(&fake->node, &upload.reservation, 60000, true));
    release(&upload);
    expect_empty_ledger();
}
END_TEST

START_TEST(what_can_never_fit_is_refused)
{
    struct upload upload = {0};
    ck_assert_int_eq(ask(&upload, ACCOUNT_CLIENT_REQUESTS, LIMIT), INTAKE_REFUSE);
    expect_empty_ledger();
    atomic_store(&fake->node.config.memory_bytes_max, 0);
    ck_assert_int_eq(ask(&upload, ACCOUNT_CLIENT_REQUESTS, LIMIT), INTAKE_READ);
}
END_TEST

START_TEST(a_node_that_leads_nothing_reads_what_it_may_pass_on)
{
    struct upload client = {0};
    struct upload peer = {0};
    atomic_store(&fake->node.ledger.led_permille, 0);
    ck_assert_int_eq(ask(&client, ACCOUNT_CLIENT_REQUESTS, HALF), INTAKE_READ);
    ck_assert_int_eq(ask(&peer, ACCOUNT_PEER_REQUESTS, HALF), INTAKE_REFUSE);
    release(&client);
    expect_empty_ledger();
}
END_TEST

START_TEST(one_of_several_requests_takes_its_part_along)
{
    struct upload all = {0};
    ck_assert_int_eq(ask(&all, ACCOUNT_PEER_REQUESTS, HALF), INTAKE_READ);
    ledger_fill(&fake->node, &all.reservation, HALF / 2);
    struct reservation part = ledger_split(&all.reservation, HALF / 4);
    ck_assert_uint_eq(part.bytes, HALF / 4);
    ledger_release(&fake->node, &part);
    ck_assert_uint_eq(ledger_balance(&fake->node.ledger, ACCOUNT_PEER_REQUESTS), HALF - HALF / 4);
    release(&all);
    expect_empty_ledger();
}
END_TEST

/* It once asked for a whole step, and waited for room that it did not need. */
START_TEST(the_last_step_needs_room_only_for_the_rest)
{
    struct upload effect = {0};
    struct ledger *ledger = &fake->node.ledger;
    ck_assert_int_eq(ask(&effect, ACCOUNT_EFFECTS, HALF), INTAKE_READ);
    atomic_store(&ledger->resident, ledger_mark(&fake->node, MARK_FULL) - INTAKE_STEP / 2);
    atomic_store(&ledger->resident_at_us, UINT64_MAX / 2); /* so it is not measured again */
    ck_assert_int_eq(ask(&effect, ACCOUNT_EFFECTS, HALF), INTAKE_WAIT);
    ledger_fill(&fake->node, &effect.reservation, HALF - INTAKE_STEP / 4);
    atomic_store(&ledger->filled_since, 0);
    ledger_stop_waiting(&fake->node, &effect.waiter);
    ck_assert_int_eq(ask(&effect, ACCOUNT_EFFECTS, HALF), INTAKE_READ);
    release(&effect);
    expect_empty_ledger();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("intake");
    TCase *tests = tcase_create("intake");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, requests_share_a_total);
    tcase_add_test(tests, what_other_nodes_send_does_not_wait_for_clients);
    tcase_add_loop_test(tests, requests_have_their_turns_in_order, 0, 2);
    tcase_add_test(tests, a_node_that_leads_nothing_reads_what_it_may_pass_on);
    tcase_add_test(tests, buffers_get_what_is_free_and_one_more);
    tcase_add_test(tests, a_stalled_request_is_refused_if_buffers_take_too_much);
    tcase_add_test(tests, what_can_never_fit_is_refused);
    tcase_add_test(tests, one_of_several_requests_takes_its_part_along);
    tcase_add_test(tests, the_last_step_needs_room_only_for_the_rest);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
