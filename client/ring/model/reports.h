/*
 * Makes from torc-ring's figures the reports that the nodes give to the voters, so that a plan can
 * use the voters' own functions. Pure.
 */
#ifndef TORC_CLIENT_RING_REPORTS_H
#define TORC_CLIENT_RING_REPORTS_H

#include "client/ring/model/sizes.h"
#include "ring/membership/membership.h"

/* One state for each node of summary->view, of which only `capacity` is set. The caller frees them.
 * NULL without memory. */
struct member_state *reports_create(const struct summary *summary, const struct sizes *sizes);

#endif
