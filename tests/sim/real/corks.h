/* A scripted scenario: when the replies to a pipeline leave. See node/requests/replies/cork.h. */
#ifndef TORC_TESTS_SIM_REAL_CORKS_H
#define TORC_TESTS_SIM_REAL_CORKS_H

#include "tests/sim/real/client.h"

void corks_hold_replies_briefly(struct client *client);

#endif
