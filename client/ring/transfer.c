#include "client/ring/transfer.h"

#include "client/engine/clock.h"
#include "client/import/compare.h"
#include "client/ring/info.h"
#include "client/rules/reply.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define INFO_TIMEOUT_MS 3000
#define LOG_LINE_MS 5000 /* between two lines of progress, where that is no terminal */

static void clear_line(const struct transfer *transfer)
{
    if (transfer->session->terminal) {
        (void)fputs("\r\033[K", stdout);
    }
}

void transfer_say(struct transfer *transfer, const char *format, ...)
{
    va_list arguments;
    clear_line(transfer);
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    (void)fflush(stdout);
}

void transfer_print(struct transfer *transfer, struct buf *text)
{
    transfer_say(transfer, "%.*s", (int)buf_size(text), buf_size(text) > 0 ? buf_head(text) : "");
    buf_deinit(text);
}

void transfer_forget_failure(struct transfer *transfer)
{
    transfer->job.failure[0] = '\0';
    job_forget_signals();
}

enum exit_code transfer_fail(struct transfer *transfer, enum exit_code code)
{
    transfer_say(transfer, "%s", "");
    (void)session_refuse(code, "%s", transfer->job.failure);
    transfer_forget_failure(transfer);
    return code;
}

static void show_progress(struct transfer *transfer)
{
    const struct job *job = &transfer->job;
    const struct follower *follower = &transfer->follower;
    const char *end = transfer->session->terminal ? "" : "\n";
    const uint64_t now_ms = clock_now_ms();
    char number[CELL_SIZE];
    if (job->activity == NULL ||
        (!transfer->session->terminal && now_ms - transfer->shown_ms < LOG_LINE_MS)) {
        return;
    }
    transfer->shown_ms = now_ms;
    if (transfer->following && follower->resuming) {
        transfer_say(transfer, "following: the connection is broken; resuming%s", end);
    } else if (transfer->following) {
        const uint64_t round_ms = now_ms - follower->round_ms;
        transfer_say(transfer, "following: lag %" PRIu64 " ms, %" PRIu64 " commands%s",
                     round_ms > follower->lag_ms ? round_ms : follower->lag_ms,
                     transfer->tally.commands, end);
    } else if (job->total == 0) {
        cells_number(number, (double)job->done, 1024);
        transfer_say(transfer, "%s: %s%s", job->activity, number, end);
    } else {
        const uint64_t done = job->done < job->total ? job->done : job->total;
        transfer_say(transfer, "%s: %.0f %%%s", job->activity,
                     100.0 * (double)done / (double)job->total, end);
    }
}

/* Adds what one node has free. */
static int check_node(struct transfer *transfer, size_t index, const redisReply *reply,
                      uint64_t *free_bytes)
{
    uint64_t *before = &transfer->evicted[index];
    struct node_info info;
    info_read(&info, reply != NULL ? reply_bytes(reply) : BYTES_LITERAL(""));
    if (!info.answers || info.memory_limit == 0 || info.memory_limit == INFO_UNKNOWN) {
        *free_bytes = UINT64_MAX;
    } else if (*free_bytes != UINT64_MAX && info.memory_limit > info.memory_bytes) {
        *free_bytes += info.memory_limit - info.memory_bytes;
    }
    if (info.evicted_keys != INFO_UNKNOWN && info.evicted_keys > *before) {
        char address[CELL_SIZE];
        cells_address(address, &session_view(transfer->session)->nodes[index], CELL_SIZE - 1);
        return job_fail(&transfer->job, TORC_ENOMEM,
                        "the cluster is full: %s has evicted %" PRIu64
                        " keys; add a node, or raise --memory",
                        address, info.evicted_keys - *before);
    }
    *before = info.evicted_keys != INFO_UNKNOWN ? info.evicted_keys : *before;
    return TORC_OK;
}

int transfer_check_memory(struct transfer *transfer, uint64_t *free_bytes)
{
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("memory"),
                                 BYTES_LITERAL("stats")};
    const struct view *view = session_view(transfer->session);
    const struct question question = {
        .view = view, .argv = argv, .argc = 3, .timeout_ms = INFO_TIMEOUT_MS};
    struct answers answers;
    uint64_t sum = 0;
    if (transfer->evicted == NULL) {
        transfer->evicted = calloc(view->node_count + 1, sizeof(*transfer->evicted));
        if (transfer->evicted == NULL) {
            return job_fail_memory(&transfer->job);
        }
        for (size_t i = 0; i < view->node_count; i++) {
            transfer->evicted[i] = INFO_UNKNOWN;
        }
    }
    int result = session_ask(transfer->session, &question, &answers);
    if (result != TORC_OK) {
        return job_fail(&transfer->job, result, "cannot ask the nodes for their memory");
    }
    for (size_t i = 0; i < answers.count && result == TORC_OK; i++) {
        result = check_node(transfer, i, answers.replies[i], &sum);
    }
    answers_deinit(&answers);
    if (free_bytes != NULL) {
        *free_bytes = sum;
    }
    return result;
}

static int tick(void *context)
{
    struct transfer *transfer = context;
    show_progress(transfer);
    const int result = follower_renew_pause(&transfer->follower);
    return result == TORC_OK && transfer->evicted != NULL ? transfer_check_memory(transfer, NULL)
                                                          : result;
}

enum exit_code transfer_init(struct transfer *transfer, struct session *session)
{
    const struct ring_options *options = session->options;
    const struct torc_options login = {
        .seeds = options->seeds, .user = options->login.user, .password = options->login.password};
    char error[SECURITY_ERROR_SIZE];
    const uint64_t now_ms = clock_now_ms();
    *transfer = (struct transfer){
        .session = session,
        .job = {.tick = tick, .context = transfer, .next_tick_ms = now_ms + JOB_TICK_MS},
        .shown_ms = now_ms,
        .begun_ms = now_ms};
    job_hold_signals(true);
    if (credentials_init(&transfer->credentials, &login, &options->login.security, error) !=
        TORC_OK) {
        return session_refuse(EXIT_USAGE, "%s", error);
    }
    const struct target_options target = {.job = &transfer->job,
                                          .tally = &transfer->tally,
                                          .view = session_view(session),
                                          .credentials = &transfer->credentials,
                                          .commands = &session->handle->table,
                                          .replace = options->import.replace};
    int result = target_create(&transfer->target, &target);
    if (result == TORC_OK && options->import.is_url) {
        result = source_open(&transfer->source, &transfer->job, options->import.source,
                             &options->import.security);
    }
    return result == TORC_OK ? EXIT_WELL
                             : transfer_fail(transfer, result == TORC_EINVAL   ? EXIT_USAGE
                                                       : result == TORC_ESTALE ? EXIT_REFUSED
                                                                               : EXIT_UNREACHABLE);
}

void transfer_deinit(struct transfer *transfer)
{
    follower_deinit(&transfer->follower);
    source_close(&transfer->source);
    target_destroy(transfer->target);
    credentials_deinit(&transfer->credentials);
    free(transfer->evicted);
}

int transfer_compare(struct transfer *transfer, bool *equal)
{
    struct comparison comparison = {0};
    struct buf text = {0};
    const int result = compare(&transfer->source, transfer->target, &comparison);
    if (result == TORC_OK) {
        *equal = comparison.differences.reason_count == 0;
        buf_append_format(
            &text, "compared %" PRIu64 " keys of the source and %" PRIu64 " of the cluster: %s\n",
            comparison.source_keys, comparison.target_keys,
            *equal ? "they are equal" : "they differ");
        tally_write_reasons(&comparison.differences, "differing:", &text);
        transfer_print(transfer, &text);
    }
    return result;
}
