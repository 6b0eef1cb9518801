#include "client/import/link.h"

#include "base/own_clients.h"
#include "base/text.h"
#include "client/engine/address_race.h"
#include "client/engine/clock.h"
#include "client/rules/reply.h"
#include "client/rules/request.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECT_TIMEOUT_MS 5000
#define WORDS_MAX 8
#define REQUEST_TEXT_SIZE 128

/* Waits for the socket. 0, the error of job_check, or TORC_ETIMEOUT without a message in the
 * job. */
static int await(struct link *link, short events)
{
    const uint64_t deadline_ms = clock_now_ms() + CONNECT_TIMEOUT_MS;
    int result = TORC_OK;
    while (result == TORC_OK &&
           poll(&(struct pollfd){.fd = link->fd, .events = events}, 1, LINK_POLL_MS) <= 0) {
        result = clock_now_ms() > deadline_ms ? TORC_ETIMEOUT : job_check(link->job);
    }
    return result;
}

/* Takes the addresses over. 0, or an errno value. */
static int connect_to(struct link *link, struct addrinfo *addresses)
{
    const uint64_t deadline_ms = clock_now_ms() + CONNECT_TIMEOUT_MS;
    struct address_race race = {.epoll_fd = -1};
    address_race_begin(&race, addresses, NULL, CONNECT_TIMEOUT_MS);
    while (link->fd < 0 && race.running_count > 0 && clock_now_ms() <= deadline_ms &&
           job_check(link->job) == TORC_OK) {
        (void)poll(race.attempts, race.begun_count, LINK_POLL_MS);
        link->fd = address_race_advance(&race);
    }
    const int failure = race.running_count > 0 ? ETIMEDOUT : race.failure;
    address_race_end(&race);
    if (link->fd < 0) {
        return failure;
    }
    (void)setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return 0;
}

static int connect_socket(struct link *link, const struct endpoint *endpoint)
{
    struct addrinfo *addresses;
    char port[DECIMAL_SIZE];
    (void)snprintf(port, sizeof(port), "%u", endpoint->port);
    int failure = getaddrinfo(endpoint->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM},
                              &addresses);
    if (failure != 0) {
        return job_fail(link->job, TORC_ECONNECT, "cannot resolve %s: %s", endpoint->host,
                        gai_strerror(failure));
    }
    failure = connect_to(link, addresses);
    return link->fd >= 0 ? TORC_OK
                         : job_fail(link->job, TORC_ECONNECT, "cannot connect to %s: %s",
                                    link->name, strerrordesc_np(failure));
}

static int shake_hands(struct link *link)
{
    for (enum handshake step; (step = client_tls_handshake(link->tls)) != HANDSHAKE_DONE;) {
        if (step == HANDSHAKE_FAILED) {
            return job_fail(link->job, TORC_ETLS, "%s: %s", link->name,
                            client_tls_failure(link->tls));
        }
        const int result = await(link, step == HANDSHAKE_READS ? POLLIN : POLLOUT);
        if (result != TORC_OK) {
            return job_fail(link->job, result, "%s: " CLIENT_TLS_NO_ANSWER, link->name);
        }
    }
    return TORC_OK;
}

static int log_in(struct link *link, const struct credentials *credentials)
{
    redisReply *reply = NULL;
    credentials_write_auth(credentials, &link->out);
    int result = link_next(link, &reply);
    if (result == TORC_OK && reply->type == REDIS_REPLY_ERROR) {
        result = credentials->password_doubt == NULL
                     ? link_fail_reply(link, "AUTH", reply)
                     : job_fail(link->job, TORC_EREPLY,
                                "%s refuses AUTH: %.300s (the password in the file %s)", link->name,
                                reply->str, credentials->password_doubt);
    }
    torc_reply_free(reply);
    return result;
}

int link_open(struct link *link, struct job *job, const struct endpoint *endpoint,
              const struct credentials *credentials)
{
    *link = (struct link){.job = job, .fd = -1, .replies = reply_builder_create()};
    endpoint_format(endpoint, link->name);
    int result = link->replies == NULL ? job_fail_memory(job) : connect_socket(link, endpoint);
    if (result == TORC_OK && credentials->tls != NULL) {
        link->tls = client_tls_create(credentials->tls, link->fd, endpoint->host);
        result = link->tls == NULL ? job_fail_memory(job) : shake_hands(link);
    }
    link->heard_ms = clock_now_ms();
    if (result == TORC_OK && credentials->is_ring_tool) {
        buf_append_text(&link->out, HELLO_OF_RING_TOOL);
        link->awaits_hello = true;
        result = link_send(link); /* a full node does not wait long for it */
    }
    return result == TORC_OK && credentials->password != NULL ? log_in(link, credentials) : result;
}

void link_close(struct link *link)
{
    client_tls_destroy(link->tls);
    if (link->job != NULL && link->fd >= 0) {
        (void)close(link->fd);
    }
    reply_builder_destroy(link->replies);
    buf_deinit(&link->out);
    *link = (struct link){0};
}

void link_abort(struct link *link)
{
    if (link->job != NULL && link->fd >= 0) {
        (void)setsockopt(link->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
                         sizeof(struct linger));
    }
    link_close(link);
}

bool link_is_broken(int error)
{
    return error == TORC_ECLOSED || error == TORC_ETIMEOUT || error == TORC_ECONNECT ||
           error == TORC_ETLS;
}

void link_put(struct link *link, const struct bytes *argv, size_t argc)
{
    const size_t size = request_size(argv, argc);
    if (buf_reserve(&link->out, size) == TORC_OK) {
        request_write(buf_tail(&link->out), argv, argc);
        buf_commit(&link->out, size);
    }
}

void link_put_words(struct link *link, const char *words, struct bytes argument)
{
    struct bytes argv[WORDS_MAX];
    size_t argc = 0;
    while (*words != '\0') {
        const struct bytes word = {words, strcspn(words, " ")};
        assert(argc < WORDS_MAX);
        argv[argc++] = bytes_equal(word, BYTES_LITERAL("?")) ? argument : word;
        words += word.size + (words[word.size] == ' ');
    }
    link_put(link, argv, argc);
}

void link_put_fields(struct link *link, const char *command, struct bytes key,
                     const redisReply *names, size_t step)
{
    enum { HEAD_COUNT = 4 };
    const size_t count = names->elements / step;
    char text[DECIMAL_SIZE];
    struct bytes *argv = calloc(HEAD_COUNT + count, sizeof(*argv));
    if (argv == NULL) {
        link->out.failed = true;
        return;
    }
    argv[0] = bytes_of(command);
    argv[1] = key;
    argv[2] = BYTES_LITERAL("FIELDS");
    argv[3] = link_decimal(count, text);
    for (size_t i = 0; i < count; i++) {
        argv[HEAD_COUNT + i] = reply_bytes(names->element[i * step]);
    }
    link_put(link, argv, HEAD_COUNT + count);
    free(argv);
}

static int fail_broken(struct link *link, bool closed)
{
    return job_fail(link->job, TORC_ECLOSED, "the connection to %s is lost: %s", link->name,
                    link->tls != NULL ? client_tls_failure(link->tls)
                    : closed          ? "the server closed it"
                                      : strerrordesc_np(errno));
}

int link_send(struct link *link)
{
    if (link->out.failed) {
        return job_fail_memory(link->job);
    }
    while (buf_size(&link->out) > 0 || link->borrowed.size > 0) {
        const bool own = buf_size(&link->out) > 0;
        const ssize_t sent = client_tls_send_bytes(link->tls, link->fd,
                                                   own ? buf_bytes(&link->out) : link->borrowed);
        if (sent < 0) {
            return errno == EAGAIN ? TORC_OK : fail_broken(link, false);
        }
        link->heard_ms = clock_now_ms();
        if (own) {
            buf_consume(&link->out, (size_t)sent);
        } else {
            link->borrowed.data += sent;
            link->borrowed.size -= (size_t)sent;
        }
    }
    return TORC_OK;
}

/* *size is 0 if no bytes have arrived. */
static int receive(struct link *link, char out[RECEIVE_SIZE], size_t *size)
{
    const ssize_t got = client_tls_receive(link->tls, link->fd, out, RECEIVE_SIZE);
    *size = got > 0 ? (size_t)got : 0;
    if (got <= 0) {
        return got < 0 && errno == EAGAIN ? TORC_OK : fail_broken(link, got == 0);
    }
    link->heard_ms = clock_now_ms();
    return TORC_OK;
}

int link_receive(struct link *link, struct buf *out)
{
    size_t size = 0;
    const int result = buf_reserve(out, RECEIVE_SIZE) == TORC_OK
                           ? receive(link, buf_tail(out), &size)
                           : job_fail_memory(link->job);
    buf_commit(out, size);
    return result;
}

/* *reply is NULL unless a whole reply has been received. */
static int parse(struct link *link, redisReply **reply)
{
    int result = reply_builder_next(link->replies, reply);
    if (result == TORC_OK && *reply != NULL && link->awaits_hello) {
        link->awaits_hello = false;
        if ((*reply)->type != REDIS_REPLY_ERROR || !error_refuses_connection(reply_bytes(*reply))) {
            torc_reply_free(*reply);
            *reply = NULL;
            result = reply_builder_next(link->replies, reply);
        }
    }
    return result == TORC_OK ? TORC_OK
                             : job_fail(link->job, TORC_EPROTOCOL, "cannot read a reply of %s: %s",
                                        link->name, link->replies->reader->errstr);
}

/* Not inlined: link_take usually finds a buffered reply, and should not pay for probing this large
 * stack frame. */
__attribute__((noinline)) static int receive_reply(struct link *link, redisReply **reply)
{
    char received[RECEIVE_SIZE];
    int result = TORC_OK;
    for (size_t size = 1; result == TORC_OK && *reply == NULL && size > 0;) {
        result = receive(link, received, &size);
        if (size > 0) {
            /* parse reports a failure. */
            (void)redisReaderFeed(link->replies->reader, received, size);
            result = parse(link, reply);
        }
    }
    return result;
}

int link_take(struct link *link, redisReply **reply)
{
    const int result = parse(link, reply);
    return result == TORC_OK && *reply == NULL ? receive_reply(link, reply) : result;
}

struct pollfd link_events(const struct link *link)
{
    const bool sends = buf_size(&link->out) > 0 || link->borrowed.size > 0;
    return (struct pollfd){.fd = link->fd, .events = sends ? POLLIN | POLLOUT : POLLIN};
}

int link_check_silence(struct link *link)
{
    return clock_now_ms() - link->heard_ms < LINK_SILENCE_MS
               ? TORC_OK
               : job_fail(link->job, TORC_ETIMEOUT, "%s has not answered for %d s", link->name,
                          LINK_SILENCE_MS / 1000);
}

int link_wait(struct link *link)
{
    struct pollfd events = link_events(link);
    const bool ready = client_tls_has_more(link->tls) || poll(&events, 1, LINK_POLL_MS) > 0;
    const int result = job_check(link->job);
    return result != TORC_OK || ready ? result : link_check_silence(link);
}

int link_next(struct link *link, redisReply **reply)
{
    /* Buffered replies are returned without sending, so the requests that they cause leave as one
     * batch. */
    int result = parse(link, reply);
    while (result == TORC_OK && *reply == NULL) {
        result = link_send(link);
        result = result == TORC_OK ? link_take(link, reply) : result;
        result = result == TORC_OK && *reply == NULL ? link_wait(link) : result;
    }
    return result;
}

bool reply_is_transient(const redisReply *reply)
{
    return reply_is_error(reply, "UNCERTAIN") || reply_is_error(reply, "CLUSTERDOWN") ||
           reply_is_error(reply, "TRYAGAIN");
}

int link_fail_reply(struct link *link, const char *request, const redisReply *reply)
{
    return job_fail(link->job, TORC_EREPLY, "%s refuses %s: %.300s", link->name, request,
                    reply->type == REDIS_REPLY_ERROR ? reply->str : "its reply is not as expected");
}

int link_call(struct link *link, redisReply **reply, const char *format, ...)
{
    char words[REQUEST_TEXT_SIZE];
    redisReply *answer = NULL;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(words, sizeof(words), format, arguments);
    va_end(arguments);
    link_put_words(link, words, BYTES_LITERAL("?"));
    int result = link_next(link, &answer);
    if (result == TORC_OK && answer->type == REDIS_REPLY_ERROR) {
        result = link_fail_reply(link, words, answer);
    }
    if (result != TORC_OK || reply == NULL) {
        torc_reply_free(answer);
        answer = NULL;
    }
    if (reply != NULL) {
        *reply = answer;
    }
    return result;
}

struct bytes link_decimal(uint64_t number, char out[DECIMAL_SIZE])
{
    size_t at = DECIMAL_SIZE;
    for (; number > 0 || at == DECIMAL_SIZE; number /= 10) {
        out[--at] = (char)('0' + number % 10);
    }
    return (struct bytes){out + at, DECIMAL_SIZE - at};
}

struct bytes link_info_field(const redisReply *info, const char *name)
{
    const size_t size = strlen(name);
    for (struct bytes rest = reply_bytes(info); rest.size > 0;) {
        const struct bytes line = text_trim(text_take_line(&rest));
        if (line.size > size && line.data[size] == ':' && memcmp(line.data, name, size) == 0) {
            return bytes_after(line, size + 1);
        }
    }
    return BYTES_LITERAL("");
}
