#include "tests/sim/real/inputs.h"

#include "node/resp/element.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define MEMCACHED_PORT 11211
#define PATIENCE (5 * MS)       /* for a reply; then the next step runs beside the request */
#define PAUSES_MAX (2 * SECOND) /* in one input: idle nodes cost as much as many commands */
#define PADDING_MAX (1ul << 20) /* of an argument #N */
#define INPUT_CPU_SECONDS_MAX 10

/* The linker defines these if the compiler has made counters for libFuzzer. */
extern uint8_t __start___sancov_cntrs[] __attribute__((weak));
extern uint8_t __stop___sancov_cntrs[] __attribute__((weak));

/* A line with one of these is skipped. They stop a node, damage a copy or lock the checker out, as
 * they are meant to. The client cannot read an attribute, and PFSELFTEST takes seconds. */
static const char *const forbidden[] = {"shutdown",         "segfault",      "crash",
                                        "damage",           "sleep",         "torc.ring",
                                        "torc.check",       "torc.rescue",   "torc.recover",
                                        "client pause",     "requirepass",   "cluster forget",
                                        "cluster failover", "cluster reset", "user default",
                                        "attrib",           "pfselftest",    "set memory",
                                        "set maxmemory"};
/* After one of these, a request may rightly have no reply, or several. */
static const char *const uncounted[] = {"subscribe", "reply", "monitor", "sync",
                                        "replconf",  "block", "wait",    "blpop",
                                        "brpop",     "blm",   "bz"};

static struct connection {
    char letter;
    unsigned host;
    struct client client;
    int64_t awaited; /* requests less replies */
    bool is_counted; /* each request so far has exactly one reply */
} connections[] = {
    {.letter = '2', .host = 0, .client = {.name = "resp2", .sends_no_hello = true}},
    {.letter = '3', .host = 1, .client = {.name = "resp3", .needs_resp3 = true}},
    {.letter = 'd',
     .host = 0,
     .client = {.name = "direct", .needs_resp3 = true, .port = DIRECT_PORT}},
    {.letter = 'm',
     .host = 1,
     .client = {.name = "text", .sends_no_hello = true, .port = MEMCACHED_PORT}},
    {.letter = 'b',
     .host = 0,
     .client = {.name = "binary", .sends_no_hello = true, .port = MEMCACHED_PORT}},
};

static const char *input_path;
static struct bytes latest_text;

/* ---- one input ---- */

static bool has_any(const char *line, const char *const *words, size_t count)
{
    while (count > 0 && strcasestr(line, words[count - 1]) == NULL) {
        count--;
    }
    return count > 0;
}

static bool is_playable(const char *line)
{
    for (const char *at = strchr(line, '#'); at != NULL; at = strchr(at + 1, '#')) {
        if (strtoul(at + 1, NULL, 10) > PADDING_MAX) {
            return false;
        }
    }
    return strlen(line) > 2 && strlen(line) <= PLAYED_LINE_SIZE_MAX &&
           !has_any(line, forbidden, COUNT_OF(forbidden));
}

static struct connection *find_connection(char letter)
{
    for (size_t i = 0; i < COUNT_OF(connections); i++) {
        if (connections[i].letter == letter) {
            return &connections[i];
        }
    }
    return NULL;
}

static void ignore_push(struct client *client, const struct reply *push)
{
    (void)client;
    (void)push;
}

/* Reads what has arrived, and waits at most so long for each reply that is still to come. */
static void read_replies(struct connection *connection, uint64_t patience)
{
    for (;;) {
        const struct reply *reply =
            client_read_within(&connection->client, connection->awaited > 0 ? patience : 0);
        if (reply == NULL) {
            return;
        }
        if (--connection->awaited < 0 && connection->is_counted) {
            fail("protocol", "%s gets a reply to nothing", connection->client.name);
        }
        connection->awaited = connection->awaited < 0 ? 0 : connection->awaited;
        if (reply->type == REPLY_TEXT && strcmp(reply->text, "OK") != 0) {
            latest_text = (struct bytes){reply->text, reply->size};
        }
    }
}

static void send_resp(struct connection *connection, char *request, bool waits)
{
    connection->is_counted &= !has_any(request, uncounted, COUNT_OF(uncounted));
    connection->client.caret = latest_text;
    connection->awaited++;
    for (char *at = request; (at = strstr(at, "\\l")) != NULL;) {
        memcpy(at, (char[]){' ', '\n'}, 2);
    }
    client_queue(&connection->client, "%s", request);
    if (waits) {
        read_replies(connection, PATIENCE);
    }
}

static void send_memcached(struct connection *connection, const char *request, bool waits)
{
    struct client *client = &connection->client;
    trace("%s -> %s: %s", client->name, client->host->name, request);
    for (const char *at = request; *at != '\0'; at++) {
        char byte = *at;
        if (byte == '%' && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            byte = (char)strtoul((char[]){at[1], at[2], '\0'}, NULL, 16);
            at += 2;
        }
        buf_append(&client->out, &byte, 1);
    }
    buf_append_text(&client->out, connection->letter == 'm' ? "\r\n" : "");
    if (!waits) {
        return;
    }
    client_send(client);
    fiber_wait(PATIENCE);
    char data[4096];
    ssize_t got = 0;
    while ((got = socket_receive(client->fd, data, sizeof(data))) > 0) {
        trace("%s <- %.*s", client->name, (int)got, data);
    }
    if (got == 0 || errno != EAGAIN) {
        client_close(client);
    }
}

static void send_request(struct connection *connection, char *request, bool waits)
{
    struct client *client = &connection->client;
    if (client->fd == 0) {
        client->is_steady = client->may_be_closed = true;
        client->on_push = ignore_push;
        connection->awaited = 0;
        connection->is_counted = client->port != MEMCACHED_PORT;
    }
    if (!client_connect_to(client, host_at(connection->host))) {
        return;
    }
    if (client->port == MEMCACHED_PORT) {
        send_memcached(connection, request, waits);
    } else {
        send_resp(connection, request, waits);
    }
}

static void play(char *input)
{
    uint64_t pauses_left = PAUSES_MAX;
    while (input != NULL) {
        char *line = strsep(&input, "\n");
        if (!is_playable(line)) {
            continue;
        }
        if (line[0] == '+') {
            const uint64_t wanted = strtoul(line + 2, NULL, 10) * MS;
            const uint64_t pause = wanted < pauses_left ? wanted : pauses_left;
            pauses_left -= pause;
            fiber_sleep(pause);
        } else if (line[0] == 'x' && find_connection(line[2]) != NULL) {
            client_send(&find_connection(line[2])->client);
            client_close(&find_connection(line[2])->client);
        } else if (find_connection(line[0]) != NULL) {
            send_request(find_connection(line[0]), line + 2, line[1] != '|');
        }
    }
    for (struct connection *at = connections; at < connections + COUNT_OF(connections); at++) {
        if (at->is_counted) {
            read_replies(at, 10 * SECOND);
        }
        if (at->is_counted && at->client.fd != 0 && at->awaited > 0) {
            fail("requests end", "%s still waits for a reply", at->client.name);
        }
        client_close(&at->client);
    }
}

/* A replica that cannot apply an effect is refilled, and is equal again then. */
static int64_t refilled_bytes(struct client *client)
{
    int64_t count = 0;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_connect_to(client, host_at(i));
        const char *at =
            strstr(must(client, client_call(client, "INFO migration"))->text, "bytes_sent:");
        assert(at != NULL);
        count += strtol(at + strlen("bytes_sent:"), NULL, 10);
    }
    client_close(client); /* or CLIENT KILL would end it */
    return count;
}

static void play_and_check(struct client *client, char *input, int64_t refilled)
{
    const struct itimerval limit = {.it_value.tv_sec = INPUT_CPU_SECONDS_MAX};
    setitimer(ITIMER_VIRTUAL, &limit, NULL);
    play(input);
    groups_await_steady(client);
    healing_check(client);
    if (refilled_bytes(client) > refilled) {
        fail("copies", "a replica has needed a refill");
    }
}

/* ---- the fuzzer ---- */

/* Through stdio, because write and send are simulated. */
static void send_message(FILE *socket, const void *data, size_t size)
{
    fwrite(&(uint32_t){(uint32_t)size}, sizeof(uint32_t), 1, socket);
    if (size > 0) {
        fwrite(data, 1, size, socket);
    }
    fflush(socket);
}

/* Each input gets a copy of this process. So all begin with the same cluster, and repeat. */
static _Noreturn void serve(struct client *client, char *input, int64_t refilled, struct bytes docs)
{
    const size_t counter_count = (size_t)(__stop___sancov_cntrs - __start___sancov_cntrs);
    FILE *socket = fdopen(STDIN_FILENO, "w");
    assert(socket != NULL);
    send_message(socket, docs.data, docs.size);
    setitimer(ITIMER_VIRTUAL, &(struct itimerval){0}, NULL);
    fflush(stdout);
    int status = 0;
    uint32_t size = 0;
    while (status == 0 && fread(&size, sizeof(size), 1, stdin) == 1) {
        assert(size <= PLAYED_SIZE_MAX);
        input[fread(input, 1, size, stdin)] = '\0';
        const pid_t child = fork();
        if (child == 0) {
            if (counter_count > 0) {
                memset(__start___sancov_cntrs, 0, counter_count);
            }
            play_and_check(client, input, refilled);
            send_message(socket, __start___sancov_cntrs, counter_count);
            _exit(EXIT_SUCCESS);
        }
        if (child < 0 || waitpid(child, &status, 0) != child) {
            status = -1;
        }
    }
    _exit(status != 0);
}

/* ---- the scenario ---- */

static void set_up(void)
{
    /* --memory makes a node refuse what would take gigabytes. A long lease makes few renewals. */
    scenario = (struct scenario){.node_count = 2,
                                 .copies = 2,
                                 .threads = 2,
                                 .lease = 10 * SECOND,
                                 .is_calm = true,
                                 .memory_is_limited = true,
                                 .eviction = "s3fifo"};
    APPEND(scenario.options, "--memcached-port %d ", MEMCACHED_PORT);
    evictions_trust_causes();
    fibers_init(0);
}

static void run(struct client *client)
{
    static char input[PLAYED_SIZE_MAX + 1];
    /* Also for a file, so that its input begins at the same time, and with the same draws. */
    struct buf docs = {0};
    client_queue(client, "COMMAND DOCS");
    while (element_size(buf_bytes(&client->in)) == 0 && client_receive(client)) {
    }
    world_append(&docs, buf_head(&client->in), buf_size(&client->in));
    client_close(client);
    const int64_t refilled = refilled_bytes(client);
    if (strcmp(input_path, "-") == 0) {
        serve(client, input, refilled, buf_bytes(&docs));
    }
    FILE *file = fopen(input_path, "rb");
    if (file == NULL) {
        fail("input", "%s: %s", input_path, strerror(errno));
    }
    input[fread(input, 1, PLAYED_SIZE_MAX, file)] = '\0';
    play_and_check(client, input, refilled);
}

const struct script *inputs_script(const char *path)
{
    static const struct script script = {"input", set_up, run};
    input_path = path;
    return &script;
}
