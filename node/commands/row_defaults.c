#include "node/commands/row_defaults.h"

#include "node/commands/categories.h"
#include "node/commands/key_access.h"

void row_fill_defaults(struct command *row, const struct command *container)
{
    const bool only_reads = (row->flags & COMMAND_READONLY) != 0;
    row->categories = categories_of(row);
    if (row->access == 0) {
        row->access = KEY_ACCESS | (only_reads ? KEY_READ_ONLY : KEY_READ_WRITE | KEY_UPDATE);
    }
    row->access_rest = row->access_rest == 0 ? row->access : row->access_rest;
    row->event = row->event == NULL ? row->name : row->event;
    /* The commands inside a script or a transaction ask for themselves. */
    if (row->first_key == 0 || (row->flags & COMMAND_BATCH) != 0 || row->group == GROUP_HASH ||
        command_group_has(row->group, HOLDS_REFERENCES)) {
        row->needs_values = needs_no_values;
    }
    if (row->arguments == 0) {
        row->arguments = row->group == GROUP_PUBSUB                 ? USES_CHANNELS
                         : (row->flags & COMMAND_KEY_PATTERNS) != 0 ? USES_KEY_PATTERNS
                                                                    : USES_KEYS_ONLY;
    }
    if (row->databases == USES_NO_DATABASE &&
        (row->first_key > 0 || only_reads || (row->categories & (ACL_KEYSPACE | ACL_WRITE)) != 0)) {
        row->databases = USES_SELECTED;
    }
    if (row->sentinel == SENTINEL_LACKS && container != NULL &&
        container->sentinel != SENTINEL_LACKS) {
        row->sentinel = (row->flags & COMMAND_ADMIN) != 0 ? SENTINEL_REFUSES : SENTINEL_SERVES;
    }
}

static enum command_rank rank_of_write(enum command_group group)
{
    /* A command of no type, such as RENAME, may move data or a reference. */
    return command_group_has(group, HOLDS_DATA)         ? RANK_DATA
           : command_group_has(group, HOLDS_REFERENCES) ? RANK_REFERENCE
                                                        : RANK_FENCE;
}

enum command_rank row_rank(const struct command *row)
{
    if ((row->flags & (COMMAND_BLOCKING | COMMAND_BATCH | COMMAND_ANY_SLOT)) != 0) {
        return RANK_FENCE;
    }
    if (row->rank != RANK_READ || command_has(row, TRAIT_UNORDERED)) {
        return (enum command_rank)row->rank;
    }
    if (row->route != ROUTE_SLOT && row->route != ROUTE_SPLIT) {
        return RANK_FENCE;
    }
    return (row->flags & COMMAND_WRITE) != 0 ? rank_of_write(row->group) : RANK_READ;
}
