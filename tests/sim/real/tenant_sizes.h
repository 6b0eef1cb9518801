/* Scripted scenarios (scripted.h): a tenant loses only the keys that its limit demands. */
#ifndef TORC_TESTS_SIM_REAL_TENANT_SIZES_H
#define TORC_TESTS_SIM_REAL_TENANT_SIZES_H

#include "tests/sim/real/client.h"

void tenant_sizes_set_up(void);

/* Below the limit, these evict no key and refuse no write. */
void tenant_sizes_through_restarts(struct client *client);
void tenant_sizes_through_group_changes(struct client *client);
void tenant_sizes_beside_undone_writes(struct client *client);
void tenant_sizes_beside_commits(struct client *client);

/* A limit that is halved stays 90 % used. */
void tenant_sizes_at_a_halved_limit(struct client *client);

#endif
