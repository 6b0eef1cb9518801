#include "node/control/views/old_members.h"

#include "ring/feature_level.h"
#include "ring/view/naming.h"
#include <stdlib.h>

struct old_member {
    struct node_id id;
    uint64_t incarnation;
};

void old_members_deinit(struct old_members *told)
{
    free(told->items);
    *told = (struct old_members){0};
}

static bool is_told(const struct old_members *told, const struct view_node *node)
{
    for (size_t i = 0; i < told->count; i++) {
        if (node_id_equal(&told->items[i].id, &node->id) &&
            told->items[i].incarnation == node->incarnation) {
            return true;
        }
    }
    return false;
}

static void tell(const struct view *view, const struct member_fact *fact, const struct log *log)
{
    const struct view_node *node = &fact->node;
    log_warning(log,
                "node %s at %s runs a release that is too old for this cluster, "
                "which goes on without it: install the release of the other nodes there and "
                "restart it (its feature level is %u, the cluster's %u)",
                naming_short_id(&node->id).text, naming_address(node).text, fact->level,
                view->level);
}

void old_members_tell(struct old_members *told, const struct view *view,
                      const struct member_fact *facts, size_t fact_count, const struct log *log)
{
    size_t old_count = 0;
    for (size_t i = 0; i < fact_count; i++) {
        old_count += !level_supports(facts[i].level, view->level);
    }
    struct old_members now = {0};
    if (old_count > 0) {
        now.items = malloc(old_count * sizeof(*now.items));
        if (now.items == NULL) {
            return; /* the next call tries again */
        }
    }
    for (size_t i = 0; i < fact_count && old_count > 0; i++) {
        const struct member_fact *fact = &facts[i];
        const bool is_old = !level_supports(fact->level, view->level);
        bool known = is_old && is_told(told, &fact->node);
        if (is_old && !known && !fact->gone) {
            tell(view, fact, log);
            known = true;
        }
        if (known) {
            now.items[now.count++] =
                (struct old_member){.id = fact->node.id, .incarnation = fact->node.incarnation};
        }
    }
    old_members_deinit(told);
    *told = now;
}
