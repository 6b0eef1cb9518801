/*
 * Clients pipeline EVALSHA with plain writes of the same slot, while primaries keep losing the
 * scripts' texts: see node/requests/machine/named_script.h. ledgers.h checks that each write is
 * applied once. The replies show whether a pipeline's writes to one ledger have kept their order.
 */
#ifndef TORC_TESTS_SIM_REAL_NAMED_SCRIPTS_H
#define TORC_TESTS_SIM_REAL_NAMED_SCRIPTS_H

#include "tests/sim/real/client.h"

/* Scripted: flushes of single caches, beside a hand-over, a restart and lost connections. */
void named_scripts_set_up(void);
void named_scripts_in_pipelines(struct client *client);

#endif
