#include "node/requests/commands/shared_change.h"

#include "base/limits.h"
#include "node/core/node.h"

#include <stdio.h>
#include <stdlib.h>

/* An eighth of the bytes and a quarter of the names remain for options, users and rate limits. */
static const struct share {
    const char *prefix;
    int64_t bytes_max, count_max;
    const char *error;
} shares[] = {
    {SETTING_LIBRARY, SETTINGS_BYTES_MAX / 8 * 5, SETTINGS_COUNT_MAX / 2,
     "ERR the libraries of the cluster would exceed their limits"},
    {SETTING_SEARCH, SETTINGS_BYTES_MAX / 4, SETTINGS_COUNT_MAX / 4,
     "ERR the indexes and aliases of the cluster would exceed their limits"},
};

struct bytes settings_flushed_prefix(char room[SETTINGS_PREFIX_SIZE], unsigned database)
{
    snprintf(room, SETTINGS_PREFIX_SIZE, SETTING_SEARCH_IN, database);
    return bytes_of(room);
}

void shared_change_post(struct node *node, struct shared_change *change)
{
    mailbox_post(&node->shared_changes, &change->mail);
    node_wake_control(node);
}

void shared_change_destroy(struct shared_change *change)
{
    buf_deinit(&change->edits);
    buf_deinit(&change->context);
    free(change);
}

/* What is stored above a limit may stay, and shrink. */
static bool fits(const struct share *share, const struct settings *settings,
                 const struct setting_edit *edits, size_t count)
{
    int64_t more_bytes = 0;
    int64_t more_names = 0;
    for (const struct setting_edit *edit = edits; edit < edits + count; edit++) {
        if (!bytes_begin_with(edit->name, bytes_of(share->prefix))) {
            continue;
        }
        struct bytes old;
        if (settings_find(settings, edit->name, &old)) {
            more_bytes -= (int64_t)(edit->name.size + old.size);
            more_names--;
        }
        more_bytes += edit->remove ? 0 : (int64_t)(edit->name.size + edit->value.size);
        more_names += !edit->remove;
    }
    const struct setting_range range = settings_with_prefix(settings, bytes_of(share->prefix));
    int64_t bytes = more_bytes;
    for (size_t i = 0; i < range.count && more_bytes > 0; i++) {
        bytes += (int64_t)(range.items[i].name.size + range.items[i].value.size);
    }
    return bytes <= share->bytes_max &&
           (more_names <= 0 || (int64_t)range.count + more_names <= share->count_max);
}

const char *shared_change_check(const struct settings *settings, const struct setting_edit *edits,
                                size_t count)
{
    for (size_t i = 0; i < sizeof(shares) / sizeof(shares[0]); i++) {
        if (!fits(&shares[i], settings, edits, count)) {
            return shares[i].error;
        }
    }
    return NULL;
}

bool settings_are_shared(const struct node *node)
{
    return node_may_use(node, FEATURE_SHARED_SETTINGS);
}

bool settings_are_unknown(const struct node *node)
{
    return atomic_load(&node->epoch) == 0 && atomic_load(&node->forwarding) == FORWARD_LATER;
}
