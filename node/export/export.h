/*
 * Exports the whole cluster, as it was at one moment, as an RDB file for a client that has sent
 * SYNC. The client's node collects the snapshots of all nodes (replicas/snapshot.h). One thread:
 * the client's worker.
 *
 *      begin at all nodes ──► survey ... ──► header ──► read from all nodes ... ──► checksum
 *          └─ a node refuses: retry └──────────────────────┴─ a node fails: an error line, a close
 *
 * The survey finds the lowest RDB version that has all keys, so that most servers load the file.
 */
#ifndef TORC_NODE_EXPORT_EXPORT_H
#define TORC_NODE_EXPORT_EXPORT_H

#include "node/core/hooks/session_filter.h"

struct call;

/* In session->export_options. */
enum export_option {
    EXPORT_WITH_DELIMITER = 1 << 0, /* the client takes a file that ends with a delimiter */
    EXPORT_ALONE = 1 << 1,          /* the client expects no stream of writes after the file */
    EXPORT_FUNCTIONS_ONLY = 1 << 2,
    EXPORT_FOR_VALKEY = 1 << 3,
    EXPORT_FOR_REDIS_7_0 = 1 << 4,
};

/* Takes over the reply of the call, or replies with an error. */
void export_start(struct call *call);

extern const struct session_filter export_filter;

#endif
