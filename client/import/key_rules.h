/*
 * Builds the rules by which a cluster will place and keep keys, before the import changes it. A
 * `struct keep_rules` of this module retains its groups and tenants. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_KEY_RULES_H
#define TORC_CLIENT_IMPORT_KEY_RULES_H

#include "client/import/link.h"
#include "ring/settings/tenants.h"

/* Begins with these groups, as they are once their change has ended; NULL = none. Any other key may
 * be evicted. */
void key_rules_init(struct keep_rules *rules, const struct key_groups *groups);
void key_rules_deinit(struct keep_rules *rules);

/* Adds the eviction policy and the tenants of the link's cluster, as far as the user may read
 * them. */
int key_rules_ask(struct keep_rules *rules, struct link *link) TORC_MUST_USE;

/* These two return 0, TORC_ENOMEM, or another error if the nodes would refuse the definition. After
 * TORC_EINVAL, `why` has the reason. */
int key_rules_add_group(struct keep_rules *rules, const struct group_proposal *proposal,
                        char why[GROUPS_WHY_SIZE]) TORC_MUST_USE;
int key_rules_set_tenant(struct keep_rules *rules, const struct tenant *tenant, unsigned databases,
                         char why[TENANTS_WHY_SIZE]) TORC_MUST_USE;

#endif
