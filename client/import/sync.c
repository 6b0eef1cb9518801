#include "client/import/sync.h"

#include "client/engine/clock.h"
#include "client/import/input.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define LINE_SIZE 256
#define DELIMITER_SIZE 40 /* delimits a snapshot whose length is not known beforehand */
#define ACKNOWLEDGE_MS 100

struct sync {
    struct sync_options options;
    pthread_t thread;
    atomic_bool stopping;

    /* owned by the sync thread */
    struct job job;
    struct link link;
    struct buf in;
    struct sync_state state;

    pthread_mutex_t lock;
    struct sync_state published;
    int error; /* once this is set, other threads may read job.failure */
};

static void publish(struct sync *sync, int error)
{
    (void)pthread_mutex_lock(&sync->lock);
    sync->published = sync->state;
    sync->error = error;
    (void)pthread_mutex_unlock(&sync->lock);
}

static int check_stopping(void *context)
{
    struct sync *sync = context;
    return atomic_load(&sync->stopping) ? JOB_INTERRUPTED : TORC_OK;
}

/* Waits for at most LINK_POLL_MS, and appends the received bytes to sync->in. */
static int receive(struct sync *sync)
{
    int result = check_stopping(sync);
    result = result == TORC_OK ? link_send(&sync->link) : result;
    result = result == TORC_OK ? link_wait(&sync->link) : result;
    return result == TORC_OK ? link_receive(&sync->link, &sync->in) : result;
}

/* Skips the empty lines that the source sends while it prepares the snapshot. */
static int read_line(struct sync *sync, char out[LINE_SIZE])
{
    int result = TORC_OK;
    for (out[0] = '\0'; result == TORC_OK && out[0] == '\0';) {
        const struct bytes in = buf_bytes(&sync->in);
        const char *end = in.size == 0 ? NULL : memchr(in.data, '\n', in.size);
        if (end == NULL && in.size < LINE_SIZE) {
            result = receive(sync);
            continue;
        }
        const size_t size = end == NULL ? in.size : (size_t)(end - in.data) + 1;
        (void)snprintf(out, LINE_SIZE, "%.*s", (int)size, in.data);
        out[strcspn(out, "\r\n")] = '\0';
        buf_consume(&sync->in, size);
    }
    return result;
}

static bool begins(const char *line, const char *beginning)
{
    return strncmp(line, beginning, strlen(beginning)) == 0;
}

/* Connects, sends PSYNC for a snapshot or for the rest of the stream, and reads the answer. */
static int send_psync(struct sync *sync, char answer[LINE_SIZE])
{
    /* Errors to these requests are ignored. Without the version, Valkey 9 aborts a sync at the
     * first hash whose fields expire. */
    static const char *const requests[] = {"REPLCONF capa eof capa psync2",
                                           "REPLCONF version 9.0.0", "REPLCONF rdb-only 1"};
    const struct sync_state *state = &sync->state;
    link_close(&sync->link);
    buf_reset(&sync->in, 0);
    int result =
        link_open(&sync->link, &sync->job, sync->options.endpoint, sync->options.credentials);
    for (size_t i = 0; i < (sync->options.stream_fd < 0 ? 3 : 2) && result == TORC_OK; i++) {
        redisReply *reply = NULL;
        link_put_words(&sync->link, requests[i], BYTES_LITERAL(""));
        result = link_next(&sync->link, &reply);
        torc_reply_free(reply);
    }
    if (result != TORC_OK) {
        return result;
    }
    char offset[DECIMAL_SIZE];
    const struct bytes argv[] = {
        BYTES_LITERAL("PSYNC"), bytes_of(state->snapshot_whole ? state->id : "?"),
        state->snapshot_whole ? link_decimal(state->stream_offset + state->stream_size + 1, offset)
                              : BYTES_LITERAL("-1")};
    link_put(&sync->link, argv, 3);
    return read_line(sync, answer);
}

/* Moves `size` bytes from sync->in to the file. */
static int write_to_file(struct sync *sync, int fd, size_t size, uint64_t *total)
{
    const int result = input_append(fd, &sync->job, (struct bytes){buf_head(&sync->in), size});
    if (result == TORC_OK) {
        buf_consume(&sync->in, size);
        *total += size;
        publish(sync, TORC_OK);
    }
    return result;
}

/* `head` is "$length" or "$EOF:delimiter". After a delimited snapshot, the source sends nothing
 * until it gets an acknowledgement, so the delimiter is the end of the input. */
static int receive_snapshot(struct sync *sync, const char *head)
{
    struct sync_state *state = &sync->state;
    const bool delimited =
        begins(head, "$EOF:") && strlen(head) == strlen("$EOF:") + DELIMITER_SIZE;
    const uint64_t length = delimited ? 0 : strtoull(head + 1, NULL, 10);
    int result = TORC_OK;
    if (head[0] != '$' || (!delimited && length == 0)) {
        return job_fail(&sync->job, TORC_EPROTOCOL, "%s sends no snapshot, but: %s",
                        sync->link.name, head);
    }
    while (result == TORC_OK) {
        const size_t have = buf_size(&sync->in);
        const uint64_t left = length - state->snapshot_size;
        const size_t size = delimited ? (have > DELIMITER_SIZE ? have - DELIMITER_SIZE : 0)
                                      : (have < left ? have : (size_t)left);
        result = write_to_file(sync, sync->options.snapshot_fd, size, &state->snapshot_size);
        if (delimited ? have >= DELIMITER_SIZE && result == TORC_OK &&
                            memcmp(buf_head(&sync->in), head + strlen("$EOF:"), DELIMITER_SIZE) == 0
                      : state->snapshot_size == length) {
            buf_consume(&sync->in, delimited ? DELIMITER_SIZE : 0);
            state->snapshot_whole = true;
            break;
        }
        result = result == TORC_OK ? receive(sync) : result;
    }
    return result;
}

static int begin(struct sync *sync)
{
    static const char granted[] = "+FULLRESYNC ";
    char line[LINE_SIZE];
    int result = send_psync(sync, line);
    if (result != TORC_OK) {
        return result;
    }
    if (!begins(line, granted) || strlen(line) < strlen(granted) + SYNC_ID_SIZE + 2) {
        const bool for_now = begins(line, "-NOMASTERLINK") || begins(line, "-LOADING") ||
                             begins(line, "-BUSY") || strstr(line, "BGSAVE") != NULL;
        return job_fail(&sync->job, for_now ? TORC_EREPLY : TORC_EUNSUPPORTED,
                        "%s refuses PSYNC: %s", sync->link.name, line + 1);
    }
    memcpy(sync->state.id, line + strlen(granted), SYNC_ID_SIZE);
    sync->state.stream_offset = strtoull(line + strlen(granted) + SYNC_ID_SIZE, NULL, 10);
    result = read_line(sync, line);
    return result == TORC_OK ? receive_snapshot(sync, line) : result;
}

/* Runs until an error. Acknowledgements are so frequent that REPLCONF GETACK needs no answer of its
 * own. */
static int receive_stream(struct sync *sync)
{
    struct sync_state *state = &sync->state;
    uint64_t acknowledged_ms = 0;
    uint64_t received_ms = clock_now_ms();
    int result = TORC_OK;
    while (result == TORC_OK) {
        const uint64_t now_ms = clock_now_ms();
        received_ms = buf_size(&sync->in) > 0 ? now_ms : received_ms;
        result =
            write_to_file(sync, sync->options.stream_fd, buf_size(&sync->in), &state->stream_size);
        if (now_ms - acknowledged_ms >= ACKNOWLEDGE_MS) {
            char offset[DECIMAL_SIZE];
            link_put_words(&sync->link, "REPLCONF ACK ?",
                           link_decimal(state->stream_offset + state->stream_size, offset));
            acknowledged_ms = now_ms;
        }
        /* Only received bytes show that the source is alive, and it pings regularly. Sent
         * acknowledgements do not count. */
        sync->link.heard_ms = received_ms;
        result = result == TORC_OK ? link_check_silence(&sync->link) : result;
        result = result == TORC_OK ? receive(sync) : result;
    }
    return result;
}

static bool is_broken(int error)
{
    return link_is_broken(error) || error == TORC_EAGAIN;
}

static int try_to_resume(struct sync *sync)
{
    static const char granted[] = "+CONTINUE ";
    char line[LINE_SIZE];
    const int result = send_psync(sync, line);
    if (result != TORC_OK) {
        return result;
    }
    if (line[0] == '-') {
        return job_fail(&sync->job, TORC_EAGAIN, "%s refuses PSYNC: %s", sync->link.name, line + 1);
    }
    if (!begins(line, "+CONTINUE")) {
        return job_fail(&sync->job, TORC_ESTALE,
                        "%s cannot resume after a broken connection: it has restarted, or its "
                        "repl-backlog-size is too small",
                        sync->link.name);
    }
    if (strlen(line) == strlen(granted) + SYNC_ID_SIZE) {
        memcpy(sync->state.id, line + strlen(granted), SYNC_ID_SIZE);
    }
    return TORC_OK;
}

static int resume(struct sync *sync)
{
    const uint64_t deadline_ms = clock_now_ms() + LINK_RETRY_MS;
    int result;
    sync->state.resuming = true;
    publish(sync, TORC_OK);
    do {
        (void)poll(NULL, 0, LINK_POLL_MS);
        sync->job.failure[0] = '\0';
        result = check_stopping(sync);
        result = result == TORC_OK ? try_to_resume(sync) : result;
    } while (is_broken(result) && clock_now_ms() < deadline_ms);
    sync->state.resuming = false;
    return result;
}

static void *run(void *context)
{
    struct sync *sync = context;
    int result = begin(sync);
    while (result == TORC_OK && sync->options.stream_fd >= 0) {
        result = receive_stream(sync);
        result = is_broken(result) ? resume(sync) : result;
    }
    link_close(&sync->link);
    publish(sync, result);
    return NULL;
}

int sync_create(struct sync **out, struct job *job, const struct sync_options *options)
{
    struct sync *sync = calloc(1, sizeof(*sync));
    if (sync == NULL) {
        return job_fail_memory(job);
    }
    sync->options = *options;
    sync->job = (struct job){.tick = check_stopping, .context = sync};
    (void)pthread_mutex_init(&sync->lock, NULL);
    if (pthread_create(&sync->thread, NULL, run, sync) != 0) {
        free(sync);
        return job_fail(job, TORC_ENOMEM, "cannot start a thread");
    }
    *out = sync;
    return TORC_OK;
}

void sync_destroy(struct sync *sync)
{
    if (sync != NULL) {
        atomic_store(&sync->stopping, true);
        (void)pthread_join(sync->thread, NULL);
        (void)pthread_mutex_destroy(&sync->lock);
        buf_deinit(&sync->in);
        free(sync);
    }
}

int sync_poll(struct sync *sync, struct job *job, struct sync_state *out)
{
    (void)pthread_mutex_lock(&sync->lock);
    const int error = sync->error;
    *out = sync->published;
    (void)pthread_mutex_unlock(&sync->lock);
    return error == TORC_OK ? TORC_OK : job_fail(job, error, "%s", sync->job.failure);
}
