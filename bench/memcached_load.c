/*
 * Sends requests in memcached's text protocol to a port of this machine, and prints how many were
 * answered. `./dev bench memcached` runs it. A client in Python would leave the server idle between
 * requests, and so measure how long the kernel takes to wake a process.
 *
 *      memcached-load PORT KEYS GETS PIPELINE MILLISECONDS
 *
 * Each request gets GETS random keys, which must exist, or sets one if GETS is 0. With 0
 * milliseconds the requests go once through all keys, in their order.
 */
#include "base/buf.h"
#include "base/prng.h"
#include "bench/clock.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CLIENTS 32
#define REPLY_LIMIT_MS 30000 /* after a miss, the rest of the reply never comes */
#define KEY "k000000000"
#define VALUE "qtTCNpd8zIrTwXa1MmB9EwcGf0HkZ3yLsV7uRj5oAe2KxWg4bPnY6hDiUvSlOcFJ"
#define FOUND "VALUE " KEY " 16 64\r\n" VALUE "\r\n"

struct load {
    uint64_t keys, gets, pipeline;
    uint64_t end_ns; /* 0: once through all keys */
    uint64_t sent;   /* requests */
    struct prng prng;
    struct buf batch;
};

static void require(bool condition, const char *otherwise)
{
    if (!condition) {
        (void)fprintf(stderr, "memcached-load: %s\n", otherwise);
        _exit(1);
    }
}

static void append_key(struct load *load)
{
    char key[] = " " KEY;
    uint64_t number =
        load->end_ns == 0 ? load->sent % load->keys : prng_below(&load->prng, load->keys);
    for (size_t at = strlen(KEY); number > 0; at--, number /= 10) {
        key[at] = (char)('0' + number % 10);
    }
    buf_append(&load->batch, key, sizeof(key) - 1);
}

/* Returns the size of the replies; 0 if the load has ended. */
static size_t send_batch(struct load *load, int fd)
{
    if (load->end_ns == 0 ? load->sent >= load->keys : clock_now_ns() >= load->end_ns) {
        return 0;
    }
    const bool sets = load->gets == 0;
    buf_reset(&load->batch, SIZE_MAX);
    for (uint64_t request = 0; request < load->pipeline; request++, load->sent++) {
        buf_append_text(&load->batch, sets ? "set" : "get");
        for (uint64_t key = 0; key < (sets ? 1 : load->gets); key++) {
            append_key(load);
        }
        buf_append_text(&load->batch, sets ? " 16 100000 64\r\n" VALUE "\r\n" : "\r\n");
    }
    const struct bytes batch = buf_bytes(&load->batch);
    require(!load->batch.failed && write(fd, batch.data, batch.size) == (ssize_t)batch.size,
            "cannot send");
    return load->pipeline *
           (sets ? strlen("STORED\r\n") : load->gets * strlen(FOUND) + strlen("END\r\n"));
}

static int connect_to(uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int yes = 1;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    require(fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
                setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) == 0,
            "cannot connect");
    return fd;
}

/* Each client sends its next batch when it has all replies. False once the client has ended. */
static bool take_turn(struct load *load, struct pollfd *client, size_t *awaited)
{
    static char input[65536];
    if (*awaited > 0) {
        const ssize_t size = read(client->fd, input, sizeof(input));
        require(size > 0 && (size_t)size <= *awaited, "the server has refused a request");
        *awaited -= (size_t)size;
    }
    if (*awaited == 0 && (*awaited = send_batch(load, client->fd)) == 0) {
        (void)close(client->fd);
        client->fd = -1;
    }
    return client->fd >= 0;
}

int main(int argc, char **argv)
{
    require(argc == 6, "usage: memcached-load PORT KEYS GETS PIPELINE MILLISECONDS");
    struct load load = {.keys = strtoull(argv[2], NULL, 10),
                        .gets = strtoull(argv[3], NULL, 10),
                        .pipeline = strtoull(argv[4], NULL, 10)};
    require(load.keys > 0 && load.keys <= 1000000000, "KEYS must be from 1 to 1000000000");
    prng_init(&load.prng, clock_now_ns());
    struct pollfd clients[CLIENTS];
    size_t awaited[CLIENTS] = {0};
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] = (struct pollfd){connect_to((uint16_t)strtoul(argv[1], NULL, 10)), POLLIN, 0};
    }
    const uint64_t duration_ms = strtoull(argv[5], NULL, 10);
    load.end_ns = duration_ms == 0 ? 0 : clock_now_ns() + duration_ms * 1000000;
    size_t running = 0;
    for (size_t i = 0; i < CLIENTS; i++) {
        running += take_turn(&load, &clients[i], &awaited[i]);
    }
    while (running > 0) {
        require(poll(clients, CLIENTS, REPLY_LIMIT_MS) > 0, "a reply or a key is missing");
        for (size_t i = 0; i < CLIENTS; i++) {
            running -= clients[i].revents != 0 && !take_turn(&load, &clients[i], &awaited[i]);
        }
    }
    buf_deinit(&load.batch);
    (void)printf("%" PRIu64 "\n", load.sent);
    return 0;
}
