/*
 * What the commands about the cluster share.
 */
#ifndef TORC_NODE_CONTROL_COMMANDS_CLUSTER_COMMANDS_H
#define TORC_NODE_CONTROL_COMMANDS_CLUSTER_COMMANDS_H

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "ring/view/view.h"

struct node;

/* Appends the text of CLUSTER INFO. Any thread. */
void cluster_info_write(struct buf *out, struct node *node);

/* Reads the slot at argument `index`. False if it is not a valid slot. */
bool cluster_read_slot(const struct call *call, size_t index, uint16_t *slot);

/* True if the client is to take this node for a standalone server: it uses the client port, and
 * cluster-commands is no. */
bool cluster_is_hidden(const struct call *call);

/* The id by which the client knows this node. The replica port has an id of its own. */
struct node_id cluster_id_shown(const struct call *call);

#endif
