/*
 * A node fails and stays away. After half a minute the others must have all copies again, without
 * evicting a key, unless a reason of ring/membership/rebuild.h makes them wait. Nodes that are only
 * slow are in trials.h.
 */
#ifndef TORC_TESTS_SIM_REAL_REBUILDS_H
#define TORC_TESTS_SIM_REAL_REBUILDS_H

#include "tests/sim/real/client.h"

/* The seed chooses a row of the table in rebuilds.c. */
void rebuilds_set_up_row(void);
void rebuilds_play_row(struct client *client);

/* The nodes are more or less full, with or without large slots. Whether or not the share moves, no
 * key may be evicted. */
void rebuilds_set_up_any_fill(void);
void rebuilds_evict_nothing(struct client *client);

/* A node is cut off again whenever it has its share back. */
void rebuilds_set_up_flaps(void);
void rebuilds_beside_flaps(struct client *client);

#endif
