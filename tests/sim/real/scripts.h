/* Scripted scenarios with scripts alone. */
#ifndef TORC_TESTS_SIM_REAL_SCRIPTS_H
#define TORC_TESTS_SIM_REAL_SCRIPTS_H

#include "tests/sim/real/client.h"

void suspend_scripts(struct client *client);
void queue_scripts_for_long(struct client *client);

#endif
