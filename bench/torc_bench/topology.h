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
#define TOPOLOGY_ROLE_SIZE 16
#define TOPOLOGY_TIMEOUT_MS 3000
/* A frozen server accepts connections. A long wait for it would count as part of the failover. */
#define TOPOLOGY_SHORT_TIMEOUT_MS 200

struct topology_server {
    const struct address *address;
    const struct credentials *credentials;
    unsigned timeout_ms; /* for connecting, and for each answer */
    /* It may refuse the login, and answer all the same: Valkey's sentinels often have no password,
     * while their master has one. */
    bool is_login_optional;
};

/* Connects, logs in and, if `pings`, sends PING; any RESP answer will do that does not demand a
 * password or TLS. *answered is its address. Without TLS that has the host's number, so that later
 * connections need not resolve it. 0, or TORC_ECONNECT, TORC_EPROTOCOL or TORC_EREPLY with a
 * sentence in `error` that names the address. */
int topology_probe(const struct topology_server *server, bool pings, struct address *answered,
                   char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Sends one request. 0, and the caller frees *reply, which may be an error; or TORC_ECONNECT with a
 * sentence in `error`. */
int topology_ask(const struct topology_server *server, struct bytes request, redisReply **reply,
                 char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Sends one request of memcached's protocol, and appends the reply, which may be an error, to the
 * empty `text`. 0, or TORC_ECONNECT with a sentence in `error`. */
int topology_ask_memcached(const struct topology_server *server, struct bytes request,
                           struct buf *text, char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Sets `role` to what ROLE says, such as "master"; to "" if the server does not tell. 0, or
 * TORC_ECONNECT with a sentence in `error`. */
int topology_role(const struct topology_server *server, char role[TOPOLOGY_ROLE_SIZE],
                  char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

/* Fills the map by CLUSTER SLOTS. 0, or TORC_ECONNECT, TORC_EREPLY, TORC_EPROTOCOL, TORC_ENOMEM,
 * TORC_ETOOBIG with a sentence in `error`. */
int topology_slots(const struct topology_server *server, struct slot_map *map,
                   char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

#endif
