#include "node/requests/execute/min_replicas.h"

#include "node/commands/command.h"
#include "node/core/peers.h"

#include <assert.h>
#include <string.h>

static enum disk_takes stricter(enum disk_takes takes, const struct node *node, uint16_t peer)
{
    const enum disk_takes theirs = atomic_load(&peers_at(node->peers, peer)->disk_takes);
    return theirs > takes ? theirs : takes;
}

static enum disk_takes owners_take(const struct node *node, const struct slot *slot)
{
    enum disk_takes takes = atomic_load(&node->disk.takes);
    for (unsigned i = 0; i < slot->copy.member_count; i++) {
        takes = stricter(takes, node, slot->copy.members[i].peer);
    }
    return takes;
}

static enum disk_takes all_nodes_take(const struct node *node)
{
    enum disk_takes takes = atomic_load(&node->disk.takes);
    for (size_t i = atomic_load(&node->peers->count); i > 0; i--) {
        takes = stricter(takes, node, (uint16_t)(i - 1));
    }
    return takes;
}

static bool adds_data(const struct command *command)
{
    return (command->flags & COMMAND_DENYOOM) != 0;
}

const char *write_refusal_error(enum write_refusal refusal)
{
    static const char *const errors[] = {
        [WRITE_LACKS_REPLICAS] = "NOREPLICAS Not enough good replicas to write.",
        [WRITE_NEEDS_DELETIONS] =
            "MISCONF persist is always, and a node's disk is full: make room on it, or delete keys",
        [WRITE_NEEDS_FLUSH] =
            "MISCONF persist is always, and a node's disk is full: make room on it, or flush",
        [WRITE_LACKS_DISK] =
            "MISCONF persist is always, and a node cannot write to its disk: see torc-ring status",
    };
    assert(refusal != WRITE_ALLOWED);
    return errors[refusal];
}

enum write_refusal slot_write_refusal(const struct node *node, const struct slot *slot,
                                      const struct command *command)
{
    const enum disk_takes takes =
        atomic_load_explicit(&node->disk.limits_writes, memory_order_relaxed)
            ? owners_take(node, slot)
            : DISK_TAKES_ALL;
    if (takes >= DISK_TAKES_FLUSHES) {
        return takes == DISK_TAKES_NOTHING ? WRITE_LACKS_DISK : WRITE_NEEDS_FLUSH;
    }
    if (takes == DISK_TAKES_DELETIONS && adds_data(command)) {
        return WRITE_NEEDS_DELETIONS;
    }
    /* Stale copies of moved keys are deleted like expired keys, with or without replicas. */
    if (slot_is_under_min_replicas(node, slot) && strcmp(command->name, "torc.group.drop") != 0) {
        return WRITE_LACKS_REPLICAS;
    }
    return WRITE_ALLOWED;
}

bool slot_awaits_disk_room(const struct node *node, const struct slot *slot,
                           const struct command *command)
{
    return adds_data(command) && owners_take(node, slot) == DISK_TAKES_LATER;
}

bool disks_refuse_data(const struct node *node)
{
    return all_nodes_take(node) >= DISK_TAKES_DELETIONS;
}

/* The disks of all nodes count, so that no node flushes its part while another one refuses. */
enum write_refusal node_flush_refusal(struct node *node)
{
    if (atomic_load(&node->disk.limits_writes) && all_nodes_take(node) == DISK_TAKES_NOTHING) {
        return WRITE_LACKS_DISK;
    }
    if (config_min_replicas(&node->config) == 0) {
        return WRITE_ALLOWED;
    }
    bool lacks = false;
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT && !lacks; slot++) {
        if (slot_try_lock(slot)) {
            lacks = slot_leads(slot) && slot_is_under_min_replicas(node, slot);
            slot_unlock(slot);
        }
    }
    return lacks ? WRITE_LACKS_REPLICAS : WRITE_ALLOWED;
}
