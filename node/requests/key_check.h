/*
 * The slot has the last word on key groups (ring/key_groups.h). Under its lock it refuses a key
 * that is frozen or belongs elsewhere. Clients' nodes hold such requests back (moving_keys.h), so
 * only a node that was cut off, or a repeated write, gets so far. Pure.
 */
#ifndef TORC_NODE_REQUESTS_KEY_CHECK_H
#define TORC_NODE_REQUESTS_KEY_CHECK_H

#include "node/requests/execution.h"
#include "ring/key_groups.h"

#include <stdbool.h>

#define KEYS_MOVED_ERROR "TRYAGAIN keys are moving to or from a key group; nothing was executed"

/* True if the slot may execute the command. `groups` are the node's, read under the
 * slot's lock. */
bool key_check_command(const struct key_groups *groups, const struct execution *execution);
/* The same for one key of a script. */
bool key_check_one(const struct key_groups *groups, struct bytes key, uint16_t slot);

#endif
