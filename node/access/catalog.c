#include "node/access/catalog.h"

#include "node/commands/categories.h"
#include "node/commands/key_access.h"

/* TORC.RESCUE is of use only at a node that is behind. It replies with no data, and only who can
 * read the node's state directory can read its file. */
static const char diagnostic[] =
    "acl|whoami client|getname client|id client|info client|setinfo client|setname cluster|info "
    "cluster|myid cluster|nodes cluster|shards cluster|slots command command|docs command|info "
    "echo info item.stats ping readonly readwrite select time torc.rescue torc.view";

/* A transaction pays for its commands, and a limit must not prevent its own removal. */
static const char unlimited[] =
    "discard exec multi unwatch torc.limit|del torc.limit|list torc.limit|set";

static enum argument_use use_of(const struct command *command)
{
    return command_is_among(command, "publish spublish")       ? USES_ONE_CHANNEL
           : command_is_among(command, "subscribe ssubscribe") ? USES_CHANNELS
           : command_is_among(command, "psubscribe")           ? USES_CHANNEL_PATTERNS
           : (command->flags & COMMAND_KEY_PATTERNS) != 0      ? USES_KEY_PATTERNS
                                                               : USES_KEYS_ONLY;
}

static enum database_use databases_of(const struct command *command)
{
    const unsigned on_data = category_find(BYTES_LITERAL("keyspace")) |
                             category_find(BYTES_LITERAL("read")) |
                             category_find(BYTES_LITERAL("write"));
    const bool uses_data = command->first_key > 0 || (categories_of(command) & on_data) != 0;
    return command_is_among(command, "flushall")        ? USES_ALL_DATABASES
           : command_is_among(command, "select swapdb") ? USES_NAMED
           : command_is_among(command, "move")          ? USES_SELECTED_AND_LAST
           : command_is_among(command, "copy")          ? USES_SELECTED_AND_DB
           : uses_data                                  ? USES_SELECTED
                                                        : USES_NO_DATABASE;
}

void catalog_init(struct catalog *catalog, const struct command_table *table)
{
    *catalog = (struct catalog){.table = table};
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        const struct command *command = command_of_number(table, i);
        if (command != NULL && command->number == i && (command->flags & COMMAND_INTERNAL) == 0) {
            catalog->entries[i] =
                (struct catalog_entry){.categories = categories_of(command),
                                       .first_key_access = key_access_first(command),
                                       .other_key_access = key_access_rest(command),
                                       .use = use_of(command),
                                       .databases = databases_of(command),
                                       .diagnostic = command_is_among(command, diagnostic),
                                       .unlimited = command_is_among(command, unlimited)};
        }
    }
}
