#include "client/ring/model/holdup.h"

#include "client/ring/shared/cells.h"
#include "ring/view/naming.h"

#include <stdio.h>

/* What keeps a node from having carried out the view, or NULL. */
static const char *obstacle(const struct summary *summary, size_t index)
{
    const struct node_info *info = &summary->nodes[index].info;
    if (summary->view->nodes[index].status != NODE_UP) {
        return NULL; /* nobody waits for it before a change */
    }
    if (!info->answers) {
        return "does not answer";
    }
    if (info->carried_out_epoch != INFO_UNKNOWN && info->carried_out_epoch < summary->view->epoch) {
        return "is still taking slots over, or filling its replicas";
    }
    return NULL;
}

void holdup_describe(const struct summary *summary, char out[HOLDUP_SIZE])
{
    out[0] = '\0';
    if (!summary->has_majority) {
        (void)snprintf(out, HOLDUP_SIZE, "no majority of the voters answers");
        return;
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const char *why = obstacle(summary, i);
        if (why != NULL) {
            char address[CELL_SIZE];
            cells_address(address, summary->view, i);
            (void)snprintf(out, HOLDUP_SIZE, "it waits for node %s (%s), which %s",
                           naming_short_id(&summary->view->nodes[i].id).text, address, why);
            return;
        }
    }
    const struct finding *shortage = findings_find(&summary->findings, "no-memory-for-copies");
    if (shortage != NULL) {
        (void)snprintf(out, HOLDUP_SIZE, "%.*s", HOLDUP_SIZE - 1, shortage->text);
    }
}
