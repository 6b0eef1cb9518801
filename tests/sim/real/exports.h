/* Exports under load: see exports.c. */
#ifndef TORC_TESTS_SIM_REAL_EXPORTS_H
#define TORC_TESTS_SIM_REAL_EXPORTS_H

#include "tests/sim/real/client.h"

void export_under_load(struct client *client);

#endif
