/* Prefetches the keys of a peer's requests: see core/slots/prefetch.h. Runs on workers. */
#ifndef TORC_NODE_REQUESTS_PEER_BUS_PREFETCH_H
#define TORC_NODE_REQUESTS_PEER_BUS_PREFETCH_H

#include "node/bus/bus_frame.h"
#include "node/commands/command.h"
#include "node/resp/request_parser.h"

struct node;
struct worker;

/* Prefetches for a batch of frames that begins at offset `at`. Returns where the batch ends. */
size_t bus_prefetch_frames(const struct worker *worker, struct bytes input, size_t at);
/* Prefetches for a bundle. False: the bundle's table does not match the command's arguments. */
bool bus_prefetch_bundle(const struct node *node, const struct bundle_table *table,
                         const struct command *command,
                         const struct argument_list *words) TORC_MUST_USE;

#endif
