/*
 * Paces the refills that this node receives by its disk. While the node is to get slots, worker 0
 * asks here how much the log's queue can take (replication/disk/refill_credit.h), and gives the
 * senders no more credit than that (requests/fanout/room_request.h).
 *
 * The node never stops reading a stream for a refill's sake, because the writes of clients are in
 * the same stream. A disk that fails or hangs limits no refill. Nor does any disk while slots are
 * offline until the refills end.
 *
 * A primary that fetches slots in a recovery follows the same queue, and asks for more only while
 * that has room (replication/takeover.h).
 */
#ifndef TORC_NODE_PERSISTENCE_DISK_CREDIT_H
#define TORC_NODE_PERSISTENCE_DISK_CREDIT_H

#include "replication/disk/refill_credit.h"

#include <stdatomic.h>

struct node;

struct disk_credit {
    /* The control thread writes these. */
    _Atomic bool is_wanted; /* persistence is on, and this node is a learner of some slot */
    _Atomic bool disk_fails;
    _Atomic bool slots_wait; /* some slots are not served until this node has all its copies */

    struct refill_credit credit;       /* worker 0 */
    struct refill_credit fetch_credit; /* control thread */
};

/* Any thread. True while worker 0 must tick often, to renew the credit. */
bool disk_credit_is_wanted(const struct node *node);
/* Worker 0. How many bytes of refills the disk can take now. INT64_MAX: no credit is wanted. */
int64_t disk_credit_now(struct node *node, uint64_t now_ms);
/* Control thread. True if the disk can take more of a fetch now, or waiting for it cannot help. */
bool disk_credit_allows_fetch(struct node *node, uint64_t now_ms);

#endif
