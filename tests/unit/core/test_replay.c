/* Scripts are functions that ask for commands; a table says what these reply. */
#include "node/core/replay.h"

#include "node/core/guesses.h"
#include "node/resp/reply.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct world {
    struct replay replay;
    bool foresees;
    char replies[16][64]; /* of the numbered commands */
    int rounds, written;
    bool ended; /* the script wants a reply */
};

/* A command of a script. Returns the reply, "" if the script has to end. */
static const char *ask(struct world *world, const char *name, const char *key, bool writes)
{
    static char text[4][64];
    static int next;
    struct buf out = {0};
    const struct bytes argv[] = {bytes_of(name), bytes_of(key)};
    const struct replay_command command = {
        .argv = argv, .argc = 2, .protocol = 2, .writes = writes};
    char *reply = text[next++ % 4];
    *reply = '\0';
    if (world->ended) {
        return reply;
    }
    world->ended = replay_next(&world->replay, &command, &out) == REPLAY_ENDS;
    if (!world->ended) {
        (void)snprintf(reply, 64, "%.*s", (int)buf_size(&out), buf_head(&out));
    }
    buf_deinit(&out);
    return reply;
}

typedef void script(struct world *world);

/* Replies to each command that is wanted: ":<number of its key>" for GET, else "+OK". */
static void reply_all(struct world *world)
{
    struct buf replies = {0};
    const char *at = buf_head(&world->replay.wanted);
    const char *end = at + buf_size(&world->replay.wanted);
    while (at < end) {
        char name[16];
        char key[16];
        int size = 0;
        ck_assert_int_eq(sscanf(at, "$1 2 $%*d %15s $%*d %15s%n", name, key, &size), 2);
        at += size + 2;
        const bool get = strcmp(name, "GET") == 0;
        buf_append_text(&replies, get ? world->replies[atoi(key)] : "+OK\r\n");
        world->written += !get;
    }
    world->rounds++;
    ck_assert(replay_add(&world->replay, buf_bytes(&replies), false));
    buf_deinit(&replies);
}

static bool foresee(void *context, const struct replay_command *command, struct buf *out)
{
    const struct world *world = context;
    const bool known = world->foresees && bytes_equal(command->argv[0], bytes_of("GET"));
    if (known) {
        buf_append_text(out, world->replies[*command->argv[1].data - '0']);
    }
    return known;
}

/* Executes the script until it ends. False: it was misled. */
static bool execute(struct world *world, struct guesses *guesses, script *run)
{
    world->rounds = world->written = 0;
    world->replay =
        (struct replay){.guesses = guesses, .script = 7, .foresee = foresee, .context = world};
    for (;;) {
        replay_begin(&world->replay);
        world->ended = false;
        run(world);
        ck_assert(!world->replay.diverged);
        if (world->replay.misled) {
            return false;
        }
        if (buf_size(&world->replay.wanted) == 0) {
            break;
        }
        reply_all(world);
    }
    const bool right = replay_end(&world->replay);
    if (right && replay_learn(&world->replay)) {
        replay_begin(&world->replay);
        world->ended = false;
        run(world);
        replay_judge(&world->replay);
    }
    return right;
}

/* Reads two values, cares for the first one alone, and writes three. */
static void simple(struct world *world)
{
    const bool one = strcmp(ask(world, "GET", "1", false), ":1\r\n") == 0;
    (void)ask(world, "GET", "2", false);
    (void)ask(world, "SET", one ? "3" : "4", true);
    (void)ask(world, "SET", "5", true);
}

START_TEST(test_one_round_once_the_replies_are_known)
{
    struct guesses *guesses = guesses_create();
    struct world world = {.replies = {"", ":1\r\n", ":9\r\n"}};
    ck_assert(execute(&world, guesses, simple));
    ck_assert_int_eq(world.rounds, 4);
    replay_deinit(&world.replay);
    for (int i = 0; i < 8; i++) { /* the second reply is never the same */
        (void)snprintf(world.replies[2], 64, ":%d\r\n", 10 + i);
        ck_assert(execute(&world, guesses, simple));
        replay_deinit(&world.replay);
    }
    ck_assert_int_eq(world.rounds, 1);
    ck_assert_int_eq(world.written, 2);
    guesses_destroy(guesses);
}
END_TEST

START_TEST(test_a_wrong_guess_is_noticed)
{
    struct guesses *guesses = guesses_create();
    struct world world = {.replies = {"", ":1\r\n", ":9\r\n"}};
    for (int i = 0; i < 8; i++) {
        ck_assert(execute(&world, guesses, simple));
        replay_deinit(&world.replay);
    }
    (void)strcpy(world.replies[1], ":2\r\n");
    ck_assert(!execute(&world, guesses, simple));
    replay_deinit(&world.replay);
    ck_assert(execute(&world, NULL, simple)); /* the second attempt does not guess */
    ck_assert_int_eq(world.rounds, 4);
    replay_deinit(&world.replay);
    ck_assert(execute(&world, guesses, simple)); /* and later it is more careful */
    replay_deinit(&world.replay);
    guesses_destroy(guesses);
}
END_TEST

/* Its second command depends on the first reply, and the two have replies of different types. */
static void branching(struct world *world)
{
    if (strcmp(ask(world, "GET", "1", false), ":1\r\n") == 0) {
        (void)ask(world, "SET", "3", true);
    } else if (*ask(world, "GET", "2", false) == ':') {
        (void)ask(world, "SET", "4", true);
    }
}

/* Returns the rounds of the last of many executions, in which the first reply changes each time. */
static int alternate(struct world *world, script *run)
{
    struct guesses *guesses = guesses_create();
    for (int i = 0; i < 20; i++) {
        (void)strcpy(world->replies[1], i % 2 == 0 ? ":1\r\n" : ":5\r\n");
        ck_assert(execute(world, guesses, run));
        replay_deinit(&world->replay);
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
    (void)ask(world, "SET", "1", true);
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
    for (int i = 0; i < 1000 && strcmp(ask(world, "GET", "1", false), ":1\r\n") == 0; i++) {
    }
}

START_TEST(test_a_loop_on_guesses_ends)
{
    struct guesses *guesses = guesses_create();
    struct world world = {.replies = {"", ":0\r\n"}};
    for (int i = 0; i < 4; i++) {
        ck_assert(execute(&world, guesses, loop));
        replay_deinit(&world.replay);
    }
    (void)strcpy(world.replies[1], ":1\r\n");
    for (int i = 0; i < 4; i++) {
        ck_assert(execute(&world, guesses, loop));
        ck_assert_int_ge(world.rounds, 1000 / 64);
        replay_deinit(&world.replay);
    }
    guesses_destroy(guesses);
}
END_TEST

static int calls;

/* Never does the same. */
static void random_script(struct world *world)
{
    char key[16];
    (void)snprintf(key, sizeof(key), "%d", 1 + calls++ % 7);
    (void)ask(world, "GET", key, false);
    (void)ask(world, "GET", "8", false);
}

START_TEST(test_a_script_that_does_not_do_the_same)
{
    struct world world = {.replies = {"", ":1\r\n"}};
    replay_begin(&world.replay);
    random_script(&world);
    reply_all(&world);
    replay_begin(&world.replay);
    world.ended = false;
    random_script(&world);
    ck_assert(world.replay.diverged);
    replay_deinit(&world.replay);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("replay");
    TCase *test_case = tcase_create("replay");
    tcase_add_test(test_case, test_one_round_once_the_replies_are_known);
    tcase_add_test(test_case, test_a_wrong_guess_is_noticed);
    tcase_add_test(test_case, test_each_branch_has_its_own_guesses);
    tcase_add_test(test_case, test_a_reply_that_is_foreseen_needs_no_round);
    tcase_add_test(test_case, test_a_loop_on_guesses_ends);
    tcase_add_test(test_case, test_a_script_that_does_not_do_the_same);
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
