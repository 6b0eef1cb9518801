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

struct node;

/* After the stores are created. 0 or TORC_ENOMEM. */
int search_create(struct node *node) TORC_MUST_USE;
/* After all other threads have ended, and before the stores are destroyed. */
void search_destroy(struct node *node);

#endif
