/*
 * Why the cluster does not begin a ring change that was proposed. Pure.
 */
#ifndef TORC_CLIENT_RING_HOLDUP_H
#define TORC_CLIENT_RING_HOLDUP_H

#include "client/ring/summary.h"

#define HOLDUP_SIZE 128

/* True if a voter delays a ring change because a node lacks memory; `out` then names that node. */
bool holdup_describe_shortage(const struct summary *summary, char out[HOLDUP_SIZE]);
/* Names the first obstacle that shows in a summary whose nodes were asked; "" if none does. */
void holdup_describe(const struct summary *summary, char out[HOLDUP_SIZE]);

#endif
