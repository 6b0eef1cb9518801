#include "node/tracking/tracking.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "node/commands/command.h"
#include "node/commands/key_log.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/replies.h"
#include "node/tracking/invalidation.h"
#include "node/tracking/remote_changes.h"
#include "node/tracking/remote_reads.h"

#include <assert.h>
#include <stdlib.h>

/* The other modes of a session belong to other features. */
#define TRACKING_MODES                                                                             \
    ((unsigned)(SESSION_TRACKING | SESSION_BCAST | SESSION_OPTIN | SESSION_OPTOUT |                \
                SESSION_NOLOOP | SESSION_CACHING | SESSION_REDIRECT_BROKEN))

#define INVALIDATE_BY_KEY_MAX 64 /* for more keys, clients are told that all have changed */

struct tracker {
    /* any thread */
    _Atomic uint64_t id;           /* of the client; 0 = unused */
    _Atomic client_place receiver; /* the client that gets the invalidations */
    _Atomic client_place client;   /* the client that caches the keys */
    _Atomic bool noloop;           /* do not tell the client of its own changes */
    _Atomic bool broadcast;        /* BCAST: it has prefixes instead of single keys */
    /* tracking lock; only the client's worker changes the prefixes, so it may read them without the
     * lock */
    struct tracker *next, *previous;
    bool everywhere; /* broadcast, and told also of changes at other nodes */
    struct prefix_set prefixes;
};

struct tracking *tracking_create(void)
{
    struct tracking *tracking = calloc(1, sizeof(*tracking));
    if (tracking != NULL && pthread_mutex_init(&tracking->invalidating, NULL) != 0) {
        free(tracking);
        return NULL;
    }
    return tracking;
}

void tracking_destroy(struct tracking *tracking)
{
    if (tracking == NULL) {
        return;
    }
    assert(tracking->first == NULL);
    while (tracking->unused != NULL) {
        struct tracker *tracker = tracking->unused;
        tracking->unused = tracker->next;
        free(tracker);
    }
    pthread_mutex_destroy(&tracking->invalidating);
    free(tracking);
}

/* ---- the client's worker ---- */

static struct tracker *acquire_tracker(struct tracking *tracking)
{
    striped_lock_all(&tracking->lock);
    struct tracker *tracker = tracking->unused;
    if (tracker != NULL) {
        tracking->unused = tracker->next;
    }
    striped_unlock_all(&tracking->lock);
    return tracker != NULL ? tracker : calloc(1, sizeof(*tracker));
}

/* Finds the client to redirect to, and marks it as a receiver of other clients' invalidations. 0 or
 * TORC_ENOTFOUND. */
static int find_redirect(struct node *node, uint64_t id, client_place *out)
{
    struct session_registry *registry = &node->sessions;
    int result = TORC_ENOTFOUND;
    pthread_mutex_lock(&registry->lock);
    for (struct session *session = registry->first; session != NULL; session = session->next) {
        if (session->id == id && session->access != ACCESS_BUS) {
            atomic_fetch_or(&session->modes, SESSION_REDIRECTED_TO);
            *out = client_place_of(session->worker_index, id);
            result = TORC_OK;
            break;
        }
    }
    pthread_mutex_unlock(&registry->lock);
    return result;
}

/* The counter in which the session is counted. */
static _Atomic uint32_t *count_for(struct tracking *tracking, const struct session *session)
{
    return session->access == ACCESS_BUS ? &tracking->peers : &tracking->clients;
}

static bool is_anybody_there(struct tracking *tracking)
{
    return atomic_load(&tracking->clients) > 0 || atomic_load(&tracking->peers) > 0;
}

static void list_tracker(struct tracking *tracking, struct tracker *tracker)
{
    LIST_PREPEND(tracking->first, tracker, next, previous);
}

int tracking_begin(struct node *node, struct session *session,
                   const struct tracking_options *options)
{
    struct tracking *tracking = node->tracking;
    client_place self = client_place_of(session->worker_index, session->id);
    client_place receiver = self;
    if (options->redirect != 0 && find_redirect(node, options->redirect, &receiver) != TORC_OK) {
        return TORC_ENOTFOUND;
    }
    bool listed = session->tracker != NULL;
    struct tracker *tracker = listed ? session->tracker : acquire_tracker(tracking);
    if (tracker == NULL) {
        return TORC_ENOMEM;
    }
    bool broadcast = (options->flags & SESSION_BCAST) != 0;
    struct prefix_set before = tracker->prefixes;
    struct prefix_set prefixes = {0};
    const struct prefix_set kept = options->replaces_prefixes ? (struct prefix_set){0} : before;
    if (broadcast &&
        prefix_set_join(&prefixes, &kept, options->prefixes, options->prefix_count) != TORC_OK) {
        if (!listed) {
            free(tracker);
        }
        return TORC_ENOMEM;
    }
    striped_lock_all(&tracking->lock);
    atomic_store(&tracker->receiver, receiver);
    atomic_store(&tracker->client, self);
    atomic_store(&tracker->noloop, (options->flags & SESSION_NOLOOP) != 0);
    atomic_store(&tracker->id, session->id);
    if (!listed) {
        if (broadcast && session->access == ACCESS_ANY) {
            tracker->everywhere = true;
            node->workers[session->worker_index]->tracking.bcast_clients++;
        }
        list_tracker(tracking, tracker);
        atomic_fetch_add(count_for(tracking, session), 1);
        atomic_fetch_add(&tracking->broadcasting, broadcast);
        atomic_fetch_add(&node->listened_everywhere, broadcast);
    }
    atomic_fetch_add(&tracking->prefixes, prefixes.count - before.count);
    tracker->broadcast = broadcast;
    tracker->prefixes = prefixes;
    striped_unlock_all(&tracking->lock);
    if (options->replaces_prefixes) {
        prefix_set_deinit(&before);
    } else {
        free(before.items);
    }
    session->tracker = tracker;
    atomic_store(&session->redirect, options->redirect);
    atomic_fetch_or(&session->modes, SESSION_TRACKING | options->flags);
    atomic_fetch_and(&session->modes, ~TRACKING_MODES | SESSION_TRACKING | options->flags);
    return TORC_OK;
}

void tracking_end(struct node *node, struct session *session)
{
    struct tracking *tracking = node->tracking;
    struct tracker *tracker = session->tracker;
    if (tracker == NULL) {
        return;
    }
    session->tracker = NULL;
    atomic_fetch_and(&session->modes, ~TRACKING_MODES);
    atomic_store(&session->redirect, 0);
    striped_lock_all(&tracking->lock);
    atomic_store(&tracker->id, 0);
    LIST_REMOVE(tracking->first, tracker, next, previous);
    atomic_fetch_sub(count_for(tracking, session), 1);
    atomic_fetch_sub(&tracking->broadcasting, tracker->broadcast);
    atomic_fetch_sub(&node->listened_everywhere, tracker->broadcast);
    atomic_fetch_sub(&tracking->prefixes, tracker->prefixes.count);
    struct prefix_set prefixes = tracker->prefixes;
    tracker->prefixes = (struct prefix_set){0};
    tracker->broadcast = false;
    if (tracker->everywhere) {
        tracker->everywhere = false;
        node->workers[session->worker_index]->tracking.bcast_clients--;
        remote_changes_end(node->workers[session->worker_index]);
    }
    tracker->next = tracking->unused;
    tracking->unused = tracker;
    striped_unlock_all(&tracking->lock);
    prefix_set_deinit(&prefixes);
}

struct prefix_set tracking_prefixes(const struct session *session)
{
    return session->tracker == NULL ? (struct prefix_set){0} : session->tracker->prefixes;
}

/* True for the worker's BCAST clients of the client port. Tracking lock held. */
static bool hears_through(const struct tracker *tracker, const struct worker *worker)
{
    return tracker->everywhere &&
           client_place_worker(atomic_load(&tracker->client)) == worker->index;
}

void tracking_list_prefixes(const struct worker *worker, struct buf *out)
{
    struct tracking *tracking = worker->node->tracking;
    struct spinlock *lock = striped_lock_one(&tracking->lock, worker->index);
    for (const struct tracker *tracker = tracking->first; tracker != NULL;
         tracker = tracker->next) {
        if (hears_through(tracker, worker)) {
            buf_append(out, tracker->prefixes.items,
                       tracker->prefixes.count * sizeof(struct bytes));
        }
    }
    spin_unlock(lock);
}

bool tracking_is_broadcast(const struct session *session)
{
    return session->tracker != NULL && session->tracker->broadcast;
}

bool tracking_hears_everything(const struct session *session)
{
    return session->tracker != NULL && session->tracker->everywhere;
}

bool tracking_wants(unsigned flags, const struct command *command)
{
    bool reads = (command->flags & COMMAND_READONLY) != 0 && command->first_key != 0;
    if ((flags & SESSION_TRACKING) == 0 || (!reads && (command->flags & COMMAND_BATCH) == 0)) {
        return false;
    }
    bool caching = (flags & SESSION_CACHING) != 0;
    return !((flags & SESSION_OPTIN) != 0 && !caching) &&
           !((flags & SESSION_OPTOUT) != 0 && caching);
}

void tracking_deliver(struct connection *connection)
{
    struct worker *worker = connection->worker;
    replies_seal(connection);
    if (!worker->has_lease) {
        tracking_follow_lease(worker->node, worker);
    }
    if (!mailbox_is_empty(&worker->invalidations)) {
        invalidation_collect(worker);
    }
}

/* ---- posting ---- */

/* `self`: the calling worker; NULL = another thread. */
static unsigned stripe_of(const struct worker *self)
{
    return self == NULL ? 0 : self->index;
}

/* Finds who gets the invalidation. False if the tracker no longer belongs to that client, or if the
 * client made the change itself and has NOLOOP. */
static bool resolve(const struct tracker *tracker, uint64_t id, uint64_t writer,
                    client_place *receiver, client_place *client)
{
    *receiver = atomic_load(&tracker->receiver);
    *client = atomic_load(&tracker->client);
    return atomic_load(&tracker->id) == id && id != 0 &&
           !(writer == id && atomic_load(&tracker->noloop));
}

static void add_watchers(struct posting *posting, const struct tracked_key *key, uint64_t writer)
{
    for (uint32_t i = 0; i < key->count; i++) {
        client_place receiver = 0;
        client_place client = 0;
        const struct tracker *tracker = key->watchers[i].place;
        /* A client with BCAST has read the key before it turned tracking off and on again. */
        if (resolve(tracker, key->watchers[i].id, writer, &receiver, &client) &&
            !tracker->broadcast) {
            posting_add(posting, receiver, client, 0);
        }
    }
}

/* Adds the BCAST clients whose prefixes match the key, or all of them if any key may have changed.
 * With `worker`, only that worker's clients that hear of changes at other nodes. */
static void add_listeners(struct tracking *tracking, struct posting *posting,
                          const struct worker *worker, uint64_t writer)
{
    struct spinlock *lock = striped_lock_one(&tracking->lock, stripe_of(posting->self));
    for (const struct tracker *tracker = tracking->first; tracker != NULL;
         tracker = tracker->next) {
        client_place receiver = 0;
        client_place client = 0;
        const bool all = posting->key.data == NULL;
        const size_t prefix =
            tracker->broadcast && !all ? prefix_set_find(&tracker->prefixes, posting->key) : 0;
        const bool wants = all ? tracker->broadcast : prefix != 0;
        if (wants && resolve(tracker, atomic_load(&tracker->id), writer, &receiver, &client) &&
            (worker == NULL || hears_through(tracker, worker))) {
            posting_add(posting, receiver, client, prefix);
        }
    }
    spin_unlock(lock);
}

static void add_broadcast(struct tracking *tracking, struct posting *posting, uint64_t writer)
{
    if (atomic_load_explicit(&tracking->broadcasting, memory_order_relaxed) == 0) {
        return;
    }
    add_listeners(tracking, posting, NULL, writer);
}

void tracking_tell_everywhere(struct worker *worker, struct bytes key, uint64_t writer)
{
    struct posting posting;
    posting_init(&posting, worker->node, worker, key);
    add_listeners(worker->node->tracking, &posting, worker, writer);
    posting_send(&posting);
}

/* Frees a key that was taken out, and counts it off. */
static void forget_key(struct tracking *tracking, const struct worker *self,
                       struct tracked_key *key)
{
    striped_add(&tracking->keys, stripe_of(self), -1);
    striped_add(&tracking->items, stripe_of(self), -(int64_t)key->count);
    tracked_key_free(key);
}

/* ---- slot lock held ---- */

/* Updates the slot's bit in `listened`, after keys were noted or taken out. */
static void follow_tracked(struct slot *slot)
{
    slot->listened = (uint8_t)(slot->tracked != NULL ? slot->listened | LISTENS_TRACKED
                                                     : slot->listened & ~LISTENS_TRACKED);
}

static void key_changed(struct node *node, const struct worker *self, struct slot *slot,
                        struct bytes key, uint64_t hash, uint64_t writer)
{
    struct posting posting;
    struct bytes named = {key.size == 0 ? "" : key.data, key.size}; /* NULL would mean all keys */
    posting_init(&posting, node, self, named);
    posting.writer = writer;
    struct tracked_key *taken = tracked_take(&slot->tracked, key, hash);
    follow_tracked(slot);
    if (taken != NULL) {
        add_watchers(&posting, taken, writer);
        forget_key(node->tracking, self, taken);
    }
    add_broadcast(node->tracking, &posting, writer);
    posting_send(&posting);
}

void tracking_key_gone(struct worker *worker, struct slot *slot, const struct keyspace *keys,
                       struct bytes key, uint64_t hash)
{
    (void)keys; /* names are tracked, whatever their database, as in Redis */
    key_changed(worker->node, worker, slot, key, hash, 0);
}

void tracking_note_key(struct worker *worker, struct tracked **tracked,
                       const struct session *session, struct bytes key)
{
    struct node *node = worker->node;
    struct tracker *tracker = session->tracker;
    if (tracker == NULL || tracker->broadcast) {
        return; /* it has turned tracking off, or is told of all changes */
    }
    struct watcher watcher = {tracker, session->id};
    struct tracked_growth growth;
    if (tracked_note(tracked, key, key_hash(key), watcher, &growth) != TORC_OK) {
        log_error(&node->log, "out of memory for tracked keys: stopping");
        abort(); /* otherwise the client would cache the key and never hear of changes */
    }
    if (growth.item) {
        striped_add(&node->tracking->items, worker->index, 1);
    }
    if (growth.key) {
        striped_add(&node->tracking->keys, worker->index, 1);
        worker->tracking.is_over_limit = worker->tracking.is_over_limit || tracking_is_over(node);
    }
}

/* In the order of the log: a change invalidates what the same request has read before it. */
void tracking_keys_used(struct worker *worker, struct slot *slot, const struct key_log *log,
                        const struct key_user *user)
{
    struct node *node = worker->node;
    if (user->reader == NULL && slot->tracked == NULL &&
        atomic_load_explicit(&node->tracking->broadcasting, memory_order_relaxed) == 0) {
        return;
    }
    struct bytes last = {NULL, 0}; /* the key just invalidated: a script may change it many times */
    struct key_log_entry entry;
    for (size_t at = 0; key_log_next(log, &at, &entry);) {
        if (entry.use == KEY_USE_READ && user->reader != NULL) {
            tracking_note_key(worker, &slot->tracked, user->reader, entry.key);
            follow_tracked(slot);
            last.data = NULL;
        } else if (entry.use == KEY_USE_SWAP) {
            tracking_slot_flushed(node, slot, worker);
        } else if (key_use_is_visible_change(entry.use) &&
                   (last.data == NULL || !bytes_equal(last, entry.key))) {
            key_changed(node, worker, slot, entry.key, key_hash(entry.key),
                        entry.use == KEY_USE_EXPIRY ? 0 : user->writer);
            last = entry.key;
        }
    }
    if (log->lacks_reads && user->reader != NULL && !tracking_hears_everything(user->reader)) {
        tracking_forget_at_once(worker, user->reader, (struct bytes){NULL, 0});
    }
}

/* What clients are told about the keys that are taken out of a slot. */
enum telling { TELL_NOTHING, TELL_KEYS, TELL_ALL };

static void empty_slot(struct node *node, const struct worker *self, struct slot *slot,
                       enum telling telling)
{
    struct posting all;
    posting_init(&all, node, self, (struct bytes){NULL, 0});
    struct tracked_key *key;
    while ((key = tracked_take_any(&slot->tracked, 0)) != NULL) {
        if (telling == TELL_ALL) {
            add_watchers(&all, key, 0);
        } else if (telling == TELL_KEYS) {
            struct posting one;
            posting_init(&one, node, self, tracked_key_bytes(key));
            add_watchers(&one, key, 0);
            posting_send(&one);
        }
        forget_key(node->tracking, self, key);
    }
    follow_tracked(slot);
    if (telling != TELL_NOTHING) {
        add_broadcast(node->tracking, &all, 0);
        posting_send(&all);
    }
}

void tracking_slot_flushed(struct node *node, struct slot *slot, const struct worker *self)
{
    empty_slot(node, self, slot, TELL_ALL);
}

void tracking_slot_lost(struct node *node, struct slot *slot)
{
    bool few = tracked_count(slot->tracked) <= INVALIDATE_BY_KEY_MAX;
    empty_slot(node, NULL, slot, few ? TELL_KEYS : TELL_ALL);
}

static bool is_moving(void *groups, const struct tracked_key *key)
{
    return key_groups_move_key(*(const struct key_groups **)groups, tracked_key_bytes(key));
}

void tracking_keys_frozen(struct node *node, struct slot *slot, const struct key_groups *groups)
{
    struct posting posting;
    struct tracked_key *key = tracked_take_where(&slot->tracked, is_moving, (void *)&groups);
    follow_tracked(slot);
    while (key != NULL) {
        struct tracked_key *next = key->next;
        posting_init(&posting, node, NULL, tracked_key_bytes(key));
        add_watchers(&posting, key, 0);
        posting_send(&posting);
        forget_key(node->tracking, NULL, key);
        key = next;
    }
    /* The keys that a BCAST client caches are unknown, so all are invalidated: once, not for each
     * slot. */
    if (atomic_exchange(&node->tracking->frozen_version, groups->version) != groups->version) {
        posting_init(&posting, node, NULL, (struct bytes){NULL, 0});
        add_broadcast(node->tracking, &posting, 0);
        posting_send(&posting);
    }
}

void tracking_drop(struct node *node, struct slot *slot)
{
    empty_slot(node, NULL, slot, TELL_NOTHING);
}

/* ---- no lock held ---- */

void tracking_tell_all(struct node *node, const struct worker *self)
{
    struct tracking *tracking = node->tracking;
    if (!is_anybody_there(tracking)) {
        return;
    }
    struct posting all;
    posting_init(&all, node, self, (struct bytes){NULL, 0});
    striped_lock_all(&tracking->lock);
    for (const struct tracker *tracker = tracking->first; tracker != NULL;
         tracker = tracker->next) {
        posting_add(&all, atomic_load(&tracker->receiver), atomic_load(&tracker->client), 0);
    }
    striped_unlock_all(&tracking->lock);
    posting_send(&all);
}

void tracking_follow_lease(struct node *node, const struct worker *self)
{
    struct tracking *tracking = node->tracking;
    bool done = atomic_load(&tracking->all_invalidated);
    if (node_has_lease(node)) {
        if (done) {
            atomic_store(&tracking->all_invalidated, false);
        }
        return;
    }
    if (done || !is_anybody_there(tracking)) {
        return;
    }
    pthread_mutex_lock(&tracking->invalidating); /* a second caller waits until the first is done */
    if (!atomic_load(&tracking->all_invalidated)) {
        for (uint32_t i = 0; i < SLOT_COUNT; i++) {
            /* A slot that a long command holds keeps its tracked keys: their clients will just be
             * told again. */
            if (slot_try_lock(&node->slots[i])) {
                empty_slot(node, self, &node->slots[i], TELL_NOTHING);
                slot_unlock(&node->slots[i]);
            }
        }
        tracking_tell_all(node, self);
        atomic_store(&tracking->all_invalidated, true);
    }
    pthread_mutex_unlock(&tracking->invalidating);
}

void tracking_forget_at_once(struct worker *worker, const struct session *session, struct bytes key)
{
    const struct tracker *tracker = session->tracker;
    if (tracker != NULL) {
        struct posting posting;
        posting_init(&posting, worker->node, worker, key);
        posting_add(&posting, atomic_load(&tracker->receiver), atomic_load(&tracker->client), 0);
        posting_send(&posting);
    }
}

void tracking_tell_taken(struct worker *worker, struct tracked_key *taken, uint64_t writer)
{
    struct node *node = worker->node;
    size_t count = 0;
    for (const struct tracked_key *at = taken; at != NULL; at = at->next) {
        count++;
    }
    struct posting all;
    posting_init(&all, node, worker, (struct bytes){NULL, 0});
    while (taken != NULL) {
        struct tracked_key *next = taken->next;
        if (count > INVALIDATE_BY_KEY_MAX) {
            add_watchers(&all, taken, 0);
        } else {
            struct posting one;
            posting_init(&one, node, worker, tracked_key_bytes(taken));
            add_watchers(&one, taken, writer);
            posting_send(&one);
        }
        forget_key(node->tracking, worker, taken);
        taken = next;
    }
    posting_send(&all);
}

bool tracking_is_over(const struct node *node)
{
    uint64_t limit = stat_read(&node->config.tracking_keys_max);
    return limit != 0 && striped_exceeds(&node->tracking->keys, limit);
}

/* Drops keys that were read at other nodes, and keys of one slot after the other, until their
 * number is within the limit. Their readers are told that the keys have changed, which does no
 * harm. */
void tracking_trim(struct worker *worker)
{
    struct node *node = worker->node;
    for (uint32_t i = 0; i < SLOT_COUNT && tracking_is_over(node); i++) {
        struct slot *slot = &node->slots[worker->tracking.trim_slot];
        worker->tracking.trim_slot = (worker->tracking.trim_slot + 1) % SLOT_COUNT;
        if (!slot_try_lock(slot)) {
            continue;
        }
        struct tracked_key *key = tracked_take_any(&slot->tracked, prng_next(&worker->prng));
        tracking_tell_taken(worker, key, 0);
        follow_tracked(slot);
        slot_unlock(slot);
        if (key == NULL && tracking_is_over(node)) {
            (void)remote_reads_forget_any(worker);
        }
    }
    worker->tracking.is_over_limit = false; /* or the remaining keys belong to other workers */
}
