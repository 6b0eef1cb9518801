/*
 * Forks with a handle of libtorc in one of several states. Prints "ok", or what went wrong.
 *
 *      client-fork [LOGIN OPTION...] SEEDS CASE
 */
#include "client/secure/login_options.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHILD_COUNT 10
#define DESCRIPTORS_MAX 64
#define HANG_S 100

/* ThreadSanitizer cannot start a thread in the child of a process that has threads. */
#ifdef TORC_THREAD_SANITIZER
#define CHILDREN_HAVE_THREADS false
#else
#define CHILDREN_HAVE_THREADS true
#endif

static struct torc *torc;
static sem_t events;

#define REQUIRE(condition) require(condition, #condition, __LINE__)

static void require(bool good, const char *what, int line)
{
    if (!good) {
        printf("line %d: %s: %s\n", line, what, torc_error(torc));
        (void)fflush(stdout);
        _Exit(1);
    }
}

static long long run(const char *command)
{
    redisReply *reply = torc_command(torc, command);
    require(reply != NULL && reply->type != REDIS_REPLY_ERROR, command, __LINE__);
    const long long number = reply->integer;
    torc_reply_free(reply);
    return number;
}

static void await_child(pid_t child)
{
    int status = 1;
    REQUIRE(waitpid(child, &status, 0) == child && status == 0);
}

static void in_child(void (*work)(void))
{
    const pid_t child = fork();
    if (child == 0) {
        alarm(HANG_S);
        work();
        torc_close(torc);
        _Exit(0);
    }
    await_child(child);
}

/* ---- request IDs and connections ---- */

static void push(void)
{
    run("RPUSH {k}list x");
}

static void push_and_fork(void)
{
    push();
    in_child(push);
}

static void children_and_grandchildren(void)
{
    push();
    const long long connection = run("CLIENT ID");
    for (int i = 0; i < CHILD_COUNT; i++) {
        in_child(push_and_fork);
    }
    push();
    REQUIRE(run("LLEN {k}list") == 2 + 2 * CHILD_COUNT);
    REQUIRE(run("CLIENT ID") == connection);
}

static _Atomic(bool) stop;

static void *count_up(void *command)
{
    for (long long count = 1; !stop; count++) {
        REQUIRE(run(command) == count);
    }
    return NULL;
}

static void beside_busy_threads(void)
{
    char commands[][16] = {"INCR {k}1", "INCR {k}2"};
    pthread_t threads[2];
    for (size_t i = 0; i < 2; i++) {
        REQUIRE(pthread_create(&threads[i], NULL, count_up, commands[i]) == 0);
    }
    for (int i = 0; i < 3 * CHILD_COUNT; i++) {
        in_child(push);
    }
    stop = true;
    for (size_t i = 0; i < 2; i++) {
        pthread_join(threads[i], NULL);
    }
    REQUIRE(run("LLEN {k}list") == 3LL * CHILD_COUNT);
}

/* ---- descriptors ---- */

static void reuse_descriptors(void)
{
    struct rlimit limit;
    for (int fd = STDERR_FILENO + 1; fd < DESCRIPTORS_MAX; fd++) {
        REQUIRE(fcntl(fd, F_GETFD) < 0);
        REQUIRE(dup2(STDOUT_FILENO, fd) == fd);
    }
    REQUIRE(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    REQUIRE(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS_MAX, limit.rlim_max}) == 0);
    REQUIRE(torc_command(torc, "PING") == NULL && torc_error_code(torc) == TORC_EIO);
    REQUIRE(setrlimit(RLIMIT_NOFILE, &limit) == 0);
    push();
    torc_close(torc);
    torc = NULL;
    for (int fd = STDERR_FILENO + 1; fd < DESCRIPTORS_MAX; fd++) {
        REQUIRE(fcntl(fd, F_GETFD) == 0);
    }
}

static void as_a_daemon(void)
{
    push();
    in_child(reuse_descriptors);
}

/* ---- what waits in the parent ---- */

static struct torc_future *future;
static struct torc_subscription *subscription;
static struct torc_consumer *consumer;

static void on_message(struct torc *handle, const struct torc_message *message, void *context)
{
    (void)handle;
    (void)context;
    REQUIRE(message->event == TORC_SUBSCRIBED || message->event == TORC_MESSAGE);
    sem_post(&events);
}

static int on_entry(struct torc *handle, const struct torc_entry *entry, void *context)
{
    (void)handle;
    (void)context;
    REQUIRE(!entry->again);
    return sem_post(&events);
}

static void on_reply(struct torc *handle, int error, redisReply *reply, void *context)
{
    (void)handle;
    (void)reply;
    (void)context;
    REQUIRE(error == 0);
    sem_post(&events);
}

static void subscribe(void)
{
    const struct torc_bytes name = torc_text("news");
    const struct torc_subscribe_options options = {
        .names = &name, .count = 1, .on_message = on_message};
    REQUIRE(torc_subscribe(torc, &options, &subscription) == 0);
    sem_wait(&events);
}

static void end_all(void)
{
    torc_future_free(future);
    torc_unsubscribe(subscription);
    torc_consumer_stop(consumer);
}

static void end_what_is_inherited(void)
{
    REQUIRE(torc_future_done(future) && torc_wait(future, -1, NULL) == TORC_ECLOSED);
    end_all();
    push();
    if (CHILDREN_HAVE_THREADS) {
        subscribe();
        torc_unsubscribe(subscription);
    }
}

static void beside_waiting_calls(void)
{
    const struct torc_bytes stream = torc_text("stream");
    const struct torc_consume_options options = {
        .streams = &stream, .count = 1, .group = stream, .name = stream, .on_entry = on_entry};
    future = torc_submit(torc, "BLPOP jobs 0");
    REQUIRE(torc_async(torc, on_reply, NULL, "BLPOP jobs 0") == 0);
    REQUIRE(torc_consume(torc, &options, &consumer) == 0);
    subscribe();
    in_child(end_what_is_inherited);
    const char *const commands[] = {"RPUSH jobs 1 2", "PUBLISH news x", "XADD stream * a b"};
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        run(commands[i]);
        sem_wait(&events);
    }
    REQUIRE(torc_wait(future, -1, NULL) == 0);
    end_all();
}

/* ---- an event loop, the near cache and loads ---- */

static bool is_hit(void)
{
    struct torc_near_stats before;
    struct torc_near_stats after;
    struct torc_value value;
    REQUIRE(torc_near_stats(torc, &before) == 0);
    REQUIRE(torc_get(torc, torc_text("absent"), &value) == TORC_ENOTFOUND);
    REQUIRE(torc_near_stats(torc, &after) == 0);
    return after.hits > before.hits;
}

static void use_loop(void)
{
    struct pollfd loop = {.fd = torc_fd(torc), .events = POLLIN};
    REQUIRE(torc_async(torc, on_reply, NULL, "PING") == 0);
    while (sem_trywait(&events) != 0) {
        REQUIRE(poll(&loop, 1, -1) == 1 && torc_process(torc) == 0);
    }
    while (!is_hit()) {
    }
}

static void use_new_loop(void)
{
    REQUIRE(!is_hit());
    REQUIRE(torc_async(torc, on_reply, NULL, "PING") == TORC_EINVAL);
    REQUIRE(strstr(torc_error(torc), "call torc_fd again") != NULL);
    use_loop();
}

static void with_a_loop_and_a_near_cache(void)
{
    use_loop();
    in_child(use_new_loop);
    use_loop();
}

/* ---- a daemon that goes on with its parent's loop ---- */

static int loop_fd;
static unsigned seen[TORC_ENDED + 1];
static unsigned entry_count;

static void count_event(struct torc *handle, const struct torc_message *message, void *context)
{
    (void)context;
    REQUIRE(message->event != TORC_ENDED || strstr(torc_error(handle), "call torc_fd") != NULL);
    seen[message->event]++;
}

static int count_entry(struct torc *handle, const struct torc_entry *entry, void *context)
{
    (void)handle;
    (void)entry;
    (void)context;
    entry_count++;
    return 0;
}

static void process_until(const unsigned *count, unsigned wanted)
{
    while (*count < wanted) {
        REQUIRE(poll(&(struct pollfd){.fd = loop_fd, .events = POLLIN}, 1, -1) == 1);
        REQUIRE(torc_process(torc) == 0);
    }
}

static void get_message(void)
{
    process_until(&seen[TORC_SUBSCRIBED], 2);
    run("PUBLISH news x");
    process_until(&seen[TORC_MESSAGE], 1);
    REQUIRE(seen[TORC_LOST] == 1 && seen[TORC_ENDED] == 0);
    torc_unsubscribe(subscription);
}

static void fork_twice(void)
{
    in_child(get_message);
}

static void block_first(void)
{
    push();
    get_message();
}

static void lose_the_number(void)
{
    REQUIRE(fcntl(loop_fd, F_GETFD) < 0 && dup2(STDOUT_FILENO, loop_fd) == loop_fd);
    REQUIRE(torc_process(torc) == TORC_EINVAL && seen[TORC_ENDED] == 1);
    REQUIRE(fcntl(loop_fd, F_GETFD) == 0);
    torc_unsubscribe(subscription);
}

static void leave_it_to_the_parent(void)
{
    use_loop();
    REQUIRE(seen[TORC_SUBSCRIBED] == 1 && seen[TORC_LOST] == 0);
}

static void get_entry(void)
{
    /* One of them may go to the read that the parent has sent. */
    run("XADD stream * a b");
    run("XADD stream * a b");
    process_until(&entry_count, 1);
    torc_consumer_stop(consumer);
}

static void with_the_loop_of_the_parent(void)
{
    const struct torc_bytes name = torc_text("news");
    const struct torc_bytes stream = torc_text("stream");
    const struct torc_subscribe_options news = {
        .names = &name, .count = 1, .on_message = count_event};
    const struct torc_consume_options entries = {.streams = &stream,
                                                 .count = 1,
                                                 .group = stream,
                                                 .name = stream,
                                                 .on_entry = count_entry,
                                                 .batch = 1};
    loop_fd = torc_fd(torc);
    REQUIRE(torc_subscribe(torc, &news, &subscription) == 0);
    process_until(&seen[TORC_SUBSCRIBED], 1);
    in_child(get_message);
    in_child(fork_twice);
    in_child(block_first);
    in_child(lose_the_number);
    in_child(leave_it_to_the_parent);
    process_until(&seen[TORC_MESSAGE], 3);
    torc_unsubscribe(subscription);
    REQUIRE(torc_consume(torc, &entries, &consumer) == 0);
    in_child(get_entry);
    torc_consumer_stop(consumer);
}

/* If `child` is not NULL, it forks. The child loads the same key, and then returns too. */
static int load(struct torc *handle, struct torc_bytes key, struct torc_value *value, void *child)
{
    if (child != NULL) {
        *(pid_t *)child = fork();
        if (*(pid_t *)child == 0) {
            alarm(HANG_S);
            return torc_get_or_load(handle, key, &(struct torc_load_options){.load = load}, value);
        }
        await_child(*(pid_t *)child);
    }
    return torc_value_set(value, key);
}

static void in_a_loader(void)
{
    pid_t child = -1;
    struct torc_value value;
    const struct torc_load_options options = {.load = load, .context = &child};
    REQUIRE(torc_fd(torc) >= 0); /* so that the near cache starts no thread */
    REQUIRE(torc_get_or_load(torc, torc_text("loaded"), &options, &value) == 0);
    torc_value_free(&value);
    if (child == 0) {
        _Exit(0);
    }
}

int main(int argc, char **argv)
{
    static const struct option rows[] = {LOGIN_OPTION_ROWS, {0}};
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {
        {"children", children_and_grandchildren},
        {"threads", beside_busy_threads},
        {"daemon", as_a_daemon},
        {"waiting", beside_waiting_calls},
        {"loop", with_a_loop_and_a_near_cache},
        {"old-loop", with_the_loop_of_the_parent},
        {"loader", in_a_loader},
    };
    struct login_options login = LOGIN_DEFAULTS;
    for (int code; (code = getopt_long(argc, argv, "", rows, NULL)) != -1;) {
        REQUIRE(login_options_set(&login, code, optarg));
    }
    REQUIRE(optind + 2 == argc);
    const struct torc_options options = {.seeds = argv[optind],
                                         .connect_timeout_ms = 10000,
                                         .timeout_ms = 20000,
                                         .near_bytes = 1 << 20};
    sem_init(&events, 0, 0);
    REQUIRE(torc_connect_secure(&options, &login.security, &torc) == 0);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        if (strcmp(cases[i].name, argv[optind + 1]) == 0) {
            cases[i].run();
            printf("ok\n");
        }
    }
    torc_close(torc);
    return 0;
}
