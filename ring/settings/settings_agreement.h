/*
 * One node's part in agreeing on the cluster-wide settings. A *set* is one version of all settings,
 * and a *reign* is one leader's time in office (settings.h). Pure: views, messages, requests and
 * the time go in; messages, the newest set and the outcomes of requests come out. One owner: the
 * control thread, or the simulator.
 *
 *      any node ──request──► leader ──offer: the whole set──► every member that is not down
 *               ◄──outcome──        ◄──state: written down──
 *
 * The view determines the leader, so each epoch has one. The leader answers a request when every
 * member that is not down in its view has the new set.
 *
 * A new leader first asks for the newest set: all members that are not down, and a majority of the
 * voters whatever their status. A node that has answered accepts no sets of an older reign. The old
 * leader needs answers of the same nodes, so it can no longer complete a change.
 */
#ifndef TORC_RING_SETTINGS_AGREEMENT_H
#define TORC_RING_SETTINGS_AGREEMENT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/node_id.h"
#include "ring/settings/settings.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct settings_agreement;

struct settings_options {
    struct node_id self;
    uint64_t incarnation;
    struct node_id cluster_id;
    /* Deliberate mistakes, for the simulator to prove that it sees them. */
    bool break_answer_early; /* answers a request before all members have the set */
    bool break_ask_nobody;   /* a new leader goes on with its own set */
    bool break_old_reign;    /* sets of older reigns are accepted */
};

struct settings_message {
    struct node_id to;
    struct buf bytes; /* send over TCP: each arrives at most once, in any order; it may be lost */
};

/* The leader by this view: the first voter that is up and not leaving, else that is up, else that
 * is syncing. NULL: all voters are down. */
const struct view_node *settings_leader(const struct view *view);

/* `remembered`: the set on disk, retained; NULL = none. Returns NULL without memory. */
struct settings_agreement *settings_agreement_create(const struct settings_options *options,
                                                     const struct settings *remembered);
void settings_agreement_destroy(struct settings_agreement *agreement);

/* The node has installed a view. */
void settings_agreement_install(struct settings_agreement *agreement, const struct view *view,
                                uint64_t now_ms);
/* Sets the content of the cluster's first set, should this node be the leader that makes it. The
 * edits are copied. Errors as of settings_change. */
int settings_agreement_set_first(struct settings_agreement *agreement,
                                 const struct setting_edit *edits, size_t count) TORC_MUST_USE;
/* Takes in a message. 0; TORC_ECORRUPT, TORC_EVERSION, TORC_EINVAL (from another cluster): refused;
 * TORC_ENOMEM. */
int settings_agreement_receive(struct settings_agreement *agreement, struct bytes message,
                               uint64_t now_ms) TORC_MUST_USE;
/* Does what is due. Call it every few milliseconds. `connected`: as far as this node knows, it
 * reaches a majority of the voters. While it does not, no request leaves and no change begins. */
void settings_agreement_tick(struct settings_agreement *agreement, bool connected, uint64_t now_ms);
/* The next message; the caller owns its bytes. */
bool settings_agreement_take(struct settings_agreement *agreement, struct settings_message *out);

/* Asks the leader for a change. settings_agreement_outcome has the answer under *id by `until_ms`.
 * `after`: the change rests on this set, and is made only if it is the newest; zero = on none.
 * TORC_ENOMEM; TORC_EAGAIN: the node has no view yet; TORC_EINVAL, TORC_ETOOBIG:
 * see settings_change. */
int settings_agreement_request(struct settings_agreement *agreement,
                               const struct setting_edit *edits, size_t count,
                               struct settings_number after, uint64_t until_ms,
                               uint64_t *id) TORC_MUST_USE;
/* Takes out the next request that has an outcome; false: there is none. */
bool settings_agreement_outcome(struct settings_agreement *agreement, uint64_t *id,
                                enum settings_outcome *outcome);

/* The newest set that this node has. Borrowed until the next call that is not const. */
const struct settings *settings_agreement_settings(const struct settings_agreement *agreement);
/* True if the node's set has every change that was answered, and each later change waits for this
 * node. Then it may serve clients. */
bool settings_agreement_is_current(const struct settings_agreement *agreement);

/* True if the newest set is not written down yet. The node tells nobody that it has a set before
 * settings_agreement_written. */
bool settings_agreement_must_write(const struct settings_agreement *agreement);
/* The set of that number is on disk, or writing it failed. A node whose disk fails still counts as
 * having the set: else one full disk would stop all changes. */
void settings_agreement_written(struct settings_agreement *agreement, struct settings_number number,
                                uint64_t now_ms);

#endif
