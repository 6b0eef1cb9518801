#include "tests/sim/real/client.h"

#include "node/commands/call.h"
#include "node/resp/reply.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Longer than all faults of a run and the healing after them. */
#define REPLY_LIMIT machines_stretch(15 * SECOND)
#define CONNECT_LIMIT (100 * MS)
#define REQUEST_SIZE_MAX 4096
#define READ_SIZE (64u * 1024)
#define TRACED_SIZE_MAX 300
#define REQUEST_COPIES 3 /* that a node reserves: see large_request.c */

/* ---- requests ---- */

static void append_argument(struct buf *out, const char *text, size_t size)
{
    const size_t padding = size > 0 && text[0] == '#' ? strtoul(text + 1, NULL, 10) : 0;
    buf_append_format(out, "$%zu\r\n", padding > 0 ? padding : size);
    if (padding > 0 && buf_reserve(out, padding) == 0) {
        memset(buf_tail(out), 'x', padding);
        buf_commit(out, padding);
    } else {
        buf_append(out, text, size);
    }
    buf_append_text(out, "\r\n");
}

void client_send(struct client *client)
{
    if (buf_size(&client->out) > 0) {
        const ssize_t sent =
            socket_send(client->fd, buf_head(&client->out), buf_size(&client->out));
        buf_consume(&client->out, sent < 0 ? 0 : (size_t)sent);
    }
}

void client_queue(struct client *client, const char *format, ...)
{
    char line[REQUEST_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    assert(size > 0 && (size_t)size < sizeof(line));

    struct buf body = {0};
    char shown[REQUEST_SIZE_MAX] = "";
    unsigned count = 0;
    for (const char *at = line; *at != '\0'; at += strspn(at, " "), count++) {
        const bool quoted = *at == '`';
        const size_t length = strcspn(at + quoted, quoted ? "`" : " ");
        if (length == 1 && *at == '^' && client->caret.size > 0) {
            reply_bulk(&(struct reply_writer){.out = &body}, client->caret);
        } else {
            append_argument(&body, at + quoted, length);
        }
        if (world_is_tracing()) {
            APPEND(shown, " %.*s", quoted ? 24 : (int)length, at);
        }
        at += quoted + length;
        at += quoted && *at == '`';
    }
    trace("%s -> %s:%s", client->name, client->host->name, shown);
    if (client->asking.awaited == 0) {
        client->asking = (struct asking){.began = world_now()};
    }
    client->asking.awaited++;
    if (buf_size(&body) > client->asking.size_max) {
        client->asking.size_max = buf_size(&body);
    }
    buf_append_format(&client->out, "*%u\r\n", count);
    buf_append(&client->out, buf_head(&body), buf_size(&body));
    buf_deinit(&body);
}

/* ---- replies ---- */

static void set_text(struct reply *reply, const char *text, size_t size)
{
    char *copy = world_allocate(size + 1);
    memcpy(copy, text, size);
    reply->text = copy;
    reply->size = size;
    reply->number = strtoll(copy, NULL, 10);
}

/* Returns where the reply ends; NULL if it is not complete. With `reply` NULL it only looks. */
static const char *parse(const char *at, const char *end, struct reply *reply)
{
    const char *line_end = at == end ? NULL : memchr(at, '\n', (size_t)(end - at));
    if (line_end == NULL) {
        return NULL;
    }
    if (*at == '\0' || strchr("+-:,(#_$=*%~>", *at) == NULL || line_end[-1] != '\r') {
        fail("protocol", "a reply begins with '%.*s'", (int)(line_end - at), at);
    }
    const char *next = line_end + 1;
    const bool is_bulk = *at == '$' || *at == '=';
    const bool is_list = strchr("*%~>", *at) != NULL;
    const long size = is_bulk || is_list ? strtol(at + 1, NULL, 10) * (*at == '%' ? 2 : 1) : 0;
    if (reply != NULL) {
        *reply = (struct reply){.type = *at == '_' || size < 0 ? REPLY_NIL
                                        : *at == '>'           ? REPLY_PUSH
                                        : is_list              ? REPLY_LIST
                                        : *at == ':'           ? REPLY_NUMBER
                                        : *at == '-'           ? REPLY_FAILURE
                                                               : REPLY_TEXT,
                                .text = ""};
        if (is_list && size > 0) {
            reply->count = (size_t)size;
            reply->items = world_allocate(reply->count * sizeof(*reply));
        } else if (!is_list && size >= 0) {
            set_text(reply, is_bulk ? next : at + 1, (size_t)(is_bulk ? size : line_end - at - 2));
        }
    }
    if (is_bulk && size >= 0) {
        return end - next < size + 2 ? NULL : next + size + 2;
    }
    for (long i = 0; i < size && next != NULL; i++) {
        next = parse(next, end, reply == NULL ? NULL : &reply->items[i]);
    }
    return next;
}

static void trace_reply(const struct client *client, size_t size)
{
    char shown[TRACED_SIZE_MAX] = "";
    for (size_t i = 0, used = 0; i < size && used + 1 < sizeof(shown); i++) {
        const char byte = buf_head(&client->in)[i];
        if (byte != '\r') {
            shown[used++] = byte < ' ' ? ' ' : byte;
        }
    }
    trace("%s <- %s", client->name, shown);
}

static void set_asking(struct reply *reply, const struct asking *asking)
{
    reply->asking = *asking;
    for (size_t i = 0; i < reply->count; i++) {
        set_asking(&reply->items[i], asking);
    }
}

/* The next reply that has arrived, after the pushes before it; or NULL. */
static const struct reply *take_reply(struct client *client)
{
    struct buf *in = &client->in;
    while (parse(buf_head(in), buf_tail(in), NULL) != NULL) {
        struct reply *reply = world_allocate(sizeof(*reply));
        const size_t size = (size_t)(parse(buf_head(in), buf_tail(in), reply) - buf_head(in));
        if (world_is_tracing()) {
            trace_reply(client, size);
        }
        buf_consume(in, size);
        if (reply->type != REPLY_PUSH) {
            client->asking.host = client->host;
            set_asking(reply, &client->asking);
            client->asking.awaited -= client->asking.awaited > 0;
            return reply;
        }
        if (client->on_push == NULL) {
            fail("protocol", "%s gets a push that it has not asked for", client->name);
        }
        client->on_push(client, reply);
    }
    return NULL;
}

/* Sends and receives what it can. Otherwise it waits, at most until `deadline`. */
static void exchange(struct client *client, uint64_t deadline)
{
    client_send(client);
    char data[READ_SIZE];
    const ssize_t got = socket_receive(client->fd, data, sizeof(data));
    if (got > 0) {
        buf_append(&client->in, data, (size_t)got);
    } else if (got < 0 && errno == EAGAIN) {
        fiber_wait(deadline - world_now());
    } else {
        trace("%s has lost its connection", client->name);
        if (scenario.is_calm && !client->may_be_closed) {
            fail("errors", "%s loses its connection, with no fault", client->name);
        }
        client_close(client);
    }
}

/* As a program that is killed: with its request under way, or half sent. */
static void vanish(struct client *client)
{
    trace("%s vanishes", client->name);
    const size_t size = buf_size(&client->out);
    (void)socket_send(client->fd, buf_head(&client->out), chance(0.8) ? size : draw(1, size));
    fiber_sleep(draw(0, 2 * MS));
    client_close(client);
}

const struct reply *client_read(struct client *client)
{
    const uint64_t began = world_now();
    const bool is_fickle = !client->is_steady && scenario.phase == PHASE_LOAD;
    const uint64_t deadline = client->deadline != 0                 ? client->deadline
                              : is_fickle && scenario.patience != 0 ? began + scenario.patience
                                                                    : NEVER;
    if (client->fd != 0 && buf_size(&client->out) > 0 && is_fickle && chance(scenario.vanishing)) {
        vanish(client);
    }
    while (client->fd != 0) {
        const struct reply *reply = take_reply(client);
        if (reply != NULL) {
            return reply;
        }
        if (world_now() >= began + REPLY_LIMIT) {
            hosts_show_waiting_threads();
            fail("requests end", "%s has waited for %s since %.3f ms", client->name,
                 client->host->name, (double)began / MS);
        }
        if (world_now() >= deadline) {
            trace("%s gives up", client->name);
            client_close(client);
        } else {
            exchange(client, deadline < began + REPLY_LIMIT ? deadline : began + REPLY_LIMIT);
        }
    }
    buf_reset(&client->out, 0);
    return NULL;
}

bool client_receive(struct client *client)
{
    const uint64_t deadline = world_now() + REPLY_LIMIT;
    char data[READ_SIZE];
    for (;;) {
        client_send(client);
        const ssize_t got = socket_receive(client->fd, data, sizeof(data));
        if (got >= 0 || errno != EAGAIN) {
            buf_append(&client->in, data, got > 0 ? (size_t)got : 0);
            return got > 0;
        }
        if (world_now() >= deadline) {
            fail("requests end", "%s gets nothing from %s", client->name, client->host->name);
        }
        fiber_wait(deadline - world_now());
    }
}

const struct reply *client_read_within(struct client *client, uint64_t time)
{
    const uint64_t deadline = world_now() + time;
    while (client->fd != 0) {
        const struct reply *reply = take_reply(client);
        if (reply != NULL || world_now() >= deadline) {
            return reply;
        }
        exchange(client, deadline);
    }
    return NULL;
}

void client_listen(struct client *client, uint64_t time)
{
    if (client_read_within(client, time) != NULL) {
        fail("protocol", "%s gets a reply to nothing", client->name);
    }
}

/* ---- connections ---- */

void client_close(struct client *client)
{
    if (client->fd != 0) {
        socket_close(client->fd);
    }
    client->fd = 0;
    client->asking.awaited = 0;
    buf_reset(&client->in, 0);
    buf_reset(&client->out, 0);
}

bool client_connect_to(struct client *client, struct host *host)
{
    static unsigned connections;
    if (client->fd != 0 && client->host == host) {
        return true;
    }
    client_close(client);
    client->fiber = fiber_self();
    client->host = host;
    client->connection = ++connections;
    client->fd = socket_create(false);
    socket_wakes(client->fd, &client->fiber);
    socket_connect(client->fd, host, client->port == 0 ? CLIENT_PORT : client->port);
    for (uint64_t deadline = client->deadline != 0 ? client->deadline : world_now() + CONNECT_LIMIT;
         !socket_is_writable(client->fd) && world_now() < deadline;) {
        fiber_wait(deadline - world_now());
    }
    if (!socket_is_writable(client->fd) || socket_is_readable(client->fd)) {
        client_close(client);
        return false;
    }
    bool greeted = true;
    if (client->needs_resp3 || (!client->sends_no_hello && chance(0.5))) {
        greeted = outcome_of(client, client_call(client, "HELLO 3")) == OUTCOME_DONE;
    }
    if (greeted && scenario.database != 0 && client->port == 0) {
        const struct reply *reply = client_call(client, "SELECT %u", scenario.database);
        greeted = outcome_of(client, reply) == OUTCOME_DONE;
    }
    if (!greeted) {
        client_close(client);
    }
    return greeted;
}

bool client_connect(struct client *client)
{
    if (client->fd != 0) {
        return false;
    }
    const uint64_t began = world_now();
    while (!client_connect_to(client, scenario_any_host())) {
        if (world_now() > began + REPLY_LIMIT) {
            fail("healing", "%s finds no node", client->name);
        }
        fiber_sleep(draw(MS, 20 * MS));
    }
    return true;
}

/* ---- outcomes ---- */

static bool begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_explained(enum symptom symptom, const struct asking *asking)
{
    return causes_explain(symptom, asking->host, asking->began);
}

static bool an_allocation_may_have_failed(const char *error, const struct asking *asking)
{
    return (begins(error, "OOM") || strstr(error, "memory") != NULL) &&
           is_explained(SYMPTOM_NO_MEMORY, asking);
}

static bool oom_has_cause(const char *error, const struct asking *asking)
{
    /* Runs with flash have a limit, under which a large request that stalls is refused. */
    if (scenario.flash != FLASH_NONE && strstr(error, "a request of this size") != NULL &&
        is_explained(SYMPTOM_TRYAGAIN, asking)) {
        return true;
    }
    return strstr(error, "the tenant") != NULL
               ? evictions_tenant_was_full(asking->began)
               : evictions_node_was_full(asking->began, REQUEST_COPIES * asking->size_max);
}

/* 0 if the error is none that a fault causes. */
static enum symptom symptom_of(const char *error)
{
    static const struct {
        const char *code;
        enum symptom symptom;
    } codes[] = {{"CLUSTERDOWN", SYMPTOM_CLUSTERDOWN}, {"LOADING", SYMPTOM_CLUSTERDOWN},
                 {"TRYAGAIN", SYMPTOM_TRYAGAIN},       {"BUSY", SYMPTOM_TRYAGAIN},
                 {"UNCERTAIN", SYMPTOM_UNCERTAIN},     {"CRASHED", SYMPTOM_UNCERTAIN},
                 {"MISCONF", SYMPTOM_MISCONF}};
    for (size_t i = 0; i < COUNT_OF(codes); i++) {
        if (begins(error, codes[i].code)) {
            return codes[i].symptom;
        }
    }
    return 0;
}

#define DOUBTED_REFUSAL "UNCERTAIN the write may yet be made by an earlier attempt; this one got "

static bool has_cause(const char *error, const struct asking *asking)
{
    if (asking->host == NULL) {
        return !scenario.is_calm; /* no node has sent it: the client has given up */
    }
    if (begins(error, EXEC_ABORTED)) {
        return has_cause(error + strlen(EXEC_ABORTED), asking);
    }
    /* A node also sends a transaction again after a hand-over, and must then doubt its refusal. */
    if (begins(error, DOUBTED_REFUSAL) && strstr(error, "OOM") != NULL && !scenario.is_calm &&
        has_cause(error + strlen(DOUBTED_REFUSAL), asking)) {
        return true;
    }
    if (begins(error, "EXECABORT")) {
        return true; /* client_read_exec judges the error of the queued command */
    }
    if (an_allocation_may_have_failed(error, asking)) {
        return true;
    }
    if (begins(error, "OOM")) {
        return oom_has_cause(error, asking);
    }
    if (begins(error, "ERR the value cannot be read")) {
        return scenario.flash == FLASH_FORCED;
    }
    if (begins(error, "LOADING") && scenario.persist == PERSIST_OFF) {
        return false;
    }
    if (begins(error, "MISCONF the cluster can save nothing")) {
        return !scenario.is_calm && causes_explain_unsaved(asking->began);
    }
    return !scenario.is_calm && is_explained(symptom_of(error), asking);
}

static void demand_cause(const struct client *client, const char *error,
                         const struct asking *asking)
{
    if (!has_cause(error, asking)) {
        fail("errors", "%s gets, for a request of %.3f ms and without a cause: %s", client->name,
             (double)asking->began / MS, error);
    }
}

/* As in Redis, a script that is refused keeps its earlier effects, and does not stop a MULTI. */
static bool is_refusal_in_script(const char *error)
{
    return (begins(error, "OOM") || begins(error, "MISCONF")) && strstr(error, "script:") != NULL;
}

enum outcome outcome_of(const struct client *client, const struct reply *reply)
{
    if (reply == NULL) {
        return OUTCOME_UNKNOWN;
    }
    for (size_t i = 0; i < reply->count; i++) {
        const struct reply *item = &reply->items[i];
        if (item->type != REPLY_FAILURE) {
            continue;
        }
        if (!is_refusal_in_script(item->text) &&
            !an_allocation_may_have_failed(item->text, &item->asking)) {
            fail("errors", "%s gets, within a reply: %s", client->name, item->text);
        }
        demand_cause(client, item->text, &item->asking);
        return OUTCOME_PARTIAL;
    }
    if (reply->type != REPLY_FAILURE) {
        return OUTCOME_DONE;
    }
    demand_cause(client, reply->text, &reply->asking);
    if (an_allocation_may_have_failed(reply->text, &reply->asking) ||
        (begins(reply->text, "MISCONF") && is_refusal_in_script(reply->text))) {
        return OUTCOME_PARTIAL;
    }
    return symptom_of(reply->text) == SYMPTOM_UNCERTAIN ? OUTCOME_UNKNOWN : OUTCOME_REFUSED;
}

const struct reply *client_read_exec(struct client *client, size_t count)
{
    bool refused = false;
    for (size_t i = 0; i <= count; i++) {
        const struct reply *reply = client_read(client);
        /* UNCERTAIN replaces all replies that wait together, whatever they were. */
        if (reply == NULL || reply->type != REPLY_FAILURE || begins(reply->text, "UNCERTAIN")) {
            continue;
        }
        refused = true;
        if (i > 0 && begins(reply->text, "ERR ")) {
            continue; /* clients send wrong commands on purpose */
        }
        if (outcome_of(client, reply) == OUTCOME_PARTIAL && i == 0) {
            client_close(client); /* without MULTI, the commands run one by one */
            return reply;
        }
    }
    const struct reply *reply = client_read(client);
    if (refused && reply != NULL && reply->type != REPLY_FAILURE) {
        fail("transactions", "%s: a command was refused in MULTI, and EXEC is not", client->name);
    }
    return reply;
}

struct span span_begin(void)
{
    return (struct span){.began = world_now(), .ended = NEVER};
}

bool span_end(struct span *span, const struct client *client, const struct reply *reply)
{
    span->outcome = outcome_of(client, reply);
    if (span->outcome == OUTCOME_DONE || span->outcome == OUTCOME_REFUSED) {
        span->ended = world_now();
    }
    return span->outcome == OUTCOME_DONE;
}

bool span_precedes(const struct span *a, const struct span *b)
{
    return a->outcome == OUTCOME_DONE && a->ended <= b->began;
}
