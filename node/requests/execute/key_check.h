/*
 * Checks under the slot's lock that a command's keys belong to the slot and are not frozen (being
 * moved to or from a key group), since the command may have been routed by outdated key groups
 * (ring/view/key_groups.h). After a refusal the client's node makes the request wait: see
 * moving_keys.h. Pure.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_KEY_CHECK_H
#define TORC_NODE_REQUESTS_EXECUTE_KEY_CHECK_H

#include "node/requests/execute/command_to_execute.h"
#include "ring/view/key_groups.h"

#include <stdbool.h>

#define KEYS_MOVED_ERROR "TRYAGAIN keys are moving to or from a key group; nothing was executed"

/* False if a correct peer cannot have sent this key to this slot. Once key groups exist, any slot
 * is possible: the peer may route by another version of them. */
static inline bool key_check_routing(const struct key_groups *groups, struct bytes key,
                                     uint16_t slot)
{
    return groups != NULL ? slot < SLOT_COUNT : slot_of_key(key) == slot;
}
/* True if the slot may execute the command. `groups` are the node's, read under the
 * slot's lock. */
bool key_check_command(const struct key_groups *groups, const struct execution *execution);
/* As key_check_command, for one key of a script. */
bool key_check_one(const struct key_groups *groups, struct bytes key, uint16_t slot);

#define GROUP_CHANGED_ERROR                                                                        \
    "UNCERTAIN the key has changed its key group since the write was first sent"

/* Request IDs stay in their slot when keys move. An attempt of TORC.ONCE that is delayed while its
 * key moves away and back would therefore miss a retry that was applied in between. So each attempt
 * carries this number: how often keys had changed their slots when it was routed. The number wraps,
 * and 0 means unknown. An attempt for a former slot is routed as before the last change. */
uint16_t key_check_switches_seen(const struct key_groups *groups, bool is_for_former_slot);
/* True if the key may have been in a slot that this attempt has not asked for its request ID. */
bool key_check_may_miss_retry(const struct key_groups *groups, const struct execution *execution);

#endif
