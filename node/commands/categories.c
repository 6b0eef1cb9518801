#include "node/commands/categories.h"

#include "node/commands/command.h"
#include "node/config/event_classes.h"

#include <assert.h>

static const char *const names[CATEGORY_COUNT] = {
    "keyspace",   "read",        "write",     "set",         "sortedset", "list",
    "hash",       "string",      "bitmap",    "hyperloglog", "geo",       "stream",
    "pubsub",     "admin",       "fast",      "slow",        "blocking",  "dangerous",
    "connection", "transaction", "scripting", "json",        "bloom",     "search"};

/* A row leaves out the traits and the module that it does not have. */
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"
const struct command_group_row command_groups[] = {
    [GROUP_STRING] = {"string", ACL_STRING, EVENT_STRING, HOLDS_DATA},
    [GROUP_LIST] = {"list", ACL_LIST, EVENT_LIST, HOLDS_REFERENCES | IGNORES_TIME},
    [GROUP_HASH] = {"hash", ACL_HASH, EVENT_HASH, HOLDS_DATA},
    [GROUP_SET] = {"set", ACL_SET, EVENT_SET, HOLDS_REFERENCES | IGNORES_TIME},
    [GROUP_SORTED_SET] = {"sorted-set", ACL_SORTED_SET, EVENT_SORTED_SET,
                          HOLDS_REFERENCES | IGNORES_TIME},
    [GROUP_STREAM] = {"stream", ACL_STREAM, EVENT_STREAM, HOLDS_REFERENCES},
    [GROUP_BITMAP] = {"bitmap", ACL_BITMAP, EVENT_STRING, HOLDS_DATA | IGNORES_TIME},
    [GROUP_HYPERLOGLOG] = {"hyperloglog", ACL_HYPERLOGLOG, EVENT_STRING, HOLDS_DATA | IGNORES_TIME},
    [GROUP_GEO] = {"geo", ACL_GEO, EVENT_SORTED_SET, HOLDS_REFERENCES | IGNORES_TIME},
    [GROUP_JSON] = {"json", ACL_JSON, EVENT_MODULE, HOLDS_DATA | IGNORES_TIME, "ReJSON"},
    [GROUP_BLOOM] = {"bf", ACL_BLOOM, EVENT_MODULE, HOLDS_DATA | IGNORES_TIME, "bf"},
    [GROUP_SEARCH] = {"search", ACL_SEARCH, EVENT_GENERIC, READS_ALL_KEYS, "search"},
    [GROUP_GENERIC] = {"generic", ACL_KEYSPACE, EVENT_GENERIC},
    [GROUP_CONNECTION] = {"connection", ACL_CONNECTION, EVENT_GENERIC},
    [GROUP_PUBSUB] = {"pubsub", ACL_PUBSUB, EVENT_GENERIC},
    [GROUP_TRANSACTIONS] = {"transactions", ACL_TRANSACTION, EVENT_GENERIC},
    [GROUP_SCRIPTING] = {"scripting", ACL_SCRIPTING, EVENT_GENERIC},
    [GROUP_SERVER] = {"server", 0, EVENT_GENERIC},
    [GROUP_CLUSTER] = {"cluster", 0, EVENT_GENERIC},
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
        categories = command_groups[row->group].category | (is_unlimited ? ACL_DANGEROUS : 0);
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
