/*
 * The search indexes of this node, by name. Definitions and aliases are settings of the cluster
 * (ring/settings/settings.h), so every node has the same ones, also after restarts. The catalog
 * follows the settings: a new or changed definition gets a new index, which the feed then fills.
 * Each database has its own names. Any thread, without a slot's lock.
 */
#ifndef TORC_NODE_SEARCH_CATALOG_H
#define TORC_NODE_SEARCH_CATALOG_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/search/search_index.h"

struct analyzer;
struct call;
struct node;
struct search;
struct worker;

/* False after it has replied that this node has not joined, or lacks the cluster's settings. Every
 * command of search begins with this check. */
bool catalog_is_ready(struct call *call) TORC_MUST_USE;

/* Finds an index by its name or an alias. Call catalog_release for *out. 0, TORC_ENOTFOUND,
 * TORC_ENOMEM. */
int catalog_find_index(struct node *node, unsigned database, struct bytes name,
                       struct search_index **out) TORC_MUST_USE;
/* An index that was dropped or altered stays usable until its last reference is released. NULL is
 * allowed. */
void catalog_release(struct search_index *index);

/* The calling thread's analyzer. NULL without memory. */
struct analyzer *search_analyzer(struct worker *thread);

/* Creates and drops indexes, if the settings have changed. catalog_find_index does so too. */
void catalog_follow(struct search *search);
/* Frees a few entries of an index without references. False if there is no such index. One thread
 * at a time. */
bool catalog_free_some(struct search *search);
/* Frees all indexes, after the other threads have ended. */
void catalog_end(struct search *search);

#endif
