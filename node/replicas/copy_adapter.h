/*
 * Connects the pure replication code to this node: implements the callbacks of struct copy_host and
 * struct takeover_host with the node's keyspaces and streams. Each thread that works on slots has
 * its own adapter. All callbacks are called with the slot's lock held.
 */
#ifndef TORC_NODE_REPLICAS_COPY_ADAPTER_H
#define TORC_NODE_REPLICAS_COPY_ADAPTER_H

#include "replication/copy.h"
#include "replication/takeover.h"

struct keyspace;
struct node;
struct worker;

struct copy_adapter {
    struct node *node;
    struct worker *worker; /* NULL: the control thread's adapter, which applies no effects */
    /* Is committing a transaction at the primary: only then do effects raise events, and count for
     * tenants. */
    bool settles;
    bool may_defer;          /* a long effect may be left to a helper */
    bool deferred;           /* an effect was not applied, or only in part, because it takes long */
    bool awaits_flash;       /* the last step has stopped, because values are being loaded */
    size_t applied;          /* commands of the deferred effect that were applied */
    size_t skipped;          /* commands of the next effect that were applied already */
    uint64_t appended_bytes; /* by this thread, to any stream */
    uint64_t appended_keys;  /* by this thread, for refills */
    uint64_t walked_bytes;   /* of keys whose fingerprints the last step has computed */
    struct buf *answers;     /* the output of the stream that is being received; borrowed */
    struct copy_host copies;
    struct takeover_host takeover;
};

void copy_adapter_init(struct copy_adapter *adapter, struct node *node, struct worker *worker);

/* As keyspace_in. Without memory the process ends. */
struct keyspace *copy_adapter_database(const struct copy_adapter *adapter, struct keyspace *all,
                                       unsigned number);
/* The keyspace that an effect's SELECT names. NULL: the number is invalid. */
struct keyspace *copy_adapter_select(const struct copy_adapter *adapter, const struct bytes *argv,
                                     struct keyspace *keys);

#endif
