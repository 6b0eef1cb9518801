/*
 * Remembers what clients cache of other nodes' keys. If a read is forwarded for a client with
 * tracking, the node that answers it notes the key for the link. Here the worker that owns the link
 * notes the key for the client. When the key changes, the other node says so once, on the same link
 * and after its answer; the worker then tells the clients. See tracking.h.
 *
 *      client ◄─ worker: keys noted for the link ◄─ FRAME_INVALIDATE ◄─ the other node: keys of the
 * slot
 *
 * When a link breaks, or its peer is silent, changes would go unnoticed. So the worker then tells
 * its clients that all keys noted for the link have changed. It does the same for keys whose slot a
 * view gives to another node. One thread: the worker.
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
    struct broadcast *peers;            /* that have noted keys; NULL until needed */
    uint32_t invalidations[SLOT_COUNT]; /* changes that were reported, by slot */
    uint32_t all_invalidations;         /* how often any key may have changed */
};

/* How often a node that tells of changes is asked whether it is there, and how long it may take.
 * Then it may have lost its slots without telling. */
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
/* The peer has answered a tracked read; `noted`: it has noted the keys. The client may cache them,
 * or is told, after the reply, to drop them again. */
void remote_reads_answered(const struct request *request, const struct session *session,
                           bool noted);
/* The peer reports a change. */
void remote_reads_invalidate(struct worker *worker, uint16_t peer, const struct frame *frame);
/* A change in the slot was heard of in another way; FRAME_NO_SLOT: any key may have changed. */
void remote_reads_overtaken(struct worker *worker, uint16_t slot);
/* The link to the peer is broken, or the peer is silent: changes may have gone unnoticed. */
void remote_reads_lost(struct worker *worker, uint16_t peer);
/* Call after a newer view came. */
void remote_reads_follow_view(struct worker *worker);
/* Sends a PING to the peers that note something for this worker. */
void remote_reads_tick(struct worker *worker, uint64_t now_ms);
/* Drops one noted key, and tells its clients that it has changed. False if none is noted. */
bool remote_reads_forget_any(struct worker *worker);

#endif
