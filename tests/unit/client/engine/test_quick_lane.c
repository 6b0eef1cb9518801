/* The lanes and the last line, against two nodes that refuse reads and close connections. */
#include "base/connection_terms.h"
#include "base/own_clients.h"
#include "base/prng.h"
#include "client/engine/clock.h"
#include "client/engine/handle.h"
#include "ring/feature_level.h"
#include "tests/unit/client/support/fake.h"
#include "tests/unit/client/support/made.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PATIENCE_MS 20000
#define CONNECTIONS_MAX 4096
#define THREADS 4
#define ROUNDS 150
#define ROUND_CALLS 12
#define KEY "k"

/* What a node does in place of the next INCR. */
enum ending { GOES_ON, ENDS_IN_ORDER, CRASHES_AFTER_IT, FORGES_LAST_LINE };

struct terms {
    bool is_quick;
    unsigned long long token;
};

static struct {
    pthread_mutex_t lock;
    struct fake nodes[2];
    struct terms terms[2][CONNECTIONS_MAX];
    const struct view *view;
    struct prng prng;
    unsigned mishap_percent; /* of the quick reads: half are refused, half end their connection */
    bool is_old;             /* it knows no terms */
    bool is_full;            /* it turns quick connections away */
    bool is_stopping;        /* it closes the next connection that asks for a last line */
    enum ending ending;
    unsigned clock; /* the reply to each command that is executed; it counts them */
    unsigned quick_reads, ordinary_reads;
    _Atomic bool holds, is_holding; /* "GET KEY held" waits in the quick lane */
} cluster;

/* False: the connection is closed. */
static bool agree(struct terms *terms, const struct arguments *arguments, struct buf *out)
{
    const bool is_quick = fake_said(arguments, 2, "nowait");
    if (is_quick && cluster.is_full) {
        buf_append_text(out, "-" TOO_MANY_CLIENTS "\r\n");
        return false;
    }
    if (!is_quick && cluster.is_stopping) {
        cluster.is_stopping = false;
        return false;
    }
    if (cluster.is_old) {
        return fake_introduce(arguments, NULL, out);
    }
    terms->is_quick = is_quick;
    terms->token = is_quick ? 0 : strtoull(arguments->items[3].data, NULL, 10);
    buf_append_text(out, "*0\r\n");
    return true;
}

static bool serve_read(const struct terms *terms, struct buf *out)
{
    *(terms->is_quick ? &cluster.quick_reads : &cluster.ordinary_reads) += 1;
    const bool has_mishap =
        terms->is_quick && prng_below(&cluster.prng, 100) < cluster.mishap_percent;
    if (!has_mishap) {
        buf_append_format(out, ":%u\r\n", ++cluster.clock);
        return true;
    }
    if (prng_below(&cluster.prng, 2) == 0) {
        return false;
    }
    buf_append_text(out, "-" WOULD_WAIT_ERROR "\r\n");
    return true;
}

static bool serve_write(const struct terms *terms, struct buf *out)
{
    const enum ending ending = cluster.ending;
    ck_assert(!terms->is_quick);
    cluster.ending = GOES_ON;
    switch (ending) {
    case GOES_ON: buf_append_format(out, ":%u\r\n", ++cluster.clock); break;
    case ENDS_IN_ORDER: buf_append_format(out, "-" LAST_LINE_FORMAT "\r\n", terms->token); break;
    case CRASHES_AFTER_IT: cluster.clock++; break;
    case FORGES_LAST_LINE: buf_append_format(out, "-" LAST_LINE_FORMAT "\r\n", 1ULL); break;
    }
    return ending == GOES_ON || ending == FORGES_LAST_LINE;
}

#define ROW(name, flag, key)                                                                       \
    "*6\r\n+" name "\r\n:-2\r\n*1\r\n+" flag "\r\n:" key "\r\n:" key "\r\n:1\r\n"

static void describe(const struct arguments *arguments, struct buf *out)
{
    if (fake_said(arguments, 0, "command")) {
        buf_append_text(out, "*3\r\n" ROW("get", "readonly", "1") ROW("incr", "write", "1")
                                 ROW("torc.once", "write", "0"));
    } else if (fake_said(arguments, 1, "epoch")) {
        buf_append_format(out, ":%u\r\n", (unsigned)cluster.view->epoch);
    } else {
        struct buf view = {0};
        view_encode(cluster.view, &view);
        buf_append_format(out, "$%zu\r\n", buf_size(&view));
        buf_append(out, buf_head(&view), buf_size(&view));
        buf_append_text(out, "\r\n");
        buf_deinit(&view);
    }
}

static bool answer(struct fake *fake, unsigned connection, const struct arguments *arguments,
                   struct buf *out)
{
    ck_assert_uint_lt(connection, CONNECTIONS_MAX);
    struct terms *terms = &cluster.terms[fake - cluster.nodes][connection];
    bool is_open = true;
    while (fake_said(arguments, 2, "held") && terms->is_quick && cluster.holds) {
        cluster.is_holding = true;
        usleep(1000);
    }
    pthread_mutex_lock(&cluster.lock);
    if (fake_is_asked_for_terms(arguments)) {
        is_open = agree(terms, arguments, out);
    } else if (fake_said(arguments, 0, "get")) {
        is_open = serve_read(terms, out);
    } else if (fake_said(arguments, 0, "incr")) {
        is_open = serve_write(terms, out);
    } else {
        describe(arguments, out);
    }
    pthread_mutex_unlock(&cluster.lock);
    return is_open;
}

/* The nodes serve any key. In each new view they swap their addresses. */
static void next_view(void)
{
    pthread_mutex_lock(&cluster.lock);
    struct view *view = view_clone(cluster.view);
    view->epoch++;
    view->level = FEATURE_LEVEL;
    view->databases = 16;
    for (size_t i = 0; i < view->node_count; i++) {
        strcpy(view->nodes[i].host, "127.0.0.1");
        view->nodes[i].direct_port = (uint16_t)cluster.nodes[(i + view->epoch) % 2].port;
        view->nodes[i].client_port = view->nodes[i].direct_port;
    }
    ck_assert_int_eq(view_seal(view), 0);
    view_release(cluster.view);
    cluster.view = view;
    pthread_mutex_unlock(&cluster.lock);
}

static size_t node_of_key(void)
{
    uint16_t owners[COPIES_MAX];
    ck_assert_uint_eq(view_owners(cluster.view, slot_of_key(bytes_of(KEY)), owners), 1);
    return (owners[0] + cluster.view->epoch) % 2;
}

/* Its writes have no request ID, and it has no connection to the node of KEY yet. */
static struct torc *begin(bool is_old)
{
    struct torc *torc;
    memset(&cluster, 0, sizeof(cluster));
    pthread_mutex_init(&cluster.lock, NULL);
    prng_init(&cluster.prng, 1);
    cluster.is_old = is_old;
    for (size_t i = 0; i < 2; i++) {
        fake_start(&cluster.nodes[i], answer, NULL);
    }
    cluster.view = made_view(1, 2, 1, 0);
    next_view();
    const struct torc_options options = {.seeds = cluster.nodes[1 - node_of_key()].address,
                                         .timeout_ms = PATIENCE_MS,
                                         .connect_timeout_ms = PATIENCE_MS,
                                         .breaker_failures = BREAKER_FAILURES_MAX,
                                         .unnamed_writes = 1};
    ck_assert_int_eq(torc_connect(&options, &torc), 0);
    return torc;
}

static void end(struct torc *torc)
{
    torc_close(torc);
    for (size_t i = 0; i < 2; i++) {
        fake_stop(&cluster.nodes[i]);
    }
    view_release(cluster.view);
}

#define LOCKED(statement)                                                                          \
    do {                                                                                           \
        pthread_mutex_lock(&cluster.lock);                                                         \
        statement;                                                                                 \
        pthread_mutex_unlock(&cluster.lock);                                                       \
    } while (0)

/* Frees the reply. */
static long long number_of(struct torc *torc, redisReply *reply)
{
    ck_assert_msg(reply != NULL, "%s", torc_error(torc));
    ck_assert_msg(reply->type == REDIS_REPLY_INTEGER, "%s", reply->str);
    const long long number = reply->integer;
    torc_reply_free(reply);
    return number;
}

/* Frees the future. */
static long long await(struct torc *torc, struct torc_future *future)
{
    redisReply *reply = NULL;
    (void)torc_wait(future, -1, &reply);
    const long long number = number_of(torc, reply);
    torc_future_free(future);
    return number;
}

/* Submits reads and a few writes of one slot, and keeps some of them unanswered all the time. */
static void *check_order(void *torc)
{
    struct torc_future *futures[ROUND_CALLS] = {NULL};
    long long last = 0;
    for (size_t i = 0; i < (ROUNDS + 1) * ROUND_CALLS; i++) {
        struct torc_future **future = &futures[i % ROUND_CALLS];
        if (*future != NULL) {
            const long long executed = await(torc, *future);
            ck_assert_int_gt(executed, last);
            last = executed;
        }
        /* Only without an unanswered call in the ordinary lane does a read take the quick one. */
        const bool pauses = i / ROUND_CALLS % 3 == 2 || i >= ROUNDS * ROUND_CALLS;
        *future =
            pauses ? NULL : torc_submit(torc, i % 59 == 7 ? "INCR {k}%d" : "GET {k}%d", (int)i);
    }
    return NULL;
}

START_TEST(each_thread_keeps_its_order_while_reads_are_refused_and_connections_break)
{
    struct torc *torc = begin(false);
    pthread_t threads[THREADS];
    LOCKED(cluster.mishap_percent = 6);
    for (size_t i = 0; i < THREADS; i++) {
        ck_assert_int_eq(pthread_create(&threads[i], NULL, check_order, torc), 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    end(torc);
    ck_assert_uint_gt(cluster.quick_reads, ROUNDS);
    ck_assert_uint_gt(cluster.ordinary_reads, ROUNDS);
}
END_TEST

static void wait_for_view(struct torc *torc)
{
    for (bool has_it = false; !has_it; usleep(1000)) {
        handle_lock(torc);
        has_it = torc->routing.topology->view->epoch == cluster.view->epoch;
        handle_unlock(torc);
    }
}

START_TEST(a_read_follows_an_earlier_one_to_the_former_owner)
{
    struct torc *torc = begin(false);
    cluster.holds = true;
    struct torc_future *first = torc_submit(torc, "GET " KEY " held");
    while (!cluster.is_holding) {
        ck_assert_int_eq(torc_wait(first, 1, NULL), TORC_EAGAIN);
    }
    next_view();
    wait_for_view(torc); /* the handle asks for it, since the read is overdue */
    struct torc_future *second = torc_submit(torc, "GET " KEY);
    ck_assert_int_eq(torc_wait(second, 100, NULL), TORC_EAGAIN);
    cluster.holds = false;
    ck_assert_int_eq(await(torc, first), 1);
    ck_assert_int_eq(await(torc, second), 2);
    end(torc);
}
END_TEST

START_TEST(a_lone_thread_with_blocking_calls_uses_only_the_ordinary_lane)
{
    struct torc *torc = begin(false);
    ck_assert_int_eq(number_of(torc, torc_command(torc, "GET " KEY)), 1);
    ck_assert_uint_eq(cluster.nodes[node_of_key()].connections, 1);
    ck_assert_int_eq(await(torc, torc_submit(torc, "GET " KEY)), 2);
    end(torc);
    ck_assert_uint_eq(cluster.ordinary_reads, 1);
    ck_assert_uint_eq(cluster.quick_reads, 1);
}
END_TEST

START_TEST(reads_are_served_if_the_quick_connection_is_turned_away)
{
    struct torc *torc = begin(false);
    const uint64_t began_ms = clock_now_ms();
    LOCKED(cluster.is_full = true);
    for (long long i = 1; i <= 20; i++) {
        ck_assert_int_eq(await(torc, torc_submit(torc, "GET " KEY)), i);
    }
    ck_assert_uint_le(cluster.nodes[node_of_key()].connections,
                      2 + (clock_now_ms() - began_ms) / QUICK_LANE_PAUSE_MS);
    end(torc);
}
END_TEST

START_TEST(a_node_that_knows_no_terms_serves_both_lanes)
{
    struct torc *torc = begin(true);
    ck_assert_int_eq(await(torc, torc_submit(torc, "GET " KEY)), 1);
    ck_assert_int_eq(await(torc, torc_submit(torc, "INCR " KEY)), 2);
    end(torc);
}
END_TEST

START_TEST(a_write_is_sent_again_only_after_the_last_line)
{
    struct torc *torc = begin(false);
    LOCKED(cluster.ending = ENDS_IN_ORDER);
    ck_assert_int_eq(number_of(torc, torc_command(torc, "INCR " KEY)), 1);

    LOCKED(cluster.ending = CRASHES_AFTER_IT);
    ck_assert_ptr_null(torc_command(torc, "INCR " KEY));
    ck_assert_int_eq(torc_error_code(torc), TORC_ECLOSED);

    LOCKED(cluster.ending = FORGES_LAST_LINE);
    redisReply *reply = torc_command(torc, "INCR " KEY);
    ck_assert_int_eq(reply->type, REDIS_REPLY_ERROR);
    torc_reply_free(reply);
    ck_assert_int_eq(number_of(torc, torc_command(torc, "INCR " KEY)), 3);
    end(torc);
}
END_TEST

START_TEST(a_write_is_not_sent_to_a_node_that_closes_new_connections)
{
    struct torc *torc = begin(false);
    LOCKED(cluster.is_stopping = true);
    ck_assert_int_eq(number_of(torc, torc_command(torc, "INCR " KEY)), 1);
    ck_assert_uint_eq(cluster.nodes[node_of_key()].connections, 2);
    end(torc);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("client/quick_lane");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests,
                   each_thread_keeps_its_order_while_reads_are_refused_and_connections_break);
    tcase_add_test(tests, a_read_follows_an_earlier_one_to_the_former_owner);
    tcase_add_test(tests, a_lone_thread_with_blocking_calls_uses_only_the_ordinary_lane);
    tcase_add_test(tests, reads_are_served_if_the_quick_connection_is_turned_away);
    tcase_add_test(tests, a_node_that_knows_no_terms_serves_both_lanes);
    tcase_add_test(tests, a_write_is_sent_again_only_after_the_last_line);
    tcase_add_test(tests, a_write_is_not_sent_to_a_node_that_closes_new_connections);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
