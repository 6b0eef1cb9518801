/*
 * Explains why nodes that answer have no ring to show: they still wait for the nodes of their
 * --join. Source: the fields join_seed* of INFO.
 */
#ifndef TORC_CLIENT_RING_JOIN_WAIT_H
#define TORC_CLIENT_RING_JOIN_WAIT_H

#include "base/buf.h"

struct torc;

/* `handle` has failed to connect, with the error text `why`. If its seeds are in no cluster yet,
 * this asks them what they wait for, and appends the cause and the cure. Otherwise it appends
 * `why`. The text ends without a newline. */
void join_wait_explain(struct torc *handle, const char *why, struct buf *out);

#endif
