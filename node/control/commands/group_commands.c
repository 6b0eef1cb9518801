/* TORC.GROUP: an operator's commands for key groups. See ring/key_groups.h. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/control.h"
#include "node/core/node.h"

#include <string.h>

static void post(struct call *call, const struct group_proposal *proposal)
{
    struct node *node = worker_node(call->worker);
    const char *error = node_feature_error(
        node, FEATURE_KEY_GROUPS,
        "ERR key groups can be used once all nodes of the cluster run this release");
    if (error != NULL) {
        reply_error(call->reply, "%s", error);
    } else {
        groups_driver_post(&node->control->groups, call, proposal);
    }
}

/* TORC.GROUP ADD name [KEEP] PREFIXES prefix [prefix ...] */
void torc_group_add_command(struct call *call)
{
    const bool keep = call_argument_is(call, 3, "keep");
    const size_t first = keep ? 5 : 4;
    if (first >= call->argc || !call_argument_is(call, first - 1, "prefixes")) {
        call_reply_syntax_error(call);
        return;
    }
    post(call, &(struct group_proposal){.name = call->argv[2],
                                        .prefixes = call->argv + first,
                                        .prefix_count = call->argc - first,
                                        .keep = keep});
}

/* TORC.GROUP REMOVE name */
void torc_group_remove_command(struct call *call)
{
    post(call, &(struct group_proposal){.name = call->argv[2]});
}

static bool is_listed_under(const struct group_prefix *prefix, const char *name)
{
    return prefix->in_force && strcmp(prefix->name, name) == 0;
}

/* How many prefixes of the group come before the one at `end`. */
static size_t count_before(const struct key_groups *groups, const char *name, size_t end)
{
    size_t count = 0;
    for (size_t i = 0; i < end; i++) {
        count += is_listed_under(&groups->prefixes[i], name);
    }
    return count;
}

static void write_group(struct reply_writer *writer, const struct key_groups *groups,
                        const struct group_prefix *first)
{
    reply_map(writer, 4);
    reply_bulk(writer, BYTES_LITERAL("name"));
    reply_bulk(writer, bytes_of(first->name));
    reply_bulk(writer, BYTES_LITERAL("slot"));
    reply_integer(writer, first->slot);
    reply_bulk(writer, BYTES_LITERAL("keep"));
    reply_integer(writer, first->keep);
    reply_bulk(writer, BYTES_LITERAL("prefixes"));
    reply_array(writer, count_before(groups, first->name, groups->in_force));
    for (size_t i = 0; i < groups->in_force; i++) {
        if (is_listed_under(&groups->prefixes[i], first->name)) {
            reply_bulk(writer, group_prefix_text(&groups->prefixes[i]));
        }
    }
}

void torc_group_list_command(struct call *call)
{
    const struct key_groups *groups = node_groups(worker_node(call->worker));
    const struct group_prefix *firsts[GROUP_PREFIXES_MAX];
    size_t count = 0;
    for (size_t i = 0; groups != NULL && i < groups->in_force; i++) {
        if (count_before(groups, groups->prefixes[i].name, i) == 0) {
            firsts[count++] = &groups->prefixes[i];
        }
    }
    reply_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        write_group(call->reply, groups, firsts[i]);
    }
}
