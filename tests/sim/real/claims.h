/* A scripted scenario of clients that wait in XREADGROUP with CLAIM. */
#ifndef TORC_TESTS_SIM_REAL_CLAIMS_H
#define TORC_TESTS_SIM_REAL_CLAIMS_H

#include "tests/sim/real/client.h"

void claims_by_time(struct client *client);

#endif
