/* What INFO and ROLE say at the Sentinel port. */
#ifndef TORC_NODE_SENTINEL_SENTINEL_COMMANDS_H
#define TORC_NODE_SENTINEL_SENTINEL_COMMANDS_H

#include "node/commands/call.h"

/* Appends the lines of the section "Sentinel". */
void sentinel_write_info(struct buf *out, const struct call *call);
void sentinel_reply_role(struct call *call);

#endif
