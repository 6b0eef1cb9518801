#include "bench/torc_bench/topology.h"

#include "base/error.h"
#include "base/text.h"
#include "bench/torc_bench/printable.h"

#include <errno.h>
#include <hiredis/hiredis.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>

#define PING_REQUEST BYTES_LITERAL("*1\r\n$4\r\nPING\r\n")
#define READ_SIZE 16384
#define REFUSAL_SIZE 401
#define MEMCACHED_REPLY_SIZE_MAX (1u << 20) /* `stats` has a few kilobytes */

/* hiredis connects and parses. Its TLS is not used: version 0.14 has none. */
struct probe {
    redisContext *context;
    struct client_tls *tls; /* NULL = plain */
    redisReply *reply;      /* the last one */
    char name[ADDRESS_TEXT_SIZE];
    char refusal[REFUSAL_SIZE]; /* of the login */
};

static void probe_close(struct probe *probe)
{
    freeReplyObject(probe->reply);
    client_tls_destroy(probe->tls);
    redisFree(probe->context);
}

/* After a send or a receive that has returned `size`. */
static const char *explain(const struct probe *probe, ssize_t size)
{
    if (size == 0) {
        return "closed by the server";
    }
    if (size > 0 || errno == EAGAIN) {
        return "timed out";
    }
    return probe->tls != NULL ? client_tls_failure(probe->tls) : strerror(errno);
}

/* Sets probe->reply. NULL, or why there is none. */
static const char *ask(struct probe *probe, struct bytes request)
{
    redisReader *reader = probe->context->reader;
    void *reply = NULL;
    ssize_t size = client_tls_send_bytes(probe->tls, probe->context->fd, request);
    if (size != (ssize_t)request.size) {
        return explain(probe, size);
    }
    while (reply == NULL) {
        char bytes[READ_SIZE];
        size = client_tls_receive(probe->tls, probe->context->fd, bytes, sizeof(bytes));
        if (size <= 0) {
            return explain(probe, size);
        }
        if (redisReaderFeed(reader, bytes, (size_t)size) != REDIS_OK ||
            redisReaderGetReply(reader, &reply) != REDIS_OK) {
            return reader->errstr;
        }
    }
    freeReplyObject(probe->reply);
    probe->reply = reply;
    return NULL;
}

/* NULL, or why it has failed; so for the next two. */
static const char *start_tls(struct probe *probe, const struct client_tls_context *context,
                             const char *host)
{
    probe->tls = client_tls_create(context, probe->context->fd, host);
    if (probe->tls == NULL) {
        return "out of memory";
    }
    const enum handshake step = client_tls_handshake(probe->tls);
    return step == HANDSHAKE_DONE     ? NULL
           : step == HANDSHAKE_FAILED ? client_tls_failure(probe->tls)
                                      : CLIENT_TLS_NO_ANSWER;
}

/* True if every other command would get the same error. */
static bool denies_access(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ERROR &&
           (strstr(reply->str, "NOAUTH") != NULL || strstr(reply->str, "DENIED") != NULL ||
            strstr(reply->str, "TLS") != NULL);
}

static const char *log_in(struct probe *probe, const struct topology_server *server)
{
    struct buf request = {0};
    credentials_write_auth(server->credentials, &request);
    const char *failure = request.failed ? "out of memory" : ask(probe, buf_bytes(&request));
    buf_deinit(&request);
    if (failure != NULL || probe->reply->type != REDIS_REPLY_ERROR) {
        return failure;
    }
    (void)snprintf(probe->refusal, sizeof(probe->refusal), "%s", probe->reply->str);
    const bool needs_no_login = server->is_login_optional && ask(probe, PING_REQUEST) == NULL &&
                                !denies_access(probe->reply);
    return needs_no_login ? NULL : probe->refusal;
}

static const char *connect_to(struct probe *probe, const struct topology_server *server)
{
    const struct address *address = server->address;
    const struct credentials *credentials = server->credentials;
    const struct timeval timeout = {.tv_sec = server->timeout_ms / 1000,
                                    .tv_usec = server->timeout_ms % 1000 * 1000L};
    probe->context = redisConnectWithTimeout(address->host, address->port, timeout);
    if (probe->context == NULL || probe->context->err != 0) {
        return probe->context == NULL ? "out of memory" : probe->context->errstr;
    }
    (void)redisSetTimeout(probe->context, timeout);
    const char *failure =
        credentials->tls != NULL ? start_tls(probe, credentials->tls, address->host) : NULL;
    return failure == NULL && credentials->password != NULL ? log_in(probe, server) : failure;
}

static int probe_open(struct probe *probe, const struct topology_server *server,
                      char error[TOPOLOGY_ERROR_SIZE])
{
    *probe = (struct probe){0};
    address_format(server->address, probe->name);
    const char *failure = connect_to(probe, server);
    if (failure != NULL) {
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "cannot connect to %s: %.400s", probe->name,
                       failure);
        probe_close(probe);
        return TORC_ECONNECT;
    }
    return TORC_OK;
}

/* Puts the numeric form of what the context is connected to into *address; leaves it alone when
 * that cannot be had. */
static void number_of_peer(const redisContext *context, struct address *address)
{
    struct sockaddr_storage peer;
    socklen_t size = sizeof(peer);
    struct address number = {.port = address->port};
    if (getpeername(context->fd, (struct sockaddr *)&peer, &size) == 0 &&
        getnameinfo((const struct sockaddr *)&peer, size, number.host, sizeof(number.host), NULL, 0,
                    NI_NUMERICHOST) == 0) {
        *address = number;
    }
}

int topology_probe(const struct topology_server *server, bool pings, struct address *answered,
                   char error[TOPOLOGY_ERROR_SIZE])
{
    struct probe probe;
    *answered = *server->address;
    int result = probe_open(&probe, server, error);
    if (result != TORC_OK) {
        return result;
    }
    const char *failure = pings ? ask(&probe, PING_REQUEST) : NULL;
    if (failure != NULL) {
        result = TORC_EPROTOCOL;
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "%s takes connections but does not answer: %s",
                       probe.name, failure);
    } else if (pings && denies_access(probe.reply)) {
        result = TORC_EREPLY;
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "%s denies access: %.400s", probe.name,
                       probe.reply->str);
    } else if (probe.tls == NULL) { /* a certificate is compared with the name */
        number_of_peer(probe.context, answered);
    }
    probe_close(&probe);
    return result;
}

int topology_ask(const struct topology_server *server, struct bytes request, redisReply **reply,
                 char error[TOPOLOGY_ERROR_SIZE])
{
    struct probe probe;
    int result = probe_open(&probe, server, error);
    if (result != TORC_OK) {
        return result;
    }
    const char *failure = ask(&probe, request);
    if (failure != NULL) {
        result = TORC_ECONNECT;
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "no answer from %s: %s", probe.name, failure);
    } else {
        *reply = probe.reply;
        probe.reply = NULL;
    }
    probe_close(&probe);
    return result;
}

/* A list ends with the line END. Any other reply is one line. */
static bool is_whole_reply(struct bytes text)
{
    if (text.size == 0 || text.data[text.size - 1] != '\n') {
        return false;
    }
    const bool is_list = bytes_begin_with(text, BYTES_LITERAL("STAT ")) ||
                         bytes_begin_with(text, BYTES_LITERAL("VALUE ")) ||
                         bytes_begin_with(text, BYTES_LITERAL("CONFIG "));
    struct bytes line = {0};
    while (text.size > 0) {
        line = text_take_line(&text);
    }
    return !is_list || bytes_equal(text_trim(line), BYTES_LITERAL("END"));
}

int topology_ask_memcached(const struct topology_server *server, struct bytes request,
                           struct buf *text, char error[TOPOLOGY_ERROR_SIZE])
{
    struct probe probe;
    int result = probe_open(&probe, server, error);
    if (result != TORC_OK) {
        return result;
    }
    ssize_t size = client_tls_send_bytes(probe.tls, probe.context->fd, request);
    while (size > 0 && !is_whole_reply(buf_bytes(text)) &&
           buf_size(text) < MEMCACHED_REPLY_SIZE_MAX && !text->failed) {
        char bytes[READ_SIZE];
        size = client_tls_receive(probe.tls, probe.context->fd, bytes, sizeof(bytes));
        if (size > 0) {
            buf_append(text, bytes, (size_t)size);
        }
    }
    if (!is_whole_reply(buf_bytes(text))) {
        result = TORC_ECONNECT;
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "no answer from %s: %s", probe.name,
                       size > 0 ? "its reply is too long" : explain(&probe, size));
    }
    probe_close(&probe);
    return result;
}

int topology_role(const struct topology_server *server, char role[TOPOLOGY_ROLE_SIZE],
                  char error[TOPOLOGY_ERROR_SIZE])
{
    redisReply *reply = NULL;
    const int result = topology_ask(server, BYTES_LITERAL("*1\r\n$4\r\nROLE\r\n"), &reply, error);
    role[0] = '\0';
    if (result == TORC_OK && reply->elements > 0 && reply->element[0]->type == REDIS_REPLY_STRING) {
        (void)printable_copy(role, TOPOLOGY_ROLE_SIZE, bytes_of(reply->element[0]->str));
    }
    freeReplyObject(reply);
    return result;
}

int topology_slots(const struct topology_server *server, struct slot_map *map,
                   char error[TOPOLOGY_ERROR_SIZE])
{
    const struct bytes request = BYTES_LITERAL("*2\r\n$7\r\nCLUSTER\r\n$5\r\nSLOTS\r\n");
    redisReply *reply = NULL;
    int result = topology_ask(server, request, &reply, error);
    if (result != TORC_OK) {
        return result;
    }
    char name[ADDRESS_TEXT_SIZE];
    address_format(server->address, name);
    if (reply->type == REDIS_REPLY_ERROR) {
        result = TORC_EREPLY;
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "%s answers CLUSTER SLOTS with: %.200s", name,
                       reply->str);
    } else {
        result = slot_map_read(map, reply, server->address->host);
        if (result != TORC_OK) {
            (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "%s gives no usable slots: %s", name,
                           torc_strerror(result));
        }
    }
    freeReplyObject(reply);
    return result;
}
