/* A node is being refilled, and the node that sends it some slots loses its memory. */
#ifndef TORC_TESTS_SIM_REAL_LOST_SOURCES_H
#define TORC_TESTS_SIM_REAL_LOST_SOURCES_H

#include "tests/sim/real/client.h"

/* The source restarts, or is forgotten. The slots that it had finished lose no write. */
void lost_sources_set_up(void);
void lost_sources_in_a_refill(struct client *client);

/* The source first serves on without the receiver, which does not hear of that view. The finished
 * slots must not go back to what the receiver has. */
void lost_sources_set_up_five_nodes(void);
void lost_sources_after_a_missed_view(struct client *client);

#endif
