/* Members at a node that is put together in memory. Their home slot's node never answers. */
#include "node/bus/links.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/forward.h"
#include "node/requests/machine/member.h"
#include "node/requests/replies/replies.h"
#include "node/resp/request_text.h"
#include "node/transactions/batch/merged_batch.h"
#include "node/transactions/merge/merging.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <ev.h>
#include <stdio.h>
#include <string.h>

#define MEMBERS 2

static struct fake_node *fake;
static struct worker *worker;
static char hot_key[16];
static struct link *remote_link; /* nothing leaves it */

static void setup(void)
{
    const struct fake_view view = {.epoch = 5, .status = {NODE_UP, NODE_UP, NODE_DOWN}};
    fake = fake_node_create();
    worker = &fake->worker;
    fake_give_lease(fake);
    (void)fake_bus_open(fake);
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    worker_follow_view(worker);
    atomic_store(&fake->node.feature_level, FEATURE_LEVEL);
    atomic_store(&fake->node.config.proxy_timeout_ms, FAKE_LONG_MS);
    unsigned number = 0;
    do {
        snprintf(hot_key, sizeof(hot_key), "hot%u", number++);
    } while (slot_serves(&fake->node.slots[slot_of_key(bytes_of(hot_key))]));
    remote_link = links_get(worker->links, fake_peer(fake, 1));
    remote_link->state = LINK_GREETING;
    peer_retain(remote_link->peer);
}

static void teardown(void)
{
    links_close(worker->links);
    requests_abandon(worker);
    merging_destroy(worker);
    ck_assert_ptr_null(worker->waits.others);
    bus_connection_close(worker->bus_connections);
    ev_loop_destroy(worker->loop);
    worker->loop = NULL;
    fake_node_destroy(fake);
}

/* MULTI; INCR hot_key; INCR own_key; EXEC, from a client that then closes its socket. */
static void add_member(const char *own_key)
{
    const char *const words[] = {"torc.all.write",
                                 hot_key,
                                 "torc.batch.grow",
                                 "2",
                                 hot_key,
                                 own_key,
                                 "0",
                                 "2",
                                 "INCR",
                                 hot_key,
                                 "2",
                                 "INCR",
                                 own_key};
    const size_t argc = sizeof(words) / sizeof(*words);
    struct bytes argv[sizeof(words) / sizeof(*words)];
    for (size_t i = 0; i < argc; i++) {
        argv[i] = bytes_of(words[i]);
    }
    struct connection connection = {.worker = worker};
    struct request *request = request_create(worker, &client_requester);
    request->command = command_find(fake->node.commands, argv[0]);
    request->slot = slot_of_key(bytes_of(hot_key));
    request->protocol = 2;
    request->connection = &connection;
    request_append(&request->text, argc, argv);
    request->is_member = true;
    member_note_slots(request, argv, argc);
    merging_add(request, argv, argc);
    request->connection = NULL;
    merging_forget_session(&connection.session);
}

static size_t count_waiting(enum wait_reason reason)
{
    size_t count = 0;
    for (const struct request *at = worker->waits.others; at != NULL; at = at->wait_next) {
        count += at->wait == reason;
    }
    return count;
}

/* Sends two members, and returns their request. */
static struct request *send_merged(void)
{
    add_member("a");
    add_member("b");
    merging_go_on(worker);
    ck_assert_uint_eq(count_waiting(WAIT_MERGING), MEMBERS);
    ck_assert_uint_eq(count_waiting(WAIT_PEER), 1);
    return request_of_link_request(remote_link->first);
}

START_TEST(members_have_one_request_and_one_id)
{
    struct request *merged = send_merged();
    size_t argc = 0;
    const struct bytes *argv = request_arguments(merged, worker, &argc);
    char found[256] = "", expected[256];
    for (size_t i = 0; i < argc; i++) {
        snprintf(found + strlen(found), sizeof(found) - strlen(found), "%.*s ", (int)argv[i].size,
                 argv[i].data);
    }
    snprintf(expected, sizeof(expected),
             "torc.merged.write %s 2 150 torc.batch.grow 4 %s a %s b 0 "
             "2 INCR %s 2 INCR a 2 INCR %s 2 INCR b ",
             hot_key, hot_key, hot_key, hot_key, hot_key);
    ck_assert_str_eq(found, expected);
    ck_assert_uint_ne(merged->request_id.id, 0);
}
END_TEST

START_TEST(a_write_is_not_sent_once_its_outcome_may_be_forgotten)
{
    const bool is_old = _i == 1;
    add_member("a");
    request_set_name(worker->waits.others, &(struct request_id){.id = 1},
                     is_old ? REQUEST_REPEAT_LIMIT_MS + 1 : REQUEST_REPEAT_LIMIT_MS / 2);
    merging_go_on(worker);
    ck_assert_uint_eq(count_waiting(WAIT_MERGING), 0);
    ck_assert_uint_eq(count_waiting(WAIT_PEER), is_old ? 0 : 1);
}
END_TEST

static const struct {
    const char *reply;
    bool is_retry, is_sent_again;
} failures[] = {
    {"-" MERGE_REFUSED "\r\n", false, true},     {"-" REQUEST_WITHDRAWN "\r\n", false, true},
    {"-CLUSTERDOWN no owner\r\n", false, true},  {"-" MERGE_REFUSED "\r\n", true, false},
    {"-" REQUEST_WITHDRAWN "\r\n", true, false}, {"-CLUSTERDOWN no owner\r\n", true, false},
    {"-UNCERTAIN no reply\r\n", false, false},   {"-CRASHED in this request\r\n", false, false},
    {"-ERR something new\r\n", false, false}};

static bool is_any(void *context, const struct link_request *request)
{
    (void)context;
    (void)request;
    return true;
}

START_TEST(members_are_sent_again_only_if_nothing_was_executed)
{
    struct request *merged = send_merged();
    link_give_up(remote_link, is_any, NULL);
    ck_assert_int_eq(merged->wait, WAIT_PRIMARY);
    merged->uncertain = failures[_i].is_retry;
    buf_append_text(&merged->answer.bytes, failures[_i].reply);
    request_finish(merged);
    merging_go_on(worker);
    ck_assert_uint_eq(count_waiting(WAIT_MERGING), 0);
    ck_assert_uint_eq(count_waiting(WAIT_PEER), failures[_i].is_sent_again ? MEMBERS : 0);
}
END_TEST

/* Dropping a retry would leave the members of all other clients uncertain. */
START_TEST(a_kill_drops_a_merged_transaction_unless_it_is_a_retry)
{
    const bool is_retry = _i == 1;
    struct request *merged = send_merged();
    link_give_up(remote_link, is_any, NULL);
    merged->uncertain = is_retry;
    merged->is_withdrawn = true;
    request_abandon(merged);
    request_start(merged);
    merging_go_on(worker);
    ck_assert_uint_eq(count_waiting(WAIT_MERGING), is_retry ? MEMBERS : 0);
    ck_assert_uint_eq(count_waiting(WAIT_PEER), is_retry ? 1 : MEMBERS);
}
END_TEST

START_TEST(members_that_outdated_users_have_permitted_are_not_sent)
{
    add_member("a");
    add_member("b");
    worker->missed_user_changes = atomic_fetch_add(&fake->node.missed_user_changes, 1) + 1;
    merging_go_on(worker);
    ck_assert_ptr_null(remote_link->first);
    ck_assert_ptr_null(worker->waits.others);
}
END_TEST

START_TEST(the_end_of_a_worker_frees_its_waiting_members)
{
    (void)send_merged();
    add_member("c");
    merging_go_on(worker);
    add_member("d");
    ck_assert_uint_eq(count_waiting(WAIT_MERGING), MEMBERS + 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("transactions/merging");
    TCase *tests = tcase_create("merging");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 30);
    tcase_add_test(tests, members_have_one_request_and_one_id);
    tcase_add_loop_test(tests, members_are_sent_again_only_if_nothing_was_executed, 0,
                        sizeof(failures) / sizeof(*failures));
    tcase_add_loop_test(tests, a_kill_drops_a_merged_transaction_unless_it_is_a_retry, 0, 2);
    tcase_add_loop_test(tests, a_write_is_not_sent_once_its_outcome_may_be_forgotten, 0, 2);
    tcase_add_test(tests, members_that_outdated_users_have_permitted_are_not_sent);
    tcase_add_test(tests, the_end_of_a_worker_frees_its_waiting_members);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
