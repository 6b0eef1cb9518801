/* Exports under load: see exports.c. */
#ifndef TORC_TESTS_SIM_REAL_EXPORTS_H
#define TORC_TESTS_SIM_REAL_EXPORTS_H

#include "tests/sim/real/client.h"

void export_under_load(struct client *client);
void export_by_the_load(struct client *client);
void export_set_up_full_node(void);
void export_at_a_full_node(struct client *client);

#endif
