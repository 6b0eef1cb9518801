/*
 * How many bytes of refills a node's disk can take. A refill is faster than most disks, and a queue
 * that grows too long breaks the log. So refills may fill only a part of the queue. The rest is for
 * the writes of clients, and for what is under way when the credit ends.
 *
 * Refills wait only while that helps. If the queue stays as long without them, clients alone outrun
 * the disk, and the credit has no limit until the queue is short again. Pure; one owner.
 */
#ifndef TORC_REPLICATION_DISK_REFILL_CREDIT_H
#define TORC_REPLICATION_DISK_REFILL_CREDIT_H

#include <stdbool.h>
#include <stdint.h>

#define REFILL_CREDIT_UNLIMITED (INT64_C(1) << 50)

/* The log's queue at one moment: see disk_log.h. */
struct queue_look {
    uint64_t now_ms;    /* monotonic clock */
    uint64_t size;      /* in bytes */
    uint64_t bound;     /* the size from which the writes of clients wait */
    uint64_t done, end; /* as in struct disk_log */
};

/* Zeroed = refills do not wait. */
struct refill_credit {
    bool waits;
    bool is_outrun;          /* by clients */
    struct queue_look began; /* while refills wait: what the queue is next compared with */
};

/* The credit of an empty queue with that bound. */
int64_t refill_credit_max(uint64_t bound);
/* The credit in bytes now. Call it regularly. */
int64_t refill_credit_follow(struct refill_credit *credit, const struct queue_look *queue);

#endif
