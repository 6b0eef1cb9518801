/* Prefetches the keys of a peer's requests: see core/prefetch.h. Workers. */
#ifndef TORC_NODE_REQUESTS_PEER_BUS_PREFETCH_H
#define TORC_NODE_REQUESTS_PEER_BUS_PREFETCH_H

#include "node/bus/bus_frame.h"
#include "node/commands/command.h"
#include "node/resp/request.h"

struct node;
struct worker;

/* For the batch of frames that begins at `at`. Returns where that ends. */
size_t bus_prefetch_frames(const struct worker *worker, struct bytes input, size_t at);
/* For a command that is split by slot. False: the table does not fit its arguments. */
bool bus_prefetch_bundle(const struct node *node, const struct bundle_table *table,
                         const struct command *command,
                         const struct argument_list *words) TORC_MUST_USE;

#endif
