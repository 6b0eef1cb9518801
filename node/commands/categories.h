/*
 * The ACL categories of a command, as in Redis 8. Most follow from the flags and the group of its
 * row, so a new command has them at once. Constant; any thread.
 */
#ifndef TORC_NODE_COMMANDS_CATEGORIES_H
#define TORC_NODE_COMMANDS_CATEGORIES_H

#include "base/bytes.h"

struct command;

#define CATEGORY_COUNT 24

/* Commands that count as writes, although they change the settings of the cluster. */
#define DEFINING_COMMANDS                                                                          \
    "ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create ft.dropindex "                      \
    "function|delete function|flush function|load function|restore"

/* Without the "@". */
const char *category_name(unsigned index);
/* The bit of the category with this name, in any case; 0 if there is none. */
unsigned category_find(struct bytes name);
/* Bit `index` is set for each category of the command. Too slow to call for each request. */
unsigned categories_of(const struct command *command);

#endif
