/* The number of copies changes while the cluster runs. */
#ifndef TORC_TESTS_SIM_REAL_COPIES_H
#define TORC_TESTS_SIM_REAL_COPIES_H

#include "tests/sim/real/client.h"

/* An operator asks for other numbers, and cancels some changes, while the load lasts. With
 * scenario.changes_pins, most of the changes are of the pins. */
void copies_start_changing(void);
/* After the load. Returns when no proposal is repeated any more. */
void copies_stop_changing(struct client *client);

/* For scripted.h. */
void copies_set_up_faults(void);
void copies_set_up_five_nodes(void);
void copies_before_two_losses(struct client *client);

#endif
