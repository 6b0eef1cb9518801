/*
 * CLIENT TRACKING: tells clients when keys that they cache have changed. A command that reads a key
 * records the reader in the slot, under the slot's lock. A command that changes the key removes the
 * record under the same lock, and posts a message to the readers (invalidation.h). So no change is
 * missed while this node serves the slot. When the node stops serving a slot, it invalidates all
 * keys tracked there, under the same lock. A node that loses its lease tells every client that any
 * key may have changed.
 *
 *      slot ─► tracked keys ─► watchers = (tracker, client id) ─► destination: that client, or the
 *                                                                  one to which it redirects
 *
 * A tracker belongs to one client at a time and is never freed. So a watcher may still point to the
 * tracker of a client that is gone; the watcher's id then differs from the tracker's.
 */
#ifndef TORC_NODE_TRACKING_TRACKING_H
#define TORC_NODE_TRACKING_TRACKING_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/os/striped.h"
#include "node/tracking/prefix_set.h"
#include "node/tracking/tracked_keys.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct command;
struct connection;
struct key_log;
struct key_user;
struct keyspace;
struct node;
struct session;
struct slot;
struct key_groups;
struct tracker;
struct worker;

struct tracking {
    struct striped_lock lock;
    struct tracker *first;  /* lock: trackers in use */
    struct tracker *unused; /* lock */
    /* any thread */
    _Atomic uint32_t clients;
    _Atomic uint32_t peers;        /* connections of other nodes that track for their clients */
    _Atomic uint32_t broadcasting; /* clients with BCAST */
    _Atomic uint64_t prefixes;
    struct striped_counter keys, items;
    /* The version of the key groups that BCAST clients were last told of. */
    _Atomic uint64_t frozen_version;
    _Atomic bool all_invalidated; /* the lease was lost, all clients were told, and nothing was
                                     noted since */
    pthread_mutex_t invalidating; /* held while all clients are told of the lost lease */
};

struct tracking *tracking_create(void);           /* NULL without memory */
void tracking_destroy(struct tracking *tracking); /* no client may be left */

/* ---- called by the client's worker ---- */

struct tracking_options {
    unsigned flags;               /* of enum session_mode: SESSION_BCAST ... */
    uint64_t redirect;            /* client id; 0 = none */
    const struct bytes *prefixes; /* for BCAST, at least one; copied */
    size_t prefix_count;
    bool replaces_prefixes; /* otherwise they are added to the earlier ones */
};

/* CLIENT TRACKING ON, after its options were checked. 0, TORC_ENOTFOUND (the client to redirect to
 * does not exist), TORC_ENOMEM; on failure nothing changed. */
int tracking_begin(struct node *node, struct session *session,
                   const struct tracking_options *options) TORC_MUST_USE;
/* CLIENT TRACKING OFF; also called when a client ends. */
void tracking_end(struct node *node, struct session *session);
/* The client's prefixes. Borrowed until they change. */
struct prefix_set tracking_prefixes(const struct session *session);
/* Appends a struct bytes for each prefix of this worker's BCAST clients of the client port. The
 * bytes are borrowed until the worker serves a client again. */
void tracking_list_prefixes(const struct worker *worker, struct buf *out);

/* True if the command reads keys, and the client's options do not exclude it from tracking. Also
 * true with BCAST, which records no keys: a key that another node has read without tracking it must
 * still be invalidated. */
bool tracking_wants(unsigned flags, const struct command *command);
/* Call before a command without keys, for a client that tracks or gets invalidations. Everything
 * that was posted before is then sent between the previous replies and the next one. */
void tracking_deliver(struct connection *connection);
/* For a key that the client has read but that no node tracks; data NULL = any key. Sends an
 * invalidation right after the reply, so that the client does not cache the key. */
void tracking_forget_at_once(struct worker *worker, const struct session *session,
                             struct bytes key);
/* Notes the key for the client. `tracked` is the worker's own table, or that of a slot whose lock
 * is held. */
void tracking_note_key(struct worker *worker, struct tracked **tracked,
                       const struct session *session, struct bytes key);
/* Tells the readers of keys that were taken out of a table, and frees the keys. `taken` is a list;
 * NULL = empty. `writer`: id of the client that has changed them; 0 = not known. */
void tracking_tell_taken(struct worker *worker, struct tracked_key *taken, uint64_t writer);
/* A key has changed at another node; data NULL = any key. Tells this worker's BCAST clients of the
 * client port. `writer` is the id of the client that has changed it; 0 = not known. */
void tracking_tell_everywhere(struct worker *worker, struct bytes key, uint64_t writer);
/* True if the client uses BCAST, so that its reads are not tracked one by one. */
bool tracking_is_broadcast(const struct session *session);
/* True for a BCAST client of the client port, which also hears of changes at other nodes. */
bool tracking_hears_everything(const struct session *session);
/* True if more keys are tracked than allowed, also because the limit was lowered. Any thread. */
bool tracking_is_over(const struct node *node);
/* This worker, while worker->tracking.is_over_limit: drops keys until their number is within the
 * limit. */
void tracking_trim(struct worker *worker);

/* ---- any thread, slot lock held ---- */

/* Notes the keys that a client has just read, and invalidates those that have changed. */
void tracking_keys_used(struct worker *worker, struct slot *slot, const struct key_log *log,
                        const struct key_user *user);
/* A key has expired or was evicted. */
void tracking_key_gone(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                       struct bytes key, uint64_t hash);
/* All keys of the slot were deleted. */
void tracking_slot_flushed(struct node *node, struct slot *slot, const struct worker *self);
/* This node has stopped serving the slot, and will not see later changes of its keys. */
void tracking_slot_lost(struct node *node, struct slot *slot);
/* Keys are about to move to or from a key group: invalidates those that are tracked in the slot.
 * BCAST clients are told once that any key may have changed. */
void tracking_keys_frozen(struct node *node, struct slot *slot, const struct key_groups *groups);

/* ---- any thread, no lock held ---- */

/* Tells every client with tracking that any key may have changed. */
void tracking_tell_all(struct node *node, const struct worker *self);
/* If the lease has ended, notifies every client once. When this returns, the messages are
 * posted. */
void tracking_follow_lease(struct node *node, const struct worker *self);
/* When the node ends: frees what is noted in a slot. */
void tracking_drop(struct node *node, struct slot *slot);

#endif
