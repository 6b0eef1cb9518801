/*
 * What the servers have paid for the measured part. Each is asked for its INFO or its stats before
 * and after; survey.h does that. This module reads the answers, finds further servers in them, and
 * takes the differences. One owner; all zero is empty. Pure.
 */
#ifndef TORC_BENCH_COSTS_H
#define TORC_BENCH_COSTS_H

#include "base/bytes.h"
#include "bench/torc_bench/address.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COSTS_SERVERS_MAX 4096 /* a cluster of a thousand, with its replicas and their ports */
#define COSTS_WORD_SIZE 48

enum moment { MOMENT_BEFORE, MOMENT_AFTER, MOMENT_COUNT };

/* What a server has said of itself. An unknown number is NAN, and an unknown text is empty. Texts
 * are printable ASCII. */
struct reading {
    bool has_answered;
    char software[COSTS_WORD_SIZE];
    char version[COSTS_WORD_SIZE];
    char process[2 * COSTS_WORD_SIZE]; /* changes with a restart */
    bool is_process_unique;            /* no other machine has the same `process` */
    double uptime_seconds;
    double cpu_seconds; /* with that of the children that have ended */
    bool has_child;     /* that still runs, such as one that rewrites the append-only file */
    bool is_in_cluster;
    double resident_bytes;
    double memory_bytes;
    double evicted_keys;
};

struct server {
    struct address address;
    bool is_alias; /* another address of a server in the list */
    struct reading readings[MOMENT_COUNT];
};

struct costs {
    struct server *servers; /* owned */
    size_t count;
    bool is_incomplete; /* a server was not found, or has not fit into the list */
};

/* Of one server. Unknown values are as in a reading. */
struct cost {
    const char *software; /* borrowed from the server, as is the version */
    const char *version;
    double cpu_seconds;
    double resident_bytes; /* these two: at the end */
    double memory_bytes;
    double evicted_keys;
    const char *why_no_cpu; /* such as "has restarted"; NULL if cpu_seconds is known */
};

void costs_deinit(struct costs *costs);

/* These four add the servers that are new. They move costs->servers. */
void costs_add(struct costs *costs, const struct address *address);
/* From a reply to CLUSTER NODES. A node without a host is on that of `asked`. With `by_name`, a
 * node's host name is used in place of its IP address. */
void costs_add_nodes(struct costs *costs, struct bytes nodes, struct address asked, bool by_name);
/* From a reply to INFO. */
void costs_add_replicas(struct costs *costs, struct bytes info);
/* From the reply to memcached's `config get cluster` of the server with that index. `stats` cannot
 * tell two addresses of one server, so that server is an alias unless the reply names it. */
void costs_add_memcached_nodes(struct costs *costs, size_t index, enum moment moment,
                               struct bytes reply);

/* Takes the reply to INFO or stats of the server with that index. It is empty after a refusal. */
void costs_read(struct costs *costs, size_t index, enum moment moment, struct bytes text);
/* The direct port that a Torc node names in its INFO; 0 if there is none. */
uint16_t costs_direct_port(struct bytes info, bool is_tls);

struct cost server_cost(const struct server *server);
/* Of all servers together; NAN unless each has told it. */
double costs_cpu_seconds(const struct costs *costs);

#endif
