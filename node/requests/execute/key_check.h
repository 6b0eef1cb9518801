/*
 * The slot has the last word on key groups (ring/key_groups.h). Under its lock it refuses a key
 * that is frozen or belongs elsewhere. The client's node then has the request wait: see
 * moving_keys.h. Pure.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_KEY_CHECK_H
#define TORC_NODE_REQUESTS_EXECUTE_KEY_CHECK_H

#include "node/requests/execute/command_to_execute.h"
#include "ring/key_groups.h"

#include <stdbool.h>

#define KEYS_MOVED_ERROR "TRYAGAIN keys are moving to or from a key group; nothing was executed"

/* False if a peer that sends this key to this slot is at fault. It may have other key groups. */
static inline bool key_check_routing(const struct key_groups *groups, struct bytes key,
                                     uint16_t slot)
{
    return groups != NULL ? slot < SLOT_COUNT : slot_of_key(key) == slot;
}
/* True if the slot may execute the command. `groups` are the node's, read under the
 * slot's lock. */
bool key_check_command(const struct key_groups *groups, const struct execution *execution);
/* The same for one key of a script. */
bool key_check_one(const struct key_groups *groups, struct bytes key, uint16_t slot);

#endif
