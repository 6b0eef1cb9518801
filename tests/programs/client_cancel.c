/*
 * Cancels a thread at a place where it waits inside libtorc. The thread must end, and all others
 * must go on. Prints "ok". SILENT_SEED accepts connections, and answers nothing.
 *
 *      client-cancel SEED SILENT_SEED CASE
 */
#include "torc/torc.h"

#include <assert.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define FOR_EVER_MS 3600000
#define ROUNDS 70 /* more than a node's connections for blocking commands and watches */

static struct torc *torc;
static struct torc *control; /* for questions to the nodes */
static const char *silent_seed;

struct thread {
    pthread_t id;
    void (*work)(void);
    _Atomic(pid_t) task;
};

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 500000}, NULL);
}

static void *run(void *context)
{
    struct thread *thread = context;
    thread->task = gettid();
    thread->work();
    return NULL;
}

static bool is_asleep(const struct thread *thread)
{
    char path[64];
    char line[256];
    (void)snprintf(path, sizeof(path), "/proc/self/task/%d/stat", (int)thread->task);
    FILE *file = fopen(path, "r");
    assert(file != NULL);
    const bool sleeps = fgets(line, sizeof(line), file) != NULL && strstr(line, ") S ") != NULL;
    (void)fclose(file);
    return sleeps;
}

static void start(struct thread *thread, void (*work)(void))
{
    *thread = (struct thread){.work = work};
    const int failed = pthread_create(&thread->id, NULL, run, thread);
    assert(failed == 0);
    while (thread->task == 0) {
        pause_briefly();
    }
}

/* Returns when the thread has been found asleep several times in a row. */
static void start_waiting(struct thread *thread, void (*work)(void))
{
    start(thread, work);
    for (unsigned count = 0; count < 5; pause_briefly()) {
        count = is_asleep(thread) ? count + 1 : 0;
    }
}

static void join(const struct thread *thread, const void *expected)
{
    void *result;
    (void)pthread_join(thread->id, &result);
    assert(result == expected);
}

static void cancel(const struct thread *thread)
{
    (void)pthread_cancel(thread->id);
    join(thread, PTHREAD_CANCELED);
}

static void cancel_waiting(void (*work)(void))
{
    struct thread thread;
    start_waiting(&thread, work);
    cancel(&thread);
}

static long long expect(int type, redisReply *reply)
{
    assert(reply != NULL);
    assert(reply->type == type);
    const long long integer = reply->integer;
    torc_reply_free(reply);
    return integer;
}

static struct torc *connect_to(const char *seeds)
{
    struct torc *handle;
    const struct torc_security security = {.seed_only = 1};
    /* With fail_fast, a call fails if cancellations have counted against a node. */
    const struct torc_options options = {
        .seeds = seeds, .timeout_ms = FOR_EVER_MS, .connect_timeout_ms = 20000, .fail_fast = 1};
    const int error = torc_connect_secure(&options, &security, &handle);
    assert(error == 0);
    return handle;
}

/* ---- blocking commands ---- */

static void pop_in_vain(void)
{
    expect(REDIS_REPLY_ARRAY, torc_command(torc, "BLPOP {list}empty 0"));
}

static void pop(void)
{
    expect(REDIS_REPLY_ARRAY, torc_command(torc, "BLPOP {list}filled 0"));
}

static void serve_pop(const struct thread *thread)
{
    expect(REDIS_REPLY_INTEGER, torc_command(control, "RPUSH {list}filled x"));
    join(thread, NULL);
}

/* The first thread that waits polls for all. */
static void polling_thread(void)
{
    struct thread first;
    struct thread second;
    start_waiting(&first, pop_in_vain);
    start_waiting(&second, pop);
    cancel(&first);
    serve_pop(&second);
}

static void sleeping_thread(void)
{
    struct thread first;
    start_waiting(&first, pop);
    for (int round = 0; round < 2; round++) {
        struct thread sleepers[ROUNDS / 2];
        for (int i = 0; i < ROUNDS / 2; i++) {
            start_waiting(&sleepers[i], pop_in_vain);
            (void)pthread_cancel(sleepers[i].id);
        }
        for (int i = 0; i < ROUNDS / 2; i++) {
            join(&sleepers[i], PTHREAD_CANCELED);
        }
    }
    serve_pop(&first);
    expect(REDIS_REPLY_INTEGER, torc_command(control, "RPUSH {list}filled x"));
    pop();
}

static struct torc_pipeline *pipeline;

static void execute(void)
{
    (void)torc_pipeline_append(pipeline, "GET key");
    (void)torc_pipeline_append(pipeline, "BLPOP {list}empty 0");
    (void)torc_pipeline_append(pipeline, "BLPOP other 0");
    (void)torc_pipeline_execute(pipeline);
}

static void pipeline_with_pops(void)
{
    cancel_waiting(execute);
    assert(torc_pipeline_error(pipeline, 1) == TORC_ETIMEOUT);
}

static struct torc_future *future;

static void await_future(void)
{
    redisReply *reply;
    (void)torc_wait(future, -1, &reply);
    expect(REDIS_REPLY_ARRAY, reply);
}

static void future_goes_on(void)
{
    future = torc_submit(torc, "BLPOP {list}filled 0");
    cancel_waiting(await_future);
    expect(REDIS_REPLY_INTEGER, torc_command(control, "RPUSH {list}filled x"));
    await_future();
    torc_future_free(future);
}

/* ---- locks and loads ---- */

static void take_lock(void)
{
    struct torc_held_lock lock;
    const struct torc_lock_options options = {.ttl_ms = FOR_EVER_MS, .wait_ms = FOR_EVER_MS};
    const int error = torc_lock(torc, torc_text("lock"), &options, &lock);
    assert(error == 0);
}

static void lock_of_another(void)
{
    take_lock();
    for (int i = 0; i < 10; i++) {
        cancel_waiting(take_lock);
    }
}

static sem_t has_begun, may_return; /* of a function that the library calls */

static void wait_in_function(void)
{
    (void)sem_post(&has_begun);
    (void)sem_wait(&may_return);
}

static int load_slowly(struct torc *handle, struct torc_bytes key, struct torc_value *value,
                       void *context)
{
    (void)handle;
    (void)context;
    wait_in_function();
    return torc_value_set(value, key);
}

static void load_with(struct torc *handle)
{
    struct torc_value value;
    const struct torc_load_options options = {.load = load_slowly};
    const int error =
        torc_get_or_load_leased(handle, torc_text("row"), &options, FOR_EVER_MS, &value);
    assert(error == 0);
    torc_value_free(&value);
}

static void load(void)
{
    load_with(torc);
}

static void load_as_another_process(void)
{
    load_with(control);
}

static void loads(void)
{
    struct thread first;
    struct thread second;
    start(&first, load);
    (void)sem_wait(&has_begun);
    cancel_waiting(load);
    cancel_waiting(load_as_another_process);
    start_waiting(&second, load);
    cancel(&first); /* in its loader */
    (void)sem_post(&may_return);
    join(&second, NULL);
    load_as_another_process();
}

/* ---- subscriptions, and a server that does not answer ---- */

static struct torc_subscription *subscription;

static void take_slowly(struct torc *handle, const struct torc_message *message, void *context)
{
    (void)handle;
    (void)message;
    (void)context;
    wait_in_function();
}

static void subscribe(void)
{
    const struct torc_bytes name = torc_text("news");
    const struct torc_subscribe_options options = {
        .names = &name, .count = 1, .on_message = take_slowly};
    (void)torc_subscribe(torc, &options, &subscription);
}

static void unsubscribe(void)
{
    torc_unsubscribe(subscription);
    subscription = NULL;
    pthread_testcancel();
}

static void unsubscribing_is_finished(void)
{
    struct thread thread;
    subscribe();
    (void)sem_wait(&has_begun);
    start_waiting(&thread, unsubscribe);
    (void)pthread_cancel(thread.id);
    (void)sem_post(&may_return);
    join(&thread, PTHREAD_CANCELED);
    assert(subscription == NULL);
}

static int take_entry(struct torc *handle, const struct torc_entry *entry, void *context)
{
    (void)handle;
    (void)entry;
    (void)context;
    return 0;
}

static void consume(void)
{
    struct torc_consumer *consumer;
    const struct torc_bytes name = torc_text("jobs");
    const struct torc_consume_options options = {
        .streams = &name, .count = 1, .group = name, .name = name, .on_entry = take_entry};
    (void)torc_consume(torc, &options, &consumer);
}

static struct torc *waiting_handle;

static void connect_in_vain(void)
{
    const struct torc_options options = {.seeds = silent_seed, .timeout_ms = FOR_EVER_MS};
    (void)torc_connect(&options, &waiting_handle);
}

static void connecting(void)
{
    cancel_waiting(connect_in_vain);
    assert(waiting_handle == NULL);
}

/* The test holds these commands on their way to the node. */
static void held_requests(void)
{
    cancel_waiting(subscribe);
    assert(subscription == NULL);
    cancel_waiting(consume);
}

/* ---- at any moment ---- */

static int prepare(struct torc *handle, struct torc_pipeline *transaction, void *context)
{
    (void)handle;
    (void)context;
    return torc_pipeline_append(transaction, "INCR watched");
}

static void use_in_many_ways(void)
{
    const struct torc_bytes keys[] = {torc_text("watched"), torc_text("a"), torc_text("b")};
    for (;;) {
        expect(REDIS_REPLY_INTEGER, torc_command(torc, "INCR counter"));
        int error = torc_del(torc, keys + 1, 2, NULL);
        assert(error == 0);
        error = torc_watch(pipeline, keys, 1, prepare, NULL);
        assert(error == 0);
    }
}

static void read_for_ever(void)
{
    for (;;) {
        expect(REDIS_REPLY_NIL, torc_command(torc, "GET absent"));
    }
}

static void count_on(void)
{
    for (long long count = 1; sem_trywait(&may_return) != 0; count++) {
        const long long counted = expect(REDIS_REPLY_INTEGER, torc_command(torc, "INCR own"));
        assert(counted == count);
    }
}

static void busy_threads(void)
{
    struct thread steady;
    struct thread threads[2];
    start(&threads[0], read_for_ever); /* alone, it never calls epoll_wait */
    cancel(&threads[0]);
    start(&steady, count_on);
    for (int i = 0; i < 2 * ROUNDS; i++) {
        start(&threads[0], use_in_many_ways);
        start(&threads[1], read_for_ever);
        (void)nanosleep(&(struct timespec){.tv_nsec = i * 20000L}, NULL);
        cancel(&threads[i % 2]);
        cancel(&threads[1 - i % 2]);
    }
    (void)sem_post(&may_return);
    join(&steady, NULL);
}

static const struct {
    const char *name;
    void (*run)(void);
} cases[] = {
    {"polling", polling_thread},
    {"sleeping", sleeping_thread},
    {"pipeline", pipeline_with_pops},
    {"future", future_goes_on},
    {"lock", lock_of_another},
    {"loads", loads},
    {"unsubscribe", unsubscribing_is_finished},
    {"connect", connecting},
    {"held", held_requests},
    {"busy", busy_threads},
};

int main(int argc, char **argv)
{
    assert(argc == 4);
    silent_seed = argv[2];
    (void)sem_init(&has_begun, 0, 0);
    (void)sem_init(&may_return, 0, 0);
    torc = connect_to(argv[1]);
    control = connect_to(argv[1]);
    const int error = torc_pipeline_create(torc, &pipeline);
    assert(error == 0);
    size_t index = 0;
    while (strcmp(cases[index].name, argv[3]) != 0) {
        index++;
        assert(index < sizeof(cases) / sizeof(cases[0]));
    }
    cases[index].run();
    /* The test looks at the nodes while the handles are open, and releases what it has held. */
    (void)puts("ok");
    (void)fflush(stdout);
    (void)getchar();
    expect(REDIS_REPLY_NIL, torc_command(torc, "GET absent"));
    torc_pipeline_destroy(pipeline);
    torc_close(control);
    torc_close(torc);
    return 0;
}
