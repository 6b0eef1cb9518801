/*
 * Tells modules what happens to keys. A module that keeps something about keys (who has read them,
 * who waits for them) registers a listener. Code that changes keys calls the functions below, and
 * knows nothing of the modules. The list of listeners is set before the threads start.
 *
 * A slot without listeners costs one test. A listener sets its bit in slot->listened while it keeps
 * anything about the slot. A listener that wants to hear of every key counts itself in
 * node->listened_everywhere.
 */
#ifndef TORC_NODE_CORE_HOOKS_KEY_LISTENER_H
#define TORC_NODE_CORE_HOOKS_KEY_LISTENER_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/core/node.h"
#include "node/core/slot.h"

#include <stdbool.h>
#include <stdint.h>

struct key_log;
struct request;
struct session;
struct worker;

/* The client that has used keys. */
struct key_user {
    const struct session *reader; /* the client, if it caches what it reads; else NULL */
    uint64_t writer;              /* id of the client; 0 = not known */
};

/* Functions may be NULL. */
struct key_listener {
    /* Called with the slot's lock held: these must not block, nor take another slot's lock. */

    /* A command or a transaction has used these keys. The replicas were sent its effects. */
    void (*used)(struct worker *worker, struct slot *slot, const struct key_log *log,
                 const struct key_user *user);
    /* The sweep or eviction is deleting a key; it is still in `keys`, one of the slot's keyspaces.
     * Also called after the sweep has removed expired fields of a hash. Change no keys. */
    void (*gone)(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                 struct bytes key, uint64_t hash);
    /* All keys of the slot were deleted. `self`: the calling worker. */
    void (*flushed)(struct node *node, struct slot *slot, const struct worker *self);
    /* This node has stopped serving the slot. */
    void (*stopped)(struct node *node, struct slot *slot);
    /* The keys that this change of key groups moves are frozen. Their next writes may be in other
     * slots. */
    void (*frozen)(struct node *node, struct slot *slot, const struct key_groups *groups);

    /* Called without a lock. */

    /* Every slot of this node was flushed. */
    void (*flushed_all)(struct node *node, const struct worker *self);
    /* read_sent: a tracked read is about to be forwarded. read_answered: its response has come, and
     * the request has its `reads`. `noted`: the other node tracks the keys that were read. */
    void (*read_sent)(struct request *request);
    void (*read_answered)(const struct request *request, const struct session *session, bool noted);
    /* Another node wants its clients' reads to be tracked. False: not possible now. */
    bool (*note_for_peer)(struct node *node, struct session *peer);
};

static inline bool slot_is_listened(const struct node *node, const struct slot *slot)
{
    return slot->listened != 0 ||
           atomic_load_explicit(&node->listened_everywhere, memory_order_relaxed) != 0;
}

/* Each function calls every listener, in the order of the list. */
void listeners_used(struct worker *worker, struct slot *slot, const struct key_log *log,
                    const struct key_user *user);
void listeners_gone(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                    struct bytes key, uint64_t hash);
void listeners_flushed(struct node *node, struct slot *slot, const struct worker *self);
void listeners_frozen(struct node *node, struct slot *slot, const struct key_groups *groups);
void listeners_flushed_all(struct node *node, const struct worker *self);
void listeners_read_sent(struct request *request, const struct node *node);
void listeners_read_answered(const struct node *node, const struct request *request,
                             const struct session *session, bool noted);
bool listeners_note_for_peer(struct node *node, struct session *peer);

/* To be called when this node has stopped serving the slot, with the slot's lock held. Remembers
 * the epoch, and tells the listeners. Any thread. */
void slot_stopped(struct node *node, struct slot *slot);

#endif
