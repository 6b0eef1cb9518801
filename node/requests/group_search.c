#include "node/requests/group_search.h"

#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/requests/rewrite.h"

#include <string.h>

/* What every key that matches begins with. */
static struct bytes literal_start(struct bytes pattern)
{
    size_t size = 0;
    while (size < pattern.size && strchr("*?[\\", pattern.data[size]) == NULL) {
        size++;
    }
    return (struct bytes){pattern.data, size};
}

static struct bytes pattern_of(const struct execution *execution)
{
    struct bytes pattern = {0};
    if (execution->command->handler == keys_command) {
        return execution->argv[1];
    }
    for (size_t i = 2; execution->command->handler == scan_command && i + 1 < execution->argc;
         i += 2) {
        pattern =
            bytes_equal_nocase(execution->argv[i], "match") ? execution->argv[i + 1] : pattern;
    }
    return pattern;
}

struct rewrite *group_search_rewrite(struct worker *worker, const struct execution *execution)
{
    const struct bytes start = literal_start(pattern_of(execution));
    if (key_groups_find(worker->groups.now, start) == NULL) {
        return NULL;
    }
    const char *name =
        execution->command->handler == keys_command ? "torc.keysslot" : "torc.scanslot";
    struct bytes *argv = NULL;
    struct rewrite *rewrite = rewrite_create(worker, name, execution->argc + 1, NULL, &argv);
    if (rewrite != NULL) {
        argv[1] = start; /* a key of the group, so that the slot refuses if the group has left */
        memcpy(argv + 2, execution->argv + 1, (execution->argc - 1) * sizeof(*argv));
    }
    return rewrite;
}
