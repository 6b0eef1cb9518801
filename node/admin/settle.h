/*
 * DEBUG SETTLE replies when the node's threads have handled what was queued before it, and its
 * peers have acknowledged that. Tests send it before they read a log or a counter.
 *
 * In one *pass*, the client's worker notes where each queue ends, and polls until each thread has
 * come that far. So later work does not hold a pass up, and no other command pays for the feature.
 * Handled work may have queued more at another thread, so several passes follow each other.
 */
#ifndef TORC_NODE_ADMIN_SETTLE_H
#define TORC_NODE_ADMIN_SETTLE_H

struct worker;

/* When the worker ends: fails each DEBUG SETTLE of its clients. */
void settle_stop(struct worker *worker);

#endif
