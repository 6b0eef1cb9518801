/*
 * Chooses the nodes that vote on views: an odd number, at most VOTERS_MAX, spread over the zones,
 * with as few changes as possible. Pure.
 */
#ifndef TORC_RING_VOTERS_H
#define TORC_RING_VOTERS_H

#include "ring/view/view.h"

#include <stdbool.h>

/*
 * Sets the voters of a view that is not sealed yet. True if they changed. There are 5 voters if
 * there are 5 nodes or more, 3 if there are 3 or 4, and else 1: with an even number no more voters
 * may fail than with one less, and each decision waits for one more answer.
 *
 * A voter that is down or leaving is replaced as soon as another node can take its place. Until
 * then it stays, unless it will never come back (it is removed, or replaced). Without it there
 * would be fewer voters, and the cluster would survive fewer failures, not more. So slowness
 * never lowers their number: a node that was replaced because it is slow still counts.
 *
 * If orderly stops would take the majority away, the voters shrink to those that stay. With
 * persistence they shrink below three only to a node that has every slot in `present`, the sealed
 * view before `next`. Without persistence, `present` may be NULL.
 *
 * Two healthy nodes do not keep a single voter, unless all other nodes are given up or have a
 * successor at their address. The third vote goes to a node that is not up, as if that node had
 * stopped while the two were well.
 */
bool voters_choose(struct view *next, const struct view *present);

/* True if both views have the same voters, in any order. */
bool voters_are_same(const struct view *a, const struct view *b);

/* True if persistence is on, and the cluster stops with the nodes that are leaving: no majority of
 * the voters stays, and no other choice of voters would help. For a sealed view. */
bool voters_stop_with_leavers(const struct view *view);

#endif
