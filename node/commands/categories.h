/*
 * The ACL categories of a command, as in Redis 8. Constant; any thread.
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

/* Without the "@". */
const char *category_name(unsigned index);
/* The bit of the category with this name, in any case; 0 if there is none. */
unsigned category_find(struct bytes name);
/* True if clients have a command of this number, and it is in the category. */
bool category_has(unsigned category, const struct command_table *table, size_t number);
/* For a row as it is written. The table stores the result in command->categories. */
unsigned categories_of(const struct command *row);

#endif
