/*
 * Calls libtorc as a test tells it to: see tests/cluster/support/libtorc_driver.py. It reads RESP
 * requests from standard input, and writes RESP replies. An error of the library is written as the
 * error reply "!CODE text".
 *
 *      client-driver SEEDS TIMEOUT_MS [OPTION | DESCRIPTOR] ...
 *
 * An OPTION is near, replica, fallback, seed_only or long_connect_timeout.
 * Each DESCRIPTOR is a socket, whose requests another thread serves with the same handle.
 *
 *      .batch FORM COUNT       sends the next COUNT requests in that form; a reply for each
 *      .script TEXT COUNT ...  a script object, with COUNT keys and then arguments
 *      .watch KEY ...          replies "called" each time that its function runs, and in the end
 *                              with the transaction's replies
 *      .load KEY LEASE_MS EARLY_MS ABSENT_TTL_MS
 *                              replies "called" when its loader runs. A lease of -1 is none
 *      .append COMMAND ...     in the function of .watch: adds to the transaction
 *      .return CODE [VALUE]    ends that function, or the loader, which serve requests until then
 *      .fork                   a child replies "called", and serves requests until .return
 *      .fd                     calls torc_fd. No loop polls that descriptor
 *      .forget COMMAND ...     submits a future, and frees it
 *      .hurry COMMAND ...      a blocking command with a short timeout
 *      .get KEY, .invalidate KEY
 *
 * Any other request is a blocking command.
 */
#include "torc/torc.h"

#include <assert.h>
#include <ctype.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOADED_TTL_MS 600000
#define HURRIED_MS 200
#define THREADS_MAX 32

static _Thread_local FILE *input, *output;

struct request {
    int argc;
    const char **argv;
    size_t *sizes;
    struct torc_bytes *words; /* the same arguments */

    /* in a batch */
    struct torc_future *future;
    char *result; /* of a callback, as RESP */
    size_t result_size;
    sem_t answered;
};

static void *allocate(size_t count, size_t size)
{
    void *memory = calloc(count + 1, size);
    assert(memory != NULL);
    return memory;
}

/* Reads a line such as "$5". 0 at the end of the input. */
static size_t read_size(void)
{
    char line[32];
    return fgets(line, sizeof(line), input) == NULL ? 0 : strtoul(line + 1, NULL, 10);
}

static bool read_request(struct request *request)
{
    const size_t count = read_size();
    if (count == 0) {
        return false;
    }
    *request = (struct request){.argc = (int)count,
                                .argv = allocate(count, sizeof(char *)),
                                .sizes = allocate(count, sizeof(size_t)),
                                .words = allocate(count, sizeof(struct torc_bytes))};
    for (size_t i = 0; i < count; i++) {
        const size_t size = read_size();
        char *word = allocate(size + 2, 1);
        const size_t got = fread(word, 1, size + 2, input);
        assert(got == size + 2);
        word[size] = '\0';
        request->argv[i] = word;
        request->sizes[i] = size;
        request->words[i] = (struct torc_bytes){word, size};
    }
    return true;
}

static void free_request(struct request *request)
{
    for (int i = 0; i < request->argc; i++) {
        free((char *)request->argv[i]);
    }
    free(request->argv);
    free(request->sizes);
    free(request->words);
}

static void write_string(FILE *out, const char *data, size_t size)
{
    fprintf(out, "$%zu\r\n", size);
    fwrite(data, 1, size, out);
    fputs("\r\n", out);
}

/* Without a reply, writes the thread's last error. */
static void write_reply(FILE *out, struct torc *torc, const redisReply *reply)
{
    if (reply == NULL) {
        fprintf(out, "-!%d %s\r\n", torc_error_code(torc), torc_error(torc));
        return;
    }
    switch (reply->type) {
    case REDIS_REPLY_STATUS: fprintf(out, "+%s\r\n", reply->str); break;
    case REDIS_REPLY_ERROR: fprintf(out, "-%s\r\n", reply->str); break;
    case REDIS_REPLY_INTEGER: fprintf(out, ":%lld\r\n", reply->integer); break;
    case REDIS_REPLY_STRING: write_string(out, reply->str, reply->len); break;
    case REDIS_REPLY_NIL: fputs("$-1\r\n", out); break;
    default: fprintf(out, "*%zu\r\n", reply->elements); break;
    }
    for (size_t i = 0; i < reply->elements; i++) {
        write_reply(out, torc, reply->element[i]);
    }
}

static void answer(struct torc *torc, redisReply *reply)
{
    write_reply(output, torc, reply);
    torc_reply_free(reply);
}

static void answer_value(struct torc *torc, int error, struct torc_value *value)
{
    if (error == 0) {
        write_string(output, value->data != NULL ? value->data : "", value->size);
    } else {
        answer(torc, NULL);
    }
    torc_value_free(value);
}

/* ---- the forms of commands ---- */

static void run_blocking(struct torc *torc, struct request *batch, size_t count)
{
    for (struct request *at = batch; at < batch + count; at++) {
        answer(torc, torc_command_argv(torc, at->argc, at->argv, at->sizes));
    }
}

static void run_futures(struct torc *torc, struct request *batch, size_t count)
{
    for (struct request *at = batch; at < batch + count; at++) {
        at->future = torc_submit_with(torc, NULL, at->argc, at->argv, at->sizes);
    }
    for (struct request *at = batch; at < batch + count; at++) {
        redisReply *reply;
        (void)torc_wait(at->future, -1, &reply);
        answer(torc, reply);
        torc_future_free(at->future);
    }
}

static void on_reply(struct torc *torc, int error, redisReply *reply, void *context)
{
    struct request *request = context;
    FILE *out = open_memstream(&request->result, &request->result_size);
    assert(out != NULL);
    write_reply(out, torc, error == 0 ? reply : NULL);
    fclose(out);
    sem_post(&request->answered);
}

static void run_callbacks(struct torc *torc, struct request *batch, size_t count)
{
    for (struct request *at = batch; at < batch + count; at++) {
        sem_init(&at->answered, 0, 0);
        const int error = torc_async_with(torc, NULL, on_reply, at, at->argc, at->argv, at->sizes);
        if (error != 0) {
            on_reply(torc, error, NULL, at);
        }
    }
    for (struct request *at = batch; at < batch + count; at++) {
        while (sem_wait(&at->answered) != 0) {
        }
        fwrite(at->result, 1, at->result_size, output);
        free(at->result);
    }
}

static void run_pipeline(struct torc *torc, struct request *batch, size_t count,
                         int (*execute)(struct torc_pipeline *))
{
    struct torc_pipeline *pipeline;
    int error = torc_pipeline_create(torc, &pipeline);
    for (struct request *at = batch; at < batch + count && error == 0; at++) {
        error = torc_pipeline_append_argv(pipeline, at->argc, at->argv, at->sizes);
    }
    if (error == 0) {
        (void)execute(pipeline);
    }
    for (size_t i = 0; i < count; i++) {
        const redisReply *reply = torc_pipeline_reply(pipeline, i);
        assert((reply == NULL) == (torc_pipeline_error(pipeline, i) != 0));
        write_reply(output, torc, reply);
    }
    torc_pipeline_destroy(pipeline);
}

static void run_batch(struct torc *torc, const char *form, size_t count)
{
    struct request *batch = allocate(count, sizeof(*batch));
    for (size_t i = 0; i < count; i++) {
        const bool has_come = read_request(&batch[i]);
        assert(has_come);
    }
    if (strcmp(form, "blocking") == 0) {
        run_blocking(torc, batch, count);
    } else if (strcmp(form, "futures") == 0) {
        run_futures(torc, batch, count);
    } else if (strcmp(form, "callbacks") == 0) {
        run_callbacks(torc, batch, count);
    } else if (strcmp(form, "pipeline") == 0) {
        run_pipeline(torc, batch, count, torc_pipeline_execute);
    } else {
        assert(strcmp(form, "atomic") == 0);
        run_pipeline(torc, batch, count, torc_pipeline_execute_atomic);
    }
    for (size_t i = 0; i < count; i++) {
        free_request(&batch[i]);
    }
    free(batch);
}

/* ---- other functions ---- */

static int serve(struct torc *torc, struct torc_pipeline *transaction, struct torc_value *loaded);

static void run_script(struct torc *torc, const struct request *request)
{
    struct torc_script *script;
    const int error = torc_script_create(request->words[1], &script);
    assert(error == 0);
    const size_t keys = strtoul(request->argv[2], NULL, 10);
    answer(torc, torc_script_run(torc, script, request->words + 3, keys, request->words + 3 + keys,
                                 (size_t)request->argc - 3 - keys));
    torc_script_destroy(script);
}

static int prepare(struct torc *torc, struct torc_pipeline *pipeline, void *context)
{
    (void)context;
    fputs("+called\r\n", output);
    return serve(torc, pipeline, NULL);
}

static void run_watch(struct torc *torc, const struct request *request)
{
    struct torc_pipeline *pipeline;
    if (torc_pipeline_create(torc, &pipeline) != 0 ||
        torc_watch(pipeline, request->words + 1, (size_t)request->argc - 1, prepare, NULL) != 0) {
        answer(torc, NULL);
    } else {
        fprintf(output, "*%zu\r\n", torc_pipeline_count(pipeline));
        for (size_t i = 0; i < torc_pipeline_count(pipeline); i++) {
            write_reply(output, torc, torc_pipeline_reply(pipeline, i));
        }
    }
    torc_pipeline_destroy(pipeline);
}

static int load(struct torc *torc, struct torc_bytes key, struct torc_value *value, void *context)
{
    (void)key;
    (void)context;
    fputs("+called\r\n", output);
    return serve(torc, NULL, value);
}

static int run_load(struct torc *torc, const struct request *request, struct torc_value *value)
{
    const int lease_ms = atoi(request->argv[2]);
    const struct torc_load_options options = {.load = load,
                                              .ttl_ms = LOADED_TTL_MS,
                                              .early_ms = strtoull(request->argv[3], NULL, 10),
                                              .absent_ttl_ms =
                                                  strtoull(request->argv[4], NULL, 10)};
    if (lease_ms < 0) {
        return torc_get_or_load(torc, request->words[1], &options, value);
    }
    return torc_get_or_load_leased(torc, request->words[1], &options, (unsigned)lease_ms, value);
}

static void run_child(struct torc *torc)
{
    int status = -1;
    if (fork() == 0) {
        fputs("+called\r\n", output);
        _exit(serve(torc, NULL, NULL));
    }
    (void)wait(&status);
    fprintf(output, ":%d\r\n", status);
}

static bool is(const struct request *request, const char *name, int argc_min)
{
    return request->argc >= argc_min && strcmp(request->argv[0], name) == 0;
}

static void run(struct torc *torc, struct request *request, struct torc_pipeline *transaction)
{
    struct torc_value value = {NULL, 0};
    if (is(request, ".batch", 3)) {
        run_batch(torc, request->argv[1], strtoul(request->argv[2], NULL, 10));
    } else if (is(request, ".script", 3)) {
        run_script(torc, request);
    } else if (is(request, ".watch", 1)) {
        run_watch(torc, request);
    } else if (is(request, ".fork", 1)) {
        run_child(torc);
    } else if (is(request, ".fd", 1)) {
        fprintf(output, ":%d\r\n", torc_fd(torc));
    } else if (is(request, ".load", 5)) {
        answer_value(torc, run_load(torc, request, &value), &value);
    } else if (is(request, ".forget", 2)) {
        torc_future_free(
            torc_submit_with(torc, NULL, request->argc - 1, request->argv + 1, request->sizes + 1));
        answer_value(torc, torc_error_code(torc), &value);
    } else if (is(request, ".hurry", 2)) {
        const struct torc_call_options options = {.timeout_ms = HURRIED_MS};
        answer(torc, torc_command_with(torc, &options, request->argc - 1, request->argv + 1,
                                       request->sizes + 1));
    } else if (is(request, ".get", 2)) {
        answer_value(torc, torc_get(torc, request->words[1], &value), &value);
    } else if (is(request, ".invalidate", 2)) {
        answer_value(torc, torc_invalidate(torc, request->words[1]), &value);
    } else if (is(request, ".append", 2)) {
        const int error = torc_pipeline_append_argv(transaction, request->argc - 1,
                                                    request->argv + 1, request->sizes + 1);
        answer_value(torc, error, &value);
    } else {
        run_blocking(torc, request, 1);
    }
}

/* Serves requests until .return, or until the input ends. */
static int serve(struct torc *torc, struct torc_pipeline *transaction, struct torc_value *loaded)
{
    struct request request;
    while (fflush(output) == 0 && read_request(&request)) {
        if (is(&request, ".return", 2)) {
            const int result =
                request.argc > 2 ? torc_value_set(loaded, request.words[2]) : atoi(request.argv[1]);
            free_request(&request);
            return result;
        }
        run(torc, &request, transaction);
        free_request(&request);
    }
    return TORC_EIO;
}

static redisReply *fall_back(struct torc *torc, int error, const struct torc_bytes *arguments,
                             size_t count, void *context)
{
    (void)torc;
    (void)error;
    (void)arguments;
    (void)count;
    (void)context;
    return torc_reply_string(torc_text("fallback"));
}

struct thread {
    pthread_t id;
    struct torc *torc;
    int fd;
};

static void *serve_socket(void *context)
{
    const struct thread *thread = context;
    input = fdopen(thread->fd, "r");
    output = fdopen(dup(thread->fd), "w");
    assert(input != NULL && output != NULL);
    (void)serve(thread->torc, NULL, NULL);
    fclose(input);
    fclose(output);
    return NULL;
}

int main(int argc, char **argv)
{
    assert(argc >= 3);
    struct thread threads[THREADS_MAX];
    size_t thread_count = 0;
    struct torc_options options = {.seeds = argv[1], .timeout_ms = atoi(argv[2])};
    struct torc_security security = {0};
    for (int i = 3; i < argc; i++) {
        if (isdigit(argv[i][0])) {
            assert(thread_count < THREADS_MAX);
            threads[thread_count++].fd = atoi(argv[i]);
        } else if (strcmp(argv[i], "near") == 0) {
            options.near_bytes = 1 << 20;
        } else if (strcmp(argv[i], "replica") == 0) {
            options.read_from = TORC_READ_REPLICA;
        } else if (strcmp(argv[i], "seed_only") == 0) {
            security.seed_only = 1;
        } else if (strcmp(argv[i], "long_connect_timeout") == 0) {
            options.connect_timeout_ms = options.timeout_ms;
        } else {
            assert(strcmp(argv[i], "fallback") == 0);
            options.fallback = fall_back;
        }
    }
    struct torc *torc;
    /* After a failure, the first command tries again. */
    (void)torc_connect_secure(&options, &security, &torc);
    for (size_t i = 0; i < thread_count; i++) {
        threads[i].torc = torc;
        const int failed = pthread_create(&threads[i].id, NULL, serve_socket, &threads[i]);
        assert(failed == 0);
    }
    input = stdin;
    output = stdout;
    (void)serve(torc, NULL, NULL);
    for (size_t i = 0; i < thread_count; i++) {
        pthread_join(threads[i].id, NULL);
    }
    torc_close(torc);
    return 0;
}
