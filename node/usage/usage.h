/*
 * Who fills this node, and what more or less memory would do to its hit ratio. README.md has the
 * design. Any thread, unless a function says otherwise.
 */
#ifndef TORC_NODE_USAGE_USAGE_H
#define TORC_NODE_USAGE_USAGE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/limits.h"

struct node;
struct worker;

#define USAGE_ALL_DATABASES DATABASES_MAX

/* Sets node->usage. 0 or TORC_ENOMEM. */
int usage_create(struct node *node) TORC_MUST_USE;
void usage_destroy(struct node *node);
/* A job of worker 0: follows the node's options and counters. */
void usage_tick(struct worker *worker, uint64_t now_ms);
/* Call it when the keys of a database were flushed or swapped. It takes no lock. */
void usage_forget(struct node *node, unsigned database);
/* CONFIG RESETSTAT. */
void usage_reset(struct node *node);

/* The following append lines in the format of INFO: see docs/internals/protocol.md, "INFO curve and
 * INFO prefixes". The caller holds no slot's lock, except for the first two. */

void usage_write_curve(struct buf *out, struct node *node);
/* The prefixes of sessions and locks that were evicted lately, and the size of their keys. */
void usage_write_advice(struct buf *out, struct node *node);
/* The kinds of the keys that begin with `inside`. It takes from 30 ms to some seconds, so call it
 * on a helper. */
void usage_write_prefixes(struct buf *out, struct worker *thread, struct bytes inside);
/* The kinds of all keys, for the dashboard. Each call does a part of a small census, and writes the
 * last complete one; nothing if there is none yet. */
void usage_write_prefixes_so_far(struct buf *out, struct node *node);
/* The prefixes of --metrics-prefixes. If there are any it takes some 10 ms, so not on a worker. */
void usage_write_named_prefixes(struct buf *out, struct node *node);

#endif
