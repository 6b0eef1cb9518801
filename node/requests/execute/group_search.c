#include "node/requests/execute/group_search.h"

#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/requests/execute/rewrite.h"

#include <string.h>

/* The pattern's literal prefix, with which every matching key begins. */
static struct bytes literal_start(struct bytes pattern)
{
    size_t size = 0;
    while (size < pattern.size && strchr("*?[\\", pattern.data[size]) == NULL) {
        size++;
    }
    return (struct bytes){pattern.data, size};
}

/* The pattern of KEYS, or the MATCH option of a scan; empty if there is none. */
static struct bytes pattern_of(const struct command *command, const struct bytes *argv, size_t argc)
{
    if (command->handler == keys_command) {
        return argv[1];
    }
    const size_t options =
        command->handler == torc_scan_command                                         ? 4
        : command->handler == scan_command || command->handler == clusterscan_command ? 2
                                                                                      : argc;
    struct bytes pattern = {0};
    for (size_t i = options; i + 1 < argc; i += 2) {
        pattern = bytes_equal_nocase(argv[i], "match") ? argv[i + 1] : pattern;
    }
    return pattern;
}

bool group_search_meets_moving_keys(const struct key_groups *groups, const struct command *command,
                                    const struct bytes *argv, size_t argc)
{
    /* INFO's totals are for monitoring, which must not stall. */
    return (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0 &&
           strcmp(command->name, "torc.totals") != 0 &&
           key_groups_move_any(groups, literal_start(pattern_of(command, argv, argc)));
}

struct rewrite *group_search_rewrite(struct worker *worker, const struct execution *execution)
{
    const struct bytes start =
        literal_start(pattern_of(execution->command, execution->argv, execution->argc));
    const struct group_prefix *prefix = key_groups_find(worker->groups.now, start);
    if (prefix == NULL || prefix->size == 0) { /* other groups may have longer prefixes */
        return NULL;
    }
    const char *name =
        execution->command->handler == keys_command ? "torc.keysslot" : "torc.scanslot";
    struct bytes *argv = NULL;
    struct rewrite *rewrite = rewrite_create(worker, name, execution->argc + 1, NULL, &argv);
    if (rewrite != NULL) {
        argv[1] = start; /* a key of the group: the slot refuses it if the group has moved */
        memcpy(argv + 2, execution->argv + 1, (execution->argc - 1) * sizeof(*argv));
    }
    return rewrite;
}
