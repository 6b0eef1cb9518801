/* Scripts are functions that call commands; a table says what these reply. */
#include "node/scripts/script_calls.h"

#include "node/scripts/guesses.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct world {
    struct script_calls calls;
    bool foresees, awaits_all, guesses_loops;
    char replies[16][64]; /* of the numbered keys */
    int rounds, written, executions, reports;
    size_t largest_log;
    enum round_result result; /* of the last round; the script goes on while it is as assumed */
};

/* Replies to each command of the round: from the table, or "+OK". */
static void do_round(struct world *world)
{
    struct buf replies = {0};
    buf_append(&world->calls.round, "", 1);
    for (const char *at = buf_head(&world->calls.round); *at != '\0';) {
        char name[16];
        char key[16];
        int size = 0;
        ck_assert_int_eq(sscanf(at, "$1 2 $%*[0-9] %15s $%*[0-9] %15s%n", name, key, &size), 2);
        at += size + 2;
        const char *reply = world->replies[strtol(key, NULL, 10)];
        buf_append_text(&replies, *reply != '\0' ? reply : "+OK\r\n");
        world->written += strcmp(name, "SET") == 0;
    }
    world->rounds++;
    world->result = script_calls_take(&world->calls, buf_bytes(&replies));
    if (buf_size(&world->calls.log) > world->largest_log) {
        world->largest_log = buf_size(&world->calls.log);
    }
    buf_deinit(&replies);
}

static bool goes_on(const struct world *world)
{
    return world->result == ROUND_AS_ASSUMED && !world->calls.misled;
}

/* A command of a script. Returns the reply, "" if the script has to end. */
static const char *call(struct world *world, const char *name, const char *key, enum call_need need)
{
    static char reply[64];
    struct buf out = {0};
    const struct bytes argv[] = {bytes_of(name), bytes_of(key)};
    const struct script_call command = {.argv = argv,
                                        .argc = 2,
                                        .protocol = 2,
                                        .writes = strcmp(name, "SET") == 0,
                                        .has_keys = true,
                                        .need = need};
    for (enum call_step step = CALL_AFTER_ROUND; step == CALL_AFTER_ROUND && goes_on(world);) {
        step = script_calls_add(&world->calls, &command, &out);
        if (step == CALL_AFTER_ROUND || step == CALL_AWAITS) {
            do_round(world);
        }
    }
    const struct bytes text = goes_on(world) ? buf_bytes(&out) : bytes_of("");
    (void)snprintf(reply, sizeof(reply), "%.*s", (int)text.size, text.data);
    buf_deinit(&out);
    return reply;
}

static const char *ask(struct world *world, const char *name, const char *key)
{
    return call(world, name, key, NEEDS_REPLY);
}

static bool foresee(void *context, const struct script_call *command, struct buf *out)
{
    const struct world *world = context;
    const bool known = world->foresees && bytes_equal(command->argv[0], bytes_of("GET"));
    if (known) {
        buf_append_text(out, world->replies[*command->argv[1].data - '0']);
    }
    return known;
}

typedef void script(struct world *world);

/* Executes the script until its reply stands. False: it was misled. */
static bool execute(struct world *world, struct guesses *guesses, script *run)
{
    struct script_calls *calls = &world->calls;
    world->rounds = world->written = world->executions = world->reports = 0;
    *calls = (struct script_calls){.guesses = guesses,
                                   .foresee = foresee,
                                   .context = world,
                                   .script = 7,
                                   .awaits_all = world->awaits_all,
                                   .guesses_loops = world->guesses_loops};
    do {
        world->result = ROUND_AS_ASSUMED;
        world->executions++;
        script_calls_begin(calls);
        run(world);
        if (goes_on(world)) {
            script_calls_end(calls);
        }
        if (goes_on(world) && calls->round_count > 0) {
            do_round(world);
        }
    } while (world->result == ROUND_REPEAT);
    const bool stands = goes_on(world);
    if (stands && script_calls_learn(calls)) {
        script_calls_begin(calls);
        run(world);
        script_calls_judge(calls, true);
    }
    script_calls_deinit(calls);
    return stands;
}

/* ---- guesses ---- */

/* Reads two values, cares for the first one alone, and writes two. */
static void simple(struct world *world)
{
    const bool one = strcmp(ask(world, "GET", "1"), ":1\r\n") == 0;
    (void)ask(world, "GET", "2");
    (void)ask(world, "SET", one ? "3" : "4");
    (void)ask(world, "SET", "5");
}

static struct guesses *train(struct world *world, script *run)
{
    struct guesses *guesses = guesses_create();
    for (int i = 0; i < 8; i++) {
        ck_assert(execute(world, guesses, run));
    }
    return guesses;
}

START_TEST(test_one_round_once_the_replies_are_known)
{
    struct guesses *guesses = guesses_create();
    struct world world = {.replies = {"", ":1\r\n", ":9\r\n"}};
    ck_assert(execute(&world, guesses, simple));
    ck_assert_int_eq(world.rounds, 4);
    ck_assert_int_eq(world.executions, 1);
    for (int i = 0; i < 8; i++) { /* the second reply is never the same */
        (void)snprintf(world.replies[2], 64, ":%d\r\n", 20 + 2 * i);
        ck_assert(execute(&world, guesses, simple));
    }
    ck_assert_int_eq(world.rounds, 1);
    ck_assert_int_eq(world.executions, 2);
    ck_assert_int_eq(world.written, 2);
    guesses_destroy(guesses);
}
END_TEST

START_TEST(test_a_wrong_guess_is_noticed)
{
    struct world world = {.replies = {"", ":1\r\n", ":9\r\n"}};
    struct guesses *guesses = train(&world, simple);
    ck_assert_int_eq(world.rounds, 1);
    ck_assert_int_eq(world.executions, 1);
    (void)strcpy(world.replies[1], ":2\r\n");
    ck_assert(!execute(&world, guesses, simple));
    ck_assert(execute(&world, guesses, simple)); /* it is more careful now */
    guesses_destroy(guesses);
}
END_TEST

/* Its second command depends on the first reply, and the two have replies of different types. */
static void branching(struct world *world)
{
    if (strcmp(ask(world, "GET", "1"), ":1\r\n") == 0) {
        (void)ask(world, "SET", "3");
    } else if (*ask(world, "GET", "2") == ':') {
        (void)ask(world, "SET", "4");
    }
}

/* Returns the rounds of the last of many executions, in which the first reply changes each time. */
static int alternate(struct world *world, script *run)
{
    struct guesses *guesses = guesses_create();
    for (int i = 0; i < 20; i++) {
        (void)strcpy(world->replies[1], i % 2 == 0 ? ":1\r\n" : ":5\r\n");
        ck_assert(execute(world, guesses, run));
    }
    guesses_destroy(guesses);
    return world->rounds;
}

START_TEST(test_each_branch_has_its_own_guesses)
{
    struct world world = {.replies = {"", "", ":9\r\n"}};
    ck_assert_int_eq(alternate(&world, branching), 2);
}
END_TEST

static void writes_then_reads(struct world *world)
{
    (void)ask(world, "SET", "1");
    simple(world);
}

START_TEST(test_a_reply_that_is_foreseen_needs_no_round)
{
    struct world world = {.replies = {"", "", ":9\r\n"}, .foresees = true};
    ck_assert_int_eq(alternate(&world, simple), 1);
    ck_assert_int_eq(alternate(&world, writes_then_reads), 2); /* the value may change before */
}
END_TEST

/* Reads until there is nothing more: a constant guess keeps it in the loop. */
static void loop(struct world *world)
{
    for (int i = 0; i < 1000 && strcmp(ask(world, "GET", "1"), ":1\r\n") == 0; i++) {
    }
}

START_TEST(test_a_long_script_keeps_no_log)
{
    struct world world = {.replies = {"", ":0\r\n"}};
    struct guesses *guesses = train(&world, loop);
    (void)strcpy(world.replies[1], ":1\r\n");
    for (int i = 0; i < 4; i++) {
        ck_assert(execute(&world, guesses, loop));
        ck_assert_int_ge(world.rounds, 1000 - GUESSED_CALLS_MAX);
        ck_assert_int_le(world.executions, 2);
    }
    ck_assert_uint_le(world.largest_log, 32 * GUESSED_CALLS_MAX);
    guesses_destroy(guesses);
}
END_TEST

static int odd_turn; /* of `walk`, in which it reads key 3 instead of key 1 */

static void walk(struct world *world)
{
    for (int i = 0; i < 1000; i++) {
        const bool is_usual = *ask(world, "GET", i == odd_turn ? "3" : "1") == ':';
        (void)call(world, "SET", is_usual ? "2" : "4", NEEDS_SUCCESS);
    }
}

START_TEST(test_a_loop_goes_on_with_the_reply_that_it_always_gets)
{
    struct world world = {.replies = {"", ":1\r\n"}, .guesses_loops = true};
    odd_turn = -1;
    ck_assert(execute(&world, NULL, walk));
    ck_assert_int_le(world.rounds, GUESSED_CALLS_MAX);
    ck_assert_int_eq(world.executions, 1);
    odd_turn = 999;
    ck_assert(!execute(&world, NULL, walk));
    world.guesses_loops = false;
    ck_assert(execute(&world, NULL, walk));
    ck_assert_int_eq(world.rounds, 1001);
}
END_TEST

/* Each guess of a GET is followed by a reply that cannot be guessed. */
static void many_guesses(struct world *world)
{
    for (int i = 0; i < 20; i++) {
        (void)ask(world, "GET", "1");
        (void)ask(world, "TYPE", "2");
    }
}

static bool foresee_wrongly(void *context, const struct script_call *command, struct buf *out)
{
    (void)context;
    const bool is_get = bytes_equal(command->argv[0], bytes_of("GET"));
    buf_append_text(out, is_get ? ":404\r\n" : "");
    return is_get;
}

static void many_wrong_guesses(struct world *world)
{
    world->calls.foresee = foresee_wrongly;
    many_guesses(world);
}

START_TEST(test_a_script_is_repeated_only_a_few_times)
{
    struct guesses *guesses = guesses_create();
    struct world world = {.replies = {"", ":1\r\n"}};
    ck_assert(execute(&world, guesses, many_wrong_guesses));
    ck_assert_int_eq(world.executions, SCRIPT_EXECUTIONS_MAX);
    guesses_destroy(guesses);
}
END_TEST

/* Its second command differs in each execution, as if it came from a clock. */
static void unsteady(struct world *world, const char *name)
{
    (void)ask(world, "GET", "1");
    (void)ask(world, name, world->executions == 1 ? "2" : "3");
}

static void reads_unsteadily(struct world *world)
{
    world->calls.foresee = foresee_wrongly;
    unsteady(world, "TYPE");
}

static void writes_unsteadily(struct world *world)
{
    world->calls.foresee = foresee_wrongly;
    unsteady(world, "SET");
}

START_TEST(test_a_script_need_not_do_the_same_again)
{
    struct guesses *guesses = guesses_create();
    struct world world = {.replies = {"", ":1\r\n"}};
    ck_assert(execute(&world, guesses, reads_unsteadily));
    ck_assert(!execute(&world, guesses, writes_unsteadily));
    ck_assert(execute(&world, NULL, writes_unsteadily));
    ck_assert_int_eq(world.written, 1);
    guesses_destroy(guesses);
}
END_TEST

static void reports(struct world *world)
{
    (void)ask(world, "GET", "1");
    world->reports += script_calls_may_report(&world->calls);
}

START_TEST(test_a_script_reports_only_with_true_replies)
{
    struct world world = {.replies = {"", ":1\r\n"}};
    struct guesses *guesses = train(&world, reports);
    ck_assert_int_eq(world.executions, 2);
    ck_assert_int_eq(world.reports, 1);
    guesses_destroy(guesses);
}
END_TEST

/* ---- replies that are dropped ---- */

static int dropped_before, dropped_after;
static enum call_need dropped_need;

/* Writes key 1 between others, and stops if that fails. */
static void drops(struct world *world)
{
    for (int i = 0; i < dropped_before; i++) {
        (void)call(world, "SET", "2", dropped_need);
    }
    if (*call(world, "SET", "1", dropped_need) == '-' && dropped_need == NEEDS_SUCCESS) {
        return;
    }
    for (int i = 0; i < dropped_after; i++) {
        (void)call(world, "SET", "3", dropped_need);
    }
}

static bool execute_drops(struct world *world, int before, int after, enum call_need need)
{
    dropped_before = before;
    dropped_after = after;
    dropped_need = need;
    return execute(world, NULL, drops);
}

START_TEST(test_dropped_replies_share_rounds)
{
    struct world world = {.rounds = 0};
    ck_assert(execute_drops(&world, 3 * ROUND_COMMANDS_MAX, 0, NEEDS_SUCCESS));
    ck_assert_int_eq(world.rounds, 4);
    ck_assert_int_eq(world.executions, 1);
    ck_assert_int_eq(world.written, 3 * ROUND_COMMANDS_MAX + 1);
}
END_TEST

START_TEST(test_a_script_stops_at_a_dropped_error)
{
    struct world world = {.replies = {"", "-WRONGTYPE\r\n"}};
    ck_assert(execute_drops(&world, 2, 0, NEEDS_SUCCESS)); /* nothing came after it */
    ck_assert_int_eq(world.executions, 2);
    ck_assert(!execute_drops(&world, 2, 1, NEEDS_SUCCESS));
    ck_assert(world.calls.has_failed);
    ck_assert(!execute_drops(&world, ROUND_COMMANDS_MAX, 0, NEEDS_SUCCESS)); /* it has no log */
    ck_assert(execute_drops(&world, 2, 1, NEEDS_NOTHING));
    ck_assert_int_eq(world.executions, 1);
    world.awaits_all = true;
    ck_assert(execute_drops(&world, 2, 1, NEEDS_SUCCESS));
    ck_assert_int_eq(world.written, 3);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("script_calls");
    TCase *test_case = tcase_create("script_calls");
    tcase_add_test(test_case, test_one_round_once_the_replies_are_known);
    tcase_add_test(test_case, test_a_wrong_guess_is_noticed);
    tcase_add_test(test_case, test_each_branch_has_its_own_guesses);
    tcase_add_test(test_case, test_a_reply_that_is_foreseen_needs_no_round);
    tcase_add_test(test_case, test_a_long_script_keeps_no_log);
    tcase_add_test(test_case, test_a_loop_goes_on_with_the_reply_that_it_always_gets);
    tcase_add_test(test_case, test_a_script_is_repeated_only_a_few_times);
    tcase_add_test(test_case, test_a_script_need_not_do_the_same_again);
    tcase_add_test(test_case, test_a_script_reports_only_with_true_replies);
    tcase_add_test(test_case, test_dropped_replies_share_rounds);
    tcase_add_test(test_case, test_a_script_stops_at_a_dropped_error);
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
