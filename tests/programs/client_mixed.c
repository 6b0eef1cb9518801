/*
 * Threads share one handle of libtorc and a few slots, for as long as standard input is open. Each
 * counts its own keys up by commands and scripts in turn, so each reply shows whether all before it
 * were executed once and in order. Any error ends the program with 1.
 *
 *      client-mixed SEEDS [all]
 *
 * With `all` the threads also use transactions and loads, and torc_watch adds to the key "watched".
 * Each round adds 1 to the key "rounds".
 */
#include "torc/torc.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define THREADS 4
#define SLOTS 12
#define TURNS 3 /* commands of a pipeline on one key */
#define SCRIPT "return redis.call('incr', KEYS[1])"

struct worker {
    pthread_t thread;
    struct torc_pipeline *pipeline;
    char keys[SLOTS][32];
    long long counts[SLOTS];
};

static struct torc *torc;
static struct torc_script *script;
static bool uses_all;
static _Atomic(bool) stop;
static _Atomic(long long) source; /* what is loaded */

static void expect(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "client-mixed: %s: %s\n", what, torc_error(torc));
        _exit(1);
    }
}

static void expect_next(struct worker *worker, unsigned slot, const redisReply *reply)
{
    expect(reply != NULL, "no reply");
    expect(reply->type != REDIS_REPLY_ERROR, reply->str);
    expect(reply->integer == ++worker->counts[slot], "out of order, lost or doubled");
}

static void count_up(struct worker *worker, unsigned round, int (*execute)(struct torc_pipeline *))
{
    torc_pipeline_reset(worker->pipeline);
    for (unsigned i = 0; i < TURNS * SLOTS; i++) {
        const char *key = worker->keys[i % SLOTS];
        const int error = (i / SLOTS + round) % TURNS == 0
                              ? torc_pipeline_append(worker->pipeline, "EVAL %s 1 %s", SCRIPT, key)
                              : torc_pipeline_append(worker->pipeline, "INCR %s", key);
        expect(error == 0, "append");
    }
    expect(execute(worker->pipeline) == 0, "execute");
    for (unsigned i = 0; i < TURNS * SLOTS; i++) {
        expect_next(worker, i % SLOTS, torc_pipeline_reply(worker->pipeline, i));
    }
}

static long long take_number(struct torc_value *value)
{
    const long long number = value->data == NULL ? 0 : atoll(value->data);
    torc_value_free(value);
    return number;
}

static int add_one(struct torc *handle, struct torc_pipeline *pipeline, void *context)
{
    struct torc_value value;
    (void)context;
    const int error = torc_get(handle, torc_text("watched"), &value);
    expect(error == 0 || error == TORC_ENOTFOUND, "get");
    return torc_pipeline_append(pipeline, "SET watched %lld", take_number(&value) + 1);
}

static int load(struct torc *handle, struct torc_bytes key, struct torc_value *value, void *context)
{
    char text[24];
    (void)handle;
    (void)key;
    (void)context;
    snprintf(text, sizeof(text), "%lld", atomic_load(&source));
    return torc_value_set(value, torc_text(text));
}

static void change_and_load(void)
{
    const struct torc_load_options options = {.load = load};
    struct torc_value value;
    const long long changed = ++source;
    expect(torc_invalidate(torc, torc_text("loaded")) == 0, "invalidate");
    expect(torc_get_or_load_leased(torc, torc_text("loaded"), &options, 0, &value) == 0, "load");
    expect(take_number(&value) >= changed, "a value from before torc_invalidate");
}

static void *work(void *context)
{
    struct worker *worker = context;
    const struct torc_bytes watched = torc_text("watched");
    for (unsigned round = 0; !stop; round++) {
        count_up(worker, round, torc_pipeline_execute);
        const struct torc_bytes key = torc_text(worker->keys[round % SLOTS]);
        redisReply *reply = torc_script_run(torc, script, &key, 1, NULL, 0);
        expect_next(worker, round % SLOTS, reply);
        torc_reply_free(reply);
        if (uses_all) {
            count_up(worker, round, torc_pipeline_execute_atomic);
            expect(torc_watch(worker->pipeline, &watched, 1, add_one, NULL) == 0, "watch");
            change_and_load();
        }
        expect(torc_incr(torc, torc_text("rounds"), NULL) == 0, "incr");
    }
    return NULL;
}

int main(int argc, char **argv)
{
    static struct worker workers[THREADS];
    expect(argc > 1, "usage: client-mixed SEEDS [all]");
    uses_all = argc > 2;
    const struct torc_options options = {
        .seeds = argv[1], .timeout_ms = 30000, .near_bytes = 1 << 20};
    expect(torc_connect(&options, &torc) == 0, "connect");
    expect(torc_script_create(torc_text(SCRIPT), &script) == 0, "script");
    for (unsigned i = 0; i < THREADS; i++) {
        struct worker *worker = &workers[i];
        for (unsigned slot = 0; slot < SLOTS; slot++) {
            snprintf(worker->keys[slot], sizeof(worker->keys[slot]), "mixed:{%u}:%u", slot, i);
        }
        expect(torc_pipeline_create(torc, &worker->pipeline) == 0, "pipeline");
        expect(pthread_create(&worker->thread, NULL, work, worker) == 0, "thread");
    }
    while (getchar() != EOF) {
    }
    stop = true;
    for (unsigned i = 0; i < THREADS; i++) {
        pthread_join(workers[i].thread, NULL);
        torc_pipeline_destroy(workers[i].pipeline);
    }
    torc_script_destroy(script);
    torc_close(torc);
    return 0;
}
