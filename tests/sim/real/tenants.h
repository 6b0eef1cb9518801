/* Tenants share a cluster with one that writes several times its memory, while a node dies. */
#ifndef TORC_TESTS_SIM_REAL_TENANTS_H
#define TORC_TESTS_SIM_REAL_TENANTS_H

#include "tests/sim/real/client.h"

/* Increments a counter and then sets the key: in a script, a MULTI or both, and in one slot or two.
 * Returns the reply. */
const struct reply *tenants_count_and_write(struct client *client, const char *key, unsigned size);

void tenants_set_up(void);
/* No kept key is lost, and the limits hold before and after the failover. */
void tenants_beside_a_flood(struct client *client);

#endif
