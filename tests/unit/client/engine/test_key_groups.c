/* A handle and key groups, against two nodes that treat keys as real ones do. */
#include "client/engine/handle.h"
#include "client/engine/query.h"
#include "ring/feature_level.h"
#include "tests/unit/client/support/fake.h"
#include "tests/unit/client/support/made.h"
#include "tests/unit/ring/support/groups_rig.h"

#include <stdio.h>
#include <unistd.h>

#define PATIENCE_MS 20000

enum { CLIENT_PORT = 2, PORTS }; /* after the direct ports; the nodes share it */

static struct {
    pthread_mutex_t lock;
    struct fake ports[PORTS];
    const struct view *view;  /* by which keys are served */
    const struct view *shown; /* to the handle */
    unsigned executed[PORTS];
    unsigned forwarded, redirected;
    _Atomic bool holds, is_holding; /* "INCR KEY held" waits */
} cluster;

static size_t owner_of(uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    ck_assert_uint_eq(view_owners(cluster.view, slot, owners), 1);
    return owners[0];
}

/* Every argument is a key, but of INCR and SPUBLISH only the first. */
static void execute(size_t port, const struct arguments *arguments, struct buf *out)
{
    const bool is_channel = fake_said(arguments, 0, "spublish");
    const struct key_groups *groups = is_channel ? NULL : cluster.view->groups;
    const struct bytes key = arguments->items[1];
    const uint16_t slot = key_groups_slot(groups, key);
    for (size_t i = 2; fake_said(arguments, 0, "del") && i < arguments->count; i++) {
        if (port != CLIENT_PORT && key_groups_slot(groups, arguments->items[i]) != slot) {
            buf_append_text(out, "-CROSSSLOT Keys in request don't hash to the same slot\r\n");
            return;
        }
    }
    const bool is_elsewhere = port != CLIENT_PORT && port != owner_of(slot);
    if (is_elsewhere && key_groups_find(groups, key) == NULL) {
        cluster.redirected++;
        buf_append_format(out, "-MOVED %u %s\r\n", slot, cluster.ports[owner_of(slot)].address);
        return;
    }
    cluster.forwarded += is_elsewhere;
    cluster.executed[port]++;
    buf_append_format(out, ":%zu\r\n", arguments->count - 1);
}

#define ROW(name, last) "*6\r\n+" name "\r\n:-2\r\n*1\r\n+write\r\n:1\r\n:" last "\r\n:1\r\n"

static bool answer(struct fake *fake, unsigned connection, const struct arguments *arguments,
                   struct buf *out)
{
    (void)connection;
    while (fake_said(arguments, 2, "held") && cluster.holds) {
        cluster.is_holding = true;
        usleep(1000);
    }
    pthread_mutex_lock(&cluster.lock);
    if (fake_is_asked_for_terms(arguments)) {
        buf_append_text(out, "+OK\r\n");
    } else if (fake_said(arguments, 0, "command")) {
        buf_append_text(out, "*3\r\n" ROW("incr", "1") ROW("spublish", "1") ROW("del", "-1"));
    } else if (fake_said(arguments, 1, "epoch")) {
        buf_append_format(out, ":%u\r\n", (unsigned)cluster.shown->epoch);
    } else if (fake_said(arguments, 0, "torc.view")) {
        struct buf view = {0};
        view_encode(cluster.shown, &view);
        buf_append_format(out, "$%zu\r\n", buf_size(&view));
        buf_append(out, buf_head(&view), buf_size(&view));
        buf_append_text(out, "\r\n");
        buf_deinit(&view);
    } else {
        execute((size_t)(fake - cluster.ports), arguments, out);
    }
    pthread_mutex_unlock(&cluster.lock);
    return true;
}

/* `proposal` as in groups_rig.h; NULL = none. Unless `shows`, the handle cannot learn of it. */
static void next_view(const char *proposal, bool shows)
{
    pthread_mutex_lock(&cluster.lock);
    struct view *view = view_clone(cluster.view);
    view->epoch++;
    view->level = FEATURE_LEVEL;
    view->databases = 16;
    view->groups = proposal == NULL ? view->groups : groups_changed(view->groups, proposal);
    for (size_t i = 0; i < view->node_count; i++) {
        strcpy(view->nodes[i].host, "127.0.0.1");
        view->nodes[i].direct_port = (uint16_t)cluster.ports[i].port;
        view->nodes[i].client_port = (uint16_t)cluster.ports[CLIENT_PORT].port;
    }
    ck_assert_int_eq(view_seal(view), 0);
    view_release(cluster.view);
    cluster.view = view;
    if (shows) {
        view_release(cluster.shown);
        cluster.shown = view_retain(view);
    }
    pthread_mutex_unlock(&cluster.lock);
}

static struct torc *begin(const char *proposal)
{
    struct torc *torc;
    memset(&cluster, 0, sizeof(cluster));
    pthread_mutex_init(&cluster.lock, NULL);
    for (size_t i = 0; i < PORTS; i++) {
        fake_start(&cluster.ports[i], answer, NULL);
    }
    cluster.view = made_view(1, 2, 1, 0);
    next_view(proposal, true);
    const struct torc_options options = {.seeds = cluster.ports[CLIENT_PORT].address,
                                         .timeout_ms = PATIENCE_MS,
                                         .connect_timeout_ms = PATIENCE_MS};
    ck_assert_int_eq(torc_connect(&options, &torc), 0);
    return torc;
}

static void end(struct torc *torc)
{
    torc_close(torc);
    for (size_t i = 0; i < PORTS; i++) {
        fake_stop(&cluster.ports[i]);
    }
    view_release(cluster.view);
    view_release(cluster.shown);
}

static unsigned count_of(const unsigned *counter)
{
    pthread_mutex_lock(&cluster.lock);
    const unsigned count = *counter;
    pthread_mutex_unlock(&cluster.lock);
    return count;
}

static size_t node_of_jobs(void)
{
    return owner_of(slot_of_key(bytes_of("jobs")));
}

/* A key with the prefix whose own slot is at that node. */
static void find_key(char key[16], const char *prefix, size_t node)
{
    unsigned number = 0;
    do {
        (void)snprintf(key, 16, "%s%u", prefix, number++);
    } while (owner_of(slot_of_key(bytes_of(key))) != node);
}

static void expect_integer(redisReply *reply, long long integer)
{
    ck_assert_ptr_nonnull(reply);
    ck_assert_msg(reply->type == REDIS_REPLY_INTEGER, "%s", reply->str);
    ck_assert_int_eq(reply->integer, integer);
    torc_reply_free(reply);
}

START_TEST(keys_go_to_the_slot_of_their_group_and_channels_do_not)
{
    char far[16];
    size_t deleted;
    struct torc *torc = begin("jobs q:");
    const size_t node = node_of_jobs();
    find_key(far, "q:", !node);
    const struct torc_bytes keys[] = {torc_text(far), torc_text("q:{a}"), torc_text("q:{b}")};
    expect_integer(torc_command(torc, "INCR %s", far), 1);
    expect_integer(torc_command(torc, "DEL %s q:{a}", far), 2);
    ck_assert_int_eq(torc_del(torc, keys, 3, &deleted), 0);
    ck_assert_uint_eq(deleted, 3);
    ck_assert_uint_eq(count_of(&cluster.executed[node]), 3);
    expect_integer(torc_command(torc, "SPUBLISH %s text", far), 2);
    ck_assert_uint_eq(count_of(&cluster.executed[!node]), 1);
    ck_assert_uint_eq(count_of(&cluster.forwarded) + count_of(&cluster.redirected), 0);
    end(torc);
}
END_TEST

START_TEST(a_busy_handle_learns_of_a_group_without_a_redirection)
{
    char far[16];
    struct torc *torc = begin(NULL);
    const size_t node = node_of_jobs();
    find_key(far, "q:", !node);
    next_view("jobs q:", true);
    for (unsigned i = 0; count_of(&cluster.executed[node]) == 0; i++) {
        ck_assert_uint_lt(i, PATIENCE_MS);
        handle_lock(torc);
        torc->discovery.check_ms = i == 1 ? 0 : torc->discovery.check_ms; /* spares some seconds */
        handle_unlock(torc);
        expect_integer(torc_command(torc, "INCR %s", far), 1);
        usleep(1000);
    }
    ck_assert_uint_gt(count_of(&cluster.forwarded), 0);
    ck_assert_uint_eq(count_of(&cluster.redirected), 0);
    end(torc);
}
END_TEST

START_TEST(a_handle_that_still_knows_a_removed_group_is_served)
{
    char keys[2][16];
    struct torc_pipeline *pipeline;
    struct torc *torc = begin("jobs q:");
    find_key(keys[0], "q:", !node_of_jobs());
    find_key(keys[1], "q:", node_of_jobs());
    next_view("jobs", false);
    ck_assert_int_eq(torc_pipeline_create(torc, &pipeline), 0);
    for (size_t i = 0; i < 20; i++) {
        ck_assert_int_eq(torc_pipeline_append(pipeline, "INCR %s", keys[i % 2]), 0);
    }
    ck_assert_int_eq(torc_pipeline_execute(pipeline), 0);
    ck_assert_uint_eq(count_of(&cluster.executed[0]), 10);
    ck_assert_uint_eq(count_of(&cluster.executed[1]), 10);
    expect_integer(torc_command(torc, "DEL %s %s", keys[0], keys[1]), 2);
    ck_assert_uint_eq(count_of(&cluster.executed[CLIENT_PORT]), 1);
    torc_pipeline_destroy(pipeline);
    end(torc);
}
END_TEST

START_TEST(a_call_does_not_overtake_an_earlier_one_whose_key_has_moved)
{
    char far[16], other[16];
    redisReply *reply;
    struct torc *torc = begin(NULL);
    const size_t node = node_of_jobs();
    find_key(far, "q:", !node);
    find_key(other, "other", node);
    cluster.holds = true;
    struct torc_future *first = torc_submit(torc, "INCR %s held", far);
    while (!cluster.is_holding) {
        ck_assert_int_eq(torc_wait(first, 1, NULL), TORC_EAGAIN);
    }
    next_view("jobs q:", true);
    ck_assert(query_newer_view(torc, PATIENCE_MS));
    struct torc_future *second = torc_submit(torc, "INCR %s", far);
    expect_integer(torc_command(torc, "INCR %s", other), 1); /* on the connection of the second */
    ck_assert_uint_eq(count_of(&cluster.executed[node]), 1);
    cluster.holds = false;
    ck_assert_int_eq(torc_wait(second, -1, &reply), 0);
    expect_integer(reply, 1);
    ck_assert(torc_future_done(first));
    ck_assert_uint_eq(count_of(&cluster.executed[node]), 2);
    torc_future_free(first);
    torc_future_free(second);
    end(torc);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("client/key_groups");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, keys_go_to_the_slot_of_their_group_and_channels_do_not);
    tcase_add_test(tests, a_busy_handle_learns_of_a_group_without_a_redirection);
    tcase_add_test(tests, a_handle_that_still_knows_a_removed_group_is_served);
    tcase_add_test(tests, a_call_does_not_overtake_an_earlier_one_whose_key_has_moved);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
