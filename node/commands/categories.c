#include "node/commands/categories.h"

#include "node/commands/command.h"

#include <assert.h>

static const char *const names[CATEGORY_COUNT] = {
    "keyspace",   "read",        "write",     "set",         "sortedset", "list",
    "hash",       "string",      "bitmap",    "hyperloglog", "geo",       "stream",
    "pubsub",     "admin",       "fast",      "slow",        "blocking",  "dangerous",
    "connection", "transaction", "scripting", "json",        "bloom",     "search"};

static const unsigned of_group[] = {
    [GROUP_STRING] = ACL_STRING,
    [GROUP_LIST] = ACL_LIST,
    [GROUP_HASH] = ACL_HASH,
    [GROUP_SET] = ACL_SET,
    [GROUP_SORTED_SET] = ACL_SORTED_SET,
    [GROUP_STREAM] = ACL_STREAM,
    [GROUP_BITMAP] = ACL_BITMAP,
    [GROUP_HYPERLOGLOG] = ACL_HYPERLOGLOG,
    [GROUP_GEO] = ACL_GEO,
    [GROUP_JSON] = ACL_JSON,
    [GROUP_BLOOM] = ACL_BLOOM,
    [GROUP_SEARCH] = ACL_SEARCH,
    [GROUP_GENERIC] = ACL_KEYSPACE,
    [GROUP_CONNECTION] = ACL_CONNECTION,
    [GROUP_PUBSUB] = ACL_PUBSUB,
    [GROUP_TRANSACTIONS] = ACL_TRANSACTION,
    [GROUP_SCRIPTING] = ACL_SCRIPTING,
    [GROUP_SERVER] = 0,
    [GROUP_CLUSTER] = 0,
};

const char *category_name(unsigned index)
{
    assert(index < CATEGORY_COUNT);
    return names[index];
}

unsigned category_find(struct bytes name)
{
    for (unsigned i = 0; i < CATEGORY_COUNT; i++) {
        if (bytes_equal_nocase(name, names[i])) {
            return 1u << i;
        }
    }
    return 0;
}

bool category_has(unsigned category, const struct command_table *table, size_t number)
{
    const struct command *command = command_of_number(table, number);
    return command != NULL && command->number == number &&
           (command->flags & COMMAND_INTERNAL) == 0 && (command->categories & category) != 0;
}

unsigned categories_of(const struct command *row)
{
    const unsigned flags = row->flags;
    /* A change of indexes or libraries counts as a write. */
    const bool writes = (flags & COMMAND_WRITE) != 0 ||
                        ((flags & COMMAND_SPREADS) != 0 && row->group != GROUP_PUBSUB);
    const bool reads = (flags & COMMAND_READONLY) != 0;
    unsigned categories = row->categories;
    if (categories == 0 && row->handler != NULL) {
        /* Key patterns cannot limit a command that names no keys. */
        const bool is_unlimited = (reads || writes) && !command_has_keys(row);
        categories = of_group[row->group] | (is_unlimited ? ACL_DANGEROUS : 0);
    }
    /* As in Redis, +@read permits neither scripts nor the commands of operators. */
    const bool is_plain =
        (flags & (COMMAND_SCRIPT | COMMAND_ADMIN)) == 0 && row->group != GROUP_CLUSTER;
    categories |= reads && is_plain ? ACL_READ : 0;
    categories |= writes ? ACL_WRITE : 0;
    categories |= (flags & COMMAND_ADMIN) != 0 ? ACL_ADMIN | ACL_DANGEROUS : 0;
    categories |= (flags & (COMMAND_BLOCKING | COMMAND_KEY_STREAMS)) != 0 ? ACL_BLOCKING : 0;
    return categories | ((flags & COMMAND_FAST) != 0 ? ACL_FAST : ACL_SLOW);
}
