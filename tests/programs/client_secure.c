/*
 * Opens every kind of connection that libtorc has. Prints "ok", or the first error's code and text.
 *
 *      client-secure [LOGIN OPTION...] SEEDS [seed-only]
 */
#include "client/secure/login_options.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

#define THREADS 3
#define LARGE_SIZE (6u * 1024 * 1024) /* more than a socket holds, so that sends are short */

static struct torc *torc;
static sem_t events;

static void require(bool good, const char *what)
{
    if (!good) {
        printf("%d %s: %s\n", torc_error_code(torc), what, torc_error(torc));
        (void)fflush(stdout);
        _Exit(1);
    }
}

static void require_reply(redisReply *reply, int type, const char *what)
{
    require(reply != NULL && reply->type == type, what);
    torc_reply_free(reply);
}

/* The threads share a connection: one sends while another one receives. */
static void *copy_values(void *key)
{
    static const size_t sizes[] = {1, 16384 - 10, 16384, 65536 - 10, 65536, 70000, LARGE_SIZE};
    char *data = malloc(LARGE_SIZE);
    require(data != NULL, "memory");
    for (size_t i = 0; i < LARGE_SIZE; i++) {
        data[i] = (char)(i % 251);
    }
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        require_reply(torc_command(torc, "SET %s %b", key, data, sizes[i]), REDIS_REPLY_STATUS,
                      "SET");
        redisReply *reply = torc_command(torc, "GETDEL %s", key);
        require(reply != NULL && reply->len == sizes[i] && memcmp(reply->str, data, sizes[i]) == 0,
                "GETDEL");
        torc_reply_free(reply);
    }
    free(data);
    return NULL;
}

static void use_shared_connections(void)
{
    char keys[THREADS][8] = {"{a}1", "{a}2", "{a}3"};
    pthread_t threads[THREADS];
    for (size_t i = 0; i < THREADS; i++) {
        require(pthread_create(&threads[i], NULL, copy_values, keys[i]) == 0, "thread");
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    require_reply(torc_command(torc, "DBSIZE"), REDIS_REPLY_INTEGER, "any node");
}

static void on_message(struct torc *handle, const struct torc_message *message, void *context)
{
    (void)handle;
    (void)context;
    require(message->event == TORC_SUBSCRIBED || message->event == TORC_MESSAGE, "subscription");
    sem_post(&events);
}

static void subscribe(void)
{
    const struct torc_bytes name = torc_text("news");
    const struct torc_subscribe_options options = {
        .names = &name, .count = 1, .on_message = on_message};
    struct torc_subscription *subscription = NULL;
    sem_init(&events, 0, 0);
    require(torc_subscribe(torc, &options, &subscription) == 0, "SUBSCRIBE");
    sem_wait(&events);
    require_reply(torc_command(torc, "PUBLISH news hello"), REDIS_REPLY_INTEGER, "PUBLISH");
    sem_wait(&events);
    torc_unsubscribe(subscription);
}

/* Ends once the near cache has answered, which needs its connections. */
static void read_from_near_cache(void)
{
    struct torc_near_stats stats = {0};
    require_reply(torc_command(torc, "SET near 1"), REDIS_REPLY_STATUS, "SET");
    while (stats.hits == 0) {
        struct torc_value value;
        require(torc_get(torc, torc_text("near"), &value) == 0, "near cache");
        torc_value_free(&value);
        require(torc_near_stats(torc, &stats) == 0, "near cache");
    }
}

static void read_without_near_cache(void)
{
    struct torc_near_stats stats;
    struct torc_value value;
    for (int i = 0; i < 20; i++) {
        require(torc_get(torc, torc_text("near"), &value) == TORC_ENOTFOUND, "GET");
    }
    require(torc_near_stats(torc, &stats) == 0 && stats.hits == 0, "no near cache");
}

int main(int argc, char **argv)
{
    static const struct option rows[] = {LOGIN_OPTION_ROWS, {0}};
    struct login_options login = LOGIN_DEFAULTS;
    for (int code; (code = getopt_long(argc, argv, "", rows, NULL)) != -1;) {
        require(login_options_set(&login, code, optarg), "usage");
    }
    login.security.seed_only = optind + 1 < argc && strcmp(argv[optind + 1], "seed-only") == 0;
    const struct torc_options options = {.seeds = argv[optind],
                                         .user = login.user,
                                         .password = login.password,
                                         .connect_timeout_ms = 10000,
                                         .timeout_ms = 20000,
                                         .near_bytes = 1 << 20};
    const struct torc_call_options of_replica = {.read_from = TORC_READ_REPLICA};
    require(torc_connect_secure(&options, &login.security, &torc) == 0, "connect");
    use_shared_connections();
    require_reply(torc_command(torc, "BLPOP nothing 0.001"), REDIS_REPLY_NIL, "BLPOP");
    require_reply(torc_command_with(torc, &of_replica, 2, (const char *[]){"STRLEN", "b"}, NULL),
                  REDIS_REPLY_INTEGER, "replica");
    subscribe();
    if (!login.security.seed_only || HIREDIS_MAJOR >= 1) {
        read_from_near_cache();
    } else {
        read_without_near_cache();
    }
    torc_close(torc);
    printf("ok\n");
    return 0;
}
