/*
 * A bounded buffer of the latest MONITOR lines, for the commands of this node's clients and
 * scripts. Each monitor reads from a position of its own, so a slow monitor holds up nobody: it
 * loses lines, and is told so. Pure; the caller locks. Zeroed = stopped.
 *
 *      dropped | lines ................................ |
 *            first     ^ a monitor's position          end
 */
#ifndef TORC_NODE_OBSERVE_MONITOR_FEED_H
#define TORC_NODE_OBSERVE_MONITOR_FEED_H

#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

#define FEED_BYTES_MAX (4u * 1024 * 1024)
#define FEED_READ_BYTES (1024u * 1024) /* one read ends with the line that reaches this size */
#define FEED_FROM_NOW 0                /* the position of a new monitor */

struct monitor_feed {
    struct buf lines;
    uint64_t first; /* position of the first byte */
};

/* Positions derive from the wall clock, so those of an earlier feed or process are not valid. */
void monitor_feed_start(struct monitor_feed *feed, uint64_t now_us);
void monitor_feed_stop(struct monitor_feed *feed);
/* Each line ends with its only line feed. */
void monitor_feed_add(struct monitor_feed *feed, struct bytes lines);
/* Returns whole lines from *position on, borrowed until the feed changes, and advances *position.
 * Sets *lost if earlier lines were dropped before the monitor read them. */
struct bytes monitor_feed_read(const struct monitor_feed *feed, uint64_t *position, bool *lost);

#endif
