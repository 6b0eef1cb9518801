#include "node/commands/categories.h"

#include "node/commands/command.h"

#include <assert.h>

enum category {
    KEYSPACE = 1 << 0,
    READ = 1 << 1,
    WRITE = 1 << 2,
    SET = 1 << 3,
    SORTED_SET = 1 << 4,
    LIST = 1 << 5,
    HASH = 1 << 6,
    STRING = 1 << 7,
    BITMAP = 1 << 8,
    HYPERLOGLOG = 1 << 9,
    GEO = 1 << 10,
    STREAM = 1 << 11,
    PUBSUB = 1 << 12,
    ADMIN = 1 << 13,
    FAST = 1 << 14,
    SLOW = 1 << 15,
    BLOCKING = 1 << 16,
    DANGEROUS = 1 << 17,
    CONNECTION = 1 << 18,
    TRANSACTION = 1 << 19,
    SCRIPTING = 1 << 20,
    JSON = 1 << 21,
    BLOOM = 1 << 22,
    SEARCH = 1 << 23,
};

static const char *const names[CATEGORY_COUNT] = {
    "keyspace",   "read",        "write",     "set",         "sortedset", "list",
    "hash",       "string",      "bitmap",    "hyperloglog", "geo",       "stream",
    "pubsub",     "admin",       "fast",      "slow",        "blocking",  "dangerous",
    "connection", "transaction", "scripting", "json",        "bloom",     "search"};

static const unsigned of_group[] = {
    [GROUP_STRING] = STRING,
    [GROUP_LIST] = LIST,
    [GROUP_HASH] = HASH,
    [GROUP_SET] = SET,
    [GROUP_SORTED_SET] = SORTED_SET,
    [GROUP_STREAM] = STREAM,
    [GROUP_BITMAP] = BITMAP,
    [GROUP_HYPERLOGLOG] = HYPERLOGLOG,
    [GROUP_GEO] = GEO,
    [GROUP_JSON] = JSON,
    [GROUP_BLOOM] = BLOOM,
    [GROUP_SEARCH] = SEARCH,
    [GROUP_GENERIC] = KEYSPACE,
    [GROUP_CONNECTION] = CONNECTION,
    [GROUP_PUBSUB] = PUBSUB,
    [GROUP_TRANSACTIONS] = TRANSACTION,
    [GROUP_SCRIPTING] = SCRIPTING,
    [GROUP_SERVER] = 0,
    [GROUP_CLUSTER] = 0,
};

static const struct {
    const char *commands;
    unsigned added, removed;
} exceptions[] = {
    {"info item.stats keys migrate restore", DANGEROUS, 0},
    {"flushall flushdb item.flush restore-asking swapdb", KEYSPACE | DANGEROUS, 0},
    {"dbsize", KEYSPACE, 0},
    {"debug|help lastsave role", ADMIN | DANGEROUS, 0},
    {"sort sort_ro", SET | SORTED_SET | LIST | DANGEROUS, KEYSPACE},
    {"asking readonly readwrite torc.view command command|count command|docs command|getkeys "
     "command|getkeysandflags command|help command|info command|list",
     CONNECTION, 0},
    {"wait waitaof", CONNECTION | BLOCKING, KEYSPACE},
    {DEFINING_COMMANDS, WRITE, 0},
    {"eval_ro evalsha_ro fcall_ro cluster|countkeysinslot cluster|getkeysinslot", 0, READ},
    {"debug|object", 0, READ},
    {"pubsub|help", 0, PUBSUB},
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

unsigned categories_of(const struct command *command)
{
    const unsigned flags = command->flags;
    unsigned categories = command->handler == NULL ? 0 : of_group[command->group];
    categories |= (flags & COMMAND_WRITE) != 0 ? WRITE : 0;
    categories |= (flags & COMMAND_READONLY) != 0 ? READ : 0;
    categories |= (flags & COMMAND_ADMIN) != 0 ? ADMIN | DANGEROUS : 0;
    categories |= (flags & (COMMAND_BLOCKING | COMMAND_KEY_STREAMS)) != 0 ? BLOCKING : 0;
    categories |= (flags & COMMAND_FAST) != 0 ? FAST : SLOW;
    for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++) {
        if (command_is_among(command, exceptions[i].commands)) {
            categories = (categories | exceptions[i].added) & ~exceptions[i].removed;
        }
    }
    return categories;
}
