/*
 * The groups of commands, and their ACL categories as in Redis 8. Constant; any thread.
 */
#ifndef TORC_NODE_COMMANDS_CATEGORIES_H
#define TORC_NODE_COMMANDS_CATEGORIES_H

#include "base/bytes.h"

struct command;
struct command_table;

#define CATEGORY_COUNT 24

enum category {
    ACL_KEYSPACE = 1 << 0,
    ACL_READ = 1 << 1,
    ACL_WRITE = 1 << 2,
    ACL_SET = 1 << 3,
    ACL_SORTED_SET = 1 << 4,
    ACL_LIST = 1 << 5,
    ACL_HASH = 1 << 6,
    ACL_STRING = 1 << 7,
    ACL_BITMAP = 1 << 8,
    ACL_HYPERLOGLOG = 1 << 9,
    ACL_GEO = 1 << 10,
    ACL_STREAM = 1 << 11,
    ACL_PUBSUB = 1 << 12,
    ACL_ADMIN = 1 << 13,
    ACL_FAST = 1 << 14,
    ACL_SLOW = 1 << 15,
    ACL_BLOCKING = 1 << 16,
    ACL_DANGEROUS = 1 << 17,
    ACL_CONNECTION = 1 << 18,
    ACL_TRANSACTION = 1 << 19,
    ACL_SCRIPTING = 1 << 20,
    ACL_JSON = 1 << 21,
    ACL_BLOOM = 1 << 22,
    ACL_SEARCH = 1 << 23,
};

/* The groups of COMMAND DOCS. Most have an ACL category of the same name. */
enum command_group {
    GROUP_STRING,
    GROUP_LIST,
    GROUP_HASH,
    GROUP_SET,
    GROUP_SORTED_SET,
    GROUP_STREAM,
    GROUP_BITMAP,
    GROUP_HYPERLOGLOG,
    GROUP_GEO,
    GROUP_JSON,
    GROUP_BLOOM,
    GROUP_SEARCH,
    GROUP_GENERIC,
    GROUP_CONNECTION,
    GROUP_PUBSUB,
    GROUP_TRANSACTIONS,
    GROUP_SCRIPTING,
    GROUP_SERVER,
    GROUP_CLUSTER,
};

#define COMMAND_GROUP_COUNT (GROUP_CLUSTER + 1)

enum group_trait {
    HOLDS_DATA = 1 << 0,       /* its writes have RANK_DATA */
    HOLDS_REFERENCES = 1 << 1, /* its writes have RANK_REFERENCE */
    IGNORES_TIME = 1 << 2,     /* as TRAIT_TIMELESS, for all of its writes */
    READS_ALL_KEYS = 1 << 3,   /* as TRAIT_ALL_KEYS, for all of its reads */
};

/* What holds for all commands of a group. */
struct command_group_row {
    const char *name;   /* in COMMAND DOCS */
    unsigned category;  /* enum category; 0 = none */
    unsigned events;    /* enum event_class of its keyspace events */
    unsigned traits;    /* enum group_trait */
    const char *module; /* the module that has these commands in Redis; NULL = none */
};
extern const struct command_group_row command_groups[COMMAND_GROUP_COUNT];

static inline bool command_group_has(enum command_group group, enum group_trait trait)
{
    return (command_groups[group].traits & trait) != 0;
}

/* Without the "@". */
const char *category_name(unsigned index);
/* The bit of the category with this name, in any case; 0 if there is none. */
unsigned category_find(struct bytes name);
/* True if clients have a command of this number, and it is in the category. */
bool category_has(unsigned category, const struct command_table *table, size_t number);
/* For a row as it is written. The table stores the result in command->categories. */
unsigned categories_of(const struct command *row);

#endif
