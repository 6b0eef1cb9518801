/* A slot takes writes only while enough replicas are in sync (--min-replicas-to-write), and with
 * --persist always only as far as the disks of its owners take them. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_MIN_REPLICAS_H
#define TORC_NODE_REQUESTS_EXECUTE_MIN_REPLICAS_H

#include "base/attributes.h"
#include "node/core/node.h"
#include "node/core/slot.h"

#include <stdbool.h>

struct command;

/* A caller keeps the cause, because it may be gone by the time that a script tries to write. */
enum write_refusal {
    WRITE_ALLOWED,
    WRITE_LACKS_REPLICAS,
    WRITE_NEEDS_DELETIONS, /* a disk is full */
    WRITE_NEEDS_FLUSH,     /* a disk has no room even for deletions */
    WRITE_LACKS_DISK,
};

const char *write_refusal_error(enum write_refusal refusal);

static inline bool slot_is_under_min_replicas(const struct node *node, const struct slot *slot)
{
    const unsigned wanted = config_min_replicas(&node->config);
    unsigned attached = 0;
    for (unsigned i = 0; TORC_UNLIKELY(attached < wanted) && i < slot->copy.member_count; i++) {
        attached += slot->copy.members[i].stage == MEMBER_ATTACHED;
    }
    return attached < wanted;
}

/* The quick test for each write in a slot that this node leads. False: the next two functions would
 * both let it pass. Slot lock held, as for those. */
static inline bool slot_may_lack_replicas(const struct node *node, const struct slot *slot)
{
    return slot_is_under_min_replicas(node, slot) ||
           atomic_load_explicit(&node->disk.limits_writes, memory_order_relaxed);
}
/* Why the slot must refuse this write command, if it must. */
enum write_refusal slot_write_refusal(const struct node *node, const struct slot *slot,
                                      const struct command *command);
/* True if this write command should wait until a disk has made room. */
bool slot_awaits_disk_room(const struct node *node, const struct slot *slot,
                           const struct command *command);

/* True if the disk of any node that is up refuses writes that add data. */
bool disks_refuse_data(const struct node *node);
/* Why this node must refuse its part of a flush, if it must. Skips slots held by a long command. */
enum write_refusal node_flush_refusal(struct node *node);

#endif
