#include "node/commands/rank.h"

#include <string.h>

/* Commands whose rank does not follow from their group and flags. */
static const struct {
    const char *commands;
    enum command_rank rank;
} exceptions[] = {
    /* These touch neither data nor state that an earlier command could change. */
    {"asking cluster|keyslot echo lolwut item.noop ping time command command|count command|docs "
     "command|getkeys command|getkeysandflags command|info command|list",
     RANK_READ},
    /* These take effect when they are parsed. */
    {"discard multi select", RANK_READ},
    {"expire expireat pexpire pexpireat persist getex "
     "hexpire hexpireat hpexpire hpexpireat hpersist hgetex",
     RANK_EXPIRY},
    {"del unlink restore restore-asking", RANK_DATA},
    {"sort", RANK_REFERENCE}, /* it stores a list */
    {"publish spublish", RANK_MESSAGE},
};

static enum command_rank rank_of_write(enum command_group group)
{
    switch (group) {
    case GROUP_STRING:
    case GROUP_BITMAP:
    case GROUP_HYPERLOGLOG:
    case GROUP_JSON:
    case GROUP_BLOOM:
    case GROUP_HASH: return RANK_DATA;
    case GROUP_LIST:
    case GROUP_SET:
    case GROUP_SORTED_SET:
    case GROUP_GEO:
    case GROUP_STREAM: return RANK_REFERENCE;
    default: return RANK_FENCE; /* RENAME, for example, may move data or a reference */
    }
}

enum command_rank rank_of_row(const struct command *command)
{
    if ((command->flags & (COMMAND_BLOCKING | COMMAND_BATCH | COMMAND_ANY_SLOT)) != 0) {
        return RANK_FENCE;
    }
    for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++) {
        if (command_is_among(command, exceptions[i].commands)) {
            return exceptions[i].rank;
        }
    }
    if (strstr(command->name, "|help") != NULL) {
        return RANK_READ;
    }
    if (command->route != ROUTE_SLOT && command->route != ROUTE_SPLIT) {
        return RANK_FENCE;
    }
    return (command->flags & COMMAND_WRITE) != 0 ? rank_of_write(command->group) : RANK_READ;
}
