/*
 * Search indexes at this node, as the event loop and INFO see them. Each node has one index for
 * each definition, over all its copies. An index is derived from the keys: it is never replicated
 * or stored.
 *
 *      settings ──► catalog.h ──► struct search_index ◄── catch_up.h ◄── queries
 *                                        ▲
 *      a key changes ──► marks.h ──► feed.h
 *
 * Indexing happens after the write, in short steps. A worker takes one step before it sleeps, and
 * leaves the rest to a helper. A query first indexes what it needs.
 */
#ifndef TORC_NODE_SEARCH_SEARCH_H
#define TORC_NODE_SEARCH_SEARCH_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

struct buf;
struct node;
struct worker;

/* After the stores are created. 0 or TORC_ENOMEM. */
int search_create(struct node *node) TORC_MUST_USE;
/* After all other threads have ended, and before the stores are destroyed. */
void search_destroy(struct node *node);

/* A worker calls it before it sleeps, if node.indexing_is_due is set. */
void search_step(struct worker *worker);
/* Follows the definitions, and retries what was blocked. A job of each worker. */
void search_tick(struct worker *worker, uint64_t now_ms);
/* True while that job should run often. Any thread. */
bool search_has_work(const struct node *node);

/* Appends this node's lines of INFO search. Any thread. */
void search_write_info(struct buf *out, struct node *node);
/* For the metrics and the dashboard: appends the indexed keys that this node leads, and a line for
 * each of the largest indexes. Any thread. */
void search_write_figures(struct buf *out, struct node *node);

#endif
