/*
 * Looks for a stray (ring/view/key_groups_sweep.h) in this node's copies, when the control thread
 * has ordered that (core/strays.h). A helper reads the names of all keys, in all databases.
 */
#ifndef TORC_NODE_GROUPS_STRAY_SEARCH_H
#define TORC_NODE_GROUPS_STRAY_SEARCH_H

struct worker;

/* Worker 0. */
void stray_search_tick(struct worker *worker);

#endif
