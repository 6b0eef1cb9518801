/*
 * Questions asked of a server outside the measured traffic, over a blocking connection of their
 * own: does it answer, who owns which slots, and what has it used. Any thread that may wait.
 */
#ifndef TORC_BENCH_TOPOLOGY_H
#define TORC_BENCH_TOPOLOGY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "bench/torc_bench/address.h"
#include "bench/torc_bench/slot_map.h"
#include "client/secure/credentials.h"

#define TOPOLOGY_ERROR_SIZE 768
#define TOPOLOGY_TIMEOUT_MS 3000

struct topology_server {
    const struct address *address;
    const struct credentials *credentials;
    unsigned timeout_ms; /* for connecting, and for each answer */
};

/* Connects, logs in and, if `pings`, sends PING; any RESP answer will do that does not demand a
 * password or TLS. Without TLS the host is then replaced by the number that answered, so that later
 * connections need not resolve it. 0, or TORC_ECONNECT, TORC_EPROTOCOL or TORC_EREPLY with a
 * sentence in `error` that names the address. */
int topology_probe(struct address *address, const struct credentials *credentials, bool pings,
                   char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Sends one request. 0, and the caller frees *reply, which may be an error; or TORC_ECONNECT with a
 * sentence in `error`. */
int topology_ask(const struct topology_server *server, struct bytes request, redisReply **reply,
                 char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Sends one request of memcached's protocol, and appends the reply, which may be an error, to the
 * empty `text`. 0, or TORC_ECONNECT with a sentence in `error`. */
int topology_ask_memcached(const struct topology_server *server, struct bytes request,
                           struct buf *text, char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Fills the map by CLUSTER SLOTS. 0, or TORC_ECONNECT, TORC_EREPLY, TORC_EPROTOCOL, TORC_ENOMEM,
 * TORC_ETOOBIG with a sentence in `error`. */
int topology_slots(const struct topology_server *server, struct slot_map *map,
                   char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

#endif
