#include "node/control/health/stop_check.h"

#include "ring/membership/trouble.h"
#include "ring/membership/voters.h"
#include "ring/view/naming.h"
#include "ring/view/waits.h"

#include <stdlib.h>

bool stop_check_voters(const struct view *view)
{
    struct view *next = view_clone(view);
    bool complete = next != NULL && !voters_choose(next, view);
    view_release(next);
    return complete;
}

static bool is_waited_for(const struct waits *waits)
{
    bool any = false;
    for (int reason = 0; reason < WAIT_REASONS; reason++) {
        any = any || waits->slots[reason] > 0;
    }
    return any;
}

static void check_node(const struct view *view, size_t index, const struct waits *waits,
                       struct buf *reasons)
{
    const struct view_node *node = &view->nodes[index];
    const bool recovers =
        persistence_is_on(&view->persistence) && waits->slots[WAIT_TO_BE_SERVED] > 0;
    const char *syncing = recovers ? "recovers from its files" : "is being refilled";
    const char *down = trouble_is_excluded(node) ? "is excluded" : "is down";
    const char *state = node->status == NODE_DOWN      ? down
                        : node->status == NODE_SYNCING ? syncing
                        : node->leaving                ? "is leaving"
                                                       : NULL;
    /* A node that is down does not matter once it is no voter and no slot waits for it. */
    bool replaced =
        node->status == NODE_DOWN && !is_waited_for(waits) && !view_is_voter(view, &node->id);
    if (state != NULL && !replaced) {
        buf_append_format(reasons, "%s %s\n", naming_label(node).text, state);
    }
}

void stop_check(const struct view *view, struct buf *reasons)
{
    struct waits *waits = calloc(view->node_count + 1, sizeof(*waits));
    size_t able = 0;
    if (waits == NULL) {
        reasons->failed = true;
        return;
    }
    waits_count(view, waits);
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        able += node->status == NODE_UP && !node->leaving && node->weight_current > 0;
        check_node(view, i, &waits[i], reasons);
    }
    free(waits);
    if (able < 2) {
        buf_append_text(reasons, "no other node could take the slots\n");
    }
    if (view->changing) {
        buf_append_text(reasons, "slots are moving\n");
    }
    if (!stop_check_voters(view)) {
        buf_append_text(reasons, "a voter is about to be replaced\n");
    }
}
