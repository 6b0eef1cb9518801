/*
 * An export: the whole cluster at one moment, as an RDB file for a client that has sent SYNC. The
 * client's node collects the parts of all nodes (replicas/snapshot.h). One thread: its worker.
 *
 *      begin at all nodes ──► header ──► read from all ... ──► checksum
 *          └─ one refuses: again, soon        └─ one fails: an error line, and the connection ends
 */
#ifndef TORC_NODE_EXPORT_EXPORT_H
#define TORC_NODE_EXPORT_EXPORT_H

#include "node/core/filter.h"

struct call;

/* In session->export_options. */
enum export_option {
    EXPORT_WITH_MARK = 1 << 0, /* the client takes a file that ends with a mark */
    EXPORT_ALONE = 1 << 1,     /* it expects no writes behind the file */
    EXPORT_FUNCTIONS_ONLY = 1 << 2,
    EXPORT_FOR_VALKEY = 1 << 3,
};

/* Takes over the reply of the call, or replies with an error. */
void export_start(struct call *call);

extern const struct session_filter export_filter;

#endif
