/*
 * With persistence, all nodes stop, and one machine never returns. The others must start, and be
 * able to give that node up. A slot may lose writes only if it was served on without its other
 * owner. It then begins empty, or has its older keys if the operator asks for them.
 */
#ifndef TORC_TESTS_SIM_REAL_FULL_STOPS_H
#define TORC_TESTS_SIM_REAL_FULL_STOPS_H

#include "tests/sim/real/client.h"

/* So many nodes, with two copies. */
void full_stops_set_up_three(void);
void full_stops_set_up_four(void);
void full_stops_set_up_five(void);
/* The nodes stop one after the other. The seed counts through all orders and all lost nodes. */
void full_stops_in_one_order(struct client *client);
/* For three nodes. One ends long before the loss, at which all may lose their power. */
void full_stops_long_before_a_loss(struct client *client);
/* For three nodes. The power of all fails while they vote on a view. Nothing may be lost. */
void full_stops_during_a_vote(struct client *client);

void full_stops_set_up_any(void);
/* As the Helm chart stops them. Nothing may be lost. */
void full_stops_together(struct client *client);

void full_stops_set_up_three_copies(void);
/* The last node has every slot, so it serves on alone. The cluster needs it, and no other. */
void full_stops_down_to_one_voter(struct client *client);

void full_stops_set_up_older_groups(void);
/* A key group is added or removed while one node is away, and then that node's older copies count.
 * They must bring no key back into a slot that it has left. Also without persistence. */
void full_stops_with_a_changed_group(struct client *client);

#endif
