/* An operator pins and unpins slots while the cluster runs. */
#ifndef TORC_TESTS_SIM_REAL_PINNING_H
#define TORC_TESTS_SIM_REAL_PINNING_H

#include "tests/sim/real/client.h"

/* Asks the node for other pins. The cluster may refuse. */
void pinning_propose(struct host *host);
/* Returns when the ring has pins, and no change is under way. */
void pinning_pin_some(struct client *client);

/* For scripted.h. */
void pinning_set_up_faults(void);

#endif
