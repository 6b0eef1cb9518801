/* Withdraws the requests of a client that was killed or has given up: see abandon.h. One thread:
 * the client's worker. */
#ifndef TORC_NODE_REQUESTS_MACHINE_WITHDRAWAL_H
#define TORC_NODE_REQUESTS_MACHINE_WITHDRAWAL_H

#include "base/limits.h"

#include <stdbool.h>

struct connection;

/* The peers that were sent a cancel, by their indexes. */
struct told_peers {
    bool is_told[NODES_MAX];
};

struct told_peers withdraw_requests(struct connection *connection);

#endif
