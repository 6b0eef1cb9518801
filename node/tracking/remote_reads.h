/*
 * Client-side caching of keys that other nodes serve. When a tracking client's read is forwarded,
 * the answering node tracks the key for the link, and the worker that owns the link tracks it for
 * the client. When the key changes, the other node says so once, on the same link and after its
 * answer. The worker then tells the clients. See tracking.h.
 *
 *      client ◄─ worker: keys noted for the link ◄─ FRAME_INVALIDATE ◄─ the other node
 *
 * When a link breaks, or its peer is silent, changes would go unnoticed. So the worker then
 * invalidates all keys that are tracked for the link. It does the same for keys whose slot a view
 * gives to another node. One thread: the worker.
 */
#ifndef TORC_NODE_TRACKING_REMOTE_READS_H
#define TORC_NODE_TRACKING_REMOTE_READS_H

#include "base/bytes.h"
#include "base/limits.h"
#include "node/bus/link.h"
#include "node/tracking/tracked_keys.h"

#include <stdbool.h>
#include <stdint.h>

struct broadcast;
struct request;
struct session;
struct worker;

struct remote_reads {
    struct broadcast *peers;            /* the peers that track keys for us; NULL until needed */
    uint32_t invalidations[SLOT_COUNT]; /* changes that were reported, by slot */
    uint32_t all_invalidations;         /* reports that any key may have changed */
};

/* How often a peer that tracks keys for us is pinged, and how long its answer may take. After that
 * it may have lost its slots without telling us. */
#define REMOTE_ASK_PERIOD_MS 500
#define REMOTE_ANSWER_LIMIT_MS 1500

void remote_reads_deinit(struct remote_reads *remote_reads); /* its links must be gone */

/* A number that grows with each reported change in the slot. The report of a change may overtake
 * the answer to a read. So a key may be cached only if this number was the same when the read was
 * sent and when it was answered. */
static inline uint32_t remote_reads_stamp(const struct remote_reads *remote_reads, uint16_t slot)
{
    return remote_reads->invalidations[slot] + remote_reads->all_invalidations;
}
/* Stores the stamp in a tracked read that is about to be sent. */
void remote_reads_sent(struct request *request);
/* The peer has answered a tracked read; `noted`: it tracks the keys. If the client may not cache
 * them, it gets an invalidation right after the reply. */
void remote_reads_answered(const struct request *request, const struct session *session,
                           bool noted);
/* The peer reports a change. */
void remote_reads_invalidate(struct worker *worker, uint16_t peer, const struct frame *frame);
/* Advances the slot's stamp for a change that was reported another way; FRAME_NO_SLOT = all
 * slots. */
void remote_reads_overtaken(struct worker *worker, uint16_t slot);
/* The link to the peer is broken, or the peer is silent: changes may have gone unnoticed. */
void remote_reads_lost(struct worker *worker, uint16_t peer);
/* Call after a newer view came. */
void remote_reads_follow_view(struct worker *worker);
/* Sends a PING to the peers that track keys for this worker. */
void remote_reads_tick(struct worker *worker, uint64_t now_ms);
/* Drops one noted key, and tells its clients that it has changed. False if none is noted. */
bool remote_reads_forget_any(struct worker *worker);

#endif
