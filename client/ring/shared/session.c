#include "client/ring/shared/session.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/query.h"
#include "client/rules/reply.h"
#include "torc/torc.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VIEW_TIMEOUT_MS 3000
#define INFO_TIMEOUT_MS 1500  /* so that one node that hangs does not make people wait */
#define SLOTS_TIMEOUT_MS 3000 /* up to 16 384 rows */
#define JOIN_TIMEOUT_MS 3000  /* for a node that has just started to be in the view */
#define JOIN_POLL_MS 50
#define VIEW_POLL_MS 10
#define BUSY_TRIES_MAX 5
#define BUSY_PAUSE_MS 200

const struct view *session_view(const struct session *session)
{
    return session->view;
}

bool session_read_view(struct session *session)
{
    const struct view *view = query_known_view(session->handle);
    if (view != NULL) {
        view_release(session->view);
        session->view = view;
    }
    return view != NULL;
}

void session_sleep(uint64_t delay_ms)
{
    struct timespec delay = {.tv_sec = (time_t)(delay_ms / 1000),
                             .tv_nsec = (long)(delay_ms % 1000) * 1000000};
    while (nanosleep(&delay, &delay) != 0 && errno == EINTR) {
    }
}

bool session_refresh(struct session *session)
{
    return query_newer_view(session->handle, VIEW_TIMEOUT_MS) && session_read_view(session);
}

enum exit_code session_fail(int error)
{
    if (error == TORC_EIO) {
        (void)fprintf(stderr, "torc-ring: cannot write the output\n");
    } else {
        (void)fprintf(stderr, "torc-ring: %s\n", torc_strerror(error));
    }
    return EXIT_PROBLEM;
}

enum exit_code session_refuse(enum exit_code code, const char *format, ...)
{
    va_list arguments;
    (void)fprintf(stderr, "torc-ring: ");
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputc('\n', stderr);
    return code;
}

int session_print(struct buf *text)
{
    if (text->failed) {
        return TORC_ENOMEM;
    }
    if (buf_size(text) > 0) {
        (void)fwrite(buf_head(text), 1, buf_size(text), stdout);
    }
    buf_reset(text, buf_size(text));
    return fflush(stdout) == 0 && !ferror(stdout) ? TORC_OK : TORC_EIO;
}

int session_print_json(json_t *json, bool one_line)
{
    if (json == NULL) {
        return TORC_ENOMEM;
    }
    char *text =
        json_dumps(json, (one_line ? JSON_COMPACT : JSON_INDENT(2)) | JSON_REAL_PRECISION(15));
    json_decref(json);
    if (text == NULL) {
        return TORC_ENOMEM;
    }
    (void)fputs(text, stdout);
    (void)fputc('\n', stdout);
    free(text);
    return fflush(stdout) == 0 && !ferror(stdout) ? TORC_OK : TORC_EIO;
}

void answers_deinit(struct answers *answers)
{
    for (size_t i = 0; answers->replies != NULL && i < answers->count; i++) {
        torc_reply_free(answers->replies[i]);
    }
    free(answers->replies);
    free(answers->failures);
    answers->replies = NULL;
    answers->failures = NULL;
}

/* Where the nodes that are wanted are, and what they say, in the order of the view. */
struct asked {
    struct endpoint *endpoints;
    redisReply **replies;
    struct query_failure *failures;
    size_t *nodes; /* of the view */
    size_t count;
};

static bool asked_init(struct asked *asked, const struct question *question, bool tls)
{
    const struct view *view = question->view;
    const size_t room = view->node_count + 1;
    *asked = (struct asked){.endpoints = calloc(room, sizeof(*asked->endpoints)),
                            .replies = calloc(room, sizeof(redisReply *)),
                            .failures = calloc(room, sizeof(*asked->failures)),
                            .nodes = calloc(room, sizeof(*asked->nodes))};
    if (asked->endpoints == NULL || asked->replies == NULL || asked->failures == NULL ||
        asked->nodes == NULL) {
        return false;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        if (question->wanted == NULL || question->wanted[i]) {
            endpoint_set(&asked->endpoints[asked->count], view_node_client_host(&view->nodes[i]),
                         view_node_direct_port(&view->nodes[i], tls));
            asked->nodes[asked->count++] = i;
        }
    }
    return true;
}

static void asked_deinit(struct asked *asked)
{
    free(asked->endpoints);
    free(asked->replies);
    free(asked->failures);
    free(asked->nodes);
}

/* Without this a user who lacks a right would only see nodes that seem not to answer. */
static int report_denial(const struct answers *answers)
{
    for (size_t i = 0; i < answers->count; i++) {
        const redisReply *reply = answers->replies[i];
        if (reply != NULL && reply_is_error(reply, "NOPERM")) {
            (void)fprintf(stderr, "torc-ring: %.200s\n", reply->str);
            return TORC_EREPLY;
        }
    }
    return TORC_OK;
}

int session_ask(struct session *session, const struct question *question, struct answers *out)
{
    const size_t count = question->view->node_count;
    struct asked asked;
    int result = TORC_ENOMEM;
    *out = (struct answers){.replies = calloc(count + 1, sizeof(redisReply *)),
                            .failures = calloc(count + 1, sizeof(*out->failures)),
                            .count = count};
    if (asked_init(&asked, question, session->handle->tls != NULL) && out->replies != NULL &&
        out->failures != NULL) {
        result = query_nodes(session->handle, asked.endpoints, asked.count, question->argv,
                             question->argc, question->timeout_ms, asked.replies, asked.failures);
    }
    for (size_t i = 0; result == TORC_OK && i < asked.count; i++) {
        out->replies[asked.nodes[i]] = asked.replies[i];
        out->failures[asked.nodes[i]] = asked.failures[i];
    }
    asked_deinit(&asked);
    result = result == TORC_OK ? report_denial(out) : result;
    if (result != TORC_OK) {
        answers_deinit(out);
    }
    return result;
}

/* A node that refuses is not dead, and must not be restarted. But the address of a node that is
 * down may belong to another server by now. */
static void note_refusal(struct summary *summary, size_t index, const struct answers *answers)
{
    struct node_summary *node = &summary->nodes[index];
    const struct query_failure *failure = &answers->failures[index];
    const redisReply *reply = answers->replies[index];
    const bool is_error = reply != NULL && reply->type == REDIS_REPLY_ERROR;
    if (is_error || failure->error == TORC_ETLS || failure->error == TORC_EREPLY) {
        (void)snprintf(node->refusal, sizeof(node->refusal), "%.*s", SUMMARY_TEXT_SIZE - 1,
                       is_error ? reply->str : failure->reason);
        node->is_heard = summary->view->nodes[index].status != NODE_DOWN;
    }
}

int session_ask_info(struct session *session, struct summary *summary)
{
    /* With an argument, INFO is about the node alone, whatever --info-scope says. */
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("default"),
                                 BYTES_LITERAL("advice")};
    const struct question question = {
        .view = session_view(session), .argv = argv, .argc = 3, .timeout_ms = INFO_TIMEOUT_MS};
    const uint64_t begun_ms = clock_now_ms();
    struct answers answers;
    int result = session_ask(session, &question, &answers);
    if (result != TORC_OK) {
        return result;
    }
    for (size_t i = 0; i < answers.count; i++) {
        if (answers.replies[i] != NULL) {
            summary_read_info(summary, i, reply_bytes(answers.replies[i]));
        }
        note_refusal(summary, i, &answers);
    }
    summary->asked_ms = clock_now_ms() - begun_ms;
    answers_deinit(&answers);
    return TORC_OK;
}

/* Asks the wanted nodes, and raises *newest to their epochs. Those that tell a lower epoch stay
 * wanted. True if there are some. */
static bool find_nodes_behind(struct session *session, bool *wanted, long long *newest)
{
    const struct bytes argv[] = {BYTES_LITERAL("TORC.VIEW"), BYTES_LITERAL("EPOCH")};
    const struct question question = {session->view, wanted, argv, 2, INFO_TIMEOUT_MS};
    struct answers answers;
    bool any = false;
    if (session_ask(session, &question, &answers) != TORC_OK) {
        return false;
    }
    for (size_t i = 0; i < answers.count; i++) {
        wanted[i] = answers.replies[i] != NULL && answers.replies[i]->type == REDIS_REPLY_INTEGER;
        if (wanted[i] && answers.replies[i]->integer > *newest) {
            *newest = answers.replies[i]->integer;
        }
    }
    for (size_t i = 0; i < answers.count; i++) {
        wanted[i] = wanted[i] && answers.replies[i]->integer < *newest;
        any = any || wanted[i];
    }
    answers_deinit(&answers);
    return any;
}

void session_await_view_everywhere(struct session *session)
{
    const uint64_t deadline_ms = clock_now_ms() + VIEW_TIMEOUT_MS;
    bool wanted[NODES_MAX];
    long long newest = 0;
    for (size_t i = 0; i < session->view->node_count; i++) {
        wanted[i] = session->view->nodes[i].status != NODE_DOWN;
    }
    while (find_nodes_behind(session, wanted, &newest) && clock_now_ms() < deadline_ms) {
        session_sleep(VIEW_POLL_MS);
    }
}

/* See quorum_slack_ms. */
static uint64_t slack_ms(struct session *session)
{
    struct summary summary;
    uint64_t longest_ms = 0;
    if (summary_init(&summary, session_view(session)) != TORC_OK) {
        return 0;
    }
    const bool has_info = session_ask_info(session, &summary) == TORC_OK;
    for (size_t i = 0; has_info && i < summary.view->node_count; i++) {
        const uint64_t delay_ms = info_or_zero(summary.nodes[i].info.view_delay_ms);
        longest_ms = delay_ms > longest_ms ? delay_ms : longest_ms;
    }
    summary_deinit(&summary);
    return 2 * longest_ms;
}

bool session_wait_is_over(struct session *session, struct view_wait *wait)
{
    if (clock_now_ms() >= wait->deadline_ms && !wait->is_extended) {
        wait->deadline_ms += slack_ms(session);
        wait->is_extended = true;
    }
    return clock_now_ms() >= wait->deadline_ms;
}

void session_identify(struct session *session, const char *address, struct node_id *out)
{
    const struct bytes argv[] = {BYTES_LITERAL("CLUSTER"), BYTES_LITERAL("MYID")};
    struct view_wait wait = {.deadline_ms = clock_now_ms() + JOIN_TIMEOUT_MS};
    struct endpoint endpoint;
    redisReply *reply = NULL;
    *out = (struct node_id){{0}};
    if (endpoint_parse(&endpoint, bytes_of(address), NULL) != TORC_OK ||
        query_node(session->handle, &endpoint, argv, 2, INFO_TIMEOUT_MS, &reply) != TORC_OK) {
        return;
    }
    if (reply->type != REDIS_REPLY_STRING || node_id_parse(out, reply_bytes(reply)) != TORC_OK) {
        *out = (struct node_id){{0}};
    }
    torc_reply_free(reply);
    while (!node_id_is_zero(out) && view_find(session_view(session), out) < 0 &&
           !session_wait_is_over(session, &wait) && session_refresh(session)) {
        session_sleep(JOIN_POLL_MS);
    }
}

static int ask_slots_once(struct session *session, struct measure *out)
{
    char last[16];
    struct answers answers;
    (void)snprintf(last, sizeof(last), "%d", SLOT_COUNT - 1);
    const struct bytes command[] = {BYTES_LITERAL("CLUSTER"), BYTES_LITERAL("SLOT-STATS"),
                                    BYTES_LITERAL("SLOTSRANGE"), BYTES_LITERAL("0"),
                                    bytes_of(last)};
    const struct question question = {.view = session_view(session),
                                      .argv = command,
                                      .argc = sizeof(command) / sizeof(command[0]),
                                      .timeout_ms = SLOTS_TIMEOUT_MS};
    int result = session_ask(session, &question, &answers);
    if (result != TORC_OK) {
        return result;
    }
    for (size_t i = 0; i < answers.count; i++) {
        if (answers.replies[i] != NULL) {
            measure_read(out, answers.replies[i]);
        }
    }
    answers_deinit(&answers);
    return TORC_OK;
}

static int ask_replicas(struct session *session, struct measure *out)
{
    const struct bytes command[] = {BYTES_LITERAL("CLUSTER"), BYTES_LITERAL("SLOT-STATS"),
                                    BYTES_LITERAL("ORDERBY"), BYTES_LITERAL("replica-commands")};
    const struct question question = {.view = session_view(session),
                                      .argv = command,
                                      .argc = sizeof(command) / sizeof(command[0]),
                                      .timeout_ms = SLOTS_TIMEOUT_MS};
    struct answers answers;
    const int result = session_ask(session, &question, &answers);
    if (result != TORC_OK) {
        return result;
    }
    for (size_t i = 0; i < answers.count; i++) {
        if (answers.replies[i] != NULL) {
            measure_read_replica(out, answers.replies[i], question.view, i);
        }
    }
    answers_deinit(&answers);
    return TORC_OK;
}

/* Asks again while a slot is busy: it is often the largest one. */
static int measure_slots(struct session *session, struct measure *out, bool with_replicas)
{
    memset(out, 0, sizeof(*out));
    int result = ask_slots_once(session, out);
    for (int i = 1; i < BUSY_TRIES_MAX && result == TORC_OK && measure_has_busy(out); i++) {
        session_sleep(BUSY_PAUSE_MS);
        result = ask_slots_once(session, out);
    }
    return result == TORC_OK && with_replicas ? ask_replicas(session, out) : result;
}

int session_ask_slots(struct session *session, struct measure *out, unsigned ops_ms)
{
    int result = measure_slots(session, out, ops_ms != 0);
    const uint64_t begun_ms = clock_now_ms();
    if (result != TORC_OK || ops_ms == 0) {
        return result;
    }
    struct measure *before = malloc(sizeof(*before));
    if (before == NULL) {
        return TORC_ENOMEM;
    }
    *before = *out;
    session_sleep(ops_ms);
    result = measure_slots(session, out, true);
    const uint64_t again_ms = clock_now_ms();
    measure_set_ops(out, before, (double)(again_ms - begun_ms) / 1000);
    free(before);
    return result;
}

int session_tell(struct session *session, const struct bytes *argv, size_t argc,
                 unsigned timeout_ms, char answer[SESSION_ANSWER_SIZE])
{
    const struct view *view = session_view(session);
    const size_t start = (size_t)prng_below(&session->handle->prng, view->node_count + 1);
    int result = TORC_ECONNECT;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[(start + i) % view->node_count];
        struct endpoint endpoint;
        redisReply *reply = NULL;
        if (node->status == NODE_DOWN) {
            continue;
        }
        endpoint_set(&endpoint, view_node_client_host(node),
                     view_node_client_port(node, session->handle->tls != NULL));
        result = query_node(session->handle, &endpoint, argv, argc, timeout_ms, &reply);
        if (result == TORC_OK) {
            const bool refused = reply->type == REDIS_REPLY_ERROR;
            (void)snprintf(answer, SESSION_ANSWER_SIZE, "%.*s", refused ? (int)reply->len : 0,
                           refused ? reply->str : "");
            torc_reply_free(reply);
            return TORC_OK;
        }
    }
    return result;
}

const char *session_without_code(const char *answer)
{
    return strncmp(answer, "ERR ", 4) == 0 ? answer + 4 : answer;
}

enum exit_code session_show(struct buf *text)
{
    const int result = session_print(text);
    buf_deinit(text);
    return result == TORC_OK ? EXIT_WELL : session_fail(result);
}

enum exit_code session_show_json(json_t *json)
{
    const int result = session_print_json(json, false);
    return result == TORC_OK ? EXIT_WELL : session_fail(result);
}
