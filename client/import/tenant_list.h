/* Reads the reply to TORC.TENANT LIST. Pure. */
#ifndef TORC_CLIENT_IMPORT_TENANT_LIST_H
#define TORC_CLIENT_IMPORT_TENANT_LIST_H

#include "client/rules/reply.h"
#include "ring/settings/tenants.h"

/* The sizes and counters are those of the whole cluster. */
struct listed_tenant {
    struct tenant is; /* borrows from the reply */
    uint64_t bytes;
    uint64_t counters[TENANT_COUNTERS];
};

/* False if the list, which may be NULL or any reply, has no tenant at that index. */
bool tenant_list_read(const redisReply *list, size_t index, struct listed_tenant *out);

#endif
